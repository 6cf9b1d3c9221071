//! Runs the bank's accounts from a cluster file.

use stormproof::node::{self, Catalog};

fn main() -> std::process::ExitCode {
    node::main(&Catalog { roles: bank::roles(), ..Catalog::default() })
}
