//! Runs, sweeps, shrinks, explains and debugs the checkout's scenarios: `cargo run -p stormproof-checkout -- --help`.

fn main() -> std::process::ExitCode {
    stormproof::main(&checkout::testing::registry())
}
