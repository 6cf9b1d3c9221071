//! Requests that find out whether a store can be used. Listings leave out their keys.

use super::{Bucket, Place, explain, folder};
use dss::objects::{Answer, Ask};
use futures_util::TryStreamExt;
use std::sync::LazyLock;
use std::time::{Duration, SystemTime};

/// The key that is written and deleted again. All programs share it, so that crashes leave only one object behind.
pub(super) const PROBE: &str = ".stormproof-probe";
/// A key that no other program deletes.
static OWN_PROBE: LazyLock<String> = LazyLock::new(|| {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    format!("{PROBE}-{}-{}", std::process::id(), now.as_nanos())
});
/// Cloudflare's R2 allows one write a second to a key.
const REWRITE_AFTER: Duration = Duration::from_millis(1_100);
/// How long a read may take before the store counts as down.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Why a store cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProbeError {
    #[error("the store has not answered for {TIMEOUT:?}; check that it is running, and the network")]
    Timeout,
    #[error("{}", explain(.0))]
    Read(object_store::Error),
    #[error("writes fail: {}", explain(.0))]
    Write(object_store::Error),
    #[error("deletions fail: {}", explain(.0))]
    Delete(object_store::Error),
    #[error("listings fail: {}", explain(.0))]
    Scan(object_store::Error),
    /// A late request could replace a part that was verified.
    #[error(
        "the store ignores If-None-Match and overwrites objects, so no snapshot is stored in it; \
         upgrade the server, or check the proxy in front of it"
    )]
    Overwrites,
}

impl Bucket {
    /// Checks that the store answers. Blocks, so it must not be called in a runtime.
    ///
    /// # Errors
    /// The cause of the failure.
    pub fn reach(&self) -> Result<(), String> {
        block_on(self.try_listing())
    }

    /// Checks that the store lists, reads, writes and deletes, and never overwrites. Blocks like [`Bucket::reach`].
    ///
    /// # Errors
    /// The cause of the failure, and the remedy.
    pub fn check(&self) -> Result<(), String> {
        block_on(async {
            self.try_reading().await?;
            self.try_listing().await?;
            let keeps_objects = self.try_writing(1).await?;
            self.try_deleting().await?;
            if keeps_objects { Ok(()) } else { Err(ProbeError::Overwrites) }
        })
    }

    /// The cheapest request that needs the server, the bucket and the key.
    pub(crate) async fn try_reading(&self) -> Result<(), ProbeError> {
        let read = tokio::time::timeout(TIMEOUT, self.serve(Ask::Get { key: PROBE.to_owned(), from: 0, len: 1 }));
        read.await.map_err(|_| ProbeError::Timeout)?.map(drop).map_err(ProbeError::Read)
    }

    pub(super) async fn try_listing(&self) -> Result<(), ProbeError> {
        let first = async {
            let store = self.store()?;
            match &self.place {
                Place::Folder { path, .. } => folder::check(path),
                _ => store.list(self.listed_prefix()).try_next().await.map(drop),
            }
        };
        first.await.map_err(|error| ProbeError::Read(self.failed(error)))
    }

    /// Creates an object twice, and returns whether the store refused the second one.
    pub(crate) async fn try_writing(&self, bytes: usize) -> Result<bool, ProbeError> {
        if self.refuses_second(PROBE, bytes).await? {
            return Ok(true);
        }
        // Another program may have deleted the shared key between the two writes.
        let refuses = self.refuses_second(&OWN_PROBE, bytes).await;
        // `try_deleting` reports a store that does not delete.
        let _ = self.serve(Ask::Delete { keys: vec![OWN_PROBE.clone()] }).await;
        refuses
    }

    async fn refuses_second(&self, key: &str, bytes: usize) -> Result<bool, ProbeError> {
        let put = || self.serve(Ask::Put { key: key.to_owned(), bytes: vec![0; bytes].into() });
        let twice = async {
            put().await?;
            if let Ok(second) = put().await {
                return Ok(second);
            }
            tokio::time::sleep(REWRITE_AFTER).await;
            put().await
        };
        Ok(twice.await.map_err(ProbeError::Write)? == Answer::Exists)
    }

    /// Deletes what [`Bucket::try_writing`] has left.
    pub(crate) async fn try_deleting(&self) -> Result<(), ProbeError> {
        let deleted = self.serve(Ask::Delete { keys: vec![PROBE.to_owned()] }).await;
        deleted.map(drop).map_err(ProbeError::Delete)
    }
}

fn block_on(work: impl Future<Output = Result<(), ProbeError>>) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| error.to_string())?.block_on(work).map_err(|error| error.to_string())
}
