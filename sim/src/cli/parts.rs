//! What the simulator alone has, and what it leaves to the whole program.
//!
//! `scenarios/tests/simulated/simulator_alone.rs` compares these lists with the whole program.

use runner::{Extra, JUDGE_ABOUT, Omitted, Registry, judge_command};

/// The command `judge` for files. Real clusters need the whole program.
pub const JUDGE: Extra = Extra { name: "judge", about: JUDGE_ABOUT, main: |args| judge_command(&registry(), args) };

/// Executables and the general oracles, in the order that they have in the whole program.
pub fn registry() -> Registry {
    let registry = Registry { extras: vec![JUDGE], example: Some("stormproof.toml"), ..Registry::of(Vec::new(), []) };
    #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
    let registry = hosted::with_executables(registry);
    registry
}

/// The parts of the whole program, which the command from `install` installs.
pub fn omitted(install: fn() -> String) -> Omitted {
    Omitted::new(COMMANDS, FLAGS, ROLES, install)
}

/// These need real processes, a queue, or roles in Rust.
const FLAGS: &[&str] = &["--", "--engine", "--guess", "--queue", "--range", "--real", "--until"];

#[rustfmt::skip]
const COMMANDS: &[&str] = &[
    // These tools need real processes, or Rust code to examine.
    "compare", "cover", "defects", "exhaust", "mutants", "worker",
    // These belong to the shipped systems.
    "archive", "atproto", "certs", "cluster", "edge", "log", "node", "outbound", "rcs",
    "snapshot", "territory", "top", "workspace",
];

#[rustfmt::skip]
const ROLES: &[&str] = &[
    "appraiser", "archive", "audit", "author", "bookie", "boundary", "candidate", "comparison", "consumer",
    "directory", "dss_client", "dss_controller", "dss_host", "dss_store", "edge", "edge_check", "edge_empty",
    "edge_put", "edge_reader", "edge_writer", "editor", "egress", "hub_reader", "ingest", "intake", "log_admin",
    "log_copies", "manager", "mesh", "mishaps", "observer", "paging_reader", "pds", "primary", "proxy",
    "purse", "rcs", "rcs_admin", "rcs_bulk", "rcs_client", "rcs_exam", "rcs_reader", "rcs_resource", "rcs_writer",
    "reader", "recrawl", "relay", "rls", "rls_client", "sender", "shadow", "snapshot_verify", "spool", "spool_client",
    "stream", "team", "team_client", "territory", "territory_check", "territory_client", "watcher", "workspace",
    "workspace_admin", "workspace_author", "workspace_shell", "world",
];
