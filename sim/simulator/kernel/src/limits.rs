//! The limits of a real host, and what happens to messages beyond them.

use crate::event::{Event, Message};
use crate::lowered::Lowered;
use crate::process::Process;
use crate::world::{World, encoded};
use contract::codec::BODY_MAX;
use contract::mark;

/// The send queue of a link holds so many messages of the largest size.
const QUEUE_LARGEST: usize = 16;

/// The limits of every node of actors. The defaults are those of the real host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct HostLimits {
    /// The size of an encoded message between two nodes.
    pub message_bytes: usize,
    /// Messages that wait for one process, and behind those in the send queue of each link to it.
    pub mailbox: usize,
    /// Files that one process of actors has open.
    pub open_files: usize,
}

impl Default for HostLimits {
    fn default() -> Self {
        HostLimits { message_bytes: BODY_MAX, mailbox: 4096, open_files: 256 }
    }
}

impl HostLimits {
    /// Bytes in the send queue of one link.
    pub fn queue_bytes(self) -> usize {
        self.message_bytes * QUEUE_LARGEST
    }
}

impl Process {
    /// Whether the limits of the real host apply. A hosted program has those of its own Linux instead.
    pub(crate) fn has_host_limits(&self) -> bool {
        self.blueprint.initial_files().is_none()
    }
}

impl World {
    /// Lowers the limits, before the first event.
    pub fn set_limits(&mut self, limits: HostLimits) {
        self.limits = limits;
    }

    /// Lets the seed lower the limits that actors declare with `limit!`. Call it before the first event.
    pub fn lower_limits(&mut self) {
        self.lowered = Some(Lowered::new(self.draw));
    }

    /// Lets each thread of a hosted program run until it waits. Call it before the first event.
    pub fn simplify_threads(&mut self) {
        self.varies_threads = false;
    }

    /// Drops a message that is too large, unless it stays within its node, where a real host does not encode it.
    #[cold]
    pub(crate) fn drops_oversized(&mut self, message: &Message) -> bool {
        if self.is_local(message) || !self.processes[message.from].has_host_limits() {
            return false;
        }
        self.lose(message);
        let why = format!("{}: longer than {} bytes", message.payload.name(), self.limits.message_bytes);
        let fact = mark!("system.unsendable", to = message.to.0, why = why, protocol = message.payload.name());
        self.add_fact(message.from, self.now, self.trace.events(), fact);
        true
    }

    /// Enforces the limits after a message has joined a long mailbox. Within a node that message is dropped. From
    /// another node it waits in the send queue of its link, which drops its oldest.
    #[cold]
    pub(crate) fn shed(&mut self, from: contract::ProcessId, to: contract::ProcessId) {
        if !self.processes[to].has_host_limits() {
            return;
        }
        // Each is encoded only once: a link to a paused process holds thousands, and every arrival needs their sum.
        for event in self.processes[to].mailbox.iter_mut().skip(self.limits.mailbox) {
            if let Event::Message(message @ Message { bytes: None, .. }) = event {
                message.bytes = Some(encoded(&*message.payload).len() as u32);
            }
        }
        loop {
            let waiting = self.processes[to].mailbox.iter().enumerate();
            let messages = waiting.filter_map(|(at, event)| Some((at, event.message()?)));
            let queued: Vec<_> = messages.skip(self.limits.mailbox).filter(|(_, it)| it.from == from).collect();
            let Some(&(oldest, message)) = queued.first() else { return };
            let bytes = || queued.iter().filter_map(|(_, it)| it.bytes).map(|bytes| bytes as usize).sum::<usize>();
            if !self.is_local(message) && queued.len() <= self.limits.mailbox && bytes() <= self.limits.queue_bytes() {
                return;
            }
            let Some(Event::Message(message)) = self.processes[to].mailbox.remove(oldest) else { return };
            self.lose(&message);
            self.add_fact(to, self.now, self.trace.events(), mark!("system.overflow", from = from.0));
        }
    }

    fn is_local(&self, message: &Message) -> bool {
        self.topology.node_of(message.from) == self.topology.node_of(message.to)
    }
}
