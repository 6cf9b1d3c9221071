//! Finds the events at which the work of a stalled run came to rest.
//!
//! A stall has no evidence, and its cause is often an event that did too little. Such an event would otherwise tell least.
//!
//! The candidates are an actor's last event if it sends nothing and sets no timer, a program's last exit, and the last
//! events with the value that the oracle waits for, apart from retries.

use super::case::Case;
use super::watch::is_handler;
use super::watched::About;
use crate::model::{Deed, leaves};
use contract::Value;
use contract::fact::Name;
use kernel::What;
use std::collections::{BTreeMap, BTreeSet};

/// So many of the last events with one value are loose ends, and so many of those may be of one process.
const ENDS_OF_VALUE: usize = 4;
const ENDS_OF_PROCESS: usize = 2;

/// The last events of actors that then wait for nothing, the last ones with a value that the oracle waits for, and the
/// last exit of each program.
pub(super) fn loose_ends(case: &Case<'_>) -> BTreeSet<usize> {
    let mut ends = BTreeSet::new();
    if case.run.has_evidence() {
        return ends;
    }
    let latest_first = (0..case.run.events.len()).rev().filter(|event| is_own_work(case, *event));
    let mut processes = BTreeSet::new();
    let last = latest_first.filter(|event| processes.insert(case.run.events[*event].process));
    ends.extend(last.filter(|event| starts_nothing(case, *event)));
    ends.extend(end_of_trail(case));
    let mut exits = BTreeMap::new();
    for (index, event) in case.run.events.iter().enumerate().filter(|(index, _)| case.watched[*index].is_program) {
        match event.what {
            What::Crash => _ = exits.remove(&event.process),
            What::Halt => _ = exits.insert(event.process, index),
            _ => {}
        }
    }
    ends.extend(exits.into_values());
    ends
}

/// The last events with the subject. Retries go on to the end of a stall, so an event that repeats an earlier one does not count.
fn end_of_trail(case: &Case<'_>) -> Vec<usize> {
    let mut seen = BTreeSet::new();
    let mut trail = Vec::new();
    for (index, event) in case.run.events.iter().enumerate() {
        let watched = &case.watched[index];
        if is_own_work(case, index)
            && has_subject(case, index)
            && seen.insert((
                event.process,
                &event.text,
                watched.timer_name(),
                event.effects.len(),
                watched.changes.len(),
            ))
        {
            trail.push(index);
        }
    }
    let mut counts = BTreeMap::<Option<usize>, usize>::new();
    let has_room = |index: &usize| {
        let count = counts.entry(case.run.events[*index].process).or_default();
        *count += 1;
        *count <= ENDS_OF_PROCESS
    };
    trail.into_iter().rev().filter(has_room).take(ENDS_OF_VALUE).collect()
}

/// Whether an actor of the system handled it. The framework's timer for requests also fires when none is open.
fn is_own_work(case: &Case<'_>, index: usize) -> bool {
    let event = &case.run.events[index];
    let watched = &case.watched[index];
    let is_system = event.process.is_some_and(|process| !case.run.processes[process].client);
    let is_leftover = watched.timer.as_ref().is_some_and(|timer| timer.name.is_none())
        && event.effects.is_empty()
        && !watched.has_expired();
    is_system && is_handler(event) && watched.state.is_some() && !is_leftover
}

fn starts_nothing(case: &Case<'_>, index: usize) -> bool {
    let sends = case.run.events[index].effects.iter().any(|effect| matches!(effect.deed, Deed::Send { .. }));
    !sends && case.watched[index].timers_set.iter().all(|timer| timer.name.is_none())
}

/// Whether an event has the subject. A sentence may name several values, of which only the first is followed.
fn has_subject(case: &Case<'_>, index: usize) -> bool {
    let (event, watched) = (&case.run.events[index], &case.watched[index]);
    let subject = case.subject;
    let mut fields = watched.facts.iter().flat_map(|fact| &fact.fields);
    let mut texts = [&*event.text].into_iter().chain(watched.timer_name());
    let is_in_field = |(name, value): &(Name, Value)| leaves(value).iter().any(|it| subject.is_in_field(name, it));
    watched.about == About::Subject
        || subject.is_guessed() && (fields.any(is_in_field) || texts.any(|text| subject.is_in(text)))
}
