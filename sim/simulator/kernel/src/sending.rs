//! Schedules the arrival of a message, and of the copies that faults make of it.

use crate::draw::Step;
use crate::event::{Event, Message};
use crate::fault::FaultKind;
use crate::world::World;
use contract::NodeId;

impl World {
    /// Sends a message, at its sender's local time.
    #[inline(always)]
    pub(crate) fn send(&mut self, message: Message) {
        let from = self.topology.node_of(message.from);
        let Some(to) = self.topology.find(message.to) else { return self.lose(&message) };
        if from == to || self.net.is_quiet() {
            let delay = self.net.latency(&self.draw, message.identity, from == to);
            return self.queue.push(message.sent + delay, Event::Message(message));
        }
        self.send_under_faults(message, from, to);
    }

    /// Apart from [`World::send`], which then needs few registers.
    #[inline(never)]
    fn send_under_faults(&mut self, message: Message, from: NodeId, to: NodeId) {
        let delivery = self.net.delivery(&self.draw, message.identity, message.sent, from, to);
        let is_replay = |slot: &usize| self.slots[*slot].injects(FaultKind::LateReplay);
        for &slot in &delivery.slots {
            // A late replay counts as fired when the copy arrives.
            if is_replay(&slot) {
                self.faults.record_decision(self.now, slot, from, message.identity);
            } else {
                self.faults.fired_on_message(self.now, slot, from, message.identity);
            }
        }
        for (nth, extra) in (0..).zip(delivery.copies.iter().rev()) {
            let mut copy = message.clone();
            copy.identity = copy.identity.then(Step::Copy, 0, nth);
            copy.copied_by = is_replay(&extra.slot).then_some(extra.slot as u32);
            self.queue.push(message.sent + extra.delay, Event::Message(copy));
        }
        match delivery.arrives {
            Some(delay) => self.queue.push(message.sent + delay, Event::Message(message)),
            None => self.lose(&message),
        }
    }
}
