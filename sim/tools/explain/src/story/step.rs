//! One step of a story, in words and with its place in the code.

use super::case::Case;
use super::program;
use super::state::Change;
use super::subject::Subject;
use super::words::{self, Action, Topic, Weight};
use crate::model::Event;
use kernel::{Origin, Target, What};
use scenario::places::{Place, Symbols};
use serde::Serialize;
use std::collections::BTreeSet;

/// An event that a reader may want to see.
#[derive(Clone, Debug)]
pub(super) struct Step {
    /// Its index in the run.
    pub event: usize,
    /// 1 for the most relevant step.
    pub rank: usize,
    /// The process; empty for a fault.
    pub who: String,
    pub what: String,
    pub changes: Vec<ChangeText>,
    pub actions: Vec<Action>,
    /// The line of its handler, or of the call that tells most about a program.
    pub place: Option<Place>,
    /// The line of each action.
    pub places: Vec<Option<Place>>,
    pub is_program: bool,
    pub is_evidence: bool,
}

/// A change of state in words.
#[derive(Clone, Debug, Serialize)]
#[serde(transparent)]
pub(super) struct ChangeText {
    pub text: String,
    #[serde(skip)]
    pub has_subject: bool,
}

impl ChangeText {
    fn new(case: &Case<'_>, change: &Change) -> ChangeText {
        let text = words::change(case.run, change);
        let mut values = change.before.iter().chain(&change.after);
        let has_subject = case.subject.is_in(&text) || values.any(|it| case.subject.is_in_field(&change.path, it));
        ChangeText { text, has_subject }
    }
}

impl Step {
    pub fn new(
        case: &Case<'_>,
        event: usize,
        rank: usize,
        suspects: &BTreeSet<&Target>,
        symbols: &mut Symbols,
    ) -> Step {
        let run = case.run;
        let it = &run.events[event];
        let watched = &case.watched[event];
        let mut actions = if watched.is_program {
            program::actions(case, event, suspects)
        } else {
            // A loss shows in what was read, and an actor's reads show in its state.
            words::actions(case, event, watched.state.is_none() && case.slice.evidence.contains(&event))
        };
        let mut what = words::what(run, it, watched);
        if let Some(nth) = actions.iter().position(|action| it.what == What::Timer && action.topic == Topic::Step) {
            what = format!("takes {}", actions.remove(nth).text);
        }
        if watched.is_handshake() && actions.first().is_some_and(|action| action.topic == Topic::Reply) {
            what = actions.remove(0).text;
        }
        if case.is_final_check(event) {
            "runs `finally`".clone_into(&mut what);
            // The fact has its output.
            for action in actions.iter_mut().filter(|action| action.topic != Topic::Fact) {
                action.weight = Weight::Detail;
            }
        }
        actions.extend(words::losses(case, event, suspects));
        let is_idle = it.effects.is_empty() && watched.changes.is_empty() && watched.timers_set.is_empty();
        if is_idle && actions.is_empty() && watched.state.is_some() && it.what != What::Boot {
            actions.push(Action::plain("nothing".to_owned()));
        }
        // A line of an interpreter says nothing about its script, and its source is rarely on this machine.
        let is_useful = |place: &Place| !case.is_application || !place.around(0).is_empty();
        let places: Vec<_> =
            actions.iter().map(|action| symbols.of(&action.origin).into_iter().find(is_useful)).collect();
        let place = match watched.handler {
            Some(handler) => handler_line(it, handler, symbols),
            None => key_line(&actions, &places),
        };
        let actor = it.turn().map_or("", |turn| &turn.actor);
        let who = if it.what == What::Strike { String::new() } else { run.actor_name(it.process, actor) };
        let changes = watched.changes.iter().map(|change| ChangeText::new(case, change)).collect();
        // The screen cuts and escapes these.
        run.mask.apply(actions.iter_mut().map(|action| &mut action.text).chain([&mut what]));
        Step {
            event,
            rank,
            who,
            what,
            changes,
            actions,
            place,
            places,
            is_program: watched.is_program,
            is_evidence: case.is_evidence(event),
        }
    }

    /// All that it says.
    pub fn texts(&self) -> impl Iterator<Item = &String> {
        let changes = self.changes.iter().map(|change| &change.text);
        changes.chain([&self.what]).chain(self.actions.iter().map(|action| &action.text))
    }

    pub fn has_subject(&self, subject: &Subject) -> bool {
        self.changes.iter().any(|change| change.has_subject) || self.texts().any(|text| subject.is_in(text))
    }
}

/// The function to which the actor's entry point passed the event, or else that entry point.
fn handler_line(event: &Event, handler: usize, symbols: &mut Symbols) -> Option<Place> {
    for effect in &event.effects {
        let mut lines = symbols.of(&effect.origin);
        lines.dedup_by(|outer, inner| outer.function == inner.function);
        if let Some(entry) = lines.pop() {
            return Some(lines.pop().unwrap_or(entry));
        }
    }
    // The addresses of an origin are those after a call.
    symbols.of(&Origin([handler + 1].into())).pop()
}

/// The line of the first action that went wrong, or else of the first suspect one. A fact only says where a harness reports.
fn key_line(actions: &[Action], places: &[Option<Place>]) -> Option<Place> {
    let known = actions.iter().zip(places).filter(|(_, place)| place.is_some());
    let best = known.rev().max_by_key(|(action, _)| (action.topic != Topic::Fact, action.is_trouble, action.weight));
    best.and_then(|(_, place)| place.clone())
}
