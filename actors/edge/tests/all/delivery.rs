//! The uplink and the worker by themselves: what is forwarded, what is given up, and whose answers are ignored.

use crate::support;

use component::{Question, ReplyMessage, RequestMessage, Serving};
use contract::Duration;
use contract::cell::blueprint;
use edge::message::{Commit, Drain, Ended, Nudge, Page, PassId, Record, Submit, Submitted};
use edge::uplink::Uplink;
use edge::worker::Worker;
use std::sync::Arc;
use support::{Rig, addr};

const PRIMARY: u32 = 5;
const WORKER: u32 = 6;
const BUFFER: u32 = 7;
const UPLINK: u32 = 8;

fn record(id: u64) -> Record {
    Record { id, taken_at: contract::Wall::default(), payload: vec![1].into() }
}

fn uplink(down: Duration) -> Rig {
    let config = edge::uplink::Config {
        primary: addr(PRIMARY),
        up: Duration::from_secs(10),
        down,
        uplink_queue: 2,
        uplink_timeout: Duration::from_secs(1),
    };
    Rig::new(blueprint::<Serving<Uplink>>(Arc::new(config)))
}

/// Takes the requests asked since the last call, with their ids.
fn asked<Q: Question>(rig: &mut Rig) -> Vec<(u64, Q)> {
    rig.take::<RequestMessage<Q>>().into_iter().map(|(_, asked)| (asked.id, asked.question)).collect()
}

fn answer<Q: Question>(rig: &mut Rig, from: u32, id: u64, answer: Q::Answer) {
    rig.send(from, ReplyMessage::<Q> { id, answer }).unwrap();
}

/// Submits a record under each of these ids; returns the ids of the requests that the uplink forwards.
fn submit(rig: &mut Rig, ids: &[u64]) -> Vec<u64> {
    for &id in ids {
        rig.send(WORKER, RequestMessage { id, reply_to: addr(WORKER), question: Submit(record(id)) }).unwrap();
    }
    asked::<Submit>(rig).into_iter().map(|(id, _)| id).collect()
}

/// Answers as the primary does; returns what the worker then receives.
fn applied(rig: &mut Rig, id: u64) -> Vec<(u64, Submitted)> {
    answer::<Submit>(rig, PRIMARY, id, Submitted::Applied(4));
    rig.take::<ReplyMessage<Submit>>().into_iter().map(|(_, answered)| (answered.id, answered.answer)).collect()
}

#[test]
fn the_uplink_carries_a_submission_and_its_answer_once() {
    let mut rig = uplink(Duration::ZERO);
    let carried = submit(&mut rig, &[1])[0];
    assert_eq!(applied(&mut rig, carried), [(1, Submitted::Applied(4))]);
    assert_eq!(applied(&mut rig, carried), []);
}

#[test]
fn a_retry_is_carried_again_and_takes_no_second_place_in_the_queue() {
    let mut rig = uplink(Duration::ZERO);
    assert_eq!(submit(&mut rig, &[1, 2, 2, 1]), [1, 2, 2, 1]);
    assert_eq!(submit(&mut rig, &[3]), [0; 0]);
    assert_eq!(rig.count("uplink.full"), 1);
}

#[test]
fn what_is_never_answered_leaves_the_queue_after_the_timeout() {
    let mut rig = uplink(Duration::ZERO);
    submit(&mut rig, &[1, 2]);
    rig.wait(Duration::from_secs(2)).unwrap();
    asked::<Submit>(&mut rig);
    assert_eq!(submit(&mut rig, &[3]), [3]);
}

#[test]
fn a_link_that_goes_down_forgets_what_is_in_flight_and_refuses_until_it_is_up() {
    let mut rig = uplink(Duration::from_secs(10));
    while rig.count("uplink.down") == 0 {
        submit(&mut rig, &[1]);
        rig.wait(Duration::from_millis(500)).unwrap();
    }
    assert_eq!(applied(&mut rig, 1), []);
    assert_eq!(submit(&mut rig, &[2]), [0; 0]);
    assert_eq!(rig.count("uplink.refused"), 1);
    rig.wait(Duration::from_secs(15)).unwrap();
    assert!(rig.count("uplink.up") > 0);
}

fn worker() -> Rig {
    let config = edge::worker::Config {
        buffer: addr(BUFFER),
        commit: addr(BUFFER),
        uplink: addr(UPLINK),
        drain_every: Duration::from_secs(100),
        window: 2,
        submit_first: Duration::from_millis(100),
        submit_longest: Duration::from_millis(200),
        submit_deadline: Duration::from_millis(1_000),
        ask_first: Duration::from_millis(100),
        ask_deadline: Duration::from_millis(2_000),
    };
    let mut rig = Rig::new(blueprint::<Serving<Worker>>(Arc::new(config)));
    rig.send(BUFFER, Nudge).unwrap();
    rig
}

const PASS: PassId = PassId { epoch: 1, number: 1 };

/// The only request that the worker has asked the buffer; retries carry the same id.
fn only<Q: Question>(rig: &mut Rig) -> (u64, Q) {
    let all = asked::<Q>(rig);
    let first = all.first().expect("the buffer was asked").clone();
    assert!(all.iter().all(|(id, _)| *id == first.0));
    first
}

fn page(ids: &[u64], next: Option<u64>) -> Option<Page> {
    Some(Page { pass: PASS, records: ids.iter().map(|id| record(*id)).collect(), next })
}

/// A worker that has opened a pass and received this page.
fn worker_with(first: Option<Page>) -> Rig {
    let mut rig = worker();
    let (open, question) = only::<Drain>(&mut rig);
    assert_eq!(question, Drain::Open);
    answer::<Drain>(&mut rig, BUFFER, open, first);
    rig
}

/// Takes the submissions since the last call: request id and record id.
fn submitted(rig: &mut Rig) -> Vec<(u64, u64)> {
    asked::<Submit>(rig).into_iter().map(|(id, Submit(record))| (id, record.id)).collect()
}

fn deliver(rig: &mut Rig, id: u64) {
    answer::<Submit>(rig, UPLINK, id, Submitted::Applied(1));
}

#[test]
fn a_pass_goes_page_by_page_inside_the_window_and_ends_with_a_commit() {
    let mut rig = worker_with(page(&[1, 2, 3], Some(3)));
    let first = submitted(&mut rig);
    assert_eq!(first.iter().map(|it| it.1).collect::<Vec<_>>(), [1, 2], "the window holds two");
    deliver(&mut rig, first[0].0);
    let third = submitted(&mut rig);
    deliver(&mut rig, third[0].0);
    deliver(&mut rig, first[1].0);
    let (turn, question) = only::<Drain>(&mut rig);
    assert_eq!(question, Drain::Turn { pass: PASS, from: 3 });
    answer::<Drain>(&mut rig, BUFFER, turn, page(&[4], None));
    let (id, _) = submitted(&mut rig)[0];
    answer::<Submit>(&mut rig, UPLINK, id, Submitted::TooLong);
    let (commit, question) = only::<Commit>(&mut rig);
    assert_eq!(question, Commit { pass: PASS, delivered: vec![1, 3, 2], failed: vec![4] });
    answer::<Commit>(&mut rig, BUFFER, commit, Ended::Committed);
    assert_eq!(rig.count("worker.committed"), 1);
}

#[test]
fn a_record_that_is_not_delivered_in_time_is_reported_as_failed() {
    let mut rig = worker_with(page(&[1, 2], None));
    let ids = submitted(&mut rig);
    rig.wait(Duration::from_millis(500)).unwrap();
    let again: Vec<u64> = submitted(&mut rig).into_iter().map(|(_, record)| record).collect();
    assert!(again.contains(&1) && again.contains(&2), "both are asked again: {again:?}");
    deliver(&mut rig, ids[1].0);
    rig.wait(Duration::from_millis(600)).unwrap();
    assert_eq!(only::<Commit>(&mut rig).1, Commit { pass: PASS, delivered: vec![2], failed: vec![1] });
}

#[test]
fn records_whose_time_is_up_together_are_all_reported() {
    let mut rig = worker_with(page(&[1, 2], None));
    rig.wait(Duration::from_millis(1_100)).unwrap();
    assert_eq!(only::<Commit>(&mut rig).1, Commit { pass: PASS, delivered: vec![], failed: vec![1, 2] });
}

#[test]
fn a_silent_buffer_is_given_up_and_its_late_page_is_ignored() {
    let mut rig = worker();
    let (open, _) = only::<Drain>(&mut rig);
    rig.wait(Duration::from_millis(2_100)).unwrap();
    assert_eq!(rig.count("worker.gave_up"), 1);
    answer::<Drain>(&mut rig, BUFFER, open, page(&[1], None));
    assert!(submitted(&mut rig).is_empty());
}

#[test]
fn an_answer_without_a_page_ends_the_pass_and_a_nudge_begins_another() {
    let mut rig = worker();
    let (open, _) = only::<Drain>(&mut rig);
    rig.send(BUFFER, Nudge).unwrap();
    assert!(asked::<Drain>(&mut rig).is_empty(), "a nudge does not disturb a pass");
    answer::<Drain>(&mut rig, BUFFER, open, None);
    rig.send(BUFFER, Nudge).unwrap();
    assert_ne!(only::<Drain>(&mut rig).0, open);
}
