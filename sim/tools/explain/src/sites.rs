//! Finds where in the code a run went wrong: the lines that stated the violating facts, and what the event changed in
//! its actor.
//!
//! A client that received wrong data did nothing wrong, so the process that sent the data is reported instead.

use crate::causes::Slice;
use crate::changes;
use crate::course::Course;
use crate::course::quiet;
use crate::model::{Deed, Effect, Run, field_values};
use contract::ProcessId;
use contract::report::Style;
use kernel::What;
use scenario::engine::Engine;
use scenario::places::{Place, Symbols};
use scenario::{Drawn, Registry, Scenario};
use std::cell::LazyCell;
use std::collections::BTreeSet;

/// Maximum number of events whose code is reported; the last ones are chosen.
const SITES_MAX: usize = 3;
/// Maximum number of lines per site: the call and its callers.
const LINES_MAX: usize = 4;

/// An event with its place in the code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Site {
    /// The event.
    pub event: usize,
    /// The effect it is about, in words.
    pub deed: String,
    /// The component's lines that led to it, innermost first.
    pub lines: Vec<Place>,
    /// What the event changed in the actor, as in `core.commit: 5 -> 6`.
    pub changes: Vec<String>,
}

/// The sites of a run's evidence, latest event first. Empty if the verdict points at no event.
pub(crate) fn of_evidence(
    scenario: &Scenario,
    registry: &Registry,
    drawn: &Drawn,
    run: &Run,
    slice: &Slice,
) -> Vec<Site> {
    if !run.has_evidence() {
        return Vec::new();
    }
    let executables = scenario.nodes_where(|group, _| group.executable().is_some());
    let start = LazyCell::new(|| Course::whole(scenario, registry, drawn).start(scenario, registry, &quiet(drawn)));
    let mut evidence = slice.evidence.clone();
    evidence.sort_unstable_by(|a, b| b.cmp(a));
    let mut places = Symbols::default();
    let mut found: Vec<Site> = Vec::new();
    for (event, effect) in evidence.into_iter().filter_map(|event| key_effect(run, event)) {
        if found.len() == SITES_MAX {
            break;
        }
        let effect = &run.events[event].effects[effect];
        let lines = lines(places.of(&effect.origin));
        if found.iter().all(|site| site.event != event) {
            // An executable shows no variables, and finding that out would take two more runs.
            let has_state = executables.iter().all(|node| run.events[event].node != Some(node.0 as usize));
            let changes = if has_state { changed(start.clone(), run, event) } else { Vec::new() };
            if !lines.is_empty() || !changes.is_empty() {
                found.push(Site { event, deed: effect.words(run), lines, changes });
            }
        }
    }
    found
}

/// The site of any event, if it changed its actor. `start` is the run before its first event.
pub(crate) fn of_event(start: Engine, run: &Run, event: usize) -> Option<Site> {
    let it = &run.events[event];
    let effect = it.effects.iter().find(|effect| !effect.taken_back && crate::model::matters(effect));
    // A fault has no state of its own, but the first process that it kills does.
    let is_victim = |next: &usize| {
        let next = &run.events[*next];
        next.what == What::Crash && it.window.is_some_and(|window| next.met.contains(&window))
    };
    let affected = (event..run.events.len()).find(is_victim).unwrap_or(event);
    let site = Site {
        event,
        deed: effect.map_or_else(|| crate::difference::phrase(run, it), |effect| effect.words(run)),
        lines: effect.map_or_default(|effect| lines(Symbols::default().of(&effect.origin))),
        changes: changed(start, run, affected),
    };
    (!site.changes.is_empty()).then_some(site)
}

/// The effect that says most about the failure, as an event and an index into its effects. If the event only delivered
/// a message to a client, or did nothing itself, this is the send that caused it.
fn key_effect(run: &Run, event: usize) -> Option<(usize, usize)> {
    let it = &run.events[event];
    let sent = || {
        let arrives_here =
            |effect: &Effect| matches!(effect.deed, Deed::Send { fate: Some(fate), .. } if fate == event);
        it.cause.and_then(|cause| Some((cause, run.events[cause].effects.iter().position(arrives_here)?)))
    };
    let is_client = it.process.is_some_and(|process| run.processes[process].client);
    if is_client && it.message.is_some() {
        return sent();
    }
    let facts = run.verdict.lines().join(" ");
    let named = names(&facts);
    let weight = |effect: &Effect| match &effect.deed {
        // The host states when a process starts or ends, and a bare number tells little because other things share it.
        Deed::Fact { kind, fields, .. } => {
            let stated = if kind.starts_with("system.") { 1 } else { 2 };
            let weight = |name: &&str| if name.parse::<f64>().is_ok() { 1 } else { 10 };
            let values = Vec::from_iter(field_values(fields));
            let own = BTreeSet::from_iter(values.iter().flat_map(|value| names(value)));
            stated + own.intersection(&named).map(weight).sum::<u32>()
        }
        Deed::Disk(call) if call.operation.is_change() => 1,
        _ => 0,
    };
    let done = it.effects.iter().enumerate().filter(|(_, effect)| !effect.taken_back);
    // Among equals, take the first: later effects follow from it.
    let most = done.min_by_key(|(_, effect)| std::cmp::Reverse(weight(effect)));
    most.map(|(nth, _)| (event, nth)).or_else(sent)
}

/// The names and numbers in a text, which identify one thing among others of its kind.
fn names(text: &str) -> BTreeSet<&str> {
    let words = text.split([' ', '=', '"', '[', ']', '(', ')', ',', ';']).map(|word| word.trim_end_matches([':', '.']));
    words.filter(|word| word.contains(|c: char| c.is_ascii_digit() || c == '/')).collect()
}

/// The innermost lines. A call written over two lines has a frame for each; only one is kept.
fn lines(mut all: Vec<Place>) -> Vec<Place> {
    all.dedup_by(|outer, inner| outer.file == inner.file && outer.line.abs_diff(inner.line) < 2);
    all.truncate(LINES_MAX);
    all
}

/// What an event changed in its actor. A process has no state while it is down, so for a crash or a start this compares the
/// states on both sides of the restart.
fn changed(mut engine: Engine, run: &Run, event: usize) -> Vec<String> {
    let Some(process) = run.events[event].process.filter(|_| run.events[event].what != What::Drop) else {
        return Vec::new();
    };
    let is_handler = |index: &usize| {
        let it = &run.events[*index];
        it.process == Some(process) && matches!(it.what, What::Deliver | What::Timer | What::Boot)
    };
    let is_end = matches!(run.events[event].what, What::Crash | What::Halt);
    let after = if is_end { (event..run.events.len()).find(is_handler) } else { Some(event) };
    let before = (0..event).rfind(is_handler);
    let is_cut = |index: &usize| run.events[*index].effects.iter().any(|effect| effect.taken_back);
    let before_cut = before.filter(is_cut).and_then(|cut| (0..cut).rfind(is_handler));
    let [before_cut, before, after] = [before_cut, before, after].map(|index| {
        engine.step_to(run.events[index?].number);
        Some(run.mask.applied_to(engine.world().cell(ProcessId(process as u32))?.view(Style::Pretty).state))
    });
    let after = after.unwrap_or_default();
    let mut changes = changes::by_path(&before.unwrap_or_default(), &after);
    // A recovery that returns to the state before an unfinished handler has forgotten nothing.
    if let Some(before_cut) = before_cut {
        let others = changes::by_path(&before_cut, &after);
        changes.retain(|path, _| others.contains_key(path));
    }
    changes::abridged(changes)
}
