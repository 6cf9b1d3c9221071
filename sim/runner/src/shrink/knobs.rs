//! Sets knobs to their limits if that makes the failing run shorter. An engineer who writes a reproduction by hand does
//! not wait three seconds for a deadline that could be half a second.
//!
//! A knob that is set is one more thing to read, so it has to save at least [`PRICE`] events.

use super::search::Search;
use crate::scenario::Scenario;
use crate::units::Bounds;
use contract::knobs::{Knob, Unit};
use contract::time::{Duration, nanos};
use kernel::Span;

/// How many events one fault, operation, node, knob or departure of timing is worth.
pub const PRICE: u64 = 4;
/// How many times its default a knob is set to, at most. Its own limit may stand for a world that takes minutes to build.
const MOST_TIMES: u64 = 16;
/// Divisors for the times of the faults: if a knob shortens the whole run, the faults have to move with it.
const SCALES: [u64; 7] = [1, 2, 4, 8, 16, 64, 256];

/// Tunes one knob after another until none makes the run shorter.
pub fn tune(search: &mut Search<'_>) -> bool {
    search.tuned = true;
    let mut changed = false;
    let mut at = 0;
    while let Some((group, knob)) = nth(&search.current, at) {
        at += 1;
        // A knob that helped is tried again at once, with its other limit and with other times.
        while turn(search, group, knob) {
            changed = true;
        }
    }
    changed
}

/// The knob with this index: its group, and its place in the group's role.
fn nth(scenario: &Scenario, at: usize) -> Option<(usize, usize)> {
    let knobs = scenario.groups.iter().enumerate();
    knobs.flat_map(|(group, it)| (0..it.role.knobs.len()).map(move |knob| (group, knob))).nth(at)
}

/// Adopts the first value of a knob with which the run fails in fewer events.
fn turn(search: &mut Search<'_>, group: usize, knob: usize) -> bool {
    let knobs = search.current.groups[group].role.knobs;
    let knob = &knobs[knob];
    let set = search.current.groups[group].set.get(knob.name).map(|set| set.least);
    let price = if set.is_some() { 1 } else { PRICE };
    let Some(events_max) = search.failing.events.checked_sub(price) else { return false };
    let now = set.unwrap_or(knob.default);
    let base = search.current.clone();
    let most = knob.default.max(1).saturating_mul(MOST_TIMES).min(knob.most);
    let fewer = (is_few(knob) && now > knob.least + 1).then(|| now - 1);
    let values = [knob.least, most].into_iter().chain(fewer).filter(move |value| *value != now);
    let candidates = values.flat_map(|value| SCALES.map(|scale| (value, scale))).map(move |(value, scale)| {
        let mut scenario = base.clone();
        scenario.groups[group].set.insert(knob.name, Bounds::exactly(value));
        sooner(&mut scenario, scale);
        scenario
    });
    let found = search.bench.first_within(events_max, candidates);
    found.map(|found| search.adopt(found)).is_some()
}

/// Whether a knob counts so few things, such as processes, that each one matters.
pub(super) fn is_few(knob: &Knob) -> bool {
    knob.unit == Unit::Count && knob.most <= 8
}

/// Makes all scripted faults strike earlier and last less long.
fn sooner(scenario: &mut Scenario, scale: u64) {
    let scaled = |span: Span| Span::exactly(Duration::from_nanos((nanos(span.least) / scale).max(1)));
    for fault in scenario.faults.iter_mut().filter(|fault| fault.scripted) {
        fault.every = fault.every.map(scaled);
        fault.lasts = fault.lasts.map(scaled);
    }
}
