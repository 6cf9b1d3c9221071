//! The receiving half of a TCP connection: it puts segments in order, and offers a window.

use super::queue::Queue;
use super::sender::FLIGHT_MAX;
use super::tuning::Tuning;
use crate::packet::Content;
use std::collections::BTreeMap;

#[derive(Clone, Default)]
pub struct Receiver {
    pub input: Queue,
    /// The first position that has not arrived.
    pub expected: u64,
    pub has_fin: bool,
    /// The end of the window that the peer was last offered.
    offered: u64,
    early: BTreeMap<u64, Content>,
}

pub enum Arrival {
    /// There is more to read.
    InOrder,
    /// There is more to read, and the peer may be waiting to hear it.
    FilledGap,
    /// It, or an earlier arrival, lies beyond a gap.
    Early,
    /// A duplicate, or outside the window.
    Useless,
}

impl Receiver {
    #[inline]
    pub fn accept(&mut self, seq: u64, content: Content) -> Arrival {
        if !self.fits(seq, &content) {
            return Arrival::Useless;
        } else if seq > self.expected {
            if self.early.len() < FLIGHT_MAX {
                self.early.insert(seq, content);
            }
            return Arrival::Early;
        }
        self.append(content);
        if self.early.is_empty() {
            return Arrival::InOrder;
        }
        while let Some(first) = self.early.first_entry().filter(|first| *first.key() <= self.expected) {
            let (seq, content) = first.remove_entry();
            if self.fits(seq, &content) {
                self.append(content);
            }
        }
        Arrival::FilledGap
    }

    /// A FIN needs no room in the window.
    #[inline]
    fn fits(&self, seq: u64, content: &Content) -> bool {
        let bytes = if let Content::Data(data) = content { data.len() as u64 } else { 0 };
        !self.has_fin && seq >= self.expected && seq.saturating_add(bytes) <= self.offered
    }

    #[inline]
    fn append(&mut self, content: Content) {
        self.expected += content.span();
        match content {
            Content::Data(data) => self.input.push(data),
            Content::Fin => self.has_fin = true,
            Content::Nothing => {}
        }
        assert!(self.expected <= self.offered + u64::from(self.has_fin), "all data lies within the window");
    }

    pub fn has_gap(&self) -> bool {
        !self.early.is_empty()
    }

    #[inline]
    fn limit(&self, tuning: &Tuning) -> u64 {
        self.expected - self.input.len() as u64 + tuning.receive_bytes as u64
    }

    /// The end of the window, for a packet that is about to be sent.
    #[inline]
    pub fn offer(&mut self, tuning: &Tuning) -> u64 {
        self.offered = self.offered.max(self.limit(tuning));
        self.offered
    }

    /// Whether reading has freed enough to be worth a packet of its own.
    #[inline]
    pub fn owes_update(&self, tuning: &Tuning) -> bool {
        !self.has_fin && self.limit(tuning) >= self.offered + tuning.receive_bytes as u64 / 4
    }
}
