//! Damaged and missing files fail a backup and the status, until they are repaired.

use crate::running::Running;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const EDGE: &[&str] = &["edge-0", "primary-0"];
const SETTINGS: &str = "[settings.edge]\ndrain_every = '50ms'\nsegment_bytes = 1024\n";

/// The files of a node that begin with `prefix` and are not empty, oldest first.
fn files(setup: &Running, node: &str, prefix: &str) -> Vec<PathBuf> {
    let entries = setup.folder.join("data").join(node).join("disk").read_dir().unwrap().map(Result::unwrap);
    let mut found = Vec::from_iter(entries.filter_map(|entry| {
        let name = entry.file_name().into_string().unwrap();
        let number = name.strip_prefix(prefix)?.split('-').nth(1)?.parse::<u64>().ok();
        (entry.metadata().unwrap().len() > 0).then(|| (number, entry.path()))
    }));
    found.sort();
    assert!(!found.is_empty(), "{node} has no {prefix}");
    found.into_iter().map(|(_, path)| path).collect()
}

/// Flips a byte, which is counted from the end if `at` is negative. A second call repairs it.
fn flip(file: &Path, at: isize) {
    let mut bytes = fs::read(file).unwrap();
    let at = at.rem_euclid(bytes.len().cast_signed()).cast_unsigned();
    bytes[at] ^= 0x55;
    fs::write(file, bytes).unwrap();
}

#[track_caller]
fn await_output(setup: &Running, line: &str, is_done: impl Fn(bool, &str) -> bool) {
    let began = Instant::now();
    loop {
        let output = setup.command(&Vec::from_iter(line.split(' '))).output().unwrap();
        let said = crate::program::printed(&output);
        if is_done(output.status.success(), &said) {
            return;
        }
        assert!(began.elapsed() < Duration::from_secs(60), "{line}: {said}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

fn put(setup: &Running, count: usize) {
    setup.feed(&["edge", "put", "--deadline", "60"], &format!("{:0100}\n", 0).repeat(count), 0);
}

fn await_ledger(setup: &Running, count: usize) {
    let rows = |said: &str| said.lines().filter(|line| !line.starts_with("note:")).count();
    await_output(setup, "edge ledger", |is_ok, said| is_ok && rows(said) == count);
}

/// A stopped cluster whose ledger has the sealed records 2 to 100.
fn sealed_ledger(test: &str) -> Running {
    let setup = Running::start(test, EDGE, SETTINGS);
    put(&setup, 100);
    await_ledger(&setup, 100);
    setup.expect("edge trim --before 2", 0, "");
    setup.expect("cluster down", 0, "");
    setup
}

#[test]
fn a_damaged_ledger_fails_the_status_across_a_restart_until_its_records_are_given_up() {
    let setup = sealed_ledger("damaged-ledger");
    flip(&files(&setup, "primary-0", "ledger1.records")[0], 20);
    setup.expect("cluster up", 0, "");
    await_output(&setup, "edge ledger --deadline 2", |is_ok, _| !is_ok);
    await_output(&setup, "cluster status", |is_ok, said| !is_ok && said.contains("skip_damage_at = 2"));
    setup.expect("cluster kill primary-0", 0, "");
    setup.expect("cluster up", 0, "");
    setup.expect("cluster status", 1, "skip_damage_at = 2");
    setup.expect("cluster down", 0, "");
    setup.expect("cluster backup monday", 1, "no backup was made");
    assert!(!setup.folder.join("monday").exists());

    let file = setup.folder.join("cluster.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap() + "[settings.primary]\nskip_damage_at = 2\n").unwrap();
    setup.expect("cluster up", 0, "");
    await_output(&setup, "cluster status", |is_ok, _| is_ok);
    setup.expect("cluster down", 0, "");
    setup.expect("cluster backup monday", 0, "");
}

#[test]
fn a_backup_reads_every_file_of_the_ledger() {
    let setup = sealed_ledger("ledger-files");
    let disk = setup.folder.join("data/primary-0/disk");
    let is_index = |path: &PathBuf| path.to_str().unwrap().contains("ledger1.ids-");
    let index = disk.read_dir().unwrap().map(|entry| entry.unwrap().path()).find(is_index).unwrap();
    for file in [files(&setup, "primary-0", "ledger1.records").remove(0), index] {
        let name = file.file_name().unwrap().to_str().unwrap();
        // In a log, this would pass for a torn write.
        flip(&file, -1);
        setup.expect("cluster backup monday", 1, name);
        flip(&file, -1);
        fs::rename(&file, setup.folder.join("aside")).unwrap();
        setup.expect("cluster backup monday", 1, name);
        fs::rename(setup.folder.join("aside"), &file).unwrap();
    }
    setup.expect("cluster backup monday", 0, "");
}

#[test]
fn a_restore_of_a_damaged_ledger_keeps_the_records_that_came_after_the_backup() {
    let setup = sealed_ledger("newer-records");
    setup.expect("cluster backup monday", 0, "");
    setup.expect("cluster up", 0, "");
    put(&setup, 20);
    await_ledger(&setup, 119);
    setup.expect("edge trim --before 3", 0, "");
    put(&setup, 10);
    await_ledger(&setup, 128);
    let before = setup.expect("edge ledger --from 3", 0, "");
    setup.expect("cluster down", 0, "");
    flip(&files(&setup, "primary-0", "ledger1.records")[0], 20);
    setup.expect("cluster backup tuesday", 1, "is damaged");
    setup.expect("cluster restore monday", 0, "records of its ledger that the backup lacks: 30");
    setup.expect("cluster up", 0, "");
    assert_eq!(setup.expect("edge ledger --from 3", 0, ""), before);
    setup.expect("cluster status", 0, "");
}

/// A stopped cluster with a backup of 10 records, after which it has got 200 more. Returns all rows.
fn grown_ledger(test: &str) -> (Running, Vec<String>) {
    let setup = Running::start(test, EDGE, SETTINGS);
    put(&setup, 10);
    await_ledger(&setup, 10);
    for line in ["cluster down", "cluster backup monday", "cluster up"] {
        setup.expect(line, 0, "");
    }
    put(&setup, 200);
    await_ledger(&setup, 210);
    let rows = setup.expect("edge ledger", 0, "").lines().map(str::to_owned).collect();
    setup.expect("cluster check edge-0 --wait", 0, "");
    setup.expect("cluster up edge-0", 0, "");
    setup.expect("cluster down", 0, "");
    (setup, rows)
}

/// `LSN:ID` of a row.
fn position(row: &str) -> String {
    Vec::from_iter(row.split(' ').take(2)).join(":")
}

#[test]
fn a_short_ledger_is_refused_and_a_restore_counts_its_loss_and_reuses_no_number() {
    let (setup, rows) = grown_ledger("short-ledger");
    let log = files(&setup, "primary-0", "ledger.log").pop().unwrap();
    let bytes = fs::read(&log).unwrap();
    fs::write(&log, &bytes[..bytes.len() / 2]).unwrap();
    setup.expect("cluster backup tuesday", 1, "went up to 210 when the node stopped");
    setup.expect("cluster up primary-0", 1, "went up to 210 when the node stopped");
    let restored = setup.command(&["cluster", "restore", "monday"]).output().unwrap();
    setup.expect("cluster up", 0, "");
    let kept = setup.expect("edge ledger", 0, "").lines().count();
    let loss = format!("could not keep {} records", 210 - kept);
    assert!(crate::program::printed(&restored).contains(&loss));
    setup.expect("cluster status", 1, &loss);
    put(&setup, 1);
    await_ledger(&setup, kept + 1);
    for resumed in ["--from 211".to_owned(), format!("--after {}", position(&rows[209]))] {
        assert!(setup.expect(&format!("edge ledger {resumed}"), 0, "").starts_with("211 "));
    }
    setup.expect("edge ledger --from 213", 5, "ends before LSN 212");
}

#[test]
fn after_a_lost_disk_the_ledger_refuses_numbers_that_may_have_changed_their_meaning() {
    let (setup, rows) = grown_ledger("reused-numbers");
    fs::remove_dir_all(setup.folder.join("data/primary-0/disk")).unwrap();
    setup.expect("cluster restore monday", 0, "");
    setup.expect("cluster up", 0, "");
    put(&setup, 30);
    await_ledger(&setup, 40);
    for line in ["edge ledger --from 12", "edge trim --before 12"] {
        setup.expect(line, 5, "the numbers from 11 on");
    }
    setup.expect(&format!("edge ledger --after {}", position(&rows[11])), 5, "replaced or restored");
    setup.expect(&format!("edge trim --before {}", position(&rows[11])), 5, "replaced or restored");
    assert_eq!(setup.expect("edge ledger --from 11", 0, "").lines().count(), 30);
    assert_eq!(setup.expect(&format!("edge ledger --after {}", position(&rows[4])), 0, "").lines().count(), 35);
    for line in ["cluster down primary-0", "cluster replace primary-0", "cluster up"] {
        setup.expect(line, 0, "");
    }
    setup.expect("edge ledger --from 2", 5, "the numbers from 1 on");
}

#[test]
fn a_short_file_of_a_backlog_fails_a_backup() {
    let setup = Running::prepare("short-backlog", EDGE, SETTINGS);
    setup.expect("cluster up edge-0", 0, "");
    put(&setup, 100);
    setup.expect("cluster down", 0, "");
    for file in files(&setup, "edge-0", "backlog1.log") {
        let bytes = fs::read(&file).unwrap();
        for kept in [0, bytes.len() / 2] {
            fs::write(&file, &bytes[..kept]).unwrap();
            setup.expect("cluster backup monday edge-0", 1, file.file_name().unwrap().to_str().unwrap());
        }
        fs::write(&file, bytes).unwrap();
    }
}

#[test]
fn missing_files_of_a_backlog_are_counted_until_they_are_back() {
    let setup = Running::prepare("missing-backlog", EDGE, SETTINGS);
    setup.expect("cluster up edge-0", 0, "");
    put(&setup, 100);
    setup.expect("cluster kill edge-0", 0, "");
    let backlog = files(&setup, "edge-0", "backlog1.log");
    let gone = [0, backlog.len() / 2, backlog.len() - 1].map(|at| (&backlog[at], fs::read(&backlog[at]).unwrap()));
    for (file, _) in &gone {
        fs::remove_file(file).unwrap();
    }
    setup.expect("cluster up", 0, "");
    await_output(&setup, "cluster status edge-0", |_, said| said.contains(" records=0") && !said.contains("lost=0"));
    let delivered = setup.expect("edge ledger", 0, "").lines().count();
    setup.expect("cluster status", 1, &format!("records_lost={}", 100 - delivered));
    setup.expect("cluster down", 0, "");
    setup.expect("cluster backup monday", 1, "is missing");
    for (file, bytes) in gone {
        fs::write(file, bytes).unwrap();
    }
    setup.expect("cluster up", 0, "");
    await_ledger(&setup, 100);
    await_output(&setup, "cluster status", |is_ok, _| is_ok);
}

#[test]
fn a_backup_verifies_the_routing_service_the_bookies_and_the_snapshots() {
    let nodes = ["rcs-0", "bookie-0", "bookie-1", "bookie-2", "rls-0", "dss_store-0", "dss_controller-0"];
    let setup = Running::start("damaged-services", &nodes, "[settings.rcs]\nsnapshot_entries = 10\n");
    fs::write(setup.folder.join("state"), [7; 2_000]).unwrap();
    setup.expect("snapshot put graph state --lsn 1 --deadline 60", 0, "");
    for number in 0..12 {
        setup.expect(&format!("rcs put key {number} --deadline 60"), 0, "");
    }
    setup.expect("log append one two --deadline 60", 0, "");
    setup.expect("cluster down", 0, "");
    let places = [
        ("rcs-0", "wal", 20),
        ("rcs-0", "snapshot", 20),
        ("bookie-1", "bookie.log", 20),
        ("dss_store-0", "object", -1),
    ];
    for (node, prefix, at) in places {
        let file = files(&setup, node, prefix).pop().unwrap();
        flip(&file, at);
        setup.expect("cluster backup monday", 1, &format!("{node}: its data is damaged"));
        flip(&file, at);
    }
    let journal = files(&setup, "bookie-1", "bookie.log").pop().unwrap();
    fs::write(&journal, [fs::read(&journal).unwrap(), b"torn".to_vec()].concat()).unwrap();
    setup.expect("cluster backup monday", 0, "which the next start cuts off");

    flip(&journal, 20);
    setup.expect("cluster up", 0, "");
    setup.expect("cluster status bookie-1", 1, "cluster replace");
    setup.expect("cluster down bookie-1", 0, "");
    setup.expect("cluster replace bookie-1 --force", 0, "");
    setup.expect("cluster up", 0, "");
    await_output(&setup, "cluster status bookie-1", |is_ok, _| is_ok);
}
