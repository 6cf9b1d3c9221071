//! A restore keeps the records of which an edge has the only copy.

use crate::running::Running;
use std::time::SystemTime;

const SETTINGS: &str = "[settings.edge]\ndrain_every = '50ms'\nsubmit_first = '20ms'\nsegment_bytes = 1024\n";

fn run(setup: &Running, commands: &[&str]) {
    for command in commands {
        setup.expect(&format!("cluster {command}"), 0, "");
    }
}

fn await_delivery(setup: &Running) {
    run(setup, &["check edge-0 --wait --deadline 60"]);
}

/// The backup has one record at the edge, which then reaches a primary that loses its disk. Forty more wait at the
/// running edge. Returns the ids of both groups.
fn lose_primary(test: &str) -> (Running, [String; 2]) {
    let setup = Running::prepare(test, &["edge-0", "primary-0"], SETTINGS);
    run(&setup, &["up edge-0"]);
    let saved = setup.expect("edge put monday", 0, "");
    run(&setup, &["down", "up primary-0", "down", "backup monday", "up"]);
    await_delivery(&setup);
    run(&setup, &["down"]);
    std::fs::remove_dir_all(setup.folder.join("data/primary-0")).unwrap();
    // The check has cordoned the edge.
    let _ = std::fs::remove_file(setup.folder.join("data/edge-0/disk/cordoned"));
    run(&setup, &["up edge-0"]);
    let waiting = setup.feed(&["edge", "put", "--deadline", "60"], &"tuesday\n".repeat(40), 0);
    (setup, [saved, waiting])
}

#[track_caller]
fn assert_delivered(setup: &Running, ids: &str) {
    await_delivery(setup);
    let status = setup.check(&Vec::from_iter(["edge", "status"].into_iter().chain(ids.lines())), 0);
    assert_eq!(status.matches("delivered").count(), ids.lines().count(), "{status}");
}

#[test]
fn a_restored_edge_delivers_its_present_records_and_those_of_the_backup() {
    let (setup, ids) = lose_primary("restored-edge");
    run(&setup, &["down"]);
    setup.expect("cluster restore monday", 0, "edge-0 keeps its undelivered records");
    run(&setup, &["up"]);
    assert_delivered(&setup, &ids.concat());
}

#[test]
fn an_edge_that_runs_through_a_restore_rejoins_and_can_get_the_records_of_the_backup() {
    let (setup, [saved, waiting]) = lose_primary("absent-edge");
    let restore = format!("cluster restore monday --at {}", SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs());
    setup.expect(&format!("{restore} primary-0 --without edge-0"), 0, "edge-0 keeps its undelivered records");
    run(&setup, &["up primary-0"]);
    assert_delivered(&setup, &waiting);
    run(&setup, &["down edge-0"]);
    setup.expect(&format!("{restore} edge-0"), 0, "gets those of the backup");
    run(&setup, &["up"]);
    assert_delivered(&setup, &saved);
}

#[test]
fn a_restore_does_not_carry_over_the_records_of_a_wrong_volume() {
    let [ours, theirs] = [(); 2].map(|()| Running::start("wrong-volume", &["edge-0", "primary-0"], SETTINGS));
    ours.expect("edge put ours", 0, "");
    run(&ours, &["down", "backup monday"]);
    run(&theirs, &["down primary-0"]);
    let foreign = theirs.expect("edge put theirs", 0, "");
    run(&theirs, &["down"]);
    let disk = "data/edge-0/disk";
    std::fs::remove_dir_all(ours.folder.join(disk)).unwrap();
    std::fs::rename(theirs.folder.join(disk), ours.folder.join(disk)).unwrap();
    run(&ours, &["restore monday", "up"]);
    ours.expect(&format!("edge status {}", foreign.trim()), 1, "not found");
}

#[test]
fn an_old_copy_of_an_edge_does_not_join_a_restore() {
    let setup = Running::start("outdated-edge", &["edge-0", "primary-0"], SETTINGS);
    let shell = |line: &str| {
        let status = std::process::Command::new("sh").args(["-ec", line]).current_dir(&setup.folder).status();
        assert!(status.unwrap().success(), "{line}");
    };
    setup.expect("edge put monday", 0, "");
    run(&setup, &["down", "backup monday"]);
    shell("cp -a data/edge-0 old");
    run(&setup, &["up edge-0"]);
    setup.expect("edge put tuesday", 0, "");
    run(&setup, &["down"]);
    // The edge moves to a machine of its own, where only the roster of the last run knows of its latest start.
    shell("mkdir -p far/data; cp cluster.toml data.roster far; mv old far/data/edge-0; rm -r data/edge-0");
    let at = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
    run(&setup, &[&format!("restore monday primary-0 --without edge-0 --at {at}"), "up primary-0"]);
    let started = setup.command(&["cluster", "up", "far/cluster.toml", "edge-0"]).output().unwrap();
    run(&setup, &["down far/cluster.toml edge-0"]);
    assert!(crate::program::printed(&started).contains("is an old copy"), "{started:?}");
}

#[test]
fn a_remote_edge_keeps_running_through_a_restart_a_backup_and_a_restore_of_its_primary() {
    let [center, remote] = [(); 2].map(|()| Running::prepare("remote-edge", &["edge-0", "primary-0"], SETTINGS));
    std::fs::copy(center.folder.join("cluster.toml"), remote.folder.join("cluster.toml")).unwrap();
    run(&remote, &["up edge-0"]);
    run(&center, &["up primary-0"]);
    assert_delivered(&remote, &remote.expect("edge put sunday", 0, ""));
    // The check has cordoned the edge.
    run(&remote, &["up edge-0"]);
    run(&center, &["restart primary-0", "down"]);
    let waiting = remote.expect("edge put monday", 0, "");
    center.expect("cluster backup monday primary-0", 0, "lacks the records that wait at edge-0");
    std::fs::remove_dir_all(center.folder.join("data/primary-0")).unwrap();
    center.expect("cluster up primary-0", 1, "cluster restore");
    let at = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let restore = format!("cluster restore monday primary-0 --without edge-0 --at {at}");
    let said = center.expect(&restore, 0, "monday lacks the records that waited at edge-0");
    assert!(!said.contains("restore it"), "{said}");
    run(&center, &["up primary-0"]);
    assert_delivered(&remote, &waiting);
}

#[test]
fn replacing_an_edge_warns_of_its_records_and_says_how_to_deliver_them() {
    let setup = Running::start("replaced-edge", &["edge-0", "primary-0"], SETTINGS);
    run(&setup, &["down primary-0"]);
    let waiting = setup.expect("edge put monday", 0, "");
    run(&setup, &["down"]);
    setup.expect("cluster replace edge-0", 0, "has undelivered records");
    let folder = setup.folder.join("data/edge-0");
    for file in folder.join("replaced-1/disk").read_dir().unwrap().map(Result::unwrap) {
        std::fs::rename(file.path(), folder.join("disk").join(file.file_name())).unwrap();
    }
    run(&setup, &["replace edge-0 --keep-data", "up"]);
    assert_delivered(&setup, &waiting);
}

#[test]
fn an_interrupted_restore_still_keeps_the_newer_records_of_the_ledger() {
    let setup = Running::start("resumed-restore", &["edge-0", "primary-0"], SETTINGS);
    let saved = setup.expect("edge put monday", 0, "");
    assert_delivered(&setup, &saved);
    run(&setup, &["up edge-0", "down", "backup monday", "up"]);
    let newer = setup.expect("edge put tuesday", 0, "");
    assert_delivered(&setup, &newer);
    run(&setup, &["down"]);
    // This is the state just after a restore has moved the disk aside.
    let folder = setup.folder.join("data/primary-0");
    std::fs::create_dir(folder.join("replaced-1")).unwrap();
    std::fs::rename(folder.join("disk"), folder.join("replaced-1/disk")).unwrap();
    for marker in ["replaced-1/carry-source", "restoring"] {
        std::fs::write(folder.join(marker), "").unwrap();
    }
    run(&setup, &["restore monday", "up"]);
    assert_delivered(&setup, &(saved + &newer));
}
