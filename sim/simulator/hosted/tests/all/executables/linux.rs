//! What an executable can do, and where that ends.

use crate::harness::{ended, failure, said};
use facade::hosted::Sim;
use scenario::Scenario;
use scenario::engine::End;
use serde_json::json;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;
use std::time::Duration;

static DYNAMIC: LazyLock<PathBuf> = LazyLock::new(|| super::build("linux", &[]));
static STATIC: LazyLock<PathBuf> = LazyLock::new(|| super::build("linux", &["-static"]));

pub fn client(path: &Path, args: &[&str]) -> Sim {
    let table = format!("[[workload]]\nname = 'test'\n[program.test]\npath = {}\nargs = {args:?}", json!(path));
    Sim::new().executable("idle", 1, "/bin/true").with(&table)
}

#[track_caller]
pub fn passes_here_and_on_linux(program: &Path, test: &str) {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    assert!(Command::new(program).arg(test).current_dir(&folder).status().unwrap().success());
    for seed in 0..8 {
        said(&client(program, &[test]), seed);
    }
}

#[test]
fn processes_signals_and_shared_memory_work_as_on_linux() {
    for program in [&*DYNAMIC, &*STATIC] {
        for test in ["processes", "programs", "signals", "sharing", "segments", "threads", "ownership", "senders"] {
            let folder = tempfile::tempdir().unwrap();
            assert!(Command::new(program).arg(test).current_dir(&folder).status().unwrap().success(), "{test}");
            for seed in 0..4 {
                assert_eq!(ended(&client(program, &[test]), seed).end, End::Converged, "{test}, seed {seed}");
            }
        }
    }
}

#[test]
fn clocks_addresses_and_random_numbers_follow_from_the_seed() {
    let sim = client(&DYNAMIC, &["inputs"]);
    let first = said(&sim, 1);
    assert!(first[0].starts_with("1767225600 "), "{first:?}");
    assert_eq!(said(&sim, 1), first);
    assert_ne!(said(&sim, 2), first);
}

#[test]
fn the_time_stamp_counter_is_simulated_in_loaded_and_in_generated_code() {
    let headless = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let headless = headless.path().join("program");
    fs::copy(&*STATIC, &headless).unwrap();
    let mut bytes = fs::read(&headless).unwrap();
    // Without `e_shoff` and `e_shnum`, nothing says where the code is.
    bytes[0x28..0x30].fill(0);
    bytes[0x3c..0x40].fill(0);
    fs::write(&headless, bytes).unwrap();
    for (program, args) in [
        (&*DYNAMIC, &["loaded_code"][..]),
        (&headless, &["loaded_code"]),
        (&*DYNAMIC, &["generated_code", "mmap"]),
        (&*DYNAMIC, &["generated_code", "mprotect"]),
    ] {
        assert_eq!(ended(&client(program, args), 1).end, End::Converged, "{program:?} {args:?}");
    }
}

#[test]
fn the_coarse_clocks_agree_with_the_system_call_and_need_none() {
    assert_eq!(ended(&client(&DYNAMIC, &["clocks"]), 1).end, End::Converged);
}

#[test]
fn a_race_between_two_calls_is_found_and_repeats() {
    let sim = client(&STATIC, &["race"]);
    let is_lost =
        |seed: &u64| matches!(ended(&sim, *seed).end, End::Panicked(it) if it.to_string().contains("== 2000"));
    let seed = (0..100).find(is_lost).expect("an update is lost");
    assert_eq!(ended(&sim, seed).world.fingerprint(), ended(&sim, seed).world.fingerprint());
}

#[test]
fn no_real_file_changes_and_only_mounted_ones_show() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("file");
    fs::write(&file, "old").unwrap();
    let mount = format!("program.test.mounts.'/data' = {}", json!(folder.path()));
    said(&client(&DYNAMIC, &["overwrite", file.to_str().unwrap()]).with(&mount), 0);
    assert_eq!(fs::read(&file).unwrap(), b"old");
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
}

#[test]
fn each_misbehaviour_fails_the_run_with_its_cause() {
    for (test, expected) in [
        ("crash", "a segmentation fault at a null pointer"),
        ("bad_line", "line 2 for /dev/facts is no fact: it is not JSON"),
        ("printing", "printed more than 128 MiB"),
        ("leaking", "more than 2 GiB of memory"),
        ("forking", "more than 4096 threads and processes"),
        ("computing", "computed for 5 s"),
    ] {
        let message = failure(&client(&DYNAMIC, &[test]));
        assert!(message.contains(expected), "{test}: {message}");
    }
    assert!(failure(&client("/bin/sh".as_ref(), &["-c", "nothing"])).contains("add its folder to `mounts`"));
}

#[test]
fn memory_that_processes_share_counts_once() {
    said(&client(&STATIC, &["workers"]), 0);
}

#[test]
fn a_file_that_cannot_run_is_refused_when_the_scenario_is_read() {
    let whole = fs::read(&*DYNAMIC).unwrap();
    let for_arm = [&whole[..18], &[183, 0], &whole[20..]].concat();
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("program");
    let error = || {
        let sim = client(&path, &[]);
        Scenario::parse("test.toml", &sim.scenario(), &sim.registry()).err().unwrap().to_string()
    };
    assert!(error().contains("there is no executable"), "{}", error());
    for (bytes, expected) in [
        (&for_arm[..], "another processor"),
        (&whole[..5_000], "damaged or incomplete"),
        (&whole, "chmod +x"),
        (b"MZ", "for Windows"),
        (b"#!/bin/sh\r\n", "Unix line endings"),
        (b"", "no executable of Linux"),
    ] {
        fs::write(&path, bytes).unwrap();
        assert!(error().contains(expected), "{}", error());
    }
}

#[test]
fn no_child_outlives_a_killed_simulator() {
    const VICTIM: &str = "STORMPROOF_TEST_VICTIM";
    if let Some(program) = std::env::var_os(VICTIM) {
        let sim =
            client(program.as_ref(), &["searching"]).executable("waiting", 1, "/bin/sleep").args("waiting", ["99"]);
        panic!("nobody killed this process: {}", failure(&sim));
    }
    let mut command = Command::new(std::env::current_exe().unwrap());
    let mut victim = command.arg("no_child_outlives").env(VICTIM, &*STATIC).stdout(Stdio::null()).spawn().unwrap();
    let read = |process: &Path, file| fs::read_to_string(process.join(file)).unwrap_or_default();
    let mut children: Vec<PathBuf> = Vec::new();
    while !children.iter().any(|child| read(child, "maps").contains("linux-static")) {
        assert!(victim.try_wait().unwrap().is_none());
        std::thread::sleep(Duration::from_millis(100));
        children = fs::read_dir("/proc").unwrap().map(|entry| entry.unwrap().path()).collect();
        children.retain(|process| read(process, "status").contains(&format!("PPid:\t{}\n", victim.id())));
    }
    victim.kill().unwrap();
    victim.wait().unwrap();
    for _ in 0..6_000 {
        children.retain(|child| !read(child, "maps").is_empty());
        std::thread::sleep(Duration::from_millis(10 * children.len() as u64));
    }
    assert!(children.is_empty(), "{children:?}");
}
