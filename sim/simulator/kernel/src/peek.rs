//! More views of a world, for debuggers: messages in transit, unsynced changes, clocks, states
//! of processes and active faults. See also [`crate::view`]. Nothing here changes a run.

use crate::disk::change::Change;
use crate::event::{Event, Message};
use crate::fault::FaultSpec;
use crate::world::World;
use contract::{NodeId, ProcessId, Time, Wall};

/// A message that has not been handled yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transit {
    /// The sender.
    pub from: ProcessId,
    /// The receiver.
    pub to: ProcessId,
    /// When it is sent, in true time. Later than now if its sender is still within its span.
    pub sent: Time,
    /// When it arrives, in true time; `None` if it has arrived and waits for a busy or paused receiver.
    pub arrives: Option<Time>,
    /// The message as `Debug` text.
    pub text: String,
}

/// A change on a disk that a power loss may undo.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unsynced {
    /// The file or directory; `None` for a file without a name.
    pub path: Option<String>,
    /// The bytes that a write covers: start and exclusive end.
    pub bytes: Option<(u64, u64)>,
    /// The change in words.
    pub text: String,
}

/// What a node's clocks show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clocks {
    /// The monotonic clock, from zero at each boot of the node.
    pub monotonic: Time,
    /// The wall clock.
    pub wall: Wall,
    /// How far the wall clock is ahead of the true date, in nanoseconds; negative if it is behind.
    pub wall_ahead: i64,
    /// Drift of both clocks, in parts per million.
    pub drift_ppm: i64,
    /// Changes at each boot of the node.
    pub boot: u64,
}

impl World {
    /// Messages in transit and in mailboxes: first those that have arrived, then the others in the order of arrival.
    pub fn on_the_way(&self) -> Vec<Transit> {
        let parked = self.processes.iter().flat_map(|process| &process.mailbox).map(|event| (None, event));
        let queued = self.queue.dated().map(|(time, event)| (Some(Time(time)), event));
        let transit = |(arrives, event): (Option<Time>, &Event)| {
            let Event::Message(message @ Message { from, to, sent, .. }) = event else { return None };
            let text = format!("{:?}", self.shown_payload(message));
            Some(Transit { from: *from, to: *to, sent: Time(*sent), arrives, text })
        };
        let mut all: Vec<Transit> = parked.chain(queued).filter_map(transit).collect();
        all.sort_by_key(|it| (it.arrives, it.sent, it.from, it.to));
        all
    }

    /// The changes on a node's disk that no finished sync covers, in the order in which they were made.
    pub fn unsynced(&self, node: NodeId) -> Vec<Unsynced> {
        let Some(disk) = self.nodes.get(node.0 as usize).map(|_| self.disk_of(node)) else { return Vec::new() };
        let mut all = Vec::new();
        for (ino, pending) in disk.pending() {
            let path = disk.path_of(ino);
            for unsynced in pending.iter().filter(|it| !it.is_durable(self.now)) {
                let (text, bytes) = in_words(unsynced.change());
                all.push((unsynced.order(), Unsynced { path: path.clone(), bytes, text }));
            }
        }
        all.sort_by_key(|(order, _)| *order);
        all.into_iter().map(|(_, change)| change).collect()
    }

    /// What a node's clocks show; `None` if there is no such node.
    pub fn clocks(&self, node: NodeId) -> Option<Clocks> {
        let node = self.nodes.get(node.0 as usize)?;
        let wall = node.clock.wall(self.now);
        let wall_ahead = wall.0.saturating_sub(node.clock.truth(self.now));
        let monotonic = node.clock.monotonic(self.now);
        let drift_ppm = node.clock.drift_ppm();
        Some(Clocks { monotonic, wall, wall_ahead, drift_ppm, boot: node.boot })
    }

    /// The state of a process in a few words: up, busy, paused or down, its incarnation, and how
    /// many events wait for it.
    pub fn standing(&self, process: ProcessId) -> String {
        let Some(state) = self.processes.get(process.0 as usize) else { return "no such process".to_owned() };
        let paused = self.nodes[state.node].paused_until;
        let how = match state.is_up() {
            false => "down".to_owned(),
            true if paused > self.now => format!("paused until {}", Time(paused)),
            true if state.busy_until > self.now => format!("busy until {}", Time(state.busy_until)),
            true => "up".to_owned(),
        };
        let waiting = state.mailbox.len();
        let waits = if waiting == 0 { String::new() } else { format!(", {waiting} wait") };
        format!("{how}, start {}{waits}", state.incarnation)
    }

    /// The active faults: the name of the kind, and the nodes affected.
    pub fn in_force(&self) -> Vec<(&'static str, Vec<NodeId>)> {
        let slots = self.faults.active().zip(self.slots.iter()).filter(|(victims, _)| !victims.is_empty());
        let name = |slot: &FaultSpec| slot.fault().map_or("operator", |fault| fault.kind.name());
        slots.map(|(victims, slot)| (name(slot), victims.to_vec())).collect()
    }
}

fn in_words(change: &Change) -> (String, Option<(u64, u64)>) {
    match change {
        Change::Write { offset, len, .. } => {
            (format!("write {len} bytes at {offset}"), Some((*offset as u64, (offset + len) as u64)))
        }
        Change::Resize { len, old_len, .. } => (format!("length {old_len} -> {len}"), None),
        Change::Attributes(_) => (change.to_string(), None),
        Change::Entries(entries) => {
            let words = entries.iter().map(|(name, before, now)| match (before, now) {
                (None, Some(_)) => format!("name {name} made"),
                (Some(_), None) => format!("name {name} removed"),
                _ => format!("name {name} changed"),
            });
            (words.collect::<Vec<_>>().join(", "), None)
        }
    }
}
