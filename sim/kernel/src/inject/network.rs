//! Connection faults: nodes clogged in turn, connections that break in the middle of a frame,
//! half-open connections and slow receivers.

use crate::draw::{Identity, index, within};
use crate::event::{Event, Message};
use crate::fault::{FaultSpec, Scope};
use crate::net::{Direction, Window};
use crate::queue::Revision;
use crate::span::FOREVER;
use crate::world::{World, encoded};
use contract::codec::Frame;
use contract::{NodeId, ProcessId};
use rand_chacha::ChaCha8Rng;
use rand_core::Rng;

impl World {
    /// A window for all messages that the node sends or receives from now on.
    pub(crate) fn window(&self, slot: usize, spec: &FaultSpec, target: NodeId, lasts: u64) -> Window {
        Window {
            slot,
            kind: spec.kind,
            target,
            direction: Direction::Both,
            ppm: spec.chance_ppm,
            amount: spec.amount,
            from: self.now,
            until: self.now + lasts,
            room: self.settings.network.buffer,
            key: self.settings.fault_key(slot),
            only: spec.messages.clone(),
            peers: spec.peers.clone(),
        }
    }

    /// The nodes whose links to `target` the fault may affect.
    pub(crate) fn peers(&self, spec: &FaultSpec, target: NodeId) -> Vec<NodeId> {
        let named = |node: &NodeId| *node != target && (spec.peers.is_empty() || spec.peers.contains(node));
        self.node_ids().filter(named).collect()
    }

    /// Clogs the target and about half of the other nodes, one by one in the first half of the
    /// occurrence, and releases them in another order in the second. Returns the clogged nodes.
    /// They are drawn from all nodes or, with a wider scope, from its victims.
    pub(crate) fn swizzle(
        &mut self,
        slot: usize,
        spec: &FaultSpec,
        target: NodeId,
        lasts: u64,
        rng: &mut ChaCha8Rng,
    ) -> Vec<NodeId> {
        let mut clogged = match spec.scope {
            Scope::Node => self.node_ids().collect(),
            Scope::Zone | Scope::All => self.victims(spec, target),
        };
        clogged.retain(|node| rng.next_u64().is_multiple_of(2) || *node == target);
        let half = lasts / 2;
        let mut draw = |least, most| -> Vec<u64> {
            clogged.iter().map(|_| self.now + within(rng.next_u64(), least, most)).collect()
        };
        let (begins, mut ends) = (draw(0, half), draw(half + 1, lasts.max(half + 1)));
        if order(&begins) == order(&ends) {
            ends.reverse();
        }
        for ((&node, from), until) in clogged.iter().zip(begins).zip(ends) {
            self.net.open(Window { from, until, ..self.window(slot, spec, node, lasts) });
        }
        clogged
    }

    /// Makes one direction of one of the target's links half-open: the first messages fill the
    /// send buffer and are lost with it, later ones wait for the next connection.
    pub(crate) fn half_open(
        &mut self,
        slot: usize,
        spec: &FaultSpec,
        target: NodeId,
        lasts: u64,
        rng: &mut ChaCha8Rng,
    ) {
        let peers = self.peers(spec, target);
        let Some(&peer) = peers.get(index(rng.next_u64(), peers.len())) else { return };
        let direction = if rng.next_u64().is_multiple_of(2) { Direction::Outward } else { Direction::Inward };
        self.net.open(Window { direction, peers: vec![peer], ..self.window(slot, spec, target, lasts) });
    }

    /// Breaks the target's connections to one of its peers, or to all (drawn). Messages in flight
    /// are lost, the last one in the middle of its frame.
    pub(crate) fn reset(&mut self, slot: usize, spec: &FaultSpec, target: NodeId, rng: &mut ChaCha8Rng) {
        let peers = self.peers(spec, target);
        let Some(&peer) = peers.get(index(rng.next_u64(), peers.len())) else { return };
        let peers = if rng.next_u64().is_multiple_of(2) { peers } else { vec![peer] };
        let window = Window { peers, ..self.window(slot, spec, target, 0) };
        let lost = self.take_in_flight(&window);
        for message in &lost {
            self.faults.fired_on_message(self.now, slot, self.topology.node_of(message.from), message.identity);
            self.lose(message);
        }
        if let Some(last) = lost.last() {
            let (cut, whole) = break_inside(last, rng.next_u64());
            if self.trace.narrates() {
                self.trace.narrate(format!("the connection broke after {cut} of the frame's {whole} bytes"));
            }
        }
    }

    /// Removes the messages in flight on the window's links from the queue and returns them in
    /// the order in which they were sent. Late replays are not on any connection and stay.
    fn take_in_flight(&mut self, window: &Window) -> Vec<Message> {
        let (now, topology) = (self.now, &self.topology);
        let mut taken = Vec::new();
        self.queue.revise(|_, event| {
            let Event::Message(message) = event else { return Revision::Keep };
            let Some(to) = topology.find(message.to) else { return Revision::Keep };
            let from = topology.node_of(message.from);
            let left = message.sent <= now && message.copied_by.is_none() && from != to;
            if !left || !window.matches(message.identity, from, to) {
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
        let (a, b) = (self.topology.node_of(from), self.topology.node_of(to));
        for window in self.net.slow.iter().filter(|window| window.touches(message, self.now, a, b)) {
            let bits = self.draw.slot_bits(message, window.key as usize);
            longer = (longer + window.amount.draw(bits)).min(FOREVER);
            self.faults.fired_on_message(self.now, window.slot, a, message);
        }
        longer
    }

    /// Whether a message is lost because its slow receiver's buffer is full.
    #[cold]
    pub(crate) fn overflows(&mut self, message: &Message) -> bool {
        let (a, b) = (self.topology.node_of(message.from), self.topology.node_of(message.to));
        let found = self.net.slow.iter().find(|window| window.touches(message.identity, self.now, a, b));
        let Some(slot) = found.map(|window| window.slot) else { return false };
        let waiting = &self.processes[message.to].mailbox;
        let held = waiting.iter().filter(|event| matches!(event, Event::Message(_))).count();
        let full = held >= self.settings.network.buffer;
        if full {
            self.faults.fired_on_message(self.now, slot, a, message.identity);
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
