//! Opens the connections of all topics. After a failure, an address gets one attempt for each pause, however many topics wait.

use super::Engine;
use super::connection::{Connection, Error, broken};
use super::sasl::KeyCache;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// The pause after a failure doubles between these.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// For so long after a success, attempts run in parallel.
const TRUSTED_FOR: Duration = Duration::from_secs(1);
/// How long an address is tried before the next one is tried too.
const HEAD_START: Duration = Duration::from_millis(250);
/// With more addresses than this, those that are not being dialled are forgotten.
const ADDRESSES_MAX: usize = 4_096;

pub(super) struct Dialler {
    pub(super) engine: Engine,
    keys: KeyCache,
    attempts: Mutex<BTreeMap<String, Arc<Mutex<Attempt>>>>,
}

/// The last attempt at an address.
#[derive(Default)]
enum Attempt {
    #[default]
    None,
    Passed {
        at: Instant,
    },
    Failed {
        at: Instant,
        pause: Duration,
        why: String,
    },
}

impl Dialler {
    pub(super) fn new(engine: Engine) -> Dialler {
        Dialler { engine, keys: KeyCache::default(), attempts: Mutex::default() }
    }

    pub(super) async fn open(&self, address: &str) -> Result<Connection, Error> {
        let last = self.last_attempt(address).await;
        let mut last = last.lock().await;
        let opening = Connection::open(&self.engine, &self.keys, address);
        let pause = match &*last {
            Attempt::Passed { at } if at.elapsed() < TRUSTED_FOR => {
                drop(last);
                return opening.await;
            }
            Attempt::Failed { at, pause, why } if at.elapsed() < *pause => return Err(broken(why)),
            Attempt::Failed { pause, .. } => PAUSE_MAX.min(*pause * 2),
            Attempt::None | Attempt::Passed { .. } => PAUSE_MIN,
        };
        let opened = opening.await;
        *last = match &opened {
            Ok(_) => Attempt::Passed { at: Instant::now() },
            Err(why) => Attempt::Failed { at: Instant::now(), pause, why: why.to_string() },
        };
        opened
    }

    async fn last_attempt(&self, address: &str) -> Arc<Mutex<Attempt>> {
        let mut attempts = self.attempts.lock().await;
        if attempts.len() > ADDRESSES_MAX {
            attempts.retain(|_, attempt| Arc::strong_count(attempt) > 1);
        }
        Arc::clone(attempts.entry(address.to_owned()).or_default())
    }

    /// The first that answers. One that hangs must not hold up the others.
    pub(super) async fn open_any(self: &Arc<Self>, addresses: Vec<String>) -> Result<Connection, Error> {
        let mut addresses = addresses.into_iter();
        let mut dials = JoinSet::new();
        let mut failures = Vec::new();
        loop {
            if let Some(address) = addresses.next() {
                let dialler = Arc::clone(self);
                dials.spawn(async move { dialler.open(&address).await });
            }
            let Ok(dialled) = timeout(HEAD_START, dials.join_next()).await else { continue };
            match dialled.ok_or_else(|| broken(failures.join("; ")))?.map_err(broken)? {
                Ok(connection) => return Ok(connection),
                Err(why) => failures.push(why.to_string()),
            }
        }
    }
}
