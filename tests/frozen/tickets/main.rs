//! The box office in production, without the simulator: `tickets node --all`, or `tickets cluster up`.

use stormproof_node::node::{self, Catalog};
use stormproof_systems::{consensus, rls};

fn main() -> std::process::ExitCode {
    node::main(&Catalog {
        roles: [tickets::roles(), rls::roles(), consensus::roles()].concat(),
        metrics: [rls::METRICS, consensus::METRICS].concat(),
        ..Catalog::default()
    })
}
