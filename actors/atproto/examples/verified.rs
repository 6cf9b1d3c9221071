//! How many commits one core verifies, beside the signatures alone.
//!
//! ```sh
//! cargo run --release --example verified -p stormproof-atproto
//! ```
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "it measures time")]

use std::collections::BTreeMap;
use std::hint::black_box;
use std::time::{Duration, Instant};

use atproto::identity::key::PublicKey;
use atproto::wire::frame::CommitEvent;
use atproto::wire::inversion::undo;
use atproto::wire::{Blocks, Commit, Frame, verify_commit};

#[path = "../tests/all/wire/corpus.rs"]
#[allow(dead_code, clippy::unwrap_used, reason = "it belongs to the tests")]
mod corpus;
#[path = "../tests/all/support.rs"]
#[allow(dead_code, clippy::unwrap_used, reason = "it belongs to the tests")]
mod support;

const ROUNDS: usize = 50;
const VALID: &str = "the test data is valid";

/// What is measured, for one commit.
type Step = fn(&Case<'_>);

const STEPS: [(&str, Step); 5] = [
    ("signature alone", |case| case.commit.verify(&case.key).expect(VALID)),
    ("verified commit", |case| _ = black_box(case.verify())),
    ("- frame", |case| _ = black_box(Frame::decode(case.message).expect(VALID))),
    ("- blocks", |case| _ = black_box(Blocks::read(case.event.blocks).expect(VALID))),
    ("- inversion", |case| _ = black_box(undo(&case.blocks, case.commit.data, &case.event.ops).expect(VALID))),
];

fn main() {
    let (Some(messages), Some(keys)) = (corpus::messages(), corpus::keys()) else { return };
    let cases: Vec<Case<'_>> = messages.iter().filter_map(|message| Case::new(message, &keys)).collect();
    let mut total = [Duration::ZERO; STEPS.len()];
    for case in &cases {
        // Other work on the machine only ever adds time. The steps take turns, so that it cannot favour one of them.
        let mut best = [Duration::MAX; STEPS.len()];
        for _ in 0..ROUNDS {
            for ((_, step), best) in STEPS.iter().zip(&mut best) {
                let start = Instant::now();
                step(case);
                *best = start.elapsed().min(*best);
            }
        }
        for (total, best) in total.iter_mut().zip(best) {
            *total += best;
        }
    }
    for ((name, _), total) in STEPS.iter().zip(total) {
        let each = total / cases.len() as u32;
        println!("{name:16} {each:>10.1?} {:>10.0} a second", 1.0 / each.as_secs_f64());
    }
    let share = 100.0 * total[0].as_secs_f64() / total[1].as_secs_f64();
    println!("{} commits, verified at {share:.1} % of the rate of signatures alone", cases.len());
}

struct Case<'a> {
    message: &'a [u8],
    event: CommitEvent<'a>,
    key: PublicKey,
    blocks: Blocks<'a>,
    commit: Commit<'a>,
}

impl<'a> Case<'a> {
    fn new(message: &'a [u8], keys: &BTreeMap<String, PublicKey>) -> Option<Case<'a>> {
        let Frame::Commit(event) = Frame::decode(message).expect(VALID) else { return None };
        let blocks = Blocks::read(event.blocks).expect(VALID);
        let commit = Commit::read(blocks.get(&blocks.root()).expect(VALID)).expect(VALID);
        Some(Case { message, key: keys[event.repo], event, blocks, commit })
    }

    /// Everything from the received bytes to the result.
    fn verify(&self) -> Commit<'a> {
        let Ok(Frame::Commit(event)) = Frame::decode(self.message) else { unreachable!("{VALID}") };
        verify_commit(&event, &self.key).expect(VALID)
    }
}
