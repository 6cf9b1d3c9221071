//! Puts an event into words: what happened, what changed, and what the handler did.

use super::case::{Case, WatchedEffect};
use super::program;
use super::state::Change;
use super::watched::{LostCall, PacketText, Stored, Watched};
use crate::debug_text::{VALUE_CHARS, readable};
use crate::difference::{phrase, rounded, turn_phrase, with_request};
use crate::faults;
use crate::model::{Deed, Effect, Event, Run, shortened, without_main};
use contract::report::{Input, ProcessEvent};
use kernel::{CallWords, DiskCall, Exposure, Operation, Origin, Target, What, describe_notice};
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::BTreeSet;

pub(super) const CUT_OFF: &str = "cut off by the crash: ";
/// The entries of one write that are shown.
const ENTRIES_SHOWN: usize = 4;

/// One thing that a handler did.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Action {
    pub text: String,
    /// Whether it failed, was lost or was taken back.
    pub is_trouble: bool,
    #[serde(skip)]
    pub origin: Origin,
    #[serde(skip)]
    pub weight: Weight,
    #[serde(skip)]
    pub topic: Topic,
}

/// A workload's step or a reply becomes a heading, and the line of a fact is the last choice for a step's place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Topic {
    Step,
    Reply,
    Fact,
    Other,
}

/// Which actions of a step are shown if the screen has no room for all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Weight {
    /// Only the page and the full text show it.
    Detail,
    Routine,
    Ordinary,
    Suspect,
    Essential,
}

impl Action {
    pub fn plain(text: String) -> Action {
        Action { text, is_trouble: false, origin: Origin::default(), weight: Weight::Ordinary, topic: Topic::Other }
    }
}

pub(super) fn name(run: &Run, process: Option<usize>) -> &str {
    without_main(run.process_name(process))
}

fn value(text: &str, run: &Run) -> String {
    shortened(&readable(text, run), VALUE_CHARS)
}

/// What happened, phrased to follow the name of the process. A fault has a sentence of its own.
pub(super) fn what(run: &Run, event: &Event, watched: &Watched) -> String {
    if let Some(notice) = watched.notice {
        return describe_notice(notice).to_owned();
    }
    match (event.what, &event.message, watched.timer.as_ref().map(|timer| &timer.name)) {
        (What::Deliver, ..) if watched.is_handshake() => "goes on".to_owned(),
        (What::Deliver, Some(message), _) => {
            let copy = if message.copy { "a copy of " } else { "" };
            let took = event.at.saturating_sub(message.sent);
            let is_delayed = event.met.iter().any(|window| run.windows[*window].affects_messages());
            let late = if is_delayed { format!(" after {}", rounded(took)) } else { String::new() };
            if let Some(turn) = event.turn() {
                let own = matches!(turn.input, Input::Message { from, .. } if Some(from.0 as usize) == message.from);
                return turn_phrase(run, event, turn, if own { &late } else { "" });
            }
            let text = match &watched.heard {
                Some(PacketText { text, request, is_reply: true, .. }) => format!("{text} (reply to {request})"),
                Some(PacketText { text, .. }) => text.clone(),
                None => content(run, event, watched),
            };
            format!("hears from {}{late}: {copy}{text}", name(run, message.from))
        }
        (What::Timer, ..) if watched.has_expired() => ProcessEvent::RequestExpired.to_string(),
        (What::Timer, ..) if event.turn().is_some() => phrase(run, event),
        (What::Timer, _, Some(None)) if event.effects.is_empty() => "finds no request due".to_owned(),
        (What::Timer, _, Some(None)) => "repeats a request".to_owned(),
        (What::Timer, _, Some(Some(timer))) => format!("wakes for {}", timer_name(timer, run)),
        (What::Boot, ..) if event.tag == 1 => "starts".to_owned(),
        (What::Boot, ..) => "restarts".to_owned(),
        (What::Strike, ..) => event.window.map_or_else(|| phrase(run, event), |window| faults::sentence(run, window)),
        _ => phrase(run, event),
    }
}

fn timer_name(timer: &str, run: &Run) -> String {
    match timer {
        "()" => "its timer".to_owned(),
        own => format!("timer {}", value(own, run)),
    }
}

/// The message that an event carries, without its envelope.
pub(super) fn content(run: &Run, event: &Event, watched: &Watched) -> String {
    let text = &watched.message;
    let protocol = event.message.as_ref().map_or("", |message| run.kinds[message.kind]);
    with_request(value(text, run), protocol)
}

pub(super) fn change(run: &Run, change: &Change) -> String {
    change.words(|text| value(text, run))
}

/// What an actor's handler did, in order.
pub(super) fn actions(case: &Case<'_>, event: usize, has_reads: bool) -> Vec<Action> {
    let mut actions = Vec::new();
    let mut last_target = None;
    let mut inner = inner_actions(case, event).into_iter().peekable();
    for (nth, it) in case.effects(event).enumerate() {
        actions.extend(std::iter::from_fn(|| inner.next_if(|(before, _)| *before <= nth)).map(|(_, action)| action));
        let is_read = it.call.is_some_and(|call| matches!(call.operation, Operation::Read(_)));
        if !(it.is_notable() || has_reads && is_read) {
            continue;
        }
        let mut action = action(case, event, it, 1);
        // A log's own housekeeping makes room for what the actor has decided.
        if !action.is_trouble && !it.writes_subject && it.call.is_some_and(is_housekeeping) {
            action.weight = Weight::Routine;
        }
        if it.is_bookkeeping() && !case.is_last_evidence(event) {
            action.weight = Weight::Detail;
        }
        // Names are long, and most calls use the file of the call before.
        let repeated =
            it.call.filter(|call| Some(&call.target) == last_target && !action.is_trouble && it.stored.is_none());
        if let Some(note) = repeated.map(|call| call.words(str::to_owned)).filter(|note| note.path.len() > 2) {
            action.text = CallWords { path: String::new(), ..note }.to_string();
        }
        last_target = it.call.map(|call| &call.target);
        actions.push(action);
    }
    actions.extend(inner.map(|(_, action)| action));
    // Where children or entities act, the process's timers are the framework's.
    let own_timers = case.watched[event].timers_set.iter().filter(|_| case.run.events[event].turns.is_empty());
    let own_timers = own_timers.filter_map(|timer| timer.name.as_ref());
    actions.extend(own_timers.map(|timer| Action::plain(format!("sets {}", timer_name(timer, case.run)))));
    actions
}

/// What children and entities have done inside their process, each with the number of effects before it.
fn inner_actions(case: &Case<'_>, index: usize) -> Vec<(usize, Action)> {
    let (run, event) = (case.run, &case.run.events[index]);
    let mut heading = event.turn();
    let text = |inner: &ProcessEvent| match inner {
        ProcessEvent::Turn(turn) if heading.take_if(|it| *it == turn).is_some() => None,
        ProcessEvent::Turn(turn) if !matches!(turn.input, Input::Chore(_)) => {
            Some(format!("then {} {}", run.actor_name(event.process, &turn.actor), turn_phrase(run, event, turn, "")))
        }
        ProcessEvent::Remark(deed) => Some(value(deed, run)),
        _ => None,
    };
    let (before, inner): (Vec<usize>, Vec<_>) =
        case.watched[index].inner.iter().map(|(before, it)| (*before, it)).unzip();
    before
        .into_iter()
        .zip(inner.into_iter().map(text))
        .filter_map(|(at, text)| Some((at, Action::plain(text?))))
        .collect()
}

fn is_housekeeping(call: &DiskCall) -> bool {
    matches!(call.operation, Operation::Create | Operation::Rename(_) | Operation::SyncDir | Operation::Mkdir)
}

/// Adds to a write that it has the subject.
pub(super) fn with_subject(case: &Case<'_>, write: String, has_subject: bool) -> String {
    match case.subject.name().filter(|_| has_subject) {
        Some(subject) => format!("{write} with {subject}"),
        None => write,
    }
}

/// What a power loss discarded, latest first. Only the latest call of each kind on a suspect file has full weight.
pub(super) fn losses(case: &Case<'_>, crash: usize, suspects: &BTreeSet<&Target>) -> Vec<Action> {
    let mut actions = Vec::new();
    let mut kinds = BTreeSet::new();
    for LostCall { event, effect, call, change } in &case.watched[crash].lost {
        let is_key = suspects.contains(&call.target) && kinds.insert((call.operation.name(), &call.target));
        let weight = if is_key { Weight::Suspect } else { Weight::Routine };
        let why = match change.exposure {
            Exposure::NotSynced => "not synced",
            Exposure::SyncFailed => "dropped by a failed sync",
            Exposure::PhantomWrite => "never written by the disk",
        };
        let number = case.run.events[case.episodes.first(*event)].number;
        let torn = if change.is_torn { " (torn)" } else { "" };
        let has_subject = case.watched[*event].is_program && case.watched[*event].subject_writes.contains_key(effect);
        let stored = case.watched[*event].stored.get(effect);
        let call = with_subject(case, call_words(case, *event, call, stored).to_string(), has_subject);
        let text = format!("{why}: {call}, of event {number}{torn}");
        let origin = case.run.events[*event].effects.get(*effect).map_or_default(|it| it.origin.clone());
        actions.push(Action { is_trouble: true, origin, weight, ..Action::plain(text) });
    }
    actions
}

/// A disk call with the paths that its process would use, or with the entries that it writes to a log.
fn call_words(case: &Case<'_>, event: usize, call: &DiskCall, stored: Option<&Stored>) -> CallWords {
    let words = if case.watched[event].is_program { program::in_own_terms(call) } else { call.words(str::to_owned) };
    let Some(Stored { log, entries }) = stored else { return words };
    // A recovery writes all entries again, and the latest ones tell most.
    let mut shown = Vec::from_iter(entries.iter().enumerate());
    shown.sort_by_cached_key(|(nth, entry)| Reverse((case.subject.is_in(entry), *nth)));
    shown.truncate(ENTRIES_SHOWN);
    shown.sort_unstable();
    let mut texts = Vec::from_iter(shown.into_iter().map(|(_, entry)| value(entry, case.run)));
    texts.extend((entries.len() > ENTRIES_SHOWN).then(|| format!("{} more", entries.len() - ENTRIES_SHOWN)));
    let is_short = matches!(&call.operation, Operation::Write(it) if it.done.is_some_and(|done| done < it.wanted));
    let part = if is_short { format!(" ({})", words.detail) } else { String::new() };
    CallWords { path: String::new(), detail: format!("{} to {log}{part}", texts.join(", ")), ..words }
}

/// An effect as an action of a step. A send stands for `packets` consecutive ones.
pub(super) fn action(case: &Case<'_>, event: usize, it: WatchedEffect<'_>, packets: usize) -> Action {
    let effect = it.effect;
    let text = effect_text(case, event, it, packets);
    let text = if effect.taken_back { format!("{CUT_OFF}{text}") } else { text };
    let is_trouble = effect.error().is_some() || effect.missing() > 0 || effect.taken_back || is_lost(case.run, effect);
    let topic = if matches!(effect.deed, Deed::Fact { .. }) { Topic::Fact } else { Topic::Other };
    Action { is_trouble, origin: effect.origin.clone(), topic, ..Action::plain(text) }
}

/// An effect in words, whether or not a crash has undone it.
pub(super) fn effect_text(case: &Case<'_>, event: usize, it: WatchedEffect<'_>, packets: usize) -> String {
    let run = case.run;
    let text = match &it.effect.deed {
        Deed::Send { to, kind, fate, .. } => {
            let message = it.said.map(|said| said.text.clone());
            let message = message.or_else(|| fate.map(|end| content(run, &run.events[end], &case.watched[end])));
            let lost = if is_lost(run, it.effect) && !it.effect.taken_back { "lost: " } else { "" };
            let count = if packets > 1 { format!("{packets} packets ") } else { String::new() };
            format!("{lost}sends {count}to {}: {}", name(run, *to), message.as_deref().unwrap_or(run.kinds[*kind]))
        }
        Deed::Disk(call) => call_words(case, event, call, it.stored).to_string(),
        Deed::Fact { text, .. } => format!("states {text}"),
    };
    with_subject(case, text, it.writes_subject && case.watched[event].is_program)
}

fn is_lost(run: &Run, effect: &Effect) -> bool {
    matches!(effect.deed, Deed::Send { fate: Some(end), .. } if run.events[end].what == What::Drop)
}
