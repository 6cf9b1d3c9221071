//! Network faults. [`crate::net`] applies the windows and cuts that they leave.

use super::Occurrence;
use crate::draw::{Identity, within};
use crate::event::{Event, Message};
use crate::fault::{Fault, FaultKind, FaultVariant, Scope};
use crate::net::{Cut, Direction, LinkEffect, Window};
use crate::queue::Revision;
use crate::span::FOREVER;
use crate::world::{World, encoded};
use contract::codec::Frame;
use contract::{NodeId, ProcessId};
use rand_core::Rng;

impl World {
    /// Applies `effect` to the messages that the target sends or receives during the occurrence.
    pub(super) fn affect_links(&mut self, effect: LinkEffect, fault: &Fault, occurrence: &Occurrence) {
        self.net.open(self.window(effect, fault, occurrence));
    }

    pub(super) fn slow_receiver(&mut self, fault: &Fault, occurrence: &Occurrence) {
        let window = self.window(LinkEffect::Delay, fault, occurrence);
        self.net.slow.push(Window { direction: Direction::Inward, ..window });
    }

    fn window(&self, effect: LinkEffect, fault: &Fault, occurrence: &Occurrence) -> Window {
        Window {
            slot: occurrence.slot,
            effect,
            target: occurrence.target,
            direction: Direction::Both,
            ppm: fault.chance_ppm,
            amount: fault.amount,
            from: self.now,
            until: self.now + occurrence.lasts,
            key: self.fault_key(occurrence.slot),
            only: fault.messages.clone(),
            peers: fault.peers.clone(),
        }
    }

    /// The nodes whose links to `target` the fault may affect.
    fn peers(&self, fault: &Fault, target: NodeId) -> Vec<NodeId> {
        let is_peer = |node: &NodeId| *node != target && (fault.peers.is_empty() || fault.peers.contains(node));
        self.node_ids().filter(is_peer).collect()
    }

    pub(super) fn partition(&mut self, fault: &Fault, occurrence: &mut Occurrence) {
        let Occurrence { slot, target, .. } = *occurrence;
        let cuts_outward = match fault.variant {
            Some(FaultVariant::Inbound) => false,
            Some(FaultVariant::Outbound) => true,
            _ => occurrence.coin(),
        };
        let mut peers = self.peers(fault, target);
        let one_peer = occurrence.pick(&peers);
        let is_zone = self.slots[slot].scope == Scope::Zone;
        if is_zone {
            // A zone is cut off as a whole: its nodes still reach each other.
            let zone = self.victims(occurrence);
            peers.retain(|peer| !zone.contains(peer));
        }
        let peers = match fault.kind {
            FaultKind::PartialPartition => one_peer.map(|peer| vec![peer]),
            _ if fault.peers.is_empty() && !is_zone => None,
            _ => Some(peers),
        };
        let cuts_both = fault.kind != FaultKind::OneWayPartition;
        let outward = cuts_both || cuts_outward;
        let inward = cuts_both || !cuts_outward;
        self.net.cut(Cut { slot, target, peers, is_zone, outward, inward });
    }

    /// Clogs the target and about half of the other nodes, one by one in the first half of the
    /// occurrence, and releases them in another order in the second. Returns the clogged nodes.
    /// They are drawn from all nodes or, with a wider scope, from its victims.
    pub(super) fn swizzle(&mut self, fault: &Fault, occurrence: &mut Occurrence) -> Vec<NodeId> {
        let Occurrence { slot, target, lasts, .. } = *occurrence;
        let mut clogged = match self.slots[slot].scope {
            Scope::Node => self.node_ids().collect(),
            Scope::Zone | Scope::All => self.victims(occurrence),
        };
        clogged.retain(|node| occurrence.coin() || *node == target);
        let half = lasts / 2;
        let mut draw_times = |least, most| -> Vec<u64> {
            clogged.iter().map(|_| self.now + within(occurrence.rng.next_u64(), least, most)).collect()
        };
        let begins = draw_times(0, half);
        let mut ends = draw_times(half + 1, lasts.max(half + 1));
        if order(&begins) == order(&ends) {
            ends.reverse();
        }
        for ((&target, from), until) in clogged.iter().zip(begins).zip(ends) {
            self.net.open(Window { target, from, until, ..self.window(LinkEffect::Hold, fault, occurrence) });
        }
        clogged
    }

    /// Makes one direction of one of the target's links half-open: the first messages fill the
    /// send buffer and are lost with it, later ones wait for the next connection.
    pub(super) fn half_open(&mut self, fault: &Fault, occurrence: &mut Occurrence) {
        let Some(peer) = occurrence.pick(&self.peers(fault, occurrence.target)) else { return };
        let direction = if occurrence.coin() { Direction::Outward } else { Direction::Inward };
        let effect = LinkEffect::HalfOpen { room: self.settings.network.buffer };
        self.net.open(Window { direction, peers: vec![peer], ..self.window(effect, fault, occurrence) });
    }

    /// Breaks the target's connections to one of its peers, or to all (drawn). Messages in flight
    /// are lost, the last one in the middle of its frame.
    pub(super) fn reset(&mut self, fault: &Fault, occurrence: &mut Occurrence) {
        let Occurrence { slot, target, .. } = *occurrence;
        let peers = self.peers(fault, target);
        let Some(peer) = occurrence.pick(&peers) else { return };
        let peers = if occurrence.coin() { peers } else { vec![peer] };
        let window = Window { peers, ..self.window(LinkEffect::Lose, fault, occurrence) };
        let lost = self.take_in_flight(&window);
        for message in &lost {
            self.faults.fired_on_message(self.now, slot, self.topology.node_of(message.from), message.identity);
            self.lose(message);
        }
        if let Some(last) = lost.last() {
            let (cut, whole) = break_inside(last, occurrence.rng.next_u64());
            if self.trace.narrates() {
                self.remark(format!("the connection broke after {cut} of the frame's {whole} bytes"));
            }
        } else if self.slots[slot].limit == 1 {
            // A fault that occurs once gets no second chance, and links are idle most of the time.
            self.affect_links(LinkEffect::LoseOne, fault, occurrence);
        }
    }

    /// Removes the messages in flight on the window's links from the queue and returns them in
    /// the order in which they were sent. Late replays are not on any connection and stay.
    fn take_in_flight(&mut self, window: &Window) -> Vec<Message> {
        let mut taken = Vec::new();
        self.queue.revise(|_, event| {
            let Event::Message(message) = event else { return Revision::Keep };
            let Some(to) = self.topology.find(message.to) else { return Revision::Keep };
            let from = self.topology.node_of(message.from);
            let is_in_flight = message.sent <= self.now && message.copied_by.is_none() && from != to;
            if !is_in_flight || !window.matches(message.identity, from, to) {
                return Revision::Keep;
            }
            taken.push(message.clone());
            Revision::Drop
        });
        taken.sort_by_key(|message| (message.sent, message.identity));
        taken
    }

    /// How much longer the receiver takes for a message because it reads slowly, in nanoseconds.
    #[cold]
    pub(crate) fn slowness(&mut self, from: ProcessId, to: ProcessId, message: Identity) -> u64 {
        let mut longer = 0;
        let from_node = self.topology.node_of(from);
        let to_node = self.topology.node_of(to);
        for window in self.net.slow.iter().filter(|window| window.touches(message, self.now, from_node, to_node)) {
            let bits = self.draw.slot_bits(message, window.key as usize);
            longer = (longer + window.amount.draw(bits)).min(FOREVER);
            self.faults.fired_on_message(self.now, window.slot, from_node, message);
        }
        longer
    }

    /// Whether a message is lost because its slow receiver's buffer is full.
    #[cold]
    pub(crate) fn overflows(&mut self, message: &Message) -> bool {
        let from_node = self.topology.node_of(message.from);
        let to_node = self.topology.node_of(message.to);
        let found = self.net.slow.iter().find(|window| window.touches(message.identity, self.now, from_node, to_node));
        let Some(slot) = found.map(|window| window.slot) else { return false };
        let waiting = &self.processes[message.to].mailbox;
        let held = waiting.iter().filter(|event| matches!(event, Event::Message(_))).count();
        let full = held >= self.settings.network.buffer;
        if full {
            self.faults.fired_on_message(self.now, slot, from_node, message.identity);
        }
        full
    }
}

/// The indices of `values` in ascending order of value; `None` for fewer than two values.
fn order(values: &[u64]) -> Option<Vec<usize>> {
    let mut places: Vec<usize> = (0..values.len()).collect();
    places.sort_by_key(|place| values[*place]);
    (values.len() > 1).then_some(places)
}

/// Cuts a message's frame at a random byte. Checks with the real codec that the first part is
/// no message and that the whole frame is one. Returns the lengths of both.
fn break_inside(message: &Message, bits: u64) -> (usize, usize) {
    let body = encoded(&*message.payload);
    let frame = Frame { from: message.from, to: message.to, protocol: message.payload.protocol(), body };
    let mut bytes = Vec::new();
    // The body was encoded just now, and no encoding is too long for a frame.
    frame.write(&mut bytes).expect("an encoded message fits a frame");
    let cut = within(bits, 1, bytes.len() as u64 - 1) as usize;
    assert_eq!(Frame::read(&bytes[..cut]), Ok(None), "{cut} bytes of a frame are not a message");
    let whole = bytes.len();
    assert_eq!(Frame::read(&bytes), Ok(Some((frame, whole))), "a new connection carries the frame");
    (cut, whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reverse_of_an_order_is_another_one() {
        for values in [vec![3, 9], vec![1, 2, 3], vec![5, 1, 7, 2], vec![2, 1, 9, 8, 4]] {
            let reversed: Vec<u64> = values.iter().rev().copied().collect();
            assert_ne!(order(&values), order(&reversed));
        }
        assert_eq!(order(&[7]), None);
    }
}
