//! Warns of mistakes in the set-up of executables, with which a run passes but checks less than its author thinks.

use crate::file::Scenario;
use crate::judge::tested::{Sameness, unread};
use contract::plan::Plan;
use contract::{Duration, Observed, Time};
use kernel::World;
use std::sync::Arc;

/// Faults may well make a sound server fail once or twice.
const FAILURES_OF_LOOP: u32 = 3;
/// A start of a few disk calls may take many times as long as the previous one.
const START_JITTER: Duration = Duration::from_millis(10);

#[derive(Clone)]
pub(crate) struct SetupWarnings {
    /// The node of each process.
    names: Arc<[String]>,
    /// `expect.oracles`; empty for the default ones.
    oracles: Vec<&'static str>,
    first: Option<String>,
    /// The first action or field that an oracle ignored, although it seems meant for it.
    pub misnamed: Option<String>,
    pub sameness: Sameness,
    /// By process.
    starts: Vec<Starts>,
    /// When the first fault or action began. Zero in a real run, where that is not known.
    quiet_until: Time,
    now: Time,
}

/// Recognises a server that fails at every start, whatever faults there are.
#[derive(Clone, Default)]
struct Starts {
    up_since: Option<Time>,
    /// The exits with an error since it last stayed up.
    failures: u32,
    /// The shortest time from a start to one of them.
    shortest: Duration,
    warning: Option<String>,
}

impl Starts {
    /// Whether it has run well past the point at which it failed.
    fn has_stayed_up(&self, now: Time) -> bool {
        self.up_since.is_some_and(|start| now.since(start) > 2 * self.shortest + START_JITTER)
    }
}

impl SetupWarnings {
    pub fn new(scenario: &Scenario, plan: &Plan) -> SetupWarnings {
        let names = plan.processes.iter().map(|process| plan.nodes[process.node.0 as usize].name.clone()).collect();
        SetupWarnings {
            names,
            oracles: scenario.expect.oracles.clone(),
            first: None,
            misnamed: None,
            sameness: Sameness::default(),
            starts: vec![Starts::default(); plan.processes.len()],
            quiet_until: Time::ZERO,
            now: Time::ZERO,
        }
    }

    /// The world is ahead of the facts that have been seen.
    pub fn follow(&mut self, world: &World) {
        self.quiet_until = Time(world.decisions().first().map_or(u64::MAX, |decision| decision.at));
        self.now = world.now();
    }

    pub fn warning(&self) -> Option<&str> {
        let mut failing = self.starts.iter().filter(|starts| !starts.has_stayed_up(self.now));
        self.first
            .as_deref()
            .or(self.misnamed.as_deref())
            .or_else(|| failing.find_map(|starts| starts.warning.as_deref()))
    }

    pub fn see(&mut self, seen: &Observed) {
        self.now = self.now.max(seen.at);
        self.count_start(seen);
        self.sameness.see(&seen.mark);
        if self.first.is_none() && seen.mark.kind == "system.exit" && seen.at < self.quiet_until {
            self.first = self.early_exit(seen);
        }
        if self.misnamed.is_none() {
            self.misnamed = unread::misnamed(&seen.mark, &self.oracles);
        }
    }

    fn count_start(&mut self, seen: &Observed) {
        let process = seen.process.0 as usize;
        let Some(starts) = self.starts.get_mut(process) else { return };
        if seen.mark.kind == "system.boot" {
            starts.up_since = Some(seen.at);
        } else if seen.mark.kind == "system.exit"
            && let Some(start) = starts.up_since
        {
            if starts.has_stayed_up(seen.at) {
                *starts = Starts::default();
            }
            starts.up_since = None;
            let Some(why) = failure(seen) else { return };
            let lasted = seen.at.since(start);
            starts.shortest = if starts.failures == 0 { lasted } else { starts.shortest.min(lasted) };
            starts.failures += 1;
            if starts.failures >= FAILURES_OF_LOOP {
                starts.warning = Some(format!("{} kept failing until the run ended, with {why}", self.names[process]));
            }
        }
    }

    fn early_exit(&self, seen: &Observed) -> Option<String> {
        let why = failure(seen)?;
        Some(format!("{} failed before any fault, with {why}", self.names.get(seen.process.0 as usize)?))
    }
}

/// The exit code and the last output of a program that has exited with an error.
fn failure(exit: &Observed) -> Option<String> {
    Some(exit.mark.text("why").filter(|_| contract::HaltCause::ErrorExit.is_cause_of(&exit.mark))?.replace('\n', "; "))
}
