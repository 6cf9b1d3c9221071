//! Compatibility with every release: its stored data opens and accepts writes, and its names still exist.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "the tests start programs and talk to them"
)]
#![cfg(all(feature = "real", feature = "planted"))]

mod files;
mod http;
mod libraries;
mod names;
#[path = "../program/mod.rs"]
mod program;
mod sandbox;
mod transcript;

use sandbox::Sandbox;
use std::process::Command;
use std::time::Duration;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released");
const FIRST: &str = "a085d81";
const SECOND: &str = "6e590f6";
const RELEASES: [&str; 2] = [FIRST, SECOND];
/// Only a failing test waits this long.
const TIMEOUT: Duration = Duration::from_secs(90);

/// `STORMPROOF_PROGRAM` selects another build, to check the fixtures against the release itself.
fn program(args: &str) -> Command {
    let mut command = Command::new(std::env::var("STORMPROOF_PROGRAM").unwrap_or(program::PROGRAM.to_owned()));
    // A variable such as STORMPROOF_CLUSTER would send the writes to a developer's own cluster.
    command.args(args.split_whitespace()).env_clear();
    command
}

fn check(release: &str, fixture: &str) {
    transcript::replay(&mut Sandbox::copy_of(release, fixture)).unwrap_or_else(|error| panic!("{error}"));
}

fn check_all_releases(fixture: &str) {
    for release in RELEASES {
        check(release, fixture);
    }
}

#[test]
fn a_workspace_opens() {
    check_all_releases("workspace");
}

#[test]
fn an_archive_opens() {
    check_all_releases("archive");
}

#[test]
fn keys_logs_snapshots_and_edge_records_open() {
    check_all_releases("services");
}

#[test]
fn old_folders_get_an_identity() {
    for release in RELEASES {
        let sandbox = Sandbox::copy_of(release, "services");
        let start = |nodes: &str| {
            let output = program(&format!("cluster up {nodes}")).current_dir(&sandbox.folder).output().unwrap();
            assert!(program("cluster down --force").current_dir(&sandbox.folder).status().unwrap().success());
            String::from_utf8(output.stderr).unwrap()
        };
        assert_eq!(start(""), "");
        std::fs::remove_dir_all(sandbox.folder.join("data/primary-0")).unwrap();
        assert!(start("primary-0").contains("cluster replace primary-0"), "{release}");
    }
}

#[test]
fn territories_open() {
    check_all_releases("territories");
}

#[test]
fn a_relay_opens() {
    check_all_releases("atproto");
}

#[test]
fn outbound_evidence_and_budgets_open() {
    check_all_releases("outbound");
}

#[test]
fn scenarios_tokens_recordings_and_sweeps_open() {
    check_all_releases("simulator");
}

#[test]
fn a_backup_is_restored() {
    check(SECOND, "backup");
}

#[test]
fn large_writes_of_a_restored_routing_service_open() {
    check(SECOND, "large");
}

#[test]
fn a_restored_node_starts() {
    check(SECOND, "restored");
}

#[test]
fn recordings_of_nodes_open() {
    check(SECOND, "recordings");
}

#[test]
fn placeholders_jobs_and_detailed_evidence_open() {
    check(SECOND, "gateway");
}

#[test]
fn shrunk_files_with_operator_actions_and_host_limits_replay() {
    check(SECOND, "operator");
}

#[test]
fn coverage_results_merge() {
    check(SECOND, "cover");
}

#[test]
fn lost_data_is_reported() {
    let mut sandbox = Sandbox::copy_of(FIRST, "workspace");
    std::fs::remove_file(sandbox.folder.join("w/state/totals.json")).unwrap();
    let error = transcript::replay(&mut sandbox).unwrap_err().to_string();
    assert!(error.contains(r#"files was ["totals"] and is []"#), "{error}");
}
