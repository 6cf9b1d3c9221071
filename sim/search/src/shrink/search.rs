//! The search: which reductions are tried, in which order, and the best result so far.

use super::dimension::{self, DIMENSIONS, Dimension, Shape};
use super::envelope::Envelope;
use super::trial::{Failing, Found, Injection, Trials};
use super::{Progress, knobs, redraw, restart, script};
use contract::time::Duration;
use kernel::Decision;
use scenario::file::parse_fault::meets_messages;
use scenario::file::{FaultAsk, Scenario};
use std::collections::BTreeSet;

/// Dimensions searched before the storm is fixed: only those that make runs cheaper.
const COARSE: [Dimension; 5] =
    [dimension::FAULTS, dimension::SETTINGS, dimension::NODES, dimension::REQUESTS, dimension::SAFETY_PHASE];

/// How a search begins. Each route gives the smallest result for some failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Route {
    /// Keep the kinds of faults that the first result needs, but draw a new storm with less work.
    Redrawn,
    /// Keep only the faults that the run needs, and draw a new storm with less work.
    CoarseRedrawn,
    /// Begin with the shortest of many runs at other seeds that resemble the best result so far.
    OtherSeeds,
}

/// The routes after the first result, how often each is tried, and after how many events in total no further attempt
/// starts. Each time, the next storm that fails is used. They may draw thousands of storms before one fails, or none.
const ROUTES: [(Route, u32, u64); 4] = [
    (Route::Redrawn, 4, 8_000_000),
    (Route::OtherSeeds, 3, 12_000_000),
    (Route::CoarseRedrawn, 3, 16_000_000),
    (Route::OtherSeeds, 6, 24_000_000),
];
/// A route is given up after so many attempts in a row without a smaller result.
const FRUITLESS_MAX: u32 = 2;
/// A run of one request and so few events is read at a glance. Other routes would try tens of thousands more.
const SHORT_ENOUGH: u64 = 12;

/// A result of the search.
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
    /// Redrawn storms already tried on this route.
    pub(super) schedules: usize,
    /// Other seeds already tried.
    pub(super) seeds: u64,
    /// Whether knobs were tuned to shorten the run. From then on, a knob is reset only if that hardly lengthens the
    /// run.
    pub(super) tuned: bool,
    effort: u32,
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
        Search { trials, current, failing, schedules: 0, seeds: 0, tuned: false, effort, on_progress }
    }

    /// Tries every route and keeps the smallest result. Returns whether no single removal from it still fails.
    pub fn run(&mut self) -> bool {
        let mut start = self.result(false);
        let mut best = self.first_result(&start);
        // A run that needs another kind of fault probably shows another bug with the same signature.
        let needed = best.scenario.faults.iter().filter(|fault| !fault.is_disabled());
        start.scenario.faults.retain(|fault| fault.is_disabled() || needed.clone().any(|it| it.name() == fault.name()));
        start.scenario.swarm.liveness = best.scenario.swarm.liveness;
        for (route, times, events_max) in ROUTES {
            self.schedules = 0;
            let mut fruitless = 0;
            for _ in 0..times {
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
                if (minimal || !best.minimal) && self.cost() < best.cost && self.trials.failure.confirms(&self.current)
                {
                    (best, fruitless) = (self.result(minimal), 0);
                }
            }
        }
        self.resume(&best);
        best.minimal
    }

    /// Reduces the failing run itself. This always gives a result, however little time there is.
    fn first_result(&mut self, start: &Snapshot) -> Snapshot {
        // Faults that came after the failure must not take over when its own are removed.
        let past = self.restricted(|fault| !fault.scripted, |_| false);
        self.take_if_it_fails(past);
        self.drop_liveness_checks();
        for dimension in &COARSE {
            self.reduce(dimension);
        }
        let minimal = self.minimise();
        if self.trials.confirms_each || self.trials.failure.confirms(&self.current) {
            return self.result(minimal);
        }
        // Somewhere on the way, the stall became a run that is only slow.
        self.trials.confirms_each = true;
        self.resume(start);
        self.first_result(start)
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
        if let Some(found) = self.trials.first([alone]) {
            self.adopt(found);
        }
    }

    fn result(&self, minimal: bool) -> Snapshot {
        Snapshot { cost: self.cost(), minimal, scenario: self.current.clone(), failing: self.failing.clone() }
    }

    fn resume(&mut self, from: &Snapshot) {
        (self.current, self.failing, self.tuned) = (from.scenario.clone(), from.failing.clone(), false);
    }

    /// What the original scenario allows.
    pub(super) fn envelope(&self) -> Envelope<'a> {
        self.trials.failure.envelope
    }

    /// A usual budget of runs or events, for the effort that was asked for.
    pub(super) fn scaled(&self, usual: u64) -> u64 {
        (usual / 100).saturating_mul(self.effort.into())
    }

    /// Takes the first steps of a route. Returns `false` if no further storm fails.
    fn begin_route(&mut self, route: Route, start: &Scenario) -> bool {
        if route == Route::OtherSeeds {
            return self.reported_step("elsewhere", events, |search| restart::restart(search, start));
        }
        if route != Route::Redrawn {
            for dimension in &COARSE {
                self.reduce(dimension);
            }
        }
        self.reported_step("redraw", |search| search.current.limits.requests as usize, redraw::redraw)
    }

    /// The cost of the current scenario: what a reader has to understand, and how long its run is.
    fn cost(&self) -> u64 {
        let counts = |it: &&Injection| !it.decision.message || meets_messages(self.current.faults[it.slot()].kind);
        let injections = self.failing.injections.iter().filter(counts);
        let items = [dimension::NODES, dimension::REQUESTS, dimension::KNOBS, dimension::TIMING];
        let items: usize = items.iter().map(|dimension| (dimension.count)(&self.current)).sum();
        (injections.count() as u64 + items as u64) * knobs::PRICE + self.failing.events
    }

    /// Reduces a storm to a script. Returns whether it finished in time, so that no single removal still fails.
    fn minimise(&mut self) -> bool {
        self.rounds();
        self.freeze();
        self.rounds();
        self.reported_step("script", unscripted, script::script);
        self.rounds();
        self.reported_step("times", events, script::simplify);
        self.rounds();
        while self.reported_step("turned", events, knobs::tune) && !self.trials.is_stopped {
            self.reported_step("times", events, script::simplify);
            self.rounds();
        }
        !self.trials.is_stopped
    }

    /// Repeats the dimensions until none makes progress. Then no single removal still fails.
    fn rounds(&mut self) {
        while !self.trials.is_stopped {
            let moved = DIMENSIONS.iter().chain([&dimension::SETTINGS]).filter(|it| self.reduce(it)).count();
            if moved == 0 {
                return;
            }
        }
    }

    /// Delta debugging along one dimension: tries to remove all items, then halves, quarters and so on down to single
    /// ones. Returns whether it removed anything.
    fn reduce(&mut self, dimension: &Dimension) -> bool {
        let before = (dimension.count)(&self.current);
        let mut moved = false;
        let mut chunk = before;
        while chunk > 0 {
            let mut from = 0;
            while let Some(found) = self.attempt(dimension, from, chunk) {
                from += found.index * chunk;
                moved = true;
                self.adopt(found);
            }
            chunk /= 2;
        }
        let after = (dimension.count)(&self.current);
        if moved {
            (self.on_progress)(Progress { dimension: dimension.name, before, after, runs: self.trials.runs });
        }
        moved
    }

    /// The first chunk of items at or after `from` that can be removed while the failure remains.
    fn attempt(&mut self, dimension: &Dimension, from: usize, chunk: usize) -> Option<Found> {
        let current = &self.current;
        let count = (dimension.count)(current);
        let starts = match dimension.shape {
            Shape::List => from..count,
            Shape::Number => 0..usize::from(count >= chunk),
        };
        let without = move |start: usize| dimension.without(current, &(start..(start + chunk).min(count)));
        let candidates = starts.step_by(chunk).map(without);
        if self.tuned && dimension.name == dimension::KNOBS.name {
            // The run may get longer only by less than a knob is worth, or the next tuning would set the knob again.
            let longest = self.failing.events + knobs::PRICE - 1;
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

    /// Adopts a smaller scenario, and removes from it what no longer strikes.
    pub(super) fn adopt(&mut self, found: Found) {
        self.current = found.scenario;
        self.failing = found.failing;
        let restricted = self.restricted(|fault| fault.occurrences.is_some(), |fault| fault.messages.is_some());
        self.take_if_it_fails(restricted);
    }

    /// Restricts the faults to the occurrences and messages that they struck in this run.
    fn freeze(&mut self) {
        let frozen = self.restricted(|fault| !fault.scripted, |fault| meets_messages(fault.kind));
        self.take_if_it_fails(frozen);
    }

    /// Adopts a scenario that should run identically, after checking that it still fails.
    fn take_if_it_fails(&mut self, restricted: Option<Scenario>) {
        let events = self.failing.events;
        if let Some(found) = restricted.and_then(|restricted| self.trials.first_within(events, [restricted])) {
            self.current = found.scenario;
            self.failing = found.failing;
        }
    }

    /// The scenario with occurrences and messages restricted to what struck, for the selected faults; `None` if that
    /// changes nothing.
    fn restricted(&self, occurrences: fn(&FaultAsk) -> bool, messages: fn(&FaultAsk) -> bool) -> Option<Scenario> {
        let mut restricted = self.current.clone();
        let mut slots = 0..;
        restricted.faults.retain_mut(|fault| {
            let slot = slots.next();
            if fault.is_disabled() {
                return true;
            }
            let mine =
                self.failing.injections.iter().map(|injection| &injection.decision).filter(|it| Some(it.slot) == slot);
            let (met, occurred): (Vec<&Decision>, Vec<&Decision>) = mine.partition(|decision| decision.message);
            if occurrences(fault) {
                fault.occurrences = Some(occurred.iter().map(|decision| decision.key as u32).collect());
            }
            if messages(fault) {
                fault.messages = Some(met.iter().map(|decision| decision.key).collect::<BTreeSet<u64>>());
            }
            let fixed = occurrences(fault) || fault.scripted;
            !(fixed && occurred.is_empty() || messages(fault) && met.is_empty())
        });
        (restricted.faults != self.current.faults).then_some(restricted)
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
