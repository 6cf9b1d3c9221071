//! The client retries until it is answered or times out, follows the leader, and does nothing twice.

use crate::support;

use component::RequestMessage;
use consensus::planted::Planted;
use consensus::rcs::client::Outcome;
use consensus::rcs::message::{
    Answer, Ask, Done, Keys, Operation, OperationId, Read, Refusal, Step, Transaction, Watch,
};
use consensus::rcs::{Command, Limits, Store};
use contract::calls::Retry;
use contract::{Blob, Duration, Host, Time};
use kit::FakeHost;
use proptest::prelude::{any, prop_assert, proptest};
use std::assert_matches;
use std::collections::BTreeMap;
use support::host::{Bench, Order};

const RETRY: Retry = Retry {
    first: Duration::from_millis(100),
    longest: Duration::from_millis(800),
    deadline: Some(Duration::from_secs(5)),
};
const POLL: Duration = Duration::from_secs(3);

fn bench() -> Bench {
    Bench::new(1, RETRY, POLL)
}

impl Bench {
    fn write(&mut self, key: &str) -> u64 {
        self.order(Order::Write(write(key)))
    }

    fn read(&mut self) -> u64 {
        self.order(Order::Read(Read { keys: all(), revision: 0, limit: 0, linearizable: true, traced: 0 }))
    }

    /// The one request that was sent since the last call.
    fn sent(&mut self) -> (u32, RequestMessage<Ask>) {
        let mut sent = self.all_sent();
        assert_eq!(sent.len(), 1);
        sent.remove(0)
    }

    /// Answers the request for a session, and returns the write that follows.
    fn open(&mut self, session: u64) -> (u32, RequestMessage<Ask>) {
        let (member, asked) = self.sent();
        assert_matches!(asked.question, Ask::Do { operation: Operation::OpenSession, .. });
        assert!(self.reply(member, asked.id, done(Done::Session(session))).is_none());
        self.sent()
    }
}

fn all() -> Keys {
    Keys::Prefix(Blob::from(Vec::new()))
}

fn write(key: &str) -> Operation {
    let put = Step::Put { key: key.as_bytes().into(), value: Blob::from(Vec::new()), lease: 0 };
    Operation::Transact(Transaction { then: vec![put], ..Transaction::default() })
}

fn done(done: Done) -> Answer {
    Answer::Done { revision: 5, done }
}

fn id(request: &RequestMessage<Ask>) -> (u64, u64) {
    match &request.question {
        Ask::Do { id: OperationId { session, number, .. }, .. } => (*session, *number),
        other => panic!("a write: {other:?}"),
    }
}

#[test]
fn a_session_is_opened_for_the_first_write_and_used_for_the_next() {
    let mut bench = bench();
    let ticket = bench.write("a");
    let (member, request) = bench.open(7);
    assert_eq!(id(&request), (7, 1));
    let answer = done(Done::Transacted { held: true, steps: vec![] });
    let ended = bench.reply(member, request.id, answer.clone()).unwrap();
    assert_eq!((ended.ticket, ended.outcome), (ticket, Outcome::Answered(answer.clone())));
    assert!(bench.reply(member, request.id, answer).is_none(), "a repeated answer ends nothing");
    bench.write("b");
    assert_eq!(id(&bench.sent().1), (7, 2));
}

#[test]
fn writes_that_are_open_together_never_share_a_session() {
    let mut bench = bench();
    bench.write("a");
    assert_eq!(id(&bench.open(7).1), (7, 1));
    bench.write("b");
    assert_eq!(id(&bench.open(8).1), (8, 1));
}

#[test]
fn a_silent_member_is_left_for_the_next_one_with_the_same_question() {
    let mut bench = bench();
    bench.read();
    let (first, asked) = bench.sent();
    let mut members = vec![first];
    for _ in 0..3 {
        assert!(bench.wait().is_empty());
        let (member, again) = bench.sent();
        assert_eq!((again.id, again.question), (asked.id, asked.question.clone()));
        members.push(member);
    }
    assert_eq!(members, (0..4).map(|step| (first + step) % 3).collect::<Vec<u32>>());
}

#[test]
fn a_silent_leader_is_not_gone_back_to_because_others_name_it() {
    let mut bench = bench();
    bench.read();
    let (first, request) = bench.sent();
    let (leader, other) = ((first + 1) % 3, (first + 2) % 3);
    let named = || Answer::Retry { leader: Some(leader) };
    assert!(bench.reply(first, request.id, named()).is_none());
    assert_eq!(bench.sent().0, leader);
    bench.wait();
    assert_eq!(bench.sent().0, other, "the leader was silent");
    assert!(bench.reply(other, request.id, named()).is_none());
    assert!(bench.all_sent().is_empty(), "it is named, and was silent just now");
    bench.wait();
    assert_eq!(bench.sent().0, first);
}

#[test]
fn the_named_leader_is_asked_at_once_and_the_next_question_goes_there() {
    let mut bench = bench();
    bench.read();
    let (member, request) = bench.sent();
    let leader = (member + 2) % 3;
    assert!(bench.reply(member, request.id, Answer::Retry { leader: Some(leader) }).is_none());
    assert_eq!(bench.sent().0, leader);
    assert!(bench.reply(member, request.id, Answer::Retry { leader: None }).is_none());
    assert!(bench.all_sent().is_empty(), "a member that was left has no say any more");
    bench.reply(leader, request.id, done(Done::Revoked)).unwrap();
    bench.read();
    assert_eq!(bench.sent().0, leader);
}

#[test]
fn members_that_name_one_another_are_not_asked_for_ever() {
    let mut bench = bench();
    bench.read();
    let mut asked = 0;
    while let Some((member, request)) = bench.all_sent().pop() {
        asked += 1;
        bench.reply(member, request.id, Answer::Retry { leader: Some((member + 1) % 3) });
    }
    assert_eq!(asked, 4, "once, and once for each member");
    let before = bench.host.now;
    bench.wait();
    assert!(bench.host.now > before, "and then a wait");
    assert_eq!(bench.all_sent().len(), 1);
}

#[test]
fn a_member_that_names_nobody_or_a_stranger_costs_a_wait() {
    for leader in [None, Some(9)] {
        let mut bench = bench();
        bench.read();
        let (member, request) = bench.sent();
        bench.reply(member, request.id, Answer::Retry { leader });
        assert!(bench.all_sent().is_empty());
        bench.wait();
        assert_eq!(bench.sent().0, (member + 1) % 3);
    }
}

#[test]
fn a_write_whose_time_is_up_is_unknown_and_the_next_one_overtakes_it() {
    let mut bench = bench();
    bench.write("a");
    let (member, late) = bench.open(7);
    let sent = bench.host.now;
    let ended = (0..100).find_map(|_| bench.wait().pop()).unwrap();
    assert_eq!((ended.outcome, ended.sent), (Outcome::Unknown, sent));
    assert!(bench.host.now >= sent + RETRY.deadline.unwrap());
    bench.all_sent();
    bench.write("b");
    assert_eq!(id(&bench.sent().1), (7, 2));
    assert!(bench.reply(member, late.id, done(Done::Revoked)).is_none());
}

#[test]
fn a_write_that_was_never_sent_is_known_not_to_be_done() {
    let mut bench = bench();
    bench.write("a");
    let ended = (0..100).find_map(|_| bench.wait().pop()).unwrap();
    assert_eq!(ended.outcome, Outcome::Unsent);
    let opened = |(_, request): &(u32, RequestMessage<Ask>)| {
        matches!(request.question, Ask::Do { operation: Operation::OpenSession, .. })
    };
    assert!(bench.all_sent().iter().all(opened));
    assert!(bench.wait().is_empty() && bench.all_sent().is_empty(), "nothing is open any more");
}

#[test]
fn after_a_request_without_an_answer_the_next_one_goes_to_another_member() {
    // So short that no request is ever retried.
    let mut bench = Bench::new(1, Retry { deadline: Some(RETRY.first / 4), ..RETRY }, POLL);
    let asked: Vec<u32> = (0..3)
        .map(|_| {
            bench.read();
            assert_eq!(bench.wait().len(), 1);
            bench.sent().0
        })
        .collect();
    assert_eq!(asked, [asked[0], (asked[0] + 1) % 3, (asked[0] + 2) % 3]);
}

#[test]
fn a_forgotten_session_leaves_the_outcome_unknown_and_is_replaced() {
    let mut bench = bench();
    bench.write("a");
    let (member, request) = bench.open(7);
    let ended = bench.reply(member, request.id, Answer::Refused(Refusal::NoSession)).unwrap();
    assert_eq!(ended.outcome, Outcome::Unknown);
    bench.write("b");
    assert_eq!(id(&bench.open(9).1), (9, 1));
}

#[test]
fn a_watch_waits_as_long_as_members_may_let_it_wait() {
    let mut bench = bench();
    let ticket = bench.order(Order::Watch(Watch { keys: all(), from: 1, limit: 0 }));
    let (member, _) = bench.sent();
    bench.wait();
    assert!(bench.host.now >= Time::ZERO + POLL);
    let (next, request) = bench.sent();
    assert_ne!(member, next);
    let answer = Answer::Changes { from: 1, until: 4, changes: vec![] };
    let ended = bench.reply(next, request.id, answer.clone()).unwrap();
    assert_eq!((ended.ticket, ended.outcome), (ticket, Outcome::Answered(answer)));
}

/// A message in flight: to a member, or back.
enum Flight {
    Asked(u32, RequestMessage<Ask>),
    Answered(u32, u64, Answer),
}

/// Three members in front of one store. Messages are lost, repeated and reordered, and the leader changes.
struct Cluster {
    store: Store,
    index: u64,
    leader: u32,
    flights: Vec<Flight>,
}

impl Cluster {
    fn serve(&mut self, member: u32, request: RequestMessage<Ask>) {
        let answer = match request.question {
            _ if member != self.leader => Answer::Retry { leader: Some(self.leader) },
            Ask::Do { id, operation } => {
                self.index += 1;
                self.store.apply(self.index, &Command::Client { id, operation }).answer.unwrap()
            }
            Ask::Read(read) => self.store.read(&read),
            Ask::Watch(watch) => self.store.changes(&watch),
        };
        self.flights.push(Flight::Answered(member, request.id, answer));
    }
}

/// Writes each key once over a bad network; returns how each write ended.
fn over_a_bad_network(seed: u64, writes: usize) -> (Cluster, BTreeMap<String, Outcome>) {
    let mut bench = Bench::new(seed, RETRY, POLL);
    let mut dice = FakeHost { draws: !seed, ..FakeHost::default() };
    let mut roll = move |sides: u64| dice.random() % sides;
    let limits = Limits { sessions: 4, ..Limits::default() };
    let store = Store::new(limits, Planted::default());
    let mut cluster = Cluster { store, index: 0, leader: 0, flights: Vec::new() };
    let mut open: BTreeMap<u64, String> = BTreeMap::new();
    let mut ended: BTreeMap<String, Outcome> = BTreeMap::new();
    while ended.len() < writes {
        let begun = open.len() + ended.len();
        if begun < writes && roll(4) == 0 {
            let key = format!("k{begun}");
            open.insert(bench.write(&key), key);
        }
        if roll(30) == 0 {
            cluster.leader = roll(3) as u32;
        }
        for (member, request) in bench.all_sent() {
            for _ in 0..[0, 1, 1, 1, 2][roll(5) as usize] {
                cluster.flights.push(Flight::Asked(member, request.clone()));
            }
        }
        let mut news = Vec::new();
        if !cluster.flights.is_empty() && roll(3) > 0 {
            let at = roll(cluster.flights.len() as u64) as usize;
            match cluster.flights.swap_remove(at) {
                Flight::Asked(member, request) => cluster.serve(member, request),
                Flight::Answered(..) if roll(4) == 0 => {}
                Flight::Answered(member, id, answer) => news.extend(bench.reply(member, id, answer)),
            }
        } else {
            news = bench.wait();
        }
        for it in news {
            ended.insert(open.remove(&it.ticket).unwrap(), it.outcome);
        }
    }
    (cluster, ended)
}

proptest! {
    #[test]
    fn over_a_bad_network_each_write_is_done_once_if_it_was_answered_and_at_most_once_if_not(seed in any::<u64>()) {
        let (mut cluster, ended) = over_a_bad_network(seed, 12);
        // Requests that are still in flight arrive, too.
        while let Some(flight) = cluster.flights.pop() {
            if let Flight::Asked(_, request) = flight {
                cluster.serve(cluster.leader, request);
            }
        }
        let Answer::Range(range) = cluster.store.read(&Read {
            keys: all(), revision: 0, limit: 0, linearizable: true, traced: 0,
        }) else { panic!("it is readable") };
        let versions: BTreeMap<&[u8], u64> = range.rows.iter().map(|row| (&*row.key, row.version)).collect();
        for (key, outcome) in &ended {
            let version = versions.get(key.as_bytes()).copied().unwrap_or(0);
            match outcome {
                Outcome::Answered(Answer::Done { .. }) => prop_assert!(version == 1, "{key} was written {version} times"),
                Outcome::Unknown => prop_assert!(version <= 1, "{key} was written {version} times"),
                Outcome::Unsent => prop_assert!(version == 0, "{key} was written"),
                other @ Outcome::Answered(_) => prop_assert!(false, "{key}: {other:?}"),
            }
        }
    }
}

#[test]
fn the_bad_network_reaches_every_outcome() {
    let mut seen = [0; 3];
    for seed in 0..60 {
        for outcome in over_a_bad_network(seed, 12).1.values() {
            seen[match outcome {
                Outcome::Answered(_) => 0,
                Outcome::Unknown => 1,
                Outcome::Unsent => 2,
            }] += 1;
        }
    }
    assert!(seen.iter().all(|count| *count > 0), "{seen:?}");
}
