//! Puts an event into words: what happened, what changed, and what the handler did.

use super::debug_text::{readable, without_main};
use super::unsynced;
use super::watch::{PRINTS, Watched};
use crate::changes::shortened;
use crate::difference::{phrase, rounded};
use crate::faults;
use crate::model::{Deed, Effect, Event, Run, matters};
use kernel::{Family, What};
use serde::Serialize;

/// Characters kept of a value.
const VALUE_CHARS: usize = 240;
/// The name of the timer that repeats requests and gives them up.
const REQUEST_TIMER: &str = "Questions";

/// One thing that a handler did.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Action {
    pub text: String,
    /// Whether it failed, was lost or was taken back.
    pub is_trouble: bool,
    /// Its index among the event's effects.
    #[serde(skip)]
    pub effect: Option<usize>,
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
    let text = event.text.split("; chose ").next().unwrap_or_default();
    let text = text.split("; prints: ").next().unwrap_or_default().split("; step ").next().unwrap_or_default();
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

/// What the handler did, in order. Of a power loss, what it found unsynced.
pub(super) fn actions(run: &Run, index: usize, watched: &Watched, has_reads: bool) -> Vec<Action> {
    let event = &run.events[index];
    let plain = |text: String| Action { text, is_trouble: false, effect: None };
    let mut actions = Vec::new();
    for sentence in &watched.sentences {
        match sentence.strip_prefix(PRINTS) {
            Some(output) => actions.extend(output.lines().map(|line| plain(format!("prints {line:?}")))),
            None => actions.push(plain(sentence.clone())),
        }
    }
    let mut last_path = "";
    for (nth, effect) in event.effects.iter().enumerate() {
        let is_read = matches!(&effect.deed, Deed::Disk(call) if call.call == "read");
        if !(matters(effect) && !is_routine(effect) || has_reads && is_read) {
            continue;
        }
        let mut action = Action { effect: Some(nth), ..action(run, effect) };
        let path = if let Deed::Disk(call) = &effect.deed { &*call.path } else { "" };
        // Names are long, and most calls use the file of the call before.
        if path == last_path && path.len() > 2 && !action.is_trouble {
            action.text = action.text.replacen(&format!(" {path}"), "", 1);
        }
        last_path = path;
        actions.push(action);
    }
    let own_timers = watched.timers_set.iter().filter(|timer| *timer != REQUEST_TIMER);
    actions.extend(own_timers.map(|timer| plain(format!("sets {}", timer_name(timer, run)))));
    for (written, call) in unsynced::at(run, index) {
        let text = format!("not synced: {call}, of event {}", run.events[written].number);
        actions.push(Action { text, is_trouble: true, effect: None });
    }
    actions
}

/// Whether it is one of the host's own marks, or a look for a file that is not there.
pub(super) fn is_routine(effect: &Effect) -> bool {
    match &effect.deed {
        Deed::Mark { kind, .. } => matches!(&**kind, "system.boot" | "system.exit"),
        Deed::Disk(call) => {
            matches!(call.outcome, Err(contract::DiskError::NotFound | contract::DiskError::Exists))
                && !matches!(call.call, "rename" | "link")
        }
        Deed::Send { .. } => false,
    }
}

fn action(run: &Run, effect: &Effect) -> Action {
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
    match effect.taken_back {
        true => Action { text: format!("cut off by the crash: {text}"), is_trouble: true, effect: None },
        false => Action { text, is_trouble, effect: None },
    }
}
