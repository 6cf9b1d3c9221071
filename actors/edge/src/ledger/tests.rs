//! Tests of the sealed part of the ledger, on a disk that fails on demand.

use super::upkeep::{FORGET_IDS, SEAL_RECORDS};
use super::{Config, LOG, Ledger, Readers};
use crate::cursor::{Cursor, Follow, Followed};
use crate::message::{Fetch, Record, Scan, Submit, Submitted};
use crate::testing::crash_points::ledger::config;
use crate::trim::{Trim, Trimmed};
use component::Question;
use component::alone::Alone;
use contract::{Disk, DiskError, Open, ProcessId, Wall};
use kit::FakeDisk;
use log::Log;
use std::assert_matches;
use std::ops::RangeInclusive;

/// The record that the tests submit as number `lsn`. The ids are scattered, so that runs overlap.
fn record(lsn: u64) -> Record {
    Record { id: lsn.wrapping_mul(0x9e37_79b9_7f4a_7c15), taken_at: Wall(0), payload: vec![lsn as u8; 8].into() }
}

fn cursor(lsn: u64) -> Cursor {
    (1..=lsn).fold(Cursor::START, |cursor, lsn| cursor.after(lsn, &record(lsn)))
}

#[derive(Clone)]
struct Rig {
    ledger: Alone<Ledger>,
    disk: FakeDisk,
}

impl Rig {
    fn boot(config: Config, mut disk: FakeDisk) -> Result<Rig, String> {
        disk.process_crash();
        Ok(Rig { ledger: Alone::boot(config, &mut Disk::new(&mut disk))?, disk })
    }

    /// Records 1 to 4 are sealed and 5 to 8 are in the log. Those before `first` are trimmed.
    fn sealed(first: u64) -> Rig {
        let mut rig = Rig::boot(config(), FakeDisk::default()).unwrap();
        rig.submit(1..=4, Submitted::Applied);
        assert_eq!(rig.trim(first), Some(Trimmed::BeginsAt(first)));
        rig.submit(5..=8, Submitted::Applied);
        rig
    }

    fn restart(&self, skip_damage_at: u64) -> Result<Rig, String> {
        Rig::boot(Config { skip_damage_at, ..config() }, self.disk.clone())
    }

    fn ask<Q: Question>(&mut self, question: Q) -> Option<Q::Answer> {
        self.ledger.ask(question, &mut Disk::new(&mut self.disk)).ok().flatten()
    }

    #[track_caller]
    fn submit(&mut self, lsns: RangeInclusive<u64>, expected: fn(u64) -> Submitted) {
        for lsn in lsns {
            assert_eq!(self.ask(Submit(record(lsn))), Some(expected(lsn)));
        }
    }

    fn trim(&mut self, first: u64) -> Option<Trimmed> {
        self.ask(Trim::new(cursor(first)))
    }

    fn rows(&mut self) -> Option<Vec<u64>> {
        let mut lsns = Vec::new();
        let mut next = Some(1);
        while let Some(from) = next {
            let page = self.ask(Scan { from, limit: 64 })?;
            assert!(page.rows.iter().all(|(lsn, read)| *read == record(*lsn)));
            lsns.extend(page.rows.iter().map(|row| row.0));
            next = page.next;
        }
        Some(lsns)
    }

    fn files(&self, prefix: &str) -> Vec<String> {
        self.disk.paths().into_iter().filter(|path| path.starts_with(prefix)).map(str::to_owned).collect()
    }

    fn damage(&mut self, prefix: &str, at: usize) {
        self.disk.change(&self.files(prefix)[0], |bytes| {
            let at = at % bytes.len();
            bytes[at] ^= 1;
        });
    }
}

#[test]
fn a_trim_deletes_records_but_keeps_their_ids_and_cursors() {
    let mut rig = Rig::sealed(1);
    assert_eq!([rig.trim(6), rig.trim(2)], [Some(Trimmed::BeginsAt(6)); 2]);
    rig.submit(9..=9, Submitted::Applied);
    rig.disk.power_loss();
    let mut rig = rig.restart(0).unwrap();
    assert_eq!(["ledger1.records", "ledger1.ids"].map(|kind| rig.files(kind).len()), [1, 1]);
    assert_eq!(rig.rows().unwrap(), [6, 7, 8, 9]);
    rig.submit(1..=9, Submitted::Duplicate);
    assert_eq!([5, 6].map(|lsn| rig.ask(Fetch(record(lsn).id)).unwrap()), [None, Some((6, record(6)))]);
    for lsn in 1..=9 {
        let followed = rig.ask(Follow::new(cursor(lsn), 1));
        assert_matches!(followed, Some(Followed::Rows { timeline, .. }) if Some(timeline) == cursor(1).digest);
        let foreign = cursor(lsn - 1).after(lsn, &record(99));
        assert_eq!(rig.ask(Follow::new(foreign, 1)), Some(Followed::Replaced));
        assert_eq!(rig.ask(Trim::new(foreign)), Some(Trimmed::Replaced));
    }
}

#[test]
fn only_a_forced_trim_deletes_what_an_intake_or_a_gateway_needs() {
    let readers = Readers { has_intake: true, intake: Some(ProcessId(0)), has_gateway: true };
    let mut rig = Rig::boot(Config { readers, ..config() }, Rig::sealed(1).disk).unwrap();
    rig.ask(Follow::new(cursor(3), 9));
    assert_eq!([rig.trim(4), rig.trim(3)], [Trimmed::IntakeIsAt(3), Trimmed::HoldsEvidence].map(Some));
    assert_eq!(rig.ask(Trim { is_forced: true, ..Trim::new(cursor(4)) }), Some(Trimmed::BeginsAt(4)));
}

#[test]
fn an_error_and_a_crash_at_every_effect_of_a_seal_trim_and_merge_lose_nothing() {
    let before = Rig::sealed(1);
    for call in ["none", "create", "append", "sync", "rename", "sync_dir", "unlink"] {
        for cut in 0.. {
            let mut rig = before.clone();
            rig.disk.fail(call, "", 1, DiskError::Io);
            rig.disk.fuel = Some(cut);
            if rig.trim(6).is_some() {
                rig.ask(Submit(record(9)));
            }
            let is_uncut = rig.disk.fuel.is_some_and(|left| left > 0);
            rig.disk.relieve();
            for mut rig in [rig.restart(0).unwrap(), rig] {
                rig.disk.power_loss();
                let mut rig = rig.restart(0).unwrap();
                rig.submit(1..=8, Submitted::Duplicate);
                assert!(rig.rows().unwrap().windows(3).any(|kept| kept == [6, 7, 8]), "{call}, cut {cut}");
            }
            if is_uncut {
                break;
            }
        }
    }
}

#[test]
fn a_long_log_of_a_release_is_sealed_across_power_losses_and_then_not_read_at_a_start() {
    let last = 2 * SEAL_RECORDS as u64 + 3;
    let mut disk = FakeDisk::default();
    let mut log = Log::recover((LOG, 100_000), 7, &mut Disk::new(&mut disk), |_, _: Record| {}).unwrap();
    for group in Vec::from_iter((1..=last).map(record)).chunks(1_000) {
        log.append_all(group, &mut Disk::new(&mut disk)).unwrap();
    }
    for fuel in [18, 24, 30] {
        disk.fuel = Some(fuel);
        let _ = Alone::<Ledger>::boot(config(), &mut Disk::new(&mut disk));
        disk.power_loss();
    }
    let mut rig = Rig::boot(config(), disk).unwrap();
    rig.disk.calls.clear();
    let mut rig = rig.restart(0).unwrap();
    assert!(!rig.disk.calls.iter().any(|call| call.contains("ledger1.records") || call.contains("ledger1.ids")));
    assert_eq!(rig.rows(), Some(Vec::from_iter(1..=last)));
    rig.submit(last + 1..=last + 1, Submitted::Applied);
    for lsn in (1..=last).step_by(97) {
        rig.submit(lsn..=lsn, Submitted::Duplicate);
    }
}

#[test]
fn damage_to_any_byte_of_the_index_or_to_one_copy_of_the_manifest_is_repaired() {
    let before = Rig::sealed(1);
    for at in 0..100 {
        let mut rig = before.clone();
        rig.damage("ledger1.ids", at);
        rig.damage("ledger1.manifest", at);
        rig.restart(0).unwrap().submit(1..=8, Submitted::Duplicate);
    }
}

#[test]
fn only_an_operator_can_give_up_the_ids_of_trimmed_records() {
    let mut rig = Rig::sealed(1);
    rig.trim(6);
    rig.submit(9..=9, Submitted::Applied);
    rig.damage("ledger1.ids", 30);
    assert!(rig.restart(6).is_err_and(|why| why.contains("ids of 4 ") && why.contains(FORGET_IDS)));
    Disk::new(&mut rig.disk).open(FORGET_IDS, Open::Create).unwrap();
    let mut rig = rig.restart(0).unwrap().restart(0).unwrap();
    assert!(rig.files(FORGET_IDS).is_empty());
    rig.submit(5..=9, Submitted::Duplicate);
    rig.submit(1..=1, |_| Submitted::Applied(10));
}

#[test]
fn damaged_sealed_records_stop_only_their_readers_until_an_operator_gives_them_up() {
    let mut rig = Rig::sealed(2);
    rig.damage("ledger1.records", 30);
    rig.submit(1..=8, Submitted::Duplicate);
    assert_eq!(rig.restart(7).unwrap().rows(), None);
    let mut rig = rig.restart(2).unwrap().restart(0).unwrap();
    assert_eq!(rig.rows().unwrap(), [5, 6, 7, 8]);
    rig.submit(3..=3, |_| Submitted::Applied(9));
    rig.trim(6);
    rig.submit(10..=10, Submitted::Applied);
    rig.submit(3..=3, |_| Submitted::Duplicate(9));
}

#[test]
fn a_ledger_without_its_log_or_its_manifest_refuses_to_start() {
    for missing in [LOG, "ledger1.manifest"] {
        let mut rig = Rig::sealed(1);
        for file in rig.files(missing) {
            Disk::new(&mut rig.disk).unlink(&file).unwrap();
        }
        assert!(rig.restart(0).is_err_and(|why| why.contains(missing)), "{missing}");
    }
}

#[test]
fn a_sealed_ledger_restarts_and_serves_reads_without_a_free_byte() {
    let mut rig = Rig::sealed(3);
    rig.disk.set_capacity(0);
    let mut rig = rig.restart(0).unwrap();
    assert_eq!(rig.trim(4), Some(Trimmed::NoSpace));
    assert_eq!(rig.rows(), Some(Vec::from_iter(3..=8)));
}

#[test]
fn no_manifest_with_a_valid_checksum_causes_a_panic() {
    let before = Rig::sealed(1);
    for seed in 0..200 {
        let mut rig = before.clone();
        let [first, last, from, to, entries] = [0, 1, 2, 3, 4]
            .map(|nth| [0, 1, 1, 2, 4, 4, 9, u64::MAX][(record(seed).id >> (61 - 3 * nth)) as usize % 8]);
        let manifest =
            (first, Cursor::new(last, 0, None), 0_u64, vec![(from, to)], 0_u64, vec![(0_u64, 3_u8, entries)]);
        let mut name = log::Names::new(0).next("ledger1.manifest");
        name.number = 99;
        log::Segment::create(name, &mut Disk::new(&mut rig.disk), |draft| draft.add(&[manifest])).unwrap();
        if let Ok(mut rig) = rig.restart(0) {
            rig.rows();
            rig.trim(6);
        }
    }
}

#[test]
fn a_trim_first_repairs_the_index_and_spares_an_operators_copies() {
    let mut rig = Rig::sealed(1);
    rig.damage("ledger1.ids", 30);
    let copies = Vec::from_iter(rig.files("ledger1.").iter().map(|file| format!("{file}-1")));
    for copy in &copies {
        Disk::new(&mut rig.disk).open(copy, Open::Create).unwrap();
    }
    rig.trim(6);
    rig.restart(0).unwrap().submit(1..=8, Submitted::Duplicate);
    assert!(copies.iter().all(|copy| rig.files(copy).len() == 1));
}

#[test]
fn a_long_trim_takes_steps_that_each_read_a_part_of_the_index() {
    let file = SEAL_RECORDS as u64;
    let mut disk = FakeDisk::default();
    let mut log = Log::recover((LOG, 100_000), 7, &mut Disk::new(&mut disk), |_, _: Record| {}).unwrap();
    for group in Vec::from_iter((1..=5 * file).map(|id| Record { id, ..record(id) })).chunks(1_000) {
        log.append_all(group, &mut Disk::new(&mut disk)).unwrap();
    }
    let mut rig = Rig::boot(config(), disk).unwrap();
    // The last block of each run is for later records than those of the first file. A read of it would start a repair.
    let runs = rig.files("ledger1.ids");
    for run in &runs {
        rig.disk.change(run, |bytes| *bytes.last_mut().unwrap() ^= 1);
    }
    let trim = |lsn| Trim::new(Cursor::new(lsn, lsn, None));
    let mut short = rig.clone();
    assert_eq!(short.ask(trim(file + 1)), Some(Trimmed::BeginsAt(file + 1)));
    assert_eq!(short.files("ledger1.ids"), runs);

    assert_eq!(rig.ask(trim(5 * file)), Some(Trimmed::Unfinished(4 * file + 1)));
    assert_eq!(rig.ask(trim(5 * file)), Some(Trimmed::BeginsAt(5 * file)));
    for id in (1..=5).map(|nth| nth * file) {
        assert_eq!(rig.ask(Submit(Record { id, ..record(id) })), Some(Submitted::Duplicate(id)));
    }
}

#[test]
fn a_log_that_has_one_id_twice_is_damaged() {
    let mut rig = Rig::boot(config(), FakeDisk::default()).unwrap();
    rig.submit(1..=2, Submitted::Applied);
    rig.disk.process_crash();
    let disk = &mut Disk::new(&mut rig.disk);
    let mut log = Log::reopen((LOG, u64::MAX), 7, disk, |_, _: Record| {}).unwrap();
    log.append_all(&[record(1)], disk).unwrap();
    let why = rig.restart(0).err().unwrap();
    assert!(why.contains("damaged"), "{why}");
}
