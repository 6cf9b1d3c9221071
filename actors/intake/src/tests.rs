//! Tests of the deprecated type, and of the disks that it and 0.1.0 leave behind.
#![expect(deprecated, reason = "it is under test")]

use crate::feeder::{Feeder, NodeConfig};
use crate::{Config, Intake};
use component::{Question, ReplyMessage, RequestMessage, Serving};
use contract::calls::Retry;
use contract::cell::{Cell, Stop, blueprint};
use contract::plan::Directory;
use contract::{Disk, Duration, Open, ProcessId, Wall};
use edge::cursor::{Cursor, Follow, Followed};
use edge::message::{Record, Rows, Scan};
use edge::planted::storage::Planted;
use kit::FakeHost;
use std::sync::Arc;
use territory::graph::mix;
use territory::message::{Feed, Reply, Request};

const PEER: ProcessId = ProcessId(1);
const SECOND: Duration = Duration::from_secs(1);

fn config() -> Arc<Config> {
    Arc::new(Config {
        ledger: Directory::known(PEER),
        hosts: vec![Directory::known(PEER)],
        passers: Vec::new(),
        retry: Retry { first: SECOND, longest: SECOND, deadline: Some(SECOND) },
        look_every: SECOND,
        vertices: 0,
        subgraphs: 1,
    })
}

fn record(id: u64) -> Record {
    Record { id, taken_at: Wall(0), payload: vec![1].into() }
}

fn page(from: u64, ids: &[u64]) -> Rows {
    Rows { rows: (from..).zip(ids.iter().copied().map(record)).collect(), next: None }
}

struct Rig {
    host: FakeHost,
    cell: Box<dyn Cell>,
}

impl Rig {
    fn released(mut host: FakeHost) -> Rig {
        host.disk.power_loss();
        Rig { cell: blueprint::<Serving<Intake>>(config()).boot(&mut host).unwrap(), host }
    }

    fn current(mut host: FakeHost) -> Rig {
        host.disk.power_loss();
        let config = Arc::new(NodeConfig { intake: config(), planted: Planted::default() });
        Rig { cell: blueprint::<Serving<Feeder>>(config).boot(&mut host).unwrap(), host }
    }

    /// The deprecated type, which has brought record 7 into the graph and sent record 8.
    fn sending() -> Rig {
        let mut rig = Rig::released(FakeHost::default());
        rig.answer::<Scan>(page(1, &[7, 8])).unwrap();
        rig.answer::<Scan>(page(1, &[7])).unwrap();
        for version in [0, 1, 1] {
            rig.answer::<Request>(Reply::Done(version)).unwrap();
        }
        rig
    }

    /// Answers the last request. Returns it, or why the intake has halted.
    fn answer<Q: Question>(&mut self, answer: Q::Answer) -> Result<Q, Stop> {
        let (_, RequestMessage { id, question, .. }) =
            self.host.take::<RequestMessage<Q>>().pop().expect("it has asked");
        let handled = self.cell.deliver(PEER, Box::new(ReplyMessage::<Q> { id, answer }), &mut self.host);
        handled.map(|()| question)
    }
}

#[test]
fn the_deprecated_type_halts_at_an_unknown_outcome_until_the_operator_settles_it() {
    let mut rig = Rig::sending();
    for _ in 0..2 {
        let stop = rig.answer::<Request>(Reply::TooLate(99)).unwrap_err();
        assert!(matches!(stop, Stop::Halt(halt) if halt.reason.contains("`settled-2`")));
        rig = Rig::released(rig.host);
    }
    let mut disk = Disk::new(&mut rig.host.disk);
    disk.open("settled-2", Open::Create).unwrap();
    disk.sync_dir(".").unwrap();
    assert_eq!(Rig::released(rig.host).answer::<Scan>(page(3, &[])).unwrap().from, 3);
}

#[test]
fn the_deprecated_type_repeats_no_confirmed_record_and_pauses_at_another_ledger() {
    let mut rig = Rig::sending();
    rig.answer::<Request>(Reply::Done(2)).unwrap();
    let mut rig = Rig::released(rig.host);
    rig.answer::<Scan>(page(3, &[23])).unwrap();
    assert_eq!(rig.answer::<Scan>(page(2, &[22])).unwrap().from, 2);
    assert_eq!([rig.host.count("intake.sent"), rig.host.count("intake.paused")], [2, 1]);
}

#[test]
fn an_upgraded_intake_first_tells_the_hosts_how_far_it_had_come() {
    let mut rig = Rig::current(Rig::sending().host);
    rig.answer::<Request>(Reply::Done(2)).unwrap();
    let middle = Cursor::START.after(1, &record(7));
    let new = Followed::Rows { cursor: middle.after(2, &record(8)), page: page(3, &[9]), timeline: 51 };
    let answers = [
        new.clone(),
        // Another ledger makes it start over.
        Followed::Rows { cursor: Cursor::START, page: page(1, &[6, 8]), timeline: 40 },
        new.clone(),
        Followed::Rows { cursor: Cursor::START, page: Rows { next: Some(2), ..page(1, &[7]) }, timeline: 50 },
        Followed::Rows { cursor: middle, page: page(2, &[8, 9]), timeline: 51 },
    ];
    assert_eq!(answers.map(|answer| rig.answer::<Follow>(answer).unwrap().cursor.lsn), [2, 0, 2, 0, 1]);
    let confirm = |rig: &mut Rig| {
        let feed = rig.answer::<Feed>(Reply::Done(0)).unwrap();
        (feed.source, feed.sequence, feed.change.edits.len())
    };
    assert_eq!([confirm(&mut rig), confirm(&mut rig)], [(50, 1, 0), (51, 2, 0)]);
    rig.answer::<Follow>(new).unwrap();
    assert_eq!(confirm(&mut rig), (51, 3, 1));
}

#[test]
fn any_sequence_of_headers_and_entries_resumes_with_the_last_note() {
    for seed in 0..300 {
        let mut host = FakeHost::default();
        let disk = &mut Disk::new(&mut host.disk);
        let mut log = journal::Log::recover(("intake.log", 1 << 20), seed, disk, |_, _: [u64; 8]| {}).unwrap();
        let (mut header, mut expected) = (None, None);
        for nth in 0..seed % 7 {
            let random = mix(8 * seed + nth);
            let lsn = [0, 0, random, u64::MAX][(random % 4) as usize];
            log.append_all(&[[lsn, random, random % 3, random, random, 1, 2, 3]], disk).unwrap();
            if lsn == 0 {
                header = Some(random);
            } else {
                expected = header.take().map(|source| (source, lsn));
            }
        }
        let feed = Rig::current(host).host.take::<RequestMessage<Feed>>().pop();
        assert_eq!(feed.map(|(_, asked)| (asked.question.source, asked.question.sequence)), expected, "seed {seed}");
    }
}

#[test]
fn an_upgrade_ends_on_a_trimmed_ledger() {
    let end = Cursor::START.after(1, &record(7)).after(2, &record(8));
    for kept in [page(2, &[8, 9]), page(3, &[9])] {
        assert!(crate::backfill::Backfill::new(end).add(Cursor::START, &kept, 50, |_| 0));
    }
}
