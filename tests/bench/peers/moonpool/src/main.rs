//! The benchmark's workloads on moonpool, over simulated TCP. It drives `SimWorld` and `Executor` directly, which is
//! faster than `SimulationBuilder` and allows a network configuration.

mod duel;
mod log;
mod pingpong;
mod quorum;
mod world;

use std::process::ExitCode;

use stormproof_peers::outcome::Peer;

fn main() -> ExitCode {
    if let Some(exit) = stormproof_peers::duel::contest(|defect| move |seed| duel::run(seed, defect)) {
        return exit;
    }
    Peer { program: "peer-moonpool", pingpong: pingpong::run, quorum_log: quorum::run }.main()
}
