//! What it costs to hide a record, and when others see it.

use crate::accounts::draws;
use archive::planted::Planted;
use archive::tombstones::Epochs;
use archives::SharedEpochs;
use std::hint::{black_box, spin_loop};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Instant;

const RECORDS: usize = 1 << 32;
const DELETIONS: usize = 2_000_000;
const BATCH: usize = 100;
const SEEN: u64 = 20_000;
/// As many records as a busy account has in a segment.
const CLUSTER: u64 = 200;

/// Prints nanoseconds for records all over an epoch.
pub fn measure() {
    let mut epochs = SharedEpochs::default();
    let records: Vec<u64> = draws(RECORDS).take(DELETIONS).map(|record| record as u64).collect();
    // The system gives out memory at the first write. The second round does without that.
    let first = each(&records, |record| epochs.hide(record..record + 1, Planted::default()));
    let again = each(&records, |record| epochs.hide(record..record + 1, Planted::default()));
    let test = each(&records, |record| _ = black_box(epochs.is_hidden(record)));
    let cluster = each(&records, |record| _ = black_box(epochs.any(record..record + CLUSTER)));
    println!("\nhidden records, nanoseconds each, without the log's sync:");
    println!("hide {first:.0} (again {again:.0}), test {test:.0}, any of {CLUSTER} {cluster:.0}");
    let [median, most] = until_seen(&epochs);
    println!("until another thread sees it, counted from before the bit is set: median {median}, 99 % {most}");
}

/// The median over batches, so that it does not matter if some are interrupted.
fn each(records: &[u64], mut act: impl FnMut(u64)) -> f64 {
    let batches = records.chunks_exact(BATCH).map(|batch| {
        let start = Instant::now();
        for record in batch {
            act(*record);
        }
        start.elapsed().as_nanos()
    });
    let mut spans: Vec<u128> = batches.collect();
    spans.sort_unstable();
    spans[spans.len() / 2] as f64 / BATCH as f64
}

/// One thread hides a record after the other in the second epoch, and waits until another one has seen it.
fn until_seen(epochs: &SharedEpochs) -> [u64; 2] {
    let (start, seen) = (Instant::now(), AtomicU64::new(0));
    let now = || start.elapsed().as_nanos() as u64;
    let first = RECORDS as u64;
    let mut spans: Vec<u64> = thread::scope(|scope| {
        scope.spawn(|| {
            for record in first..first + SEEN {
                while !epochs.is_hidden(record) {
                    spin_loop();
                }
                seen.store(now(), Ordering::Release);
            }
        });
        let mut epochs = epochs.clone();
        let hidden = (first..first + SEEN).map(|record| {
            let before = now();
            epochs.hide(record..record + 1, Planted::default());
            loop {
                match seen.swap(0, Ordering::AcqRel) {
                    0 => spin_loop(),
                    at => return at.saturating_sub(before),
                }
            }
        });
        hidden.collect()
    });
    spans.sort_unstable();
    [spans[spans.len() / 2], spans[spans.len() * 99 / 100]]
}
