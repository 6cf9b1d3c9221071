//! The relay and its window on a test disk.

mod accounts;
mod joining;

use super::entry::{Entry, Event, Unwritten};
use super::window::{Recovered, Window};
use super::{Config, Relay};
use crate::identity::syntax::Tid;
use crate::message::{Batch, Crawl, Subscribe};
use crate::planted::Planted;
use crate::stream::intake::{self, Progress, StatusChange, What};
use crate::stream::outlet::{self, FEED, REPLAY};
use crate::stream::parts::Joiner;
use crate::stream::standing::{CommitRequest, TAKEN_DOWN, THROTTLED, UNKNOWN};
use crate::stream::store::records::{OldServer, OnceThrottled, Record, Throttled, Upgrade};
use crate::stream::store::{Limits, Store};
use crate::testing::server::account::Account;
use crate::testing::server::repository::Envelope;
use crate::wire::Frame;
use crate::wire::frame::AccountEvent;
use component::config::defaults;
use component::metrics::Meter;
use component::{Ctx, Question, ReplyMessage, Request, RequestMessage, Service, Serving};
use contract::cell::{Cell, blueprint};
use contract::plan::Directory;
use contract::{Blob, Disk, Duration, Halt, ProcessId};
use kit::FakeHost;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Adds an event, if there is one, and tidies up. The reply to a mere tidying is whether the relay must wait.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Add(Option<Blob>);
component::request!(Add => bool = "test.add/1");

component::hears! {
    /// From the test.
    pub enum Heard { Add(Request<Add>), Subscribe(Request<Subscribe>) }
}

#[derive(Clone, Debug)]
struct Owner(Window);

impl Service for Owner {
    type Config = outlet::Config;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<outlet::Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let check = |recovered| {
            if let Recovered::Event { statuses, .. } = recovered {
                assert!(statuses.is_empty(), "this owner logs no status with its events");
            }
        };
        Window::open(config, Duration::from_millis(super::window::ARCHIVE_OUTAGE_MS), ctx, check).map(Owner)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Subscribe(ask) => self.0.serve(&ask, ctx),
            Heard::Add(Request { question: Add(None), call }) => {
                self.0.erase(ctx)?;
                call.reply(self.0.waits_for_archive(ctx), ctx);
            }
            Heard::Add(Request { question: Add(Some(message)), .. }) => {
                let (server, did) = Default::default();
                let event = Event { seq: self.0.next(), server, did, what: What::Identity, message };
                self.0.append(&[Unwritten { event, progress: Progress::default(), statuses: Vec::new() }], ctx)?;
            }
        }
        self.0.reply_to_waiting(ctx);
        self.0.cut_log(ctx, |_| Ok(()))
    }
}

struct Rig {
    host: FakeHost,
    cell: Box<dyn Cell>,
    account: Account,
    events: Vec<Blob>,
}

fn boot(host: &mut FakeHost) -> Box<dyn Cell> {
    let config = outlet::Config { keep_alive: Duration::ZERO, window: 5, buffer: 1 };
    blueprint::<Serving<Owner>>(Arc::new(config)).boot(host).unwrap()
}

impl Rig {
    fn new() -> Rig {
        let mut host = FakeHost::default();
        let account = Account::new([[1; 32], [2; 32]], "anna.test".to_owned(), 0, Tid::new(0, 0).unwrap());
        Rig { cell: boot(&mut host), host, account, events: Vec::new() }
    }

    fn ask<Q: Question>(&mut self, question: Q) -> Option<Q::Answer> {
        let asked = RequestMessage { id: 1, reply_to: Directory::known(ProcessId(1)), question };
        self.cell.deliver(ProcessId(1), Box::new(asked), &mut self.host).unwrap();
        self.host.take::<ReplyMessage<Q>>().pop().map(|(_, reply)| reply.answer)
    }

    fn add(&mut self, event: Vec<u8>) {
        self.events.push(event.into());
        self.ask(Add(self.events.last().cloned()));
    }

    fn write(&mut self, key: &str, text: Option<&str>) {
        let (seq, (signer, _)) = (self.events.len() as u64 + 1, self.account.signer());
        let writes = [(format!("app.bsky.feed.post/{key}"), text.map(Vec::from))].into();
        let envelope = Envelope { seq, did: &self.account.did, time: "" };
        let (event, _) =
            self.account.repository.prepare(&writes, Tid::new(seq, 0).unwrap(), &signer, envelope).unwrap();
        let Ok(Frame::Commit(commit)) = Frame::decode(&event) else { panic!("it is a commit") };
        self.account.repository.take(&commit);
        self.add(event);
    }

    fn set_status(&mut self, status: Option<&str>) {
        let (seq, did) = (self.events.len() as u64 + 1, &self.account.did);
        self.add(Frame::Account(AccountEvent { seq, did, time: "", active: status.is_none(), status }).encode());
    }

    /// Lets enough time pass for erasing, and loses power.
    fn erase_and_restart(&mut self) {
        self.ask(Add(None));
        self.host.now = self.host.now + Duration::from_secs(300);
        self.ask(Add(None));
        self.host.disk.power_loss();
        self.cell = boot(&mut self.host);
    }

    fn read(&mut self, view: &str) -> Vec<Blob> {
        let (mut joiner, mut cursor, mut events) = (Joiner::default(), 0, Vec::new());
        while cursor < self.events.len() as u64 {
            let reply =
                self.ask(Subscribe { server: view.to_owned(), connection: 1, cursor: Some(joiner.cursor(cursor)) });
            let batch = joiner.join(reply.unwrap());
            cursor = batch.cursor;
            events.extend(batch.messages);
        }
        events
    }

    fn replays(&mut self, text: &str) -> bool {
        self.read(REPLAY).iter().any(|event| String::from_utf8_lossy(event).contains(text))
    }

    fn stores(&self, text: &str) -> bool {
        self.host.disk.paths().iter().any(|path| String::from_utf8_lossy(self.host.disk.bytes(path)).contains(text))
    }
}

#[test]
fn a_deleted_record_leaves_replays_at_once_and_then_the_disk() {
    let mut rig = Rig::new();
    for text in [Some("secret one"), Some("secret two"), None, Some("written again")] {
        rig.write("a", text);
    }
    rig.write("b", Some(&"large".repeat(390_000)));
    assert!(!rig.replays("secret") && rig.stores("secret"));
    assert_eq!(rig.read(FEED), rig.events, "live consumers get events as they came");
    rig.erase_and_restart();
    assert!(!rig.stores("secret"));
    assert_eq!(rig.read(REPLAY)[2..], rig.events[2..]);
}

#[test]
fn a_takedown_hides_records_and_an_account_deletion_erases_them() {
    let mut rig = Rig::new();
    rig.write("a", Some("secret"));
    let statuses = [Some("takendown"), None, Some("deleted"), None].map(|status| {
        rig.set_status(status);
        rig.erase_and_restart();
        (rig.replays("secret"), rig.stores("secret"))
    });
    assert_eq!(statuses, [(false, true), (true, true), (false, false), (false, false)]);
}

#[test]
fn a_sync_removes_earlier_records_only_if_it_has_another_tree() {
    let mut rig = Rig::new();
    let empty = rig.account.repository.clone();
    rig.write("a", Some("secret"));
    for (seq, repository, stays) in [(2, rig.account.repository.clone(), true), (3, empty, false)] {
        rig.add(repository.sync(Envelope { seq, did: &rig.account.did, time: "" }));
        assert_eq!(rig.replays("secret"), stays);
        rig.erase_and_restart();
        assert_eq!(rig.stores("secret"), stays);
    }
}

#[test]
fn a_burst_waits_for_a_reader_and_then_leaves_the_log() {
    let mut rig = Rig::new();
    rig.write("a", Some("oldest"));
    rig.read(FEED);
    for _ in 0..20 {
        rig.set_status(None);
    }
    assert_eq!(rig.read(FEED), rig.events);
    rig.erase_and_restart();
    rig.set_status(None);
    assert_eq!(rig.read(FEED), rig.events, "readers get time to reconnect");
    rig.host.now = rig.host.now + Duration::from_secs(4);
    for _ in 0..7 {
        rig.set_status(None);
    }
    assert!(!rig.stores("oldest"));
    assert_eq!(rig.read(FEED), rig.events[24..]);
}

#[test]
fn the_relay_waits_for_an_archive_while_that_advances_and_also_after_a_restart() {
    let mut rig = Rig::new();
    let waits_at = |rig: &mut Rig, seconds, cursor| {
        rig.host.now = rig.host.now + Duration::from_secs(seconds);
        rig.ask(Subscribe { server: outlet::ARCHIVE.to_owned(), connection: 1, cursor: Some(cursor) });
        rig.ask(Add(None)).unwrap()
    };
    assert!(!waits_at(&mut rig, 0, 0));
    let config = outlet::Config { keep_alive: Duration::ZERO, window: 3_300, buffer: 1 };
    rig.host.disk.power_loss();
    rig.cell = blueprint::<Serving<Owner>>(Arc::new(config)).boot(&mut rig.host).unwrap();
    for _ in 0..1_103 {
        rig.set_status(None);
    }
    assert_eq!(rig.ask(Add(None)), Some(true), "the archive has not reconnected yet");
    assert_eq!([1, 1, 1, 2, 3].map(|cursor| waits_at(&mut rig, 15, cursor)), [true, true, false, true, false]);
}

#[test]
fn events_beyond_the_window_are_kept_for_an_archive_that_is_away_for_up_to_a_day() {
    let mut rig = Rig::new();
    rig.ask(Subscribe { server: outlet::ARCHIVE.to_owned(), connection: 1, cursor: Some(0) });
    rig.write("a", Some("oldest"));
    for (hours, is_kept) in [(23, true), (25, false)] {
        rig.erase_and_restart();
        rig.host.now = rig.host.now + Duration::from_secs(hours * 3_600);
        for _ in 0..20 {
            rig.set_status(None);
        }
        assert_eq!(rig.replays("oldest"), is_kept);
    }
}

#[test]
fn a_commit_that_does_not_follow_removes_earlier_records() {
    let mut rig = Rig::new();
    let empty = rig.account.repository.clone();
    rig.write("a", Some("secret"));
    rig.account.repository = empty;
    rig.write("b", Some("current"));
    assert!(!rig.replays("secret") && rig.replays("current"));
}

#[test]
fn a_status_whose_event_was_cut_off_does_not_join_the_next_event() {
    let mut rig = Rig::new();
    let disk = &mut Disk::new(&mut rig.host.disk);
    let mut log = log::Log::recover(("relay.log", u64::MAX), 7, disk, |_, _: Entry| {}).unwrap();
    log.append_all(&[Entry::Status(StatusChange::default())], disk).unwrap();
    rig.cell = boot(&mut rig.host);
    rig.set_status(None);
    rig.cell = boot(&mut rig.host);
    assert_eq!(rig.read(FEED), rig.events);
}

/// Serves as the relay's server, directory and worker.
const PEER: ProcessId = ProcessId(1);
const SERVER: &str = "https://a.test";

impl Rig {
    fn boot_relay(&mut self) {
        self.boot_relay_with(1);
    }

    fn boot_relay_with(&mut self, server_accounts: u64) {
        self.boot_relay_after(|config| config.server_accounts = server_accounts);
    }

    fn boot_relay_after(&mut self, change: impl FnOnce(&mut Config)) {
        let intake = Arc::new(intake::Config {
            servers: vec![Directory::known(PEER)],
            directory: Directory::known(PEER),
            workers: vec![Directory::known(PEER)],
            patience: Duration::from_secs(5),
            again: defaults().unwrap(),
            planted: Planted::default(),
        });
        let (outlet, limits) = (defaults().unwrap(), defaults().unwrap());
        let archive_outage = Duration::from_millis(super::window::ARCHIVE_OUTAGE_MS);
        let mut config = Config {
            intake,
            outlet,
            limits,
            server_accounts: 1,
            public_accounts: 1,
            taken_down: 0,
            hidden: 0,
            archive_outage,
        };
        change(&mut config);
        self.cell = blueprint::<Serving<Relay>>(Arc::new(config)).boot(&mut self.host).unwrap();
    }

    /// Replies to the relay's last subscription with no events.
    fn advance_server(&mut self, cursor: u64) {
        let (_, request) = self.host.take::<RequestMessage<Subscribe>>().pop().unwrap();
        let reply = ReplyMessage::<Subscribe> { id: request.id, answer: Batch { messages: Vec::new(), cursor } };
        self.cell.deliver(PEER, Box::new(reply), &mut self.host).unwrap();
    }

    /// The relay's reason for omitting a commit of that number and time.
    fn omission(&mut self, did: &str, seq: u64, microseconds: u64) -> Option<String> {
        let commit = CommitRequest { did, server: SERVER, seq, rev: Tid::new(microseconds, 0).unwrap() };
        CommitRequest::read(self.ask(commit.request()).unwrap().status.as_deref()).unwrap()
    }
}

#[test]
fn numbers_that_a_server_skipped_are_remembered_through_a_power_loss() {
    let mut rig = Rig::new();
    rig.boot_relay();
    rig.ask(Crawl { servers: vec![SERVER.to_owned()] });
    // The request that `ask` has dropped is repeated at boot.
    rig.boot_relay();
    rig.advance_server(5);
    for _ in 0..2 {
        assert_eq!([5, 6].map(|seq| rig.omission("did:web:a", seq, 1)), [Some(UNKNOWN.to_owned()), None]);
        rig.host.disk.power_loss();
        rig.boot_relay();
    }
}

#[test]
fn an_older_record_of_throttling_counts_only_for_commits_before_the_upgrade() {
    let mut rig = Rig::new();
    let disk = &mut Disk::new(&mut rig.host.disk);
    let rows = vec![OnceThrottled.row(&Throttled::key("did:web:a", SERVER)), Upgrade { microseconds: 100 }.row("")];
    Store::open(7, Limits::default(), disk).unwrap().put_durably(rows, disk).unwrap();
    rig.boot_relay();
    assert_eq!([99, 100].map(|time| rig.omission("did:web:a", 1, time)), [Some(THROTTLED.to_owned()), None]);
    assert_eq!(rig.omission("did:web:b", 1, 99), None);
}

#[test]
fn what_an_earlier_release_has_refused_for_no_recorded_cause_is_not_called_hidden() {
    let mut rig = Rig::new();
    let disk = &mut Disk::new(&mut rig.host.disk);
    // The server's last event has the number 7.
    let server = OldServer::decode(&[7, 2, 7, 0, 0, 0, 0, 0, 0]).unwrap();
    Store::open(7, Limits::default(), disk).unwrap().put_durably(vec![server.row(SERVER)], disk).unwrap();
    rig.boot_relay();
    assert_eq!([7, 8].map(|seq| rig.omission("did:web:a", seq, 1)), [Some(UNKNOWN.to_owned()), None]);
}

#[test]
fn a_relay_is_not_ready_while_no_server_replies() {
    let mut rig = Rig::new();
    rig.boot_relay();
    let is_ready_after = |rig: &mut Rig, seconds| {
        let end = rig.host.now + Duration::from_secs(seconds);
        while let Some(alarm) = rig.host.next_alarm(end) {
            rig.cell.fire(alarm, &mut rig.host).unwrap();
        }
        let mut meter = Meter::new(&crate::METRICS[0]);
        for fact in &rig.host.facts {
            meter.see(fact);
        }
        meter.is_ready()
    };
    assert!(is_ready_after(&mut rig, 60), "it has no server yet");
    rig.ask(Crawl { servers: vec![SERVER.to_owned()] });
    assert!(is_ready_after(&mut rig, 20) && !is_ready_after(&mut rig, 12));
    rig.advance_server(0);
    assert!(is_ready_after(&mut rig, 1));
}
