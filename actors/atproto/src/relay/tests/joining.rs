//! A relay that joins a scripted server with a past, and the requests that its repairs cost.

use super::*;
use crate::identity::document::Document;
use crate::identity::syntax::Did;
use crate::message::{PublicCrawl, Resolve, Verified, Verify};
use crate::repair::{Chunk, ChunkRequest};
use crate::stream::parts;
use crate::testing::server::repository::Repository;
use crate::wire::car::write_rootless_car;
use crate::wire::{Blocks, Commit};
use contract::Time;
use serde_json::json;
use std::collections::BTreeMap;

struct World {
    rig: Rig,
    repositories: BTreeMap<String, Repository>,
    stream: Vec<Blob>,
    /// The events up to this one have left the server's window.
    expired: u64,
    /// The methods that the server has answered.
    calls: Vec<String>,
    /// The method that the server lacks.
    missing: &'static str,
    /// The method that the server does not answer.
    ignored: Option<&'static str>,
    /// Whether the next reply comes from a new connection.
    is_reconnected: bool,
    /// The time that the server wants between two requests.
    spacing: Duration,
    ready_at: Time,
    refusals: usize,
}

fn did(name: char) -> String {
    format!("did:web:{name}.test")
}

impl World {
    /// Each letter of `old` is an account whose commit has expired before the first contact.
    fn new(old: &str, server_accounts: u64) -> World {
        let mut world = World::unconnected(Crawl { servers: vec![SERVER.to_owned()] });
        world.lose(old);
        world.restart(server_accounts);
        world.run();
        world
    }

    fn unconnected(request: impl Question) -> World {
        let mut rig = Rig::new();
        rig.host.disk.in_place = true;
        rig.boot_relay();
        rig.ask(request);
        World {
            rig,
            repositories: BTreeMap::new(),
            stream: Vec::new(),
            expired: 0,
            calls: Vec::new(),
            missing: "",
            ignored: None,
            is_reconnected: false,
            spacing: Duration::ZERO,
            ready_at: Time::ZERO,
            refusals: 0,
        }
    }

    fn restart(&mut self, server_accounts: u64) {
        self.rig.host.disk.power_loss();
        self.rig.host.alarms.clear();
        self.rig.host.sent.clear();
        self.rig.boot_relay_with(server_accounts);
    }

    fn post(&mut self, names: &str) {
        let (key, _) = self.rig.account.signer();
        for did in names.chars().map(did) {
            let seq = self.stream.len() as u64 + 1;
            let new = || Repository::new(&did, Tid::new(0, 0).unwrap(), &key);
            let repository = self.repositories.entry(did.clone()).or_insert_with(new);
            let writes = [(format!("a.b.c/{seq}"), Some(vec![1]))].into();
            let (event, _) = repository
                .prepare(&writes, Tid::new(seq, 0).unwrap(), &key, Envelope { seq, did: &did, time: "" })
                .unwrap();
            let Ok(Frame::Commit(commit)) = Frame::decode(&event) else { panic!("it is a commit") };
            repository.take(&commit);
            self.stream.push(event.into());
        }
    }

    /// Makes commits that expire unread.
    fn lose(&mut self, names: &str) {
        self.post(names);
        self.expired = self.stream.len() as u64;
    }

    /// Replaces the server with an empty one that numbers its events from 1 again.
    fn reset_server(&mut self) {
        self.repositories.clear();
        self.stream.clear();
        (self.expired, self.is_reconnected) = (0, true);
    }

    fn set_status(&mut self, name: char, status: Option<&str>) {
        let event = AccountEvent {
            seq: self.stream.len() as u64 + 1,
            did: &did(name),
            time: "",
            active: status.is_none(),
            status,
        };
        self.stream.push(Frame::Account(event).encode().into());
    }

    fn get(&mut self, url: &str) -> Chunk {
        if self.rig.host.now < self.ready_at {
            self.refusals += 1;
            return Chunk::RateLimited(self.ready_at.since(self.rig.host.now));
        }
        self.ready_at = self.rig.host.now + self.spacing;
        let call: Vec<&str> = url.split_once("sync.").unwrap().1.split(['?', '=', '&']).collect();
        self.calls.push(call[0].to_owned());
        let state = |(did, it): (&String, &Repository)| json!({ "did": did, "active": true, "rev": it.rev().to_string(), "cid": it.commit().to_string() });
        let all: Vec<_> = self.repositories.iter().map(state).collect();
        let (status, body) = match (call[0], self.repositories.get_key_value(call[2])) {
            (method, _) if method == self.missing => (501, b"{}".to_vec()),
            ("listRepos", _) => (200, json!({ "repos": all }).to_string().into()),
            (_, None) => (400, br#"{"error":"RepoNotFound"}"#.to_vec()),
            ("getRepo", Some((_, it))) => (200, it.export()),
            ("getBlocks", Some((_, it))) => (200, write_rootless_car([(&it.commit(), &it.blocks()[&it.commit()][..])])),
            (_, Some(account)) => (200, state(account).to_string().into()),
        };
        Chunk::Body { status, date: String::new(), bytes: body.into(), is_last: true }
    }

    fn reply<Q: Question>(&mut self, id: u64, answer: Q::Answer) {
        self.rig.cell.deliver(PEER, Box::new(ReplyMessage::<Q> { id, answer }), &mut self.rig.host).unwrap();
    }

    fn answer(&mut self, request: &dyn std::any::Any) {
        if let Some(RequestMessage { id, question, .. }) = request.downcast_ref::<RequestMessage<Subscribe>>() {
            let cursor = question.cursor.unwrap();
            let batch = match ChunkRequest::of(question) {
                Some(request) if self.ignored.is_some_and(|method| request.url.contains(method)) => return,
                Some(request) => self.get(request.url).into(),
                None if std::mem::take(&mut self.is_reconnected) => {
                    Batch { messages: vec![parts::reconnected()], cursor }
                }
                None if cursor < self.expired => Batch { messages: vec![outlet::outdated("")], cursor: self.expired },
                None => parts::page(cursor, (1..).zip(self.stream.clone()).skip(cursor as usize), 1 << 20),
            };
            self.reply::<Subscribe>(*id, batch);
        } else if let Some(RequestMessage { id, question, .. }) = request.downcast_ref::<RequestMessage<Resolve>>() {
            let document = Document { did: Did::parse(&question.did).unwrap(), ..self.rig.account.document(SERVER) };
            self.reply::<Resolve>(*id, Some(document.to_json().into_bytes().into()));
        } else if let Some(RequestMessage { id, question, .. }) = request.downcast_ref::<RequestMessage<Verify>>() {
            let Ok(Frame::Commit(event)) = Frame::decode(&question.message) else { panic!("it is a commit") };
            let commit = Commit::read(Blocks::read(event.blocks).unwrap().get(&event.commit).unwrap()).unwrap();
            self.reply::<Verify>(*id, Verified::Valid(commit.data));
        }
    }

    fn wait(&mut self, seconds: u32) {
        for _ in 0..seconds * 10 {
            for (_, request) in std::mem::take(&mut self.rig.host.sent) {
                self.answer(&*request.into_any());
            }
            let end = self.rig.host.now + Duration::from_millis(100);
            while let Some(alarm) = self.rig.host.next_alarm(end) {
                self.rig.cell.fire(alarm, &mut self.rig.host).unwrap();
            }
        }
    }

    /// Lets 30 s pass, and returns the relay's stream: a commit as its account's letter, `!` for `#sync`, `+` and `-` for a status.
    fn run(&mut self) -> String {
        self.wait(30);
        let open = std::mem::take(&mut self.rig.host.sent);
        let batch = self.rig.ask(Subscribe { server: FEED.to_owned(), connection: 1, cursor: Some(0) });
        self.rig.host.sent = open;
        let show = |message: &Blob| {
            let (sign, did) = match Frame::decode(message).unwrap() {
                Frame::Commit(event) => ("", event.repo),
                Frame::Sync(event) => ("!", event.did),
                Frame::Account(event) => (if event.active { "+" } else { "-" }, event.did),
                other => panic!("{other:?}"),
            };
            format!("{sign}{}", &did[8..9])
        };
        batch.iter().flat_map(|batch| &batch.messages).map(show).collect::<Vec<_>>().join(" ")
    }

    fn calls(&self, method: &str) -> usize {
        self.calls.iter().filter(|call| *call == method).count()
    }
}

#[test]
fn a_first_contact_costs_only_listings_and_no_place_even_after_a_restart() {
    let mut world = World::new("abc", 1);
    // Without an event there is no cursor, so only another listing can show that nothing has expired meanwhile.
    world.restart(1);
    world.run();
    world.post("c");
    assert_eq!((&*world.run(), world.calls.join(" ")), ("c", "listRepos listRepos".to_owned()));
}

#[test]
fn the_first_events_of_a_server_that_was_empty_can_be_lost() {
    let mut world = World::new("", 9);
    world.lose("a");
    world.post("b");
    world.restart(9);
    assert_eq!(world.run(), "b +a !a");
}

#[test]
fn a_later_gap_costs_requests_only_for_the_accounts_that_changed() {
    let mut world = World::new("abcd", 9);
    world.post("ab");
    world.run();
    world.lose("bc");
    world.restart(9);
    assert_eq!(world.run(), "a b !b +c !c");
    assert_eq!(["listRepos", "getRepoStatus", "getBlocks", "getRepo"].map(|it| world.calls(it)), [2, 2, 2, 0]);
    world.lose("a");
    world.repositories.remove(&did('a'));
    assert_eq!(world.run(), "a b !b +c !c -a", "an account that is no longer listed is checked");
}

#[test]
fn an_idle_account_that_writes_in_a_gap_is_repaired_whatever_the_date_of_its_revision() {
    // No event is read before the gap, and all revisions are from 1970.
    let mut world = World::unconnected(Crawl { servers: vec![SERVER.to_owned()] });
    world.lose("ab");
    world.restart(9);
    world.run();
    world.lose("b");
    assert_eq!(world.run(), "+b !b");
}

#[test]
fn a_census_does_not_count_what_was_written_in_a_gap() {
    let mut world = World::unconnected(Crawl { servers: vec![SERVER.to_owned()] });
    world.ignored = Some("listRepos");
    world.lose("a");
    world.post("b");
    world.restart(9);
    world.run();
    world.lose("a");
    world.ignored = None;
    world.run();
    assert_eq!(world.run(), "b +a !a");
    assert_eq!(world.rig.host.count("relay.census_taken"), 1);
}

#[test]
fn a_server_that_asked_for_itself_is_limited_until_the_operator_names_it() {
    let mut world = World::unconnected(PublicCrawl { server: SERVER.to_owned() });
    world.post("abc");
    world.restart(9);
    assert_eq!(world.run(), "a");
    world.rig.ask(Crawl { servers: vec![SERVER.to_owned()] });
    assert_eq!(world.run(), "a +b !b +c !c");
    world.rig.ask(PublicCrawl { server: SERVER.to_owned() });
    world.post("d");
    world.restart(9);
    assert_eq!(world.run(), "a +b !b +c !c d");
}

#[test]
fn by_default_a_named_server_has_room_for_all_its_accounts() {
    let knobs = crate::roles().into_iter().find(|role| role.name == "relay").unwrap().knobs;
    let limit = knobs.iter().find(|knob| knob.name == "server_accounts").unwrap();
    assert_eq!(limit.default, limit.most);
}

#[test]
fn a_gap_is_repaired_on_a_server_that_lacks_a_method() {
    for missing in ["listRepos", "getLatestCommit", "getBlocks"] {
        let mut world = World { missing, ..World::new("", 9) };
        world.post("a");
        world.run();
        world.lose("a");
        assert_eq!(world.run(), "a !a", "{missing}");
    }
}

#[test]
fn a_check_waits_out_each_rate_limit_and_repeats_no_answered_request() {
    let mut world = World { spacing: Duration::from_secs(5), ..World::new("", 9) };
    world.lose("a");
    assert_eq!((&*world.run(), world.calls.len(), world.refusals), ("+a !a", 4, 3));
}

#[test]
fn throttled_accounts_are_repaired_once_and_only_as_far_as_there_is_room() {
    let mut world = World::new("", 1);
    world.post("abcda");
    assert_eq!((&*world.run(), world.calls.len()), ("a a", 0));
    world.restart(2);
    assert_eq!(world.run(), "a a +b !b");
    world.set_status('a', Some("deleted"));
    assert_eq!(world.run(), "a a +b !b -a +c !c");
    for _ in 0..2 {
        world.restart(9);
        assert_eq!((&*world.run(), world.calls("getRepoStatus")), ("a a +b !b -a +c !c +d !d", 3));
    }
}

#[test]
fn a_throttled_account_that_takes_its_place_by_itself_gets_a_sync() {
    let mut world = World::new("", 1);
    world.post("abc");
    world.set_status('c', Some("deactivated"));
    world.post("a");
    world.run();
    world.post("b");
    world.restart(9);
    assert_eq!(world.run(), "a a b !b");
    world.set_status('c', None);
    assert_eq!(world.run(), "a a b !b +c !c");
}

#[test]
fn a_server_that_goes_back_is_noticed_after_its_very_first_event() {
    let mut world = World::new("", 9);
    world.post("a");
    world.run();
    world.reset_server();
    world.post("b");
    assert_eq!(world.run(), "a b -a");
}

#[test]
fn a_server_that_goes_back_is_noticed_after_a_probe_that_showed_nothing() {
    let mut world = World::new("", 9);
    world.post("a");
    world.run();
    world.lose("a");
    world.post("a");
    world.is_reconnected = true;
    let before = world.run();
    world.reset_server();
    world.post("bbb");
    assert_eq!(world.run(), format!("{before} b b b -a"));
}

#[test]
fn a_check_that_a_status_overtakes_begins_again() {
    let mut world = World::new("", 9);
    world.post("a");
    world.run();
    world.lose("a");
    world.ignored = Some("getRepoStatus");
    world.wait(3);
    world.set_status('a', None);
    world.ignored = None;
    assert_eq!(world.run(), "a +a !a");
}
