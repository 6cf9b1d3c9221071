//! Chooses `expect.reached` for a shrunk file: facts that lead up to its failure, and that a fixed build should reach too.
//!
//! The search never sees the fix, and a fix may shift the timing of the whole run. So runs that pass stand in for the fixed
//! build, and a fact is demanded only if they reach it as well.

use crate::Effort;
use crate::run_limit::RunLimit;
use contract::Observed;
use contract::fact::Name;
use contract::time::Duration;
use scenario::engine::{End, Engine};
use scenario::run::Keep;
use scenario::{Registry, Scenario, Verdict};
use std::cmp::Reverse;

/// The most facts that are demanded. Each one is a chance for a false alarm.
const FACTS_MAX: usize = 3;
/// How many other seeds of a scenario are tried.
const SEEDS: u64 = 16;
/// So many passing runs are enough.
const PASSING_MAX: usize = 4;

/// The facts to demand of `shrunk`, which fails with `seed`, in the order in which that run first reaches them.
///
/// `patience` is that of the search, which has ended the run of `shrunk` with the right failure.
pub fn choose(
    limit: &RunLimit,
    origin: &Scenario,
    shrunk: &Scenario,
    registry: &Registry,
    seed: u64,
    patience: Option<Duration>,
) -> Vec<String> {
    let runs = Runs { limit, registry, patience };
    let mut kinds = if Effort::of(shrunk).shrinking.demands_facts { lead_up(&runs, shrunk, seed) } else { Vec::new() };
    if kinds.is_empty() {
        return Vec::new();
    }
    let mut passing = passing_runs(&runs, shrunk, seed);
    if passing.is_empty() {
        passing = passing_runs(&runs, origin, seed);
    }
    if passing.is_empty() {
        // Any later fact may be a consequence of the bug.
        kinds.truncate(1);
    }
    kinds.retain(|kind| passing.iter().all(|run| run.coverage.contains_key(kind)));

    let control = if limit.is_due() { None } else { limit.control_run(shrunk, registry, seed) };
    let ordinary = control.map_or_default(|run| run.verdict.coverage);
    // Facts that only faults bring about say most about the situation, and then those nearest to the failure.
    let mut ranked: Vec<usize> = (0..kinds.len()).collect();
    ranked.sort_by_key(|at| (ordinary.contains_key(&kinds[*at]), Reverse(*at)));
    ranked.truncate(FACTS_MAX);
    ranked.sort_unstable();
    ranked.into_iter().map(|at| kinds[at].to_string()).collect()
}

/// The kinds of facts that the run reaches before it goes wrong, in the order of their first appearance.
fn lead_up(runs: &Runs<'_>, shrunk: &Scenario, seed: u64) -> Vec<Name> {
    let Some(engine) = runs.engine(shrunk, seed) else { return Vec::new() };
    let mut engine = engine.recording();
    engine.alarm = Effort::of(shrunk).shrinking.limits_listing.then(|| runs.limit.due_alarm());
    let ended = scenario::run::conclude(engine).ended();
    if ended.end == End::Late {
        return Vec::new();
    }
    // A run goes on for a while after a violation, but its judge counts no more facts.
    let counts = ended.judge.coverage();
    let judged = usize::try_from(counts.values().sum::<u64>()).unwrap_or(usize::MAX);
    let history = &ended.history[..judged.min(ended.history.len())];
    let failing_event = match (&ended.end, ended.judge.violation()) {
        (End::Violated, Some(violation)) => {
            violation.events.iter().max().copied().or(history.last().map(|it| it.event))
        }
        (End::Panicked(_), _) => Some(ended.world.events()),
        _ => None,
    };
    // What a stalled system does after healing is a symptom of the stall.
    let stalled_from = ended.healed_at.filter(|_| ended.end == End::NotConverged);
    let is_early = |seen: &&Observed| {
        // A crash that was still pending happens at the very moment of healing.
        let precedes = |healing| seen.at < healing || seen.at == healing && seen.mark.kind == "system.exit";
        failing_event.is_none_or(|event| seen.event < event) && stalled_from.is_none_or(precedes)
    };
    let faulty: Vec<&Name> =
        history.iter().filter(|it| Some(it.event) == failing_event).map(|it| &it.mark.kind).collect();
    let mut kinds = Vec::new();
    for seen in history.iter().filter(is_early) {
        let kind = &seen.mark.kind;
        if !kinds.contains(kind) && !faulty.contains(&kind) && !is_general(kind) {
            kinds.push(kind.clone());
        }
    }
    kinds
}

/// Whether a kind of fact comes from the framework and says nothing about a situation. That a process ended does.
fn is_general(kind: &str) -> bool {
    kind != "system.exit" && ["system.", "history.", "workload."].iter().any(|prefix| kind.starts_with(prefix))
}

/// Runs with the seeds after `seed` that do not fail. A run in which no fault took effect has avoided the situation.
fn passing_runs(runs: &Runs<'_>, scenario: &Scenario, seed: u64) -> Vec<Verdict> {
    let runs = (1..=SEEDS).filter_map(|nth| runs.verdict(scenario, seed.wrapping_add(nth)));
    let had_faults = |run: &Verdict| scenario.faults.is_empty() || run.faults.iter().any(|(_, count)| count.fired > 0);
    runs.filter(|run| !run.failed() && had_faults(run)).take(PASSING_MAX).collect()
}

struct Runs<'a> {
    limit: &'a RunLimit,
    registry: &'a Registry,
    patience: Option<Duration>,
}

impl Runs<'_> {
    fn engine(&self, scenario: &Scenario, seed: u64) -> Option<Engine> {
        let mut engine = scenario.checked_engine(self.registry, &scenario.draw(seed, Keep::LITTLE.trace, false).ok()?);
        engine.explains = false;
        engine.set_patience(self.patience);
        Some(engine)
    }

    /// `None` once the time is up.
    fn verdict(&self, scenario: &Scenario, seed: u64) -> Option<Verdict> {
        let engine = self.engine(scenario, seed).filter(|_| !self.limit.is_due())?;
        Some(scenario.finish(seed, self.limit.run(scenario, &format!("seed {seed}"), engine)).verdict)
    }
}
