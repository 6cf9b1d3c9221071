//! Locks and elections, on the keys that etcd and its client libraries use, so that both kinds of clients exclude each
//! other. Each candidate writes `NAME/LEASE` under its lease, and the oldest of these keys wins.

use super::calls::Responses;
use super::proto::{Acknowledged, CampaignRequest, CampaignResponse, DeleteRequest, GrantRequest, LeaderKey};
use super::proto::{
    KeyValue, LeaderRequest, LeaderResponse, LockResponse, ProclaimRequest, RangeRequest, TimeToLiveRequest,
    TxnRequest, TxnResponse, UnlockRequest,
};
use super::txn::comparison;
use super::{Gateway, Result, detached, mismatch};
use crate::consensus::real::lock::{outwait_lost_holders, queued_for, wait_after_restore};
use crate::consensus::real::{Change, Compare, Error, Keys, Relation, Step, StepDone, Target, Transaction, put};
use consensus::rcs::Limits;
use consensus::rcs::schema::keys;
use contract::Duration;
use std::sync::Arc;
use tonic::{Status, Streaming};

/// The time to live for a candidate that names no lease, in seconds, as in etcd.
const TTL: i64 = 60;
const EXPIRED: &str = "mutex: session is expired";

/// Withdraws a candidate whose call fails or is cancelled. Otherwise it would win later without knowing.
struct Withdrawal(Option<(Arc<Gateway>, LeaderKey)>);

impl Drop for Withdrawal {
    fn drop(&mut self) {
        if let (Some((gateway, key)), Ok(runtime)) = (self.0.take(), tokio::runtime::Handle::try_current()) {
            runtime
                .spawn(async move { gateway.resign(ProclaimRequest { leader: Some(key), value: Vec::new() }).await });
        }
    }
}

impl Gateway {
    pub(super) async fn lock(self: &Arc<Self>, request: CampaignRequest) -> Result<LockResponse> {
        let CampaignResponse { header, leader } = self.campaign(request).await?;
        Ok(LockResponse { header, key: leader.ok_or_else(mismatch)?.key })
    }

    pub(super) async fn unlock(&self, request: UnlockRequest) -> Result<Acknowledged> {
        let deleted = self.delete(DeleteRequest { key: request.key, ..DeleteRequest::default() }).await?;
        Ok(Acknowledged { header: deleted.header })
    }

    pub(super) async fn campaign(self: &Arc<Self>, request: CampaignRequest) -> Result<CampaignResponse> {
        // In a task, so that a key is withdrawn even if the call is cancelled while it is written.
        let (me, mut withdrawal) = detached(Arc::clone(self).enter(request)).await?;
        self.outwait_unqueued_holders(&me).await?;
        loop {
            let (revision, queue) = self.candidates(&me.name, 0).await?;
            match queue.iter().position(|kv| kv.key == me.key && kv.create_revision == me.rev) {
                None => return Err(Status::unknown(EXPIRED)),
                Some(0) => {
                    withdrawal.0 = None;
                    return Ok(CampaignResponse { header: self.header(revision), leader: Some(me) });
                }
                Some(place) => self.change_after(revision, |key| key == queue[place - 1].key || key == me.key).await?,
            };
        }
    }

    /// Waits for the holders that have no key in the queue. Returns whether it had to wait.
    async fn outwait_unqueued_holders(&self, me: &LeaderKey) -> Result<bool> {
        let mut has_waited = false;
        // Spares the request for the lease unless a restore is recent.
        if wait_after_restore(me.rev, Duration::from_millis(Limits::default().ttl_most_ms)).is_some() {
            let lease = self.time_to_live(TimeToLiveRequest { id: me.lease, keys: false }).await?;
            has_waited = outwait_lost_holders(me.rev, Duration::from_secs(lease.granted_ttl)).await;
        }
        Ok(self.outwait_native_holder(me).await? || has_waited)
    }

    /// Waits for an older holder of the [`crate::consensus::real::Lock`] with the same name. Returns whether it had to wait.
    async fn outwait_native_holder(&self, me: &LeaderKey) -> Result<bool> {
        let Some(Ok(key)) = queued_for(&me.key, me.lease).map(keys::election) else { return Ok(false) };
        // A component never releases its lock.
        if self.owners.objection(&self.rcs, &Keys::One(key.clone())).await?.is_some() {
            return Ok(false);
        }
        Ok(self.rcs.outwait(&key, me.rev).await?)
    }

    /// Serves a transaction. If a client library queues for a lock with it, the response waits for the other holders.
    pub(super) async fn txn_or_lock(self: &Arc<Self>, request: TxnRequest) -> Result<TxnResponse> {
        let Some(key) = request.queued_key() else { return self.txn(request).await };
        let response = self.txn(request).await?;
        let Some(row) = self.rcs.get(&key).await? else { return Err(Status::unknown(EXPIRED)) };
        let me = LeaderKey { name: Vec::new(), key, rev: row.created, lease: row.lease };
        let mut withdrawal = Withdrawal(response.succeeded.then(|| (Arc::clone(self), me.clone())));
        let has_waited = self.outwait_unqueued_holders(&me).await?;
        if has_waited && self.rcs.get(&me.key).await?.is_none_or(|row| row.created != me.rev) {
            return Err(Status::unknown(EXPIRED));
        }
        withdrawal.0 = None;
        Ok(response)
    }

    /// Writes the candidate's key. If it exists, it keeps its place, and belongs to the call that created it.
    async fn enter(self: Arc<Self>, request: CampaignRequest) -> Result<(LeaderKey, Withdrawal)> {
        let CampaignRequest { name, mut lease, value } = request;
        if lease == 0 {
            lease = self.grant(GrantRequest { ttl: TTL, id: 0 }).await?.id;
        }
        let key = [&name, format!("/{lease:x}").as_bytes()].concat();
        let read = Step::Range { keys: Keys::One(key.as_slice().into()), limit: 0 };
        let otherwise = vec![put(&key, &value, lease), read.clone()];
        let done = self.transact(Transaction { otherwise, ..only_if(&key, Target::Value(value.into()), read) }).await?;
        let Some(StepDone::Range(range)) = done.steps.last() else { return Err(mismatch()) };
        let me = LeaderKey { name, key, rev: range.rows.first().ok_or_else(mismatch)?.created, lease };
        let created = !done.held && me.rev == done.revision;
        Ok((me.clone(), Withdrawal(created.then_some((self, me)))))
    }

    pub(super) async fn proclaim(&self, request: ProclaimRequest) -> Result<Acknowledged> {
        let LeaderKey { key, rev, lease, .. } = request.leader.ok_or_else(no_key)?;
        // No key is created in revision 1, while 0 would match a missing one.
        let done = self.transact(only_if(&key, Target::Created(rev.max(1)), put(&key, &request.value, lease))).await?;
        if done.held { Ok(self.acknowledge(done.revision)) } else { Err(Status::unknown("election: not leader")) }
    }

    pub(super) async fn resign(&self, request: ProclaimRequest) -> Result<Acknowledged> {
        let LeaderKey { key, rev, .. } = request.leader.ok_or_else(no_key)?;
        let delete = Step::Delete(Keys::One(key.as_slice().into()));
        Ok(self.acknowledge(self.transact(only_if(&key, Target::Created(rev), delete)).await?.revision))
    }

    pub(super) async fn leader(&self, request: LeaderRequest) -> Result<LeaderResponse> {
        let (revision, queue) = self.candidates(&request.name, 0).await?;
        let kv = queue.into_iter().next().ok_or_else(|| Status::unknown("election: no leader"))?;
        Ok(LeaderResponse { header: self.header(revision), kv: Some(kv) })
    }

    pub(super) async fn observe(
        self: Arc<Self>,
        requests: Streaming<LeaderRequest>,
        responses: Responses<LeaderResponse>,
    ) -> Result<()> {
        let name = self.only(requests).await?.name;
        let prefix = [&name[..], b"/"].concat();
        let mut told = None;
        let mut at = 0;
        loop {
            let (revision, queue) = self.candidates(&name, at).await?;
            let kv = queue.into_iter().next();
            if kv.is_some() && kv != told {
                told.clone_from(&kv);
                responses.send(LeaderResponse { header: self.header(revision), kv }).await?;
            }
            at = self.change_after(revision, |key| key.starts_with(&prefix)).await?;
        }
    }

    /// The revision that was read, and the candidates from the oldest on.
    async fn candidates(&self, name: &[u8], revision: u64) -> Result<(u64, Vec<KeyValue>)> {
        // `0` is the byte after `/`.
        let key = [name, b"/"].concat();
        let range_end = [name, b"0"].concat();
        let request = RangeRequest { key, range_end, ..RangeRequest::default() };
        let first = self.page(request.keys()?, revision, true).await?;
        let revision = first.revision;
        let mut queue = self.complete(&request, first, &mut self.memory.room()).await?.kvs;
        queue.sort_by_key(|kv| kv.create_revision);
        Ok((revision, queue))
    }

    /// Waits for the next change of a key that matters, and returns its revision; 0 if it may have been compacted.
    async fn change_after(&self, mut revision: u64, matters: impl Fn(&[u8]) -> bool) -> Result<u64> {
        loop {
            let batch = match self.feed.batch(revision + 1).await {
                Err(Error::Compacted(_)) => return Ok(0),
                batch => batch?,
            };
            match batch.since(revision + 1).iter().find(|change| matters(change.key())).map(Change::revision) {
                Some(changed) => return Ok(changed),
                None => revision = batch.until,
            }
        }
    }
}

impl TxnRequest {
    /// The key `NAME/LEASE`, if this transaction writes it on the condition that it does not exist.
    fn queued_key(&self) -> Option<Vec<u8>> {
        let ([compare], Some(put)) = (&self.compare[..], &self.success.first()?.put) else { return None };
        let if_absent = comparison(compare).is_ok_and(|it| {
            it.relation == Relation::Equal && matches!(it.target, Target::Created(0) | Target::Version(0))
        });
        (if_absent && compare.key == put.key && queued_for(&put.key, put.lease).is_some()).then(|| put.key.clone())
    }
}

fn only_if(key: &[u8], target: Target, step: Step) -> Transaction {
    let compare = vec![Compare { key: key.into(), target, relation: Relation::Equal }];
    Transaction { compare, then: vec![step], otherwise: Vec::new() }
}

fn no_key() -> Status {
    Status::unknown("\"leader\" field must be provided")
}
