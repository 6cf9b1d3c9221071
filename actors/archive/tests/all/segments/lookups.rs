//! A lookup returns exactly what was archived, or nothing, or says which file is damaged.

use crate::segments::stream::{Archive, DIDS, FIRST, FIRST_RECORD, START, builder, narrow, stream};
use archive::planted::Planted;
use archive::segment::{AddError, Config, Found, Message, Segment, SegmentError, Subject};
use contract::Disk;
use std::assert_matches;

fn messages(found: Vec<Found>) -> Vec<Message> {
    found.into_iter().map(|found| found.message).collect()
}

/// Looks up every path of every account, and compares with the stream (V1).
fn compare_records(planted: Planted) -> Result<(), String> {
    let stream = stream();
    let mut archive = Archive::new(narrow(), &stream.messages, planted);
    let paths = (0..5).map(|nth| format!("app.bsky.feed.post/{nth}")).chain(["app.bsky.actor.profile/self".to_owned()]);
    for path in paths {
        for did in DIDS {
            let has_record = |message: &&Message| {
                let subject = Subject::of(&message.bytes).unwrap();
                subject.did == did && subject.paths.contains(&&*path)
            };
            let found = archive.segment.record(did, &path, &mut Disk::new(&mut archive.disk)).unwrap();
            if messages(found) != stream.messages.iter().filter(has_record).cloned().collect::<Vec<_>>() {
                return Err(format!("{did}/{path}"));
            }
        }
    }
    Ok(())
}

#[test]
fn a_record_is_found_by_its_path_even_if_others_have_the_same_hash() {
    assert_eq!(compare_records(Planted::default()), Ok(()));
}

#[cfg(feature = "planted")]
#[test]
fn a_lookup_that_trusts_the_hash_returns_other_records() {
    compare_records(Planted::just(&[archive::planted::Defect::TrustsPathHash])).unwrap_err();
}

#[test]
fn every_account_number_and_time_finds_its_messages() {
    let stream = stream().messages;
    for cluster_bytes in [1, 3_000, 1 << 20] {
        let mut archive = Archive::new(Config { cluster_bytes, ..narrow() }, &stream, Planted::default());
        let (segment, disk) = (&mut archive.segment, &mut Disk::new(&mut archive.disk));
        assert_eq!(messages(segment.by_seq(0..=u64::MAX, disk).unwrap()), stream);
        assert_eq!(messages(segment.by_seq(FIRST + 3..=FIRST + 5, disk).unwrap()), stream[3..=5]);
        assert_eq!(messages(segment.by_seq(0..=FIRST - 1, disk).unwrap()), []);
        let times = START + 700_000..=START + 2_000_000;
        let meanwhile: Vec<Message> = stream.iter().filter(|m| times.contains(&m.time_us)).cloned().collect();
        assert!(meanwhile.len() > 2 && meanwhile.len() < stream.len());
        assert_eq!(messages(segment.by_time(times, disk).unwrap()), meanwhile);
        for did in DIDS {
            let all = stream.iter().filter(|message| Subject::of(&message.bytes).unwrap().did == did);
            assert_eq!(messages(segment.account(did, disk).unwrap()), all.cloned().collect::<Vec<_>>());
        }
        assert_eq!(segment.account("did:plc:dddddddddddddddddddddddd", disk).unwrap(), []);
        segment.verify(disk).unwrap();
    }
}

#[test]
fn an_accounts_records_have_numbers_without_gaps() {
    let stream = stream().messages;
    let mut archive = Archive::new(narrow(), &stream, Planted::default());
    let (segment, disk) = (&mut archive.segment, &mut Disk::new(&mut archive.disk));
    let mut all = Vec::new();
    for did in DIDS {
        let mut next = None;
        let mut places = segment.clusters_of(did, disk).unwrap().into_iter();
        let numbers = segment.records(places.next().unwrap(), disk).unwrap();
        for Found { record, message } in segment.account(did, disk).unwrap() {
            assert!(next.is_none_or(|next| next == record), "{did} at {record}");
            let paths = Subject::of(&message.bytes).unwrap().paths.len() as u64;
            all.extend(record..record + paths);
            next = Some(record + paths);
        }
        assert_eq!((numbers.end, places.next()), (next.unwrap(), None));
    }
    all.sort_unstable();
    assert!(all.iter().copied().eq(FIRST_RECORD..FIRST_RECORD + all.len() as u64));
    assert_eq!(segment.manifest().records(), FIRST_RECORD..FIRST_RECORD + all.len() as u64);
}

#[test]
fn a_changed_byte_in_any_file_is_found_and_the_file_is_named() {
    let archive = Archive::new(narrow(), &stream().messages, Planted::default());
    let paths: Vec<String> = archive.disk.paths().into_iter().map(str::to_owned).collect();
    assert_eq!(paths.len(), 1 + 2 * 2 + 2, "{paths:?}");
    for path in paths {
        for at in [0, archive.disk.bytes(&path).len() / 2, archive.disk.bytes(&path).len() - 1] {
            let mut disk = archive.disk.clone();
            disk.change(&path, |bytes| bytes[at] ^= 1);
            let disk = &mut Disk::new(&mut disk);
            let verified = Segment::open(&archive.store, archive.id, disk).and_then(|mut it| it.verify(disk));
            assert_eq!(verified, Err(SegmentError::Damaged(path.clone())), "byte {at}");
        }
        let mut disk = archive.disk.clone();
        Disk::new(&mut disk).unlink(&path).unwrap();
        let disk = &mut Disk::new(&mut disk);
        let verified = Segment::open(&archive.store, archive.id, disk).and_then(|mut it| it.verify(disk));
        assert_eq!(verified, Err(SegmentError::Missing(path)));
    }
}

#[test]
fn a_lookup_in_a_damaged_cluster_says_so() {
    let mut archive = Archive::new(narrow(), &stream().messages, Planted::default());
    let paths: Vec<String> = archive.disk.paths().into_iter().map(str::to_owned).collect();
    for path in paths.iter().filter(|path| path.ends_with(".data")) {
        archive.disk.change(path, |bytes| {
            for byte in bytes {
                *byte ^= 0x10;
            }
        });
    }
    for did in DIDS {
        let found = archive.segment.record(did, "app.bsky.feed.post/1", &mut Disk::new(&mut archive.disk));
        assert_matches!(found, Err(SegmentError::Damaged(_)));
    }
}

#[test]
fn the_same_messages_make_the_same_files() {
    let stream = stream().messages;
    let seal = || builder(narrow(), &stream).seal(None).unwrap();
    assert_eq!(seal().manifest, seal().manifest);
    assert!(builder(narrow(), &[]).seal(None).is_none());
}

#[test]
fn messages_that_do_not_belong_there_are_refused() {
    let stream = stream().messages;
    let mut builder = builder(narrow(), &stream[..2]);
    let message = |seq, bytes: &[u8]| Message { seq, time_us: 0, bytes: bytes.to_vec() };
    let lost = builder.add(message(FIRST + 3, &stream[2].bytes));
    assert_eq!(lost, Err(AddError::Seq { next: FIRST + 2, seq: FIRST + 3 }));
    assert_matches!(builder.add(message(FIRST + 2, b"no frame")), Err(AddError::Frame(_)));
    builder.add(message(FIRST + 2, &stream[2].bytes)).unwrap();
}
