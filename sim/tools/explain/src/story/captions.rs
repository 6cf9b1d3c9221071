//! Describes every event of a run as a step would, for the diagram and the logs on the page.

use super::case::{Case, WatchedEffect};
use super::screen::printable;
use super::watched::{PacketText, Watched};
use super::words;
use crate::model::{Deed, Effect};
use contract::report::{PacketKind, ProcessEvent};
use kernel::What;
use scenario::application_readers::traceback::is_warning;
use std::collections::BTreeMap;

/// The page has the last lines that the programs printed, and this many characters of each.
const LINES_MAX: usize = 50_000;
const LINE_CHARS: usize = 1_000;

/// What the story knows about an event beyond the model of the run.
#[derive(Default)]
pub(crate) struct Caption {
    /// The request or reply that arrived, or what a timer was for.
    pub what: Option<String>,
    /// For a program, the text of the event without its output.
    pub text: Option<String>,
    /// The requests and replies that were sent, and the disk calls, by their positions among the effects.
    pub effects: BTreeMap<usize, String>,
    /// The lines that begin in this event, each with whether it reports a problem.
    pub output: Vec<(String, bool)>,
    /// Whether it is an actor's timer that changed nothing.
    pub is_idle_timer: bool,
}

pub(super) fn of(case: &Case<'_>) -> Vec<Caption> {
    let mut captions = Vec::from_iter((0..case.watched.len()).map(|index| caption(case, index)));
    let lines = lines(case);
    let left_out = lines.len().saturating_sub(LINES_MAX);
    if let Some((event, _)) = lines.get(left_out).filter(|_| left_out > 0) {
        captions[*event].output.push((format!("[{left_out} earlier lines are not on this page]"), true));
    }
    for (event, bytes) in &lines[left_out..] {
        let line = case.run.quote(String::from_utf8_lossy(bytes).trim_end(), LINE_CHARS);
        captions[*event].output.push((printable(&line.replace('\t', "    ")), is_warning(&line)));
    }
    captions
}

fn caption(case: &Case<'_>, index: usize) -> Caption {
    let (event, watched) = (&case.run.events[index], &case.watched[index]);
    let step = watched.inner.iter().find(|(_, inner)| matches!(inner, ProcessEvent::Step { .. }));
    let what = match (event.what, step) {
        (What::Timer, Some((_, step))) => Some(format!("takes {step}")),
        (What::Timer, None) => Some(words::what(case.run, event, watched)),
        (What::Deliver, _) => watched.heard.as_ref().and_then(|heard| text_of(heard).or_else(|| part(watched, heard))),
        (What::Drop, _) => event.cause.and_then(|sender| text_sent(case, sender, index)),
        _ => None,
    };
    let others = watched.inner.iter().filter(|(_, inner)| !matches!(inner, ProcessEvent::Output(_)));
    let parts = event.message.as_ref().map(|_| words::content(case.run, event, watched)).into_iter();
    let is_handler = watched.is_program && super::watch::is_handler(event);
    let text = is_handler.then(|| Vec::from_iter(parts.chain(others.map(|(_, inner)| inner.to_string()))).join("\n"));
    let effect = |(nth, it): (usize, WatchedEffect<'_>)| match it.effect.deed {
        Deed::Send { .. } => Some((nth, text_of(it.said?)?)),
        Deed::Disk(_) => Some((nth, words::effect_text(case, index, it, 1))),
        Deed::Fact { .. } => None,
    };
    Caption {
        what: what.map(|what| printable(&what)),
        text,
        effects: case.effects(index).enumerate().filter_map(effect).collect(),
        output: Vec::new(),
        is_idle_timer: event.what == What::Timer
            && watched.state.is_some()
            && watched.changes.is_empty()
            && event.effects.is_empty()
            && event.met.is_empty(),
    }
}

fn text_of(packet: &PacketText) -> Option<String> {
    (!packet.text.is_empty()).then(|| printable(&packet.text))
}

/// Names a packet with data that completes no request or reply.
fn part(watched: &Watched, heard: &PacketText) -> Option<String> {
    let has_data = matches!(watched.packet, Some(PacketKind::Stream { .. }));
    (has_data && heard.is_decoded).then(|| format!("part of a {}", if heard.is_reply { "reply" } else { "request" }))
}

/// A lost packet completes nothing at its receiver, so only its sender knows what it says.
fn text_sent(case: &Case<'_>, sender: usize, end: usize) -> Option<String> {
    let ends_there = |effect: &Effect| matches!(effect.deed, Deed::Send { fate, .. } if fate == Some(end));
    text_of(case.effects(sender).find(|it| ends_there(it.effect))?.said?)
}

/// All printed lines, each with the event in which it begins. A crash undoes output as it does effects.
fn lines(case: &Case<'_>) -> Vec<(usize, Vec<u8>)> {
    let mut lines = Vec::<(usize, Vec<u8>)>::new();
    let mut unfinished = BTreeMap::new();
    for (index, (watched, event)) in case.watched.iter().zip(&case.run.events).enumerate() {
        if event.what == What::Boot {
            unfinished.remove(&event.process);
        }
        let kept = event.effects.iter().position(|effect| effect.taken_back).unwrap_or(usize::MAX);
        for (_, inner) in watched.inner.iter().filter(|(effects_before, _)| *effects_before <= kept) {
            let ProcessEvent::Output(bytes) = inner else { continue };
            for part in bytes.split_inclusive(|byte| *byte == b'\n') {
                let at = unfinished.remove(&event.process).unwrap_or_else(|| {
                    lines.push((index, Vec::new()));
                    lines.len() - 1
                });
                lines[at].1.extend(part);
                if !part.ends_with(b"\n") {
                    unfinished.insert(event.process, at);
                }
            }
        }
    }
    lines
}
