//! What a TCP connection needs from its node: the time, and a way to send.

use crate::outside::Outside;
use crate::packet::Packet;
use contract::{ProcessId, Time};

/// A connection uses that of its process, and that of the node after the process has ended.
pub trait Wire {
    fn now(&self) -> Time;
    fn send(&mut self, to: ProcessId, packet: Packet);
    /// Whether a partition that is reported separates this node from `peer`.
    fn is_cut_off(&mut self, _peer: ProcessId) -> bool {
        false
    }
}

impl Wire for Outside {
    #[inline]
    fn now(&self) -> Time {
        self.now
    }

    #[inline]
    fn send(&mut self, to: ProcessId, packet: Packet) {
        Outside::send(self, to, packet);
    }

    fn is_cut_off(&mut self, peer: ProcessId) -> bool {
        self.ask_machine(|machine| machine.is_cut_off(peer).into()) != 0
    }
}
