//! Recovery on a full disk, the copies of torn tails, and patches of damaged files.

use contract::Disk;
use local_kit::FakeDisk;
use log::{Failure, Log, Reserve};

const LOG: &str = "bank.log";

fn reopen(disk: &mut FakeDisk) -> Result<(Log<u64>, Vec<u64>), Failure> {
    disk.process_crash();
    let mut entries = Vec::new();
    let log = Log::reopen((LOG, 100), 7 << 32, &mut Disk::new(disk), |_, entry| entries.push(entry))?;
    Ok((log, entries))
}

/// A disk with the entries from 1 to `last`, three in a file.
fn written(last: u64) -> FakeDisk {
    let mut disk = FakeDisk::default();
    let (mut log, _) = reopen(&mut disk).unwrap();
    for entry in 1..=last {
        log.append_all(&[entry], &mut Disk::new(&mut disk)).unwrap();
        log.guard(&mut Disk::new(&mut disk));
    }
    disk
}

#[test]
fn the_reserve_is_an_eighth_of_a_small_disk_and_64_mib_of_a_large_one() {
    let mut disk = FakeDisk::default();
    assert_eq!(Reserve::room(&mut Disk::new(&mut disk)), u64::MAX);
    for (capacity, room) in [(0, 0), (800, 700), (1 << 30, 960 << 20)] {
        disk.set_capacity(capacity);
        assert_eq!(Reserve::room(&mut Disk::new(&mut disk)), room);
    }
}

#[test]
fn a_guarded_log_opens_and_frees_space_without_a_free_byte() {
    let mut disk = written(5);
    disk.set_capacity(disk.used());
    for _ in 0..3 {
        assert_eq!(reopen(&mut disk).unwrap().1, [1, 2, 3, 4, 5]);
        assert_eq!(disk.paths().len(), 3, "restarts leave no further files");
        disk.power_loss();
    }
    let (mut log, _) = reopen(&mut disk).unwrap();
    assert_eq!((log.oldest_file(), log.bytes()), (Some(1..4), disk.used()));
    log.cut_before(4, &mut Disk::new(&mut disk)).unwrap();
    log.append_all(&[6], &mut Disk::new(&mut disk)).unwrap();
    assert_eq!(reopen(&mut disk).unwrap().1, [4, 5, 6]);
}

#[test]
fn the_last_eight_torn_tails_are_kept() {
    let mut disk = written(1);
    for turn in 1..=10 {
        let file = disk.file(LOG);
        disk.change(&file, |bytes| bytes.extend([turn; 9]));
        assert_eq!(reopen(&mut disk).unwrap().1, [1]);
        assert_eq!(disk.paths().len(), 1 + usize::from(turn.min(8)));
        assert_eq!(disk.bytes(&format!("{file}-cut")), [turn; 9]);
    }
}

#[test]
fn a_flipped_bit_is_never_dropped_silently_and_a_patch_costs_only_its_entry() {
    let whole = written(5);
    for file in whole.paths() {
        for at in 0..whole.bytes(file).len() {
            let mut disk = whole.clone();
            disk.change(file, |bytes| bytes[at] ^= 1);
            let mut expected = [1, 2, 3, 4, 5];
            if let Err(Failure::Damaged { entry, .. }) = reopen(&mut disk) {
                let damaged = disk.bytes(file).to_vec();
                log::patch(LOG, &0_u64, &mut Disk::new(&mut disk)).unwrap();
                disk.power_loss();
                assert_eq!(disk.bytes(&format!("{file}-damaged")), damaged);
                expected[entry as usize - 1] = 0;
            }
            assert_eq!(reopen(&mut disk).unwrap().1, expected, "{file}, byte {at}");
        }
    }
}
