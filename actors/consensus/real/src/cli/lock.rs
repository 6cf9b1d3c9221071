//! `stormproof rcs lock`: a command that runs while a lock is held.

use super::{connect, failure};
use clap::Args;
use client::cli::{Common, Failure};
use contract::Duration;
use std::ffi::OsString;
use std::process::ExitCode;
use tokio::process::Command;

#[derive(Args)]
pub(super) struct LockArgs {
    /// The lock.
    name: String,
    #[command(flatten)]
    pub(super) common: Common,
    /// Seconds after which the lock is free if this machine dies or is cut off.
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    ttl: u64,
    /// Seconds to wait for the lock; by default as long as it takes.
    #[arg(long, visible_alias = "timeout", value_name = "SECONDS")]
    patience: Option<u64>,
    /// The command and its arguments.
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

/// Takes the lock, runs the command and releases the lock. Returns the command's exit code, or 128 plus the number of
/// the signal that ended it, as shells do.
pub(super) async fn run(args: &LockArgs) -> Result<ExitCode, Failure> {
    use std::os::unix::process::ExitStatusExt;
    let client = connect(&args.common)?;
    let machine = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let holder = format!("process {} on {machine}", std::process::id());
    let taking = client.lock(&args.name, &holder, Duration::from_secs(args.ttl));
    let lock = match args.patience {
        None => taking.await?,
        Some(patience) => tokio::time::timeout(Duration::from_secs(patience), taking).await.map_err(|_| {
            let remedy = format!("see who has it: stormproof rcs get elections/{}", args.name);
            failure(3, format!("lock {:?} was not free within {patience} s", args.name), &remedy)
        })??,
    };
    let (program, arguments) = args.command.split_first().unzip();
    let program = program.cloned().unwrap_or_default();
    let mut command = Command::new(&program);
    command.args(arguments.into_iter().flatten()).env("STORMPROOF_TOKEN", lock.token().to_string()).kill_on_drop(true);
    let mut child = command
        .spawn()
        .map_err(|error| failure(2, format!("{}: it does not run: {error}", program.to_string_lossy()), ""))?;
    let ended = tokio::select! {
        ended = child.wait() => ended,
        () = lock.lost() => {
            // If it has just ended by itself, there is nothing to kill.
            let _ = child.kill().await;
            let error = format!("lock {:?} may be lost, so the command was killed", args.name);
            return Err(failure(3, error, "look at the members: stormproof rcs status"));
        }
    };
    lock.release().await?;
    let code = ended.ok().and_then(|ended| ended.code().or(ended.signal().map(|signal| 128 + signal))).unwrap_or(1);
    Ok(ExitCode::from(u8::try_from(code).unwrap_or(1)))
}
