//! Puts an event into words: what happened, what changed, and what the handler did.

use super::case::Case;
use super::watch::Watched;
use super::{program, unsynced};
use crate::changes::shortened;
use crate::debug_text::{readable, without_main};
use crate::difference::{phrase, rounded};
use crate::faults;
use crate::model::{Deed, Effect, Event, Run, matters};
use kernel::{Family, Origin, What};
use serde::Serialize;
use std::collections::BTreeSet;

/// Characters kept of a value.
const VALUE_CHARS: usize = 240;
/// The name of the timer that repeats requests and gives them up.
pub(super) const REQUEST_TIMER: &str = "Questions";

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
}

/// Which actions of a step are shown if the screen has no room for all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Weight {
    Routine,
    Ordinary,
    Suspect,
    Essential,
}

impl Action {
    pub fn plain(text: String) -> Action {
        Action { text, is_trouble: false, origin: Origin::default(), weight: Weight::Ordinary }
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
    match (event.what, &event.message, watched.timer.as_deref()) {
        (What::Deliver, Some(message), _) => {
            let copy = if message.copy { "a copy of " } else { "" };
            let took = event.at.saturating_sub(message.sent);
            let is_delayed = event.met.iter().any(|window| run.windows[*window].kind.family() == Family::Network);
            let late = if is_delayed { format!(" after {}", rounded(took)) } else { String::new() };
            format!("hears from {}{late}: {copy}{}", name(run, message.from), content(run, event))
        }
        (What::Timer, _, Some(REQUEST_TIMER)) if watched.has_expired => "gives a request up at its deadline".to_owned(),
        (What::Timer, _, Some(REQUEST_TIMER)) => "repeats a request".to_owned(),
        (What::Timer, _, Some(timer)) => format!("wakes for {}", timer_name(timer, run)),
        (What::Boot, ..) if event.tag == 1 => "starts".to_owned(),
        (What::Boot, ..) => "restarts".to_owned(),
        (What::Strike, ..) => event.window.map_or_else(|| phrase(run, event), |window| faults::sentence(run, window)),
        _ => phrase(run, event),
    }
}

fn timer_name(timer: &str, run: &Run) -> String {
    match timer.strip_prefix("Own(").and_then(|rest| rest.strip_suffix(')')).unwrap_or(timer) {
        "()" => "its timer".to_owned(),
        own => format!("timer {}", value(own, run)),
    }
}

/// The message that an event carries, without its envelope.
pub(super) fn content(run: &Run, event: &Event) -> String {
    let mut text = &*event.text;
    for sentence in [
        "; chose ",
        "; prints: ",
        "; step ",
        "; preempted: ",
        "; a name lookup ",
        "; a system call ",
        "; a wait on ",
        "; handles ",
    ] {
        text = text.split(sentence).next().unwrap_or_default();
    }
    // A text that was cut cannot be taken apart.
    let inside = [", question: ", ", answer: "].iter().find_map(|key| text.split_once(key));
    let text = match inside {
        Some((_, inside)) if text.starts_with("Asked {") || text.starts_with("Answered {") => {
            inside.strip_suffix(" }").unwrap_or(inside)
        }
        _ => text,
    };
    let protocol = event.message.as_ref().map_or("", |message| run.kinds[message.kind]);
    match protocol.strip_suffix(".answer") {
        Some(request) => format!("{} (reply to {})", value(text, run), request.split('/').next().unwrap_or(request)),
        None => value(text, run),
    }
}

pub(super) fn changes(run: &Run, watched: &Watched) -> Vec<String> {
    watched.changes.iter().map(|change| change.words(|text| value(text, run))).collect()
}

/// What an actor's handler did, in order.
pub(super) fn actions(run: &Run, event: &Event, watched: &Watched, has_reads: bool) -> Vec<Action> {
    let mut actions = Vec::new();
    let mut last_path = "";
    for effect in &event.effects {
        let is_read = matches!(&effect.deed, Deed::Disk(call) if call.call == "read");
        if !(matters(effect) && !is_routine(effect) || has_reads && is_read) {
            continue;
        }
        let mut action = action(run, effect);
        let path = if let Deed::Disk(call) = &effect.deed { &*call.path } else { "" };
        // Names are long, and most calls use the file of the call before.
        if path == last_path && path.len() > 2 && !action.is_trouble {
            action.text = action.text.replacen(&format!(" {path}"), "", 1);
        }
        last_path = path;
        actions.push(action);
    }
    let own_timers = watched.timers_set.iter().filter(|timer| *timer != REQUEST_TIMER);
    actions.extend(own_timers.map(|timer| Action::plain(format!("sets {}", timer_name(timer, run)))));
    actions
}

/// What a power loss found unsynced, latest first. Only the latest call of each kind on a suspect file has full weight.
pub(super) fn not_synced(case: &Case<'_>, crash: usize, suspects: &BTreeSet<&str>) -> Vec<Action> {
    let mut actions = Vec::new();
    let mut kinds = BTreeSet::new();
    for (written, call) in unsynced::at(case.run, crash) {
        let is_telling = suspects.contains(&*call.path) && kinds.insert((call.call, &call.path));
        let weight = if is_telling { Weight::Suspect } else { Weight::Routine };
        let call = if case.watched[written].is_program { program::call_in_own_terms(call) } else { call.clone() };
        let text = format!("not synced: {call}, of event {}", case.run.events[case.episodes.first(written)].number);
        actions.push(Action { text, is_trouble: true, origin: call.origin, weight });
    }
    actions
}

/// Whether it is one of the host's own marks, or a look for a file that is not there.
pub(super) fn is_routine(effect: &Effect) -> bool {
    match &effect.deed {
        Deed::Mark { kind, .. } => {
            matches!(&**kind, "system.boot" | "system.exit" | "system.preempted" | scenario::host_files::MARK)
        }
        Deed::Disk(call) => {
            matches!(call.outcome, Err(contract::DiskError::NotFound | contract::DiskError::Exists))
                && !matches!(call.call, "rename" | "link")
        }
        Deed::Send { .. } => false,
    }
}

pub(super) fn action(run: &Run, effect: &Effect) -> Action {
    let mut is_trouble = effect.error().is_some() || effect.missing() > 0;
    let text = match &effect.deed {
        Deed::Send { to, kind, fate, .. } => {
            let end = fate.map(|fate| &run.events[fate]);
            let message = end.map_or_else(|| run.kinds[*kind].to_owned(), |end| content(run, end));
            is_trouble = end.is_some_and(|end| end.what == What::Drop);
            let lost = if is_trouble && !effect.taken_back { "lost: " } else { "" };
            format!("{lost}sends to {}: {message}", name(run, *to))
        }
        Deed::Disk(call) => call.to_string(),
        Deed::Mark { text, .. } => format!("states {text}"),
    };
    let text = if effect.taken_back { format!("cut off by the crash: {text}") } else { text };
    Action { is_trouble: is_trouble || effect.taken_back, origin: effect.origin.clone(), ..Action::plain(text) }
}
