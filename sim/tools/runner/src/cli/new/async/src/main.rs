//! Runs, sweeps, shrinks, explains and debugs scenarios: `cargo run -- --help`.

fn main() -> std::process::ExitCode {
    stormproof::main(&starter_sim::registry())
}
