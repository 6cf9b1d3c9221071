//! The test kit's stepper does to messages, timers and nodes what a test tells it.

#![allow(clippy::unwrap_used, reason = "a test stops at the first surprise")]

use bank::{Credit, Money, Transfer};
use component::requests::{ReplyMessage, RequestMessage};
use contract::plan::Plan;
use contract::{DiskError, Duration, Time};
use stormproof::testing::{Stepper, population};

fn bank(defects: &[&str], transfers: u64) -> Stepper {
    let roles = bank::roles();
    let nodes = [population(&roles, "account", 2, &[]), population(&roles, "teller", 1, &[])];
    let defects = defects.iter().map(|id| (*id).to_owned()).collect();
    Stepper::new(Plan::build(&nodes, &defects, transfers).unwrap(), &[component::oracle::<Money>()])
}

fn count(cluster: &Stepper, kind: &str) -> usize {
    cluster.marks().iter().filter(|seen| seen.mark.kind == kind).count()
}

#[test]
fn a_message_arrives_as_often_as_it_is_delivered_and_a_clone_is_on_its_own() {
    let mut once = bank(&["X01"], 1);
    let credit = once.hold::<RequestMessage<Credit>>().unwrap();
    assert_eq!(count(&once, "bank.booked"), 1, "only the debit");
    once.deliver(&credit).unwrap();
    assert_eq!(once.clone().deliver(&credit).unwrap_err().invariant, "M2");
    assert_eq!((once.finish(), count(&once, "bank.booked")), (Ok(()), 2));
}

#[test]
fn a_lost_message_is_sent_again_when_its_timer_is_due() {
    let mut bank = bank(&[], 1);
    bank.hold::<RequestMessage<Credit>>().unwrap();
    bank.run_for(Duration::from_millis(50)).unwrap();
    assert_eq!(count(&bank, "bank.booked"), 1);
    bank.run_for(Duration::from_secs(1)).unwrap();
    assert_eq!(count(&bank, "bank.booked"), 2);
}

#[test]
fn messages_that_are_not_wanted_pass() {
    let mut bank = bank(&[], 20);
    let first = bank.hold::<RequestMessage<Transfer>>().unwrap();
    let other = bank.hold_if::<RequestMessage<Transfer>>(|held| held.to != first.to).unwrap();
    assert_eq!((other.from, other.to == first.to), (first.from, false));
    assert_eq!((bank.finish(), count(&bank, "bank.booked")), (Ok(()), 40));
}

#[test]
fn a_node_that_is_down_loses_messages_and_starts_once_with_what_its_disk_holds() {
    let mut bank = bank(&[], 1);
    let credit = bank.hold::<RequestMessage<Credit>>().unwrap();
    bank.crash(credit.to).and_then(|()| bank.crash(credit.to)).and_then(|()| bank.deliver(&credit)).unwrap();
    assert_eq!((count(&bank, "system.exit"), count(&bank, "bank.booked")), (1, 1));
    bank.hold::<ReplyMessage<Credit>>().unwrap();
    assert_eq!(count(&bank, "bank.opened"), 3);
    let boot = bank.marks().iter().rfind(|seen| seen.mark.kind == "system.boot").unwrap();
    assert_eq!((boot.process, boot.incarnation, boot.at < Time(1_000_000_000)), (credit.to, 2, true));

    *bank.disk(credit.to) = stormproof::testing::FakeDisk::default();
    bank.crash(credit.to).unwrap();
    assert_eq!(bank.finish().unwrap_err().invariant, "M1");
}

#[test]
fn only_a_power_loss_drops_what_was_not_synced() {
    let mut bank = bank(&[], 1);
    let account = bank.plan().process("account-0/main").unwrap();
    contract::disk::Storage::open(bank.disk(account), "unsynced", contract::Open::CreateNew).unwrap();
    bank.crash(account).unwrap();
    assert_eq!(bank.disk(account).paths(), ["unsynced"]);
    bank.power_loss(account).unwrap();
    assert!(bank.disk(account).paths().is_empty());
}

#[test]
#[should_panic(expected = "no such message of bank.credit/1 came")]
fn waiting_in_vain_is_reported() {
    let _ = bank(&[], 1).hold_if::<RequestMessage<Credit>>(|held| held.message.question.amount == 0);
}

#[test]
fn a_process_that_halts_starts_again() {
    let mut bank = bank(&[], 1);
    let credit = bank.hold::<RequestMessage<Credit>>().unwrap();
    bank.disk(credit.to).fail("sync", "bank.log", 1, DiskError::Io);
    bank.deliver(&credit).unwrap();
    let exit = bank.marks().last().unwrap();
    assert_eq!((exit.process, exit.mark.text("reason")), (credit.to, Some("halt")));
    assert_eq!((bank.finish(), count(&bank, "bank.opened")), (Ok(()), 3));
}

/// A bank in which one account halts whenever the credit comes again.
fn bank_with_a_dead_disk() -> Stepper {
    let mut bank = bank(&[], 1);
    let credit = bank.hold::<RequestMessage<Credit>>().unwrap();
    bank.disk(credit.to).fail("sync", "", u32::MAX, DiskError::Io);
    bank
}

#[test]
#[should_panic(expected = "the span is too long")]
fn a_span_with_too_many_events_is_reported() {
    let _ = bank_with_a_dead_disk().run_for(Duration::from_secs(1_000_000));
}

#[test]
#[should_panic(expected = "teller-0/main is not done")]
fn a_cluster_that_does_not_come_to_rest_is_reported() {
    let _ = bank_with_a_dead_disk().finish();
}

#[test]
fn the_edge_comes_to_rest_after_a_power_loss() {
    let registry = scenarios::registry();
    let nodes = [("edge", 1), ("primary", 1), ("ingest", 1)].map(|(role, n)| population(&registry.roles, role, n, &[]));
    let wanted = |judge: &&oracles::OracleKind| ["custody", "exactly_once", "convergence"].contains(&judge.name);
    let judges: Vec<_> = registry.oracles.iter().filter(wanted).copied().collect();
    let mut cluster = Stepper::new(Plan::build(&nodes, &Default::default(), 5).unwrap(), &judges);
    let submit = cluster.hold::<RequestMessage<edge::message::Submit>>().unwrap();
    cluster.power_loss(submit.from).unwrap();
    assert_eq!((cluster.finish(), count(&cluster, "edge.ledger_applied")), (Ok(()), 5));
    assert!(count(&cluster, "system.exit") > 1, "a node has several processes");
}
