//! A worker: takes ranges from the queue, runs them and posts their results.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "how long work takes and is waited for")]

use super::message::{Outcome, Range};
use super::{ATTEMPTS_MAX, Lease, OUTAGE_TIMEOUT, RECOVERED, WorkQueue};
use crate::sweep::recipe::{RUNS_A_SEED, Recipe};
use crate::sweep::{Options, inputs};
use crate::watchdog::Watchdog;
use contract::time::{Duration, nanos};
use scenario::file::Strategy;
use scenario::verdict::hex;
use scenario::{Registry, Scenario, Verdict, parallel};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

/// How long a thread waits for a range before it looks for other sweeps and for Ctrl-C.
const WAIT: Duration = Duration::from_secs(1);
/// The time of a run that has no limit: a year.
const UNLIMITED: Duration = Duration::from_secs(365 * 24 * 3_600);

/// A worker and its settings.
pub struct Worker<'a> {
    /// What scenarios may name.
    pub registry: &'a Registry,
    /// The queue that it takes work from.
    pub queue: &'a dyn WorkQueue,
    /// Machine and process, for error messages.
    pub name: String,
    /// Identifies the program. Only sweeps of the same program are run.
    pub build: Option<String>,
    /// Threads.
    pub jobs: usize,
    /// It exits after this long without work.
    pub idle: Option<Duration>,
    /// Set to make it stop.
    pub interrupted: &'a AtomicBool,
}

/// A progress report of a worker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum News {
    /// A range is done.
    Done {
        /// Runs of the range.
        runs: u64,
        /// Those that failed.
        failed: u64,
    },
    /// A message to show.
    Note(String),
}

/// Why a worker stops early.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// Every sweep on the queue belongs to another program or to other scenario files.
    Refused(String),
    /// The queue cannot be reached.
    Lost(String),
}

/// An error of the queue.
impl From<String> for Trouble {
    fn from(why: String) -> Trouble {
        Trouble::Lost(why)
    }
}

/// Why this worker cannot run a sweep.
#[derive(Debug, thiserror::Error)]
enum Mismatch {
    #[error("a sweep of another version is on the queue ({0}): start the worker from that version")]
    Version(#[from] serde_json::Error),
    #[error("the sweep on the queue is of build {theirs}, this worker is of build {ours}: use the same executable")]
    Build { theirs: String, ours: String },
    #[error("the sweep's scenario {0} cannot be read: start the worker in a folder with the sweep's own files")]
    Unreadable(String),
    #[error(
        "{file} has the hash {ours}, the sweep's has {theirs}: start the worker in a folder with the sweep's own files"
    )]
    Changed { file: String, theirs: String, ours: String },
    #[error("{0}")]
    Plan(String),
}

/// The parts of a sweep's header that decide its runs.
#[derive(Deserialize)]
struct Header {
    build: Option<String>,
    scenarios: Vec<Named>,
    strategy: Option<Strategy>,
    recheck: u64,
    run_limit_nanos: u64,
}

#[derive(Deserialize)]
struct Named {
    path: String,
    hash: String,
}

/// The state that the threads of a worker share.
#[derive(Default)]
struct Shared<'a> {
    /// For each open sweep, how its scenarios are run, or why they cannot be run here.
    sweeps: BTreeMap<String, Result<Arc<Vec<Recipe<'a>>>, Mismatch>>,
    /// Since when the queue has been unreachable.
    outage_since: Option<Instant>,
    /// Whether the end of an outage is still to be reported.
    has_recovered: bool,
}

impl Shared<'_> {
    /// Calls that began at this time have succeeded. Those that began before an outage say nothing about its end.
    fn reached(&mut self, began: Instant) {
        self.has_recovered |= self.outage_since.take_if(|since| *since < began).is_some();
    }
}

/// The result of one attempt to run a range.
struct Round {
    news: Option<News>,
    /// Whether it was the first to succeed after an outage.
    has_recovered: bool,
}

impl<'a> Worker<'a> {
    /// Works until it is interrupted, or idle for too long. Calls `tell` about once a second or more often.
    pub fn work(&self, tell: &mut dyn FnMut(Option<News>)) -> Result<(), Trouble> {
        let shared = Mutex::new(Shared::default());
        let rounds = std::iter::repeat(()).take_while(|()| !self.interrupted.load(Relaxed));
        let mut busy = Instant::now();
        let mut ended = Ok(());
        parallel::in_order(
            self.jobs,
            rounds,
            |()| self.round(&shared),
            |round| {
                match round {
                    Ok(Round { news, has_recovered }) => {
                        if has_recovered {
                            tell(Some(News::Note(RECOVERED.to_owned())));
                        }
                        if let Some(News::Done { .. }) = news {
                            busy = Instant::now();
                        }
                        tell(news);
                    }
                    Err(error) => ended = Err(error),
                }
                ended.is_ok() && self.idle.is_none_or(|idle| busy.elapsed() < idle)
            },
        );
        ended
    }

    /// Runs a range, if one is available soon. Tolerates a queue that is unreachable for a while.
    fn round(&self, shared: &Mutex<Shared<'a>>) -> Result<Round, Trouble> {
        let began = Instant::now();
        let served = self.serve_any(shared);
        let mut shared = shared.lock().unwrap_or_else(PoisonError::into_inner);
        match served {
            Err(Trouble::Lost(why))
                if shared.outage_since.get_or_insert_with(Instant::now).elapsed() <= OUTAGE_TIMEOUT =>
            {
                drop(shared);
                std::thread::sleep(WAIT);
                Ok(Round { news: Some(News::Note(format!("{why}; trying again"))), has_recovered: false })
            }
            served => {
                let news = served?;
                shared.reached(began);
                Ok(Round { news, has_recovered: std::mem::take(&mut shared.has_recovered) })
            }
        }
    }

    fn serve_any(&self, shared: &Mutex<Shared<'a>>) -> Result<Option<News>, Trouble> {
        let open = self.queue.sweeps()?;
        let mut mine = Vec::new();
        {
            // Each sweep is prepared only once: the other threads wait for it.
            let mut shared = shared.lock().unwrap_or_else(PoisonError::into_inner);
            shared.sweeps.retain(|id, _| open.contains(id));
            for id in open {
                if !shared.sweeps.contains_key(&id) {
                    let Some(header) = self.queue.header(&id)? else { continue };
                    let prepared = self.prepare(&header).map(Arc::new);
                    let refused = prepared.as_ref().err().map(Mismatch::to_string);
                    shared.sweeps.insert(id.clone(), prepared);
                    if let Some(why) = refused {
                        return Ok(Some(News::Note(why)));
                    }
                }
                if let Ok(recipes) = &shared.sweeps[&id] {
                    mine.push((id, Arc::clone(recipes)));
                }
            }
            if mine.is_empty()
                && let Some(why) = shared.sweeps.values().find_map(|sweep| sweep.as_ref().err())
            {
                return Err(Trouble::Refused(why.to_string()));
            }
        }
        if mine.is_empty() {
            std::thread::sleep(WAIT);
        }
        for (id, recipes) in mine {
            let began = Instant::now();
            if let Some(lease) = self.queue.take(&id, WAIT)? {
                // Running the range may take longer than `OUTAGE_TIMEOUT`.
                shared.lock().unwrap_or_else(PoisonError::into_inner).reached(began);
                return self.serve(&recipes, &*lease);
            }
        }
        Ok(None)
    }

    /// Reads the scenarios of a sweep; an error says why it cannot be run here.
    fn prepare(&self, header: &str) -> Result<Vec<Recipe<'a>>, Mismatch> {
        let Header { build, scenarios, strategy, recheck, run_limit_nanos } = serde_json::from_str(header)?;
        if build.is_none() || build != self.build {
            let name = |build: Option<String>| build.unwrap_or_else(|| "?".to_owned());
            return Err(Mismatch::Build { theirs: name(build), ours: name(self.build.clone()) });
        }
        let run_limit = Duration::from_nanos(run_limit_nanos);
        let options = Options { strategy, recheck, run_limit, ..Options::default() };
        let watchdog = Watchdog::start(run_limit);
        let recipe = |named| {
            Recipe::watched(self.load(named)?, self.registry, &options, watchdog.clone()).map_err(Mismatch::Plan)
        };
        scenarios.iter().map(recipe).collect()
    }

    fn load(&self, named: &Named) -> Result<Scenario, Mismatch> {
        let Named { path, hash } = named;
        let file = std::env::current_dir().map_or_else(|_| path.clone(), |dir| format!("{path} in {}", dir.display()));
        let Ok(scenario) = Scenario::load(path, self.registry) else { return Err(Mismatch::Unreadable(file)) };
        let ours = hex(scenario.sweep_hash());
        if ours == *hash { Ok(scenario) } else { Err(Mismatch::Changed { file, theirs: hash.clone(), ours }) }
    }

    /// Runs a range and posts its results, unless it was interrupted.
    fn serve(&self, recipes: &[Recipe<'_>], lease: &dyn Lease) -> Result<Option<News>, Trouble> {
        let start = Instant::now();
        let runs = if lease.attempt() > ATTEMPTS_MAX {
            let attempts = lease.attempt() - 1;
            Err(format!("given up: workers took this range {attempts} times and never finished; run these seeds alone"))
        } else {
            self.run(recipes, lease)
        };
        if self.interrupted.load(Relaxed) {
            lease.give_back();
            return Ok(None);
        }
        let mut outcome = Outcome { worker: self.name.clone(), wall_nanos: nanos(start.elapsed()), runs };
        let mut body = outcome.write().map_err(|error| error.to_string())?;
        let bytes = body.len();
        let room = self.queue.room();
        if bytes > room {
            let why =
                format!("the results have {bytes} bytes, the queue's limit is {room}: sweep with a smaller --range");
            outcome.runs = Err(why);
            body = outcome.write().map_err(|error| error.to_string())?;
        }
        lease.complete(&body)?;
        let runs = outcome.runs.unwrap_or_default();
        let failed = runs.iter().filter(|verdict| verdict.failed()).count() as u64;
        Ok(Some(News::Done { runs: runs.len() as u64, failed }))
    }

    /// The runs of a range, up to an interruption, or why there are none.
    fn run(&self, recipes: &[Recipe<'_>], lease: &dyn Lease) -> Result<Vec<Verdict>, String> {
        let range = Range::read(lease.body()).map_err(|error| error.to_string())?;
        let is_named =
            |it: &&Recipe<'_>| it.scenario.path == range.scenario && super::hash::of(&it.scenario) == range.hash;
        let recipe = recipes.iter().find(is_named);
        let recipe = recipe.ok_or_else(|| format!("the sweep's header names no {} with this hash", range.scenario))?;
        let mut known = inputs::Known::default();
        let run = |seed| {
            lease.extend(recipe.limit.map_or(UNLIMITED, |limit| limit.saturating_mul(RUNS_A_SEED)));
            let mut result = inputs::run_and_record(recipe, seed)?;
            known.keep_new(&mut result);
            Ok(result)
        };
        range.seeds().take_while(|_| !self.interrupted.load(Relaxed)).map(run).collect()
    }
}
