//! The search: which reductions are tried, in which order, and the best result so far.

use super::dimension::{self, DIMENSIONS, Dimension, Shape};
use super::trial::{Bench, Failing, Found};
use super::{Options, Progress, elsewhere, knobs, redraw, script};
use crate::registry::Registry;
use crate::scenario::parse_fault::meets_messages;
use crate::scenario::{FaultAsk, Scenario};
use crate::verdict::Verdict;
use contract::time::Duration;
use kernel::Decision;
use std::collections::BTreeSet;

/// Dimensions searched before the storm is fixed: only those that make runs cheaper.
const COARSE: [Dimension; 4] = [dimension::FAULTS, dimension::NODES, dimension::REQUESTS, dimension::STORM];

/// How a search begins. Each route gives the smallest result for some failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Route {
    /// Keep all faults, but draw a new storm with less work.
    Redrawn,
    /// Keep only the faults that the run needs, and draw a new storm with less work.
    CoarseRedrawn,
    /// Keep the storm as it was.
    Straight,
    /// Begin with the shortest of many runs at other seeds that resemble the best result so far.
    Elsewhere,
}

/// All routes, how often each is tried, and after how many events in total no further attempt starts once there is a
/// result. Each time, the next storm that fails is used.
///
/// The straight one comes first: it always leads to a result, however little time there is. The others may draw thousands of
/// storms before one fails, or none.
const ROUTES: [(Route, u32, u64); 5] = [
    (Route::Straight, 1, u64::MAX),
    (Route::Redrawn, 4, 8_000_000),
    (Route::Elsewhere, 3, 12_000_000),
    (Route::CoarseRedrawn, 3, 16_000_000),
    (Route::Elsewhere, 6, 24_000_000),
];
/// A run of one request and so few events is read at a glance. Other routes would try tens of thousands more.
const SHORT_ENOUGH: u64 = 12;
/// A run that does not converge mostly waits. The search uses the shortest of these times, in seconds, in which the failure
/// still looks the same, and checks its results with the original time: see [`Bench::outlasts`].
const BRIEF: [u64; 4] = [60, 30, 10, 5];

/// The smallest result so far.
struct Best {
    cost: u64,
    minimal: bool,
    scenario: Scenario,
    failing: Failing,
}

impl Best {
    fn is_short_enough(&self) -> bool {
        self.minimal && self.scenario.limits.requests <= 1 && self.failing.events <= SHORT_ENOUGH
    }
}

/// A search in progress, with the smallest failing scenario so far.
pub struct Search<'a> {
    pub(super) bench: Bench<'a>,
    pub(super) current: Scenario,
    pub(super) failing: Failing,
    /// Redrawn storms already tried on this route.
    pub(super) storms: usize,
    /// Other seeds already tried.
    pub(super) seeds: u64,
    /// Whether knobs were tuned to shorten the run. From then on, a knob is reset only if that hardly lengthens the
    /// run.
    pub(super) tuned: bool,
    effort: u32,
    tell: &'a mut dyn FnMut(Progress),
}

impl<'a> Search<'a> {
    /// Starts from a scenario that should fail like `verdict`; `None` if it does not.
    pub fn new(
        start: Scenario,
        registry: &'a Registry,
        verdict: &Verdict,
        options: &Options,
        tell: &'a mut dyn FnMut(Progress),
    ) -> Option<Search<'a>> {
        // The first run ignores the time limit: without it there would be no result at all.
        let patient = Options { time: None, ..*options };
        let patience = start.limits.liveness;
        let found = Bench::new(registry, patience, verdict, &patient).first([start])?;
        let bench = Bench::new(registry, patience, verdict, options);
        let (current, failing) = (found.scenario, found.failing);
        Some(Search { bench, current, failing, storms: 0, seeds: 0, tuned: false, effort: options.effort, tell })
    }

    /// Tries every route and keeps the smallest result. Returns whether no single removal from it still fails.
    pub fn run(&mut self) -> bool {
        let original = (self.current.clone(), self.failing.clone());
        for seconds in BRIEF.map(Duration::from_secs) {
            let mut brief = self.current.clone();
            brief.limits.liveness = brief.limits.liveness.min(seconds);
            self.take_if_it_fails(Some(brief));
        }
        let start = (self.current.clone(), self.failing.clone());
        let mut best: Option<Best> = None;
        for (route, times, events_max) in ROUTES {
            self.storms = 0;
            for _ in 0..times {
                let is_spent = self.bench.is_late || self.bench.events > self.scaled(events_max);
                if best.as_ref().is_some_and(|best| is_spent || best.is_short_enough()) {
                    break;
                }
                (self.current, self.failing) = match &best {
                    Some(best) if route == Route::Elsewhere => (best.scenario.clone(), best.failing.clone()),
                    _ => start.clone(),
                };
                self.tuned = false;
                if !self.set_out(route, &start.0) {
                    break;
                }
                let minimal = self.minimise();
                let cost = self.cost();
                if best.as_ref().is_none_or(|best| cost < best.cost) && self.bench.outlasts(&self.current) {
                    let (scenario, failing) = (self.current.clone(), self.failing.clone());
                    best = Some(Best { cost, minimal, scenario, failing });
                }
            }
        }
        let Some(best) = best else {
            (self.current, self.failing) = original;
            return false;
        };
        self.current = best.scenario;
        best.minimal
    }

    /// A usual budget of runs or events, for the effort that was asked for.
    pub(super) fn scaled(&self, usual: u64) -> u64 {
        (usual / 100).saturating_mul(self.effort.into())
    }

    /// Takes the first steps of a route. Returns `false` if no further storm fails.
    fn set_out(&mut self, route: Route, start: &Scenario) -> bool {
        if route == Route::Elsewhere {
            return self.told("elsewhere", events, |search| elsewhere::restart(search, start));
        }
        if route != Route::Redrawn {
            for dimension in &COARSE {
                self.sweep(dimension);
            }
        }
        route == Route::Straight
            || self.told("redraw", |search| search.current.limits.requests as usize, redraw::redraw)
    }

    /// The cost of the current scenario: what a reader has to understand, and how long its run is.
    fn cost(&self) -> u64 {
        let strikes = self.failing.struck.iter().filter(|(decision, _)| {
            !decision.message || meets_messages(self.current.faults[decision.slot as usize].kind)
        });
        let items = [dimension::NODES, dimension::REQUESTS, dimension::KNOBS, dimension::TIMING];
        let items: usize = items.iter().map(|dimension| (dimension.count)(&self.current)).sum();
        (strikes.count() as u64 + items as u64) * knobs::PRICE + self.failing.events
    }

    /// Reduces a storm to a script. Returns whether it finished in time, so that no single removal still fails.
    fn minimise(&mut self) -> bool {
        self.rounds(&DIMENSIONS);
        self.freeze();
        self.rounds(&DIMENSIONS);
        self.told("script", unscripted, script::script);
        self.told("plainer", events, elsewhere::plainer);
        self.rounds(&DIMENSIONS);
        self.told("times", events, script::simplify);
        self.rounds(&DIMENSIONS);
        while self.told("turned", events, knobs::tune) && !self.bench.is_late {
            self.told("times", events, script::simplify);
            self.rounds(&DIMENSIONS);
        }
        !self.bench.is_late
    }

    /// Repeats the dimensions until none makes progress. Then no single removal still fails.
    fn rounds(&mut self, dimensions: &[Dimension]) {
        while !self.bench.is_late {
            let moved = dimensions.iter().filter(|dimension| self.sweep(dimension)).count();
            if moved == 0 {
                return;
            }
        }
    }

    /// Delta debugging along one dimension: tries to remove all items, then halves, quarters and so on down to single
    /// ones. Returns whether it removed anything.
    fn sweep(&mut self, dimension: &Dimension) -> bool {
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
            (self.tell)(Progress { dimension: dimension.name, before, after, runs: self.bench.runs });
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
        let candidates = starts.step_by(chunk).map(without).filter(dimension::has_system);
        if self.tuned && dimension.name == dimension::KNOBS.name {
            // The run may get longer only by less than a knob is worth, or the next tuning would set the knob again.
            let longest = self.failing.events + knobs::PRICE - 1;
            return self.bench.first_within(longest, candidates);
        }
        self.bench.first(candidates)
    }

    /// Runs a step that is not a dimension, and reports it if it changed anything.
    fn told(&mut self, name: &'static str, count: fn(&Self) -> usize, step: impl FnOnce(&mut Self) -> bool) -> bool {
        let before = count(self);
        let changed = step(self);
        if changed {
            let after = count(self);
            (self.tell)(Progress { dimension: name, before, after, runs: self.bench.runs });
        }
        changed
    }

    /// Adopts a smaller scenario, and removes from it what no longer strikes.
    pub(super) fn adopt(&mut self, found: Found) {
        self.current = found.scenario;
        self.failing = found.failing;
        let tight = self.tight(|fault| fault.occurrences.is_some(), |fault| fault.messages.is_some());
        self.take_if_it_fails(tight);
    }

    /// Restricts the faults to the occurrences and messages that they struck in this run.
    fn freeze(&mut self) {
        let frozen = self.tight(|fault| !fault.scripted, |fault| meets_messages(fault.kind));
        self.take_if_it_fails(frozen);
    }

    /// Adopts a scenario that should run identically, after checking that it still fails.
    fn take_if_it_fails(&mut self, tight: Option<Scenario>) {
        let events = self.failing.events;
        if let Some(found) = tight.and_then(|tight| self.bench.first_within(events, [tight])) {
            self.current = found.scenario;
            self.failing = found.failing;
        }
    }

    /// The scenario with occurrences and messages restricted to what struck, for the selected faults; `None` if that
    /// changes nothing.
    fn tight(&self, occurrences: fn(&FaultAsk) -> bool, messages: fn(&FaultAsk) -> bool) -> Option<Scenario> {
        let mut tight = self.current.clone();
        let mut slots = 0..;
        tight.faults.retain_mut(|fault| {
            let slot = slots.next();
            let mine = self.failing.struck.iter().map(|(decision, _)| decision).filter(|it| Some(it.slot) == slot);
            let (met, struck): (Vec<&Decision>, Vec<&Decision>) = mine.partition(|decision| decision.message);
            if occurrences(fault) {
                fault.occurrences = Some(struck.iter().map(|decision| decision.key as u32).collect());
            }
            if messages(fault) {
                fault.messages = Some(met.iter().map(|decision| decision.key).collect::<BTreeSet<u64>>());
            }
            let fixed = occurrences(fault) || fault.scripted;
            !(fixed && struck.is_empty() || messages(fault) && met.is_empty())
        });
        (tight.faults != self.current.faults).then_some(tight)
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
