//! Tests of a single file: its layout, its health, and the effect of a seal.

use contract::{Disk, DiskError};
use local_kit::FakeDisk;
use log::{Failure, Names, Segment};

const LOG: &str = "bank.log";

fn create(disk: &mut FakeDisk) -> Segment {
    let name = Names::new(0x1234_5678 << 32).next(LOG);
    Segment::create(name, &mut Disk::new(disk), |draft| draft.add(&[7_u8])).unwrap()
}

fn append(segment: &mut Segment, entry: u8, disk: &mut FakeDisk) -> Result<(), Failure> {
    segment.append(&[entry], &mut Disk::new(disk))
}

/// The entries, and the number of the first missing one.
fn read(disk: &mut FakeDisk) -> (Vec<u8>, Option<u64>) {
    let name = Names::new(0).find(LOG, &mut Disk::new(disk)).unwrap()[0];
    let (_, contents) = Segment::open(name, &mut Disk::new(disk)).unwrap();
    let lost = contents.lost;
    (contents.into_entries().collect(), lost)
}

#[test]
fn the_layout_is_pinned() {
    let mut disk = FakeDisk::default();
    let mut segment = create(&mut disk);
    append(&mut segment, 8, &mut disk).unwrap();
    assert_eq!(disk.paths(), ["bank.log-1-0-1-1-12345678"]);
    let hex: String = disk.bytes(disk.paths()[0]).iter().map(|byte| format!("{byte:02x}")).collect();
    let first = concat!("03000000", "64f089da8392dd1e", "195a03d5", "01", "01", "07");
    let second = concat!("03000000", "8126eaf905390ff2", "b790a4cd", "02", "01", "08");
    assert_eq!(hex, [first, second].concat());
}

#[test]
fn a_new_file_is_synced_before_it_has_its_name_and_an_append_is_one_write_and_one_sync() {
    let mut disk = FakeDisk::default();
    let mut segment = create(&mut disk);
    let made = ["create bank.log-new", "append bank.log-new", "sync bank.log-new", "rename bank.log", "sync_dir ."];
    assert_eq!(disk.calls, made);
    append(&mut segment, 8, &mut disk).unwrap();
    assert_eq!(disk.calls[made.len()..], ["append bank.log", "sync bank.log"]);
}

#[test]
fn a_refused_append_is_cut_back_and_a_failed_sync_seals_the_file() {
    let mut disk = FakeDisk::default();
    let mut segment = create(&mut disk);
    disk.fail("append", "", 1, DiskError::NoSpace);
    assert_eq!(append(&mut segment, 8, &mut disk), Err(Failure::Refused(DiskError::NoSpace)));
    assert!(!segment.is_sound());
    append(&mut segment, 9, &mut disk).unwrap();
    assert_eq!(read(&mut disk), (vec![7, 9], None));
    disk.fail("sync", "", 1, DiskError::Io);
    assert_eq!(append(&mut segment, 10, &mut disk), Err(Failure::Unknown(DiskError::Io)));
    assert_eq!(append(&mut segment, 11, &mut disk), Err(Failure::Refused(DiskError::Io)));
}

#[test]
fn behind_a_seal_rot_in_the_last_record_is_no_torn_append() {
    for (sealed, lost) in [(false, None), (true, Some(2))] {
        let mut disk = FakeDisk::default();
        let mut segment = create(&mut disk);
        append(&mut segment, 8, &mut disk).unwrap();
        let end = segment.len() as usize;
        if sealed {
            segment.append_apart::<u8>(512, &[], &mut Disk::new(&mut disk)).unwrap();
        }
        let path = disk.file(LOG);
        disk.change(&path, |bytes| bytes[end - 1] ^= 1);
        assert_eq!(read(&mut disk), (vec![7], lost));
    }
}

#[test]
fn the_bytes_of_another_file_are_no_records_here() {
    let mut disk = FakeDisk::default();
    let mut names = Names::new(0x1234_5678 << 32);
    let mut paths = Vec::new();
    for log in ["a", "b"] {
        let name = names.next(log);
        Segment::create(name, &mut Disk::new(&mut disk), |draft| draft.add(&[7_u8])).unwrap();
        paths.push(name);
    }
    let foreign = disk.bytes(&paths[1].to_string()).to_vec();
    disk.change(&paths[0].to_string(), |bytes| *bytes = foreign);
    let (_, contents) = Segment::open::<u8>(paths[0], &mut Disk::new(&mut disk)).unwrap();
    assert!(contents.groups.is_empty());
}

#[test]
fn a_stale_read_from_before_a_patch_is_corrected_by_the_next_read() {
    let mut disk = FakeDisk::default();
    let name = Names::new(0).next("patched.log");
    let write = |first: &str, disk: &mut FakeDisk| {
        let entries = [first, "second", "third"];
        Segment::create(name, &mut Disk::new(disk), |draft| entries.iter().try_for_each(|it| draft.add(&[it])))
            .unwrap();
    };
    write("lost", &mut disk);
    let mut stale = disk.bytes(&name.to_string()).to_vec();
    stale[0] ^= 1;
    write("", &mut disk);
    disk.misread(&name.to_string(), stale);
    let (_, contents) = Segment::open::<String>(name, &mut Disk::new(&mut disk)).unwrap();
    assert_eq!(Vec::from_iter(contents.into_entries()), ["", "second", "third"]);
}
