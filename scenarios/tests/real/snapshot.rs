//! Stores, lists, checks and restores snapshots of a running cluster, as operators do.

use crate::running::Running;
use serde_json::Value;
use std::fs;
use std::path::Path;

const NODES: [&str; 3] = ["rcs-0", "dss_store-0", "dss_controller-0"];

/// Runs `stormproof snapshot` and reads its output.
#[track_caller]
fn json(running: &Running, args: &[&str]) -> Value {
    serde_json::from_str(&running.check(&[&["snapshot"], args, &["--json"]].concat(), 0)).unwrap()
}

/// Changes a byte in the middle of the longest file of the object store.
fn damage(folder: &Path) {
    let files = fs::read_dir(folder.join("data/dss_store-0")).unwrap().flat_map(|entry| {
        let path = entry.unwrap().path();
        if path.is_dir() {
            fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()).collect()
        } else {
            vec![path]
        }
    });
    let longest = files.max_by_key(|path| fs::metadata(path).unwrap().len()).unwrap();
    let mut bytes = fs::read(&longest).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(longest, bytes).unwrap();
}

#[test]
fn a_snapshot_is_stored_listed_checked_and_restored() {
    let setup = Running::start("snapshots", &NODES, "");
    // Several parts, the last one short.
    let state: Vec<u8> = (0..1_000_000_u32).map(|index| (index.wrapping_mul(2_654_435_761) >> 24) as u8).collect();
    fs::write(setup.folder.join("old"), b"the old state").unwrap();
    fs::write(setup.folder.join("new"), &state).unwrap();
    let old = json(&setup, &["put", "t", "old", "--lsn", "10"]);
    let new = json(&setup, &["put", "t", "new", "--lsn", "20"]);
    assert!(setup.check(&["snapshot", "put", "t", "old", "--lsn", "20"], 5).contains("--lsn"), "it would go back");

    let listed = json(&setup, &["list", "t"]);
    let row = |index: usize| {
        let it = &listed["snapshots"][index];
        (it["snapshot"].clone(), it["state"].clone(), it["lsn"].clone(), it["bytes"].clone())
    };
    assert_eq!(row(0), (old["snapshot"].clone(), "SUPERSEDED".into(), 10.into(), 13.into()));
    assert_eq!(row(1), (new["snapshot"].clone(), "COMMITTED".into(), 20.into(), 1_000_000.into()));
    assert!(setup.check(&["snapshot", "list"], 0).contains("COMMITTED"));

    assert_eq!(setup.check(&["snapshot", "verify"], 0).matches("correct").count(), 2);
    if cfg!(target_os = "linux") {
        let full = fs::File::options().write(true).open("/dev/full").unwrap();
        let ended = setup.command(&["snapshot", "list", "--json"]).stdout(full).output().unwrap();
        assert_eq!(ended.status.code(), Some(7));
        assert!(serde_json::from_slice::<Value>(&ended.stderr).unwrap()["error"].is_string());
    }
    fs::write(setup.folder.join("restored.part"), b"mine").unwrap();
    setup.check(&["snapshot", "restore", "t", "restored"], 0);
    assert_eq!(fs::read(setup.folder.join("restored.part")).unwrap(), b"mine");
    assert!(fs::read(setup.folder.join("restored")).unwrap() == state, "every byte comes back");
    assert!(setup.check(&["snapshot", "restore", "t", "restored"], 2).contains("exists already"));
    assert!(setup.check(&["snapshot", "restore", "nobody", "x"], 1).contains("no committed snapshot"));

    damage(&setup.folder);
    assert!(setup.check(&["snapshot", "verify"], 1).contains("damaged"));
    assert!(setup.check(&["snapshot", "restore", "t", "broken"], 1).contains("--snapshot ID"));
    assert!(
        setup.folder.read_dir().unwrap().all(|it| !it.unwrap().file_name().to_string_lossy().starts_with("broken"))
    );
    let id = old["snapshot"].as_str().unwrap();
    setup.check(&["snapshot", "restore", "t", "fallback", "--snapshot", id], 0);
    assert_eq!(fs::read(setup.folder.join("fallback")).unwrap(), b"the old state");
}
