//! `stormproof log`: the commands, their flags and their help.

mod append;
mod copies;
mod retry;
mod show;

use super::{Error, Holder, Log};
use clap::{Args, Subcommand, ValueEnum};
use client::AskError;
use client::cli::{Common, Failure, RetryToken, UNKNOWN, parse};
use rls::admin::{Guard, Protected};
use rls::message::Reply;
use serde_json::json;
use std::ffi::OsString;
use std::process::ExitCode;

/// The name of the subcommand of `stormproof`.
pub const NAME: &str = "log";
/// Its description in the help.
pub const ABOUT: &str = "Appends to territories' logs of a running cluster, reads them and trims them.";

const EXIT_CODES: &str = "Exit codes:
  0 done · 1 `copies`: no bookie may be replaced now
  2 usage, or no such cluster · 3 not available: nothing was changed
  4 it is unknown whether a record was appended or released
  5 refused: too long, trimmed, restored, in use by a service, or another program has opened the log
  7 standard output could not be written";

#[derive(Subcommand)]
enum Command {
    /// Appends records in their order, each once.
    #[command(after_help = "Examples:
  stormproof log append 'deposit 100' 'withdraw 30'
  stormproof log append --log 2 < events.txt
  stormproof log read --log 2 --json | stormproof log append --log 3 --input json
Without arguments, each line of the standard input is a record. One program at a time appends to a log: this one takes it
over from another `log append`, but not from a service. It stops at the first failure, and says where to go on.")]
    Append(AppendArgs),
    /// Prints the records that a log has now.
    #[command(after_help = "Examples:
  stormproof log read
  stormproof log read --from 1000 --limit 20 --json
Each line is an LSN, a tab and the record.")]
    Read(ReadArgs),
    /// Prints records as they are appended.
    #[command(after_help = "Examples:\n  stormproof log tail\n  stormproof log tail --from 1 --json\n")]
    Tail(TailArgs),
    /// Releases the records before an LSN, so that their space can be freed.
    #[command(after_help = "Examples:
  stormproof log trim 5000
  stormproof log trim 5000 --holder egress
Records are removed when none of the holders needs them, usually a ledger at a time: see FIRST in `stormproof log status`.")]
    Trim(TrimArgs),
    /// Shows for each log who serves it, which records it has, and which bookies get new ones.
    #[command(after_help = "Examples:\n  stormproof log status\n  stormproof log status --cluster prod.toml --json")]
    Status(Common),
    /// Lists under-replicated records, and says whether a bookie may be replaced now.
    #[command(after_help = "Examples:
  stormproof log copies
  stormproof log copies --wait --deadline 600 && stormproof cluster kill bookie-1
It asks the bookies about all logs, and changes nothing. The exit code is 0 if any one bookie may be replaced, and 1 if not.")]
    Copies(CopiesArgs),
}

#[derive(Args)]
struct CopiesArgs {
    /// Waits until every record has all its copies, at most until the deadline.
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct Which {
    /// The territory whose log it is.
    #[arg(long, value_name = "TERRITORY", default_value_t = 0)]
    log: u32,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct AppendArgs {
    #[command(flatten)]
    records: client::cli::Records,
    /// Goes on after a failure that printed this token, and skips the records that are in the log already.
    #[arg(long, value_name = "TOKEN")]
    retry: Option<RetryToken>,
    /// Also appends to the log of a service or a graph's territory, which can destroy its state.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    which: Which,
}

#[derive(Args)]
struct ReadArgs {
    /// The first record; by default the first one that the log still has.
    #[arg(long, value_name = "LSN")]
    from: Option<u64>,
    /// Fails if a backup was restored since the log had this epoch, which `log status` shows. A restored log needs it.
    #[arg(long, requires = "from")]
    epoch: Option<u64>,
    /// How many records to print; by default all.
    #[arg(long, value_name = "COUNT")]
    limit: Option<u64>,
    #[command(flatten)]
    which: Which,
}

#[derive(Args)]
struct TailArgs {
    /// The first record; by default the next one that is appended.
    #[arg(long, value_name = "LSN")]
    from: Option<u64>,
    /// Fails if a backup was restored since the log had this epoch, which `log status` shows. A restored log needs it.
    #[arg(long, requires = "from")]
    epoch: Option<u64>,
    #[command(flatten)]
    which: Which,
}

#[derive(Args)]
struct TrimArgs {
    /// The first record that is still needed.
    #[arg(value_name = "LSN")]
    below: u64,
    /// Releases the records for this holder only; by default for all holders.
    #[arg(long)]
    holder: Option<Reads>,
    /// Also trims the log of a graph's territory, which can destroy the territory.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    which: Which,
}

/// A [`Holder`].
#[derive(Clone, Copy, ValueEnum)]
enum Reads {
    /// The territory, which restarts from its last snapshot.
    Snapshot,
    /// The egress service, which publishes the log.
    Egress,
    /// The proxies of supernodes.
    Proxies,
}

/// Runs `stormproof log ...`; `args` begins with the program's name and `log`.
pub fn main(args: &[OsString]) -> ExitCode {
    match parse(args, "stormproof log", ABOUT, EXIT_CODES) {
        Ok(Command::Append(args)) => args.which.common.run(append::run(&args)),
        Ok(Command::Read(args)) => args.which.common.run(show::read(&args)),
        Ok(Command::Tail(args)) => args.which.common.run(show::tail(&args)),
        Ok(Command::Trim(args)) => args.which.common.run(trim(&args)),
        Ok(Command::Status(common)) => common.run(show::status(&common)),
        Ok(Command::Copies(args)) => args.common.run(copies::run(&args)),
        Err(code) => code,
    }
}

impl Which {
    /// The log that the flags name, unless `check` refuses it.
    fn connect_if(&self, check: impl FnOnce(Guard) -> Result<(), Protected>) -> Result<Log, Failure> {
        let cluster = self.common.read_cluster()?;
        check(Guard::new(self.common.territories()?, cluster.role("egress").is_ok())).map_err(|protected| {
            let free = protected.first_free_log();
            let remedy = format!(
                "nothing was changed: use --log {free} or higher (see `logs` under [settings.rls]), or --force for a repair"
            );
            Failure { code: 5, error: protected.to_string(), remedy }
        })?;
        Ok(Log::new(&cluster, self.log)?.with_deadline(self.common.deadline()))
    }

    /// The log that the flags name.
    fn connect(&self) -> Result<Log, Failure> {
        Ok(Log::new(&self.common.read_cluster()?, self.log)?.with_deadline(self.common.deadline()))
    }
}

async fn trim(args: &TrimArgs) -> Result<ExitCode, Failure> {
    let holders = match args.holder {
        None => Holder::ALL.to_vec(),
        Some(Reads::Snapshot) => vec![Holder::Snapshot],
        Some(Reads::Egress) => vec![Holder::Egress],
        Some(Reads::Proxies) => vec![Holder::Proxies],
    };
    let log = args.which.connect_if(|guard| if args.force { Ok(()) } else { guard.trim(args.which.log, &holders) })?;
    for (released, holder) in holders.into_iter().enumerate() {
        match log.request_release(holder, args.below).await {
            Ok(Reply::Released) => {}
            Ok(reply) => return Err(Error::of(reply).into()),
            Err(error @ AskError::Unreached(_)) if released == 0 => return Err(Error::from(error).into()),
            Err(error) => {
                let error = format!("it is unknown whether the records are released: {error}");
                return Err(Failure { code: UNKNOWN, error, remedy: "it is safe to repeat the command".to_owned() });
            }
        }
    }
    let text = format!("records before LSN {} are released", args.below);
    let _ = args.which.common.print(text.as_bytes(), &json!({ "log": args.which.log, "released_below": args.below }));
    Ok(ExitCode::SUCCESS)
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let (code, remedy) = match &error {
            Error::Unavailable(_) => {
                (3, "look at the nodes: stormproof log status; if they log disk.full or rls.list_refused, trim the log")
            }
            Error::Unknown(_) => {
                (4, "look at the nodes: stormproof log status; if they log rls.list_refused, trim the log")
            }
            Error::Replaced => (5, "one program at a time appends to a log: let the others send their records to it"),
            Error::TooLong(_) => (5, "split it, or raise `record_bytes` under [settings.rls]"),
            Error::Trimmed(_) => (5, "read from that LSN on, with --from"),
            Error::Invalid(_) => (5, ""),
        };
        Failure { code, error: error.to_string(), remedy: remedy.to_owned() }
    }
}
