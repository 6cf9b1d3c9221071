//! Reads. The store returns pages in key order; filtering and sorting are done here.

use super::memory::Room;
use super::proto::{KeyValue, RangeRequest, RangeResponse};
use super::{Gateway, Result, mismatch};
use crate::consensus::real::{Keys, Range, Row, Step};
use consensus::rcs::bulk::{Reply, Request};
use consensus::rcs::limits::{ITEM_BYTES, Limits};
use consensus::rcs::message::{Answer, Read};
use std::cmp::Ordering;
use tonic::{Code, Status};

/// How often a read of the newest revision starts over, if that is compacted before the last page.
const RESTARTS_MAX: usize = 3;
/// Values of `sort_order` and `sort_target`.
const DESCEND: i32 = 2;
const BY_KEY: i32 = 0;
const BY_VALUE: i32 = 4;
/// The order for each `sort_target`.
const ORDERS: [fn(&KeyValue, &KeyValue) -> Ordering; 5] = [
    |a, b| a.key.cmp(&b.key),
    |a, b| a.version.cmp(&b.version),
    |a, b| a.create_revision.cmp(&b.create_revision),
    |a, b| a.mod_revision.cmp(&b.mod_revision),
    |a, b| a.value.cmp(&b.value),
];

/// The keys that a request names.
pub(super) fn keys(key: &[u8], range_end: &[u8]) -> Result<Keys> {
    match (key, range_end) {
        ([], _) => Err(Status::invalid_argument("etcdserver: key is not provided")),
        (_, []) => Ok(Keys::One(key.into())),
        (_, [0]) => Ok(Keys::Between(key.into(), vec![u8::MAX; Limits::default().key_bytes].into())),
        _ => Ok(Keys::Between(key.into(), range_end.into())),
    }
}

impl Gateway {
    pub(super) async fn range(&self, request: RangeRequest) -> Result<RangeResponse> {
        let mut restarts = 0..RESTARTS_MAX;
        loop {
            match self.range_within(&request, &mut self.memory.room()).await {
                Err(error)
                    if error.code() == Code::OutOfRange && request.revision <= 0 && restarts.next().is_some() => {}
                ended => return ended,
            }
        }
    }

    /// Reads a range, and subtracts its size from `room`.
    pub(super) async fn range_within(&self, request: &RangeRequest, room: &mut Room) -> Result<RangeResponse> {
        let keys = request.keys()?;
        let revision = request.revision.max(0) as u64;
        // A member that lags would take a revision that the client has seen for a future one.
        let linearizable = !request.serializable || revision > 0;
        let first =
            self.page_for(request, Read { keys, revision, limit: request.rows(), linearizable, traced: 0 }).await?;
        let mut response = self.complete(request, first, room).await?;
        if revision > 0 {
            response.header = self.header(self.revision().await?);
        }
        Ok(response)
    }

    /// Reads a page, without its values if the request does not need them.
    async fn page_for(&self, request: &RangeRequest, read: Read) -> Result<Range> {
        if request.needs_values() || !self.has_member() {
            return Ok(self.read(read).await?);
        }
        let Reply::Plain(Answer::Range(page)) = self.query(Request::Keys(read)).await? else { return Err(mismatch()) };
        Ok(page)
    }

    /// All of `keys` in the middle of the transaction that made `revision`, after its `earlier` steps. That state has no
    /// revision of its own, but a transaction changes each key once.
    pub(super) async fn between_writes(&self, keys: &Keys, revision: u64, earlier: &[Step]) -> Result<Range> {
        let is_changed = |row: &Row| {
            earlier.iter().any(|step| match step {
                Step::Put { key, .. } => *key == row.key,
                Step::Delete(keys) => keys.contains(&row.key),
                Step::Range { .. } => false,
            })
        };
        let mut rows = Vec::new();
        let mut room = self.memory.room();
        for at in [revision - 1, revision] {
            let mut rest = Some(keys.clone());
            while let Some(unread) = rest {
                let page = self.page(unread, at, true).await?;
                rest = page.rows.last().filter(|_| page.more).map(|last| keys.after(&last.key));
                for row in page.rows.into_iter().filter(|row| is_changed(row) == (at == revision)) {
                    room.take(ITEM_BYTES + row.key.len() + row.value.len())?;
                    rows.push(row);
                }
            }
        }
        rows.sort_by(|a, b| a.key.cmp(&b.key));
        Ok(Range { revision, rows, more: false })
    }

    /// Makes the response from a first page and those after it. The keys beyond its limit are only counted.
    pub(super) async fn complete(
        &self,
        request: &RangeRequest,
        mut page: Range,
        room: &mut Room,
    ) -> Result<RangeResponse> {
        let keys = request.keys()?;
        let order = ORDERS[request.sort_target as usize];
        let limit = usize::try_from(request.limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
        let in_order = request.is_in_order();
        let mut kvs = Vec::new();
        let mut count = 0;
        loop {
            count += page.rows.len() as u64;
            for row in page.rows.iter().filter(|row| request.wants(row)) {
                if in_order && kvs.len() > limit {
                    break;
                }
                let mut kv = KeyValue::from(row);
                if !request.needs_values() {
                    kv.value = Vec::new();
                }
                room.take(ITEM_BYTES + kv.key.len() + kv.value.len())?;
                kvs.push(kv);
            }
            if !page.more {
                break;
            }
            let rest = page.rows.last().map_or_else(|| keys.clone(), |last| keys.after(&last.key));
            let mut read = Read { keys: rest, revision: page.revision, limit: 0, linearizable: true, traced: 0 };
            if (request.count_only || (in_order && kvs.len() > limit)) && self.has_member() {
                let Reply::Count(unread) = self.query(Request::Count(read)).await? else { return Err(mismatch()) };
                count += unread;
                break;
            }
            read.limit = request.rows().saturating_sub(count);
            page = self.page_for(request, read).await?;
        }
        kvs.sort_by(|a, b| if request.sort_order == DESCEND { order(b, a) } else { order(a, b) });
        let more = kvs.len() > limit;
        kvs.truncate(limit);
        if request.keys_only {
            for kv in &mut kvs {
                kv.value.clear();
            }
        }
        Ok(RangeResponse { header: self.header(page.revision), kvs, more, count })
    }
}

impl RangeRequest {
    /// Checks the request and returns its keys.
    pub(super) fn keys(&self) -> Result<Keys> {
        if !(0..=DESCEND).contains(&self.sort_order) || !(BY_KEY..=BY_VALUE).contains(&self.sort_target) {
            return Err(Status::invalid_argument("etcdserver: invalid sort option"));
        }
        keys(&self.key, &self.range_end)
    }

    /// How many rows of the store it needs, unless a filter drops some; 0 for all. One beyond the limit shows that there are more.
    pub(super) fn rows(&self) -> u64 {
        match self.limit {
            _ if self.count_only => 1,
            limit @ 1.. if self.is_in_order() => limit as u64 + 1,
            _ => 0,
        }
    }

    fn is_in_order(&self) -> bool {
        self.sort_target == BY_KEY && self.sort_order != DESCEND
    }

    fn needs_values(&self) -> bool {
        !self.count_only && (!self.keys_only || self.sort_target == BY_VALUE)
    }

    fn wants(&self, row: &Row) -> bool {
        let within = |revision: u64, min: i64, max: i64| min <= revision as i64 && (max == 0 || revision as i64 <= max);
        !self.count_only
            && within(row.modified, self.min_mod_revision, self.max_mod_revision)
            && within(row.created, self.min_create_revision, self.max_create_revision)
    }
}
