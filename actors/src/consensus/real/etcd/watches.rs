//! A stream of watches. It reads the feed from the oldest revision that one of them still needs, as fast as its client
//! takes the events.
//!
//! A report of progress says that every event up to its revision was sent. Clients resume behind that revision, so it is
//! never sent to a watch that has yet to catch up, or that starts later.

use super::calls::Responses;
use super::feed::Batch;
use super::proto::{Event, KeyValue, WatchCreate, WatchRequest, WatchResponse};
use super::{Gateway, Result, no_keys, range};
use crate::consensus::real::{Change, Error, Keys, Range};
use consensus::rcs::message::Read;
use contract::Duration;
use prost::Message;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::{Instant, sleep_until};
use tonic::Streaming;

/// Watches of one stream.
const WATCHES_MAX: usize = 4_096;
/// A response ends with the revision in which it exceeds this size. Many clients take at most 4 MiB.
const RESPONSE_BYTES: usize = 1 << 20;
/// For a watch that takes fragments, it ends before the event that exceeds this size, as in etcd.
const FRAGMENT_BYTES: usize = 2 << 20;
/// Previous values that are read at once, for a revision that changes many keys.
const PREVIOUS_MAX: u64 = 256;
/// How often a watch with `progress_notify` is told the revision.
const PROGRESS_EVERY: Duration = Duration::from_secs(5);
/// The id in responses that are not for one watch.
const NO_WATCH: i64 = -1;
/// The kinds of events, which are also the numbers of the filters that drop them.
const PUT: i32 = 0;
const DELETE: i32 = 1;

struct Watches {
    gateway: Arc<Gateway>,
    responses: Responses<WatchResponse>,
    watches: BTreeMap<i64, Watch>,
    next_id: i64,
    /// All watches have been sent all events up to this revision.
    sent: u64,
    progress: Option<Asked>,
}

/// The store's revisions at the oldest and at the newest request for progress that is not answered. Each is answered when
/// `sent` reaches it, so a client that keeps asking is not kept waiting.
#[derive(Clone, Copy)]
struct Asked {
    oldest: u64,
    newest: u64,
}

struct Watch {
    keys: Keys,
    /// The first revision that it has not been sent.
    next: u64,
    /// Whether it wants events of each kind.
    kinds: [bool; 2],
    prev_kv: bool,
    progress_notify: bool,
    fragment: bool,
}

impl Gateway {
    pub(super) async fn watch(
        self: Arc<Self>,
        mut requests: Streaming<WatchRequest>,
        responses: Responses<WatchResponse>,
    ) -> Result<()> {
        let gateway = Arc::clone(&self);
        let mut stream = Watches { gateway, responses, watches: BTreeMap::new(), next_id: 0, sent: 0, progress: None };
        let mut open = true;
        let mut notify_at = Instant::now() + PROGRESS_EVERY;
        // Watches go on after the client has closed its direction.
        while open || !stream.watches.is_empty() {
            let next = stream.sent + 1;
            tokio::select! {
                request = requests.message(), if open => match request? {
                    Some(request) => stream.on_request(request).await?,
                    None => open = false,
                },
                batch = async { self.feed.batch(next).await }, if !stream.watches.is_empty() => match batch {
                    Err(Error::Compacted(oldest)) => stream.on_compacted(oldest).await?,
                    batch => stream.on_batch(&*batch?).await?,
                },
                () = sleep_until(notify_at) => {
                    stream.notify().await?;
                    notify_at = Instant::now() + PROGRESS_EVERY;
                }
            }
            stream.answer_progress().await?;
        }
        Ok(())
    }

    fn about(&self, watch_id: i64, revision: u64) -> WatchResponse {
        WatchResponse { header: self.header(revision), watch_id, ..WatchResponse::default() }
    }

    /// The event for a change, if the watch wants it. `before` has the rows that were read last for previous values.
    async fn event(&self, watch: &Watch, change: &Change, last: &Change, before: &mut Range) -> Result<Option<Event>> {
        let key = change.key();
        let revision = change.revision();
        let (kind, kv) = match change {
            Change::Put(row) => (PUT, row.into()),
            Change::Deleted { .. } => {
                (DELETE, KeyValue { key: key.to_vec(), mod_revision: revision, ..KeyValue::default() })
            }
        };
        if !watch.kinds[kind as usize] {
            return Ok(None);
        }
        let mut prev_kv = None;
        if watch.prev_kv && kv.create_revision != revision {
            if before.revision != revision - 1 || before.rows.last().is_none_or(|row| row.key < *key) {
                // Only deletions come in great numbers, and their keys follow one another.
                let keys = match change {
                    Change::Deleted { .. } if key < last.key() => Keys::Between(key.clone(), last.key().clone()),
                    _ => Keys::One(key.clone()),
                };
                let read = Read { keys, revision: revision - 1, limit: PREVIOUS_MAX, linearizable: true, traced: 0 };
                *before = match self.read(read).await {
                    // etcd, too, leaves out a previous value that was compacted.
                    Err(Error::Compacted(_)) => Range::default(),
                    read => read?,
                };
            }
            let found = before.rows.binary_search_by(|row| row.key.cmp(key));
            prev_kv = found.ok().map(|at| KeyValue::from(&before.rows[at]));
        }
        Ok(Some(Event { kind, kv: Some(kv), prev_kv }))
    }
}

impl Watches {
    async fn on_request(&mut self, request: WatchRequest) -> Result<()> {
        if let Some(create) = request.create {
            self.create(&create).await?;
        } else if let Some(cancel) = request.cancel {
            self.cancel(cancel.watch_id, 0).await?;
        } else if request.progress.is_some() {
            let newest = self.gateway.revision().await?;
            self.progress = Some(Asked { oldest: self.progress.map_or(newest, |asked| asked.oldest), newest });
        }
        Ok(())
    }

    /// As in etcd, a request for progress has no reply while a watch of the stream starts in the future.
    async fn answer_progress(&mut self) -> Result<()> {
        let Some(Asked { oldest, newest }) = self.progress else { return Ok(()) };
        let reached = if self.watches.is_empty() { self.sent.max(newest) } else { self.sent };
        if reached < oldest {
            return Ok(());
        }
        self.progress = (reached < newest).then_some(Asked { oldest: newest, newest });
        if self.watches.values().any(|watch| watch.next > reached + 1) {
            return Ok(());
        }
        self.responses.send(self.gateway.about(NO_WATCH, reached)).await
    }

    async fn create(&mut self, request: &WatchCreate) -> Result<()> {
        let &WatchCreate { start_revision, prev_kv, progress_notify, watch_id, fragment, .. } = request;
        let revision = self.gateway.revision().await?;
        let keys = range::keys(if request.key.is_empty() { &[0] } else { &request.key }, &request.range_end)?;
        if let Some(why) = self.refusal(request, &keys) {
            let cancel_reason = why.to_owned();
            let about = self.gateway.about(NO_WATCH, revision);
            return self.responses.send(WatchResponse { created: true, canceled: true, cancel_reason, ..about }).await;
        }
        let id = if watch_id == 0 { self.free_id() } else { watch_id };
        let next = if start_revision == 0 { revision + 1 } else { start_revision as u64 };
        // The first revision has no changes to wait for.
        self.sent = (next - 1).clamp(1, if self.watches.is_empty() { revision } else { self.sent });
        let kinds = [PUT, DELETE].map(|kind| !request.filters.contains(&kind));
        self.watches.insert(id, Watch { keys, next, kinds, prev_kv, progress_notify, fragment });
        self.responses.send(WatchResponse { created: true, ..self.gateway.about(id, revision) }).await?;
        // The feed may still have changes that the store has compacted.
        if next < revision
            && let Err(Error::Compacted(oldest)) = self.gateway.page(no_keys(), next, true).await
        {
            self.cancel(id, oldest).await?;
        }
        Ok(())
    }

    fn refusal(&self, request: &WatchCreate, keys: &Keys) -> Option<&'static str> {
        let taken = request.watch_id != 0 && self.watches.contains_key(&request.watch_id);
        let reasons = [
            (matches!(keys, Keys::Between(from, to) if from >= to), "mvcc: watcher range is empty"),
            (taken, "mvcc: duplicate watch ID provided on the WatchStream"),
            (request.start_revision < 0, "etcdserver: mvcc: required revision has been compacted"),
            (consensus::rcs::Limits::default().check_keys(keys).is_err(), "the key is too long"),
            (self.watches.len() >= WATCHES_MAX, "this stream has too many watches"),
        ];
        reasons.into_iter().find_map(|(applies, why)| applies.then_some(why))
    }

    fn free_id(&mut self) -> i64 {
        while self.watches.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        self.next_id += 1;
        self.next_id - 1
    }

    async fn cancel(&mut self, id: i64, compact_revision: u64) -> Result<()> {
        if self.watches.remove(&id).is_none() {
            return Ok(());
        }
        self.responses
            .send(WatchResponse { canceled: true, compact_revision, ..self.gateway.about(id, self.sent) })
            .await
    }

    async fn on_compacted(&mut self, oldest: u64) -> Result<()> {
        let lost: Vec<i64> = self.watches.iter().filter(|(_, watch)| watch.next < oldest).map(|(id, _)| *id).collect();
        for id in lost {
            self.cancel(id, oldest).await?;
        }
        self.sent = oldest - 1;
        Ok(())
    }

    async fn on_batch(&mut self, batch: &Batch) -> Result<()> {
        for (&id, watch) in &mut self.watches {
            let mut events = Vec::new();
            let mut bytes = 0;
            let mut before = Range::default();
            let response = |events, revision| WatchResponse { events, ..self.gateway.about(id, revision) };
            let changes = batch.since(watch.next);
            for together in changes.chunk_by(|a, b| a.revision() == b.revision()) {
                let last = &together[together.len() - 1];
                for change in together.iter().filter(|change| watch.keys.contains(change.key())) {
                    let Some(event) = self.gateway.event(watch, change, last, &mut before).await? else { continue };
                    if watch.fragment && bytes > 0 && bytes + event.encoded_len() > FRAGMENT_BYTES {
                        let response = response(std::mem::take(&mut events), last.revision());
                        self.responses.send(WatchResponse { fragment: true, ..response }).await?;
                        bytes = 0;
                    }
                    bytes += event.encoded_len();
                    events.push(event);
                }
                let ends = bytes > RESPONSE_BYTES || changes.last().map(Change::revision) == Some(last.revision());
                if ends && std::mem::take(&mut bytes) > 0 {
                    self.responses.send(response(std::mem::take(&mut events), last.revision())).await?;
                }
            }
            watch.next = watch.next.max(batch.until + 1);
        }
        self.sent = batch.until;
        Ok(())
    }

    async fn notify(&self) -> Result<()> {
        for (&id, watch) in &self.watches {
            if watch.progress_notify && watch.next <= self.sent + 1 {
                self.responses.send(self.gateway.about(id, self.sent)).await?;
            }
        }
        Ok(())
    }
}
