//! Listings in the order of bytes, from stores that have an order of their own.
//!
//! A folder has none, and SeaweedFS lists `a/x` before `a-1/x`, so a listing that resumed after its greatest key would skip
//! objects. Keys are therefore read in one pass, with the server's own continuation tokens, and sorted here.

use super::probe::PROBE;
use super::{Bucket, Place, folder};
use dss::objects::Answer;
use futures_util::TryStreamExt;
use object_store::Error;
use object_store::path::Path;
use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long the rest of a listing waits for its next page to be asked for.
const KEPT_FOR: Duration = Duration::from_secs(60);
/// The longest encoding of a key's length.
const LENGTH_BYTES: usize = 5;

/// The listing whose last page has not been asked for yet.
#[derive(Clone, Debug, Default)]
pub(super) struct Unfinished(Arc<Mutex<Option<Rest>>>);

#[derive(Debug)]
struct Rest {
    keys: BTreeSet<String>,
    /// The last key of the page before.
    after: String,
    since: Instant,
}

impl Unfinished {
    fn lock(&self) -> MutexGuard<'_, Option<Rest>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Bucket {
    pub(super) async fn list(&self, after: &str) -> Result<Answer, Error> {
        let rest = self.unfinished.lock().take().filter(|rest| rest.after == after && rest.since.elapsed() < KEPT_FOR);
        let mut all = BTreeSet::new();
        match rest {
            Some(rest) => all = rest.keys,
            None => self.scan(|keys| all.extend(keys)).await?,
        }
        let answer = self.page(&all, after, usize::MAX);
        if let Answer::Keys { keys, more: true } = &answer
            && let Some(last) = keys.last()
        {
            *self.unfinished.lock() = Some(Rest { keys: all, after: last.clone(), since: Instant::now() });
        }
        Ok(answer)
    }

    /// Passes on all keys, in any order and a page at a time. An S3 gets one request for each thousand.
    pub(crate) async fn scan(&self, mut found: impl FnMut(Vec<String>)) -> Result<(), Error> {
        let store = self.store()?;
        if let Place::Folder { path, .. } = &self.place {
            let mut keys = folder::keys(path.clone()).await.map_err(|error| self.failed(error))?;
            keys.retain(|key| !key.starts_with(PROBE));
            for page in keys.chunks(self.page) {
                found(page.to_vec());
            }
            return Ok(());
        }
        let mut objects = store.list(self.listed_prefix());
        let mut keys = Vec::new();
        while let Some(meta) = objects.try_next().await.map_err(|error| self.failed(error))? {
            let key = meta.location.prefix_match(&self.prefix).map(|parts| parts.collect::<Path>().to_string());
            keys.extend(key.filter(|key| !key.starts_with(PROBE)));
            if keys.len() == self.page {
                found(std::mem::take(&mut keys));
            }
        }
        found(keys);
        Ok(())
    }

    pub(super) fn listed_prefix(&self) -> Option<&Path> {
        Some(&self.prefix).filter(|prefix| !prefix.as_ref().is_empty())
    }

    /// The keys that follow `after`: at least one, and otherwise no more than fit into `bytes_max`.
    pub(crate) fn page(&self, all: &BTreeSet<String>, after: &str, bytes_max: usize) -> Answer {
        let mut rest = all.range::<str, _>((Bound::Excluded(after), Bound::Unbounded));
        let mut bytes = 0;
        let fitting = rest.clone().take(self.page).take_while(|key| {
            bytes += key.len() + LENGTH_BYTES;
            bytes <= bytes_max
        });
        let keys = rest.by_ref().take(fitting.count().max(1)).cloned().collect();
        Answer::Keys { keys, more: rest.next().is_some() }
    }
}
