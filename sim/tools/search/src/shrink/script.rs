//! Turns each remaining occurrence into a scripted fault: when, where and for how long. One that has met the step of an
//! application keeps its crash point instead, which no delay in the code can move.

use super::search::Search;
use super::trial::Injection;
use contract::time::{Duration, nanos};
use kernel::{Cut, Decision, Scope, Span};
use scenario::{FaultEntry, Scenario};

/// Keys tried for an occurrence whose details were drawn from its old key.
const KEYS: u32 = 64;
/// The same for a crash that is tied to its call, whose key still decides what a power loss discards.
const TIED_KEYS: usize = 16;
/// Times are rounded to the coarsest of these units that keeps the failure.
const UNITS: [u64; 4] = [1_000_000_000, 100_000_000, 10_000_000, 1_000_000];

/// Turns occurrences into faults with `at`, one by one, as long as the failure remains.
pub fn script(search: &mut Search<'_>) -> bool {
    let mut changed = false;
    let mut at = 0;
    while let Some(&Injection { decision, lasts, before, .. }) = search.failing.injections.get(at) {
        at += 1;
        let slot = decision.slot as usize;
        let fault = &search.current.faults[slot];
        // A fault that waits for a fact still finds its moment after the code has changed.
        if decision.message || fault.scripted || fault.awaited().is_some() {
            continue;
        }
        let base = search.current.clone();
        if base.kind.has_steps() && fault.options.points == Some(true) {
            let pinned = pinned(&base, &decision, lasts);
            changed |= pinned.faults != base.faults && search.adopt_first(u64::MAX, [pinned]);
            continue;
        }
        let old_key = fault.key;
        let keys = old_key.into_iter().chain((0..KEYS).filter(|key| Some(*key) != old_key));
        // Few keys would draw the same call again, and each try is costly with executables.
        let before = before.filter(|_| base.kind.has_executables() || fault.options.points == Some(true));
        let tied = keys.clone().take(before.map_or(0, |_| TIED_KEYS)).map(|key| (key, before));
        let choices = tied.chain(keys.map(|key| (key, None)));
        if search.adopt_first(u64::MAX, choices.map(|(key, before)| scripted(&base, &decision, lasts, key, before))) {
            changed = true;
            // The new run has another list of injections.
            at = 0;
        }
    }
    changed
}

/// The scenario in which a fault at a single point has only that node and that length.
fn pinned(base: &Scenario, decision: &Decision, lasts: Duration) -> Scenario {
    let mut scenario = base.clone();
    let fault = &mut scenario.faults[decision.slot as usize];
    if fault.occurrences.as_ref().is_some_and(|points| points.len() == 1) {
        (fault.targets, fault.lasts) = (vec![decision.node], Some(Span::exactly(lasts)));
    }
    scenario
}

/// The scenario with one occurrence moved out of its fault into a fault of its own.
fn scripted(base: &Scenario, decision: &Decision, lasts: Duration, key: u32, before: Option<Cut>) -> Scenario {
    let mut scenario = base.clone();
    let slot = decision.slot as usize;
    let old = &mut scenario.faults[slot];
    let mut moved = old.clone();
    if old.scope == Scope::Node {
        moved.targets = vec![decision.node];
    }
    moved.every = Some(Span::exactly(Duration::from_nanos(before.map_or(decision.at, |cut| cut.due))));
    moved.lasts = Some(Span::exactly(lasts));
    moved.limit = Some(1);
    moved.scripted = true;
    moved.key = Some(key);
    moved.occurrences = None;
    moved.options.operations = None;
    (moved.options.points, moved.options.long) = (None, None);
    moved.options.before = moved.options.before.or(before.map(|cut| cut.effect.into()));
    if let Some(occurrences) = &mut old.occurrences {
        occurrences.remove(&(decision.key as u32));
    }
    if old.occurrences.as_ref().is_none_or(|left| left.is_empty()) {
        scenario.faults[slot] = moved;
    } else {
        scenario.faults.insert(slot + 1, moved);
    }
    scenario
}

/// Makes the times of scripted faults earlier, shorter and rounder, as long as the failure remains and its run gets no
/// longer.
pub fn simplify(search: &mut Search<'_>) -> bool {
    let mut changed = sort_by_time(search);
    let mut index = 0;
    while index < search.current.faults.len() {
        for part in [Part::Moment, Part::Length] {
            // Halving terminates. Rounding follows, and only once, because it may lengthen a time.
            while simpler(search, index, part, sooner) {
                changed = true;
            }
            changed |= simpler(search, index, part, rounder);
        }
        index += 1;
    }
    changed
}

/// Adopts the first simpler time of one fault that keeps the failure.
fn simpler(search: &mut Search<'_>, index: usize, part: Part, times: fn(u64, u64) -> Vec<u64>) -> bool {
    // A fault that had no effect at its new time has been removed.
    let Some(fault) = search.current.faults.get(index).filter(|fault| fault.scripted) else { return false };
    let Some(span) = *part.of(&mut fault.clone()) else { return false };
    let floor = search.envelope().floor(&search.current, fault);
    let least = match part {
        Part::Moment => floor.first,
        Part::Length => floor.lasts,
    };
    let times = times(nanos(span.least), nanos(least));
    let base = search.current.clone();
    let candidates = times.into_iter().map(move |time| {
        let mut scenario = base.clone();
        *part.of(&mut scenario.faults[index]) = Some(Span::exactly(Duration::from_nanos(time)));
        scenario
    });
    search.adopt_first(search.failing.events, candidates)
}

/// Sorts scripted faults by time, after the others.
fn sort_by_time(search: &mut Search<'_>) -> bool {
    let mut sorted = search.current.clone();
    sorted.faults.sort_by_key(|fault| fault.every.filter(|_| fault.scripted).map(|span| span.least));
    sorted.faults != search.current.faults && search.adopt_first(u64::MAX, [sorted])
}

/// One of a fault's times.
#[derive(Clone, Copy)]
enum Part {
    Moment,
    Length,
}

impl Part {
    fn of(self, fault: &mut FaultEntry) -> &mut Option<Span> {
        match self {
            Part::Moment => &mut fault.every,
            Part::Length => &mut fault.lasts,
        }
    }
}

/// Much earlier or shorter times from `least` on, smallest first.
fn sooner(time: u64, least: u64) -> Vec<u64> {
    let finest = UNITS[UNITS.len() - 1];
    let times = [8, 4, 2].map(|part| (time / part / finest * finest).max(least));
    times.into_iter().filter(|sooner| (1..time).contains(sooner)).collect()
}

/// Rounder times from `least` on, roundest first.
fn rounder(time: u64, least: u64) -> Vec<u64> {
    let units = UNITS.into_iter().take_while(|unit| !time.is_multiple_of(*unit));
    let times = units.flat_map(|unit| [time / unit * unit, time.div_ceil(unit).saturating_mul(unit)]);
    times.filter(|time| *time >= least.max(1)).collect()
}
