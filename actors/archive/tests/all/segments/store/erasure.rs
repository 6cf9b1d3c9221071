//! Deleted records leave all files.

use super::{Archive, DIDS, PATH, Stream};
use archive::message::{Read, What};
use archive::planted::Planted;
use archive::segment::{Builder, Dictionary, Folder, Message};
use archive::store::News;
use contract::{Disk, DiskError, Duration};
use kit::FakeDisk;

const SECRET: &str = "please forget this";

impl Archive {
    fn compact(&mut self) -> bool {
        self.store.compact_all(0, &mut Disk::new(&mut self.disk)).is_ok()
    }

    fn files_with_secret(&self) -> Vec<&str> {
        let has_it = |path: &&str| String::from_utf8_lossy(self.disk.bytes(path)).contains(SECRET);
        self.disk.paths().into_iter().filter(has_it).collect()
    }
}

fn deleted() -> (Stream, Archive) {
    let (mut stream, mut archive) = (Stream::new(), Archive::open(FakeDisk::default()));
    stream.commit(DIDS[0], &[(PATH, Some(SECRET)), ("a.b.c/2", Some("stays"))]);
    stream.commit(DIDS[0], &[(PATH, None)]);
    archive.take(&stream.messages);
    (stream, archive)
}

#[test]
fn compaction_clears_the_log_after_any_crash() {
    let disk = deleted().1.disk;
    for calls in 0.. {
        let mut archive = Archive::open(disk.clone());
        archive.disk.fuel = Some(calls);
        let is_done = archive.compact();
        archive.disk.fuel = None;
        if !is_done {
            archive = archive.restarted();
            assert!(archive.compact());
        }
        archive.disk.power_loss();
        assert_eq!(archive.files_with_secret(), [""; 0], "after {calls} calls");
        assert_eq!(archive.restarted().stream(), (vec![1, 2], vec![]));
        if is_done {
            break;
        }
    }
}

#[test]
fn compaction_fails_until_it_can_remove_the_old_files() {
    for file in ["archive.log", "archive-segment-0000000000000001.1."] {
        let (_, mut archive) = deleted();
        if file != "archive.log" {
            archive.store.seal(&mut Disk::new(&mut archive.disk)).unwrap();
        }
        archive.disk.fail("unlink", file, u32::MAX, DiskError::Io);
        assert!(!archive.compact(), "{file}");
        archive.disk.relieve();
        assert!(archive.compact() && archive.files_with_secret().is_empty(), "{file}");
    }
}

#[test]
fn a_trained_dictionary_is_never_served_and_compaction_removes_it() {
    let (stream, mut archive) = deleted();
    let mut builder = Builder::new((*Archive::config().segments).clone(), 1, 0);
    for (seq, message) in (1..).zip(stream.messages) {
        builder.add(Message { seq, ..message }).unwrap();
    }
    let disk = &mut Disk::new(&mut archive.disk);
    let (folder, _) = Folder::open("archive", Planted::default(), disk).unwrap();
    folder.write(&builder.seal(Dictionary::new(SECRET.into()).as_ref()).unwrap(), disk).unwrap();
    let mut archive = archive.restarted();
    let shown = archive.ask(&Read::Account { did: DIDS[0].to_owned() });
    let What::Packed(packed, _) = shown.what else { panic!("an account was asked for") };
    assert_eq!(packed[0].dictionary, None);
    assert_eq!(zstd::decode_all(&packed[0].cluster[..]).unwrap()[0], 2, "two messages, in version 1");
    assert!(archive.compact());
    assert_eq!(archive.files_with_secret(), [""; 0]);
    assert_eq!(archive.restarted().stream(), (vec![1, 2], vec![]));
}

#[test]
fn tending_compacts_old_segments() {
    let (mut stream, mut archive) = (Stream::new(), Archive::open(FakeDisk::default()));
    for did in &DIDS[..4] {
        stream.commit(did, &[(PATH, Some(SECRET))]);
    }
    for _ in 0..8 {
        stream.identity(DIDS[4]);
    }
    for did in &DIDS[..4] {
        stream.commit(did, &[(PATH, None)]);
    }
    archive.take(&stream.messages);
    assert!(archive.news.iter().any(|news| matches!(news, News::Compacted(id) if id.first_seq == 1)));
}

#[test]
fn restarts_neither_hasten_nor_delay_an_erasure() {
    let (mut stream, mut archive) = deleted();
    for (time_us, erased) in [(100, 2), (109, 2), (110, 4)] {
        for _ in 0..3 {
            archive.store.erase(time_us, Duration::from_micros(10), &mut Disk::new(&mut archive.disk)).unwrap();
        }
        archive = archive.restarted();
        assert_eq!(archive.store.erased(), erased);
        stream.identity(DIDS[0]);
        archive.take(&stream.messages);
    }
}

#[test]
fn a_sync_stays_harmless_when_compaction_removes_the_commit_before_it() {
    let (mut stream, mut archive) = (Stream::new(), Archive::open(FakeDisk::default()));
    for path in [PATH, "a.b.c/2", "a.b.c/3", "a.b.c/4"] {
        stream.commit(DIDS[0], &[(path, Some(path))]);
    }
    stream.sync(DIDS[0]);
    stream.commit(DIDS[0], &[("a.b.c/4", None)]);
    archive.take(&stream.messages);
    assert!(archive.compact());
    assert_eq!(archive.restarted().has(DIDS[0]), Some(true));
}

/// Damages a segment, or undoes that.
fn flip_manifest(disk: &mut FakeDisk, first_seq: u64) {
    let is_hit = |path: &&str| path.contains(&format!("segment-{first_seq:016}")) && path.ends_with(".manifest");
    let path = disk.paths().into_iter().find(is_hit).unwrap().to_owned();
    disk.change(&path, |bytes| bytes[0] ^= 1);
}

/// Seals the stream's new messages, and damages that segment unless it `is_readable`.
fn seal(mut archive: Archive, stream: &Stream, is_readable: bool) -> Archive {
    let taken = archive.store.cursor() as usize;
    archive.take(&stream.messages[taken..]);
    archive.store.seal(&mut Disk::new(&mut archive.disk)).unwrap();
    if !is_readable {
        flip_manifest(&mut archive.disk, taken as u64 + 1);
        // With its index, the store would know each account's last commit even in a damaged segment.
        let disk = &mut Disk::new(&mut archive.disk);
        for file in disk.list(".").unwrap().iter().filter(|file| file.starts_with("archive.index")) {
            disk.unlink(file).unwrap();
        }
    }
    Archive::open(archive.disk)
}

/// Whether the first account has its record after a compaction, once all segments are restored.
fn has_after_recovery(mut archive: Archive) -> Option<bool> {
    let (_, missing) = archive.stream();
    assert!(!missing.is_empty(), "a segment is quarantined");
    assert!(archive.compact());
    // The store may have compacted the segment by itself, so its generation tells, not the count of this call.
    let is_second = |path: &&str| path.starts_with("archive-segment-0000000000000002.") && path.ends_with(".manifest");
    let manifests: Vec<&str> = archive.disk.paths().into_iter().filter(is_second).collect();
    assert!(manifests.len() == 1 && !manifests[0].ends_with(".2.manifest"), "no compaction: {manifests:?}");
    for (first_seq, _) in missing {
        flip_manifest(&mut archive.disk, first_seq);
    }
    archive.restarted().has(DIDS[0])
}

#[test]
fn a_sync_stays_harmless_for_a_segment_that_returns_after_a_compaction() {
    let mut stream = Stream::new();
    stream.commit(DIDS[0], &[(PATH, Some("stays"))]);
    let archive = seal(Archive::open(FakeDisk::default()), &stream, false);
    stream.commit(DIDS[0], &[("a.b.c/2", Some("goes"))]);
    stream.sync(DIDS[0]);
    stream.commit(DIDS[0], &[("a.b.c/2", None)]);
    assert_eq!(has_after_recovery(seal(archive, &stream, true)), Some(true));
}

#[test]
fn an_uncertain_sync_hides_a_returning_record_only_if_it_may_have_hidden_its_deletion() {
    for is_deleted in [false, true] {
        let mut stream = Stream::new();
        stream.commit(DIDS[0], &[(PATH, Some("first"))]);
        let archive = seal(Archive::open(FakeDisk::default()), &stream, false);
        stream.identity(DIDS[0]);
        if is_deleted {
            stream.commit(DIDS[0], &[(PATH, None)]);
        }
        let archive = seal(archive, &stream, true);
        stream.commit(DIDS[0], &[("a.b.c/2", Some("second"))]);
        let archive = seal(archive, &stream, false);
        stream.sync(DIDS[0]);
        assert_eq!(has_after_recovery(seal(archive, &stream, true)), Some(!is_deleted));
    }
}
