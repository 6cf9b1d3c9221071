//! Runs one sweep on several machines: `stormproof worker` processes take ranges of seeds from a work queue.
//!
//! The sweep posts its [header](super::journal::header) and then its ranges. Workers that have the same program and the
//! same scenario files run them and post the results, which the sweep processes in its own order. A range is identified
//! by its sweep and its number, and a sweep by the hash of its header, so duplicates are recognised. Runs are
//! deterministic, so it does not matter which worker's result is used.

mod dispatch;
mod hash;
mod message;
pub mod serve;

pub(super) use dispatch::dispatch;

use contract::time::Duration;
use scenario::verdict::hex;
use serde_json::Value;
use std::sync::Arc;

/// A range that was taken this often without a result probably kills its workers, and is given up.
pub const ATTEMPTS_MAX: u64 = 5;

/// How long to retry when the queue cannot be reached.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(60);

/// Shown when an outage ends.
const RECOVERED: &str = "the queue works again";

/// A queue that several machines share. Errors describe a problem with the queue or with the connection to it.
///
/// Ranges and results are kept until the sweep is closed, even with no client connected. Losing some, or all, costs
/// only time: they are posted again.
pub trait WorkQueue: Send + Sync {
    /// Opens a sweep, so that workers see it, and returns the position of its last result. Opening it again restores
    /// what the queue has lost, and keeps the rest.
    fn open(&self, sweep: &str, header: &str) -> Result<u64, String>;

    /// Posts a range; does nothing if it is queued or taken already.
    fn submit(&self, sweep: &str, range: u64, body: &[u8]) -> Result<(), String>;

    /// Withdraws a range. A worker that has taken it may still post its result.
    fn withdraw(&self, sweep: &str, range: u64) -> Result<(), String>;

    /// The result of a range, if one was posted.
    fn result(&self, sweep: &str, range: u64) -> Result<Option<Posted>, String>;

    /// The first result after this position in the queue; 0 is before all. `None` if there is none now.
    fn next_result(&self, sweep: &str, after: u64) -> Result<Option<Posted>, String>;

    /// Deletes the result of a range, so that the range can be run again.
    fn discard(&self, sweep: &str, range: u64) -> Result<(), String>;

    /// Ends the sweep: deletes its ranges and, unless they are to be kept, its results.
    fn close(&self, sweep: &str, results: Keep) -> Result<(), String>;

    /// The sweeps that are open.
    fn sweeps(&self) -> Result<Vec<String>, String>;

    /// The header of a sweep, if it is open.
    fn header(&self, sweep: &str) -> Result<Option<String>, String>;

    /// Takes a range of the sweep; waits at most this long for one.
    fn take(&self, sweep: &str, wait: Duration) -> Result<Option<Box<dyn Lease>>, String>;

    /// The size of the largest result that the queue accepts, in bytes.
    fn room(&self) -> usize;

    /// The settings of the queue that its operator should change.
    fn warnings(&self) -> Vec<String> {
        Vec::new()
    }
}

/// What becomes of the results of a sweep that ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keep {
    /// They are kept, so that the same sweep can be started again.
    Results,
    /// They are deleted.
    Nothing,
}

/// A result as the queue keeps it.
pub struct Posted {
    /// Its position in the queue.
    pub place: u64,
    /// The number of its range.
    pub range: u64,
    /// The posted result.
    pub body: Vec<u8>,
}

/// A range that a worker has taken. If the lease expires, the queue hands the range to another worker; dropping it
/// without a result lets it expire.
pub trait Lease {
    /// The range, as it was posted.
    fn body(&self) -> &[u8];

    /// How often the range was handed out, this time included.
    fn attempt(&self) -> u64;

    /// Keeps the range for this much longer.
    fn extend(&self, time: Duration);

    /// Posts the result, and only then takes the range out of the queue.
    fn complete(&self, result: &[u8]) -> Result<(), String>;

    /// Returns the range at once, for another worker.
    fn give_back(&self);
}

/// A sweep that is run by workers.
#[derive(Clone)]
pub struct Posting {
    /// The queue.
    pub queue: Arc<dyn WorkQueue>,
    /// The sweep's header, which decides its runs.
    pub header: Value,
}

impl Posting {
    /// The sweep's id: the hash of its header.
    pub fn sweep(&self) -> String {
        hex(xxhash_rust::xxh3::xxh3_64(self.header.to_string().as_bytes()))
    }
}
