//! Sizes, data, operations and time limits for the workloads.

use std::time::Duration;
use stormproof::general::history::{Done, Op, Outcome};
use stormproof::hosted::{Step, choose, mark};

/// A size up to `most`, of which small ones are likely too.
pub fn size(most: usize) -> usize {
    choose(0..most + 1) >> choose([0, 0, 3, 6])
}

/// Bytes whose period divides no power of two, so that a block in the wrong place shows.
pub fn content(len: usize) -> Vec<u8> {
    let period: Vec<u8> = (0..=250).collect();
    let mut bytes = period.repeat(len / period.len() + 1);
    bytes.truncate(len);
    bytes
}

/// Does the work of a client's step as an operation. Faults keep pace with those, and a sweep reports how many met one.
pub async fn operation<T>(client: u64, step: &Step, work: impl Future<Output = T>) -> T {
    let id = client << 32 | step.id;
    mark(&Op { id, action: "step", input: step.id.into() }.into_fact());
    let output = work.await;
    mark(&Done { id, outcome: Outcome::Ok, output: step.id.into() }.into_fact());
    output
}

/// Fails the run if a call takes longer than it promises to. The liveness phase misses a stall that ends with its fault.
pub async fn within<T>(limit: Duration, call: &str, work: impl Future<Output = T>) -> T {
    tokio::select! {
        // First, because the timer's wake-up must not rescue a call that has lost its own.
        biased;
        () = tokio::time::sleep(limit) => panic!("{call} outlasts its time limit"),
        output = work => output,
    }
}

#[tokio::test]
#[should_panic = "a read outlasts its time limit"]
async fn only_a_late_call_fails() {
    assert_eq!(within(Duration::from_secs(60), "a write", async { 7 }).await, 7);
    within(Duration::from_millis(1), "a read", std::future::pending::<()>()).await;
}
