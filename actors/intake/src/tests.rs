//! Tests of the disks that 0.1.0 and 0.1.1 leave behind.

use crate::{Config, Intake};
use component::{Question, ReplyMessage, RequestMessage, Serving};
use contract::calls::Retry;
use contract::cell::{Cell, Stop, blueprint};
use contract::plan::Directory;
use contract::{Disk, Duration, Open, ProcessId, Wall};
use edge::cursor::{Cursor, Follow, Followed};
use edge::message::{Record, Rows};
use edge::planted::Planted;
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
        planted: Planted::default(),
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
    fn boot(mut host: FakeHost) -> Rig {
        host.disk.power_loss();
        Rig { cell: blueprint::<Serving<Intake>>(config()).boot(&mut host).unwrap(), host }
    }

    /// Boots on notes of format 1: record 7 is in the graph, and record 8 was sent.
    fn sending() -> Rig {
        let mut host = FakeHost::default();
        let disk = &mut Disk::new(&mut host.disk);
        let mut log = log::Log::recover(("intake.log", 1 << 20), 1, disk, |_, _: [u64; 8]| {}).unwrap();
        for (lsn, record) in [(1, 7), (2, 8)] {
            log.append_all(&[[lsn, record, 0, mix(record), lsn - 1, 1, 0, 1]], disk).unwrap();
        }
        Rig::boot(host)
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
fn an_old_note_whose_outcome_is_unknown_is_reported_once() {
    let mut rig = Rig::sending();
    rig.answer::<Request>(Reply::TooLate(99)).unwrap();
    assert_eq!(rig.host.count("intake.unknown"), 1);
    assert!(Rig::boot(rig.host).host.take::<RequestMessage<Request>>().is_empty());
}

#[test]
fn an_old_note_that_the_operator_has_settled_is_not_sent_again() {
    let mut rig = Rig::sending();
    assert_eq!(rig.host.take::<RequestMessage<Request>>().len(), 1);
    let mut disk = Disk::new(&mut rig.host.disk);
    disk.open("settled-2", Open::Create).unwrap();
    disk.sync_dir(".").unwrap();
    let mut rig = Rig::boot(rig.host);
    assert_eq!(rig.host.count("intake.sent"), 1, "only the first start has sent it");
    assert_eq!(rig.answer::<Follow>(Followed::Replaced).unwrap().cursor.lsn, 2);
}

#[test]
fn an_upgraded_intake_first_tells_the_hosts_how_far_it_had_come() {
    let mut rig = Rig::sending();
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
        let mut log = log::Log::recover(("intake.log", 1 << 20), seed, disk, |_, _: [u64; 8]| {}).unwrap();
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
        let feed = Rig::boot(host).host.take::<RequestMessage<Feed>>().pop();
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
