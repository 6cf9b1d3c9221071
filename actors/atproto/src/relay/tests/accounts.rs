//! A relay between two scripted servers and a directory.

use super::*;
use crate::audit::events::HasCaughtUp;
use crate::identity::document::Document;
use crate::identity::syntax::{Datetime, Did};
use crate::message::{Hosts, Repos, Resolve, Verified, Verify};
use crate::stream::parts;
use crate::stream::status::StatusRequest;
use crate::wire::Cid;
use std::collections::BTreeMap;

const NEW: &str = "https://b.test";
const ANNA: &str = "did:web:anna.test";
const BERT: &str = "did:web:bert.test";

struct World {
    rig: Rig,
    /// The directory.
    homes: BTreeMap<&'static str, &'static str>,
    streams: BTreeMap<&'static str, Vec<Blob>>,
    /// The date of the last event, in microseconds.
    clock: i64,
    /// What the servers say about every account.
    is_active: bool,
}

impl World {
    /// Anna has written on the first server.
    fn new() -> World {
        let mut rig = Rig::new();
        rig.host.disk.in_place = true;
        rig.boot_relay();
        rig.ask(Crawl { servers: vec![SERVER.to_owned(), format!("{NEW}:443/"), NEW.to_owned()] });
        let mut world = World {
            rig,
            homes: [(ANNA, SERVER), (BERT, NEW)].into(),
            streams: BTreeMap::new(),
            clock: 0,
            is_active: true,
        };
        world.commit(SERVER, ANNA);
        world.run(10);
        world
    }

    fn send(&mut self, server: &'static str, event: impl FnOnce(u64, &str) -> Vec<u8>) {
        self.clock += 2_000_000;
        let stream = self.streams.entry(server).or_default();
        stream.push(event(stream.len() as u64 + 1, &Datetime::new(self.clock).unwrap().to_string()).into());
    }

    fn status(&mut self, server: &'static str, status: Option<&str>) {
        self.send(server, |seq, time| {
            Frame::Account(AccountEvent { seq, did: ANNA, time, active: status.is_none(), status }).encode()
        });
    }

    fn commit(&mut self, server: &'static str, did: &str) {
        let rev = Tid::new(self.clock as u64, 0).unwrap();
        let repository = crate::testing::server::repository::Repository::new(did, rev, &self.rig.account.signer().0);
        self.send(server, |seq, time| repository.first(Envelope { seq, did, time }));
    }

    fn reply<Q: Question>(&mut self, id: u64, answer: Q::Answer) {
        self.rig.cell.deliver(PEER, Box::new(ReplyMessage::<Q> { id, answer }), &mut self.rig.host).unwrap();
    }

    /// The servers never say `FutureCursor`.
    fn answer(&mut self, request: &dyn std::any::Any) {
        if let Some(RequestMessage { id, question, .. }) = request.downcast_ref::<RequestMessage<Subscribe>>() {
            let cursor = question.cursor.unwrap_or(0);
            let stream = self.streams.get(&*question.server).cloned().unwrap_or_default();
            let page = parts::page(cursor, (1..).zip(stream).skip(cursor as usize), 1 << 20);
            self.reply::<Subscribe>(*id, StatusRequest::of(question).map_or(page, |it| it.reply(self.is_active, "")));
        } else if let Some(RequestMessage { id, question, .. }) = request.downcast_ref::<RequestMessage<Resolve>>() {
            let did = Did::parse(&question.did).unwrap();
            let document =
                self.homes.get(&*question.did).map(|home| Document { did, ..self.rig.account.document(home) });
            self.reply::<Resolve>(*id, document.map(|it| it.to_json().into_bytes().into()));
        } else if let Some(RequestMessage { id, .. }) = request.downcast_ref::<RequestMessage<Verify>>() {
            self.reply::<Verify>(*id, Verified::Valid(Cid::of_cbor(b"")));
        }
    }

    fn run(&mut self, seconds: u32) {
        for _ in 0..4 * seconds {
            for (_, request) in std::mem::take(&mut self.rig.host.sent) {
                self.answer(&*request.into_any());
            }
            let end = self.rig.host.now + Duration::from_millis(250);
            while let Some(alarm) = self.rig.host.next_alarm(end) {
                self.rig.cell.fire(alarm, &mut self.rig.host).unwrap();
            }
        }
    }

    /// The relay's stream, once it has had time to catch up.
    fn relayed(&mut self) -> String {
        self.run(15);
        let batch = self.rig.ask(Subscribe { server: REPLAY.to_owned(), connection: 1, cursor: Some(0) }).unwrap();
        let mut kinds = Vec::new();
        for message in &batch.messages {
            kinds.push(match Frame::decode(message).unwrap() {
                Frame::Account(event) => event.status.unwrap_or("active"),
                _ => "commit",
            });
        }
        kinds.join(" ")
    }
}

#[test]
fn a_former_server_cannot_delete_an_account() {
    let mut world = World::new();
    world.homes.insert(ANNA, NEW);
    world.status(SERVER, Some("deleted"));
    assert_eq!(world.relayed(), "commit");
    assert_eq!(world.rig.ask(Repos { from: String::new(), count: 1 }).unwrap()[0].status, None);
}

#[test]
fn only_its_last_server_deletes_an_account_that_has_left_the_directory() {
    let mut world = World::new();
    world.homes.remove(ANNA);
    for (server, expected) in [(NEW, "commit"), (SERVER, "commit deleted")] {
        world.status(server, Some("deleted"));
        assert_eq!(world.relayed(), expected);
    }
}

#[test]
fn a_move_that_the_directory_shows_late_activates_the_account() {
    for (lag, before_commit) in [(10, "commit deactivated active"), (30, "commit deactivated")] {
        let mut world = World::new();
        world.status(SERVER, Some("deactivated"));
        world.status(NEW, None);
        world.run(lag);
        world.homes.insert(ANNA, "https://B.test:443");
        assert_eq!(world.relayed(), before_commit);
        world.commit(NEW, ANNA);
        assert_eq!(world.relayed(), "commit deactivated active commit");
    }
}

#[test]
fn a_full_server_withdraws_records_without_gaining_a_place() {
    let mut world = World::new();
    world.commit(NEW, BERT);
    world.homes.insert(ANNA, NEW);
    for status in [None, Some("takendown"), None] {
        world.status(NEW, status);
    }
    world.commit(NEW, ANNA);
    world.status(NEW, Some("deleted"));
    assert_eq!(world.relayed(), "commit commit takendown deleted");
    let hosts = world.rig.ask(Hosts { from: String::new(), count: 9 }).unwrap();
    assert_eq!(hosts.iter().map(|host| host.accounts).collect::<Vec<_>>(), [0, 1]);
}

#[test]
fn a_deletion_that_comes_again_under_a_new_number_is_dropped() {
    let mut world = World::new();
    let then = world.clock;
    world.status(SERVER, Some("deleted"));
    world.status(SERVER, None);
    world.commit(SERVER, ANNA);
    world.clock = then;
    world.status(SERVER, Some("deleted"));
    assert_eq!(world.relayed(), "commit deleted active commit");
}

#[test]
fn a_server_that_goes_back_silently_is_read_again() {
    for restarts in [false, true] {
        // It stays below its old number, reaches it, or passes it.
        for new in 0..=3 {
            let mut world = World::new();
            world.status(SERVER, None);
            for _ in 0..2 {
                world.commit(SERVER, ANNA);
            }
            // This drops the relay's open requests, so it reconnects.
            let before = world.relayed();
            world.streams.get_mut(SERVER).unwrap().truncate(2);
            for _ in 0..new {
                world.commit(SERVER, ANNA);
            }
            if restarts {
                world.rig.host.disk.power_loss();
                world.rig.host.alarms.clear();
                world.rig.boot_relay();
            }
            assert_eq!(world.relayed(), before + &" commit".repeat(new), "restarts: {restarts}");
        }
    }
}

#[test]
fn a_server_whose_clock_goes_back_with_its_numbers_loses_and_repeats_no_event() {
    for restarts in [false, true] {
        let mut world = World::new();
        let then = world.clock;
        for status in [Some("deactivated"), None, None] {
            world.status(SERVER, status);
        }
        let before = world.relayed();
        world.streams.get_mut(SERVER).unwrap().truncate(3);
        world.clock = then;
        world.is_active = false;
        world.status(SERVER, Some("deleted"));
        if restarts {
            world.rig.host.disk.power_loss();
            world.rig.host.alarms.clear();
            world.rig.boot_relay();
        }
        assert_eq!(world.relayed(), before + " deleted", "restarts: {restarts}");
    }
}

#[test]
fn a_relay_whose_connection_may_be_dead_has_not_caught_up() {
    let mut world = World::new();
    world.status(SERVER, Some("deactivated"));
    world.run(5);
    // The scripted server stays silent on the old connection, because it has no higher number.
    world.streams.get_mut(SERVER).unwrap().truncate(1);
    world.status(SERVER, Some("deleted"));
    world.run(5);
    let has_caught_up = |world: &mut World| {
        let open = std::mem::take(&mut world.rig.host.sent);
        let answer = world.rig.ask(HasCaughtUp { server: SERVER.to_owned(), seq: 2, age: Duration::from_secs(60) });
        world.rig.host.sent = open;
        answer
    };
    assert_eq!(has_caught_up(&mut world), Some(false));
    world.run(10);
    assert_eq!(has_caught_up(&mut world), Some(true));
    assert_eq!(world.relayed(), "commit deactivated deleted");
}

#[test]
fn a_deactivation_is_passed_on_although_the_clock_of_its_server_was_set_back() {
    let mut world = World::new();
    world.clock += 60_000_000;
    world.commit(SERVER, ANNA);
    world.clock = 0;
    world.status(SERVER, Some("deactivated"));
    world.status(SERVER, None);
    assert_eq!(world.relayed(), "commit commit deactivated active");
}

#[test]
fn a_takedown_explains_only_the_commits_that_came_while_it_lasted() {
    for (before, after, expected) in [(1_000, 0, Some(TAKEN_DOWN)), (0, 1_000, None)] {
        let mut world = World::new();
        let rev = world.clock as u64;
        world.commit(SERVER, ANNA);
        // This event is passed on, so the restart does not read the commit again.
        world.status(SERVER, Some("deactivated"));
        for taken_down in [before, after] {
            world.rig.host.disk.power_loss();
            world.rig.host.alarms.clear();
            world.rig.boot_relay_after(|config| (config.taken_down, config.hidden) = (taken_down, 1_000));
            assert_eq!(world.relayed(), "commit deactivated");
            assert_eq!(world.rig.omission(ANNA, 2, rev).as_deref(), expected);
        }
    }
}
