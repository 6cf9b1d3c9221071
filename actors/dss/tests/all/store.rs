//! The object store on a disk that fails, rots and loses power.

use component::alone::Alone;
use contract::{Disk, DiskError};
use dss::objects::{Answer, Ask};
use dss::store::{Config, Store};
use kit::FakeDisk;

fn boot(disk: &mut FakeDisk) -> Alone<Store> {
    disk.process_crash();
    Alone::boot(Config { list_keys: 2, mangled: 0 }, &mut Disk::new(disk)).unwrap()
}

fn ask(store: &mut Alone<Store>, question: Ask, disk: &mut FakeDisk) -> Option<Answer> {
    store.ask(question, &mut Disk::new(disk)).unwrap()
}

fn put(key: &str, bytes: &[u8]) -> Ask {
    Ask::Put { key: key.to_owned(), bytes: bytes.into() }
}

fn get(key: &str, from: u64, len: u64) -> Ask {
    Ask::Get { key: key.to_owned(), from, len }
}

fn bytes(bytes: &[u8], of: u64) -> Option<Answer> {
    Some(Answer::Bytes { bytes: bytes.into(), of })
}

#[test]
fn an_object_is_created_once_read_by_range_and_deleted() {
    let mut disk = FakeDisk::default();
    let mut store = boot(&mut disk);
    assert_eq!(ask(&mut store, put("a", b"abcde"), &mut disk), Some(Answer::Stored));
    assert_eq!(ask(&mut store, put("a", b"other"), &mut disk), Some(Answer::Exists));
    disk.power_loss();
    let mut store = boot(&mut disk);
    assert_eq!(ask(&mut store, get("a", 1, 3), &mut disk), bytes(b"bcd", 5));
    assert_eq!(ask(&mut store, get("a", 4, u64::MAX), &mut disk), bytes(b"e", 5));
    assert_eq!(ask(&mut store, get("a", 9, 1), &mut disk), bytes(b"", 5));
    let delete = Ask::Delete { keys: vec!["a".to_owned(), "b".to_owned()] };
    assert_eq!(ask(&mut store, delete, &mut disk), Some(Answer::Deleted));
    disk.power_loss();
    assert_eq!(ask(&mut boot(&mut disk), get("a", 0, 9), &mut disk), Some(Answer::Absent));
}

#[test]
fn keys_are_listed_in_order_page_by_page() {
    let mut disk = FakeDisk::default();
    let mut store = boot(&mut disk);
    for key in ["b", "c", "a"] {
        ask(&mut store, put(key, b"x"), &mut disk);
    }
    let mut list = |after: &str| ask(&mut store, Ask::List { after: after.to_owned() }, &mut disk);
    let keys = |keys: &[&str], more| Some(Answer::Keys { keys: keys.iter().map(|key| (*key).into()).collect(), more });
    assert_eq!((list(""), list("b")), (keys(&["a", "b"], true), keys(&["c"], false)));
}

#[test]
fn a_full_disk_refuses_new_objects_and_frees_old_ones() {
    let mut disk = FakeDisk::default();
    let mut store = boot(&mut disk);
    ask(&mut store, put("a", b"x"), &mut disk);
    for call in ["create", "append", "sync"] {
        disk.fail(call, "", 1, DiskError::NoSpace);
        assert_eq!(ask(&mut store, put("b", b"y"), &mut disk), None, "{call}");
    }
    let delete = Ask::Delete { keys: vec!["a".to_owned()] };
    assert_eq!(ask(&mut store, delete, &mut disk), Some(Answer::Deleted));
    assert_eq!(ask(&mut store, put("b", b"y"), &mut disk), Some(Answer::Stored));
}

#[test]
fn uploads_leave_a_reserve_and_a_start_needs_no_space() {
    let mut disk = FakeDisk::default();
    disk.set_capacity(80_000);
    let mut store = boot(&mut disk);
    assert_eq!(ask(&mut store, put("a", &vec![7; 65_000]), &mut disk), Some(Answer::Stored));
    assert_eq!(ask(&mut store, put("b", &[7; 8_000]), &mut disk), None);
    disk.set_capacity(1);
    for _ in 0..2 {
        disk.power_loss();
        assert_eq!(ask(&mut boot(&mut disk), get("a", 0, 1), &mut disk), bytes(&[7], 65_000));
    }
}

/// The path of the store's only object.
fn object(disk: &FakeDisk) -> &'static str {
    disk.file("object").leak()
}

#[test]
fn a_damaged_object_is_never_reported_as_absent() {
    let large = vec![7; 2_000];
    for spoilt in [0..1, 600..601, 0..3_000] {
        let mut disk = FakeDisk::default();
        let mut store = boot(&mut disk);
        ask(&mut store, put("a", &large), &mut disk);
        let path = object(&disk);
        disk.change(path, |contents| {
            let end = spoilt.end.min(contents.len());
            for byte in &mut contents[spoilt.start..end] {
                *byte ^= 1;
            }
        });
        // The first record only repeats the key.
        let expected = if spoilt == (0..1) { bytes(&[7; 5], 2_000) } else { Some(Answer::Damaged) };
        assert_eq!(ask(&mut store, get("a", 0, 5), &mut disk), expected, "{spoilt:?}");
        assert_eq!(ask(&mut boot(&mut disk), get("a", 0, 5), &mut disk), expected, "{spoilt:?} after a start");

        // Only a damaged object is replaced by another upload.
        let answer = if spoilt == (0..1) { Answer::Exists } else { Answer::Stored };
        assert_eq!(ask(&mut boot(&mut disk), put("a", &large), &mut disk), Some(answer), "{spoilt:?}");
        disk.power_loss();
        assert_eq!(ask(&mut boot(&mut disk), get("a", 0, 5), &mut disk), bytes(&[7; 5], 2_000), "{spoilt:?}");
    }
}

#[test]
fn an_object_whose_name_was_never_synced_is_durable_once_the_store_has_it() {
    let mut disk = FakeDisk::default();
    let mut store = boot(&mut disk);
    disk.fail("sync_dir", "", 1, DiskError::Io);
    let halted = store.ask(put("a", b"x"), &mut Disk::new(&mut disk));
    assert!(halted.is_err(), "what is durable is unknown");
    let mut store = boot(&mut disk);
    assert_eq!(ask(&mut store, put("a", b"x"), &mut disk), Some(Answer::Exists));
    disk.power_loss();
    assert_eq!(ask(&mut boot(&mut disk), get("a", 0, 1), &mut disk), bytes(b"x", 1));
}
