//! A bookie's journal on a disk that fails: what it still has, and whether it knows what it lacks.

use contract::{Disk, DiskError, codec};
use kit::FakeDisk;
use proptest::collection::vec;
use proptest::prelude::{Strategy, any, prop_assert, prop_assert_eq, prop_oneof, proptest};
use rls::bookie::store::{Item, Store};
use rls::chain::Stretch;
use rls::message::{LedgerId, Record};

const fn ledger(epoch: u64) -> LedgerId {
    LedgerId { log: 0, epoch, roll: 0 }
}

fn item(epoch: u64, lsn: u64) -> Item {
    let record = Record { producer: 7, number: lsn, payload: vec![lsn as u8; 40].into() };
    Item::Record { ledger: ledger(epoch), lsn, confirmed: lsn, record }
}

fn write(store: &mut Store, disk: &mut FakeDisk, items: &[Item]) {
    store.write(items, &mut Disk::new(disk)).unwrap();
}

/// Opens the journal; `random` is the id of a new disk. Returns whether data was lost.
fn open(random: u64, disk: &mut FakeDisk) -> (Store, bool) {
    Store::open(400, random, &mut Disk::new(disk)).unwrap()
}

fn restart(random: u64, disk: &mut FakeDisk) -> (Store, bool) {
    disk.power_loss();
    open(random, disk)
}

/// A store with the records 1 to 9 of ledger 1, each written by itself.
fn filled(disk: &mut FakeDisk) -> Store {
    let (mut store, lost) = open(5, disk);
    assert!(!lost);
    for lsn in 1..10 {
        write(&mut store, disk, &[item(1, lsn)]);
    }
    store
}

fn stretch(epoch: u64, from: u64, until: u64) -> Stretch {
    Stretch { ledger: ledger(epoch), from, until }
}

#[test]
fn everything_written_survives_a_power_loss_and_the_disk_keeps_its_id() {
    let mut disk = FakeDisk::default();
    let mut store = filled(&mut disk);
    write(&mut store, &mut disk, &[Item::Sealed(ledger(1)), item(2, 10)]);
    let (store, lost) = restart(6, &mut disk);
    assert_eq!((store.disk(), lost), (5, false));
    assert_eq!(store.stretches(), [stretch(1, 1, 10), stretch(2, 10, 11)]);
    assert!(store.is_sealed(ledger(1)) && !store.is_sealed(ledger(2)));
    let records = store.read(stretch(1, 3, 100), 230, &mut Disk::new(&mut disk)).unwrap();
    assert_eq!(records.iter().map(|record| record.number).collect::<Vec<_>>(), [3, 4]);
}

#[test]
fn a_damaged_journal_gets_a_new_id_and_keeps_what_can_be_read() {
    let mut disk = FakeDisk::default();
    filled(&mut disk);
    let first = disk.paths()[0].to_owned();
    disk.change(&first, |bytes| {
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
    });
    let (store, lost) = restart(6, &mut disk);
    assert_eq!((store.disk(), lost), (6, true));
    let kept: u64 = store.stretches().iter().map(|part| part.until - part.from).sum();
    assert_eq!(kept, 8, "{:?}", store.stretches());
    let (again, lost) = restart(7, &mut disk);
    assert_eq!((again.disk(), lost, again.stretches()), (6, false, store.stretches()));
}

#[test]
fn a_file_that_cannot_be_read_at_all_is_lost_and_a_disk_that_fails_is_not_judged() {
    let mut disk = FakeDisk::default();
    filled(&mut disk);
    disk.power_loss();
    disk.fail("read", "", 10_000, DiskError::Io);
    disk.fail("create", "", 10_000, DiskError::Io);
    assert!(Store::open(400, 6, &mut Disk::new(&mut disk)).is_err());
    disk.relieve();
    assert_eq!(restart(6, &mut disk).0.disk(), 5, "nothing was lost");
    let newest = disk.paths().last().copied().unwrap().to_owned();
    let len = disk.bytes(&newest).len();
    disk.spoil(&newest, 0..len);
    let (store, lost) = restart(8, &mut disk);
    assert_eq!((store.disk(), lost), (8, true));
}

#[test]
fn a_sealed_ledger_tells_what_may_not_be_committed_and_a_short_one_tells_all() {
    let mut disk = FakeDisk::default();
    let mut store = filled(&mut disk);
    write(&mut store, &mut disk, &[Item::Sealed(ledger(1))]);
    let sealed = store.sealed(ledger(1), 0, true, &mut Disk::new(&mut disk)).unwrap();
    assert_eq!((sealed.confirmed, sealed.tail.len()), (9, 9));
    assert_eq!(sealed.producers.last(7).unwrap().number, 8);
    let many: Vec<Item> = (10..200).map(|lsn| item(1, lsn)).collect();
    write(&mut store, &mut disk, &many);
    let sealed = store.sealed(ledger(1), 0, false, &mut Disk::new(&mut disk)).unwrap();
    assert_eq!((sealed.confirmed, sealed.tail.len(), sealed.sure), (199, 1, false));
}

#[test]
fn a_sealed_ledger_that_does_not_fit_into_an_answer_is_told_in_parts() {
    let mut disk = FakeDisk::default();
    let mut store = filled(&mut disk);
    for lsn in 20..40 {
        let record = Record { producer: 7, number: lsn, payload: vec![1; 60_000].into() };
        write(&mut store, &mut disk, &[Item::Record { ledger: ledger(2), lsn, confirmed: 20, record }]);
    }
    write(&mut store, &mut disk, &[Item::Sealed(ledger(2))]);
    let (mut told, mut parts, mut from) = (Vec::new(), 0, 0);
    loop {
        let sealed = store.sealed(ledger(2), from, true, &mut Disk::new(&mut disk)).unwrap();
        told.extend(sealed.tail.iter().map(|(lsn, _)| *lsn));
        (parts, from) = (parts + 1, told[told.len() - 1] + 1);
        if !sealed.more {
            break;
        }
    }
    assert_eq!((told, parts), ((20..40).collect::<Vec<u64>>(), 3));
}

#[test]
fn what_is_no_longer_needed_is_freed_and_the_rest_survives() {
    let mut disk = FakeDisk::default();
    let mut store = filled(&mut disk);
    write(&mut store, &mut disk, &[item(9, 1_000)]);
    for epoch in 2..8 {
        let records: Vec<Item> = (0..20).map(|lsn| item(epoch, epoch * 100 + lsn)).collect();
        write(&mut store, &mut disk, &records);
    }
    let before = size(&disk);
    write(&mut store, &mut disk, &[Item::Start(ledger(8))]);
    while store.compact(&mut Disk::new(&mut disk)).unwrap() {}
    assert!(size(&disk) < before / 2, "{before} bytes became {}", size(&disk));
    let (store, lost) = restart(6, &mut disk);
    assert_eq!((store.disk(), lost, store.stretches()), (5, false, vec![stretch(9, 1_000, 1_001)]));
    assert!(!store.is_needed(ledger(7)) && store.is_needed(ledger(8)));
}

fn any_item() -> impl Strategy<Value = Item> {
    let any_ledger = || (0..3_u32, 1..4_u64, 0..2_u64).prop_map(|(log, epoch, roll)| LedgerId { log, epoch, roll });
    let record = (any_ledger(), 1..9_u64, 0..9_u64, any::<u64>(), vec(any::<u8>(), 0..99));
    let record = record.prop_map(|(ledger, lsn, confirmed, producer, payload)| {
        let record = Record { producer, number: lsn, payload: payload.into() };
        Item::Record { ledger, lsn, confirmed, record }
    });
    prop_oneof![8 => record, 1 => any_ledger().prop_map(Item::Sealed), 1 => any_ledger().prop_map(Item::Start)]
}

proptest! {
    #[test]
    fn a_journal_entry_is_read_as_it_was_written_and_other_bytes_do_no_harm(item in any_item(), bytes in vec(any::<u8>(), 0..99)) {
        prop_assert_eq!(codec::decode(&codec::encode(&item).unwrap()), Ok(item));
        if let Ok(item) = codec::decode::<Item>(&bytes) {
            prop_assert_eq!(codec::decode(&codec::encode(&item).unwrap()), Ok(item));
        }
    }

    /// Whatever bytes change in a journal that is at rest: either the disk is another one now, or it has everything.
    #[test]
    fn a_damaged_journal_never_claims_to_be_complete(
        groups in vec(vec(any_item(), 1..4), 1..9),
        damage in vec((any::<usize>(), any::<usize>(), 1..=u8::MAX), 1..4),
    ) {
        let mut disk = FakeDisk::default();
        let (mut store, _) = open(5, &mut disk);
        for group in &groups { write(&mut store, &mut disk, group); }
        let has = store.stretches();
        let files: Vec<(String, usize)> = disk.paths().iter().map(|path| ((*path).into(), disk.bytes(path).len())).collect();
        // Without another entry after it, a damaged one looks like an append that was not finished.
        write(&mut store, &mut disk, &[Item::Rest]);
        for (file, at, flip) in damage {
            let (path, len) = &files[file % files.len()];
            disk.change(path, |bytes| bytes[at % len] ^= flip);
        }
        let (after, lost) = restart(6, &mut disk);
        prop_assert_eq!(lost, after.disk() == 6);
        if !lost {
            prop_assert_eq!(after.stretches(), has);
        }
        for part in after.stretches() {
            let records = after.read(part, 1 << 20, &mut Disk::new(&mut disk)).unwrap();
            prop_assert!(records.iter().zip(part.from..).all(|(record, lsn)| record.number == lsn));
        }
    }
}

#[test]
fn compaction_does_not_join_large_groups_into_one_that_is_too_long() {
    let mut disk = FakeDisk::default();
    let (mut store, _) = open(5, &mut disk);
    let record = Record { producer: 7, number: 1, payload: vec![1; 180 << 10].into() };
    let large = |lsn| Item::Record { ledger: ledger(1), lsn, confirmed: lsn, record: record.clone() };
    write(&mut store, &mut disk, &[1, 2].map(large));
    write(&mut store, &mut disk, &[3, 4, 5, 6].map(large));
    garbage(&mut store, &mut disk, 8, 180 << 10);
    assert_eq!(store.compact(&mut Disk::new(&mut disk)), Ok(true));
    assert_eq!(restart(6, &mut disk).0.stretches(), [stretch(1, 1, 7)]);
}

pub fn size(disk: &FakeDisk) -> u64 {
    disk.paths().iter().map(|path| disk.bytes(path).len() as u64).sum()
}

/// Writes records to another log, and trims them.
fn garbage(store: &mut Store, disk: &mut FakeDisk, records: u64, bytes: usize) {
    let ledger = LedgerId { log: 1, epoch: 1, roll: 0 };
    for lsn in 1..=records {
        let record = Record { producer: 7, number: lsn, payload: vec![1; bytes].into() };
        write(store, disk, &[Item::Record { ledger, lsn, confirmed: lsn, record }]);
    }
    write(store, disk, &[Item::Start(LedgerId { epoch: 2, ..ledger })]);
}

#[test]
fn a_few_long_records_are_freed_behind_many_short_ones() {
    for file_bytes in [400, 1 << 20] {
        let mut disk = FakeDisk::default();
        let (mut store, _) = Store::open(file_bytes, 5, &mut Disk::new(&mut disk)).unwrap();
        write(&mut store, &mut disk, &Vec::from_iter((1..200).map(|lsn| item(1, lsn))));
        garbage(&mut store, &mut disk, 4, 50_000);
        while store.compact(&mut Disk::new(&mut disk)).unwrap() {}
        assert!(size(&disk) < 11_000, "{} bytes are left", size(&disk));
        assert_eq!(restart(6, &mut disk).0.stretches(), [stretch(1, 1, 200)]);
    }
}

#[test]
fn seals_trims_and_the_id_survive_on_a_disk_that_takes_no_byte() {
    let mut disk = FakeDisk::default();
    filled(&mut disk);
    let (mut store, _) = restart(6, &mut disk);
    write(&mut store, &mut disk, &Vec::from_iter((10..200).map(|lsn| item(1, lsn))));
    write(&mut store, &mut disk, &[item(2, 200)]);
    disk.set_capacity(1);
    write(&mut store, &mut disk, &[Item::Sealed(ledger(2))]);
    write(&mut store, &mut disk, &[Item::Start(ledger(2))]);
    while store.compact(&mut Disk::new(&mut disk)).unwrap() {}
    assert!(size(&disk) < 400);
    for capacity in [1, 2, 1 << 20, 1 << 21] {
        disk.set_capacity(capacity);
        let (store, lost) = restart(capacity << 32, &mut disk);
        assert_eq!((store.disk(), lost, store.stretches()), (5, false, vec![stretch(2, 200, 201)]));
        assert!(store.is_sealed(ledger(2)) && !store.is_needed(ledger(1)));
    }
    assert!(disk.paths().iter().all(|path| !path.contains("note")));
}

#[test]
fn a_damaged_last_append_raises_the_id_and_an_incomplete_one_does_not() {
    let mut sound = FakeDisk::default();
    let (mut store, _) = open(5, &mut sound);
    let path = sound.file("bookie.log");
    let start = sound.bytes(&path).len();
    write(&mut store, &mut sound, &[item(1, 1)]);
    sound.power_loss();
    for at in start..sound.bytes(&path).len() {
        let mut short = sound.clone();
        short.change(&path, |bytes| bytes.truncate(at));
        assert_eq!(restart(900, &mut short).0.disk(), 5, "cut at {at}");
        for free in [0, 1 << 20] {
            let mut damaged = sound.clone();
            damaged.change(&path, |bytes| bytes[at] ^= 1);
            damaged.set_capacity(size(&damaged) + free);
            // The first start is interrupted, each time after another call.
            damaged.fuel = Some((at - start) as u32);
            let _ = Store::open(400, 800, &mut Disk::new(&mut damaged));
            for random in [900, 901] {
                assert!((806..4_000).contains(&restart(random, &mut damaged).0.disk()), "byte {at}, {free} free");
            }
        }
    }
}
