//! Decides which events are steps of the story, and which of those a reader should see first.
//!
//! Relevance flows backwards from the evidence: over messages, restarts, faults and files, to the earlier events of a
//! process, and to whoever last wrote a field or a value that an event used. It fades with each step. A step then counts
//! for more if its kind is rare, and for less if one of its kind is shown already or if it belongs to another component.

use super::case::{Case, tokens};
use super::stall;
use super::watch::is_handler;
use crate::causes::Because;
use crate::model::{Deed, Event, field_values};
use contract::machine::Notice;
use contract::report::Input;
use kernel::{FaultKind, Operation, Target, What};
use std::collections::{BTreeMap, BTreeSet};

// The share of an event's relevance that passes to an earlier one. These numbers and the ones below were chosen on the
// planted defects with even numbers.
const OVER_MESSAGE: f64 = 0.95;
const OVER_FAULT: f64 = 0.95;
const OVER_FILE: f64 = 0.8;
const OVER_TIMER: f64 = 0.8;
const OVER_VALUE: f64 = 0.8;
const OVER_FIELD: f64 = 0.75;
const OVER_ORDER: f64 = 0.75;

// The least relevance of an event that has a rare value of the verdict, that went wrong, that is the last one of its
// process in a stall, or that may have influenced the evidence.
const NAMED: f64 = 0.7;
const TROUBLE: f64 = 0.6;
const LAST_IN_STALL: f64 = 0.6;
const IN_CONE: f64 = 0.3;

// What is added for the evidence, and for a preemption or an event at which the work of a stall came to rest.
const EVIDENCE: f64 = 1.0;
const LOOSE_END: f64 = 0.5;

/// A kind of step that occurs `n` times counts `n` to the power of minus this.
const ROUTINE: f64 = 0.15;
/// What the first step of a kind counts, compared with the most relevant one.
const FIRST: f64 = 1.05;
/// What a step counts for each one of its kind that is ranked before it.
const REPEATED: f64 = 0.75;
/// What a step counts if its role states no facts of the component that failed.
const OTHER_ROLE: f64 = 0.5;
/// Warnings that begin with the same characters, numbers aside, are of one kind.
const WARNING_CHARS: usize = 80;

/// The first events of the episodes that are steps, the most relevant first.
pub(super) fn ranked(case: &Case<'_>) -> Vec<usize> {
    let count = case.run.events.len();
    let loose_ends = stall::loose_ends(case);
    let interest = |index| if loose_ends.contains(&index) { 1.0 } else { case.interest(index) };
    let interest: Vec<f64> = (0..count).map(interest).collect();
    let relevance = case.by_episode(&case.relevance(&interest, &loose_ends));
    let interest = case.by_episode(&interest);
    let first_fault = case.run.windows.iter().map(|window| window.event).min().unwrap_or(0);
    let mut kinds = BTreeMap::<String, Vec<usize>>::new();
    for index in (0..count).filter(|index| interest[*index] > 0.0 && relevance[*index] > 0.0) {
        kinds.entry(case.kind(index)).or_default().push(index);
    }
    let judged = case.judged_roles();
    let sender = case.last_sender();
    let mut scored = Vec::new();
    for steps in kinds.into_values() {
        let mut own: Vec<(usize, f64)> = steps.iter().map(|it| (*it, relevance[*it] * interest[*it])).collect();
        // If the code behind a kind is wrong, its first step shows that with the least damage around it. But a
        // program's setup has dozens of kinds, so there only those after a fault count.
        let best = own.iter().map(|(_, score)| *score).fold(0.0, f64::max);
        if let Some(first) = own.iter_mut().find(|(index, _)| !case.watched[*index].is_program || *index >= first_fault)
        {
            first.1 = FIRST * best;
        }
        own.sort_by(|a, b| b.1.total_cmp(&a.1).then(b.0.cmp(&a.0)));
        let weight = if judged.contains(&case.role(steps[0])) { 1.0 } else { OTHER_ROLE };
        let mut factor = (steps.len() as f64).powf(-ROUTINE);
        for (index, score) in own {
            let bonus = if case.is_evidence(index) {
                EVIDENCE
            } else if loose_ends.contains(&index) || case.has_preemption(index) {
                LOOSE_END
            } else {
                0.0
            };
            let least = if sender == Some(index) { EVIDENCE } else { 0.0 };
            scored.push((index, (factor * (weight * score + bonus)).max(least)));
            factor *= REPEATED;
        }
    }
    scored.sort_by(|a, b| b.1.total_cmp(&a.1).then(b.0.cmp(&a.0)));
    scored.into_iter().map(|(index, _)| index).collect()
}

impl Case<'_> {
    /// Gives the first event of each episode the highest value of all its events, and the others 0.
    fn by_episode(&self, values: &[f64]) -> Vec<f64> {
        let highest = |first| self.episodes.events(first).iter().map(|event| values[*event]).fold(0.0, f64::max);
        (0..values.len()).map(highest).collect()
    }

    /// The step that sent the message on which the failure was seen. A reader looks for it, however common its kind is.
    fn last_sender(&self) -> Option<usize> {
        let last = *self.slice.evidence.iter().max().filter(|_| self.run.has_evidence())?;
        let mut episode = self.episodes.events(self.episodes.first(last)).iter();
        let arrival = episode.rfind(|event| **event <= last && self.run.events[**event].what == What::Deliver)?;
        let (sender, _) = self.slice.because[*arrival].iter().find(|(_, why)| matches!(why, Because::Cause))?;
        Some(self.episodes.first(*sender))
    }

    pub(super) fn has_preemption(&self, first: usize) -> bool {
        self.episodes.events(first).iter().any(|event| self.watched[*event].is_preempted())
    }

    /// How much an event can tell a reader, from 0 for one that is no step.
    fn interest(&self, index: usize) -> f64 {
        let Case { run, slice, watched, .. } = self;
        let event = &run.events[index];
        let watched = &watched[index];
        if run.has_evidence() && slice.evidence.contains(&index) {
            return 1.0;
        }
        let has = |wanted: fn(&Deed) -> bool| self.effects(index).any(|it| wanted(&it.effect.deed) && it.is_notable());
        let is_client = self.is_client(index);
        match event.what {
            What::Crash | What::Halt | What::Refuse => 1.0,
            What::Strike => f64::from(u8::from(self.is_fault_a_step(event) || !watched.lost.is_empty())),
            What::Drop | What::Relief => 0.0,
            _ if watched.notice == Some(Notice::FinalCheck) => 0.0,
            _ if watched.begins_step() || !watched.warnings().is_empty() => 1.0,
            _ if watched.is_preempted() || watched.notice.is_some() => 1.0,
            What::Boot if watched.is_program && event.tag > 1 => 1.0,
            _ if watched.is_program => self.interest_in_program(index),
            // What the framework does for an actor is told where the actor has asked for it.
            _ if event.is_chore() => self.interest_in_chore(index),
            // What a client sends is told where it arrives.
            _ if is_client && (watched.changes.is_empty() || watched.is_driver) => 0.0,
            _ if is_client => 0.6,
            What::Boot if event.tag == 1 => 0.4,
            What::Boot => 1.0,
            _ if !watched.changes.is_empty() => 1.0,
            _ if event.turn().is_some() => 0.8,
            _ if watched.has_expired() || has(|deed| !matches!(deed, Deed::Send { .. })) => 0.9,
            What::Deliver if has(|_| true) => 0.8,
            What::Deliver => 0.5,
            What::Timer if has(|_| true) => 0.4,
            // It may be the one that should have kept the work going.
            What::Timer if !run.has_evidence() && watched.timer_name().is_some() => 0.4,
            What::Timer => 0.0,
        }
    }

    fn interest_in_chore(&self, index: usize) -> f64 {
        let effects = || self.effects(index).filter(|it| it.is_notable() && !it.is_bookkeeping());
        if effects().any(|it| it.effect.taken_back || it.effect.error().is_some()) {
            return 0.9;
        }
        // A commit only repeats in facts what its handlers have done.
        let is_news =
            effects().all(|it| it.call.is_none()) && effects().any(|it| matches!(it.effect.deed, Deed::Fact { .. }));
        if is_news { 0.8 } else { 0.0 }
    }

    fn interest_in_program(&self, index: usize) -> f64 {
        let event = &self.run.events[index];
        let mut interest: f64 = if self.watched[index].inner.is_empty() { 0.0 } else { 0.6 };
        if event.what == What::Deliver && !self.watched[index].is_handshake() {
            interest = interest.max(0.5);
        }
        for it in self.effects(index).filter(|it| it.is_notable()) {
            interest = interest.max(match it.effect.deed {
                Deed::Send { fate: Some(fate), .. } if self.watched[fate].is_handshake() => 0.0,
                Deed::Send { .. } => 0.4,
                Deed::Disk(_) | Deed::Fact { .. } => 0.9,
            });
        }
        interest
    }

    /// A crash is told where it ends a process, and a fault without an effect not at all.
    fn is_fault_a_step(&self, event: &Event) -> bool {
        let Some(index) = event.window else { return false };
        let window = &self.run.windows[index];
        let is_first = self.run.events[window.event].number == event.number;
        let is_crash = matches!(window.fault(), Some(FaultKind::ProcessCrash | FaultKind::PowerLoss));
        is_first && (window.action().is_some() || !is_crash && self.slice.holds(window.event))
    }

    fn role(&self, index: usize) -> String {
        self.run.place(&self.run.events[index]).replace(|c: char| c.is_ascii_digit(), "")
    }

    /// The roles that state facts of the same components as the evidence, with the faults. All, if there is no evidence.
    fn judged_roles(&self) -> BTreeSet<String> {
        let Case { run, slice, .. } = self;
        let components = |index: usize| {
            let kinds = run.events[index].effects.iter().filter_map(|effect| match &effect.deed {
                Deed::Fact { kind, .. } => kind.split('.').next(),
                _ => None,
            });
            kinds.filter(|component| !matches!(*component, "system" | "history" | "workload"))
        };
        let judged: BTreeSet<&str> = slice.evidence.iter().flat_map(|index| components(*index)).collect();
        let is_judged = |index: &usize| {
            let is_fault = run.events[*index].what == What::Strike;
            !run.has_evidence() || is_fault || components(*index).any(|component| judged.contains(component))
        };
        (0..run.events.len()).filter(is_judged).map(|index| self.role(index)).collect()
    }

    /// Steps of one kind have the same role and input, change the same fields, and have the same kinds of effects.
    pub(super) fn kind(&self, index: usize) -> String {
        let event = &self.run.events[index];
        let watched = &self.watched[index];
        let mut parts: BTreeSet<String> = watched.changes.iter().map(super::state::Change::field).collect();
        let events = self.episodes.events(index);
        let warnings = events.iter().flat_map(|event| self.watched[*event].warnings());
        parts.extend(warnings.map(|line| line.chars().filter(|c| !c.is_ascii_digit()).take(WARNING_CHARS).collect()));
        let requests = events.iter().flat_map(|event| self.watched[*event].said.values());
        parts.extend(
            requests
                .filter(|said| said.is_decoded && !said.is_reply)
                .filter_map(|said| said.text.split_whitespace().next())
                .map(str::to_owned),
        );
        for effect in events.iter().flat_map(|event| &self.run.events[*event].effects) {
            parts.insert(match &effect.deed {
                Deed::Send { kind, .. } => kind.to_string(),
                Deed::Disk(call) => format!("{} {}", call.operation.name(), call.outcome.is_ok()),
                Deed::Fact { kind, .. } => kind.clone(),
            });
        }
        parts.extend(event.turns.iter().filter_map(|(_, turn)| match turn.input {
            Input::Message { protocol, .. } => Some(protocol.to_owned()),
            _ => None,
        }));
        let role = self.role(index);
        let input = event.message.as_ref().map(|message| message.kind);
        let timer = watched.timer.as_ref().map(|timer| timer.key.replace(|c: char| c.is_ascii_digit(), ""));
        let fault = event.window.map(|window| self.run.windows[window].slot);
        format!("{role} {:?} {input:?} {timer:?} {fault:?} {parts:?}", event.what)
    }

    fn relevance(&self, interest: &[f64], loose_ends: &BTreeSet<usize>) -> Vec<f64> {
        let values: Vec<Values> = (0..self.run.events.len()).map(|index| self.values(index)).collect();
        let rarity = Rarity::of(&values);
        let mut relevance = self.roots(interest, &values, &rarity);
        for &end in loose_ends {
            relevance[end] = 1.0;
        }
        let writers = self.writers(&values, &rarity);
        for index in (0..relevance.len()).rev() {
            if self.slice.holds(index) {
                relevance[index] = relevance[index].max(IN_CONE);
            }
            let causes = self.slice.because[index].iter().map(|&(earlier, why)| (earlier, self.share(index, why)));
            for (earlier, share) in causes.chain(writers[index].iter().copied()) {
                // Relevance hardly decays across hidden events, or within an episode.
                let is_within = self.episodes.first(earlier) == self.episodes.first(index);
                let share = if interest[index] > 0.0 && !is_within { share } else { share.max(0.99) };
                relevance[earlier] = relevance[earlier].max(relevance[index] * share);
            }
        }
        relevance
    }

    fn share(&self, index: usize, why: Because) -> f64 {
        match why {
            Because::Cause if self.run.events[index].what == What::Timer => OVER_TIMER,
            Because::Cause => OVER_MESSAGE,
            Because::Restart | Because::Down | Because::Fault | Because::Lie => OVER_FAULT,
            Because::Before => OVER_ORDER,
            Because::File => OVER_FILE,
        }
    }

    /// The evidence, the faults, and the events that have a value which the verdict names.
    fn roots(&self, interest: &[f64], values: &[Values], rarity: &Rarity<'_>) -> Vec<f64> {
        let Case { run, slice, .. } = self;
        let named = tokens(&run.verdict.lines().join(" "));
        let mut roots = vec![0.0; run.events.len()];
        for (index, event) in run.events.iter().enumerate().filter(|(index, _)| slice.holds(*index)) {
            let shared = named.iter().filter(|it| values[index].has(it));
            roots[index] = NAMED * shared.map(|token| rarity.of_value(token)).fold(0.0, f64::max);
            let is_trouble =
                !is_handler(event) || self.effects(index).any(|it| it.effect.error().is_some() && !it.is_routine());
            if (is_trouble || !self.watched[index].warnings().is_empty()) && interest[index] > 0.0 {
                roots[index] = roots[index].max(TROUBLE);
            }
            // Programs warn of many things, and none of those may hide why one of them ended.
            if self.watched[index].is_program && matches!(event.what, What::Crash | What::Halt) {
                roots[index] = 1.0;
            }
            // Shrinking leaves only the preemptions that the failure needs.
            if self.watched[index].is_preempted() {
                roots[index] = 1.0;
            }
        }
        for &index in &slice.evidence {
            roots[index] = if run.has_evidence() { 1.0 } else { LAST_IN_STALL };
        }
        roots
    }

    fn values(&self, index: usize) -> Values {
        let event = &self.run.events[index];
        let mut values = Values { used: tokens(&event.text), written: BTreeSet::new() };
        values.used.extend(event.turns.iter().flat_map(|(_, turn)| tokens(&turn.to_string())));
        values.used.extend(self.watched[index].timer_name().into_iter().flat_map(tokens));
        for effect in &event.effects {
            match &effect.deed {
                Deed::Fact { fields, .. } => values.used.extend(field_values(fields).flat_map(|value| tokens(&value))),
                Deed::Send { fate: Some(fate), .. } => values.used.extend(tokens(&self.run.events[*fate].text)),
                _ => {}
            }
        }
        for change in &self.watched[index].changes {
            for text in [Some(&change.path), change.before.as_ref(), change.after.as_ref()].into_iter().flatten() {
                values.written.extend(tokens(&crate::model::shortened(text, 2_000)));
            }
        }
        values
    }

    /// For each event, the earlier ones of its process that last wrote its fields, values and files, each with its share.
    fn writers(&self, values: &[Values], rarity: &Rarity<'_>) -> Vec<Vec<(usize, f64)>> {
        let mut of_value = BTreeMap::new();
        let mut of_field = BTreeMap::new();
        let mut of_file = BTreeMap::new();
        let mut all = Vec::new();
        for (index, event) in self.run.events.iter().enumerate() {
            let mut writers = Vec::new();
            for token in values[index].used.union(&values[index].written) {
                let writer = of_value.get(&(event.process, token));
                writers.extend(writer.map(|writer| (*writer, OVER_VALUE * rarity.of_value(token).sqrt())));
            }
            of_value.extend(values[index].written.iter().map(|token| ((event.process, token), index)));
            for change in &self.watched[index].changes {
                let writer = of_field.insert((event.process, &change.path), index);
                writers.extend(writer.filter(|writer| *writer < index).map(|writer| (writer, OVER_FIELD)));
            }
            for call in self.effects(index).filter(|it| !it.effect.taken_back).filter_map(|it| it.call) {
                let file = call.operation.new_name().map_or_else(|| call.target.clone(), |to| Target::Path(to.into()));
                if call.operation.is_change() {
                    of_file.insert((event.node, file), index);
                } else if let Some(&writer) = of_file.get(&(event.node, file)).filter(|writer| **writer < index) {
                    writers.push((writer, OVER_FILE));
                }
            }
            // A removal that is undone loses no data.
            let lost = self.watched[index].lost.iter();
            let lost = lost.filter(|it| !matches!(it.call.operation, Operation::Unlink | Operation::Rmdir));
            writers.extend(lost.map(|it| (it.event, OVER_FAULT)));
            all.push(writers);
        }
        all
    }
}

/// The numbers and names that an event has heard, sent or stated, and those that it has changed in its actor.
struct Values {
    used: BTreeSet<String>,
    written: BTreeSet<String>,
}

impl Values {
    fn has(&self, value: &str) -> bool {
        self.used.contains(value) || self.written.contains(value)
    }
}

/// In how many events each value occurs.
struct Rarity<'v> {
    counts: BTreeMap<&'v str, usize>,
    events: usize,
}

impl<'v> Rarity<'v> {
    fn of(values: &'v [Values]) -> Rarity<'v> {
        let mut counts = BTreeMap::new();
        for token in values.iter().flat_map(|it| it.used.union(&it.written)) {
            *counts.entry(token.as_str()).or_default() += 1;
        }
        Rarity { counts, events: values.len() }
    }

    /// From 0 for a value that every event has, to 1 for one that only two have.
    fn of_value(&self, token: &str) -> f64 {
        let count = self.counts.get(token).map_or(2, |count| *count.max(&2)) as f64;
        let events = self.events.max(4) as f64;
        ((events / count).ln() / (events / 2.0).ln()).clamp(0.0, 1.0)
    }
}
