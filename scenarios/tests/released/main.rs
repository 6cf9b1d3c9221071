//! Compatibility with the last release: its stored data opens and accepts writes, and its names still exist.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "the tests start programs and talk to them"
)]
#![cfg(all(feature = "real", feature = "planted"))]

mod http;
mod names;
mod sandbox;
mod transcript;

use archive::identities::{Identity, Name, Server, Status};
use contract::Wall;
use sandbox::Sandbox;
use std::process::Command;
use std::time::Duration;

const RELEASE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/a085d81");
/// Only a failing test waits this long.
const TIMEOUT: Duration = Duration::from_secs(90);

/// `STORMPROOF_PROGRAM` selects another build, to check the fixtures against the release itself.
fn program(args: &str) -> Command {
    let mut command =
        Command::new(std::env::var("STORMPROOF_PROGRAM").unwrap_or(env!("CARGO_BIN_EXE_stormproof").to_owned()));
    // A variable such as STORMPROOF_CLUSTER would send the writes to a developer's own cluster.
    command.args(args.split_whitespace()).env_clear();
    command
}

fn check(fixture: &str) {
    transcript::replay(fixture, &mut Sandbox::copy_of(fixture)).unwrap_or_else(|error| panic!("{error}"));
}

#[test]
fn a_workspace_opens() {
    check("workspace");
}

#[test]
fn an_archive_opens() {
    check("archive");
}

#[test]
fn keys_logs_snapshots_and_edge_records_open() {
    check("services");
}

#[test]
fn territories_open() {
    check("territories");
}

#[test]
fn a_relay_opens() {
    check("atproto");
}

#[test]
fn outbound_evidence_and_budgets_open() {
    check("outbound");
}

#[test]
fn scenarios_tokens_recordings_and_sweeps_open() {
    check("simulator");
}

/// No command uses this table, so the test calls the library.
#[test]
fn an_identity_table_opens() {
    let sandbox = Sandbox::copy_of("identities");
    let mut table = archives::IdentityFiles::open(&sandbox.folder, 8, 0).unwrap();
    let name = |number: u32| Name::of(&format!("did:web:{number}.test").parse().unwrap());
    let expires = Wall(60_000_000_000);
    let identity =
        |number| Identity { key: None, server: Server::new(number).unwrap(), status: Status::TakenDown, expires };
    table.put(name(4), &identity(4), Wall(0)).unwrap();
    table.flush().unwrap();
    for number in 1..=4 {
        assert_eq!(table.get(name(number), Wall(0)), Some(identity(number)));
    }
}

#[test]
fn lost_data_is_reported() {
    let mut sandbox = Sandbox::copy_of("workspace");
    std::fs::remove_file(sandbox.folder.join("w/state/totals.json")).unwrap();
    let error = transcript::replay("workspace", &mut sandbox).unwrap_err();
    assert!(error.contains(r#"files was ["totals"] and is []"#), "{error}");
}
