//! The code around our actors, in the simulator: the real host with its TCP framing and files, the outbound gateway's
//! HTTP side, and the relay's front.

mod gateway;
mod machine;
mod relay;

use stormproof::hosted::{Sim, client};

fn main() -> std::process::ExitCode {
    let sim = Sim::new()
        .servers("gateway", 1, gateway::serve)
        .servers("vendor", 1, gateway::vendor)
        .nodes(1, client("sender", "sends through the gateway, and looks for the evidence", gateway::send))
        .servers("network", 1, || relay::host(&["directory-0", "pds-0"]))
        .servers("relay", 1, || relay::host(&["relay-0"]))
        .servers("front", 1, relay::front)
        .nodes(1, client("consumer", "writes records, and reads them from the front", relay::consume));
    stormproof::main(&sim.registry())
}

stormproof::actor::config! {
    /// A client's part of the scenario's requests.
    struct Share {
        requests: u64 = share(),
        client: u64 = index(),
    }
}
