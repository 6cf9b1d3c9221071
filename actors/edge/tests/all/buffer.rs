//! The buffer by itself: a directed schedule for each of P01 to P04, and crashes at every effect.

use crate::support;

use component::{ReplyMessage, RequestMessage, Serving};
use contract::cell::{Blueprint, blueprint};
use contract::{DiskError, Duration};
use edge::buffer::{Buffer, Config};
use edge::message::{Commit, Drain, Ended, Ingest, Ingested, Page, PassId, Record};
use edge::places::Places;
use edge::planted::Planted;
use std::collections::BTreeSet;
use std::sync::Arc;
use support::{Rig, addr};

const CLIENT: u32 = 9;
pub const A: u32 = 1;
const B: u32 = 2;

pub fn config(defects: &[&str]) -> Config {
    let defects: BTreeSet<String> = defects.iter().map(|id| (*id).to_owned()).collect();
    Config {
        places: Places::of("edge-0"),
        workers: vec![addr(A), addr(B)],
        segment_bytes: 4_096,
        record_bytes_max: 64,
        records_max: 100,
        volatile_max: 3,
        batch_records: 2,
        batch_bytes: 1_000,
        gate_timeout: Duration::from_secs(1),
        cordon_for: Duration::from_secs(60),
        planted: Planted::among(&defects).unwrap(),
    }
}

pub fn plan(config: Config) -> Arc<dyn Blueprint> {
    blueprint::<Serving<Buffer>>(Arc::new(config))
}

fn rig() -> Rig {
    Rig::new(plan(config(&[])))
}

/// Shorthands for what a worker and a client do.
impl Rig {
    pub fn ingest(&mut self, id: u64) -> Option<Ingested> {
        let record = Record { id, taken_at: contract::Wall::default(), payload: vec![id as u8; 8].into() };
        self.ask(CLIENT, id, Ingest(record))
    }
    /// Hands in the records 1 to `last`, which a buffer must accept.
    pub fn accept_up_to(&mut self, last: u64) {
        for id in 1..=last {
            assert_eq!(self.ingest(id), Some(Ingested::Accepted), "record {id}");
        }
    }
    pub fn try_open(&mut self, worker: u32) -> Option<Page> {
        // Each request needs a new id: the number of effects so far provides one.
        let id = self.world.disk.calls.len() as u64 * 1_000 + self.world.facts.len() as u64;
        self.ask(worker, id, Drain::Open)?
    }
    pub fn open(&mut self, worker: u32) -> Page {
        self.try_open(worker).expect("there is something to drain")
    }
    pub fn turn(&mut self, worker: u32, pass: PassId, from: u64) -> Option<Page> {
        self.ask(worker, 0, Drain::Turn { pass, from })?
    }
    pub fn rest_of(&mut self, worker: u32, page: Page) -> (PassId, Vec<u64>) {
        let mut ids: Vec<u64> = page.records.into_iter().map(|record| record.id).collect();
        let (pass, mut next) = (page.pass, page.next);
        while let Some(from) = next {
            let page = self.turn(worker, pass, from).expect("the pass holds the gate");
            ids.extend(page.records.iter().map(|record| record.id));
            next = page.next;
        }
        (pass, ids)
    }
    pub fn commit(&mut self, worker: u32, pass: PassId, delivered: &[u64], failed: &[u64]) -> Option<Ended> {
        // The primary has the records before the worker commits.
        let stored = contract::mark!("custody.stored", place = "primary-0/ledger", ids = delivered.to_vec());
        self.world.facts.push(stored);
        self.ask(worker, 0, Commit { pass, delivered: delivered.to_vec(), failed: failed.to_vec() })
    }
    pub fn staging(&self) -> Vec<u64> {
        self.custody().at("edge-0/staging")
    }
    pub fn active(&self) -> Vec<u64> {
        self.custody().at("edge-0/active")
    }
    pub fn assert_unbroken(&self) {
        assert_eq!(self.broken(), None);
    }
}

#[test]
fn a_record_is_accepted_after_its_bytes_and_its_name_are_synced() {
    let mut rig = rig();
    assert_eq!(rig.ingest(1), Some(Ingested::Accepted));
    let file = ["create", "append", "sync"].map(|call| format!("{call} active.log-new"));
    let calls = [&file[..], &["rename active.log".to_owned(), "sync_dir .".to_owned()]].concat();
    assert_eq!(rig.world.disk.calls[rig.world.disk.calls.len() - 5..], calls);
    rig.power_loss();
    rig.boot().unwrap();
    assert_eq!(rig.staging(), [1]);
    rig.assert_unbroken();
}

#[test]
fn a_repeated_record_is_accepted_again_and_kept_once() {
    let mut rig = rig();
    for _ in 0..3 {
        assert_eq!(rig.ingest(1), Some(Ingested::Accepted));
    }
    let page = rig.open(A);
    assert_eq!(page.records.len(), 1);
    assert_eq!(rig.ingest(1), Some(Ingested::Accepted), "staging has it");
    assert!(rig.active().is_empty());
}

#[test]
fn with_the_active_log_failing_quarantine_takes_the_record() {
    let mut rig = rig();
    rig.ingest(1);
    rig.world.disk.fail("append", "active.log", 1, DiskError::NoSpace);
    assert_eq!(rig.ingest(2), Some(Ingested::Accepted));
    assert_eq!(rig.custody().at("edge-0/quarantine"), [2]);
    // The torn tail is cut off before the active log takes another record.
    assert_eq!(rig.ingest(3), Some(Ingested::Accepted));
    assert_eq!(rig.active(), [1, 3]);
    let page = rig.open(A);
    let (_, ids) = rig.rest_of(A, page);
    assert_eq!(ids, [1, 3, 2]);
    rig.assert_unbroken();
}

#[test]
fn with_every_file_failing_a_record_is_pending_until_one_takes_it() {
    let mut rig = rig();
    rig.world.disk.fail("create", "", 2, DiskError::NoSpace);
    assert_eq!(rig.ingest(1), None);
    assert_eq!(rig.count("edge.volatile"), 1);
    assert!(rig.custody().accepted().is_empty());
    assert_eq!(rig.ingest(1), Some(Ingested::Accepted));
    rig.assert_unbroken();
}

#[test]
fn the_write_error_list_is_bounded() {
    let mut rig = rig();
    rig.world.disk.fail("create", "", 100, DiskError::NoSpace);
    for (id, kept, refused) in [(1, 1, 0), (2, 2, 0), (3, 3, 0), (4, 3, 1), (1, 4, 1)] {
        assert_eq!(rig.ingest(id), None);
        let counts = (rig.count("edge.volatile"), rig.count("edge.volatile_full"));
        assert_eq!(counts, (kept, refused), "record {id}: one that has a place keeps it");
    }
}

#[test]
fn a_pass_makes_volatile_records_durable_and_then_releases_their_acks() {
    let mut rig = rig();
    rig.world.disk.fail("create", "", 2, DiskError::NoSpace);
    rig.ingest(1);
    rig.send(A, RequestMessage { id: 7, reply_to: addr(A), question: Drain::Open }).unwrap();
    let calls = rig.world.disk.calls.clone();
    let synced = calls.iter().rposition(|call| call == "sync staging.log-new").unwrap();
    let renamed = calls.iter().rposition(|call| call == "rename staging.log").unwrap();
    assert!(synced < renamed && calls[renamed + 1] == "sync_dir .", "{calls:?}");
    let acked = rig.take::<ReplyMessage<Ingest>>();
    assert_eq!(acked.len(), 1);
    assert_eq!(acked[0].1.answer, Ingested::Accepted);
    rig.power_loss();
    rig.boot().unwrap();
    assert_eq!(rig.staging(), [1]);
    rig.assert_unbroken();
}

#[test]
fn after_a_failed_sync_nothing_is_appended_behind_it_and_nothing_accepted_is_lost() {
    let mut rig = rig();
    rig.ingest(1);
    rig.world.disk.fail("sync", "active.log", 1, DiskError::Io);
    rig.ingest(2);
    rig.ingest(3);
    assert_eq!(rig.custody().at("edge-0/quarantine"), [2, 3]);
    let page = rig.open(A);
    let (_, ids) = rig.rest_of(A, page);
    assert_eq!(ids, [1, 2, 3]);
    rig.power_loss();
    rig.boot().unwrap();
    assert_eq!(rig.staging(), [1, 2, 3]);
    rig.assert_unbroken();
}

#[test]
fn boot_does_not_trust_what_a_failed_sync_left_in_the_cache() {
    let mut rig = rig();
    rig.ingest(1);
    rig.world.disk.fail("sync", "active.log", 1, DiskError::Io);
    rig.world.disk.fail("create", "quarantine.log", 1, DiskError::NoSpace);
    assert_eq!(rig.ingest(2), None);
    rig.kill();
    rig.boot().unwrap();
    assert_eq!(rig.staging(), [1, 2], "record 2 is read from the cache");
    rig.power_loss();
    rig.boot().unwrap();
    assert_eq!(rig.staging(), [1, 2], "and it was written again, not only synced again");
    rig.assert_unbroken();
}

#[test]
fn pages_cover_the_pass_and_the_commit_unlinks_staging() {
    let mut rig = rig();
    rig.accept_up_to(5);
    let page = rig.open(A);
    assert_eq!(page.records.len(), 2);
    let (pass, ids) = rig.rest_of(A, page);
    assert_eq!(ids, [1, 2, 3, 4, 5]);
    assert_eq!(rig.commit(A, pass, &[1, 2, 4, 5], &[3]), Some(Ended::Committed));
    assert_eq!((rig.staging(), rig.active()), (vec![], vec![3]));
    assert_eq!(rig.world.disk.logs(), ["active.log"]);
    rig.assert_unbroken();
}

#[test]
fn a_pass_whose_commit_speaks_of_too_few_or_unknown_records_loses_none() {
    let mut rig = rig();
    rig.accept_up_to(3);
    let page = rig.open(A);
    assert_eq!(rig.commit(A, page.pass, &[1, 77], &[88]), Some(Ended::Committed));
    assert_eq!(rig.active(), [2, 3]);
    assert_eq!(rig.count("edge.commit_inexact"), 1);
    rig.assert_unbroken();
}

#[test]
fn a_record_that_is_requeued_by_two_passes_is_yielded_once_by_the_third() {
    let mut rig = rig();
    rig.accept_up_to(2);
    let page = rig.open(A);
    rig.world.disk.fail("create", "", 2, DiskError::NoSpace);
    assert_eq!(rig.ingest(3), None);
    assert_eq!(rig.commit(A, page.pass, &[], &[1, 2]), Some(Ended::Aborted), "record 3 is volatile");
    assert_eq!(rig.active(), [1, 2]);
    let page = rig.open(A);
    let (pass, ids) = rig.rest_of(A, page);
    assert_eq!(ids, [1, 2, 3]);
    assert_eq!(rig.commit(A, pass, &[3], &[1, 2]), Some(Ended::Committed));
    let page = rig.open(A);
    let (_, ids) = rig.rest_of(A, page);
    assert_eq!(ids, [1, 2]);
    rig.assert_unbroken();
}

/// P01: the disk fills up while failed records are re-queued.
fn teardown_race(defects: &[&str]) -> Rig {
    let mut rig = Rig::new(plan(config(defects)));
    rig.accept_up_to(2);
    let page = rig.open(A);
    rig.world.disk.fail("create", "", 100, DiskError::NoSpace);
    rig.commit(A, page.pass, &[1], &[2]);
    rig.world.disk.relieve();
    rig
}

#[test]
fn a_commit_whose_requeue_goes_to_memory_keeps_staging() {
    let mut rig = teardown_race(&[]);
    assert_eq!(rig.count("edge.commit_aborted"), 1);
    assert_eq!(rig.staging(), [1, 2]);
    let page = rig.open(B);
    assert_eq!(rig.count("edge.staging_resumed"), 1);
    let (pass, ids) = rig.rest_of(B, page);
    assert_eq!(ids, [1, 2]);
    assert_eq!(rig.commit(B, pass, &[1, 2], &[]), Some(Ended::Committed));
    rig.assert_unbroken();
}

/// P02: a drain while the active log is missing and a record is only in memory.
fn ghost_window(defects: &[&str]) -> Rig {
    let mut rig = Rig::new(plan(config(defects)));
    rig.world.disk.fail("create", "", 2, DiskError::NoSpace);
    rig.ingest(1);
    rig.open(A);
    rig
}

/// P03: a late commit meets the staging of another pass.
fn interleaved_lifecycle(defects: &[&str]) -> Rig {
    let mut rig = Rig::new(plan(config(defects)));
    rig.ingest(1);
    let late = rig.open(A);
    rig.wait(Duration::from_secs(2)).unwrap();
    let taken_over = rig.open(B);
    rig.commit(B, taken_over.pass, &[1], &[]);
    rig.ingest(2);
    rig.open(B);
    let answer = rig.commit(A, late.pass, &[1], &[]);
    if defects.is_empty() {
        assert_eq!(answer, Some(Ended::Stale));
        assert_eq!(rig.count("edge.gate_taken_over"), 1);
    }
    rig
}

/// An aborted commit leaves staging behind; then new records arrive, and a second drain starts.
fn staging_clobbered(defects: &[&str]) -> Rig {
    let mut rig = Rig::new(plan(config(defects)));
    rig.ingest(1);
    let page = rig.open(A);
    rig.world.disk.fail("append", "active.log", 1, DiskError::Io);
    rig.commit(A, page.pass, &[], &[1]);
    rig.world.disk.relieve();
    rig.kill();
    rig.boot().unwrap();
    rig.ingest(2);
    rig.open(A);
    rig
}

#[test]
fn each_directed_schedule_is_harmless_in_the_correct_build() {
    for schedule in [teardown_race, ghost_window, interleaved_lifecycle, staging_clobbered] {
        schedule(&[]).assert_unbroken();
    }
}

#[cfg(feature = "planted")]
#[test]
fn each_planted_defect_breaks_its_invariant_in_its_directed_schedule() {
    type Schedule = fn(&[&str]) -> Rig;
    let table: [(&str, Schedule, &str); 4] = [
        ("P01", teardown_race, "E3: record 2 was only in edge-0/staging"),
        ("P02", ghost_window, "E1: record 1 is in no place"),
        ("P03", interleaved_lifecycle, "E3: record 2 was only in edge-0/staging"),
        ("P04", staging_clobbered, "E1: record 1 is in no place after edge-0/active was renamed over"),
    ];
    for (defect, schedule, expected) in table {
        let broken = schedule(&[defect]).broken().unwrap_or_default();
        assert!(broken.starts_with(expected), "{defect}: {broken:?}");
    }
}

#[cfg(not(feature = "planted"))]
#[test]
fn a_build_without_defects_says_so() {
    let wanted = BTreeSet::from(["P03".to_owned()]);
    assert!(Planted::among(&wanted).unwrap_err().0.contains("feature `planted`"));
    assert!(Planted::among(&BTreeSet::from(["P99".to_owned()])).is_ok());
}

#[test]
fn a_sealed_active_log_and_a_staging_that_stays_do_not_block_each_other() {
    let mut rig = rig();
    rig.ingest(1);
    let page = rig.open(A);
    rig.ingest(2);
    rig.world.disk.fail("sync", "active.log", 1, DiskError::Io);
    rig.ingest(3);
    assert_eq!(rig.commit(A, page.pass, &[1], &[]), Some(Ended::Aborted), "the writer is not healthy");
    let page = rig.open(A);
    let (pass, ids) = rig.rest_of(A, page);
    assert_eq!(ids, [1, 2, 3]);
    assert_eq!(rig.commit(A, pass, &[1, 2, 3], &[]), Some(Ended::Committed));
    assert!(rig.world.disk.paths().is_empty());
    rig.assert_unbroken();
}

#[test]
fn a_drain_goes_on_without_space_and_loses_nothing_if_the_disk_refuses_it() {
    let without_space = ["rename", "create", "append", "sync"].map(|call| (call, DiskError::NoSpace));
    let refused = ["create", "append", "sync"].map(|call| (call, DiskError::Io));
    for (call, error) in without_space.into_iter().chain(refused) {
        let mut rig = rig();
        rig.ingest(1);
        rig.world.disk.fail("append", "active.log", 1, DiskError::Io);
        rig.ingest(2);
        rig.world.disk.fail(call, "staging", 1, error);
        if error == DiskError::Io {
            assert_eq!((rig.try_open(A), rig.count("edge.drain_refused")), (None, 1), "{call}");
        }
        let page = rig.open(B);
        let (_, ids) = rig.rest_of(B, page);
        assert_eq!(ids, [1, 2], "{call}: {error}");
        rig.assert_unbroken();
    }
}

#[test]
fn names_that_cannot_be_synced_after_a_rename_halt_the_buffer() {
    let mut rig = rig();
    rig.ingest(1);
    rig.world.disk.fail("sync_dir", "", 1, DiskError::Io);
    let halt = rig.send(A, RequestMessage { id: 1, reply_to: addr(A), question: Drain::Open }).unwrap_err().reason;
    assert!(halt.contains("what is durable is unknown"), "{halt}");
    rig.boot().unwrap();
    assert_eq!(rig.staging(), [1]);
    rig.assert_unbroken();
}

#[test]
fn backpressure_begins_at_a_segment_that_cannot_be_spilled_and_ends_with_a_drain() {
    let mut rig = Rig::new(plan(Config { segment_bytes: 45, ..config(&[]) }));
    rig.world.disk.fail("create", "backlog", 100, DiskError::Io);
    rig.ingest(1);
    rig.ingest(2);
    assert_eq!(rig.ingest(3), None);
    assert_eq!(rig.count("edge.full"), 1);
    rig.open(A);
    assert_eq!(rig.ingest(3), Some(Ingested::Accepted));
}

#[test]
fn too_long_a_record_is_refused_for_good() {
    let mut rig = rig();
    let record = Record { id: 1, taken_at: contract::Wall::default(), payload: vec![0; 65].into() };
    assert_eq!(rig.ask(CLIENT, 1, Ingest(record)), Some(Ingested::TooLong));
    assert!(rig.world.disk.paths().is_empty());
}

#[test]
fn strangers_get_no_page_and_commit_nothing() {
    let mut rig = rig();
    rig.ingest(1);
    let page = rig.open(A);
    let stranger = PassId { epoch: page.pass.epoch ^ 1, number: page.pass.number };
    assert_eq!(rig.turn(B, page.pass, 0), None);
    assert_eq!(rig.turn(A, stranger, 0), None);
    assert_eq!(rig.commit(A, stranger, &[1], &[]), Some(Ended::Stale));
    assert_eq!(rig.staging(), [1]);
    assert_eq!(rig.count("edge.stale_page"), 2);
    let past = rig.turn(A, page.pass, u64::MAX).unwrap();
    assert!(past.records.is_empty() && past.next.is_none());
    assert_eq!((rig.try_open(B), rig.count("edge.gate_busy")), (None, 1));
}

#[test]
fn a_torn_tail_is_repaired_and_rot_is_kept_aside() {
    let mut rig = rig();
    rig.accept_up_to(3);
    let file = rig.world.disk.file("active.log");
    rig.world.disk.change(&file, |bytes| bytes.extend([1, 2, 3]));
    rig.kill();
    rig.boot().unwrap();
    assert_eq!((rig.staging(), rig.count("edge.tail_repaired"), rig.count("edge.rot")), (vec![1, 2, 3], 1, 0));

    let mut rig = self::rig();
    rig.accept_up_to(3);
    let file = rig.world.disk.file("active.log");
    rig.world.disk.change(&file, |bytes| bytes[20] ^= 1);
    rig.kill();
    rig.boot().unwrap();
    assert_eq!(rig.count("edge.rot"), 1);
    assert_eq!(rig.staging(), [2, 3], "what can be read is kept");
    assert_eq!(rig.world.disk.logs(), ["active.log", "staging.log"]);
    assert_eq!(rig.world.disk.paths()[0], format!("{file}-damaged"));
    assert!(rig.broken().is_some(), "and the loss of record 1 is stated, not hidden");
}

#[test]
fn damage_to_the_only_batch_of_a_file_is_not_taken_for_a_torn_tail() {
    let mut rig = rig();
    rig.ingest(1);
    let file = rig.world.disk.file("active.log");
    rig.world.disk.change(&file, |bytes| bytes[20] ^= 1);
    rig.kill();
    rig.boot().unwrap();
    assert_eq!((rig.count("edge.rot"), rig.count("edge.tail_repaired")), (1, 0));
    assert_eq!(rig.world.disk.paths(), [format!("{file}-damaged")]);
}

/// Runs into every kind of failure; returns early once the process is cut off.
fn life(rig: &mut Rig, told: &mut BTreeSet<u64>) {
    let accept = |rig: &mut Rig, id: u64, told: &mut BTreeSet<u64>| {
        if rig.is_up() && rig.ingest(id) == Some(Ingested::Accepted) {
            told.insert(id);
        }
    };
    for id in 1..=2 {
        accept(rig, id, told);
    }
    rig.world.disk.fail("sync", "active.log", 1, DiskError::Io);
    rig.world.disk.fail("create", "quarantine.log", 1, DiskError::NoSpace);
    for id in 3..=5 {
        accept(rig, id, told);
    }
    if !rig.is_up() {
        return;
    }
    let Some(page) = rig.try_open(A) else { return };
    rig.world.disk.fail("append", "active.log", 1, DiskError::NoSpace);
    rig.commit(A, page.pass, &[1, 2], &[3, 4, 5]);
    if !rig.is_up() {
        return;
    }
    accept(rig, 6, told);
    let Some(page) = (if rig.is_up() { rig.try_open(B) } else { None }) else { return };
    rig.commit(B, page.pass, &[], &[1, 2, 3, 4, 5, 6]);
}

/// Checks that after a boot every record that a client saw accepted is in staging or at the primary.
fn check_after_crash(rig: &mut Rig, told: &BTreeSet<u64>, at: &str) {
    rig.world.disk.relieve();
    rig.boot().unwrap();
    let held: BTreeSet<u64> = rig.staging().into_iter().chain(rig.custody().at("primary-0/ledger")).collect();
    assert!(told.is_subset(&held), "{at}: told {told:?}, held {held:?}");
}

#[test]
fn a_crash_at_every_effect_and_at_every_effect_of_the_recovery_loses_nothing() {
    let mut whole = rig();
    life(&mut whole, &mut BTreeSet::new());
    whole.assert_unbroken();
    let effects = (whole.world.disk.calls.len() + whole.world.facts.len()) as u32 + 20;
    let mut points = 0;
    for cut in 0..effects {
        for power in [false, true] {
            for second in [None, Some(cut % 7), Some(7 + cut % 5)] {
                let mut rig = rig();
                let mut told = BTreeSet::new();
                rig.world.disk.fuel = Some(cut);
                life(&mut rig, &mut told);
                if power {
                    rig.power_loss();
                } else {
                    rig.kill();
                }
                rig.world.disk.relieve();
                if let Some(fuel) = second {
                    let _ = rig.boot_with_fuel(fuel);
                    if power { rig.power_loss() } else { rig.kill() }
                }
                check_after_crash(&mut rig, &told, &format!("cut {cut}, power {power}, second {second:?}"));
                points += 1;
            }
        }
    }
    assert!(points > 300, "{points} crash points");
}

#[test]
fn random_lives_with_random_errors_and_crashes_break_no_invariant() {
    for seed in 1..400_u64 {
        let mut rig = rig();
        let mut told = BTreeSet::new();
        let mut random = seed;
        let mut below = |bound: u64| {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (random >> 33) % bound
        };
        let mut pass: Option<(u32, PassId, Vec<u64>)> = None;
        for step in 0..60 {
            if !rig.is_up() && rig.boot().is_err() {
                rig.world.disk.relieve();
                rig.boot().unwrap();
            }
            match below(12) {
                0..4 => {
                    let id = 1 + below(20);
                    if rig.ingest(id) == Some(Ingested::Accepted) {
                        told.insert(id);
                    }
                }
                4..7 => {
                    let worker = 1 + below(2) as u32;
                    if let Some(page) = rig.try_open(worker) {
                        let ids = page.records.iter().map(|record| record.id).collect();
                        pass = Some((worker, page.pass, ids));
                    }
                }
                7..9 => {
                    if let Some((worker, id, ids)) = pass.clone() {
                        let (delivered, failed): (Vec<u64>, Vec<u64>) = ids.iter().partition(|_| below(2) == 0);
                        rig.commit(worker, id, &delivered, &failed);
                    }
                }
                9 => {
                    let call = ["create", "append", "sync", "rename", "unlink", "sync_dir", "truncate", "read"]
                        [below(8) as usize];
                    let error = [DiskError::NoSpace, DiskError::Io][below(2) as usize];
                    rig.world.disk.fail(call, "", 1 + below(3) as u32, error);
                }
                10 => rig.wait(Duration::from_millis(400)).unwrap(),
                _ => {
                    if below(2) == 0 {
                        rig.kill();
                    } else {
                        rig.power_loss();
                    }
                }
            }
            assert_eq!(rig.broken(), None, "seed {seed}, step {step}");
        }
        rig.power_loss();
        check_after_crash(&mut rig, &told, &format!("seed {seed}"));
        rig.assert_unbroken();
    }
}
