//! One step of a story, in words and with its place in the code.

use super::rank::Case;
use super::words::{self, Action};
use crate::model::{Deed, Event};
use kernel::{Origin, What};
use scenario::places::{Place, Symbols};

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
    pub changes: Vec<String>,
    pub actions: Vec<Action>,
    /// The line of its handler.
    pub place: Option<Place>,
    /// The line of each action.
    pub places: Vec<Option<Place>>,
}

impl Step {
    pub fn new(case: &Case<'_>, event: usize, rank: usize, symbols: &mut Symbols) -> Step {
        let Case { run, slice, watched } = case;
        let it = &run.events[event];
        let watched = &watched[event];
        // A loss shows in what was read, and an actor's reads show in its state.
        let has_reads = watched.state.is_none() && slice.evidence.contains(&event);
        let actions = words::actions(run, event, watched, has_reads);
        let line_of = |action: &Action| symbols.of(&it.effects[action.effect?].origin).into_iter().next();
        let places = actions.iter().map(line_of).collect();
        let place = match watched.handler {
            Some(handler) => handler_line(it, handler, symbols),
            None => program_line(it, symbols),
        };
        let who = if it.what == What::Strike { "" } else { words::name(run, it.process) }.to_owned();
        let changes = words::changes(run, watched);
        Step { event, rank, who, what: words::what(run, it, watched), changes, actions, place, places }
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

/// The innermost line of the program that led to a change on its disk, or else to any effect.
fn program_line(event: &Event, symbols: &mut Symbols) -> Option<Place> {
    let changes = event.effects.iter().filter(|it| matches!(&it.deed, Deed::Disk(call) if call.is_change()));
    changes.chain(&event.effects).take(8).find_map(|effect| symbols.of(&effect.origin).into_iter().next())
}
