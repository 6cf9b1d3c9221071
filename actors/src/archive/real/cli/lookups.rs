//! Looks up keys for `ingest`. Like a node, it waits while the directory is down, but lets no single account stop it.

use crate::archive::real::folder::Error;
use crate::archive::real::ingest::Keys;
use crate::atproto::real::dial::Reach;
use crate::atproto::real::directory::Directory;
use crate::atproto::real::service::Service;
use archive::former_keys::FormerKeys;
use archive::verifier::{LONE_FAILURES, PROBE, Resolution, is_in_directory};
use contract::Wall;
use futures_util::{StreamExt, TryStreamExt, stream};
use std::cell::Cell;
use std::time::{Duration, Instant, SystemTime};
use tokio::runtime::{self, Runtime};

/// Lookups at a time.
const AT_ONCE: usize = 32;
/// The pause between two attempts.
const PAUSE: Duration = Duration::from_secs(3);
/// For how long a lookup in the directory may fail before a command that can be repeated ends.
const PATIENCE: Duration = Duration::from_secs(15);
/// The shortest time between two warnings.
const WARN_EVERY: Duration = Duration::from_secs(60);

pub(super) struct Lookups {
    runtime: Runtime,
    directory: Directory,
    waits_forever: bool,
    is_quiet: bool,
    warned: Cell<Option<Instant>>,
}

impl Lookups {
    pub fn open(address: &str, waits_forever: bool, is_quiet: bool) -> anyhow::Result<Lookups> {
        let runtime = runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        // As in a cluster: accounts name their own sites, which may lead into this network only in a test without TLS.
        let reach = if address.starts_with("http:") { Reach::Everywhere } else { Reach::Public };
        let directory = runtime.block_on(async { Service::open(address, reach) })?.http;
        Ok(Lookups { runtime, directory, waits_forever, is_quiet, warned: Cell::new(None) })
    }

    async fn resolve(&self, did: &str) -> Result<Resolution, Error> {
        let began = Instant::now();
        let mut lone_failures = 0;
        loop {
            let why = match self.directory.home(did).await {
                Ok(home) => return Ok(Resolution::of(home.as_ref().map(|(key, _)| &**key))),
                Err(why) => why,
            };
            // The directory may have come back just after the failure, so one such failure proves nothing.
            if !is_in_directory(did) || self.directory.home(PROBE).await.is_ok() {
                lone_failures += 1;
                if lone_failures == LONE_FAILURES {
                    return Ok(Resolution::GivenUp(now()));
                }
            } else if !self.waits_forever && began.elapsed() >= PATIENCE {
                return Err(Error::Directory(why));
            } else if !self.is_quiet && self.warned.get().is_none_or(|at| at.elapsed() >= WARN_EVERY) {
                self.warned.set(Some(Instant::now()));
                eprintln!("warning: waiting for the directory of accounts: {why}");
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Only the directory keeps the history of an account.
    async fn former_keys(&self, did: &str) -> Option<FormerKeys> {
        for _ in (0..LONE_FAILURES).filter(|_| is_in_directory(did)) {
            match self.directory.at(&format!("/{did}/log/audit")).await {
                Ok(log) => return FormerKeys::read(did, &log?).ok(),
                Err(_) => tokio::time::sleep(PAUSE).await,
            }
        }
        None
    }
}

impl Keys for Lookups {
    fn look_up(&mut self, dids: &[String]) -> Result<Vec<Resolution>, Error> {
        self.runtime.block_on(stream::iter(dids).map(|did| self.resolve(did)).buffered(AT_ONCE).try_collect())
    }

    fn look_up_former(&mut self, dids: &[String]) -> Vec<Option<FormerKeys>> {
        self.runtime.block_on(stream::iter(dids).map(|did| self.former_keys(did)).buffered(AT_ONCE).collect())
    }
}

fn now() -> Wall {
    Wall(SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_nanos().try_into().unwrap_or(i64::MAX)))
}
