//! Finds what caused a failure: the happens-before cone of the verdict's evidence and, within it, the chains of direct
//! causes.
//!
//! Each event has an edge from every earlier event that could have influenced it: the handler that sent its message or
//! set its timer, the previous event of the same process, another process's last change to a file that it uses, the fault
//! that affected it, and after a power loss the sync that had falsely reported success.
//!
//! A message that was lost or delayed can be a cause too, because nobody can say what it would have changed. The cone
//! therefore includes everything that a fault prevented or delayed before the evidence, and what led to it.

use crate::model::{Deed, Run, WAKE_UP};
use kernel::{FaultKind, Target, What};
use std::collections::{BTreeMap, BTreeSet};

/// Why an event depends on an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Because {
    /// The earlier event sent its message or set its timer.
    Cause,
    /// The earlier event ended the process that this one restarts.
    Restart,
    /// The message was lost because the earlier event had stopped its receiver.
    Down,
    /// The earlier event began a fault that affected this one.
    Fault,
    /// The earlier event is the previous one of the same process.
    Before,
    /// The earlier event, in another process, changed a file that this one uses.
    File,
    /// The earlier event relied on a sync that reported success falsely; this one starts without what it wrote.
    Lie,
}

/// How closely an event is related to the evidence.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Near {
    /// It cannot have influenced the evidence.
    #[default]
    Outside,
    /// It happened before the evidence and may have influenced it.
    Before,
    /// It is on a chain of messages, timers, restarts and faults that ends in the evidence, or it is the first effect
    /// of a fault on a process or link. An [idle](crate::model::Event::is_idle) event only passes such a chain on.
    Direct,
    /// It stated the facts behind the verdict.
    Evidence,
}

/// For each event, the earlier events it depends on.
type Causes = Vec<Vec<(usize, Because)>>;

/// The causal slice of a run.
#[derive(Clone, Debug)]
pub struct Slice {
    /// For each event, how closely it is related to the evidence.
    pub near: Vec<Near>,
    /// For each event, the earlier events it depends on.
    pub because: Causes,
    /// The events that stated the facts behind the verdict.
    pub evidence: Vec<usize>,
}

/// Computes the causal slice for the evidence of the run's verdict.
pub fn slice(run: &Run) -> Slice {
    let because = causes(run);
    let evidence = evidence(run);
    let mut near = vec![Near::Outside; run.events.len()];
    let harm = harm(run, &because, evidence.iter().copied().max().unwrap_or_default());
    let mut ends: Vec<usize> = evidence.iter().copied().chain(first_stated(run, &evidence)).collect();
    let chains = ancestors(&direct_causes(run, &because), &ends);
    raise(&mut near, Near::Direct, chains.into_iter().filter(|event| !run.events[*event].is_idle));
    raise(&mut near, Near::Direct, firsts(run, &harm));
    ends.extend(harm.iter().flat_map(|harm| [harm.event, harm.by]));
    raise(&mut near, Near::Before, ancestors(&because, &ends));
    raise(&mut near, Near::Evidence, evidence.iter().copied());
    Slice { near, because, evidence }
}

impl Slice {
    /// Whether an event belongs to the causal cone.
    pub fn holds(&self, event: usize) -> bool {
        self.near[event] > Near::Outside
    }

    /// The number of events at this level or nearer.
    pub fn count(&self, least: Near) -> usize {
        self.near.iter().filter(|near| **near >= least).count()
    }
}

fn raise(near: &mut [Near], level: Near, events: impl IntoIterator<Item = usize>) {
    for event in events {
        near[event] = near[event].max(level);
    }
}

/// The edges without program order and shared files.
///
/// A program has one timer for all of its sleeps, so a chain of wake-ups would lead through its whole life. Such a chain
/// ends where an operation begins.
fn direct_causes(run: &Run, because: &Causes) -> Causes {
    let invocations: BTreeSet<usize> = run.operations.iter().map(|operation| operation.event).collect();
    let direct = |(index, causes): (usize, &Vec<(usize, Because)>)| {
        let event = &run.events[index];
        let begins_anew = event.what == What::Timer && event.tag == WAKE_UP && invocations.contains(&index);
        let is_direct = |(_, why): &(usize, Because)| match why {
            Because::Before | Because::File => false,
            Because::Cause => !begins_anew,
            _ => true,
        };
        causes.iter().copied().filter(is_direct).collect()
    };
    because.iter().enumerate().map(direct).collect()
}

/// All events that one of `ends` depends on, including `ends`.
fn ancestors(because: &Causes, ends: &[usize]) -> BTreeSet<usize> {
    let mut found = BTreeSet::new();
    let mut open = ends.to_vec();
    while let Some(event) = open.pop() {
        if found.insert(event) {
            open.extend(because[event].iter().map(|(cause, _)| *cause));
        }
    }
    found
}

/// The events that stated the facts. If the verdict names none, this is the last event of the run after a panic, and
/// otherwise the last event of each process.
fn evidence(run: &Run) -> Vec<usize> {
    let named: Vec<usize> = run.verdict.evidence().iter().filter_map(|number| run.index(*number)).collect();
    if !named.is_empty() || !run.verdict.failed() {
        return named;
    }
    if run.verdict.exit() == scenario::exit::Exit::Panicked {
        return run.events.len().checked_sub(1).into_iter().collect();
    }
    let mut last = BTreeMap::new();
    for (index, event) in run.events.iter().enumerate() {
        if let Some(process) = event.process {
            last.insert(process, index);
        }
    }
    last.into_values().collect()
}

/// Where the facts of the evidence were first stated. A process that states them later learned them from there, such as
/// a replica that commits an entry.
fn first_stated(run: &Run, evidence: &[usize]) -> Vec<usize> {
    let facts = |event: &usize| {
        run.events[*event].effects.iter().filter_map(|effect| match &effect.deed {
            Deed::Fact { fields, text, .. } if !fields.is_empty() && !effect.taken_back => Some(&**text),
            _ => None,
        })
    };
    let mut wanted: BTreeSet<&str> = evidence.iter().flat_map(facts).collect();
    let mut first = |event: &usize| facts(event).filter(|fact| wanted.remove(fact)).count() > 0;
    (0..run.events.len()).filter(|event| first(event)).collect()
}

/// Something that went wrong.
struct Harm {
    /// The event that was affected, or that sent the affected message.
    event: usize,
    /// The event that began the fault or stopped the receiver.
    by: usize,
    /// Sender and receiver of a lost message; otherwise only the process that was affected.
    whom: (Option<usize>, Option<usize>),
}

/// What went wrong up to event `last`: events affected by faults, and messages lost or still in flight.
fn harm(run: &Run, because: &Causes, last: usize) -> Vec<Harm> {
    let mut found = Vec::new();
    for (index, event) in run.events.iter().enumerate().take(last + 1) {
        let sender = event.message.as_ref().filter(|_| event.what == What::Drop).and_then(|message| message.from);
        let harmful = because[index].iter().rev().filter(|(_, why)| matches!(why, Because::Fault | Because::Down));
        found.extend(harmful.map(|(by, _)| Harm { event: index, by: *by, whom: (sender, event.process) }));
        for effect in event.effects.iter().filter(|effect| !effect.taken_back) {
            let Deed::Send { to, fate, met, .. } = &effect.deed else { continue };
            if fate.is_none_or(|fate| fate > last) {
                let held = met.iter().map(|window| run.windows[*window].event);
                found.extend(held.map(|by| Harm { event: index, by, whom: (event.process, *to) }));
            }
        }
    }
    found
}

/// For each fault, its first effect on each process or link, with the event that began it and the sender of a lost
/// message.
fn firsts(run: &Run, harm: &[Harm]) -> BTreeSet<usize> {
    let mut known = BTreeSet::new();
    let firsts = harm.iter().filter(|harm| known.insert((harm.by, harm.whom)));
    let sender = |event: usize| run.events[event].cause.filter(|_| run.events[event].what == What::Drop);
    firsts.flat_map(|harm| [Some(harm.event), Some(harm.by), sender(harm.event)]).flatten().collect()
}

fn causes(run: &Run) -> Causes {
    let mut because: Causes = Vec::with_capacity(run.events.len());
    let mut last: Vec<Option<usize>> = vec![None; run.processes.len()];
    let mut ended: Vec<Option<usize>> = last.clone();
    let mut changed: BTreeMap<(usize, Target), usize> = BTreeMap::new();
    let mut lies = Lies { told: last.clone(), revealed: last.clone() };
    for (index, event) in run.events.iter().enumerate() {
        let mut causes = Vec::new();
        let mut edge = |from: usize, why: Because| causes.push((from, why));
        for window in &event.met {
            edge(run.windows[*window].event, Because::Fault);
        }
        // A lost message depends only on its sender: the receiver never saw it.
        if let Some(process) = event.process.filter(|_| event.what != What::Drop) {
            if let Some(before) = last[process].replace(index) {
                edge(before, if event.what == What::Boot { Because::Restart } else { Because::Before });
            }
            files(run, index, process, &mut changed, &mut edge);
            if let Some(lie) = lies.follow(run, index, process) {
                edge(lie, Because::Lie);
            }
            if matches!(event.what, What::Crash | What::Halt) {
                ended[process] = Some(index);
            }
        } else if let Some(end) = event.process.and_then(|process| ended[process]).filter(|_| event.met.is_empty()) {
            edge(end, Because::Down);
        }
        if let Some(cause) = event.cause {
            edge(cause, Because::Cause);
        }
        because.push(causes);
    }
    because
}

/// Syncs that reported success although the disk had not written everything.
struct Lies {
    /// For each process, the first event that relied on one since the last power loss.
    told: Vec<Option<usize>>,
    /// The same, after a power loss has undone what was not written.
    revealed: Vec<Option<usize>>,
}

impl Lies {
    /// Notes what the event says about them. If the event is the first start after a power loss, returns the event that
    /// had relied on a false success.
    fn follow(&mut self, run: &Run, index: usize, process: usize) -> Option<usize> {
        let event = &run.events[index];
        if event.what == What::Crash {
            let is_loss = |window: &usize| run.windows[*window].fault() == Some(FaultKind::PowerLoss);
            if event.met.iter().any(is_loss) {
                self.revealed[process] = self.told[process].take();
            }
            return None;
        }
        let lie = if event.what == What::Boot { self.revealed[process].take() } else { None };
        if event.effects.iter().any(|effect| !effect.taken_back && effect.missing() > 0) {
            self.told[process].get_or_insert(index);
        }
        lie
    }
}

/// Adds an edge from the last change to each file that an event uses, if another process made that change.
fn files(
    run: &Run,
    index: usize,
    process: usize,
    changed: &mut BTreeMap<(usize, Target), usize>,
    edge: &mut impl FnMut(usize, Because),
) {
    let node = run.processes[process].node;
    for effect in run.events[index].effects.iter().filter(|effect| !effect.taken_back) {
        let Deed::Disk(call) = &effect.deed else { continue };
        let key = (node, call.target.clone());
        if let Some(&before) = changed.get(&key)
            && run.events[before].process != Some(process)
        {
            edge(before, Because::File);
        }
        if call.operation.is_change() && call.outcome.is_ok() {
            changed.insert(key, index);
            if let Some(to) = call.operation.new_name() {
                changed.insert((node, Target::Path(to.to_owned())), index);
            }
        }
    }
}
