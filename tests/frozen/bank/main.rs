//! Runs, sweeps, shrinks, explains and debugs the bank's scenarios: `cargo run -p stormproof-bank -- --help`.

fn main() -> std::process::ExitCode {
    stormproof::main(&bank::registry())
}
