//! `stormproof snapshot`: the commands, their flags and their help.

mod show;
mod transfer;

use super::{Client, Error};
use crate::consensus::real as routing;
use clap::{Args, Subcommand};
use client::cli::{Common, Failure, parse};
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

/// The name of the subcommand of `stormproof`.
pub const NAME: &str = "snapshot";
/// Its description in the help.
pub const ABOUT: &str = "Lists, checks, restores and stores snapshots of territories in a running cluster.";

const EXIT_CODES: &str = "Exit codes:
  0 done · 1 there is no such snapshot, or it cannot be used · 2 usage, or no such cluster, or a file failed
  3 a service is not available: try again · 4 unknown whether it was done: list the snapshots
  5 refused: the request has to be changed
  7 standard output could not be written";

#[derive(Subcommand)]
enum Command {
    /// Lists snapshots with their state, log entry, size and age.
    #[command(after_help = "Examples:
  stormproof snapshot list
  stormproof snapshot list territory-042 --json
Recoveries use the COMMITTED snapshot, and the newest SUPERSEDED one if that cannot be read.")]
    List(Which),
    /// Reads snapshots back and compares their sizes and checksums with the records.
    #[command(after_help = "Examples:
  stormproof snapshot verify
  stormproof snapshot verify territory-042")]
    Verify(Which),
    /// Writes the contents of a snapshot to a file.
    #[command(after_help = "Examples:
  stormproof snapshot restore territory-042 state.bin
  stormproof snapshot restore territory-042 state.bin --snapshot 1f0c2d3e4a5b6c7d
The file appears only when it is complete and correct.")]
    Restore(RestoreArgs),
    /// Stores a file as a territory's snapshot and commits it.
    #[command(after_help = "Examples:
  stormproof snapshot put territory-042 state.bin --lsn 1200
The territory recovers from it, and replays its log from the next entry on.")]
    Put(PutArgs),
}

#[derive(Args)]
struct Which {
    /// The territory; by default, all territories.
    territory: Option<String>,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct RestoreArgs {
    /// The territory.
    territory: String,
    /// The file to write; it must not exist.
    file: PathBuf,
    /// The snapshot's id, as `list` prints it; by default, the committed snapshot.
    #[arg(long, value_name = "ID")]
    snapshot: Option<String>,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct PutArgs {
    /// The territory.
    territory: String,
    /// The file to store.
    file: PathBuf,
    /// The last log entry that the state contains.
    #[arg(long, value_name = "ENTRY")]
    lsn: u64,
    /// Also replaces the snapshot of a graph's territory. A wrong file or LSN destroys the territory.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    common: Common,
}

/// Runs `stormproof snapshot ...`; `args` begins with the program's name and `snapshot`.
pub fn main(args: &[OsString]) -> ExitCode {
    match parse(args, "stormproof snapshot", ABOUT, EXIT_CODES) {
        Ok(Command::List(args)) => args.common.run(show::list(&args)),
        Ok(Command::Verify(args)) => args.common.run(transfer::verify(&args)),
        Ok(Command::Restore(args)) => args.common.run(transfer::restore(&args)),
        Ok(Command::Put(args)) => args.common.run(transfer::put(&args)),
        Err(code) => code,
    }
}

/// A client for the cluster that the flags name.
fn connect(common: &Common) -> Result<Client, Failure> {
    Ok(Client::new(&common.read_cluster()?)?.with_deadline(common.deadline()))
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let (code, remedy) = match &error {
            Error::Service(routing::Error::Unknown(_)) => (4, "check whether it was stored: stormproof snapshot list"),
            Error::Service(routing::Error::Invalid(_)) | Error::Invalid(_) => (5, ""),
            Error::Service(_) => (3, "look at the members: stormproof rcs status"),
            Error::Objects(_) => (3, "look at the node dss_store-0: stormproof cluster status"),
            Error::Absent { .. } => (1, "list the snapshots: stormproof snapshot list"),
            Error::Unusable { .. } => (1, "use the previous snapshot: stormproof snapshot list, then --snapshot ID"),
            Error::Overtaken(_) => (5, "a snapshot must be newer: --lsn ENTRY"),
            Error::Raced => (3, "try again"),
            Error::File(_) => (2, ""),
        };
        Failure { code, error: error.to_string(), remedy: remedy.to_owned() }
    }
}
