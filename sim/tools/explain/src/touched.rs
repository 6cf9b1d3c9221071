//! Finds which events a fault affected. Its effects on messages are in the log of decisions, and the others among the
//! engine's firings.

use crate::model::{Deed, Run};
use kernel::{FaultKind, What, World};
use scenario::Drawn;
use scenario::engine::{Engine, Firing};
use std::collections::BTreeMap;

/// The effects of a run's faults on anything but messages, in order.
pub(crate) fn touches(engine: &Engine, drawn: &Drawn) -> Vec<Firing> {
    let mut firings = engine.firings();
    firings.retain(|Firing { slot, count, decisions, .. }| {
        // A late copy is decided on when the message is sent, but counted when the copy arrives.
        let late = drawn.settings.faults.get(*slot).is_some_and(|fault| fault.injects(FaultKind::LateReplay));
        let decisions = engine.world().decisions()[decisions.clone()].iter();
        *count > decisions.filter(|it| it.message && !late && it.slot as usize == *slot).count() as u64
    });
    firings
}

/// Links events, and messages in flight, to the faults that affected them.
pub fn tie(run: &mut Run, world: &World, touches: &[Firing]) {
    let window = |run: &Run, slot: usize, at: u64| run.windows.iter().rposition(|it| it.slot == slot && it.from <= at);
    let mut by_message: BTreeMap<u64, Vec<usize>> = BTreeMap::new();
    for decision in world.decisions().iter().filter(|decision| decision.message) {
        by_message.entry(decision.key).or_default().extend(window(run, decision.slot as usize, decision.at));
    }
    let of = |identity: &u64| by_message.get(identity).cloned().unwrap_or_default();
    for (index, event) in run.events.iter_mut().enumerate() {
        event.met = event.message.as_ref().map_or_default(|message| of(&message.identity));
        // Copies of a message share its identity, and a later one can meet a fault that begins after this event.
        event.met.retain(|window| run.windows[*window].event < index);
        for effect in &mut event.effects {
            if let Deed::Send { identity, met, .. } = &mut effect.deed {
                *met = of(identity);
            }
        }
    }
    for Firing { events, slot, .. } in touches {
        let Some(first) = run.index(*events.start()) else { continue };
        let Some(window) = window(run, *slot, run.events[first].at) else { continue };
        let last = run.index(*events.end()).unwrap_or(first);
        for event in touched(run, first, last, window) {
            run.events[event].met.push(window);
        }
    }
    tie_actions(run);
    for event in &mut run.events {
        event.met.sort_unstable();
        event.met.dedup();
    }
}

/// Links each action of the operator to the ends and starts of its nodes.
fn tie_actions(run: &mut Run) {
    for (index, window) in run.windows.iter().enumerate() {
        if !window.stops_nodes() {
            continue;
        }
        for event in run.events[window.event..].iter_mut().take_while(|event| event.at <= window.to) {
            let is_part = matches!(event.what, What::Halt | What::Boot) || event.is_notice();
            if is_part && event.node.is_some_and(|it| window.nodes.contains(&it)) {
                event.met.push(index);
            }
        }
    }
}

/// The events that a fault affected in a step: the crashes it caused; if it only began or ended, the next event of each
/// process on its nodes; otherwise the event that was handled.
fn touched(run: &Run, first: usize, last: usize, window: usize) -> Vec<usize> {
    if run.windows[window].stops_nodes() {
        return Vec::new();
    }
    let ended: Vec<usize> = (first..=last).filter(|event| run.events[*event].what == What::Crash).collect();
    if !ended.is_empty() {
        return ended;
    }
    if !matches!(run.events[first].what, What::Strike | What::Relief) {
        return vec![first];
    }
    let affected = &run.windows[window].nodes;
    let of_them = (0..run.processes.len()).filter(|process| affected.contains(&run.processes[*process].node));
    let next = |process| (last + 1..run.events.len()).find(|event| run.events[*event].process == Some(process));
    of_them.filter_map(next).collect()
}
