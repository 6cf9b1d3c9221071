//! The other examples of the README and the book, and the names that only their prose gives.

#![allow(warnings, unused, missing_docs, clippy::all, clippy::pedantic, clippy::restriction)]

extern crate self as guests;

/// The macro that the book tells readers to copy for a protocol crate.
#[macro_export]
macro_rules! program {
    ($guest:ty) => {
        stormproof::actor::roles! {
            system "replica": "a node of the protocol" core stormproof::actor::Core::Majority, {
                "main" => stormproof::guest::Replica<$guest>
            }
            client "proposer": "proposes values to random nodes" {
                "main" => stormproof::workload::Driver<stormproof::guest::Proposer>
            }
        }

        fn main() -> std::process::ExitCode {
            stormproof::main(&stormproof::testing::Registry::of(roles(), stormproof::guest::judges()))
        }
    };
}

fn value(_: &[u8]) -> u64 {
    0
}

fn wide(_: u64) -> [u8; 32] {
    [0; 32]
}

#[path = "book/guide_tokio.rs"]
mod guide_tokio;
#[path = "book/prose.rs"]
mod prose;
#[path = "book/prose_systems.rs"]
mod prose_systems;
#[path = "book/quepaxa.rs"]
mod quepaxa;
#[path = "book/reference_actors.rs"]
mod reference_actors;
#[path = "book/reference_checks.rs"]
mod reference_checks;
#[path = "book/reference_supervision.rs"]
mod reference_supervision;
#[path = "book/reference_testing.rs"]
mod reference_testing;
#[path = "book/store.rs"]
mod store;
#[path = "book/systems_audit.rs"]
mod systems_audit;
#[path = "book/systems_clients.rs"]
mod systems_clients;
#[path = "book/systems_deploy.rs"]
mod systems_deploy;
#[path = "book/systems_edge.rs"]
mod systems_edge;
#[path = "book/systems_graph.rs"]
mod systems_graph;
#[path = "book/systems_log.rs"]
mod systems_log;
#[path = "book/systems_routing.rs"]
mod systems_routing;
#[path = "book/systems_workspace.rs"]
mod systems_workspace;
#[path = "book/visits.rs"]
mod visits;
