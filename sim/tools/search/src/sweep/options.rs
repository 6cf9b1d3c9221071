//! The command-line options of a sweep.

use super::changed::Portion;
use super::queue::Posting;
use super::{CHUNK, Shard};
use crate::Effort;
use clap::{Args, FromArgMatches};
use contract::time::Duration;
use scenario::file::Strategy;
use scenario::{Scenario, parallel, units};
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// The seeds of a turn in a sweep for a change. With more, its time would be over before most scenarios had one.
const SHORT_TURN: u64 = 2;

/// Which runs a sweep does, and how.
#[derive(Args, Clone)]
pub struct Options {
    /// Seeds A..B, excluding B; by default each scenario's own, or 0..1000.
    #[arg(long, value_parser = units::seeds, help_heading = "What to run")]
    pub seeds: Option<Range<u64>>,
    /// The strategy that chooses each seed's run. It first learns from eight runs of each scenario; the sweep then also
    /// reports how many new states it has reached.
    #[arg(long, value_enum, help_heading = "What to run")]
    pub strategy: Option<Strategy>,
    /// Runs consecutive seeds for this long, alternating between the scenarios. Without --seeds, goes on after the
    /// seeds of earlier sweeps in --out.
    #[arg(long, value_parser = units::duration, help_heading = "When to stop")]
    pub time: Option<Duration>,
    /// Runs consecutive seeds until N events were handled, alternating between the scenarios.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    #[arg(help_heading = "When to stop")]
    pub events: Option<u64>,
    /// Keeps running a negative scenario after its first failure.
    #[arg(long, help_heading = "When to stop")]
    pub all: bool,
    /// Worker threads; by default one per core. Results do not depend on it.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024))]
    #[arg(help_heading = "Parallelism")]
    pub jobs: Option<u16>,
    /// Distributes the seeds to `stormproof worker` on any number of machines, through this NATS JetStream server.
    #[arg(long, value_name = "URL", conflicts_with = "jobs", help_heading = "Parallelism")]
    pub queue: Option<String>,
    /// Seeds in each range that a worker takes from the queue.
    #[arg(long, value_name = "N", default_value_t = 64, requires = "queue",
          value_parser = clap::value_parser!(u64).range(1..=65_536))]
    #[arg(help_heading = "Parallelism")]
    pub range: u64,
    /// Runs only the I-th of N parts of the seeds, I from 1.
    #[arg(long, value_parser = Shard::parse, value_name = "I/N", default_value = "1/1", hide_default_value = true)]
    #[arg(help_heading = "Parallelism")]
    pub shard: Shard,
    /// Runs each scenario until the chance that another seed shows new behaviour is below this; by default 1e-3.
    #[arg(long, value_name = "CHANCE", num_args = 0..=1, require_equals = true, default_missing_value = "1e-3",
          value_parser = chance, help_heading = "When to stop")]
    pub until_quiet: Option<f64>,
    /// A run that takes more processor time is aborted and counts as a failure (exit 3); 0 for no limit. The time
    /// that executables spend in their own processes counts too.
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = time_or_zero)]
    #[arg(help_heading = "When to stop")]
    pub run_limit: Duration,
    /// Stops after N failed runs.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    #[arg(help_heading = "When to stop")]
    pub stop_after_failures: Option<u64>,
    /// Runs every N-th seed twice and compares the runs; 0 for none.
    #[arg(long, value_name = "N", default_value_t = 256, help_heading = "Extra checks")]
    pub recheck: u64,
    /// Writes the facts that each scenario reached to reach.txt beside it. Later sweeps exit with 6 if they no longer
    /// reach one of them.
    #[arg(long, conflicts_with = "strategy", help_heading = "Extra checks")]
    pub learn: bool,
    /// Spends --time on testing these changed files: on the scenarios that ran them, faults right after their facts, and
    /// saved failures. Needs ran.txt, which `cover --learn` writes; for files that it lacks, guesses from reach.txt.
    /// Without files, it needs neither, and all scenarios share the time.
    #[arg(long, value_name = "FILE", num_args = 0.., requires = "time", conflicts_with_all = ["learn", "strategy", "queue"])]
    #[arg(help_heading = "What to run")]
    pub changed: Option<Vec<PathBuf>>,
    /// Each scenario's share of a sweep with `--changed`.
    #[arg(skip)]
    pub portions: Vec<Portion>,
    /// For the path of a scenario, the seed after the last one that earlier sweeps in the same folder have run.
    #[arg(skip)]
    pub next_seeds: BTreeMap<String, u64>,
    /// The queue, once connected.
    #[arg(skip)]
    pub posting: Option<Posting>,
    /// Whether to refuse an application that does not work even without faults.
    #[arg(skip)]
    pub rehearses: bool,
    /// Set to end the sweep early.
    #[arg(skip)]
    pub interrupted: Arc<AtomicBool>,
}

/// The defaults of the command line.
impl Default for Options {
    fn default() -> Options {
        let matches = Options::augment_args(clap::Command::new("sweep")).get_matches_from(["sweep"]);
        Options::from_arg_matches(&matches).expect("no option is required")
    }
}

impl Options {
    /// Whether the sweep alternates between the scenarios until something other than its seeds ends it.
    pub(super) fn is_round_robin(&self) -> bool {
        self.time.is_some() || self.events.is_some() || self.until_quiet.is_some()
    }

    /// Whether a scenario is an old failure in a sweep for a change, and so runs only its own seed.
    pub(super) fn runs_once(&self, scenario: &Scenario) -> bool {
        self.portions.iter().any(|portion| portion.scenario == scenario.path && portion.time == 0.0)
    }

    /// Whether a scenario is swept as a regression test: it has a signature, or stores a run and gets only that seed.
    pub(super) fn is_regression(&self, scenario: &Scenario) -> bool {
        let seeds = self.seeds.as_ref().or(scenario.seeds.as_ref());
        let is_endless = self.time.is_some() || self.events.is_some() || self.until_quiet.is_some();
        let only_seed = seeds.filter(|it| !is_endless && it.end.saturating_sub(it.start) == 1).map(|it| it.start);
        scenario.saved_seed().is_some() || only_seed.is_some_and(|seed| scenario.is_saved_run(seed))
    }

    /// The seed at which a timed sweep goes on after earlier ones. A regression test begins with its own seed.
    pub fn next_seed(&self, scenario: &Scenario) -> Option<u64> {
        let goes_on = self.time.is_some() && self.seeds.is_none() && !self.runs_once(scenario);
        self.next_seeds.get(&scenario.path).copied().filter(|_| goes_on && scenario.saved_seed().is_none())
    }

    /// Worker threads.
    pub fn threads(&self) -> usize {
        parallel::threads(self.jobs)
    }

    /// Seeds that a worker takes at once.
    pub(super) fn chunk(&self, scenarios: &[Scenario]) -> u64 {
        let limited = |usual: u64| scenarios.iter().map(|it| Effort::of(it).seeds_a_turn).fold(usual, u64::min);
        match (&self.queue, &self.changed) {
            (Some(_), _) => self.range,
            (None, Some(_)) => limited(SHORT_TURN),
            (None, None) => limited(CHUNK),
        }
    }
}

/// A duration, or plain `0`.
pub fn time_or_zero(text: &str) -> Result<Duration, String> {
    if text == "0" { Ok(Duration::ZERO) } else { units::duration(text) }
}

/// A probability above 0 and below 1.
fn chance(text: &str) -> Result<f64, &'static str> {
    let chance = text.parse::<f64>().ok().filter(|chance| *chance > 0.0 && *chance < 1.0);
    chance.ok_or("this is not a chance: write a number above 0 and below 1, as in 1e-3")
}
