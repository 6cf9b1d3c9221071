//! The audit beside somebody else's old relay, which scenarios do not simulate.

use super::doubts::Cause;
use super::events::{AccountFindings, Event, FollowEvents, Followed, HasCaughtUp, Kind, Name, Reused, microseconds};
use super::limits::Limits;
use super::report::Verdict;
use super::state::{Base, Change, Row, State};
use super::{Audit, Config, Introduction};
use crate::identity::syntax::Tid;
use crate::message::{Ask, Batch, Findings, Host, Hosts, Operations, Resolve, Standing, Subscribe};
use crate::stream::outlet::outdated;
use crate::wire::frame::{AccountEvent, CommitEvent, NoBlobs};
use crate::wire::{Cid, Frame};
use component::config::defaults;
use component::{Question, ReplyMessage, RequestMessage, Serving};
use contract::cell::{Cell, blueprint};
use contract::plan::Directory;
use contract::{Blob, Duration, ProcessId, codec};
use kit::FakeHost;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;
use std::any::Any;
use std::assert_matches;
use std::sync::Arc;

const UNMATCHED_MAX: usize = 100;
const SPANS_MAX: usize = 50;
const KEPT: usize = 400;
const PEER: ProcessId = ProcessId(1);
const SERVER: &str = "https://pds.test";
const ELSEWHERE: &str = "https://elsewhere.test";
const ANNA: &str = "did:plc:aaaaaaaaaaaaaaaaaaaaaaaa";
const WEB: &str = "did:web:bert.example.com";
const TIME: &str = "2026-01-01T00:00:00Z";
/// The generator of the curve secp256k1, as a public key.
const KEY: &str = "did:key:zQ3shVc2UkAfJCdc1TR8E66J85h48P43r93q8jGPkPpjF9Ef9";

/// The audit, and stand-ins for the mesh, the relay and the directory.
#[derive(Default)]
struct World {
    host: FakeHost,
    audit: Option<Box<dyn Cell>>,
    sightings: Vec<Event>,
    /// The relay's window, the last number that has left it, and the last one that was used.
    window: Vec<(u64, Blob)>,
    expired: u64,
    head: u64,
    /// The server's last event, and how many the relay has yet to process.
    sent: u64,
    lag: u64,
    status: Option<&'static str>,
    /// The servers that every account has had.
    homes: Vec<&'static str>,
    questions: usize,
    /// The last number that the server has used twice.
    reused: u64,
    has_caught_up: bool,
    introduction: Introduction,
}

impl World {
    fn new() -> World {
        let introduction = Introduction::of("https://relay.test");
        let mut world = World { head: 5_000, sent: 700, homes: vec![SERVER], introduction, ..World::default() };
        world.restart();
        world.run(2);
        world
    }

    fn restart(&mut self) {
        let config = Config {
            mesh: Directory::known(PEER),
            relay: Directory::known(PEER),
            desk: Directory::known(PEER),
            directory: Directory::known(PEER),
            patience: Duration::from_secs(5),
            window: Duration::from_secs(5),
            look_every: Duration::from_millis(250),
            again: defaults().unwrap(),
            planted: crate::planted::Planted::default(),
        };
        self.host.limits = vec![
            ("UNMATCHED_MAX", UNMATCHED_MAX as u64),
            ("SPANS_MAX", SPANS_MAX as u64),
            ("KEPT", KEPT as u64),
            ("SLACK_ENTRIES", 10),
        ];
        self.host.disk.power_loss();
        self.host.alarms.clear();
        self.host.sent.clear();
        self.audit = Some(blueprint::<Serving<Audit>>(Arc::new(config)).boot(&mut self.host).unwrap());
    }

    fn sight(&mut self, did: &str, kind: Kind) {
        self.sent += 1;
        let number = self.sightings.len() as u64 + 1;
        self.sightings.push(Event { number, server: SERVER.to_owned(), seq: self.sent, did: did.to_owned(), kind });
    }

    fn drop_commit(&mut self, did: &str) -> (Tid, Cid) {
        let (rev, commit) = (Tid::new(self.sent, 0).unwrap(), Cid::of_raw(&self.sent.to_le_bytes()));
        self.sight(did, Kind::Commit { rev, commit, key: KEY.to_owned(), may_be_sync: false });
        (rev, commit)
    }

    fn pass_commit(&mut self, repo: &str) {
        let (rev, commit) = self.drop_commit(repo);
        self.head += 1;
        let event = CommitEvent {
            seq: self.head,
            repo,
            rev: &rev.to_string(),
            since: None,
            commit,
            blocks: &[],
            ops: Vec::new(),
            prev_data: None,
            time: TIME,
            too_big: false,
            rebase: false,
            blobs: NoBlobs,
        };
        self.window.push((self.head, Frame::Commit(event).encode().into()));
    }

    fn sight_status(&mut self, status: Option<&str>) {
        self.sight(ANNA, Kind::Account { status: status.map(str::to_owned), time: microseconds(TIME) });
    }

    fn relay_status(&mut self, did: &str, status: Option<&str>, time: &str) {
        self.head += 1;
        let event = AccountEvent { seq: self.head, did, time, active: status.is_none(), status };
        self.window.push((self.head, Frame::Account(event).encode().into()));
    }

    fn expire(&mut self) {
        self.window.clear();
        self.expired = self.head;
    }

    fn serve<Q: Question>(&mut self, message: &dyn Any, reply: impl FnOnce(&mut World, &Q) -> Option<Q::Answer>) {
        let Some(RequestMessage { id, question, .. }) = message.downcast_ref::<RequestMessage<Q>>() else { return };
        if let Some(answer) = reply(self, question) {
            let reply = Box::new(ReplyMessage::<Q> { id: *id, answer });
            self.audit.as_mut().unwrap().deliver(PEER, reply, &mut self.host).unwrap();
        }
    }

    fn documents(&self, did: &str) -> Vec<Blob> {
        let key = json!({ "id": "#atproto", "type": "Multikey", "controller": did, "publicKeyMultibase": KEY[8..] });
        let document = |home| {
            let server = json!({ "id": "#atproto_pds", "type": "AtprotoPersonalDataServer", "serviceEndpoint": home });
            json!({ "id": did, "verificationMethod": [key], "service": [server] }).to_string().into_bytes().into()
        };
        self.homes.iter().map(document).collect()
    }

    fn answer(&mut self, message: &dyn Any) {
        self.serve(message, |world, FollowEvents { after, .. }| match world.sightings.get(*after as usize..) {
            Some(events) => Some(Followed::Events(events.to_vec())),
            None => Some(Followed::Diverged { last: world.sightings.len() as u64 }),
        });
        self.serve(message, |_, Hosts { from, .. }| {
            let host = Host {
                address: SERVER.to_owned(),
                seq: 0,
                accounts: 0,
                refused: 0,
                is_connected: true,
                is_slowed: false,
            };
            Some(Vec::from_iter(from.is_empty().then_some(host)))
        });
        self.serve(message, |world, request: &Subscribe| {
            if let Some(name) = world.introduction.reply(request) {
                return Some(name);
            }
            let after = request.cursor?;
            let cursor = world.head.min(after + 10_000);
            let events = world.window.iter().filter(|(seq, _)| (after + 1..=cursor).contains(seq));
            let notice = (after < world.expired).then(|| outdated(""));
            Some(Batch { messages: notice.into_iter().chain(events.map(|(_, it)| it.clone())).collect(), cursor })
        });
        self.serve(message, |world, _: &Ask| {
            world.questions += 1;
            let status = world.status.map(str::to_owned);
            Some(Standing { server_seq: world.sent - world.lag, is_slowed: false, seq: world.head, status })
        });
        self.serve(message, |world, _: &HasCaughtUp| Some(world.has_caught_up));
        self.serve(message, |world, _: &Reused| Some(world.reused));
        self.serve(message, |world, Operations { did }| {
            Some(if did == WEB { Vec::new() } else { world.documents(did) })
        });
        self.serve(message, |world, Resolve { did }| world.documents(did).pop().map(Some));
    }

    fn run(&mut self, seconds: u32) {
        for _ in 0..10 * seconds {
            for (_, request) in std::mem::take(&mut self.host.sent) {
                self.answer(&*request.into_any());
            }
            let end = self.host.now + Duration::from_millis(100);
            while let Some(alarm) = self.host.next_alarm(end) {
                self.audit.as_mut().unwrap().fire(alarm, &mut self.host).unwrap();
            }
        }
    }

    fn ask<Q: Question>(&mut self, question: Q) -> Q::Answer {
        let requests = std::mem::take(&mut self.host.sent);
        let request = Box::new(RequestMessage { id: 1, reply_to: Directory::known(PEER), question });
        self.audit.as_mut().unwrap().deliver(PEER, request, &mut self.host).unwrap();
        let (_, reply) = self.host.take::<ReplyMessage<Q>>().remove(0);
        self.host.sent = requests;
        reply.answer
    }

    /// Counts the missing events by verdict, after the audit has had time to judge them.
    fn missing(&mut self) -> String {
        self.run(40);
        let counts = self.ask(Findings { after: 0 }).counts.into_iter().filter(|(_, it, _)| !it.starts_with("arrived"));
        counts.map(|(_, verdict, count)| format!("{count} {verdict}")).collect::<Vec<_>>().join(", ")
    }
}

#[test]
fn the_first_event_of_a_quiet_server_is_judged_by_the_current_home_of_its_account() {
    let stories = [
        (vec![ELSEWHERE, SERVER], "2 hidden"),
        (vec![SERVER, ELSEWHERE], "2 unverifiable"),
        (vec![], "2 unverifiable"),
    ];
    for (homes, expected) in stories {
        let mut world = World { homes, ..World::new() };
        world.drop_commit(ANNA);
        world.drop_commit(WEB);
        assert_eq!(world.missing(), expected);
    }
}

#[test]
fn a_gap_spoils_only_what_may_have_passed_in_it() {
    let mut world = World::new();
    world.drop_commit(ANNA);
    world.pass_commit(ANNA);
    world.run(1);
    world.pass_commit(ANNA);
    world.expire();
    world.pass_commit(ANNA);
    world.drop_commit(ANNA);
    world.run(6);
    world.drop_commit(WEB);
    assert_eq!(world.missing(), "3 hidden, 1 unverifiable");
}

#[test]
fn findings_cursors_and_bases_survive_a_power_loss() {
    let mut world = World::new();
    world.drop_commit(ANNA);
    for _ in 0..30 {
        world.pass_commit(ANNA);
    }
    assert_eq!(world.missing(), "1 hidden");
    assert!(world.host.count("audit.log_cut") > 0);
    let before = world.ask(Findings { after: 0 });
    world.expire();
    world.drop_commit(WEB);
    world.restart();
    assert_eq!(world.ask(Findings { after: 0 }), before);
    assert_eq!(world.missing(), "2 hidden");
}

#[test]
fn a_dropped_status_is_found_even_if_the_relay_knows_it_or_changes_dates() {
    for time in [TIME, "2026-02-02T00:00:00Z"] {
        let mut world = World { status: Some("deactivated"), ..World::new() };
        for status in [Some("deactivated"), None] {
            world.sight_status(status);
            world.relay_status(ANNA, status, time);
        }
        assert_eq!(world.missing(), "");
        world.sight_status(Some("deactivated"));
        assert_eq!(world.missing(), "1 hidden");
        assert_eq!(world.ask(AccountFindings { after: 0 })[0].seq, world.sent);
    }
}

#[test]
fn many_missing_commits_cost_few_questions() {
    let mut world = World { lag: 200, ..World::new() };
    for _ in 0..200 {
        world.drop_commit(ANNA);
    }
    assert_eq!(world.missing(), "");
    world.lag = 0;
    assert_eq!(world.missing(), "200 hidden");
    assert!(world.questions < 25, "{}", world.questions);
}

#[test]
fn a_relay_that_starts_later_is_read_without_waiting_for_a_timeout() {
    let mut world = World { head: 7, ..World::default() };
    world.restart();
    world.host.sent.clear();
    world.run(1);
    assert_eq!(world.ask(Findings { after: 0 }).relayed, 7);
}

#[test]
fn a_long_backlog_is_skipped() {
    let mut world = World { sent: 700, homes: vec![SERVER], ..World::default() };
    for _ in 0..1_000 {
        world.head += 9_999;
        world.relay_status(WEB, None, TIME);
    }
    world.restart();
    world.run(2);
    world.drop_commit(ANNA);
    assert_eq!(world.missing(), "1 hidden");
}

#[test]
fn forgetting_old_arrivals_causes_neither_an_accusation_nor_a_miss() {
    let mut world = World::new();
    world.pass_commit(ANNA);
    let delayed = world.sightings.pop().unwrap();
    for stranger in 0..3 * UNMATCHED_MAX {
        world.relay_status(&format!("did:web:{stranger}.test"), None, TIME);
        world.run(u32::from(stranger % 5 == 0));
    }
    assert!(world.host.count("audit.forgotten") > UNMATCHED_MAX);
    world.sightings.push(delayed);
    world.drop_commit(WEB);
    assert_eq!(world.missing(), "1 hidden, 1 unverifiable");
}

#[test]
fn a_restored_mesh_causes_no_accusation() {
    let mut world = World::new();
    world.pass_commit(ANNA);
    world.run(1);
    let lost = std::mem::take(&mut world.sightings);
    // The relay still reports its progress from before that commit.
    world.lag = 1;
    world.run(3);
    world.lag = 0;
    world.run(3);
    world.sightings = lost;
    world.drop_commit(ANNA);
    assert_eq!(world.missing(), "1 hidden, 1 unverifiable");
}

fn change((choice, account, number): (u8, u8, u64)) -> Change {
    let (server, did) = (format!("https://{}.test", account % 3), account.to_string());
    let kind = Kind::Commit {
        rev: Tid::new(number, 0).unwrap(),
        commit: Cid::of_raw(b""),
        key: String::new(),
        may_be_sync: false,
    };
    let event = Event { number, server: server.clone(), seq: number, did, kind };
    let name = event.name();
    match choice {
        0 => Change::Gap { cursor: number },
        1 => Change::Based { server, base: Base { seq: number, position: u64::from(account) * 4 } },
        2 => Change::Judged { id: account.into(), verdict: Verdict::Hidden, at_us: number },
        3 => Change::Named(super::introduction::RelayName::default()),
        4 => Change::Doubted { account: Name::of_commits(&event.did), cause: Cause::Barred },
        5..8 => Change::Sighted { event: Box::new(event), at_us: number },
        _ => Change::Relayed { seq: number, name, is_commit: true, at_us: number },
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 16, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn a_snapshot_restores_any_state_and_its_memory_is_bounded(draws in prop::collection::vec((0..14_u8, 0..90_u8, 0..4_u64), 0..500)) {
        let limits = Limits { unmatched_max: UNMATCHED_MAX, spans_max: SPANS_MAX, kept: KEPT };
        let (mut state, mut restored) = (State::new(limits), State::new(limits));
        for draw in draws {
            state.apply(change(draw));
        }
        for row in state.rows() {
            restored.restore(codec::decode(&codec::encode(&row).unwrap()).unwrap());
        }
        prop_assert!(state.recent.unmatched.len() <= UNMATCHED_MAX && state.recent.spans.len() <= SPANS_MAX);
        prop_assert_eq!(restored, state);
    }
}

#[test]
fn a_sync_after_a_move_may_have_passed_from_the_earlier_server() {
    for (homes, expected) in [(vec![ELSEWHERE, SERVER], "1 unverifiable"), (vec![SERVER], "1 hidden")] {
        let mut world = World { homes, ..World::new() };
        let (rev, commit) = (Tid::new(1, 0).unwrap(), Cid::of_raw(b""));
        world.sight(ANNA, Kind::Commit { rev, commit, key: KEY.to_owned(), may_be_sync: true });
        assert_eq!(world.missing(), expected);
    }
}

#[test]
fn a_takedown_that_another_relay_has_lifted_causes_no_accusation() {
    let mut world = World::new();
    world.drop_commit(ANNA);
    world.drop_commit(WEB);
    world.relay_status(ANNA, None, TIME);
    assert_eq!(world.missing(), "1 hidden, 1 unverifiable");
}

#[test]
fn a_takedown_that_was_lifted_silently_explains_the_commits_up_to_the_next_one_that_passes() {
    for is_announced in [true, false] {
        let mut world = World::new();
        let policy = if is_announced {
            world.relay_status(ANNA, Some("takendown"), TIME);
            ""
        } else {
            world.status = Some("takendown");
            world.drop_commit(ANNA);
            "1 policy, "
        };
        // The audit forgets the event itself, and writes a snapshot.
        for stranger in 0..3 * UNMATCHED_MAX {
            world.relay_status(&format!("did:web:{stranger}.test"), None, TIME);
            world.run(u32::from(stranger % 5 == 0));
        }
        world.restart();
        world.status = None;
        world.drop_commit(ANNA);
        world.pass_commit(ANNA);
        world.drop_commit(ANNA);
        assert_eq!(world.missing(), format!("1 hidden, {policy}1 unverifiable"));
    }
}

#[test]
fn a_takedown_that_was_lifted_silently_explains_a_missing_deletion() {
    for (before, expected) in [("takendown", "1 unverifiable"), ("deactivated", "1 hidden")] {
        let mut world = World::new();
        world.relay_status(ANNA, Some(before), TIME);
        world.run(1);
        world.sight_status(Some("deleted"));
        assert_eq!(world.missing(), expected);
    }
}

#[test]
fn a_takedown_whose_end_was_announced_explains_no_later_commit() {
    let mut world = World::new();
    world.drop_commit(ANNA);
    let mut state = State::default();
    for cause in [Cause::Barred, Cause::Ended { at_us: 10_000_000, date_us: 0 }] {
        state.apply(Change::Doubted { account: Name::of_commits(ANNA), cause });
    }
    // The mesh may report a withheld commit late, as after a restart of the audit.
    let covers = [1_000_000, 11_000_000, 16_000_000].map(|seen_us| state.doubts.covers(&world.sightings[0], seen_us));
    assert_eq!(covers, [true, true, false]);
}

#[test]
fn a_commit_that_another_relay_may_have_been_unable_to_accept_causes_no_accusation() {
    let stories: [fn(&mut World); 4] = [
        |world| {
            world.drop_commit(ANNA);
            world.reused = world.sent;
        },
        |world| {
            world.drop_commit(ANNA);
            world.sight_status(Some("deleted"));
            world.relay_status(ANNA, Some("deleted"), TIME);
        },
        |world| {
            world.drop_commit(WEB);
            world.sight(WEB, Kind::Identity { time: 0 });
        },
        |world| {
            let (rev, commit) = (Tid::new(290_000_000, 0).unwrap(), Cid::of_raw(b""));
            world.sight(ANNA, Kind::Commit { rev, commit, key: KEY.to_owned(), may_be_sync: false });
        },
    ];
    for story in stories {
        let mut world = World::new();
        story(&mut world);
        let missing = world.missing();
        assert!(missing.ends_with(" unverifiable") && !missing.contains(','), "{missing}");
    }
}

#[test]
fn our_own_relay_is_accused_of_a_reused_number_only_once_it_has_caught_up() {
    let mut world = World { status: Some("#"), ..World::new() };
    world.drop_commit(ANNA);
    world.reused = world.sent;
    assert_eq!(world.missing(), "");
    world.has_caught_up = true;
    assert_eq!(world.missing(), "1 hidden");
}

#[test]
fn a_last_commit_beyond_the_reported_progress_is_unread_only_without_a_reason() {
    for (status, expected) in [(Some("takendown"), "1 policy"), (None, "1 unread")] {
        let mut world = World { lag: 1, status, ..World::new() };
        world.drop_commit(ANNA);
        world.run(60);
        assert_eq!(world.missing(), expected);
    }
}

#[test]
fn a_full_disk_only_delays_the_audit() {
    for (free, restarts) in [(0, true), (0, false), (3_000, false), (9_000, false)] {
        let mut world = World::new();
        world.drop_commit(ANNA);
        assert_eq!(world.missing(), "1 hidden");
        world.restart();
        world.host.disk.set_capacity(world.host.disk.used() + free);
        for _ in 0..100 {
            world.pass_commit(ANNA);
        }
        world.drop_commit(ANNA);
        if restarts {
            world.restart();
        }
        assert_eq!(world.missing(), "1 hidden");
        assert_eq!(world.host.count("audit.disk_full"), 1);
        world.host.disk.set_capacity(1 << 30);
        assert_eq!(world.missing(), "2 hidden");
        let before = world.ask(Findings { after: 0 });
        world.restart();
        assert_eq!(world.ask(Findings { after: 0 }), before);
    }
}

#[test]
#[should_panic(expected = "audit.log describes https://a.test, not https://b.test")]
fn the_log_of_another_relay_is_refused() {
    let mut world = World::default();
    for (url, head) in
        [("https://typo.test", 0), ("https://a.test", 1), ("https://A.test:443/", 2), ("https://b.test", 3)]
    {
        (world.introduction, world.head) = (Introduction::of(url), head);
        world.restart();
        world.run(1);
    }
}

#[test]
fn the_doubts_of_0_2_0_keep_their_bytes() {
    for (bytes, cause) in [
        (&[10, 5, 0][..], Cause::Barred),
        (&[10, 5, 1], Cause::Inactive),
        (&[10, 5, 2, 3, 4], Cause::Ended { at_us: 3, date_us: 4 }),
    ] {
        assert_matches!(codec::decode(bytes), Ok(Change::Doubted { account: 5, cause: read }) if read == cause);
    }
    let row: Row = codec::decode(&[8, 5, 1, 1, 1, 6, 1, 7, 9]).unwrap();
    let stored =
        "Doubt(5, Doubt { cause: Inactive, takedown: Some(Lifted { at_us: 6 }), until: Some(7), position: 9 })";
    assert_eq!(format!("{row:?}"), stored);
}
