//! `stormproof rcs`: the commands, their flags and their help.

mod lock;
mod owners;
mod show;

use super::{Client, Error, Keys};
use clap::{Args, Subcommand};
use client::cli::{Common, Failure, parse};
use serde_json::json;
use std::ffi::OsString;
use std::process::ExitCode;
use textio::input;

/// The name of the subcommand of `stormproof`.
pub const NAME: &str = "rcs";
/// Its description in the help.
pub const ABOUT: &str = "Reads, writes, watches and locks keys of a running routing service.";

/// More than any service can be set to accept.
const VALUE_BYTES_MAX: usize = 1 << 20;

const EXIT_CODES: &str = "Exit codes:
  0 done · 1 there is no such key, or it was changed by somebody else · 2 usage, or no such cluster
  3 nothing was changed, the service is not available: try again · 4 unknown whether it was done: read the key
  5 refused: the request has to be changed
  7 standard output could not be written
  `lock` ends with the code of the command that it ran.";

#[derive(Subcommand)]
enum Command {
    /// Prints the value of a key, or all keys with a prefix and their values.
    #[command(after_help = "Examples:
  stormproof rcs get config/colour
  stormproof rcs get config/logo --raw > logo.png
  stormproof rcs get config/ --prefix
  stormproof rcs get '' --prefix --json")]
    Get(GetArgs),
    /// Writes a key and prints the new revision. Without a value, writes the standard input.
    #[command(after_help = "Examples:
  stormproof rcs put config/colour blue
  stormproof rcs put config/logo < logo.png
  stormproof rcs put config/colour green --if-modified 12")]
    Put(PutArgs),
    /// Deletes a key, or all keys with a prefix, and prints how many there were.
    #[command(
        after_help = "Examples:\n  stormproof rcs delete config/colour\n  stormproof rcs delete config/ --prefix"
    )]
    Delete(DeleteArgs),
    /// Prints the changes of a key, or of all keys with a prefix, as they happen.
    #[command(after_help = "Examples:
  stormproof rcs watch config/ --prefix
  stormproof rcs watch config/ --prefix --from 12 --json
Without --from, it begins with the next change.")]
    Watch(show::WatchArgs),
    /// Runs a command while holding a lock that one program in the cluster can have at a time.
    #[command(after_help = "Examples:
  stormproof rcs lock nightly-report -- ./make-report.sh
The command finds the fencing token in STORMPROOF_TOKEN: send it along with every write, and refuse lower ones there.
The lock is held until the command and all processes that it started have ended. They are killed if this program is,
or if the lock may be lost because the service cannot be reached for too long.")]
    Lock(lock::LockArgs),
    /// Shows the members: who leads, in which term, and how far each has come.
    #[command(after_help = "Examples:\n  stormproof rcs status\n  stormproof rcs status --cluster prod.toml --json")]
    Status(Common),
}

#[derive(Args)]
struct Which {
    /// The key.
    key: String,
    /// Selects all keys that begin with KEY.
    #[arg(long)]
    prefix: bool,
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct GetArgs {
    #[command(flatten)]
    which: Which,
    /// Prints exactly the value, without adding a newline.
    #[arg(long, conflicts_with_all = ["prefix", "json"])]
    raw: bool,
}

#[derive(Args)]
struct DeleteArgs {
    #[command(flatten)]
    which: Which,
    /// Also deletes held locks and other components' keys, which can destroy their data.
    #[arg(long)]
    force: bool,
}

#[derive(Args)]
struct PutArgs {
    /// The key.
    key: String,
    /// The value.
    value: Option<String>,
    /// Writes only if this revision was the key's last change; 0 if it must not exist.
    #[arg(long, value_name = "REVISION")]
    if_modified: Option<u64>,
    /// Also writes a held lock or another component's key, which can destroy its data.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    common: Common,
}

/// Runs `stormproof rcs ...`; `args` begins with the program's name and `rcs`.
pub fn main(args: &[OsString]) -> ExitCode {
    match parse(args, "stormproof rcs", ABOUT, EXIT_CODES) {
        Ok(Command::Get(args)) => args.which.common.run(show::get(&args)),
        Ok(Command::Put(args)) => args.common.run(put(&args)),
        Ok(Command::Delete(args)) => args.which.common.run(delete(&args)),
        Ok(Command::Watch(args)) => args.which.common.run(show::watch(&args)),
        Ok(Command::Lock(args)) => args.common.run(lock::run(&args)),
        Ok(Command::Status(common)) => common.run(show::status(&common)),
        Err(code) => code,
    }
}

/// A client for the cluster that the flags name.
fn connect(common: &Common) -> Result<Client, Failure> {
    Ok(Client::new(&common.read_cluster()?)?.with_deadline(common.deadline()))
}

/// The same, if `keys` may be changed.
async fn connect_to_change(common: &Common, keys: Keys, force: bool) -> Result<Client, Failure> {
    let cluster = common.read_cluster()?;
    let client = Client::unguarded(&cluster)?.with_deadline(common.deadline());
    if !force {
        owners::check_change(&cluster, &client, keys).await?;
    }
    Ok(client)
}

impl Which {
    fn keys(&self) -> Keys {
        let key = self.key.as_bytes().into();
        if self.prefix { Keys::Prefix(key) } else { Keys::One(key) }
    }
}

async fn put(args: &PutArgs) -> Result<ExitCode, Failure> {
    let client = connect_to_change(&args.common, Keys::One(args.key.as_bytes().into()), args.force).await?;
    let value = match &args.value {
        Some(given) => given.clone().into_bytes(),
        None => input::bytes_from("standard input", std::io::stdin(), VALUE_BYTES_MAX)
            .map_err(|error| failure(if error.is_too_large() { 5 } else { 2 }, error.to_string(), ""))?,
    };
    let revision = match args.if_modified {
        None => client.put(&args.key, &value).await?,
        Some(seen) => client.swap(&args.key, seen, &value).await?.ok_or_else(|| {
            let remedy = format!("read it again: stormproof rcs get {:?} --json", args.key);
            failure(1, format!("revision {seen} is not the last change of {:?}", args.key), &remedy)
        })?,
    };
    let _ = args.common.print(format!("revision {revision}").as_bytes(), &json!({ "revision": revision }));
    Ok(ExitCode::SUCCESS)
}

async fn delete(DeleteArgs { which: args, force }: &DeleteArgs) -> Result<ExitCode, Failure> {
    let deleted = connect_to_change(&args.common, args.keys(), *force).await?.delete(args.keys()).await?;
    let text = if deleted == 1 { "deleted 1 key".to_owned() } else { format!("deleted {deleted} keys") };
    let _ = args.common.print(text.as_bytes(), &json!({ "deleted": deleted }));
    Ok(ExitCode::SUCCESS)
}

fn failure(code: u8, error: String, remedy: &str) -> Failure {
    Failure { code, error, remedy: remedy.to_owned() }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let (code, remedy) = match &error {
            Error::Unavailable(_) => (3, "look at the members: stormproof rcs status"),
            Error::Unknown(_) => (4, "read the key before you try again"),
            Error::Invalid(_) => (5, ""),
            Error::Compacted(_) => (5, "read the keys again, and watch without --from"),
            Error::LeaseEnded => (3, "try again"),
        };
        failure(code, error.to_string(), remedy)
    }
}
