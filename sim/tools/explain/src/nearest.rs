//! Finds the nearest run that passes. It first tries the same seed with single faults removed, then without one kind of
//! fault, then without any, and finally other seeds. Executables get one try, without the likeliest occurrence of a fault.

use crate::causes::Slice;
use crate::course::Course;
use crate::model::Run;
use contract::Time;
use kernel::{FaultKind, What};
use scenario::engine::Alarm;
use scenario::run::Keep;
use scenario::{Drawn, Registry, Scenario};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of messages that are spared their fault, one per run.
const MESSAGES_MAX: usize = 12;
/// Maximum number of fault occurrences that are left out, one per run.
const OCCURRENCES_MAX: usize = 48;
/// Maximum number of other seeds that are tried.
const SEEDS_MAX: u64 = 64;
/// Event budget of the whole search: about a second.
const EVENTS_MAX: u64 = 1_000_000;

/// How the input of the passing run differs from that of the failing one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// One message is spared its fault.
    Message {
        /// The fault's slot.
        slot: usize,
        /// A hash of the message's causal history.
        identity: u64,
    },
    /// One occurrence of a fault is left out, and so are any after the failing run's last one.
    Occurrence {
        /// The fault's slot.
        slot: usize,
        /// Its number, from 1.
        occurrence: u32,
    },
    /// One fault never occurs.
    Slot(usize),
    /// No fault occurs.
    Quiet,
    /// Another seed.
    Seed(u64),
}

/// A passing run and how to reproduce it.
pub(crate) struct Nearest {
    /// The input that produces it.
    pub drawn: Drawn,
    /// How that differs from the failing run's input.
    pub change: Change,
    /// A description that completes "the nearest passing run is ...".
    pub words: String,
    /// The run.
    pub course: Course,
}

/// Searches for the nearest passing run and calls `tick` for each try. If there is none, the error says why.
pub(crate) fn search(
    scenario: &Scenario,
    registry: &Registry,
    drawn: &Drawn,
    run: &Run,
    slice: &Slice,
    alarm: Option<&Alarm>,
    mut tick: impl FnMut(u64),
) -> Result<Nearest, String> {
    let mut tried = 0;
    let mut events = 0;
    let mut failures: BTreeMap<String, u64> = BTreeMap::new();
    let mut changes = candidates(drawn, run, slice);
    if scenario.kind.has_executables() {
        if run.windows.is_empty() {
            return Err("it fails without any fault".to_owned());
        }
        changes.retain(|change| !matches!(change, Change::Message { .. }));
    }
    for change in changes {
        if tried > 0 && scenario.kind.has_executables() {
            return Err("executables get one try, and it failed without the likeliest fault too".to_owned());
        }
        if events > EVENTS_MAX {
            return Err(format!("the runs are long, and the search ended after {tried}; {}", most(&failures, run)));
        }
        tried += 1;
        tick(tried);
        let Some(changed) = apply(scenario, drawn, run, &change) else { continue };
        let course = Course::first(scenario, registry, &changed, false, alarm.cloned());
        let verdict = scenario.finish(changed.seed, course.end.clone().ended()).verdict;
        if verdict.is_late() {
            return Err("the search was stopped".to_owned());
        }
        events += verdict.events;
        if !verdict.failed() {
            let mut words = words(&change, drawn, run);
            if matches!(change, Change::Seed(_)) && !failures.is_empty() {
                words += &format!(" ({})", most(&failures, run));
            }
            return Ok(Nearest { drawn: changed, change, words, course });
        }
        *failures.entry(verdict.signature().unwrap_or_default().to_owned()).or_default() += 1;
    }
    let without = if run.windows.is_empty() {
        "it fails without any fault"
    } else {
        "it still fails with any one fault removed, or all of them"
    };
    Err(format!("{without}, and so do the next {SEEDS_MAX} seeds; {}", most(&failures, run)))
}

/// How most of the tried runs failed.
fn most(failures: &BTreeMap<String, u64>, run: &Run) -> String {
    let all: u64 = failures.values().sum();
    let most = failures.iter().max_by_key(|(_, count)| **count);
    most.map_or("no other run could be built".to_owned(), |(signature, count)| {
        let same = run.verdict.signature() == Some(signature);
        format!("{count} of {all} fail {}", if same { "in the same way".to_owned() } else { format!("by {signature}") })
    })
}

/// What to try: the smallest change first; among equals, those in the causal cone first, then the latest.
fn candidates(drawn: &Drawn, run: &Run, slice: &Slice) -> Vec<Change> {
    let mut found = messages(run, slice);
    let mut windows: Vec<_> = run.windows.iter().collect();
    windows.sort_by_key(|window| std::cmp::Reverse((slice.holds(window.event), window.from)));
    for window in windows.into_iter().take(OCCURRENCES_MAX) {
        found.push(Change::Occurrence { slot: window.slot, occurrence: window.occurrence });
    }
    let slots: BTreeSet<usize> = run.windows.iter().map(|window| window.slot).collect();
    found.extend(slots.into_iter().map(Change::Slot));
    if !run.windows.is_empty() {
        found.push(Change::Quiet);
    }
    found.extend((1..=SEEDS_MAX).map(|step| Change::Seed(drawn.seed.wrapping_add(step))));
    found
}

/// Messages in the causal cone that met a fault which can spare single messages, latest first.
fn messages(run: &Run, slice: &Slice) -> Vec<Change> {
    use FaultKind as F;
    let mut found = Vec::new();
    for (index, event) in run.events.iter().enumerate().rev().filter(|(index, _)| slice.holds(*index)) {
        let Some(message) = event.message.as_ref().filter(|_| event.what != What::Refuse) else { continue };
        for &window in &run.events[index].met {
            let window = &run.windows[window];
            if matches!(window.fault(), Some(F::Loss | F::Duplication | F::DelayTail | F::Reordering | F::LateReplay)) {
                found.push(Change::Message { slot: window.slot, identity: message.identity });
            }
        }
    }
    found.truncate(MESSAGES_MAX);
    found
}

/// The input of the changed run; `None` if no plan can be built for the other seed.
fn apply(scenario: &Scenario, drawn: &Drawn, run: &Run, change: &Change) -> Option<Drawn> {
    let mut changed = drawn.clone();
    let faults = &mut changed.settings.faults;
    match change {
        Change::Message { slot, identity } => {
            let met = run.events.iter().filter(|event| event.met.iter().any(|it| run.windows[*it].slot == *slot));
            let met = met.filter_map(|event| event.message.as_ref()).map(|message| message.identity);
            let mut spared: BTreeSet<u64> = met.collect();
            spared.remove(identity);
            faults[*slot].fault_mut()?.messages = Some(Arc::new(spared));
        }
        Change::Occurrence { slot, occurrence } => {
            let begun = run.windows.iter().filter(|window| window.slot == *slot).map(|window| window.occurrence);
            faults[*slot].occurrences = Some(Arc::new(begun.filter(|begun| begun != occurrence).collect()));
        }
        Change::Slot(slot) => faults[*slot].limit = 0,
        Change::Quiet => {
            for fault in faults {
                fault.limit = 0;
            }
        }
        Change::Seed(seed) => changed = scenario.draw(*seed, Keep::LITTLE.trace, false).ok()?,
    }
    Some(changed)
}

fn words(change: &Change, drawn: &Drawn, run: &Run) -> String {
    let kind = |slot: &usize| drawn.settings.faults[*slot].name();
    match change {
        Change::Message { slot, identity } => {
            let met = run.events.iter().find(|it| it.message.as_ref().is_some_and(|it| it.identity == *identity));
            let which = met.map_or_default(|event| crate::difference::phrase(run, event));
            let place = met.map_or("nobody", |event| run.place(event));
            format!("the same seed with one message spared from {}: {place} {which}", kind(slot))
        }
        Change::Occurrence { slot, occurrence } => {
            let window = run.windows.iter().find(|it| it.slot == *slot && it.occurrence == *occurrence);
            let which = window.map_or_default(|it| format!("{} at {}", it.name(run), Time(it.from)));
            format!("the same seed without {which}")
        }
        Change::Slot(slot) => format!("the same seed without {}", kind(slot)),
        Change::Quiet => "the same seed without any fault".to_owned(),
        Change::Seed(seed) => {
            format!("another seed, {seed}, which differs from the start: this one fails without any of its faults too")
        }
    }
}
