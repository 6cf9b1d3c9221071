//! `stormproof rcs lock`: a command that runs while a lock is held.

use super::{failure, owners};
use crate::consensus::real::{Client, Compare, Error, Keys, Lock, Relation, Step, Target, Transaction};
use clap::Args;
use client::cli::{Common, Failure};
use client::job::{self, Job, Watchdog};
use consensus::rcs::schema::keys;
use contract::{Blob, Duration};
use std::io;
use std::process::ExitCode;

/// The wait before a failed check of the lock's key is repeated.
const RETRY: Duration = Duration::from_millis(200);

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
    #[command(flatten)]
    job: Job,
}

/// Takes the lock, runs the command and releases the lock. Returns the command's exit code, or 128 plus the number of
/// the signal that ended it, as shells do.
pub(super) async fn run(args: &LockArgs) -> Result<ExitCode, Failure> {
    let cannot_run = |error: io::Error| failure(2, format!("cannot run {}: {error}", args.job.program()), "");
    if let Some(watchdog) = Watchdog::of_this_process() {
        return watchdog.run(&args.job).map_err(cannot_run)?.ok_or_else(|| {
            let error = format!("lock {:?} may be lost, so the command was killed", args.name);
            failure(4, error, "check what it has done before you run it again; see also: stormproof rcs status")
        });
    }
    let cluster = args.common.read_cluster()?;
    owners::check_lock(&cluster, &args.name).await?;
    let client = Client::unguarded(&cluster)?.with_deadline(args.common.deadline());
    let key = keys::election(&args.name).map_err(Error::from)?;
    let machine = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let holder = format!("process {} on {machine}", std::process::id());
    let taking = async {
        loop {
            let lock = client.lock(&args.name, &holder, Duration::from_secs(args.ttl)).await?;
            match await_predecessor(&client, &lock, &args.name, &holder).await {
                Err(Error::LeaseEnded) => {}
                done => return done.map(|()| lock),
            }
        }
    };
    let lock = match args.patience {
        None => taking.await?,
        Some(seconds) => tokio::time::timeout(Duration::from_secs(seconds), taking).await.map_err(|_| {
            let remedy = format!("see its holder: stormproof rcs get elections/{}", args.name);
            failure(3, format!("lock {:?} was not free within {seconds} s", args.name), &remedy)
        })??,
    };
    let token = lock.token();
    let countdown = lock.lease.countdown();
    let deletion = tokio::spawn(deleted(client, key, token));
    let held_for = move || if deletion.is_finished() { Duration::ZERO } else { countdown() };
    let holding = tokio::task::spawn_blocking(move || job::hold(&[("STORMPROOF_TOKEN", token.to_string())], held_for));
    let ended = holding.await.unwrap_or_else(|error| Err(error.into()));
    // The command has run, so a failure here must not make a script run it again.
    if lock.is_held()
        && let Err(error) = lock.release().await
    {
        client::cli::warn(format!("the lock stays taken until its lease expires: {error}"), args.common.is_json());
    }
    Ok(ended.map_err(cannot_run)?.exit())
}

/// Waits until the previous holder's command has ended, which takes a moment if its lock was deleted by hand.
///
/// Each holder has a second key under its lease, and ends the lease only after its command.
async fn await_predecessor(client: &Client, lock: &Lock, name: &str, holder: &str) -> Result<(), Error> {
    let path = format!("lock-commands/{name}");
    let key: Blob = path.as_bytes().into();
    let claim = Transaction {
        compare: vec![Compare { key: key.clone(), target: Target::Created(0), relation: Relation::Equal }],
        then: vec![Step::Put { key: key.clone(), value: holder.as_bytes().into(), lease: lock.lease.number() }],
        otherwise: Vec::new(),
    };
    loop {
        let claimed = client.transact(claim.clone()).await?;
        if claimed.held {
            return Ok(());
        }
        eprintln!("waiting until the previous holder's command has ended; if it has: stormproof rcs delete {path:?}");
        match client.watch(Keys::One(key.clone()), claimed.revision + 1).next().await {
            Ok(_) | Err(Error::Compacted(_)) => {}
            Err(error) => return Err(error),
        }
    }
}

/// Waits until somebody has deleted the lock's key, which frees the lock although its lease goes on.
async fn deleted(client: Client, key: Blob, token: u64) {
    let is_deleted = async || -> Result<bool, Error> {
        let found = client.list(Keys::One(key.clone())).await?;
        if found.rows.iter().all(|row| row.created != token) {
            return Ok(true);
        }
        client.watch(Keys::One(key.clone()), found.revision + 1).next().await.map(|_| false)
    };
    loop {
        match is_deleted().await {
            Ok(true) => return,
            Ok(false) => {}
            Err(_) => tokio::time::sleep(RETRY).await,
        }
    }
}
