//! Backups and restores of two small node folders, with damage and interruptions.

use super::*;
use crate::node::folder::{Folder, FolderError, RESTORING};
use contract::Wall;
use host::ReservedPort;
use std::fs;
use tempfile::TempDir;

/// Two nodes with a file each, which says "old" in the backup and "new" in the data.
struct Fixture {
    root: TempDir,
    cluster: Cluster,
    _ports: [ReservedPort; 2],
}

impl Fixture {
    fn new() -> Fixture {
        let root = TempDir::new().unwrap();
        let ports = [(); 2].map(|()| ReservedPort::on_loopback().unwrap());
        let [first, second] = ports.each_ref().map(ReservedPort::address);
        let text = format!("name = 'n'\n[nodes]\nstore-0 = '{first}'\nstore-1 = '{second}'");
        let mut cluster = crate::node::cluster::tests::parse(&text).unwrap();
        cluster.data = root.path().join("data");
        let fixture = Fixture { root, cluster, _ports: ports };
        fixture.run("old");
        fixture.back_up(2, "backup").unwrap();
        fixture.run("new");
        fixture
    }

    fn claim(&self, node: &str) -> Result<Folder, FolderError> {
        Folder::claim(&self.cluster.data.join(node), "n", node)
    }

    fn run(&self, content: &str) {
        for node in &self.cluster.nodes {
            let mut folder = self.claim(&node.name).unwrap();
            folder.begin().unwrap();
            fs::create_dir_all(folder.disk().join("empty")).unwrap();
            fs::write(folder.disk().join("file"), content).unwrap();
        }
    }

    fn back_up(&self, nodes: usize, to: &str) -> Result<()> {
        back_up(&self.cluster, &Vec::from_iter(&self.cluster.nodes[..nodes]), &self.root.path().join(to)).map(drop)
    }

    fn restore(&self, at: i64) -> Result<restore::Restored> {
        restore(
            &self.cluster,
            &Vec::from_iter(&self.cluster.nodes),
            &self.root.path().join("backup"),
            Wall(at),
            false,
            &[],
        )
    }

    fn contents(&self, disk: &str) -> [String; 2] {
        [0, 1]
            .map(|index| fs::read_to_string(self.root.path().join(format!("data/store-{index}/{disk}/file"))).unwrap())
    }

    #[track_caller]
    fn assert_refused(&self, reason: &str) {
        let why = error_of(self.restore(5));
        assert!(why.contains(reason), "{why}");
        assert_eq!(self.contents("disk"), ["new", "new"]);
        self.claim("store-0").unwrap();
    }
}

#[track_caller]
fn error_of(result: Result<impl std::fmt::Debug>) -> String {
    format!("{:#}", result.unwrap_err())
}

#[test]
fn a_restore_keeps_the_present_data_and_records_a_rising_time() {
    let site = Fixture::new();
    assert!(site.restore(5).unwrap().verified);
    assert!(site.root.path().join("data/store-1/disk/empty").is_dir());
    assert_eq!(site.claim("store-0").unwrap().begin(), Ok(3));
    assert!([4, 5].iter().all(|at| error_of(site.restore(*at)).contains("is not later")));
    assert_eq!(site.restore(6).unwrap().kept.unwrap(), "replaced-2");
    assert_eq!([site.contents("disk"), site.contents("replaced-1/disk")], [["old", "old"], ["new", "new"]]);
    assert!(site.cluster.nodes.iter().all(|node| last_restore(&site.cluster.folder(node)).unwrap() == Some(Wall(6))));
}

#[test]
fn a_changed_or_missing_file_is_refused() {
    let site = Fixture::new();
    for file in ["store-1/disk/file", "store-1/node.toml", CHECKSUMS] {
        let path = site.root.path().join("backup").join(file);
        let whole = fs::read(&path).unwrap();
        for at in (0..whole.len()).step_by(37) {
            let mut flipped = whole.clone();
            flipped[at] ^= 0x81;
            for damaged in [&flipped, &whole[..at.min(whole.len() - 2)]] {
                fs::write(&path, damaged).unwrap();
                site.assert_refused("backup");
            }
        }
        fs::remove_file(&path).unwrap();
        site.assert_refused(file);
        fs::write(&path, whole).unwrap();
    }
    fs::write(site.root.path().join("backup/store-1/disk/more"), "").unwrap();
    site.assert_refused("store-1/disk/more");
}

#[test]
fn another_cluster_is_neither_restored_nor_replaced() {
    let site = Fixture::new();
    for (folder, remedy) in [("data", "correct `data`"), ("backup", "use another backup")] {
        let identity = "format = 1\ncluster = 'other'\nnode = 'store-1'\nincarnation = 1";
        fs::write(site.root.path().join(folder).join("store-1/node.toml"), identity).unwrap();
        site.assert_refused(remedy);
    }
}

#[test]
fn a_plain_copy_is_restored_without_a_data_directory() {
    let site = Fixture::new();
    fs::remove_dir_all(site.root.path().join("backup")).unwrap();
    fs::rename(&site.cluster.data, site.root.path().join("backup")).unwrap();
    let restored = site.restore(5).unwrap();
    assert_eq!((restored.verified, restored.kept), (false, None));
    assert_eq!(site.contents("disk"), ["new", "new"]);
}

#[test]
fn an_interrupted_restore_blocks_the_node_and_can_be_repeated() {
    let site = Fixture::new();
    site.restore(5).unwrap();
    let node = site.root.path().join("data/store-1");
    fs::write(node.join(RESTORING), "").unwrap();
    fs::create_dir(node.join("staged")).unwrap();
    fs::rename(node.join("node.toml"), node.join("staged/node.toml")).unwrap();
    assert!(site.claim("store-1").unwrap_err().0.contains("run `cluster restore` again"));
    assert!(error_of(site.back_up(2, "second")).contains("interrupted restore"));
    site.restore(5).unwrap();
    site.claim("store-1").unwrap();
    assert_eq!([site.contents("disk"), site.contents("replaced-1/disk")], [["old", "old"], ["new", "new"]]);
}

#[test]
fn a_backup_needs_a_new_folder_and_all_nodes_stopped() {
    let site = Fixture::new();
    assert!(error_of(site.back_up(2, "backup")).contains("not empty"));
    assert!(error_of(site.back_up(2, "data/store-0/disk/a/b")).contains("outside"));
    assert!(error_of(site.back_up(1, "second")).contains("store-1 has data here too"));
    let running = site.claim("store-1").unwrap();
    assert!(error_of(site.back_up(2, "second")).contains("store-1 is in use"));
    fs::remove_dir_all(running.path()).unwrap();
    let remote = std::net::TcpListener::bind(site.cluster.nodes[1].address).unwrap();
    assert!(error_of(site.back_up(1, "second")).contains("store-1 runs at"));
    drop(remote);
    assert!(error_of(site.back_up(2, "second")).contains("store-1 has no data"));
    site.back_up(1, "second").unwrap();
}

#[test]
fn a_restore_brings_back_the_gateways_key_and_keeps_later_values() {
    let site = Fixture::new();
    let folder = site.cluster.data.join("placeholders");
    let put = |key: &str, values: &str| {
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("key"), key).unwrap();
        fs::write(folder.join("a.values-1"), values).unwrap();
    };
    let read = |name: &str| fs::read_to_string(folder.join(name)).unwrap();
    put("first", "\none\n");
    fs::remove_dir_all(site.root.path().join("backup")).unwrap();
    site.back_up(2, "backup").unwrap();
    fs::remove_dir_all(&folder).unwrap();
    site.restore(1).unwrap();
    assert_eq!([read("key"), read("a.values-1")], ["first", "\none\n"]);
    for (at, present) in [(2, "\none\n\nother\n"), (3, "\nother\n")] {
        put("second", present);
        site.restore(at).unwrap();
        assert_eq!([read("key"), read("a.values-1"), read("replaced-1/key")], ["first", "\none\n\nother\n", "second"]);
    }
    fs::write(site.root.path().join("backup/placeholders/key"), "worst").unwrap();
    site.assert_refused("placeholders does not match");
}
