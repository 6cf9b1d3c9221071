//! The primary ledger by itself: each record once, durable before the reply, and what a boot recovers from the file.

use crate::support;

use component::{ReplyMessage, Serving};
use contract::cell::{Blueprint, blueprint};
use contract::{DiskError, Duration};
use edge::ledger::{Config, Ledger, Readers};
use edge::message::{Record, Rows, Scan, Submit, Submitted};
use edge::places::Places;
use std::collections::BTreeSet;
use std::sync::Arc;
use support::Rig;

const UPLINK: u32 = 3;

fn config() -> Config {
    Config {
        places: Places::of("primary-0"),
        record_bytes_max: 64,
        group_wait: Duration::ZERO,
        group_records: 3,
        scan_records: 4,
        scan_bytes: 100,
        skip_damage_at: 0,
        readers: Readers::default(),
        planted: edge::planted::Planted::default(),
        file_bytes: 150,
    }
}

fn plan(config: Config) -> Arc<dyn Blueprint> {
    blueprint::<Serving<Ledger>>(Arc::new(config))
}

fn rig() -> Rig {
    Rig::new(plan(config()))
}

fn record(id: u64, bytes: usize) -> Record {
    Record { id, taken_at: contract::Wall::default(), payload: vec![id as u8; bytes].into() }
}

fn submit(rig: &mut Rig, id: u64) -> Option<Submitted> {
    rig.ask(UPLINK, id, Submit(record(id, 20)))
}

fn scan(rig: &mut Rig) -> Vec<(u64, u64)> {
    let mut all = Vec::new();
    let mut next = Some(1);
    while let Some(from) = next {
        let page = rig.ask(UPLINK, 1, Scan { from, limit: 100 }).expect("the disk can be read");
        assert!(page.rows.len() <= 4);
        all.extend(page.rows.iter().map(|(lsn, record)| (*lsn, record.id)));
        next = page.next;
    }
    all
}

#[test]
fn records_get_dense_numbers_once_each_and_survive_power_loss() {
    let mut rig = rig();
    for (id, lsn) in [(7, 1), (5, 2), (9, 3)] {
        assert_eq!(submit(&mut rig, id), Some(Submitted::Applied(lsn)));
    }
    assert_eq!(submit(&mut rig, 5), Some(Submitted::Duplicate(2)));
    rig.power_loss();
    rig.boot().unwrap();
    assert_eq!(scan(&mut rig), [(1, 7), (2, 5), (3, 9)]);
    assert_eq!(submit(&mut rig, 9), Some(Submitted::Duplicate(3)));
    assert_eq!(submit(&mut rig, 6), Some(Submitted::Applied(4)));
    assert_eq!(rig.broken(), None);
}

#[test]
fn a_refused_append_changes_nothing_and_its_torn_tail_is_cut_off() {
    let mut rig = rig();
    submit(&mut rig, 1);
    rig.world.disk.fail("append", "", 1, DiskError::NoSpace);
    assert_eq!(submit(&mut rig, 2), None);
    rig.world.disk.fail("truncate", "", 1, DiskError::Io);
    assert_eq!(submit(&mut rig, 2), None);
    assert_eq!(rig.count("edge.ledger_write_failed"), 2);
    assert_eq!(submit(&mut rig, 2), Some(Submitted::Applied(2)));
    rig.power_loss();
    rig.boot().unwrap();
    assert_eq!(scan(&mut rig), [(1, 1), (2, 2)]);
    assert_eq!(rig.count("edge.ledger_tail_repaired"), 0);
}

#[test]
fn a_failed_sync_halts_before_any_answer_and_the_next_boot_does_not_trust_the_cache() {
    let mut rig = rig();
    submit(&mut rig, 1);
    rig.world.disk.fail("sync", "", 1, DiskError::Io);
    assert_eq!(submit(&mut rig, 2), None);
    assert!(!rig.is_up());
    assert_eq!(rig.count("edge.ledger_applied"), 1);
    rig.boot().unwrap();
    assert_eq!(scan(&mut rig), [(1, 1), (2, 2)], "the cache still has it");
    assert_eq!(submit(&mut rig, 2), Some(Submitted::Duplicate(2)));
    submit(&mut rig, 3);
    rig.power_loss();
    rig.boot().unwrap();
    assert_eq!(scan(&mut rig), [(1, 1), (2, 2), (3, 3)], "it was written once more");
    assert_eq!(rig.broken(), None);
}

#[test]
fn a_name_whose_sync_failed_is_made_anew() {
    let mut rig = rig();
    rig.world.disk.fail("sync_dir", "", 1, DiskError::Io);
    assert_eq!(submit(&mut rig, 1), None);
    rig.boot().unwrap();
    assert_eq!(submit(&mut rig, 1), Some(Submitted::Duplicate(1)), "the cache still has its file");
    rig.power_loss();
    rig.boot().unwrap();
    assert_eq!(scan(&mut rig), [(1, 1)]);
}

#[test]
fn grouped_submissions_share_one_sync_and_are_answered_after_it() {
    let mut rig = Rig::new(plan(Config { group_wait: Duration::from_millis(5), ..config() }));
    let syncs = |rig: &Rig| rig.world.disk.calls.iter().filter(|call| call.starts_with("sync ")).count();
    let before = syncs(&rig);
    assert_eq!(submit(&mut rig, 1), None);
    assert_eq!(submit(&mut rig, 1), None, "a repetition joins its original");
    assert_eq!(submit(&mut rig, 2), None);
    rig.wait(Duration::from_millis(5)).unwrap();
    let answers: Vec<_> = rig.take::<ReplyMessage<Submit>>().into_iter().map(|(_, answered)| answered.answer).collect();
    assert_eq!(answers, [1, 2].map(Submitted::Applied));
    assert_eq!(syncs(&rig), before + 1);
    submit(&mut rig, 3);
    submit(&mut rig, 4);
    assert_eq!(submit(&mut rig, 5), Some(Submitted::Applied(5)), "a full group does not wait");
    assert_eq!(rig.count("edge.ledger_duplicate"), 1);
}

#[test]
fn too_long_a_record_and_an_unreadable_page_are_refused() {
    let mut rig = rig();
    assert_eq!(rig.ask(UPLINK, 1, Submit(record(1, 65))), Some(Submitted::TooLong));
    submit(&mut rig, 2);
    rig.world.disk.fail("read", "", 99, DiskError::Io);
    assert_eq!(rig.ask(UPLINK, 2, Scan { from: 0, limit: 0 }), None);
    assert_eq!(rig.count("edge.ledger_read_failed"), 1);
    rig.world.disk.relieve();
    assert_eq!(rig.ask(UPLINK, 2, Scan { from: 9, limit: 1 }), Some(Rows { rows: vec![], next: None }));
}

#[test]
fn rot_in_the_middle_stops_the_ledger_until_it_is_restored() {
    let mut rig = rig();
    for id in 1..=3 {
        submit(&mut rig, id);
    }
    let file = rig.world.disk.file("ledger.log");
    let middle = rig.world.disk.bytes(&file).len() / 2;
    let flip = |rig: &mut Rig| rig.world.disk.change(&file, |bytes| bytes[middle] ^= 1);
    flip(&mut rig);
    rig.kill();
    assert!(rig.boot().unwrap_err().reason.contains("lsn 2"));
    assert_eq!(rig.count("edge.ledger_rot"), 1);
    flip(&mut rig);
    rig.boot().unwrap();
    assert_eq!(scan(&mut rig).len(), 3);
}

#[test]
fn a_crash_at_every_effect_and_in_the_recovery_loses_no_applied_record() {
    for cut in 0..60 {
        for power in [false, true] {
            for second in [None, Some(cut % 4), Some(4 + cut % 3)] {
                let mut rig = rig();
                let mut told = BTreeSet::new();
                rig.world.disk.fuel = Some(cut);
                rig.world.disk.fail("append", "", u32::from(cut % 2 == 0), DiskError::NoSpace);
                for id in 1..=6 {
                    if rig.is_up() && matches!(submit(&mut rig, id), Some(Submitted::Applied(_))) {
                        told.insert(id);
                    }
                }
                rig.world.disk.relieve();
                if power {
                    rig.power_loss();
                } else {
                    rig.kill();
                }
                if let Some(fuel) = second {
                    let _ = rig.boot_with_fuel(fuel);
                    if power { rig.power_loss() } else { rig.kill() }
                }
                rig.boot().unwrap();
                let rows = scan(&mut rig);
                let ids: BTreeSet<u64> = rows.iter().map(|row| row.1).collect();
                assert!(told.is_subset(&ids), "cut {cut}, power {power}, {second:?}: told {told:?}, has {rows:?}");
                assert_eq!(ids.len(), rows.len(), "no record is there twice");
                assert_eq!(rig.broken(), None);
            }
        }
    }
}

#[test]
fn queued_submissions_share_a_sync_until_their_burst_ends() {
    let mut rig = rig();
    for id in 1..=64 {
        assert_eq!(submit(&mut rig, id), Some(Submitted::Applied(id)));
    }
    assert_eq!([submit(&mut rig, 65), submit(&mut rig, 66)], [None, None]);
    rig.wait(Duration::ZERO).unwrap();
    assert_eq!((rig.take::<ReplyMessage<Submit>>().len(), rig.count("custody.stored")), (2, 65));
    rig.wait(Duration::from_secs(1)).unwrap();
    assert_eq!(submit(&mut rig, 67), Some(Submitted::Applied(67)));
}

#[test]
fn a_full_ledger_restarts_serves_reads_and_resumes_by_itself() {
    let mut rig = rig();
    rig.world.disk.set_capacity(1_000);
    let count = (1..).take_while(|id| submit(&mut rig, *id).is_some()).count();
    assert_eq!((rig.count("disk.full"), rig.count("edge.ledger_write_failed")), (1, 0));
    rig.world.disk.set_capacity(0);
    rig.boot().unwrap();
    assert_eq!((scan(&mut rig).len(), submit(&mut rig, 1)), (count, Some(Submitted::Duplicate(1))));
    rig.world.disk.set_capacity(2_000);
    assert_eq!(submit(&mut rig, 99), Some(Submitted::Applied(count as u64 + 1)));
}
