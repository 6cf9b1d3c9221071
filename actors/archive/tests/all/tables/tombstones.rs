//! The tombstones beside a set, and after a crash at every call to the disk.

use archive::testing::crash_points::tombstones::{Model, Op, TombstoneFiles};
use archive::tombstones::{Config, Epochs, PlainEpochs, Tombstones};
use contract::file_protocol::Event;
use contract::{Disk, DiskError, FileProtocol};
use kit::disk::FakeDisk;
use log::Failure;
use proptest::prelude::{any, proptest};
use std::assert_matches;
use std::collections::BTreeSet;

const CONFIG: Config = Config { log: "tombstones", file_bytes: 4_096, spare_entries: 8 };

fn open(disk: &mut FakeDisk) -> Tombstones<PlainEpochs> {
    Tombstones::open(CONFIG, 1, PlainEpochs::new(100), &mut Disk::new(disk)).unwrap()
}

proptest! {
    #![proptest_config(proptest::test_runner::Config::with_cases(64))]

    #[test]
    fn the_bits_answer_as_a_set_does(
        hidden in proptest::collection::vec((0_u64..100_000, 1_u64..200), 1..40),
        asked in proptest::collection::vec((0_u64..100_200, 0_u64..300), 100),
        restart in any::<u8>(),
    ) {
        let mut disk = FakeDisk::default();
        let (mut tombstones, mut set) = (open(&mut disk), BTreeSet::new());
        for (index, (first, count)) in hidden.into_iter().enumerate() {
            tombstones.hide(first..first + count, &mut Disk::new(&mut disk)).unwrap();
            set.extend(first..first + count);
            if index == usize::from(restart % 40) {
                disk.power_loss();
                tombstones = open(&mut disk);
            }
        }
        assert!((0..100_200).all(|record| tombstones.is_hidden(record) == set.contains(&record)));
        for (first, count) in asked {
            let any = set.range(first..first + count).next().is_some();
            assert_eq!(tombstones.any(first..first + count), any, "{first} and {count}");
        }
    }
}

#[test]
fn checkpoints_keep_the_log_short() {
    let mut disk = FakeDisk::default();
    let mut tombstones = open(&mut disk);
    for record in 0..2_000 {
        let scattered = record * 7_919 % 100_000;
        tombstones.hide(scattered..scattered + 1, &mut Disk::new(&mut disk)).unwrap();
        // Four pages, and the spare entries; and as many again while a checkpoint is made.
        assert!(tombstones.log_entries() <= 2 * (2 * 4 + 8), "{} entries", tombstones.log_entries());
    }
    disk.power_loss();
    let tombstones = open(&mut disk);
    assert!((0..2_000).all(|record| tombstones.is_hidden(record * 7_919 % 100_000)));
}

#[test]
fn a_checkpoint_of_many_pages_takes_several_calls() {
    let mut disk = FakeDisk::default();
    let mut tombstones = open(&mut disk);
    let far_apart = || (0..200).map(|page| page * 32_768 + page);
    tombstones.hide(far_apart(), &mut Disk::new(&mut disk)).unwrap();
    let calls = (1..).find(|_| tombstones.checkpoint(&mut Disk::new(&mut disk)).unwrap());
    assert_eq!(calls, Some(5), "64 pages each, and the cut");
    assert_eq!(tombstones.log_entries(), 200);
    disk.power_loss();
    let tombstones = open(&mut disk);
    assert!(far_apart().all(|record| tombstones.is_hidden(record)));
}

#[test]
fn a_deletion_that_the_disk_refuses_hides_nothing() {
    let mut disk = FakeDisk::default();
    let mut tombstones = open(&mut disk);
    disk.fail("append", "tombstones", 1, DiskError::NoSpace);
    let refused = tombstones.hide(5..6, &mut Disk::new(&mut disk));
    assert_eq!(refused, Err(Failure::Refused(DiskError::NoSpace)));
    assert!(!tombstones.is_hidden(5));
    tombstones.hide(5..6, &mut Disk::new(&mut disk)).unwrap();
    assert!(tombstones.is_hidden(5));
}

#[test]
fn a_log_with_a_rotten_deletion_is_refused() {
    let mut disk = FakeDisk::default();
    let mut tombstones = open(&mut disk);
    for record in [5, 500] {
        tombstones.hide(record..record + 1, &mut Disk::new(&mut disk)).unwrap();
    }
    let file = disk.file("tombstones");
    disk.change(&file, |bytes| bytes[10] ^= 1);
    disk.process_crash();
    let opened = Tombstones::open(CONFIG, 1, PlainEpochs::new(100), &mut Disk::new(&mut disk));
    assert_matches!(opened, Err(Failure::Damaged { .. }), "a deletion that is not known would be served");
}

#[test]
fn too_many_words_are_refused_before_anything_is_written() {
    let mut disk = FakeDisk::default();
    let mut tombstones = Tombstones::open(CONFIG, 1, PlainEpochs::new(1 << 16), &mut Disk::new(&mut disk)).unwrap();
    assert_eq!(tombstones.hide(0..u64::MAX, &mut Disk::new(&mut disk)), Err(Failure::TooLong));
    assert!(!tombstones.is_hidden(0));
    tombstones.hide(0..32_768 * 64, &mut Disk::new(&mut disk)).unwrap();
    assert!(tombstones.epochs().is_hidden(32_768 * 64 - 1) && !tombstones.epochs().is_hidden(32_768 * 64));
}

/// Crashes after each call to the disk, in each sequence of three operations, with and without a power loss.
#[test]
fn a_deletion_survives_a_crash_at_any_call() {
    let mut crashes = 0;
    let operations = |step| TombstoneFiles.operations(step);
    for first in operations(0) {
        for second in operations(1) {
            for third in operations(2) {
                let sequence = [first.clone(), second.clone(), third];
                for power in [false, true] {
                    let mut fuel = 0;
                    while !crash_after(&sequence, fuel, power) {
                        fuel += 1;
                    }
                    crashes += fuel;
                }
            }
        }
    }
    assert!(crashes > 500, "{crashes}");
}

/// Runs the operations until the disk has answered `fuel` calls. Returns whether all of them were finished before.
fn crash_after(sequence: &[Op], fuel: u32, power: bool) -> bool {
    let (mut disk, mut model) = (FakeDisk::default(), Model::default());
    let (mut running, found) = TombstoneFiles.recover(&mut Disk::new(&mut disk)).unwrap();
    judge(&mut model, Event::Found(&found));
    disk.fuel = Some(fuel);
    let mut finished = true;
    for op in sequence {
        let answer = TombstoneFiles.apply(&mut running, op, &mut Disk::new(&mut disk)).unwrap();
        if disk.fuel == Some(0) {
            // The process died before it could answer, unless this was the operation's last call.
            judge(&mut model, Event::Cut(op));
            finished = false;
            break;
        }
        judge(&mut model, Event::Acknowledged(op, &answer));
    }
    if power {
        disk.power_loss();
    } else {
        disk.process_crash();
    }
    let (_, found) = TombstoneFiles.recover(&mut Disk::new(&mut disk)).unwrap();
    judge(&mut model, Event::Found(&found));
    finished
}

fn judge(model: &mut Model, event: Event<'_, TombstoneFiles>) {
    TombstoneFiles.judge(model, event).unwrap();
}
