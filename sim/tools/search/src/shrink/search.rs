//! The search: which reductions are tried, in which order, and the best result so far.
//!
//! Delta debugging removes all items of a kind, then halves, quarters and single ones, until none can be removed. It
//! starts with time intervals, so that steps go together with their faults. Among the results of several starts the
//! lowest cost wins: one for each event, and four for each occurrence, message, step, request, client and setting.

use super::dimension::{self, DIMENSIONS, Dimension, Shape};
use super::envelope::Envelope;
use super::failure::Failure;
use super::trial::{Failing, Found, Injection, Trials};
use super::{Progress, disk, knobs, redraw, restart, script, size, step_list};
use crate::Effort;
use contract::time::Duration;
use kernel::Decision;
use scenario::file::parse_fault::meets_messages;
use scenario::{FaultEntry, Scenario};

/// How a search begins. Each route gives the smallest result for some failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Route {
    /// Keep the kinds of faults that the first result needs, but draw a new schedule with less work.
    Redrawn,
    /// Keep only the faults that the run needs, and draw a new schedule with less work.
    CoarseRedrawn,
    /// Begin with the shortest of many runs at other seeds that resemble the best result so far.
    OtherSeeds,
}

/// A route with its budget. One attempt may draw thousands of schedules before one fails.
struct Stage {
    route: Route,
    attempts: u32,
    /// No attempt starts once the whole search has run this many events.
    events_max: u64,
}

/// The stages that follow the first result.
const STAGES: [Stage; 4] = [
    Stage { route: Route::Redrawn, attempts: 4, events_max: 8_000_000 },
    Stage { route: Route::OtherSeeds, attempts: 3, events_max: 12_000_000 },
    Stage { route: Route::CoarseRedrawn, attempts: 3, events_max: 16_000_000 },
    Stage { route: Route::OtherSeeds, attempts: 6, events_max: 24_000_000 },
];
/// A route is given up after so many attempts in a row without a smaller result.
const FRUITLESS_MAX: u32 = 2;
/// A run of one request and so few events is read at a glance. Other routes would try tens of thousands more.
const SHORT_ENOUGH: u64 = 12;
/// The first pass over the steps of executables divides them into this many parts at most.
const COARSE_PARTS: usize = 4;

/// A state of the search that it can return to.
#[derive(Clone)]
struct Snapshot {
    cost: u64,
    minimal: bool,
    scenario: Scenario,
    failing: Failing,
}

impl Snapshot {
    fn is_short_enough(&self) -> bool {
        self.minimal && self.scenario.limits.requests <= 1 && self.failing.events <= SHORT_ENOUGH
    }
}

/// A search in progress, with the smallest failing scenario so far.
pub struct Search<'a> {
    pub(super) trials: Trials<'a>,
    pub(super) current: Scenario,
    pub(super) failing: Failing,
    /// Redrawn schedules already tried on this route.
    pub(super) schedules: usize,
    /// Other seeds already tried.
    pub(super) seeds: u64,
    /// Whether knobs were tuned to shorten the run. From then on, a knob is reset only if that hardly lengthens the
    /// run.
    pub(super) tuned: bool,
    effort: u32,
    /// The least time between two steps of a process in the original run, in nanoseconds.
    pub(super) least_gap: u64,
    /// The results of the first route of a stall, oldest first. The search returns to one if a later one is not confirmed.
    trail: Vec<Snapshot>,
    extends_trail: bool,
    /// Whether the result is a stall that outlasts the longer limit; `None` if there was no time to find that out.
    pub(super) is_stuck: Option<bool>,
    on_progress: &'a mut dyn FnMut(Progress),
}

impl<'a> Search<'a> {
    /// Starts from a scenario and its failing run.
    pub fn new(
        trials: Trials<'a>,
        current: Scenario,
        failing: Failing,
        effort: u32,
        on_progress: &'a mut dyn FnMut(Progress),
    ) -> Search<'a> {
        let least_gap = step_list::least_gap(&failing.steps);
        Search {
            trials,
            current,
            failing,
            schedules: 0,
            seeds: 0,
            tuned: false,
            effort,
            least_gap,
            trail: Vec::new(),
            extends_trail: false,
            is_stuck: None,
            on_progress,
        }
    }

    /// Searches for the smallest result. Returns whether no single removal from it still fails.
    pub fn run(&mut self) -> bool {
        let start = self.snapshot(false);
        let minimal = self.try_routes(&start);
        if !self.trials.failure.is_stall() {
            return minimal;
        }
        // The longer run is costly, so only the result gets one, unless that turns out to be merely slow.
        self.is_stuck = self.trials.failure.is_stuck(&self.current);
        if self.is_stuck == Some(true) {
            return minimal;
        } else if self.is_stuck == Some(false) {
            self.is_stuck = self.trials.failure.is_stuck(&start.scenario);
        }
        match self.is_stuck {
            Some(false) => return minimal,
            // The result may be only slow where the original is stuck, and would then fail even after the fix.
            None => {
                self.resume(&start);
                return false;
            }
            Some(true) => {}
        }
        // Somewhere on the way, the stall became a run that is only slow. What was gained before that is kept.
        self.return_to_last(&start, |failure, scenario| {
            failure.is_stuck(scenario) == Some(true) && failure.confirms(scenario)
        });
        self.trials.demands_stuck = true;
        self.try_routes(&start)
    }

    /// Resumes from the last result of the trail that passes a test, given that all earlier ones do.
    fn return_to_last(&mut self, start: &Snapshot, passes: fn(&Failure<'_>, &Scenario) -> bool) {
        // A binary search ends just after a result that it has seen pass.
        let kept = self.trail.partition_point(|it| passes(&self.trials.failure, &it.scenario));
        self.trail.truncate(kept);
        let last = self.trail.last().unwrap_or(start).clone();
        self.resume(&last);
    }

    /// Tries every route and keeps the smallest result.
    fn try_routes(&mut self, start: &Snapshot) -> bool {
        let mut best = self.first_result(start);
        let mut start = start.clone();
        // A run that needs another kind of fault probably shows another bug with the same signature.
        let needed = best.scenario.faults.iter().filter(|fault| !fault.is_disabled());
        start.scenario.faults.retain(|fault| fault.is_disabled() || needed.clone().any(|it| it.name() == fault.name()));
        start.scenario.swarm.liveness = best.scenario.swarm.liveness;
        start.scenario.set_profile(best.scenario.profile());
        for Stage { route, attempts, events_max } in STAGES {
            self.schedules = 0;
            let mut fruitless = 0;
            for _ in 0..attempts {
                let is_spent = self.trials.is_stopped || self.trials.events > self.scaled(events_max);
                if is_spent || fruitless == FRUITLESS_MAX || best.is_short_enough() {
                    break;
                }
                self.resume(if route == Route::OtherSeeds { &best } else { &start });
                if !self.begin_route(route, &start.scenario) {
                    break;
                }
                let minimal = self.minimise();
                fruitless += 1;
                if self.cost() < best.cost && self.trials.failure.confirms(&self.current) {
                    best = self.snapshot(minimal);
                    fruitless = 0;
                }
            }
        }
        self.resume(&best);
        best.minimal
    }

    /// Reduces the failing run itself. This always gives a result, however little time there is.
    fn first_result(&mut self, start: &Snapshot) -> Snapshot {
        self.extends_trail = self.trials.failure.is_stall();
        let shrinking = &Effort::of(&self.current).shrinking;
        if shrinking.starts_boldly {
            self.reduce_boldly();
            if shrinking.may_stop_early && self.effort == 0 && !self.extends_trail && self.occurrences() <= 1 {
                self.reduce(&dimension::STEPS);
                return self.snapshot(false);
            }
            self.reduce_noise();
        }
        // Faults that came after the failure must not take over when its own are removed.
        self.restrict(|fault| !fault.scripted, |_| false);
        self.drop_liveness_checks();
        // The runs of programs are slow, so the time may be up before the second attempt.
        if self.trials.failure.has_programs {
            self.adopt_first(u64::MAX, disk::stronger(&self.current, 1));
        }
        self.reduce_coarsely();
        let mut minimal = self.minimise();
        if self.adopt_first(u64::MAX, disk::stronger(&self.current, disk::DRAWS)) {
            minimal = self.minimise();
        }
        self.extends_trail = false;
        if self.trail.is_empty() || self.trials.failure.confirms(&self.current) {
            return self.snapshot(minimal);
        }
        self.return_to_last(start, |failure, scenario| failure.confirms(scenario));
        self.trials.failure.wait_longer();
        self.first_result(start)
    }

    /// A run of executables is slow, mostly because of its restarts. So it gets bold guesses, and occurrences go first.
    fn reduce_boldly(&mut self) {
        self.reported_step("timeline", events, Search::cut_after_culprit);
        self.restrict(|fault| !fault.scripted, |_| false);
        if self.occurrences() > 1 {
            self.reduce(&dimension::OCCURRENCES);
        }
        self.reported_step("script", unscripted, script::script);
        self.reduce(&dimension::EXTRA_STEPS);
        self.reported_step("steps", |search| search.failing.steps.len(), Search::keep_culprit);
        while self.reduce_in_chunks(&dimension::STEPS, (dimension::STEPS.count)(&self.current) / COARSE_PARTS) {}
    }

    fn occurrences(&self) -> usize {
        self.failing.injections.iter().filter(|it| !it.decision.message).count()
    }

    /// Single steps take many runs, and a story shows the preemptions only once few are left.
    fn reduce_noise(&mut self) {
        self.reduce(&dimension::FAULTS);
        self.simplify_threads();
        self.reduce(&dimension::CONDITIONS);
        self.reduce(&dimension::PREEMPTIONS);
    }

    /// Reduces what makes all later runs cheaper.
    fn reduce_coarsely(&mut self) {
        for dimension in [dimension::FAULTS, dimension::SETTINGS, dimension::NODES, dimension::REQUESTS] {
            self.reduce(&dimension);
        }
        self.reduce(&dimension::SAFETY_PHASE);
    }

    /// Switches the healed copies off, if the failure does not need nodes that stay broken. The run itself is then
    /// healed when the failing copy was.
    fn drop_liveness_checks(&mut self) {
        let mut alone = self.current.clone();
        alone.swarm.liveness = false;
        alone.faults.retain(|fault| !fault.is_disabled());
        if let Some(at) = self.failing.copied_at {
            alone.limits.safety = Duration::from_nanos(at.0.max(1));
        }
        self.adopt_first(u64::MAX, [alone]);
    }

    fn snapshot(&self, minimal: bool) -> Snapshot {
        Snapshot { cost: self.cost(), minimal, scenario: self.current.clone(), failing: self.failing.clone() }
    }

    fn resume(&mut self, from: &Snapshot) {
        self.current = from.scenario.clone();
        self.failing = from.failing.clone();
        self.tuned = false;
    }

    /// The limits that the original scenario sets.
    pub(super) fn envelope(&self) -> Envelope<'a> {
        self.trials.failure.envelope
    }

    /// A usual budget of runs or events, for the effort that was asked for.
    pub(super) fn scaled(&self, usual: u64) -> u64 {
        (usual / 100).saturating_mul(self.effort.into())
    }

    /// Takes the first steps of a route. Returns `false` if no further schedule fails.
    fn begin_route(&mut self, route: Route, start: &Scenario) -> bool {
        if route == Route::OtherSeeds {
            return self.reported_step("elsewhere", events, |search| restart::restart(search, start));
        }
        if route == Route::CoarseRedrawn {
            self.reduce_coarsely();
        }
        self.reported_step("redraw", |search| search.current.limits.requests as usize, redraw::redraw)
    }

    /// The cost of the current scenario: what a reader has to understand, and how long its run is.
    fn cost(&self) -> u64 {
        let counts = |it: &&Injection| !it.decision.message || self.current.faults[it.slot()].is(meets_messages);
        let injections = self.failing.injections.iter().filter(counts);
        let count = |dimensions: &[Dimension]| dimensions.iter().map(|it| (it.count)(&self.current)).sum::<usize>();
        // A workload need not take its number of steps from the requests.
        let work = count(&[dimension::STEPS, dimension::REQUESTS]).max(self.failing.steps.len().saturating_sub(1));
        let items = work + count(&[dimension::NODES, dimension::KNOBS, dimension::TIMING, dimension::CONDITIONS]);
        size::cost((injections.count() + items) as u64, self.failing.events)
    }

    /// Reduces drawn faults to a script. Returns whether it finished in time, so that no single removal still fails.
    ///
    /// Each step may make further parts removable, so delta debugging follows each.
    fn minimise(&mut self) -> bool {
        self.list_steps();
        self.simplify_threads();
        self.reduce(&dimension::CONDITIONS);
        self.reported_step("timeline", Search::timeline_len, Search::reduce_timeline);
        self.reduce_all();
        // Single occurrences and messages can only be removed once their faults list them.
        self.restrict(|fault| !fault.scripted, |fault| fault.is(meets_messages));
        self.reduce_all();
        // Scripting costs runs for each occurrence, so it waits until few are left.
        self.reported_step("script", unscripted, script::script);
        // The run has changed, so a list that did not repeat it before may do so now.
        self.list_steps();
        self.simplify_threads();
        self.reduce_all();
        self.reported_step("times", events, script::simplify);
        self.reduce_all();
        if self.reported_step("draws", events, Search::simplify_steps) {
            self.reduce_all();
        }
        while self.reported_step("turned", events, knobs::tune) && !self.trials.is_stopped {
            self.reported_step("times", events, script::simplify);
            self.reduce_all();
        }
        // This comes last, because with few preemptions hardly any other run has the race.
        while self.reduce(&dimension::PREEMPTIONS) {
            self.reduce_all();
        }
        !self.trials.is_stopped
    }

    /// Lets each thread of a program run until it waits, if the failure needs no other schedule.
    fn simplify_threads(&mut self) {
        if self.trials.failure.has_programs && self.current.options.swarm.threads != Some(false) {
            let mut simple = self.current.clone();
            simple.options.swarm.threads = Some(false);
            simple.options.swarm.preempt = None;
            self.adopt_first(self.failing.events, [simple]);
        }
    }

    /// Repeats the dimensions until none makes progress. Then no single removal still fails.
    fn reduce_all(&mut self) {
        let last = [&dimension::SETTINGS, &dimension::CONDITIONS];
        let mut progressed = true;
        while progressed && !self.trials.is_stopped {
            progressed = false;
            for dimension in [&dimension::EXTRA_STEPS, &dimension::STEPS].into_iter().chain(&DIMENSIONS).chain(last) {
                progressed |= self.reduce(dimension);
            }
        }
    }

    /// Delta debugging along one dimension: tries to remove all items, then halves, quarters and so on down to single
    /// ones. Returns whether it removed anything.
    fn reduce(&mut self, dimension: &Dimension) -> bool {
        self.reduce_in_chunks(dimension, 1)
    }

    /// The same, but only down to chunks of this size.
    fn reduce_in_chunks(&mut self, dimension: &Dimension, least: usize) -> bool {
        let before = (dimension.count)(&self.current);
        let mut progressed = false;
        let mut chunk = before;
        while chunk >= least.max(1) {
            let mut from = 0;
            while let Some(found) = self.attempt(dimension, from, chunk) {
                from += found.index * chunk;
                progressed = true;
                self.adopt(found);
            }
            chunk /= 2;
        }
        let after = (dimension.count)(&self.current);
        if progressed {
            (self.on_progress)(Progress { dimension: dimension.name, before, after, runs: self.trials.runs });
        }
        progressed
    }

    /// The first chunk of items at or after `from` that can be removed while the failure remains.
    fn attempt(&mut self, dimension: &Dimension, from: usize, chunk: usize) -> Option<Found> {
        let current = &self.current;
        let count = (dimension.count)(current);
        let starts = match dimension.shape {
            Shape::List => from..count,
            // All chunks of one size give the same candidate.
            Shape::Number => 0..usize::from(count >= chunk),
        };
        let without = move |start: usize| dimension.without(current, &(start..(start + chunk).min(count)));
        let candidates = starts.step_by(chunk).map(without);
        if self.tuned && dimension.name == dimension::KNOBS.name {
            // The run may get longer only by less than a knob is worth, or the next tuning would set the knob again.
            let longest = self.failing.events + size::PRICE - 1;
            return self.trials.first_within(longest, candidates);
        }
        self.trials.first(candidates)
    }

    /// Runs a step that is not a dimension, and reports it if it changed anything.
    fn reported_step(
        &mut self,
        name: &'static str,
        count: fn(&Self) -> usize,
        step: impl FnOnce(&mut Self) -> bool,
    ) -> bool {
        let before = count(self);
        let changed = step(self);
        if changed {
            let after = count(self);
            (self.on_progress)(Progress { dimension: name, before, after, runs: self.trials.runs });
        }
        changed
    }

    /// Adopts the first candidate that fails the same way within `events_max` events. Returns whether there was one.
    pub(super) fn adopt_first(
        &mut self,
        events_max: u64,
        candidates: impl IntoIterator<Item = Scenario, IntoIter: Send>,
    ) -> bool {
        let Some(found) = self.trials.first_within(events_max, candidates) else { return false };
        self.adopt(found);
        true
    }

    /// Adopts a smaller scenario, without the listed occurrences and messages that its run no longer has.
    pub(super) fn adopt(&mut self, found: Found) {
        self.current = found.scenario;
        self.failing = found.failing;
        self.restrict(|fault| fault.occurrences.is_some(), |fault| fault.messages.is_some());
        if self.extends_trail {
            self.trail.push(self.snapshot(false));
        }
    }

    /// Makes the selected faults list exactly the occurrences and messages that they had in the failing run. A fault
    /// that had none is removed.
    fn restrict(&mut self, lists_occurrences: fn(&FaultEntry) -> bool, lists_messages: fn(&FaultEntry) -> bool) {
        let mut faults = Vec::new();
        for (slot, mut fault) in self.current.faults.iter().cloned().enumerate() {
            if !fault.is_disabled() {
                let own = self.failing.injections.iter().filter(|it| it.slot() == slot).map(|it| it.decision);
                let (messages, occurrences): (Vec<Decision>, Vec<Decision>) = own.partition(|it| it.message);
                if lists_occurrences(&fault) {
                    fault.occurrences = Some(occurrences.iter().map(|it| it.key as u32).collect());
                }
                if lists_messages(&fault) {
                    fault.messages = Some(messages.iter().map(|it| it.key).collect());
                }
                let never_occurs = (lists_occurrences(&fault) || fault.scripted) && occurrences.is_empty();
                if never_occurs || (lists_messages(&fault) && messages.is_empty()) {
                    continue;
                }
            }
            faults.push(fault);
        }
        if faults == self.current.faults {
            return;
        }
        // The run should be the same, but only running it proves that.
        let mut restricted = self.current.clone();
        restricted.faults = faults;
        if let Some(found) = self.trials.first_within(self.failing.events, [restricted]) {
            self.current = found.scenario;
            self.failing = found.failing;
        }
    }
}

/// The length of the run.
fn events(search: &Search<'_>) -> usize {
    search.failing.events as usize
}

/// The number of faults that are not written with `at`.
fn unscripted(search: &Search<'_>) -> usize {
    search.current.faults.iter().filter(|fault| !fault.scripted).count()
}
