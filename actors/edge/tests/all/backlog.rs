//! An offline buffer that holds many segments.

use crate::buffer::{A, config, plan};
use crate::support::Rig;
use contract::DiskError;
use contract::disk::Storage;
use edge::buffer::Config;
use edge::message::{Commit, Ingested, Locate};
use std::collections::BTreeSet;

/// A pass has at most two segments from staging and two from the backlog.
const PASS_MAX: usize = 12;

/// A buffer for 100 records, whose segment is full with two.
fn rig() -> Rig {
    Rig::new(plan(Config { segment_bytes: 45, ..config(&[]) }))
}

/// Runs a pass that delivers at most `count` records, and returns those.
fn pass(rig: &mut Rig, count: usize) -> Option<Vec<u64>> {
    let page = rig.try_open(A)?;
    let (pass, mut ids) = rig.rest_of(A, page);
    assert!(ids.len() <= PASS_MAX, "{ids:?}");
    let failed = ids.split_off(count.min(ids.len()));
    rig.commit(A, pass, &ids, &failed);
    Some(ids)
}

/// Delivers all records, one in each pass, and returns them in ascending order.
fn deliver(rig: &mut Rig) -> Vec<u64> {
    let mut ids = Vec::from_iter(std::iter::from_fn(|| pass(rig, 1)).take(1_000).flatten());
    ids.sort_unstable();
    ids
}

#[test]
fn only_the_setting_limits_a_buffer_across_failed_passes_and_restarts() {
    for restart_every in [1, 7, 1_000] {
        let mut rig = rig();
        for id in 1..=100 {
            let calls = rig.world.disk.calls.len();
            assert_eq!(rig.ingest(id), Some(Ingested::Accepted), "record {id}");
            pass(&mut rig, 0);
            assert!(rig.world.disk.calls.len() - calls < 60, "record {id}");
            if id % restart_every == 0 {
                rig.power_loss();
                rig.boot().unwrap();
            }
        }
        assert_eq!((rig.ingest(1), rig.ingest(101)), (Some(Ingested::Accepted), None));
        assert_eq!(rig.ask(A, 0, Locate(Vec::new())).unwrap().total(), 100);
        assert_eq!(deliver(&mut rig), Vec::from_iter(1..=101));
        assert!(rig.world.disk.paths().is_empty());
        rig.assert_unbroken();
    }
}

#[test]
fn a_backlog_fills_most_of_a_disk_and_is_delivered_without_a_free_byte() {
    let mut rig = rig();
    rig.world.disk.set_capacity(2_000);
    let accepted = Vec::from_iter((1..).take_while(|id| rig.ingest(*id).is_some()));
    assert!(rig.world.disk.used() > 1_600);
    rig.world.disk.set_capacity(0);
    rig.power_loss();
    rig.boot().unwrap();
    assert_eq!((deliver(&mut rig), rig.world.disk.used()), (accepted, 0));
}

#[test]
fn a_long_log_from_a_larger_setting_is_delivered_in_short_passes() {
    let mut before = Rig::new(plan(config(&[])));
    before.accept_up_to(90);
    let mut rig = rig();
    rig.world.disk = before.world.disk;
    rig.boot().unwrap();
    assert_eq!(deliver(&mut rig), Vec::from_iter(1..=90));
}

#[test]
fn damage_to_the_backlog_is_reported_and_the_lost_records_can_be_sent_again() {
    let damages: [fn(&mut Vec<u8>); 2] = [|bytes| bytes[20] ^= 1, Vec::clear];
    for damage in damages {
        let mut rig = rig();
        rig.accept_up_to(3);
        let file = rig.world.disk.file("backlog1.log");
        rig.accept_up_to(6);
        rig.world.disk.change(&file, damage);
        assert_eq!((rig.try_open(A), rig.is_up()), (None, false));
        rig.boot().unwrap();
        assert_eq!(rig.count("edge.rot"), 1);
        rig.accept_up_to(1);
        assert_eq!(deliver(&mut rig), [1, 3, 4, 5, 6]);
        assert_eq!(rig.world.disk.paths(), [format!("{file}-damaged")]);
    }
}

#[test]
fn an_error_and_a_crash_at_every_effect_of_a_spill_lose_nothing() {
    for call in ["none", "create", "append", "sync", "rename", "sync_dir", "unlink", "read"] {
        for cut in 0..30 {
            let mut rig = rig();
            rig.accept_up_to(4);
            rig.world.disk.fail(call, "", 1, DiskError::Io);
            rig.world.disk.fuel = Some(cut);
            let last = if rig.ingest(5).is_some() { 5 } else { 4 };
            rig.world.disk.relieve();
            rig.boot().unwrap();
            rig.power_loss();
            rig.boot().unwrap();
            let delivered = BTreeSet::from_iter(deliver(&mut rig));
            assert!((1..=last).all(|id| delivered.contains(&id)), "{call}, cut {cut}: {delivered:?}");
        }
    }
}

#[test]
fn a_record_that_a_crash_leaves_in_the_backlog_and_in_the_active_log_counts_once() {
    for cut in 0..30 {
        let mut rig = rig();
        rig.accept_up_to(4);
        rig.world.disk.fuel = Some(cut);
        rig.ingest(5);
        rig.world.disk.relieve();
        rig.boot().unwrap();
        let held = rig.ask(A, 0, Locate(Vec::new())).unwrap().total();
        assert_eq!(held, BTreeSet::from_iter(deliver(&mut rig)).len() as u64, "cut {cut}");
    }
}

#[test]
fn a_start_only_counts_the_older_files_and_a_query_still_finds_their_records() {
    let mut rig = rig();
    rig.accept_up_to(99);
    rig.world.disk.calls.clear();
    rig.boot().unwrap();
    assert_eq!(rig.ask(A, 0, Locate(Vec::new())).unwrap().total(), 99);
    assert_eq!(rig.world.disk.calls.iter().filter(|call| call.starts_with("read backlog")).count(), 16);
    let located = rig.ask(A, 0, Locate(vec![21])).unwrap();
    assert_eq!((located.total(), located.records[0].is_some()), (99, true));
    assert_eq!(deliver(&mut rig), Vec::from_iter(1..=99));
    rig.assert_unbroken();
}

#[test]
fn a_missing_file_is_counted_wherever_it_was_even_after_an_upgrade() {
    for (at, is_upgraded) in [0, 10, 23].into_iter().flat_map(|at| [(at, false), (at, true)]) {
        let mut rig = rig();
        rig.accept_up_to(49);
        let files = |rig: &Rig, prefix: &str| {
            let paths = rig.world.disk.paths().into_iter().filter(|path| path.starts_with(prefix));
            let mut paths = Vec::from_iter(paths.map(str::to_owned));
            paths.sort_by_key(|path| path.split('-').nth(1).unwrap().parse::<u64>().unwrap());
            paths
        };
        if is_upgraded {
            for receipt in files(&rig, "receipts1") {
                rig.world.disk.unlink(&receipt).unwrap();
            }
            rig.boot().unwrap();
        }
        let backlog = files(&rig, "backlog1");
        assert_eq!(backlog.len(), 24);
        rig.world.disk.unlink(&backlog[at]).unwrap();
        rig.boot().unwrap();
        let missing = rig.world.facts.iter().filter(|fact| fact.kind == "edge.file_missing");
        assert_eq!(Vec::from_iter(missing.map(|fact| fact.number("lost"))), [Some(2)]);
        assert_eq!(deliver(&mut rig).len(), 47);
    }
}

#[test]
fn an_error_and_a_crash_at_every_effect_of_a_delivery_raise_no_alarm() {
    let errors = [DiskError::Io, DiskError::NoSpace];
    for (call, error) in
        ["none", "rename", "sync_dir", "unlink"].into_iter().flat_map(|call| errors.map(|it| (call, it)))
    {
        for (cut, loses_power) in (0..12).flat_map(|cut| [(cut, false), (cut, true)]) {
            let mut rig = rig();
            rig.accept_up_to(5);
            let page = rig.try_open(A).unwrap();
            let (pass, ids) = rig.rest_of(A, page);
            rig.world.disk.fail(call, "", 1, error);
            rig.world.disk.fuel = Some(cut);
            rig.ask(A, 99, Commit { pass, delivered: ids, failed: Vec::new() });
            rig.world.disk.relieve();
            if loses_power {
                rig.power_loss();
            }
            rig.boot().unwrap();
            deliver(&mut rig);
            assert_eq!(rig.count("edge.file_missing"), 0, "{call}, {error}, cut {cut}");
            assert!(rig.world.disk.paths().is_empty(), "{call}, {error}, cut {cut}");
        }
    }
}
