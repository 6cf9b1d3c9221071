//! `stormproof outbound`: an HTTP gateway in front of the boundary, and reports from its evidence.
//!
//! ```text
//!  client --HTTP--> gateway: policy --Release--> boundary --> purse; edge --> ledger <-- report, show
//!                      |  <-------permit---------   |
//!                      +--HTTPS--> destination ---outcome
//! ```

mod admission;
mod check;
mod cluster_file;
mod coding;
mod gateway;
mod headers;
mod history;
mod missing;
mod page;
mod permits;
mod proxy;
mod query_key;
mod reply_body;
mod report;
mod serve;
mod show;
mod sorter;
mod summary;
mod vault;
mod write_timeout;

use clap::Subcommand;
use client::cli::{Common, Failure, USAGE, parse};
use component::Question;
use contract::calls::Retry;
use contract::{Duration, Wall};
use outbound::policy::{Policy, PolicyError};
use std::ffi::OsString;
use std::fmt::Display;
use std::path::Path;
use std::process::ExitCode;
use std::time::SystemTime;
use textio::{input, output};

/// The name of the subcommand of `stormproof`.
pub const NAME: &str = "outbound";
/// Its description in the help.
pub const ABOUT: &str = "Controls what your tools send to outside services, and keeps evidence of it.";

const EXIT_CODES: &str = "Exit codes:
  0 done · 1 no such transmission, or another payload · 2 usage, or a wrong policy
  3 the ledger does not reply · 5 nothing would leave · 20 to 24 as for `stormproof node`
  7 standard output or a temporary file could not be written";
/// The sender or purpose of a request that names none.
const UNNAMED: &str = "unnamed";

#[derive(Subcommand)]
enum Command {
    /// Runs the gateway until SIGTERM or Ctrl-C. Writes the cluster file of a new gateway.
    #[command(after_help = "Examples:
  stormproof outbound serve --policy policy.toml
  OPENAI_BASE_URL=http://127.0.0.1:8787/openai/v1 your-tool")]
    Serve(serve::Arguments),
    /// Prints a payload as it would leave, and says on the standard error what was taken out.
    #[command(after_help = "Examples:
  stormproof outbound check policy.toml --to openai --payload request.json
  git diff | stormproof outbound check policy.toml --to pastebin --purpose review")]
    Check(check::Arguments),
    /// Sums up the evidence: what left, how much of it was new, what was removed, and what it cost.
    #[command(after_help = "Examples:
  stormproof outbound report --by purpose --since 7d
  stormproof outbound report --by sender --csv > senders.csv
  stormproof outbound report --since 30d --page report.html")]
    Report(report::Arguments),
    /// Shows the ledger's evidence of one transmission, and checks a payload against it.
    #[command(after_help = "Examples:
  stormproof outbound show 1c9e52a700000004
  stormproof outbound show 1c9e52a700000004 --payload request.json --policy policy.toml
The id is in the header x-outbound-id of each reply, and in `stormproof outbound report --by id`.")]
    Show(show::Arguments),
}

/// Runs `stormproof outbound ...`; `args` begins with the program's name and `outbound`.
pub fn main(catalog: &stormproof_node::node::Catalog, args: &[OsString]) -> ExitCode {
    match parse(args, "stormproof outbound", ABOUT, EXIT_CODES) {
        Ok(Command::Serve(args)) => serve::run(&args, catalog).unwrap_or_else(|failure| failure.report(false)),
        Ok(Command::Check(args)) => check::run(&args, catalog).unwrap_or_else(|failure| failure.report(args.json)),
        Ok(Command::Report(args)) => args.common.run(report::run(&args)),
        Ok(Command::Show(args)) => args.common.run(show::run(&args, catalog)),
        Err(code) => code,
    }
}

fn failure(code: u8, error: impl Display, remedy: impl Display) -> Failure {
    Failure { code, error: error.to_string(), remedy: remedy.to_string() }
}

/// Reads a payload, unchanged.
fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    input::bytes(path, gateway::PAYLOAD_BYTES).map_err(unreadable)
}

fn unreadable(error: input::Error) -> Failure {
    let remedy = if error.is_too_large() { "" } else { "name a file that can be read" };
    failure(USAGE, error, remedy)
}

fn write(path: &Path, text: &str) -> Result<(), Failure> {
    output::replace(path, text.as_bytes())
        .map_err(|error| failure(USAGE, format!("{}: {error}", path.display()), "name a file that can be written"))
}

fn read_policy(path: &Path) -> Result<Policy, Failure> {
    let bytes = input::bytes(path, input::FILE_BYTES_MAX).map_err(unreadable)?;
    let text = input::Text::new(path.display(), &bytes[..]).whole();
    let text = text.or_else(|error| policy_despite_encoding(&bytes).ok_or_else(|| failure(USAGE, error, "")))?;
    Policy::read(&text).map_err(|error| wrong_policy(path, &text, &error))
}

/// The line is not quoted, because it may hold the salt.
fn wrong_policy(path: &Path, text: &str, error: &PolicyError) -> Failure {
    let hint = text.lines().nth(error.line - 1).and_then(input::lookalike).unwrap_or_default();
    failure(USAGE, format!("{}:{}: {}", path.display(), error.line, error.message), hint)
}

/// The text of a policy, if the bytes that are not UTF-8 have no effect on it, as in comments. 0.1.0 accepted such files.
fn policy_despite_encoding(bytes: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(bytes).into_owned();
    let read = |text: &str| Policy::read(text).ok();
    (read(&text)? == read(&text.replace(char::REPLACEMENT_CHARACTER, "???"))?).then_some(text)
}

fn now() -> Wall {
    Wall(SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_nanos() as i64))
}

fn within(deadline: Duration) -> Retry {
    Retry { first: Duration::from_secs(1), longest: Duration::from_secs(2), deadline: Some(deadline) }
}

/// The primary's ledger.
struct Ledger {
    client: client::Client,
    deadline: Duration,
}

impl Ledger {
    fn new(cluster: &client::Cluster, common: &Common) -> Result<Ledger, Failure> {
        Ok(Ledger { client: client::Client::new(&cluster.role("primary")?), deadline: common.deadline() })
    }

    async fn ask<Q: Question>(&self, question: Q) -> Result<Q::Answer, Failure> {
        let remedy = "start the gateway, or the ledger alone: stormproof node --node primary-0";
        self.client.ask(question, within(self.deadline)).await.map_err(|error| failure(3, error, remedy))
    }

    /// Where it is, for people.
    fn place(&self) -> String {
        let cluster = self.client.cluster().name();
        let node = &self.client.cluster().nodes()[0];
        format!("the ledger of {} ({}, cluster {cluster})", node.name, self.client.cluster().address_of(node))
    }
}
