//! `stormproof edge`: the commands, their flags and their help.

mod ledger;
mod put;
mod show;

use clap::{Args, Subcommand};
use client::cli::{Common, Failure, parse};
use edge::cursor::Cursor;
use std::ffi::OsString;
use std::process::ExitCode;

/// The name of the subcommand of `stormproof`.
pub const NAME: &str = "edge";
/// Its description in the help.
pub const ABOUT: &str = "Hands records in at a running edge, and shows where they are.";

const EXIT_CODES: &str = "Exit codes:
  0 done · 1 some record is at no node that answered · 2 usage, or no such cluster
  3 no edge or primary could be reached · 4 sent, but not confirmed in time: go on with --retry, or trim again
  5 refused: the record is too long, the trim is not possible, or the ledger was replaced
  7 standard output could not be written";

#[derive(Subcommand)]
enum Command {
    /// Hands records in and prints their ids once they are durable at an edge.
    #[command(after_help = "Examples:
  stormproof edge put 'temperature 21.5' 'temperature 21.7'
  tail -f sensor.log | stormproof edge put
Without arguments, each line of the standard input is a record. It stops at the first failure, and says where to go on.")]
    Put(PutArgs),
    /// Shows how many records the edges and the primary hold, and where the given ones are.
    #[command(after_help = "Examples:
  stormproof edge status
  stormproof edge status $(stormproof edge put hello)
If all nodes reply and a confirmed record is not found, a disk has lost it:
  stormproof cluster logs --grep damaged")]
    Status(StatusArgs),
    /// Prints the primary's ledger: the log sequence number (LSN), id and content of each record.
    #[command(after_help = "Examples:
  stormproof edge ledger
  stormproof edge ledger --from 5000 --limit 100 --json
  stormproof edge ledger --after 5099:9f3c5a01d2e4b677
Control characters and binary data are escaped. Use --json for the exact bytes.")]
    Ledger(LedgerArgs),
    /// Deletes the oldest records of the ledger. Their duplicates are still dropped.
    #[command(after_help = "Examples:
  stormproof edge trim --before 5000
It refuses to delete what an intake or an outbound gateway needs. It does not know how far your own readers are.")]
    Trim(TrimArgs),
}

#[derive(Args)]
struct LedgerArgs {
    /// The first record to print; by default the oldest one.
    #[arg(long, value_name = "LSN", value_parser = clap::value_parser!(u64).range(1..))]
    from: Option<u64>,
    /// Goes on behind this record, and fails unless the ledger still has it under that number.
    #[arg(long, value_name = "LSN:ID", value_parser = position, conflicts_with = "from")]
    after: Option<Cursor>,
    /// Prints at most this many records.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct TrimArgs {
    /// The first record to keep. With its id, the trim fails unless the ledger still has it under that number.
    #[arg(long, value_name = "LSN[:ID]", value_parser = number_and_id)]
    before: (u64, Option<u64>),
    /// Also deletes records that the intake has not read, and the evidence of an outbound gateway.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct PutArgs {
    #[command(flatten)]
    records: client::cli::Records,
    /// Goes on after a failure that printed this token. Records that had arrived are not delivered again.
    #[arg(long, value_name = "TOKEN")]
    retry: Option<client::cli::RetryToken>,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct StatusArgs {
    /// Ids of records, as `put` prints them.
    #[arg(value_name = "ID", value_parser = id)]
    ids: Vec<u64>,
    #[command(flatten)]
    common: Common,
}

fn id(text: &str) -> Result<u64, &'static str> {
    u64::from_str_radix(text, 16).map_err(|_| "an id has up to 16 digits of 0-9 and a-f")
}

fn number_and_id(text: &str) -> Result<(u64, Option<u64>), &'static str> {
    let (lsn, record) = text.split_once(':').map_or((text, None), |(lsn, record)| (lsn, Some(record)));
    Ok((lsn.parse().map_err(|_| "an LSN is a number, as `edge ledger` prints it")?, record.map(id).transpose()?))
}

fn position(text: &str) -> Result<Cursor, &'static str> {
    match number_and_id(text)? {
        (lsn @ 1.., Some(record)) => Ok(Cursor::new(lsn, record, None)),
        _ => Err("write the LSN and the id of a record, as in 12:9f3c5a01d2e4b677"),
    }
}

/// Runs `stormproof edge ...`; `args` begins with the program's name and `edge`.
pub fn main(args: &[OsString]) -> ExitCode {
    match parse(args, "stormproof edge", ABOUT, EXIT_CODES) {
        Ok(Command::Put(args)) => args.common.run(put::run(&args)),
        Ok(Command::Status(args)) => args.common.run(show::run(&args)),
        Ok(Command::Ledger(args)) => args.common.run(ledger::print(&args)),
        Ok(Command::Trim(args)) => args.common.run(ledger::trim(&args)),
        Err(code) => code,
    }
}

/// A client for the cluster that the flags name.
fn connect(common: &Common) -> Result<super::Client, Failure> {
    Ok(super::Client::new(&common.read_cluster()?)?.with_deadline(common.deadline()))
}
