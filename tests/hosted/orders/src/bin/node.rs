//! Runs the actors of `cluster.toml`.

use stormproof_node::node::{self, Catalog};

pub fn main() -> std::process::ExitCode {
    node::main(&Catalog { roles: orders::roles(), ..Catalog::default() })
}
