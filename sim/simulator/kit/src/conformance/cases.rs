//! The promises.

use crate::conformance::store::Store;
use crate::conformance::talker::{Questions, Talker};
use crate::conformance::waiter::Waiter;
use crate::conformance::{Case, Strike};
use contract::cell::{Blueprint, blueprint};
use contract::codec::BODY_MAX;
use contract::{Duration, ProcessId};
use std::sync::Arc;

/// Room for the other fields of a message.
const FIELDS: usize = 64;
/// The questions of a case with strikes. A busy host strikes late, and must still hit a conversation.
const ENDLESS: u64 = u64::MAX;

/// All promises.
pub fn cases() -> Vec<Case> {
    let waiter = || blueprint::<Waiter>(());
    let sizes = vec![0, 1, 100_000, BODY_MAX - FIELDS];
    vec![
        Case {
            promise: "messages of every size reach a process itself, its neighbours and other nodes unchanged",
            nodes: vec![vec![asks_after(Questions { sizes, ..usual(&[0, 1, 2], 12) }), echo()], vec![echo()]],
            strikes: vec![],
            steps: 12,
        },
        Case {
            promise: "timers fire once, in their order and not before their time, unless they are cancelled or replaced",
            nodes: vec![vec![waiter(), waiter()]],
            strikes: vec![],
            steps: 8,
        },
        Case {
            promise: "a message that the receiver does not know harms nobody",
            nodes: vec![vec![asks_after(Questions { unknown: 3, ..usual(&[1, 2], 10) }), echo()], vec![echo()]],
            strikes: vec![],
            steps: 10,
        },
        Case {
            promise: "a flood of messages stops neither its sender nor its receiver",
            nodes: vec![vec![asks_after(Questions { flood: 20_000, ..usual(&[1], 10) })], vec![echo()]],
            strikes: vec![],
            steps: 10,
        },
        Case {
            promise: "after a cut, messages pass again",
            nodes: vec![vec![asks(&[1, 2], ENDLESS)], vec![echo()], vec![echo()]],
            strikes: vec![
                (10, Strike::Cut { node: 1, lasts: Duration::from_millis(300) }),
                (30, Strike::Cut { node: 0, lasts: Duration::from_millis(300) }),
            ],
            steps: 60,
        },
        Case {
            promise: "a killed process starts again, with all that it has synced, and is reachable",
            nodes: vec![vec![asks(&[1], ENDLESS)], vec![store(None)]],
            strikes: vec![(10, Strike::Kill { node: 1 }), (30, Strike::Kill { node: 1 })],
            steps: 60,
        },
        Case {
            promise: "a process that halts starts again, with all that it has synced",
            nodes: vec![vec![asks(&[1], 20)], vec![store(Some(7))]],
            strikes: vec![],
            steps: 20,
        },
    ]
}

fn usual(of: &[u32], count: u64) -> Questions {
    let of = of.iter().copied().map(ProcessId).collect();
    Questions { of, sizes: vec![1_000, 0, 1], count, unknown: 0, flood: 0 }
}

fn asks(of: &[u32], count: u64) -> Arc<dyn Blueprint> {
    asks_after(usual(of, count))
}

fn asks_after(questions: Questions) -> Arc<dyn Blueprint> {
    blueprint::<Talker>(questions)
}

fn echo() -> Arc<dyn Blueprint> {
    asks(&[], 0)
}

fn store(halts_at: Option<u64>) -> Arc<dyn Blueprint> {
    blueprint::<Store>(halts_at)
}
