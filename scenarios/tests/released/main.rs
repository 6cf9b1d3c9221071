//! Compatibility with every release: its stored data opens and accepts writes, and its names still exist.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "the tests start programs and talk to them"
)]
#![cfg(all(feature = "real", feature = "planted"))]

mod actors;
mod files;
mod formats;
mod http;
mod libraries;
mod locks;
mod names;
#[path = "../program/mod.rs"]
mod program;
#[cfg(all(feature = "executables", target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod programs;
mod s2;
mod sandbox;
mod transcript;

use sandbox::Sandbox;
use std::process::Command;
use std::time::Duration;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released");
const FIRST: &str = "a085d81";
const SECOND: &str = "6e590f6";
const THIRD: &str = "1ecfe18";
const FOURTH: &str = "0.1.2";
const FIFTH: &str = "0.2.0";
/// Only a failing test waits this long.
const TIMEOUT: Duration = Duration::from_secs(90);

/// `STORMPROOF_PROGRAM` selects another build, to check the fixtures against the release itself.
fn program(args: &str) -> Command {
    let mut command = Command::new(std::env::var("STORMPROOF_PROGRAM").unwrap_or(program::PROGRAM.to_owned()));
    // A variable such as STORMPROOF_CLUSTER would send the writes to a developer's own cluster.
    command.env_clear();
    let mut words = args.split_whitespace().peekable();
    command.envs(words.next_if(|word| word.contains('=')).and_then(|variable| variable.split_once('=')));
    command.args(words);
    command
}

fn check(release: &str, fixture: &str) {
    transcript::replay(&mut Sandbox::copy_of(release, fixture)).unwrap_or_else(|error| panic!("{error}"));
}

fn check_up_to_third(fixture: &str) {
    for release in [FIRST, SECOND, THIRD] {
        check(release, fixture);
    }
}

#[test]
fn a_workspace_opens() {
    check_up_to_third("workspace");
}

#[test]
fn an_archive_opens() {
    check_up_to_third("archive");
}

#[test]
fn keys_logs_snapshots_and_edge_records_open() {
    check_up_to_third("services");
}

#[test]
fn old_folders_get_an_identity() {
    for release in [FIRST, SECOND] {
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
    check_up_to_third("territories");
}

#[test]
fn a_relay_opens() {
    check(FIRST, "atproto");
    check(SECOND, "atproto");
    check(FOURTH, "atproto");
    check(FIFTH, "atproto");
}

#[test]
fn outbound_evidence_and_budgets_open() {
    check(FIRST, "outbound");
    check(SECOND, "outbound");
    check(FIFTH, "outbound");
}

#[test]
fn scenarios_tokens_recordings_and_sweeps_open() {
    check_up_to_third("simulator");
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
    check(THIRD, "operator");
}

#[test]
fn coverage_results_merge() {
    check(SECOND, "cover");
}

#[test]
fn stamps_rosters_permits_and_cordons_are_honoured() {
    check(THIRD, "identity");
}

#[test]
fn a_backup_with_placeholders_is_restored() {
    check(THIRD, "backup");
}

#[test]
fn a_paged_list_of_ledgers_opens() {
    check(THIRD, "pages");
}

#[test]
fn an_intake_resumes_at_its_position() {
    check(THIRD, "intake");
}

#[test]
fn members_open_with_the_marker_of_their_upgrade() {
    check(THIRD, "members");
}

#[test]
fn a_backlog_and_a_sealed_ledger_open() {
    check(FOURTH, "edge");
}

#[test]
fn names_are_found_through_their_index() {
    check(FOURTH, "vertices");
}

#[test]
fn prices_of_searches_and_regions_are_accepted() {
    check(FOURTH, "prices");
}

#[test]
fn receipts_and_findings_show_damage() {
    check(FIFTH, "edge");
    check(FIFTH, "damage");
}

#[test]
fn an_archive_remembers_what_it_knows_of_its_input() {
    check(FIFTH, "archive");
}

#[test]
fn lost_data_is_reported() {
    let mut sandbox = Sandbox::copy_of(FIRST, "workspace");
    std::fs::remove_file(sandbox.folder.join("w/state/totals.json")).unwrap();
    let error = transcript::replay(&mut sandbox).unwrap_err().to_string();
    assert!(error.contains(r#"files was ["totals"] and is []"#), "{error}");
}
