//! The commands that run, manage, watch and secure the nodes of a cluster file.

mod backup;
mod certs;
mod check;
mod cluster;
mod cordon;
mod machine;
mod node;
mod replace;
mod top;

pub use certs::{ABOUT as CERTS_ABOUT, main as certs};
pub use check::{Intent, Removal, RemovalCheck};
pub use cluster::{
    ABOUT as CLUSTER_ABOUT, main as cluster, main_with as cluster_with, main_with_cordons as cluster_with_cordons,
};
pub use cordon::{Lift, Uncordon};
pub use node::{ABOUT as NODE_ABOUT, main as node};
pub use top::{ABOUT as TOP_ABOUT, main as top};

use super::Catalog;
use clap::Parser;
use std::ffi::OsString;
use std::process::ExitCode;
use textio::output;

/// The exit code of a wrong command line or cluster file.
const USAGE: u8 = 2;

/// The whole command line of a production program: `node`, `cluster`, `top` and `certs` for the roles in `catalog`.
pub fn main(catalog: &Catalog) -> ExitCode {
    let args: Vec<OsString> = std::env::args_os().collect();
    match args.get(1).and_then(|name| name.to_str()) {
        Some("node") => node(catalog, &args),
        Some("cluster") => cluster(catalog, &args),
        Some("top") => top(catalog, &args),
        Some("certs") => certs(catalog, &args),
        name => {
            let commands = format!(
                "Commands, each with its own --help:\n  node     {NODE_ABOUT}\n  cluster  {CLUSTER_ABOUT}\n  \
                 top      {TOP_ABOUT}\n  certs    {CERTS_ABOUT}"
            );
            if !matches!(name, Some("help" | "--help" | "-h")) {
                return failed(USAGE, format_args!("name one of these commands\n\n{commands}"));
            }
            output::say(commands);
            output::finish(ExitCode::SUCCESS)
        }
    }
}

/// Parses the arguments after the program's name; prints help or what is wrong with them.
fn parse<P: Parser>(args: &[OsString]) -> Result<P, ExitCode> {
    P::try_parse_from(args.iter().skip(1)).map_err(|error| {
        output::track(error.print());
        output::finish(ExitCode::from(if error.use_stderr() { USAGE } else { 0 }))
    })
}

/// Prints an error and returns its exit code.
fn failed(code: u8, error: impl std::fmt::Display) -> ExitCode {
    eprintln!("error: {error:#}");
    ExitCode::from(code)
}
