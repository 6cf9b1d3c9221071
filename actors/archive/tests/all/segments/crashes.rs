//! A segment is there whole or not at all, whenever the machine stops (V3).

use crate::segments::stream::{Archive, builder, dictionary, narrow, stream};
use archive::planted::Planted;
use archive::segment::{Builder, Folder, Message, Segment, SegmentError, SegmentId};
use contract::disk::Storage;
use contract::{Disk, DiskError, Open};
use kit::FakeDisk;
use std::assert_matches;

/// Opens the archive after a crash. Every segment in it must be complete.
fn recover(disk: &mut FakeDisk) -> Result<Vec<SegmentId>, String> {
    let disk = &mut Disk::new(disk);
    let (store, segments) = Folder::open("archive", Planted::default(), disk).map_err(|error| error.to_string())?;
    for id in &segments {
        let verified = Segment::open(&store, *id, disk).and_then(|mut segment| segment.verify(disk));
        verified.map_err(|error| format!("V3: {error}"))?;
    }
    Ok(segments)
}

/// Stops the machine after each disk call of a write.
fn crash_everywhere(planted: Planted) -> Result<(), String> {
    let sealed = builder(narrow(), &stream().messages).seal(Some(&dictionary())).unwrap();
    for calls in 0.. {
        let mut disk = FakeDisk::default();
        let (store, _) = Folder::open("archive", planted, &mut Disk::new(&mut disk)).unwrap();
        disk.fuel = Some(calls);
        let written = store.write(&sealed, &mut Disk::new(&mut disk));
        for crash in [FakeDisk::process_crash, FakeDisk::power_loss] {
            let mut disk = disk.clone();
            crash(&mut disk);
            let found = recover(&mut disk)?;
            if written.is_ok() && found != written.clone().into_iter().collect::<Vec<_>>() {
                return Err(format!("V3: {written:?} was written, and {found:?} is there"));
            }
            let files = disk.paths().into_iter().filter(|path| path.contains("-segment-")).count();
            if found.is_empty() && files > 0 {
                return Err(format!("{files} files are left of no segment"));
            }
            // What was found once stays.
            disk.power_loss();
            if recover(&mut disk)? != found {
                return Err(format!("V3: {found:?} was there, and is gone"));
            }
        }
        if written.is_ok() {
            assert!(calls > 10, "a write has more calls than {calls}");
            return Ok(());
        }
    }
    unreachable!("a write ends")
}

#[test]
fn a_segment_survives_or_leaves_nothing_whatever_call_is_the_last() {
    assert_eq!(crash_everywhere(Planted::default()), Ok(()));
}

#[cfg(feature = "planted")]
#[test]
fn a_manifest_before_its_data_leaves_half_a_segment() {
    let why = crash_everywhere(Planted::just(&[archive::planted::Defect::ManifestBeforeData])).unwrap_err();
    assert!(why.starts_with("V3"), "{why}");
}

#[test]
fn a_removed_segment_is_there_whole_or_gone_for_good() {
    for calls in 0..20 {
        let mut archive = Archive::new(narrow(), &stream().messages, Planted::default());
        archive.disk.fuel = Some(calls);
        let removed = archive.store.remove(archive.id, &mut Disk::new(&mut archive.disk));
        archive.disk.process_crash();
        let found = recover(&mut archive.disk).unwrap();
        assert!(removed.is_err() || found.is_empty());
        archive.disk.power_loss();
        assert_eq!(recover(&mut archive.disk), Ok(found), "after {calls} calls");
    }
}

#[test]
fn a_write_that_failed_can_be_repeated() {
    let sealed = builder(narrow(), &stream().messages).seal(Some(&dictionary())).unwrap();
    let calls = [
        ("create", "archive-dictionary"),
        ("append", "archive-segment-0000000000001000.1.01.data"),
        ("sync", "archive-segment-0000000000001000.1.messages"),
        ("sync_dir", "."),
        ("append", "archive-segment-0000000000001000.1.new"),
        ("rename", "archive-segment-0000000000001000.1.manifest"),
    ];
    for (call, path) in calls {
        let mut disk = FakeDisk::default();
        let (store, _) = Folder::open("archive", Planted::default(), &mut Disk::new(&mut disk)).unwrap();
        disk.fail(call, path, 1, DiskError::NoSpace);
        let failed = store.write(&sealed, &mut Disk::new(&mut disk)).unwrap_err();
        assert_matches!(failed, SegmentError::Disk { error: DiskError::NoSpace, .. }, "{failed}");
        // It gives the space back.
        assert_eq!(disk.paths().into_iter().find(|path| path.contains("-segment-")), None);
        let written = store.write(&sealed, &mut Disk::new(&mut disk)).unwrap();
        disk.power_loss();
        assert_eq!(recover(&mut disk), Ok(vec![written]), "{call} {path}");
    }
}

#[test]
fn a_segment_that_was_found_stays_even_if_the_sync_of_its_name_had_failed() {
    let mut archive = Archive::new(narrow(), &stream().messages, Planted::default());
    let path = "archive-segment-0000000000001000.1.manifest";
    let manifest = archive.disk.bytes(path).to_vec();
    let mut disk = Disk::new(&mut archive.disk);
    disk.unlink(path).unwrap();
    disk.sync_dir(".").unwrap();
    let file = disk.open(path, Open::CreateNew).unwrap();
    disk.append_all(file, &manifest).unwrap();
    disk.sync(file).unwrap();
    archive.disk.fail("sync_dir", ".", 1, DiskError::Io);
    archive.disk.sync_dir(".").unwrap_err();
    archive.disk.process_crash();
    assert_eq!(recover(&mut archive.disk), Ok(vec![archive.id]));
    archive.disk.power_loss();
    assert_eq!(recover(&mut archive.disk), Ok(vec![archive.id]));
}

#[test]
fn of_two_editions_the_later_one_counts_unless_it_is_damaged() {
    let mut archive = Archive::new(narrow(), &stream().messages, Planted::default());
    let disk = &mut Disk::new(&mut archive.disk);
    let compacted = archive.segment.compact(&narrow(), |record| record % 2 == 0, disk).unwrap();
    let later = archive.store.write(&compacted, disk).unwrap();
    assert!(later > archive.id);
    let manifest = "archive-segment-0000000000001000.2.manifest";
    let (mut damaged, mut misread) = (archive.disk.clone(), archive.disk.clone());
    assert_eq!(recover(&mut archive.disk), Ok(vec![later]));
    for _ in 0..2 {
        misread.misread(manifest, vec![0; archive.disk.bytes(manifest).len()]);
    }
    assert_eq!(recover(&mut misread), Ok(vec![later]));
    damaged.change(manifest, |bytes| bytes[60] ^= 1);
    assert_eq!(recover(&mut damaged), Ok(vec![archive.id]));
}

#[test]
fn segments_are_listed_in_the_order_of_the_stream_and_other_files_are_left_alone() {
    let mut archive = Archive::new(narrow(), &stream().messages, Planted::default());
    let records = archive.segment.manifest().records();
    let mut earlier = Builder::new(narrow(), 1, records.end);
    let message = Message { seq: 1, ..stream().messages[0].clone() };
    earlier.add(message).unwrap();
    let disk = &mut Disk::new(&mut archive.disk);
    let first = archive.store.write(&earlier.seal(None).unwrap(), disk).unwrap();
    for other in ["archive-segments.toml", "archives-segment-1.1.data", "archive-segment-7.log"] {
        disk.open(other, Open::CreateNew).unwrap();
    }
    let files = archive.disk.paths().len();
    assert_eq!(recover(&mut archive.disk), Ok(vec![first, archive.id]));
    assert_eq!(archive.disk.paths().len(), files);
}
