//! Replays the shrunk files and tokens of an executable and of a hosted function.

use super::sandbox::Sandbox;
use super::{FIFTH, FIXTURES, FOURTH, THIRD, check, transcript};
use runner::{Registry, Scenario};
use scenario::run::Keep;
use std::fs::{self, File};
use std::io::{self, Write};
use std::process::Command;
use std::time::Duration;

#[test]
fn shrunk_files_and_tokens_of_executables_replay() {
    let mut sandbox = Sandbox::copy_of(THIRD, "executables");
    // Rust links with this compiler, so every machine that builds the test has it.
    assert!(Command::new("cc").args(["list.c", "-o", "list"]).current_dir(&sandbox.folder).status().unwrap().success());
    transcript::replay(&mut sandbox).unwrap_or_else(|error| panic!("{error}"));
}

#[test]
fn shrunk_files_tokens_and_sweeps_of_an_application_open() {
    check(FOURTH, "simulator");
    check(FIFTH, "simulator");
}

/// Stores a value without a sync, and then durably records that it has. The fixture was shrunk on exactly this code.
fn writer() -> io::Result<()> {
    if fs::exists("stored")? && fs::read("value").unwrap_or_default().is_empty() {
        return Err(io::Error::other(fs::read_to_string("/etc/complaint")?));
    }
    for step in hosted::steps(10) {
        if hosted::choose(0..4) == 3 {
            writeln!(File::options().create(true).append(true).open("value")?, "{}", step.id)?;
            File::create("stored")?.sync_all()?;
            File::open(".")?.sync_all()?;
        }
        std::thread::sleep(Duration::from_millis(200));
    }
    Ok(())
}

fn registry() -> Registry {
    let idle = hosted::system("idle", "does nothing", || ());
    Registry::of(vec![idle, hosted::client("writer", "stores values", writer)], [])
}

#[test]
fn a_shrunk_file_of_a_hosted_function_replays() {
    let registry = registry();
    let scenario = Scenario::load(&format!("{FIXTURES}/{THIRD}/hosted/unsynced.toml"), &registry).unwrap();
    let verdict = scenario.run(&registry, scenario.saved_seed().unwrap(), Keep::of(false)).unwrap().verdict;
    assert_eq!(verdict.signature(), scenario.expect.signature.as_deref());
}
