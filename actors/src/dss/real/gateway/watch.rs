//! Keeps the store's health up to date, with or without traffic.
//!
//! Only probes decide, so one refused request does not make the node unready. Amazon bills a write like twelve reads, so
//! writes are probed less often, and soon after a request has failed.

use crate::dss::real::bucket::Bucket;
use crate::dss::real::bucket::probe::ProbeError;
use host::gateway::Health;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

/// The names of its checks.
pub(super) const CONNECTION: &str = "connection";
pub(super) const WRITES: &str = "writes";
const READ_EVERY: Duration = Duration::from_secs(5);
const WRITE_EVERY: Duration = Duration::from_secs(30);
/// The least time between two probes of writes.
const WRITE_PAUSE: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct Watch {
    keeps_objects: AtomicBool,
    suspicion: Notify,
    /// The length of the longest object that was refused since a probe passed. A store that is nearly full takes a short one.
    refused_bytes: AtomicUsize,
}

impl Watch {
    /// Whether the store has shown that it never overwrites an object.
    pub fn allows_writes(&self) -> bool {
        self.keeps_objects.load(Relaxed)
    }

    /// A write of so many bytes, or a deletion, has failed.
    pub fn suspect(&self, bytes: usize) {
        self.refused_bytes.fetch_max(bytes, Relaxed);
        self.suspicion.notify_one();
    }

    /// Probes for ever.
    pub async fn run(&self, bucket: &Bucket, health: &Health) {
        let reads = async {
            loop {
                health.report(CONNECTION, &bucket.try_reading().await);
                sleep(READ_EVERY).await;
            }
        };
        let writes = async {
            let mut is_advised = false;
            loop {
                let probed = self.probe_writes(bucket, health, &mut is_advised).await;
                health.report(WRITES, &probed);
                sleep(WRITE_PAUSE).await;
                let every = if probed.is_ok() { WRITE_EVERY } else { READ_EVERY };
                let _ = timeout(every - WRITE_PAUSE, self.suspicion.notified()).await;
            }
        };
        tokio::select! {
            () = reads => {}
            () = writes => {}
        }
    }

    async fn probe_writes(&self, bucket: &Bucket, health: &Health, is_advised: &mut bool) -> Result<(), ProbeError> {
        // Some servers create a missing bucket for a write.
        bucket.try_reading().await?;
        let bytes = self.refused_bytes.load(Relaxed);
        let keeps_objects = bucket.try_writing(bytes.max(1)).await?;
        self.keeps_objects.store(keeps_objects, Relaxed);
        let _ = self.refused_bytes.compare_exchange(bytes, 0, Relaxed, Relaxed);
        if !std::mem::replace(is_advised, true) {
            for advice in bucket.advice().await {
                health.advise(advice);
            }
        }
        let deleted = bucket.try_deleting().await;
        if keeps_objects { deleted } else { Err(ProbeError::Overwrites) }
    }
}
