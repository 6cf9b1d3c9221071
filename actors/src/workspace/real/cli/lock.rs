//! `lock DOMAIN -- COMMAND`: runs a command while this process holds a lock.

use super::Common;
use ::workspace::Error;
use clap::Args;
use client::job::{self, Job, Watchdog};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

#[derive(Args)]
pub struct LockArgs {
    /// Name of the lock, such as `report`; `events` is the ledger's lock, `state-NAME` a saved file's.
    domain: String,
    #[command(flatten)]
    pub(super) common: Common,
    #[command(flatten)]
    job: Job,
}

/// Takes the lock, runs the command and releases the lock. Returns the command's exit code, or 128 plus the number of
/// the signal that ended it, as shells do.
pub(super) fn run(args: &LockArgs) -> Result<ExitCode, Error> {
    let cannot_run =
        |error: io::Error| Error::Directory(args.job.program(), format!("the command cannot be started: {error}"));
    let file = lock_file(args);
    if let Some(watchdog) = Watchdog::of_this_process() {
        let watchdog = watchdog.sharing(&file).map_err(cannot_run)?;
        let ended = watchdog.after_predecessor(file.as_os_str().as_encoded_bytes()).run(&args.job);
        // The holder reports a lost lock when it tries to release it.
        return Ok(ended.map_err(cannot_run)?.unwrap_or(ExitCode::FAILURE));
    }
    let workspace = args.common.open()?;
    let lock = workspace.lock(&args.domain)?;
    if lock.recovered() {
        eprintln!("the lock was taken over from a dead process, whose work may be incomplete");
    }
    let inode = || file.metadata().map(|found| found.ino());
    let mine = inode().map_err(|error| Error::Directory(file.display().to_string(), error.to_string()))?;
    // A live holder loses the lock only if somebody removes its file.
    let is_lost = || inode().map_or_else(|error| error.kind() == ErrorKind::NotFound, |found| found != mine);
    let ended = job::hold(&[], || if is_lost() { Duration::ZERO } else { Duration::MAX });
    lock.release()?;
    Ok(ended.map_err(cannot_run)?.exit())
}

fn lock_file(args: &LockArgs) -> PathBuf {
    let dir = &args.common.dir;
    dir.canonicalize().unwrap_or_else(|_| dir.clone()).join(format!("locks/{}.lock", args.domain))
}
