//! The results of a sweep for one scenario.

mod outcome;

use crate::Effort;
use crate::Retry;
use crate::sweep::amounts::Amounts;
use crate::sweep::error::Error;
use crate::sweep::idle_faults::IdleFaults;
use crate::sweep::notices::Notices;
use crate::sweep::novelty::Novelty;
use crate::sweep::pressure::{Obstacle, Pressure};
use crate::sweep::reach::{self, Share};
use crate::sweep::{Options, Recipe, demanded};
use contract::fact::Name;
use contract::time::Duration;
use kernel::{FaultCount, FaultKind};
use scenario::explore::Lessons;
use scenario::explore::lessons::RUNS;
use scenario::explore::states::Seen;
use scenario::file::Strategy;
use scenario::file::procedure::Procedure;
use scenario::stored_run::StoredRun;
use scenario::units::counted;
use scenario::{Exit, Points, Tested, Verdict};
use std::collections::{BTreeMap, BTreeSet};

/// The most signatures that are kept, to bound memory. If a scenario has more, they are probably variants of one cause.
const GROUPS_MAX: usize = 1_000;

/// The most distinct warnings of runs in a brief report.
const WARNINGS_SHOWN: usize = 3;

/// Counts over several runs.
#[derive(Clone, Debug, Default)]
pub struct Counts {
    /// Runs.
    pub runs: u64,
    /// Events.
    pub events: u64,
    /// How often each kind of fault was asked for and fired.
    pub faults: BTreeMap<FaultKind, FaultCount>,
    /// How often each fact was seen.
    pub coverage: BTreeMap<Name, u64>,
}

/// The results of one scenario's runs, in seed order.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// The scenario's path.
    pub path: String,
    /// The scenario's title.
    pub title: String,
    /// Over all runs so far.
    pub counts: Counts,
    /// Runs that did not fail, vacuous and excused ones included.
    pub passed: u64,
    /// Runs that tested nothing, in which no fault took effect, or in which a scripted fault missed.
    pub vacuous: u64,
    /// Runs that passed with a warning.
    pub warned: u64,
    /// The first of them: its seed and its warning.
    pub warning: Option<(u64, String)>,
    /// Failures, grouped by signature.
    pub groups: BTreeMap<String, Group>,
    /// Failures that are not in a group because there are too many signatures.
    pub unlisted: u64,
    /// How rare new behaviour has become.
    pub novelty: Novelty,
    /// The statistics of the strategy, if one chose the runs.
    pub explored: Option<Exploration>,
    /// Whether the sweep was interrupted.
    pub cut_short: bool,
    /// Virtual time of all runs, in nanoseconds.
    pub virtual_time: u128,
    /// For how much of it at least one fault was active.
    pub time_under_faults: u128,
    /// How many operations and runs met a fault.
    pub pressure: Pressure,
    /// Real time, summed over the threads.
    pub wall: Duration,
    /// The runs that took this time: those since the sweep was last resumed.
    pub timed: u64,
    /// In how many runs each kind of fact was seen.
    pub reached: BTreeMap<Name, u64>,
    /// The facts that the scenario demands, and those that it normally reaches.
    pub(super) demanded: Vec<String>,
    usual: BTreeMap<String, Share>,
    pub(super) amounts: Amounts,
    pub(super) notices: Notices,
    pub(super) tested: Tested,
    /// For each oracle, the passed runs in which it had nothing to check.
    pub(super) idle: BTreeMap<Name, u64>,
    pub(super) undecided: BTreeMap<Name, Undecided>,
    requested_faults: BTreeSet<FaultKind>,
    actions: BTreeSet<Procedure>,
    triggers: BTreeSet<String>,
    idle_faults: IdleFaults,
    pub(super) points: Points,
    obstacle: Obstacle,
    is_about_crashes: bool,
    /// How many failures of each signature are rerun for their disk, and whether that happens before the verdict.
    disk_sample: u64,
    diagnoses_at_once: bool,
    /// Whether the scenario is a saved regression, which passes even if its faults never fire.
    is_regression: bool,
    /// Whether it may get so few runs that a fault that never fires means nothing.
    is_brief: bool,
    /// The runs with other timing, after a saved failure has passed.
    nearby_runs: u64,
    /// Says that those were too few.
    pub(super) unsettled: Option<String>,
    /// Why the sweep may pass without running it.
    pub(super) excuse: Option<&'static str>,
    /// The runs whose faults were aimed at a fact. They reach other facts than usual.
    aimed: u64,
    quiet_below: Option<f64>,
    negative: Option<Negative>,
    /// For each of the `groups`, how many of its sampled runs need each set of weaknesses from the disk.
    pub(super) disk_needs: BTreeMap<String, BTreeMap<String, u64>>,
}

/// The statistics of a strategy.
#[derive(Clone, Debug)]
pub struct Exploration {
    /// Which strategy.
    pub strategy: Strategy,
    /// Events of the runs from which it learned.
    pub lesson_events: u64,
    /// Runs.
    pub runs: u64,
    /// States known from the lessons.
    pub known: usize,
    /// States that the sweep reached and the lessons had not.
    pub new: Seen,
}

/// Failures with one signature.
#[derive(Clone, Debug)]
pub struct Group {
    /// How many.
    pub count: u64,
    /// The first, by seed.
    pub first: Verdict,
}

impl Group {
    /// How many there are, and the facts of the first.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        let count = format!("{}, first seed {}", counted(self.count, "run"), self.first.seed);
        std::iter::once(count).chain(self.first.lines())
    }
}

/// The passed runs in which one oracle left facts undecided. Any of them may hide a failure.
#[derive(Clone, Debug)]
pub(super) struct Undecided {
    runs: u64,
    first_seed: u64,
}

/// The planted defect that a negative scenario looks for.
#[derive(Clone, Debug)]
struct Negative {
    defect: &'static str,
    caught_by: Option<&'static str>,
    /// The first failure.
    found: Option<Verdict>,
    /// Whether to keep searching after it.
    goes_on: bool,
}

impl Counts {
    /// Adds the counts of other runs.
    pub fn add(
        &mut self,
        (runs, events): (u64, u64),
        faults: impl IntoIterator<Item = (FaultKind, FaultCount)>,
        coverage: &BTreeMap<Name, u64>,
    ) {
        self.runs += runs;
        self.events += events;
        for (kind, count) in faults {
            let sum = self.faults.entry(kind).or_default();
            sum.asked += count.asked;
            sum.fired += count.fired;
        }
        for (fact, count) in coverage {
            *self.coverage.entry(fact.clone()).or_default() += count;
        }
    }

    /// The sum over all scenarios.
    pub fn sum(tallies: &[Tally]) -> Counts {
        let mut sum = Counts::default();
        for Tally { counts, .. } in tallies {
            sum.add((counts.runs, counts.events), counts.faults.clone(), &counts.coverage);
        }
        sum
    }
}

impl Tally {
    /// An empty tally for each recipe. Fails if what was learned about the scenarios cannot be read.
    pub(super) fn of_recipes(recipes: &[Recipe<'_>], options: &Options) -> Result<Vec<Tally>, Error> {
        // A strategy changes how often facts are reached.
        let is_comparable = !options.learn && options.strategy.is_none();
        let paths = recipes.iter().map(|recipe| &*recipe.scenario.path).filter(|_| is_comparable);
        let mut reaches = reach::usual_of(paths)?.into_iter();
        Ok(recipes.iter().map(|recipe| Tally::new(recipe, reaches.next().unwrap_or_default(), options)).collect())
    }

    fn new(recipe: &Recipe<'_>, learned: reach::Reach, options: &Options) -> Tally {
        let scenario = &recipe.scenario;
        let enabled = || scenario.faults.iter().filter(|fault| !fault.is_disabled());
        let requested_faults: BTreeSet<FaultKind> =
            enabled().filter(|fault| !fault.is_implied).filter_map(|fault| fault.fault_kind()).collect();
        let caught_by = scenario.expect.caught_by;
        let negative = |defect| Negative { defect, caught_by, found: None, goes_on: options.all };
        let explored = |(strategy, lessons): &(Strategy, Lessons)| Exploration {
            strategy: *strategy,
            lesson_events: lessons.events,
            runs: 0,
            known: lessons.seen.count(),
            new: Seen::default(),
        };
        let faults = requested_faults.iter().map(|&kind| (kind, FaultCount::default())).collect();
        Tally {
            demanded: demanded::of(scenario, options),
            amounts: Amounts::new(&learned.amounts),
            notices: Notices::new(recipe.strategy.is_none().then(|| StoredRun::of_file(scenario))),
            usual: learned.facts,
            path: scenario.path.clone(),
            title: scenario.title.clone(),
            counts: Counts { faults, ..Counts::default() },
            explored: recipe.strategy.as_ref().map(explored),
            requested_faults,
            actions: enabled().filter_map(|fault| fault.procedure()).collect(),
            triggers: demanded::triggers(scenario),
            idle_faults: IdleFaults::new(scenario),
            obstacle: Obstacle::of(scenario),
            is_about_crashes: scenario.is_about_crashes(),
            disk_sample: Effort::of(scenario).disk_sample,
            diagnoses_at_once: Effort::of(scenario).diagnoses_at_once,
            is_regression: options.is_regression(scenario),
            is_brief: options.changed.is_some(),
            quiet_below: options.until_quiet,
            negative: scenario.expect.defect.map(negative),
            ..Tally::default()
        }
    }

    /// Adds the next run.
    pub(crate) fn count(&mut self, verdict: &Verdict) {
        assert!(!self.is_over(), "nothing is added to a search that is over");
        self.novelty.add(verdict);
        self.pressure.add(verdict);
        self.amounts.add(verdict);
        self.notices.add(verdict);
        self.idle_faults.add(verdict);
        self.points.add(&verdict.points);
        self.tested.add(&verdict.tested);
        self.aimed += u64::from(verdict.aim.is_some());
        self.counts.add((1, verdict.events), verdict.faults.iter().copied(), &verdict.coverage);
        for fact in verdict.coverage.keys() {
            *self.reached.entry(fact.clone()).or_default() += 1;
        }
        self.virtual_time += u128::from(verdict.virtual_time);
        self.time_under_faults += u128::from(verdict.time_under_faults);
        if let (Some(sum), Some(explored)) = (&mut self.explored, &verdict.explored) {
            sum.runs += 1;
            for state in &explored.states {
                sum.new.add(*state);
            }
        }
        if verdict.failed() {
            self.fail(verdict);
        } else {
            self.passed += 1;
            self.vacuous += u64::from(verdict.exit() == Exit::Vacuous);
            if let Some(warning) = verdict.warnings().first() {
                self.warned += 1;
                self.warning.get_or_insert_with(|| (verdict.seed, warning.clone()));
            }
            for oracle in verdict.undecided.keys() {
                self.undecided.entry(oracle.clone()).or_insert(Undecided { runs: 0, first_seed: verdict.seed }).runs +=
                    1;
            }
            for oracle in &verdict.idle {
                *self.idle.entry(oracle.clone()).or_default() += 1;
            }
        }
    }

    /// Adds the runs near a saved failure that has passed. Only one that fails in the same way counts as a run.
    pub(super) fn add_retry(&mut self, retry: &Retry) {
        self.nearby_runs = retry.runs;
        self.demanded.retain(|_| !retry.has_reached);
        self.notices.correction.extend(retry.warning());
        match &retry.failure {
            Some((_, verdict)) => {
                self.count(verdict);
                self.notices.correction = vec![retry.sentence()];
            }
            None => self.unsettled = retry.is_incomplete.then(|| retry.sentence()),
        }
    }

    /// Whether the scenario needs no more runs: it is negative and has failed, or new behaviour has become rare enough.
    pub fn is_over(&self) -> bool {
        self.negative.as_ref().is_some_and(|negative| negative.found.is_some() && !negative.goes_on) || self.is_quiet()
    }

    /// Whether new behaviour has become as rare as requested.
    fn is_quiet(&self) -> bool {
        self.quiet_below.is_some_and(|limit| self.novelty.chance().is_some_and(|chance| chance < limit))
    }

    /// One line: how much was run, and how much of it under faults.
    pub fn summary(&self) -> String {
        let mut line = format!("{}: {}", self.title.replace(char::is_control, " "), counted(self.counts.runs, "run"));
        if self.nearby_runs > 0 {
            line += &format!(" and {} with other timing", self.nearby_runs);
        }
        if self.vacuous > 0 {
            line += &format!(", {} inconclusive", self.vacuous);
        }
        if self.notices.excused > 0 {
            line += &format!(", {} excused", self.notices.excused);
        }
        let seconds = self.virtual_time / 1_000_000_000;
        line += &format!(", {}, {seconds} s of virtual time", counted(self.counts.events, "event"));
        if self.has_faults() {
            line += &format!(", {:.1} faults a run, {}", self.faults_per_run(), self.pressure.summary());
        }
        if let Some(restarts) = self.tested.restarts().filter(|_| self.is_about_crashes) {
            line += &format!(", {} between a write and its read", counted(restarts, "restart"));
        }
        line
    }

    /// The runs that passed, and were neither inconclusive nor excused.
    pub(super) fn conclusive(&self) -> u64 {
        self.passed.saturating_sub(self.vacuous + self.notices.excused)
    }

    /// Whether the scenario asks for any fault.
    pub fn has_faults(&self) -> bool {
        !self.requested_faults.is_empty()
    }

    /// How much of the virtual time at least one fault was active.
    pub fn percent_under_faults(&self) -> u128 {
        self.time_under_faults * 100 / self.virtual_time.max(1)
    }

    fn faults_per_run(&self) -> f64 {
        self.counts.faults.values().map(|count| count.asked).sum::<u64>() as f64 / self.counts.runs.max(1) as f64
    }

    /// Lines on how much new behaviour and how many new states the runs showed, if requested.
    pub fn novelties(&self) -> Vec<String> {
        let mut lines = Vec::from_iter(self.quiet_below.map(|limit| self.rarity(limit)));
        if let Some(Exploration { strategy, known, new, runs, .. }) = &self.explored {
            let known = counted(known, "state");
            let new = counted(new.count(), "new one");
            let runs = counted(runs, "run");
            lines.push(format!("{}: {known} known from {RUNS} learning runs, {new} in {runs}", strategy.name()));
        }
        lines
    }

    fn rarity(&self, limit: f64) -> String {
        let (seen, once) = self.novelty.seen_and_once();
        let counts = format!("{}, {once} of them seen in one run only", counted(seen, "trait"));
        let Some(chance) = self.novelty.chance() else {
            return format!("too few runs to estimate the chance of something new: {counts}");
        };
        let word = if self.is_quiet() { "quiet" } else { "not yet quiet" };
        format!("{word}: the next run shows something new with a chance of {chance:.1e} (limit {limit:.1e}; {counts})")
    }

    /// Whether it had no run, and the sweep may pass all the same.
    pub fn is_skipped(&self) -> bool {
        self.counts.runs == 0 && !self.cut_short && self.excuse.is_some()
    }

    /// Sentences on what the result does not prove.
    pub fn warnings(&self) -> Vec<String> {
        self.warnings_up_to(WARNINGS_SHOWN)
    }

    /// Like [`Tally::warnings`], with at most `most` of those that single runs gave.
    pub(super) fn warnings_up_to(&self, most: usize) -> Vec<String> {
        let mut lines = self.notices.correction.clone();
        lines.extend(self.notices.warnings.lines(self.counts.runs, "passed with a warning", most));
        lines.extend(self.notices.unexplained_stalls.lines(self.counts.runs, "stalled", most));
        // Failures end their runs early, and show that the faults were enough.
        if !self.is_regression && !self.is_negative() && self.groups.is_empty() && self.has_faults() {
            lines
                .extend(self.pressure.warning(self.obstacle, self.tested.restarts().filter(|_| self.is_about_crashes)));
        }
        if self.is_typical() && !self.is_brief {
            lines.extend(self.tested.sweep_findings().1.iter().map(|warning| format!("warning: {warning}")));
            lines.extend(demanded::missed_triggers(&self.triggers, &self.reached));
            lines.extend(self.idle_faults.warnings(self.counts.runs, &self.counts.faults, &self.reached));
        }
        lines.extend(self.amounts.warnings());
        for (oracle, &idle) in &self.idle {
            // An oracle that was idle in all runs makes the result vacuous instead.
            if !self.is_regression && idle * 2 > self.passed && idle < self.passed {
                let share = format!("{idle} of {}", counted(self.passed, "run"));
                lines.push(format!("oracle {oracle} judged nothing in {share}: raise `requests`"));
            }
        }
        lines
    }

    /// The failures, ordered by their first seed.
    pub fn failures(&self) -> Vec<(&str, &Group)> {
        let mut failures: Vec<(&str, &Group)> =
            self.groups.iter().map(|(signature, group)| (&**signature, group)).collect();
        failures.sort_by_key(|(signature, group)| (group.first.seed, *signature));
        failures
    }

    /// Whether it looks for a planted defect.
    pub fn is_negative(&self) -> bool {
        self.negative.is_some()
    }

    /// Whether this run, if it is counted next, is rerun for its disk at once. The cause of a planted defect is known.
    pub(super) fn samples_disk_of(&self, run: &Verdict) -> bool {
        let earlier = run.signature().and_then(|signature| self.groups.get(signature));
        let has_room = earlier.map_or(self.groups.len() < GROUPS_MAX, |group| group.count < self.disk_sample);
        run.failed() && has_room && !self.is_negative() && self.diagnoses_at_once
    }

    /// How many failures of a group are rerun for their disk.
    pub(super) fn disk_sample(&self, group: &Group) -> u64 {
        group.count.min(self.disk_sample)
    }

    pub(super) fn fail(&mut self, verdict: &Verdict) {
        let signature = verdict.signature().unwrap_or(verdict.exit().word()).to_owned();
        if let Some(group) = self.groups.get_mut(&signature) {
            group.count += 1;
        } else if self.groups.len() < GROUPS_MAX {
            self.groups.insert(signature.clone(), Group { count: 1, first: verdict.clone() });
        } else {
            self.unlisted += 1;
        }
        if let Some(needs) = verdict.disk.as_ref().filter(|_| self.groups.contains_key(&signature)) {
            *self.disk_needs.entry(signature).or_default().entry(needs.label()).or_default() += 1;
        }
        if let Some(negative) = &mut self.negative {
            negative.found.get_or_insert_with(|| verdict.clone());
        }
    }

    /// Whether its runs show what the scenario normally reaches.
    pub fn is_typical(&self) -> bool {
        !self.is_regression && !self.is_negative() && !self.cut_short && self.groups.is_empty() && self.counts.runs > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_oracle_that_judged_nothing_in_most_runs_is_named() {
        let verdict =
            |idle: &[&'static str]| Verdict { idle: idle.iter().map(|&it| it.into()).collect(), ..Verdict::default() };
        let mut tally = Tally::default();
        for idle in [&["often", "always"][..], &["often", "always"], &["always", "once"]] {
            tally.count(&verdict(idle));
        }
        let named = "oracle often judged nothing in 2 of 3 runs: raise `requests`";
        assert_eq!(tally.warnings(), [named]);
    }
}
