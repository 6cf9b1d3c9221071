//! `stormproof certs`: makes certificates for a cluster file.

use super::{USAGE, failed, parse};
use crate::node::{Catalog, Cluster, certs};
use anyhow::{Context, Result};
use clap::Parser;
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use textio::output;

/// The command's description in the help.
pub const ABOUT: &str = "Makes development certificates for the nodes and clients of a cluster.";

const AFTER: &str = "Examples:
  stormproof certs
  stormproof certs secure.toml --client shop=edge --client deployer=rcs,rls
The certificates go into the folder that the cluster file names with tls = \"FOLDER\". Programs use
the certificate `client`, which has access to every role, unless STORMPROOF_IDENTITY names another.

To renew them, stop the cluster, move that folder away, run this command, and start the cluster.
The book's chapter \"Secure a cluster\" shows how to do it without an outage.";

#[derive(Parser)]
#[command(bin_name = "stormproof certs", about = ABOUT, max_term_width = 110, after_help = AFTER)]
struct Arguments {
    /// The cluster file.
    #[arg(default_value = "cluster.toml")]
    file: PathBuf,
    /// Adds a client that has access to only these roles. Can be repeated.
    #[arg(long, value_name = "NAME=ROLE,ROLE")]
    client: Vec<String>,
    /// How long the certificates are valid.
    #[arg(long, default_value_t = 3_650, value_parser = clap::value_parser!(u32).range(1..=3_650))]
    days: u32,
}

/// Runs the command. `args` are those of the program.
pub fn main(catalog: &Catalog, args: &[OsString]) -> ExitCode {
    let made = parse(args).and_then(|arguments| make(catalog, &arguments).map_err(|why| failed(USAGE, why)));
    output::finish(made.err().unwrap_or(ExitCode::SUCCESS))
}

fn make(catalog: &Catalog, Arguments { file, client, days }: &Arguments) -> Result<()> {
    let cluster = Cluster::load(file, catalog)?;
    let missing = || format!("{} does not use certificates: write tls = \"certs\" at its top", file.display());
    let folder = cluster.tls.as_ref().with_context(missing)?;
    let holders = certs::holders(&cluster, client).map_err(anyhow::Error::msg)?;
    certs::issue(folder, &holders, *days).map_err(anyhow::Error::msg)?;
    for (holder, names) in holders {
        output::say(format_args!("{holder:<16} {}", Vec::from_iter(names).join(" ")));
    }
    output::say(format_args!(
        "\nThe certificates are in {}, and valid for {days} days. Give each holder ca.pem and its own .pem and .key.",
        folder.display()
    ));
    Ok(())
}
