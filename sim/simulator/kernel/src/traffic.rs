//! Who sent messages to whom, and what became of them: for reports about a system that makes no progress.

use crate::event::{Event, Message};
use crate::trace::What;
use crate::world::World;
use contract::{ProcessId, Time};
use std::collections::BTreeMap;

/// What became of the messages from one process to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Traffic {
    /// The sender.
    pub from: ProcessId,
    /// The receiver.
    pub to: ProcessId,
    /// Handled by the receiver.
    pub delivered: u64,
    /// Lost in transit, or because the receiver was down.
    pub lost: u64,
    /// Still in transit, or waiting for a busy or paused receiver.
    pub held: u64,
}

impl World {
    /// Keeps every event of the trace from now on. Never changes the run.
    pub fn keep_whole_trace(&mut self) {
        self.trace.keep_all();
    }

    /// Counts messages by sender and receiver: those delivered or lost since `since`, as far back
    /// as the trace goes, and those sent since then that are still waiting.
    pub fn traffic(&self, since: Time) -> Vec<Traffic> {
        let mut pairs: BTreeMap<(u32, u32), Traffic> = BTreeMap::new();
        let mut pair = |from: u32, to: u32, count: fn(&mut Traffic)| {
            let none = Traffic { from: ProcessId(from), to: ProcessId(to), delivered: 0, lost: 0, held: 0 };
            count(pairs.entry((from, to)).or_insert(none));
        };
        for record in self.trace.records().filter(|record| record.at >= since.0) {
            match record.what {
                What::Deliver => pair(record.other, record.subject, |it| it.delivered += 1),
                What::Drop => pair(record.other, record.subject, |it| it.lost += 1),
                _ => {}
            }
        }
        let parked = self.processes.iter().flat_map(|process| &process.mailbox);
        for event in self.queue.iter().chain(parked) {
            if let Event::Message(Message { from, to, sent, .. }) = event
                && *sent >= since.0
            {
                pair(from.0, to.0, |it| it.held += 1);
            }
        }
        pairs.into_values().collect()
    }

    /// What currently blocks messages from one process to another, in words; `None` if nothing does.
    pub fn obstacle(&self, from: ProcessId, to: ProcessId) -> Option<String> {
        let receiver = self.processes.get(to.0 as usize)?;
        let name = &self.plan.processes[to.0 as usize].name;
        let from_node = self.topology.node_of(from);
        let to_node = receiver.node;
        let kind = |slot: usize| self.slots[slot].name();
        if !receiver.is_up() {
            return Some(format!("{name} is down"));
        }
        if self.nodes[to_node].paused_until > self.now {
            return Some(format!("{name} is paused"));
        }
        if from_node == to_node {
            return None;
        }
        if let Some(slot) = self.net.cut_between(from_node, to_node) {
            return Some(format!("the link is cut by {}", kind(slot)));
        }
        self.net.window_between(from_node, to_node).map(|slot| format!("the link is affected by {}", kind(slot)))
    }
}
