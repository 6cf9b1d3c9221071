//! A small cluster, request by request, through full, missing and foreign disks.

use crate::store::size;
use component::{Ctx, Question, ReplyMessage, RequestMessage, Service};
use contract::plan::{Directory, Plan};
use contract::{Duration, Halt, ProcessId};
use kit::stepper::Held;
use kit::{FakeDisk, Stepper, population};
use rls::message::{Action, Batch, BookieReply, BookieRequest, Claim, Holder, Reply, Request};
use rls::owners::Kind;
use std::assert_matches;
use std::collections::BTreeSet;
use std::sync::Arc;

const BOOKIES: [&str; 3] = ["bookie-0/bookie", "bookie-1/bookie", "bookie-2/bookie"];
const LOG: &str = "rls-0/log-0";
const RCS: &str = "rcs-0/member";

/// Receives the replies that the test does not take.
#[derive(Clone, Debug)]
struct Sink;

impl Service for Sink {
    type Config = ();
    type Heard = component::Reply<Request>;
    type Timer = ();

    fn boot(_: &Arc<()>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(Sink)
    }

    fn hear(&mut self, _: component::Reply<Request>, _: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}

component::roles! { client "test": "stands for the test" { "sink" => Sink } }

struct Cluster {
    stepper: Stepper,
    requests: u64,
    epoch: u64,
}

impl Cluster {
    fn new() -> Cluster {
        Cluster::with_ledgers_of(4)
    }

    fn with_ledgers_of(records: u64) -> Cluster {
        let roles = [consensus::roles(), rls::roles(), roles()].concat();
        let knobs = [("rls.ledger_records", records), ("bookie.file_bytes", 4_096), ("rcs.answer_bytes", 16_384)];
        let nodes = [("rcs", 1), ("bookie", 3), ("rls", 1), ("test", 1)];
        let populations = nodes.map(|(role, count)| population(&roles, role, count, &knobs));
        let plan = Plan::build(&populations, &BTreeSet::new(), 0).unwrap();
        let mut cluster = Cluster { stepper: Stepper::new(plan, &[]), requests: 0, epoch: 0 };
        cluster.wait(2);
        cluster.open();
        cluster
    }

    fn id(&self, process: &str) -> ProcessId {
        self.stepper.plan().process(process).unwrap()
    }

    fn wait(&mut self, seconds: u64) {
        self.stepper.run_for(Duration::from_secs(seconds)).unwrap();
    }

    fn restart(&mut self, process: &str) {
        self.stepper.crash(self.id(process)).unwrap();
        self.wait(0);
    }

    /// Restarts a node on another disk, and returns its former one.
    fn swap(&mut self, process: &str, disk: FakeDisk) -> FakeDisk {
        let former = std::mem::replace(self.stepper.disk(self.id(process)), disk);
        self.restart(process);
        former
    }

    fn count(&self, kind: &str) -> usize {
        self.stepper.marks().iter().filter(|seen| seen.mark.kind == kind).count()
    }

    fn send<Q: Question>(&mut self, to: ProcessId, question: Q) {
        self.requests += 1;
        let from = self.id("test-0/sink");
        let message = RequestMessage { id: self.requests, reply_to: Directory::known(from), question };
        self.stepper.deliver(&Held { from, to, message }).unwrap();
    }

    fn reply<Q: Question>(&mut self) -> Q::Answer {
        self.stepper.hold_if(|held: &Held<ReplyMessage<Q>>| held.message.id == self.requests).unwrap().message.answer
    }

    fn ask(&mut self, action: Action) -> Reply {
        self.send(self.id(LOG), Request { log: 0, action });
        self.reply::<Request>()
    }

    /// Returns the next LSN.
    fn open(&mut self) -> u64 {
        let reply = self.ask(Action::Open(Claim::New { owner: Kind::Service.owner(1), after: 0 }));
        let Reply::Opened { epoch, next } = reply else { panic!("{reply:?}") };
        self.epoch = epoch;
        next
    }

    /// Sends four records that consist of this byte.
    fn submit(&mut self, byte: u8) {
        let batch = Batch { producer: self.requests, first: 1, payloads: vec![vec![byte; 250].into(); 4] };
        self.send(self.id(LOG), Request { log: 0, action: Action::Append { epoch: self.epoch, batch } });
    }

    fn append(&mut self, batches: usize, byte: u8) {
        for _ in 0..batches {
            self.submit(byte);
            assert_matches!(self.reply::<Request>(), Reply::Appended { .. });
            self.wait(0);
        }
    }

    fn read(&mut self, from: u64) -> u8 {
        let reply = self.ask(Action::Read { from, limit: 1 });
        let Reply::Rows { records, .. } = reply else { panic!("{reply:?}") };
        records[0].payload[0]
    }

    fn trim(&mut self, below: u64) {
        for holder in Holder::ALL {
            assert_eq!(self.ask(Action::Release { holder, below, epoch: None }), Reply::Released);
        }
    }
}

#[test]
fn a_healthy_cluster_appends_without_waiting_for_a_retry() {
    let mut cluster = Cluster::with_ledgers_of(1_000);
    cluster.append(10, 1);
    let commits = cluster.stepper.marks().iter().filter(|seen| seen.mark.kind == "rls.committed");
    let times = Vec::from_iter(commits.map(|seen| seen.at));
    let took = times[9].since(times[0]);
    assert!(took < Duration::from_millis(100), "{took:?}");
}

#[test]
fn full_bookies_restart_serve_reads_and_take_records_after_a_trim() {
    for free in [0, 5_000] {
        let mut cluster = Cluster::new();
        cluster.append(40, 1);
        // The last ledger has a record that a takeover would carry over.
        let batch = Batch { producer: 0, first: 1, payloads: vec![vec![2; 250].into()] };
        cluster.ask(Action::Append { epoch: cluster.epoch, batch });
        cluster.wait(1);
        for bookie in BOOKIES {
            let disk = cluster.stepper.disk(cluster.id(bookie));
            disk.set_capacity(size(disk) + free);
        }
        cluster.submit(3);
        cluster.wait(2);
        assert_eq!(cluster.count("disk.full"), 3);
        for process in [LOG].into_iter().chain(BOOKIES) {
            cluster.restart(process);
        }
        assert_eq!((cluster.open(), cluster.read(1), cluster.read(161)), (162, 1, 2));
        cluster.trim(120);
        cluster.wait(2);
        cluster.append(10, 4);
        assert_eq!((cluster.read(120), cluster.read(162)), (1, 4));
    }
}

#[test]
fn a_takeover_without_room_for_a_doubtful_record_serves_reads_and_ends_after_a_trim() {
    for ledger_records in [4, 1_000] {
        let mut cluster = Cluster::with_ledgers_of(ledger_records);
        let early = Batch { producer: cluster.requests, first: 1, payloads: vec![vec![1; 250].into(); 4] };
        cluster.append(40, 1);
        cluster.wait(1);
        let disk = cluster.stepper.disk(cluster.id(BOOKIES[2]));
        disk.set_capacity(size(disk));
        let batch = Batch { producer: 0, first: 1, payloads: vec![vec![2; 250].into()] };
        assert_matches!(cluster.ask(Action::Append { epoch: cluster.epoch, batch }), Reply::Appended { lsn: 161, .. });
        // One of its two holders gets a new disk, which is full too.
        cluster.swap(BOOKIES[1], FakeDisk::default());
        let disk = cluster.stepper.disk(cluster.id(BOOKIES[1]));
        disk.set_capacity(size(disk));
        cluster.restart(LOG);
        cluster.send(cluster.id(LOG), Request { log: 0, action: Action::Open(Claim::Reader) });
        cluster.wait(3);

        assert_matches!(cluster.ask(Action::Status), Reply::Status(status) if !status.open && status.epoch > 0);
        assert_eq!(cluster.read(160), 1);
        assert_eq!(cluster.ask(Action::Read { from: 161, limit: 1 }), Reply::NotOpen);
        cluster.trim(120);
        cluster.wait(3);
        cluster.restart(LOG);
        assert_eq!((cluster.open(), cluster.read(120), cluster.read(161)), (162, 1, 2));
        assert_eq!(cluster.count("rls.shortened") > 0, ledger_records == 1_000);
        let again = cluster.ask(Action::Append { epoch: cluster.epoch, batch: early });
        assert_eq!(again, Reply::Appended { number: 4, lsn: 4 });
        cluster.append(1, 4);
    }
}

#[test]
fn an_empty_routing_service_does_not_begin_a_log_again() {
    let mut cluster = Cluster::new();
    cluster.append(3, 1);
    let own = cluster.swap(RCS, FakeDisk::default());
    cluster.restart(LOG);
    for _ in 0..3 {
        assert_eq!(cluster.ask(Action::Open(Claim::Reader)), Reply::NotOpen);
        cluster.wait(2);
    }
    assert_eq!(cluster.count("rls.list_lost"), 3);
    cluster.swap(RCS, own);
    cluster.restart(LOG);
    assert_eq!((cluster.open(), cluster.read(1)), (13, 1));
}

#[test]
fn a_bookie_of_an_earlier_cluster_serves_none_of_its_records() {
    let mut cluster = Cluster::new();
    cluster.append(2, 1);
    cluster.restart(LOG);
    // The last bookie replies after a majority has called the log new.
    for process in [RCS, BOOKIES[0], BOOKIES[1]] {
        cluster.swap(process, FakeDisk::default());
    }
    cluster.open();
    cluster.append(2, 2);
    cluster.wait(3);
    for process in &BOOKIES[..2] {
        cluster.swap(process, FakeDisk::default());
    }
    assert_eq!((cluster.read(1), cluster.read(8)), (2, 2));
}

#[test]
fn a_bookie_acknowledges_no_record_in_place_of_another() {
    let mut cluster = Cluster::new();
    cluster.submit(1);
    let is_add =
        |held: &Held<RequestMessage<BookieRequest>>| matches!(held.message.question, BookieRequest::Add { .. });
    let mut add = cluster.stepper.hold_if(is_add).unwrap();
    for (producer, reply) in [(7, BookieReply::Added), (7, BookieReply::Added), (8, BookieReply::Stranger)] {
        let BookieRequest::Add { records, .. } = &mut add.message.question else { unreachable!() };
        records[2].producer = producer;
        cluster.send(add.to, add.message.question.clone());
        assert_eq!(cluster.reply::<BookieRequest>(), reply);
    }
}

#[test]
fn a_new_disk_is_ready_only_when_it_has_all_records() {
    let mut cluster = Cluster::new();
    cluster.append(5, 1);
    for bookie in BOOKIES {
        let before = cluster.count("rls.filled");
        cluster.restart(LOG);
        cluster.swap(bookie, FakeDisk::default());
        cluster.restart(bookie);
        let becomes_ready = (0..60).any(|_| {
            cluster.wait(1);
            cluster.count("rls.filled") > before
        });
        assert!(becomes_ready);
    }
    assert_eq!((cluster.open(), cluster.read(1), cluster.read(20)), (21, 1, 1));
}

#[test]
fn a_list_beyond_a_value_is_taken_over_repaired_and_trimmed() {
    let mut cluster = Cluster::new();
    cluster.append(220, 1);
    assert_eq!(cluster.count("rls.list_paged"), 1);
    cluster.restart(LOG);
    assert_eq!((cluster.open(), cluster.read(1), cluster.read(880)), (881, 1, 1));
    cluster.swap(BOOKIES[0], FakeDisk::default());
    cluster.wait(3);
    assert_eq!(cluster.count("rls.filled"), 4);
    cluster.trim(870);
    cluster.append(1, 2);
    let everything = consensus::rcs::message::Ask::Read(rls::admin::Lists::first_page());
    cluster.send(cluster.id(RCS), everything);
    let left = cluster.reply::<consensus::rcs::message::Ask>();
    assert_matches!(left, consensus::rcs::message::Answer::Range(range) if range.rows.len() == 1, "no page is left");
}

#[test]
fn a_command_neither_takes_nor_interrupts_the_log_of_a_service() {
    let mut cluster = Cluster::new();
    let command = Action::Open(Claim::New { owner: Kind::Command.owner(2), after: 9 });
    assert_eq!(cluster.ask(command.clone()), Reply::Replaced { epoch: 1 });
    cluster.append(1, 1);
    cluster.restart(LOG);
    assert_eq!(cluster.ask(command), Reply::Replaced { epoch: 1 });
}

#[test]
fn a_small_disk_keeps_its_files_within_the_reserve_and_frees_a_released_last_ledger() {
    let mut cluster = Cluster::new();
    for bookie in BOOKIES {
        cluster.stepper.disk(cluster.id(bookie)).set_capacity(80_000);
    }
    let batch = Batch { producer: 0, first: 1, payloads: vec![vec![1; 5_000].into(); 3] };
    cluster.ask(Action::Append { epoch: cluster.epoch, batch });
    cluster.wait(1);
    for bookie in BOOKIES {
        let disk = cluster.stepper.disk(cluster.id(bookie));
        assert!(disk.paths().iter().all(|path| disk.bytes(path).len() < 10_000));
        disk.set_capacity(size(disk));
    }
    cluster.trim(4);
    cluster.wait(4);
    assert!(size(cluster.stepper.disk(cluster.id(BOOKIES[0]))) < 1_000);
}

impl Cluster {
    /// Appends a record. These bookies lose power at once, and then a bit of it.
    fn append_and_damage(&mut self, bookies: &[&str]) {
        let batch = Batch { producer: 0, first: 1, payloads: vec![vec![7; 250].into()] };
        self.ask(Action::Append { epoch: self.epoch, batch });
        self.wait(0);
        for bookie in bookies {
            let disk = self.stepper.disk(self.id(bookie));
            disk.power_loss();
            disk.change(&disk.file("bookie.log"), |bytes| *bytes.last_mut().unwrap() ^= 1);
            self.restart(bookie);
        }
    }
}

#[test]
fn a_takeover_does_not_take_a_damaged_last_append_for_absent() {
    let mut cluster = Cluster::new();
    let mut behind = cluster.stepper.disk(cluster.id(BOOKIES[1])).clone();
    behind.process_crash();
    cluster.append_and_damage(&BOOKIES[..1]);
    // Only the bookie that replies last has the record.
    cluster.swap(BOOKIES[1], behind);
    cluster.restart(LOG);
    assert_eq!(cluster.open(), 2);
    assert_eq!(cluster.read(1), 7);
}

#[test]
fn an_idle_log_recovers_although_most_bookies_are_in_doubt() {
    let mut cluster = Cluster::new();
    cluster.append_and_damage(&BOOKIES[..2]);
    cluster.restart(LOG);
    cluster.wait(30);
    assert!(cluster.count("rls.abstained") > 0);
    assert_eq!(cluster.read(1), 7);
}

#[test]
fn a_node_tells_one_of_the_last_release_that_it_reads_pages() {
    let mut cluster = Cluster::new();
    let batch = Batch { producer: 0, first: 0, payloads: Vec::new() };
    cluster.send(cluster.id(LOG), Request { log: u32::MAX, action: Action::Append { epoch: 0, batch } });
    assert_eq!(cluster.reply::<Request>(), Reply::NotOpen);
}
