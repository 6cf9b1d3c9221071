//! A process of entities, driven by hand: its commits, its limits, and what it makes of the journal of another build.
//! `book/checkout` sweeps calls, effects and reminders.
#![allow(missing_docs, clippy::unwrap_used, reason = "a helper that fails should fail its test")]

use component::entity::{Entities, This, entity, fuzz_journal};
use component::{Question, ReplyMessage, RequestMessage, Service, Serving};
use contract::cell::{Cell, blueprint};
use contract::plan::{Directory, Plan};
use contract::{Duration, Halt, ProcessId};
use local_kit::{FakeDisk, FakeHost, population};
use proptest::prelude::*;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A counter in a module of its own, as one build would have it.
macro_rules! build {
    ($name:ident, $sum:ty, $event:ty $(, was = $was:ty)?) => {
        mod $name {
            use super::*;

            #[derive(Clone, Debug, Default, Serialize, Deserialize)]
            pub struct Counter(pub $sum);

            #[entity("counter", key = String $(, was = $was)?)]
            impl Counter {
                fn apply(&mut self, amount: $event) {
                    self.0 += <$sum>::from(amount);
                }

                pub fn add(this: &mut This<Self>, amount: u8) -> i128 {
                    this.persist(<$event>::from(amount));
                    this.sum()
                }

                pub fn reset(this: &mut This<Self>) {
                    this.clear();
                }

                pub fn sum(&self) -> i128 {
                    self.0.into()
                }
            }
        }
    };
}
build!(first, u32, u32);
build!(other_state, i64, u32);
build!(converted, i64, u32, was = first::Counter);
build!(other_event, i64, i32);
use first::{Add, Counter, Reset, Sum};

impl From<Counter> for converted::Counter {
    fn from(Counter(sum): Counter) -> Self {
        converted::Counter(sum.into())
    }
}

component::roles! { system "counters": "counts" { "counter" => Entities<Counter> } }

struct Process {
    host: FakeHost,
    cell: Box<dyn Cell>,
}

/// With each commit a snapshot as soon as that is allowed.
const EAGER: &[(&str, u64)] = &[("SNAPSHOT_AFTER", 1)];

impl Process {
    fn of<S: Service<Config: component::Settings>>(disk: FakeDisk) -> Result<Process, Halt> {
        let mut host = FakeHost { disk, ..FakeHost::default() };
        let cell = blueprint::<Serving<S>>(Arc::new(component::config::defaults().unwrap())).boot(&mut host)?;
        Ok(Process { host, cell }.settled())
    }

    fn new() -> Process {
        Process::of::<Entities<Counter>>(FakeDisk::default()).unwrap()
    }

    fn among(node: u32, nodes: usize, knobs: &[(&str, u64)], disk: FakeDisk) -> Result<Process, Halt> {
        let plan = Plan::build(&[population(&roles(), "counters", nodes, knobs)], &BTreeSet::new(), 0).unwrap();
        let mut host = FakeHost { me: node, disk, ..FakeHost::default() };
        let cell = plan.processes[node as usize].blueprint.boot(&mut host)?;
        Ok(Process { host, cell }.settled())
    }

    fn settled(mut self) -> Process {
        self.wait(Duration::ZERO);
        self
    }

    fn wait(&mut self, time: Duration) {
        let end = self.host.now + time;
        while let Some(alarm) = self.host.next_alarm(end) {
            self.cell.fire(alarm, &mut self.host).unwrap();
        }
    }

    fn send<Q: Question>(&mut self, id: u64, question: Q) {
        let request = RequestMessage { id, reply_to: Directory::known(ProcessId(9)), question };
        self.cell.deliver(ProcessId(9), Box::new(request), &mut self.host).unwrap();
    }

    fn replies<Q: Question>(&mut self) -> Vec<Q::Answer> {
        self.host.take::<ReplyMessage<Q>>().into_iter().map(|(_, reply)| reply.answer).collect()
    }

    fn ask<Q: Question>(&mut self, id: u64, question: Q) -> Q::Answer {
        self.send(id, question);
        self.wait(Duration::ZERO);
        self.replies::<Q>().pop().unwrap()
    }

    fn add(&mut self, id: u64, key: &str, amount: u8) -> i128 {
        self.ask(id, Add { key: key.to_owned(), amount })
    }

    /// The disk after a power loss.
    fn disk(&self) -> FakeDisk {
        let mut disk = self.host.disk.clone();
        disk.power_loss();
        disk
    }

    fn restarted(&self) -> Process {
        Process::of::<Entities<Counter>>(self.disk()).unwrap()
    }

    fn syncs(&self) -> usize {
        self.host.disk.calls.iter().filter(|call| call.starts_with("sync")).count()
    }
}

#[track_caller]
fn refusal(started: Result<Process, Halt>) -> String {
    let halt = started.map(drop).unwrap_err();
    assert!(halt.is_permanent(), "{halt:?}");
    halt.reason
}

#[test]
fn waiting_requests_share_a_sync_and_no_reply_leaves_before_it() {
    let mut process = Process::new();
    process.add(0, "warm", 1);
    let before = process.syncs();
    (1..=64).for_each(|id| process.send(id, Add { key: format!("key {}", id % 8), amount: 1 }));
    process.send(65, Sum { key: "key 0".to_owned() });
    assert_eq!((process.host.sent.len(), process.syncs()), (0, before));
    process.wait(Duration::ZERO);
    assert_eq!((process.host.sent.len(), process.syncs()), (65, before + 1));
    assert_eq!(process.restarted().add(66, "key 0", 0), 8);
}

#[test]
fn a_repeated_request_gets_its_first_reply_after_restarts_and_snapshots() {
    for limits in [&[], EAGER] {
        let mut process = Process::new();
        process.host.limits = limits.to_vec();
        (1..=40).for_each(|id| assert_eq!(process.add(id, "a", 1), id.into()));
        let mut process = process.restarted();
        assert_eq!([process.add(3, "a", 1), process.add(3, "b", 1), process.add(41, "a", 1)], [3, 1, 41]);
    }
}

#[test]
fn a_key_may_be_any_text_and_a_cleared_entity_starts_again() {
    let (mut process, long) = (Process::new(), "x".repeat(5_000));
    let keys = ["", "A", "a", "../a", "Zoë <zoe@example.org>", &long];
    keys.iter().zip(1..).for_each(|(key, amount)| _ = process.add(1, key, amount));
    process.ask(2, Reset { key: "A".to_owned() });
    let mut process = process.restarted();
    assert_eq!(keys.map(|key| process.ask(3, Sum { key: key.to_owned() })), [1, 0, 3, 4, 5, 6]);
}

#[test]
fn a_reply_is_forgotten_only_beyond_both_the_count_and_the_time() {
    let knobs = [("counters.replies", 2), ("counters.replies_for", 60_000_000_000)];
    let mut process = Process::among(0, 1, &knobs, FakeDisk::default()).unwrap();
    (1..=4).for_each(|id| _ = process.add(id, "a", 1));
    assert_eq!(process.add(1, "a", 1), 1, "it is young");
    process.wait(Duration::from_secs(61));
    assert_eq!(process.add(5, "a", 1), 5);
    assert_eq!([process.add(4, "a", 1), process.add(3, "a", 1)], [4, 6]);
}

#[test]
fn snapshots_bound_the_journal() {
    let knobs = [("counters.replies", 0), ("counters.replies_for", 1_000_000_000)];
    let mut process = Process::among(0, 1, &knobs, FakeDisk::default()).unwrap();
    process.host.limits = EAGER.to_vec();
    let mut size_after = |ids: std::ops::Range<u64>| {
        for id in ids {
            process.add(id, "a", 1);
            process.wait(Duration::from_secs(1));
        }
        process.host.disk.used()
    };
    let (early, late) = (size_after(0..50), size_after(50..1_000));
    assert!(late < 2 * early + 1_000, "{early} bytes have become {late}");
}

#[test]
fn a_full_disk_holds_replies_back_and_loses_nothing() {
    let mut process = Process::new();
    process.add(1, "a", 1);
    process.add(1, "b", 1);
    process.host.disk.set_capacity(process.host.disk.used());
    process.send(2, Add { key: "a".to_owned(), amount: 1 });
    process.wait(Duration::from_secs(5));
    assert_eq!(process.replies::<Add>(), []);
    assert_eq!(process.ask(3, Sum { key: "b".to_owned() }), 1, "others still answer queries");
    process.host.disk.set_capacity(1 << 40);
    process.wait(Duration::from_secs(1));
    assert_eq!(process.replies::<Add>(), [2]);
    assert_eq!(process.restarted().add(2, "a", 1), 2);
}

#[test]
fn a_changed_type_is_converted_or_refused() {
    let mut process = Process::new();
    process.add(1, "a", 7);
    let with_events = process.disk();
    let why = refusal(Process::of::<Entities<other_event::Counter>>(with_events.clone()));
    assert!(why.contains("in `event`") && why.contains("`u32`") && why.contains("`i32`"), "{why}");
    // Only events are stored so far, and those still apply.
    let mut changed = Process::of::<Entities<other_state::Counter>>(with_events).unwrap();
    assert_eq!(changed.ask(2, other_state::Sum { key: "a".to_owned() }), 7);

    process.host.limits = EAGER.to_vec();
    (2..30).for_each(|id| _ = process.add(id, "a", 1));
    let why = refusal(Process::of::<Entities<other_state::Counter>>(process.disk()));
    assert!(why.contains("in `state`") && why.contains("`was`"), "{why}");
    let mut changed = Process::of::<Entities<converted::Counter>>(process.disk()).unwrap();
    assert_eq!(changed.ask(1, converted::Add { key: "a".to_owned(), amount: 7 }), 7);
    // Its first commit has stored the new type, so the next build needs no `was`.
    let mut later = Process::of::<Entities<other_state::Counter>>(changed.disk()).unwrap();
    assert_eq!(later.ask(99, other_state::Sum { key: "a".to_owned() }), 35);
}

#[test]
fn a_journal_is_refused_on_another_node_and_with_another_number_of_nodes() {
    let disk = Process::among(0, 2, &[], FakeDisk::default()).unwrap().disk();
    let why = refusal(Process::among(0, 3, &[], disk.clone()));
    assert!(why.contains("had 2 nodes, but now it has 3"), "{why}");
    let why = refusal(Process::among(1, 2, &[], disk));
    assert!(why.contains("that of node 0"), "{why}");
}

#[test]
fn a_new_node_answers_nothing_until_the_first_has_confirmed_their_number() {
    let mut added = Process::among(2, 3, &[], FakeDisk::default()).unwrap();
    (0..20).for_each(|id| added.send(id, Sum { key: id.to_string() }));
    added.wait(Duration::from_secs(5));
    assert_eq!(added.replies::<Sum>(), []);
}

/// The bytes of a snapshot with an entity and a reply.
fn snapshot() -> Vec<u8> {
    #[derive(Clone, Debug, Serialize, Deserialize)]
    struct Piece {
        is_first: bool,
        is_last: bool,
        bytes: contract::Blob,
    }
    let mut process = Process::new();
    process.host.limits = EAGER.to_vec();
    (1..30).for_each(|id| _ = process.add(id, "a", 1));
    let (mut disk, mut pieces) = (process.disk(), Vec::new());
    let disk = &mut contract::Disk::new(&mut disk);
    log::Log::recover(("counter.journal1", 1 << 24), 1, disk, |_, piece: Piece| pieces.push(piece.bytes)).unwrap();
    pieces[0].to_vec()
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn no_batch_makes_a_recovery_panic(changes in prop::collection::vec(any::<(prop::sample::Index, u8)>(), 1..6)) {
        let mut bytes = snapshot();
        prop_assert!(fuzz_journal::<Counter>(&bytes));
        prop_assert!(!fuzz_journal::<Counter>(&bytes[..changes[0].0.index(bytes.len())]));
        changes.iter().for_each(|(at, byte)| *at.get_mut(&mut bytes) = *byte);
        fuzz_journal::<Counter>(&bytes);
    }
}
