//! The keys of the store, in memory. The controller lists twice a second, and an S3 bills every listing.
//!
//! All writes pass through the gateway, so it reads the keys only at start and then every hour, for the upload that arrived
//! late or the object that somebody else has stored. A stale index loses nothing: the controller deletes only keys that have
//! no record, and a key is never here before its record was created.

use crate::dss::real::bucket::Bucket;
use crate::dss::real::bucket::probe::ProbeError;
use dss::objects::Answer;
use host::gateway::Health;
use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The name of its check.
pub(super) const LISTING: &str = "listing";
const SCAN_EVERY: Duration = Duration::from_secs(3_600);
/// The wait after a scan that failed, for each page that it had read.
const PAUSE: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct Index(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    keys: BTreeSet<String>,
    /// The keys that were known before the running scan, and that neither it nor a write has confirmed.
    unconfirmed: BTreeSet<String>,
    is_complete: bool,
}

impl Index {
    /// Notes an object that exists, or may exist. Returns whether it is new.
    pub fn add(&self, key: &str) -> bool {
        let mut state = self.lock();
        state.unconfirmed.remove(key);
        state.keys.insert(key.to_owned())
    }

    pub fn remove(&self, keys: &[String]) {
        let mut state = self.lock();
        for key in keys {
            state.keys.remove(key);
        }
    }

    /// The reply to a listing; `None` until the first scan has ended.
    pub fn page(&self, bucket: &Bucket, after: &str, bytes_max: usize) -> Option<Answer> {
        let state = self.lock();
        state.is_complete.then(|| bucket.page(&state.keys, after, bytes_max))
    }

    /// Scans the store for ever, and passes on the keys that are new.
    pub async fn follow(&self, bucket: &Bucket, health: &Health, found: impl Fn(Vec<String>)) {
        loop {
            let mut pages = 1;
            let scanned = self.scan(bucket, |keys| {
                pages += 1;
                found(keys);
            });
            let scanned = scanned.await;
            health.report(LISTING, &scanned);
            tokio::time::sleep(if scanned.is_ok() { SCAN_EVERY } else { SCAN_EVERY.min(PAUSE * pages) }).await;
        }
    }

    async fn scan(&self, bucket: &Bucket, mut found: impl FnMut(Vec<String>)) -> Result<(), ProbeError> {
        let known = self.lock().keys.clone();
        self.lock().unconfirmed = known;
        let scanned = bucket.scan(|keys| found(keys.into_iter().filter(|key| self.add(key)).collect())).await;
        let mut state = self.lock();
        let missing = std::mem::take(&mut state.unconfirmed);
        scanned.map_err(ProbeError::Scan)?;
        state.keys.retain(|key| !missing.contains(key));
        state.is_complete = true;
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dss::objects::Ask;

    fn keys(keys: &[&str], more: bool) -> Option<Answer> {
        Some(Answer::Keys { keys: keys.iter().map(|key| (*key).to_owned()).collect(), more })
    }

    #[tokio::test]
    async fn a_scan_finds_what_others_stored_and_forgets_what_is_gone_but_not_what_is_written_meanwhile() {
        let (bucket, index) = (Bucket::open("memory:").unwrap(), Index::default());
        for key in ["known", "late"] {
            bucket.serve(Ask::Put { key: key.to_owned(), bytes: vec![1].into() }).await.unwrap();
        }
        assert!(index.add("known") && index.add("gone") && index.add("repeated"));
        assert_eq!(index.page(&bucket, "", 100), None, "a listing must not leave out what was there at the start");
        let mut new = Vec::new();
        let scan = index.scan(&bucket, |keys| {
            new.extend(keys);
            assert!(index.add("fresh") && !index.add("repeated"));
        });
        scan.await.unwrap();
        assert_eq!(new, ["late"]);
        assert_eq!(index.page(&bucket, "", 100), keys(&["fresh", "known", "late", "repeated"], false));
        assert_eq!(index.page(&bucket, "fresh", 20), keys(&["known", "late"], true), "a page fits into a message");
        assert_eq!(index.page(&bucket, "fresh", 1), keys(&["known"], true), "and makes progress");
    }
}
