//! Sets knobs to the ends of their allowed ranges if that makes the failing run shorter: a reproduction need not wait
//! three seconds for a timeout that could be half a second.
//!
//! A knob that is set is one more thing to read, so it has to save at least [`PRICE`] events.

use super::envelope::Floor;
use super::search::Search;
use super::size::PRICE;
use contract::knobs::{Knob, Unit};
use contract::time::Duration;
use kernel::Span;
use scenario::FaultEntry;
use scenario::units::Bounds;

/// Divisors for the times of the faults: if a knob shortens the whole run, the faults have to move with it.
const SCALES: [u32; 7] = [1, 2, 4, 8, 16, 64, 256];

/// Tunes one knob after another until none makes the run shorter.
pub fn tune(search: &mut Search<'_>) -> bool {
    if search.trials.failure.is_stall() {
        // A system does the least before it is healed if its timers are as slow as they get, and then it may never finish.
        return false;
    }
    search.tuned = true;
    let mut changed = false;
    for group in 0..search.current.groups.len() {
        for knob in search.current.groups[group].role.knobs {
            // A knob that helped is tried again at once, with its other limit and with other times.
            while tune_one(search, group, knob) {
                changed = true;
            }
        }
    }
    changed
}

/// Adopts the first value of a knob with which the run fails in fewer events.
fn tune_one(search: &mut Search<'_>, group: usize, knob: &Knob) -> bool {
    let set = search.current.groups[group].set.get(knob.name).map(|set| set.least);
    let price = if set.is_some() { 1 } else { PRICE };
    let Some(events_max) = search.failing.events.checked_sub(price) else { return false };
    let now = set.unwrap_or(knob.default);
    let base = search.current.clone();
    let envelope = search.envelope();
    let Bounds { least, most } = envelope.range(group, knob);
    let fewer = (is_few(knob) && now > least + 1).then(|| now - 1);
    let values = [least, most].into_iter().chain(fewer).filter(move |value| *value != now);
    let candidates = values.flat_map(|value| SCALES.map(|scale| (value, scale))).map(move |(value, scale)| {
        let mut scenario = base.clone();
        scenario.groups[group].set.insert(knob.name, Bounds::exactly(value));
        scenario.faults = base.faults.iter().map(|it| sooner(it, envelope.floor(&base, it), scale)).collect();
        scenario
    });
    search.adopt_first(events_max, candidates)
}

/// Whether a knob counts so few things, such as processes, that each one matters.
pub(super) fn is_few(knob: &Knob) -> bool {
    knob.unit == Unit::Count && knob.most <= 8
}

/// Makes a scripted fault earlier and shorter.
fn sooner(fault: &FaultEntry, floor: Floor, scale: u32) -> FaultEntry {
    let scaled =
        |span: Span, least: Duration| Span::exactly((span.least / scale).max(least).max(Duration::from_nanos(1)));
    let mut fault = fault.clone();
    if fault.scripted {
        fault.every = fault.every.map(|at| scaled(at, floor.first));
        fault.lasts = fault.lasts.map(|lasts| scaled(lasts, floor.lasts));
    }
    fault
}
