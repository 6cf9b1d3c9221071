//! The composition root of the `stormproof` command: registers every role, oracle and planted defect that scenario
//! files can name, and the host that runs the same files on real processes.

// This crate connects the simulator to the real host, so it uses real processes, clocks and files.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

#[cfg(feature = "real")]
mod engine;
#[cfg(feature = "real")]
mod frontends;
#[cfg(feature = "planted")]
mod planted;
#[cfg(feature = "real")]
mod removal;
mod spool;

use runner::{RealWorld, Registry};
use std::sync::Arc;

/// Everything that this build can run, in the order of `stormproof list`.
pub fn registry() -> Registry {
    Registry {
        roles: [roles(), spool::roles(), workspace::testing::administration_roles()].concat(),
        // If several oracles object to the same fact, the first in this list is reported. General ones come last.
        oracles: [
            edge::oracles(),
            consensus::oracles(),
            rls::oracles(),
            territory::oracles(),
            intake::oracles(),
            workspace::oracles(),
            dss::oracles(),
            archive::oracles(),
            atproto::oracles(),
            names::oracles(),
            oracles::all(),
        ]
        .concat(),
        // The systems report for all of their oracles, and each scenario chooses among them.
        required: Vec::new(),
        #[cfg(feature = "planted")]
        defects: planted::defects(),
        #[cfg(not(feature = "planted"))]
        defects: Vec::new(),
        file_protocols: vec![
            Arc::new(archive::testing::crash_points::segments::SegmentFiles::default()),
            Arc::new(archive::testing::crash_points::tombstones::TombstoneFiles),
            Arc::new(::log::crash_points::LogFiles::Log),
            Arc::new(::log::crash_points::LogFiles::Guarded),
            Arc::new(consensus::testing::crash_points::WalFiles),
            Arc::new(edge::testing::crash_points::BufferFiles),
            Arc::new(edge::testing::crash_points::BacklogFiles::default()),
            Arc::new(edge::testing::crash_points::LedgerFiles),
            Arc::new(dss::testing::crash_points::StoreFiles),
            Arc::new(workspace::testing::crash_points::LedgerFiles),
            Arc::new(workspace::testing::crash_points::SaveFiles),
            Arc::new(workspace::testing::crash_points::LockFiles),
            Arc::new(workspace::testing::crash_points::RestoreFiles),
            Arc::new(workspace::testing::crash_points::MigrateFiles),
        ],
        #[cfg(feature = "real")]
        extras: [cluster_commands(), system_commands()].concat(),
        #[cfg(not(feature = "real"))]
        extras: Vec::new(),
        example: None,
    }
}

/// The commands that operate a cluster. Each summary fits into one line of an 80-column `--help`.
#[cfg(feature = "real")]
fn cluster_commands() -> Vec<runner::Extra> {
    use stormproof::node::cli;
    vec![
        runner::Extra {
            name: "cluster",
            about: "Starts, shows and stops a cluster's nodes on this machine",
            main: |args| cli::cluster_with_cordons(&services(), removal::check_for, removal::uncordon, args),
        },
        runner::Extra {
            name: "node",
            about: "Runs one node until SIGTERM or Ctrl-C",
            main: |args| cli::node(&services(), args),
        },
        runner::Extra { name: "top", about: cli::TOP_ABOUT, main: |args| cli::top(&services(), args) },
        runner::Extra {
            name: "certs",
            about: "Makes development certificates for nodes and clients",
            main: |args| cli::certs(&services(), args),
        },
        runner::Extra {
            name: "judge",
            about: "Runs oracles on a history in a file, or on a real cluster",
            main: |args| stormproof::real::judge::main(&registry(), &services(), args),
        },
    ]
}

/// The commands of the shipped systems.
#[cfg(feature = "real")]
fn system_commands() -> Vec<runner::Extra> {
    use stormproof_systems::{archive, atproto, consensus, dss, edge, outbound, rls, territory, workspace};
    vec![
        runner::Extra {
            name: archive::real::cli::NAME,
            about: "AT Protocol archive: ingest, look up, prove, compact",
            main: archive::real::cli::main,
        },
        runner::Extra {
            name: atproto::real::cli::NAME,
            about: "AT Protocol relay: serve, audit, verify streams",
            main: atproto::real::cli::main,
        },
        runner::Extra {
            name: workspace::real::cli::NAME,
            about: "Local workspace: event ledger, locks, saved files, snapshots",
            main: workspace::real::cli::main,
        },
        runner::Extra {
            name: consensus::real::cli::NAME,
            about: "Coordination service: read, write, watch and lock keys",
            main: consensus::real::cli::main,
        },
        runner::Extra {
            name: dss::real::cli::NAME,
            about: "Snapshot store: list, verify, restore, put",
            main: dss::real::cli::main,
        },
        runner::Extra {
            name: edge::real::cli::NAME,
            about: "Edge buffer: submit records and locate them",
            main: edge::real::cli::main,
        },
        runner::Extra {
            name: outbound::real::NAME,
            about: "Outbound gateway: policy, budgets and evidence for API calls",
            main: |args| outbound::real::main(&services(), args),
        },
        runner::Extra {
            name: rls::real::cli::NAME,
            about: "Replicated log: append, read, trim",
            main: rls::real::cli::main,
        },
        runner::Extra {
            name: territory::real::cli::NAME,
            about: "Sharded graph: import, query, move subgraphs",
            main: territory::real::cli::main,
        },
    ]
}

/// What can run as services, with the roles in the registry's order.
#[cfg(feature = "real")]
pub fn services() -> stormproof::node::Catalog {
    let metrics = [
        edge::METRICS,
        intake::METRICS,
        consensus::METRICS,
        dss::METRICS,
        rls::METRICS,
        territory::METRICS,
        atproto::METRICS,
        archive::METRICS,
    ]
    .concat();
    // Programs that share a workspace lock each other out by their OS process.
    stormproof::node::Catalog {
        roles: roles(),
        effects: Vec::new(),
        metrics,
        apart: &["workspace"],
        engines: Some(&engine::External),
        frontends: frontends::ALL,
        stores: stormproof_systems::STORES,
    }
}

/// The roles of the shipped systems.
fn roles() -> Vec<contract::plan::Role> {
    [
        edge::roles(),
        workspace::roles(),
        consensus::roles(),
        rls::roles(),
        dss::roles(),
        territory::roles(),
        intake::roles(),
        archive::roles(),
        atproto::roles(),
        names::roles(),
    ]
    .concat()
}

/// Real processes for `run --real`, if this build has them.
pub fn real_world() -> Option<&'static dyn RealWorld> {
    #[cfg(feature = "real")]
    return Some(&stormproof::real::Host { engines: Some(&engine::External) });
    #[cfg(not(feature = "real"))]
    None
}

/// The examples of these chapters are compiled as doc tests of this crate, because it knows all client libraries.
#[cfg(all(doctest, feature = "real"))]
mod book {
    #[doc = include_str!("../../book/src/systems/audit.md")]
    mod audit {}
    #[doc = include_str!("../../book/src/systems/clients.md")]
    mod clients {}
    #[doc = include_str!("../../book/src/systems/deploy.md")]
    mod deploy {}
    #[doc = include_str!("../../book/src/systems/edge.md")]
    mod edge {}
    #[doc = include_str!("../../book/src/systems/graph.md")]
    mod graph {}
    #[doc = include_str!("../../book/src/systems/log.md")]
    mod log {}
    #[doc = include_str!("../../book/src/systems/routing.md")]
    mod routing {}
    #[doc = include_str!("../../book/src/systems/workspace.md")]
    mod workspace {}
}
