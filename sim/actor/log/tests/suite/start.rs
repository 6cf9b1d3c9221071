//! Tests each row of the recovery table in the crate documentation, in order.

use contract::{Disk, DiskError};
use local_kit::FakeDisk;
use log::{Failure, Log, Names, Segment};

const LOG: &str = "bank.log";
/// File sizes that hold one entry, and all of them.
const SHORT: u64 = 600;
const LONG: u64 = 1 << 20;
/// The size of an entry's record.
const RECORD: usize = 16 + 5 + 600;

fn entry(number: u64) -> Vec<u8> {
    vec![number as u8; 600]
}

/// Opens the log and checks the entries that it passes on.
fn open(file_bytes: u64, disk: &mut FakeDisk) -> Result<Log<Vec<u8>>, Failure> {
    disk.process_crash();
    let mut next = 1;
    let log = Log::recover((LOG, file_bytes), 7 << 32, &mut Disk::new(disk), |number, found| {
        assert_eq!((number, found), (next, entry(next)), "entries come in order");
        next += 1;
    })?;
    assert_eq!(log.next(), next, "all entries are handed over");
    Ok(log)
}

/// A disk with a log of five entries.
fn five(file_bytes: u64) -> FakeDisk {
    let mut disk = FakeDisk::default();
    let mut log = open(file_bytes, &mut disk).unwrap();
    for number in 1..=5 {
        append(&mut log, number, &mut disk).unwrap();
    }
    disk
}

fn append(log: &mut Log<Vec<u8>>, number: u64, disk: &mut FakeDisk) -> Result<(), Failure> {
    log.append_all(&[entry(number)], &mut Disk::new(disk)).map(|given| assert_eq!(given, number))
}

/// The outcome of recovery.
#[derive(Debug, PartialEq, Eq)]
enum Start {
    /// The number of entries kept and of bytes cut off.
    Kept(u64, u64),
    /// The number of the first missing entry.
    Damaged(u64),
    /// The file is intact, but does not decode.
    OtherVersion,
    /// The disk could not be read.
    Refused,
}

fn start(disk: &mut FakeDisk) -> Start {
    let before = disk.clone();
    match open(LONG, disk) {
        Ok(log) => Start::Kept(log.next() - 1, log.torn()),
        Err(failure) => {
            assert_eq!(disk.paths(), before.paths(), "nothing is changed");
            match failure {
                Failure::Damaged { entry, .. } => Start::Damaged(entry),
                Failure::OtherVersion { .. } => Start::OtherVersion,
                Failure::Refused(_) => Start::Refused,
                other => panic!("{other}"),
            }
        }
    }
}

/// The name of a row, a disk in that state, and the expected outcome.
type Row = (&'static str, fn() -> FakeDisk, Start);

#[test]
fn each_row_of_the_table() {
    let rows: [Row; 18] = [
        ("no file", FakeDisk::default, Start::Kept(0, 0)),
        ("a draft", a_draft, Start::Kept(0, 0)),
        ("a file that later ones replace", a_replaced_file, Start::Kept(6, 0)),
        ("whole records to the end", || five(LONG), Start::Kept(5, 0)),
        ("bytes behind the last record", || changed(LONG, |bytes| bytes.extend([0; 700])), Start::Kept(5, 700)),
        ("half a record", || changed(LONG, |bytes| bytes.truncate(5 * RECORD - 9)), Start::Kept(4, RECORD as u64 - 9)),
        ("rot in the last record", || a_rotten_end(false), Start::Kept(4, RECORD as u64)),
        ("rot in the last record, behind a seal", || a_rotten_end(true), Start::Damaged(5)),
        ("a record behind a gap", || changed(LONG, |bytes| bytes[RECORD + 99] ^= 1), Start::Damaged(2)),
        ("an unreadable sector at the end", an_unreadable_end, Start::Damaged(5)),
        ("another version's record", another_version, Start::OtherVersion),
        ("an older file that ends early", an_older_file_that_ends_early, Start::Damaged(2)),
        ("a lost file", a_lost_file, Start::Damaged(1)),
        ("readings that differ", readings_that_differ, Start::Kept(5, 0)),
        ("many readings that differ", || from_changing_places(20), Start::Kept(5, 0)),
        ("readings that never agree", || from_changing_places(1_000), Start::Refused),
        ("calls that fail now and then", a_restless_disk, Start::Kept(5, 0)),
        ("nothing can be read", a_dead_disk, Start::Refused),
    ];
    for (row, found, expected) in rows {
        let mut disk = found();
        assert_eq!(start(&mut disk), expected, "{row}");
        let Start::Kept(kept, _) = expected else { continue };
        let mut log = open(LONG, &mut disk).unwrap();
        append(&mut log, kept + 1, &mut disk).unwrap();
        assert_eq!(disk.logs(), [LOG], "{row}: one file is left");
        disk.power_loss();
        assert_eq!(start(&mut disk), Start::Kept(kept + 1, 0), "{row}: and it goes on");
    }
}

/// `guarded` says whether the log was told to protect its last entry.
fn a_rotten_end(guarded: bool) -> FakeDisk {
    let mut disk = FakeDisk::default();
    let mut log = open(LONG, &mut disk).unwrap();
    for number in 1..=5 {
        append(&mut log, number, &mut disk).unwrap();
    }
    if guarded {
        log.guard(&mut Disk::new(&mut disk));
    }
    let path = disk.file(LOG);
    disk.change(&path, |bytes| bytes[5 * RECORD - 9] ^= 1);
    disk
}

fn a_draft() -> FakeDisk {
    let mut disk = FakeDisk::default();
    let mut log = open(LONG, &mut disk).unwrap();
    disk.fail("sync", "bank.log-new", 1, DiskError::Io);
    disk.fail("unlink", "", 1, DiskError::Io);
    assert_eq!(append(&mut log, 1, &mut disk), Err(Failure::Refused(DiskError::Io)));
    assert_eq!(disk.paths(), ["bank.log-new"]);
    disk
}

fn a_replaced_file() -> FakeDisk {
    let mut disk = five(LONG);
    disk.fail("unlink", "", 99, DiskError::Io);
    let mut log = open(LONG, &mut disk).unwrap();
    append(&mut log, 6, &mut disk).unwrap();
    assert_eq!(disk.logs(), [LOG; 2]);
    disk.relieve();
    disk
}

/// A log of one file that was changed at rest.
fn changed(file_bytes: u64, change: impl FnOnce(&mut Vec<u8>)) -> FakeDisk {
    let mut disk = five(file_bytes);
    let file = disk.file(LOG);
    disk.change(&file, change);
    disk
}

fn an_unreadable_end() -> FakeDisk {
    let mut disk = five(LONG);
    let file = disk.file(LOG);
    disk.spoil(&file, 5 * RECORD - 9..5 * RECORD);
    disk
}

fn another_version() -> FakeDisk {
    let mut disk = FakeDisk::default();
    let name = Names::new(7 << 32).next(LOG);
    let file = Segment::create(name, &mut Disk::new(&mut disk), |draft| {
        draft.add(&[entry(1)])?;
        draft.add(&[u64::MAX])
    });
    file.unwrap();
    disk
}

fn an_older_file_that_ends_early() -> FakeDisk {
    let mut disk = five(SHORT);
    assert_eq!(disk.logs(), [LOG; 5]);
    let second = disk.paths()[1].to_owned();
    disk.change(&second, |bytes| bytes.truncate(RECORD - 1));
    disk
}

fn a_lost_file() -> FakeDisk {
    let mut disk = five(SHORT);
    let first = disk.paths()[0].to_owned();
    contract::disk::Storage::unlink(&mut disk, &first).unwrap();
    disk
}

/// Each of the first reads returns the file's bytes in the wrong places.
fn readings_that_differ() -> FakeDisk {
    let mut disk = five(LONG);
    let file = disk.file(LOG);
    let mut wrong = disk.bytes(&file).to_vec();
    wrong.rotate_left(RECORD);
    for _ in 0..7 {
        disk.misread(&file, wrong.clone());
    }
    disk
}

/// So many reads return the bytes of one of two wrong places, in turn.
fn from_changing_places(reads: usize) -> FakeDisk {
    let mut disk = five(LONG);
    let file = disk.file(LOG);
    for read in 0..reads {
        disk.misread(&file, vec![read as u8 % 2; 5 * RECORD]);
    }
    disk
}

fn a_restless_disk() -> FakeDisk {
    let mut disk = five(LONG);
    disk.fail("open", "", 5, DiskError::Io);
    disk.fail("read", "", 5, DiskError::Io);
    disk
}

fn a_dead_disk() -> FakeDisk {
    let mut disk = five(LONG);
    disk.fail("read", "", 999, DiskError::Io);
    disk
}
