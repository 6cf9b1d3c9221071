//! The encoding of cookies, and their storage on a disk that fails.

use super::gate::NodeGate;
use super::stored::{self, BLOCK, StampFile, decode, encode};
use contract::Wall;
use contract::admission::{Cookie, Roster, Stamp};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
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
    use super::stored::{overwrite_order, read_stamp, write_stamp};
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

const NODE: &str = "store-0";

/// A node with data, whose stamp has been renewed durably a number of times.
struct Fixture {
    _root: tempfile::TempDir,
    cluster: crate::node::Cluster,
    gate: NodeGate,
    stamp: PathBuf,
}

impl Fixture {
    fn new(renewals: usize) -> Fixture {
        let root = tempfile::tempdir().unwrap();
        let mut cluster = crate::node::cluster::tests::parse("name = 'n'\n[nodes]\nstore-0 = '127.0.0.1:1'").unwrap();
        cluster.data = root.path().join("data");
        let folder = cluster.data.join(NODE);
        fs::create_dir_all(folder.join("disk")).unwrap();
        fs::write(folder.join("disk/records"), "").unwrap();
        crate::node::folder::reset(&folder, "n", NODE).unwrap();
        let stamp = folder.join("disk").join(host::storage::STAMP);
        let gate = NodeGate::new(&cluster, folder, Cookie::new(NODE, None, Roster::default()));
        for _ in 0..renewals {
            gate.renew().unwrap();
        }
        gate.state().cookie.confirm();
        gate.store_roster().unwrap();
        Fixture { _root: root, cluster, gate, stamp }
    }

    /// The new stamp can be read back, as it can from the page cache.
    fn fail_last_sync(&self) {
        let renewed = self.gate.renew_with(|folder, file| {
            stored::write_stamp(folder, file)?;
            Err(rustix::io::Errno::IO.into())
        });
        assert!(renewed.is_err());
        self.gate.store_roster().unwrap();
    }

    fn stored_cookie(&self) -> Cookie {
        stored::read_cookie(&self.gate.folder, NODE).unwrap()
    }

    fn start(&self) -> Result<(), crate::node::StartError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(super::Keeper::admit(&self.cluster, 0, host::Security::Open)).map(drop)
    }
}

#[test]
fn nobody_learns_a_stamp_that_a_power_loss_can_undo() {
    for renewals in [0, 2] {
        let node = Fixture::new(renewals);
        let durable = fs::read(&node.stamp).ok();
        node.fail_last_sync();
        let mut peer = Cookie::new("peer", None, Roster::default());
        peer.meet(&node.gate.state().cookie).unwrap();
        peer.admit(&super::peers::local(&node.cluster)).unwrap();
        super::last_run::record(&node.cluster);
        match durable {
            Some(bytes) => fs::write(&node.stamp, bytes).unwrap(),
            None => fs::remove_file(&node.stamp).unwrap(),
        }
        assert_eq!(node.start(), Ok(()));
        assert_eq!(node.stored_cookie().admit(&[peer]), Ok(()));
    }
}

#[test]
fn a_failed_renewal_is_repeated_and_not_taken_for_another_disk() {
    for renewals in [0, 2] {
        let node = Fixture::new(renewals);
        node.fail_last_sync();
        let attempted = node.stored_cookie().stamp;
        assert_eq!(node.gate.disk_mismatch().unwrap(), None);
        assert!(node.gate.renew().unwrap());
        assert_eq!(node.gate.state().cookie.stamp, attempted);
    }
}

#[test]
fn a_start_rewrites_a_stamp_only_if_it_may_not_be_durable() {
    let node = Fixture::new(2);
    let is_rewritten = || {
        let before = node.stamp.metadata().unwrap().ino();
        node.start().unwrap();
        node.stamp.metadata().unwrap().ino() != before
    };
    assert!(!is_rewritten());
    node.fail_last_sync();
    assert!(is_rewritten());
}

#[test]
fn a_start_takes_the_newer_copy_and_a_refusal_says_how_to_keep_the_data() {
    let node = Fixture::new(1);
    let old = fs::read(&node.stamp).unwrap();
    node.gate.close().unwrap();
    let new = fs::read(&node.stamp).unwrap();
    for [first, second] in [[&old, &new], [&new, &old]] {
        fs::write(&node.stamp, [&first[..BLOCK], &second[BLOCK..]].concat()).unwrap();
        assert_eq!(node.start(), Ok(()));
    }
    fs::write(&node.stamp, old).unwrap();
    assert!(node.start().unwrap_err().to_string().contains("--keep-data"));
}
