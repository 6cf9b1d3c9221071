//! The encoding of cookies.

use super::stored::{StampFile, decode, encode};
use contract::Wall;
use contract::admission::{Cookie, Roster, Stamp};
use xxhash_rust::xxh3::xxh3_64;

#[test]
fn a_cookie_reads_back_and_damage_never_yields_another() {
    let mut cookie = Cookie::new("store-0", None, Roster::default());
    for seed in 0..500_u64 {
        let random = xxh3_64(&seed.to_le_bytes());
        cookie.renew(random, Wall(random as i64));
        cookie.restore(Wall(random as i64), Some(random), [cookie.node.clone()].into());
        let mut bytes = encode(&cookie);
        assert_eq!(decode(&bytes).as_ref(), Some(&cookie));
        let at = (random % (bytes.len() as u64 - 1)) as usize;
        assert_eq!(decode::<Cookie>(&bytes[..at]), None);
        bytes[at] ^= 1 << (seed % 8);
        assert_eq!(decode::<Cookie>(&bytes), None, "seed {seed}");
    }
}

#[test]
fn a_stamp_stays_short() {
    let (node, late) = ("n".repeat(100), Wall(i64::MAX));
    let mut cookie = Cookie::new(&node, Some(Stamp::replacement(&node, u64::MAX, late, &[])), Roster::default());
    for _ in 0..100 {
        cookie.renew(0, late);
    }
    assert!(encode(&StampFile { node, stamp: cookie.stamp.unwrap(), running: false }).len() <= 512);
}

#[test]
fn a_stamp_survives_a_torn_overwrite_even_after_an_earlier_one() {
    use super::stored::{BLOCK, overwrite_order, read_stamp, write_stamp};
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("disk")).unwrap();
    let path = folder.path().join("disk").join(host::storage::STAMP);
    let file = StampFile { node: "a".to_owned(), stamp: Stamp::replacement("a", 7, Wall(1), &[]), running: true };
    for earlier in [0, BLOCK] {
        write_stamp(folder.path(), &file).unwrap();
        let mut bytes = std::fs::read(&path).unwrap();
        bytes[earlier..][..BLOCK].fill(0xff);
        let [next, _] = overwrite_order(&bytes).unwrap();
        bytes[next..][..BLOCK].fill(0xff);
        std::fs::write(&path, bytes).unwrap();
        assert_eq!(read_stamp(folder.path()).unwrap().unwrap().stamp, file.stamp);
    }
}

#[test]
fn the_stored_names_do_not_change() {
    let mut cookie = Cookie::new("a", None, Roster::default());
    cookie.renew(7, Wall(2_000_000));
    cookie.restore(Wall(3), Some(4), ["a".to_owned()].into());
    let disks = serde_json::json!({"a": {"generation": 0, "renewed": 2, "id": 7}});
    let restore = serde_json::json!({"at": 3, "backup": 4, "nodes": ["a"], "saved": disks, "seen": disks});
    let stored = serde_json::json!({
        "node": "a",
        "stamp": {"id": 7, "generation": 0, "renewals": [2]},
        "roster": {"first_disks": {"a": 7}, "disks": disks, "fixed": {}, "restore": restore},
    });
    assert_eq!(decode(&encode(&stored)), Some(cookie));
}
