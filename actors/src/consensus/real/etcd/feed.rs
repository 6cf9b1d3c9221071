//! The changes of all keys, fetched once for all watches, locks and elections of a server.
//!
//! A member lets few watches wait and checks each of them at every commit. Here all callers that want the same revision
//! share one request, and nothing is fetched while nobody watches.

use crate::consensus::real::{Change, Client, Error, Keys};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// Batches that are kept for callers that lag.
const BATCHES_MAX: usize = 64;

type Fetch = Shared<BoxFuture<'static, Result<Arc<Batch>, Error>>>;

pub(super) struct Feed {
    rcs: Client,
    /// By their first revision.
    batches: Mutex<BTreeMap<u64, Fetch>>,
}

/// All changes of some consecutive revisions.
pub(super) struct Batch {
    changes: Vec<Change>,
    /// The last of these revisions.
    pub(super) until: u64,
}

impl Feed {
    pub(super) fn new(rcs: Client) -> Feed {
        Feed { rcs, batches: Mutex::default() }
    }

    /// Waits for a batch that includes `revision`. Cancel safe.
    pub(super) fn batch(&self, revision: u64) -> Fetch {
        let mut batches = self.batches.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((first, fetch)) = batches.range(..=revision).next_back()
            && fetch.peek().map_or(*first == revision, |batch| batch.as_ref().is_ok_and(|it| revision <= it.until))
        {
            return fetch.clone();
        }
        if batches.len() >= BATCHES_MAX {
            batches.pop_first();
        }
        let mut watch = self.rcs.watch(Keys::Prefix(Vec::new().into()), revision);
        let fetch = async move { Ok(Arc::new(Batch { changes: watch.next().await?, until: watch.from() - 1 })) };
        let fetch = fetch.boxed().shared();
        batches.insert(revision, fetch.clone());
        fetch
    }
}

impl Batch {
    /// Its changes from `revision` on.
    pub(super) fn since(&self, revision: u64) -> &[Change] {
        &self.changes[self.changes.partition_point(|change| change.revision() < revision)..]
    }
}
