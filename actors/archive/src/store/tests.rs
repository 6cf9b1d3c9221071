//! The table of accounts and merged segments, through the store.

use super::*;
use crate::message::{Read, Shown, What};
use atproto::identity::key::SigningKey;
use atproto::identity::syntax::Tid;
use atproto::testing::server::repository::{Envelope, Repository};
use atproto::wire::frame::AccountEvent;
use kit::FakeDisk;

const PATH: &str = "a.b.c/1";

fn did(account: u64) -> String {
    format!("did:web:{account}.test")
}

/// A commit that writes an account's only record, and so hides the earlier version.
fn commit(seq: u64, account: u64) -> Blob {
    let key = SigningKey::k256(&[7; 32]).unwrap();
    let did = &did(account);
    let record = [b"\xa1\x65$type\x61", &[b'a' + seq as u8][..]].concat();
    let repository = Repository::new(did, Tid::new(0, 0).unwrap(), &key);
    let writes = [(PATH.to_owned(), Some(record))].into();
    repository.prepare(&writes, Tid::new(seq, 0).unwrap(), &key, Envelope { seq, did, time: "" }).unwrap().0.into()
}

fn open(fake: &mut FakeDisk) -> Result<Store, StoreError> {
    let config = component::config::defaults().unwrap();
    let limits = Limits { merged_max: 3, open_max: 1, step_rows: 6, ..Limits::small() };
    let segments = Arc::new(segment::Config { segment_shards: 2, ..segment::Config::default() });
    let config = Arc::new(Config { segments, dictionary_bytes: 0, ..config });
    Ok(Store::open_within(&config, [1, 2], Planted::default(), limits, &mut Disk::new(fake))?.0)
}

/// An archive with one account in each segment.
fn archive(segments: u64) -> (Store, FakeDisk) {
    let mut fake = FakeDisk::default();
    let mut store = open(&mut fake).unwrap();
    for seq in 1..=segments {
        seal(&mut store, commit(seq, seq), &mut fake);
    }
    (store, fake)
}

fn seal(store: &mut Store, message: Blob, fake: &mut FakeDisk) {
    store.add(0, vec![message], &mut Disk::new(fake)).unwrap();
    store.seal(&mut Disk::new(fake)).unwrap();
}

fn files(fake: &FakeDisk, part: &str) -> Vec<String> {
    fake.paths().into_iter().filter(|path| path.contains(part)).map(str::to_owned).collect()
}

fn visible(store: &mut Store, fake: &mut FakeDisk) -> Vec<u64> {
    store.messages(0, 99, &mut Disk::new(fake)).unwrap().0.iter().map(|message| message.seq).collect()
}

fn replies(store: &mut Store, fake: &mut FakeDisk) -> Vec<Shown> {
    let reads = (1..=3).flat_map(|seq| [Read::Record { did: did(seq), path: PATH.to_owned() }, Read::Proof { seq }]);
    reads.map(|read| store.read(&read, &mut Disk::new(fake)).unwrap()).collect()
}

/// The records that any file holds.
fn stored_records(fake: &mut FakeDisk) -> usize {
    let facts = crate::inspect::files(0, &mut Disk::new(fake));
    facts
        .iter()
        .map(|fact| {
            if let crate::inspect::Fact::Stored { records, .. } = fact { BTreeSet::from_iter(records).len() } else { 0 }
        })
        .sum()
}

#[test]
fn a_commit_opens_only_the_segment_with_the_earlier_version() {
    let (mut store, mut fake) = archive(12);
    store.marks.is_checking = true;
    // Reading a record takes its segment's manifest, an index and a data file.
    for (message, opened) in [(commit(13, 99), 0), (commit(14, 5), 3), (commit(15, 5), 0)] {
        fake.calls.clear();
        store.add(0, vec![message], &mut Disk::new(&mut fake)).unwrap();
        assert_eq!(fake.calls.iter().filter(|call| *call == "open archive-segment").count(), opened);
    }
    assert!(!visible(&mut store, &mut fake).contains(&5));
}

#[test]
fn an_archive_without_the_table_is_indexed_merged_and_erased_whatever_disk_call_is_the_last() {
    let (mut store, mut start) = archive(3);
    seal(&mut store, commit(4, 1), &mut start);
    // This checkpoint is that of a release without the table.
    let old =
        [Entry::Accounts(Default::default()), Entry::Begin, Entry::Off(did(2)), Entry::End(store.metadata.clone())];
    entries::append(&mut store.log, old.into_iter(), &mut Disk::new(&mut start)).unwrap();
    let expected = replies(&mut open(&mut start).unwrap(), &mut start);
    assert!(expected[2].what == What::Message(None) && matches!(expected[5].what, What::Proof(Some(_))));
    let migrate = |fake: &mut FakeDisk| {
        let mut store = open(fake)?;
        let disk = &mut Disk::new(fake);
        let budget = &mut Budget::unlimited();
        while store.index_some(budget, disk)? || store.merge_segments(budget, disk)? {}
        store.restart_log(budget, disk)?;
        store.compact_all(0, disk).map(|_| store)
    };
    for calls in 0.. {
        let mut fake = start.clone();
        fake.fuel = Some(calls);
        let is_done = migrate(&mut fake).is_ok();
        fake.fuel = None;
        if calls % 2 == 0 {
            fake.power_loss();
        }
        assert_eq!(replies(&mut migrate(&mut fake).unwrap(), &mut fake), expected, "after {calls} calls");
        assert_eq!((files(&fake, ".merged").len(), stored_records(&mut fake)), (1, 3), "after {calls} calls");
        if is_done {
            break;
        }
    }
}

#[test]
fn a_lost_index_is_rebuilt_and_costs_no_deletion() {
    for is_missing in [false, true] {
        let (_, mut fake) = archive(2);
        for file in files(&fake, "archive.index") {
            fake.change(&file, |bytes| bytes.fill(7));
            if is_missing {
                Disk::new(&mut fake).unlink(&file).unwrap();
            }
        }
        let mut store = open(&mut fake).unwrap();
        seal(&mut store, commit(3, 1), &mut fake);
        assert_eq!((visible(&mut store, &mut fake), store.catalog.unindexed.len()), (vec![2, 3], 2));
        store.tend(&mut Disk::new(&mut fake)).unwrap();
        let store = open(&mut fake).unwrap();
        assert!(store.catalog.unindexed.is_empty());
        store.verify_deletions(3, &mut Disk::new(&mut fake)).unwrap();
    }
}

#[test]
fn lost_statuses_never_show_an_inactive_account() {
    let (mut store, mut fake) = archive(1);
    let event = AccountEvent { seq: 2, did: &did(1), time: "", active: false, status: None };
    seal(&mut store, Frame::Account(event).encode().into(), &mut fake);
    let file = files(&fake, "archive.status").remove(0);
    fake.change(&file, |bytes| bytes[20] ^= 1);
    assert!(open(&mut fake).unwrap().messages(0, 9, &mut Disk::new(&mut fake)).unwrap_err().is_incomplete_copy());
    Disk::new(&mut fake).unlink(&file).unwrap();
    assert!(open(&mut fake).unwrap_err().is_incomplete_copy());
}

#[test]
fn a_damaged_merged_file_comes_back_without_what_was_deleted_meanwhile() {
    let (mut store, mut start) = archive(3);
    store.tend(&mut Disk::new(&mut start)).unwrap();
    assert_eq!(files(&start, "archive-segment").len(), 2);
    let file = files(&start, ".merged").remove(0);
    let whole = start.bytes(&file);
    for intact in (0..whole.len()).step_by(499).chain([3, 12]) {
        let mut fake = start.clone();
        fake.change(&file, |bytes| bytes[intact..].fill(0xff));
        let mut store = open(&mut fake).unwrap();
        seal(&mut store, commit(4, 1), &mut fake);
        seal(&mut store, commit(5, 3), &mut fake);
        store.compact_all(0, &mut Disk::new(&mut fake)).unwrap();
        assert_eq!(store.why(3), Some(&SegmentError::Damaged(file.clone())));
        fake.change(&file, |bytes| *bytes = whole.to_vec());
        let mut store = open(&mut fake).unwrap();
        store.compact_all(0, &mut Disk::new(&mut fake)).unwrap();
        assert_eq!((visible(&mut store, &mut fake), stored_records(&mut fake)), (vec![2, 4, 5], 3));
    }
}

#[test]
fn an_idle_archive_gets_a_segment_back_although_newer_ones_stay_damaged() {
    let (_, mut fake) = archive(3);
    let manifests = files(&fake, ".manifest");
    let flip = |fake: &mut FakeDisk, file: &str| fake.change(file, |bytes| bytes[20] ^= 1);
    manifests.iter().for_each(|file| flip(&mut fake, file));
    let mut store = open(&mut fake).unwrap();
    assert_eq!((visible(&mut store, &mut fake), store.catalog.quarantined()), (vec![], vec![0, 1, 2]));
    flip(&mut fake, &manifests[0]);
    for _ in 0..8 {
        store.tend_quarantine(&mut Disk::new(&mut fake)).unwrap();
    }
    assert_eq!(store.catalog.quarantined(), [1, 2]);
}

#[test]
fn missing_segment_files_are_reported_and_come_back_without_what_was_deleted_meanwhile() {
    let (_, start) = archive(3);
    let cases = [
        (&["01.1.manifest"][..], (1, 1), "1.1.manifest"),
        (&["03.3.manifest"], (3, 3), "3.3.manifest"),
        (&["01.1.", "02.2."], (1, 2), "1.*"),
        (&["02.2.", "03.3."], (2, 3), "2.*"),
        (&["02.2.manifest", "03.3."], (2, 3), "2.2.manifest"),
    ];
    for (parts, (first, last), named) in cases {
        let mut fake = start.clone();
        let gone = Vec::from_iter(parts.iter().flat_map(|part| files(&fake, part)));
        for (nth, file) in gone.iter().enumerate() {
            Disk::new(&mut fake).rename(file, &format!("backup-{nth}")).unwrap();
        }
        let mut store = open(&mut fake).unwrap();
        assert_eq!(store.messages(0, 9, &mut Disk::new(&mut fake)).unwrap().1, [(first, last)], "{parts:?}");
        assert_eq!(store.why(last), Some(&SegmentError::Missing(format!("archive-segment-000000000000000{named}"))));
        seal(&mut store, commit(4, last), &mut fake);
        let mut store = open(&mut fake).unwrap();
        for (nth, file) in gone.iter().enumerate() {
            Disk::new(&mut fake).rename(&format!("backup-{nth}"), file).unwrap();
        }
        store.reinstate(first as usize - 1, &mut Disk::new(&mut fake)).unwrap();
        store.restart_log(&mut Budget::unlimited(), &mut Disk::new(&mut fake)).unwrap();
        store.compact_all(0, &mut Disk::new(&mut fake)).unwrap();
        let expected = Vec::from_iter((1..=4).filter(|seq| *seq != last));
        assert_eq!(visible(&mut open(&mut fake).unwrap(), &mut fake), expected, "{parts:?}");
    }
}

#[test]
fn the_missing_list_of_a_merged_file_is_written_again() {
    let (mut store, mut fake) = archive(3);
    store.tend(&mut Disk::new(&mut fake)).unwrap();
    let list = files(&fake, ".with-");
    Disk::new(&mut fake).unlink(&list[0]).unwrap();
    assert_eq!(visible(&mut open(&mut fake).unwrap(), &mut fake), [1, 2, 3]);
    assert_eq!(files(&fake, ".with-"), list);
}

/// Takes the messages that the store lacks, with one short step of maintenance after each, and erases. For each time that the
/// first segment had a draft between two steps, returns whether it was sealed by then.
fn take_in_steps(messages: &[Blob], fake: &mut FakeDisk) -> Result<BTreeSet<bool>, StoreError> {
    let mut store = open(fake)?;
    Arc::make_mut(&mut store.config).window_messages = 6;
    store.limits.step_work = 1;
    let mut drafted = BTreeSet::new();
    for _ in 0..500 {
        if store.erased() == messages.len() as u64 && !store.needs_tending() {
            return Ok(drafted);
        }
        let disk = &mut Disk::new(fake);
        match messages.get(store.cursor() as usize) {
            Some(message) => store.add(0, vec![message.clone()], disk)?,
            None => store.erase_briefly(0, contract::Duration::ZERO, disk)?,
        };
        store.tend_briefly(disk)?;
        drafted.extend(files(fake, "01.0.").first().map(|_| store.catalog.len() > 0));
    }
    panic!("the erasure does not end: {:?}", store.pass)
}

#[test]
fn sealing_and_compacting_in_steps_lose_nothing_in_a_crash() {
    // Accounts 1, 2 and 3 write again after their clusters were compressed.
    let messages = Vec::from_iter((1..).zip([1, 2, 3, 4, 5, 6, 1, 7, 2, 8, 9, 3]).map(|(seq, it)| commit(seq, it)));
    for calls in (0..).step_by(41) {
        let mut fake = FakeDisk::default();
        fake.fuel = Some(calls);
        let first = take_in_steps(&messages, &mut fake);
        fake.fuel = None;
        if calls % 2 == 0 {
            fake.power_loss();
        }
        take_in_steps(&messages, &mut fake).unwrap();
        let mut store = open(&mut fake).unwrap();
        store.verify(0, &mut Disk::new(&mut fake)).unwrap();
        assert_eq!(visible(&mut store, &mut fake), Vec::from_iter(4..=12), "after {calls} calls");
        assert_eq!(stored_records(&mut fake), 9, "after {calls} calls");
        if let Ok(drafted) = first {
            assert_eq!(drafted, [false, true].into(), "both the seal and the compaction took several steps");
            assert!(store.catalog.seqs(0).1 > 6, "the window took messages while it was sealed");
            break;
        }
    }
}

#[test]
fn the_largest_epochs_take_little_memory() {
    let config = Arc::new(Config { epoch_words: 1 << 26, ..component::config::defaults().unwrap() });
    let (store, _) =
        Store::open(&config, [1, 2], Planted::default(), &mut Disk::new(&mut FakeDisk::default())).unwrap();
    assert_eq!(tombstones::Epochs::epoch_words(store.tombstones.epochs()), 65_536);
}
