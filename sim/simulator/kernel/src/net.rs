//! Links between nodes: latencies, and what faults do to messages in transit. Connection faults are in [`crate::inject`].

use crate::draw::{Draw, Identity, Purpose, hits, within};
use crate::settings::NetworkSettings;
use crate::span::{FOREVER, Span};
use contract::NodeId;
use contract::time::nanos;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A period in which a fault affects messages from or to a node.
#[derive(Clone, Debug)]
pub(crate) struct Window {
    /// The fault slot.
    pub slot: usize,
    pub effect: LinkEffect,
    /// The node whose messages are affected.
    pub target: NodeId,
    /// In which direction, seen from the target.
    pub direction: Direction,
    /// Probability per message, in parts per million.
    pub ppm: u32,
    /// The delay that it adds.
    pub amount: Span,
    /// Its start, in true time. Messages sent earlier are not affected.
    pub from: u64,
    /// Its end, in true time. Messages that are held back arrive from then on.
    pub until: u64,
    /// Keys the random draws: the slot's index, or the key from the scenario.
    pub key: u32,
    /// If set, only these messages are affected.
    pub only: Option<Arc<BTreeSet<u64>>>,
    /// If not empty, only messages from or to these nodes are affected.
    pub peers: Vec<NodeId>,
}

/// What a window does to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkEffect {
    /// Delays it by the window's `amount`.
    Delay,
    Lose,
    /// Loses it, and closes the window.
    LoseOne,
    /// Delivers a copy soon afterwards.
    Duplicate,
    /// Delivers a copy after the window's `amount`.
    Replay,
    /// Holds it until the window ends.
    Hold,
    /// Loses it if the send buffer has room, and holds it otherwise.
    HalfOpen {
        room: usize,
    },
}

impl LinkEffect {
    /// Whether it affects every message, whatever the window's probability.
    fn is_certain(self) -> bool {
        match self {
            LinkEffect::LoseOne | LinkEffect::Hold | LinkEffect::HalfOpen { .. } => true,
            LinkEffect::Delay | LinkEffect::Lose | LinkEffect::Duplicate | LinkEffect::Replay => false,
        }
    }
}

/// Which messages of its target a window affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    /// Those it sends and those it receives.
    Both,
    /// Those it sends.
    Outward,
    /// Those it receives.
    Inward,
}

/// Cut links between a node and others.
#[derive(Clone, Debug)]
pub(crate) struct Cut {
    /// The fault slot.
    pub slot: usize,
    /// The node that is cut off.
    pub target: NodeId,
    /// The nodes it is cut off from; `None` for all others.
    pub peers: Option<Vec<NodeId>>,
    /// Whether the target is cut off together with its zone, whose nodes still reach each other.
    pub is_zone: bool,
    /// Whether messages from the target are lost.
    pub outward: bool,
    /// Whether messages to the target are lost.
    pub inward: bool,
}

/// The network of one world.
#[derive(Clone, Debug)]
pub(crate) struct Net {
    latency: Latency,
    local: Latency,
    /// All windows except those of slow receivers.
    windows: Vec<Window>,
    cuts: Vec<Cut>,
    /// Windows of slow receivers. They affect messages on arrival, not in transit.
    pub slow: Vec<Window>,
}

/// Bounds in nanoseconds.
#[derive(Clone, Copy, Debug)]
struct Latency {
    least: u64,
    most: u64,
}

impl Latency {
    fn of(span: Span) -> Latency {
        Latency { least: nanos(span.least).min(FOREVER), most: nanos(span.most).min(FOREVER) }
    }
}

/// What happens to one message in transit.
#[derive(Clone, Debug, Default)]
pub(crate) struct Delivery {
    /// Delay of the message; `None` if it is lost.
    pub arrives: Option<u64>,
    pub copies: Vec<ExtraCopy>,
    /// The slots of the faults that affected it.
    pub slots: Vec<usize>,
}

/// A copy of a message that the fault in `slot` makes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ExtraCopy {
    pub slot: usize,
    pub delay: u64,
}

impl Window {
    /// Whether it can affect a message that is sent at that time, before any random draw.
    pub fn touches(&self, message: Identity, sent: u64, from: NodeId, to: NodeId) -> bool {
        (self.from..self.until).contains(&sent) && self.matches(message, from, to)
    }

    /// Whether the message's direction, peer and identity are among those that it can affect.
    pub fn matches(&self, message: Identity, from: NodeId, to: NodeId) -> bool {
        self.other_end(from, to).is_some_and(|other| self.is_for(other))
            && self.only.as_ref().is_none_or(|only| only.contains(&message.0))
    }

    /// The target's peer, if the message's direction matches the window's.
    fn other_end(&self, from: NodeId, to: NodeId) -> Option<NodeId> {
        match self.target {
            target if target == from && self.direction != Direction::Inward => Some(to),
            target if target == to && self.direction != Direction::Outward => Some(from),
            _ => None,
        }
    }

    /// Whether it affects messages between the target and that node.
    fn is_for(&self, other: NodeId) -> bool {
        self.peers.is_empty() || self.peers.contains(&other)
    }
}

impl Net {
    /// A network without faults.
    pub fn new(settings: &NetworkSettings) -> Net {
        let latency = Latency::of(settings.latency);
        let local = Latency::of(settings.local);
        Net { latency, local, windows: Vec::new(), cuts: Vec::new(), slow: Vec::new() }
    }

    /// Changes the latencies, and keeps the faults.
    pub fn retime(&mut self, settings: &NetworkSettings) {
        self.latency = Latency::of(settings.latency);
        self.local = Latency::of(settings.local);
    }

    pub fn open(&mut self, window: Window) {
        self.windows.push(window);
    }

    pub fn cut(&mut self, cut: Cut) {
        self.cuts.push(cut);
    }

    /// Ends the link faults of a slot's occurrence.
    pub fn heal_slot(&mut self, slot: usize) {
        self.windows.retain(|window| window.slot != slot);
        self.cuts.retain(|cut| cut.slot != slot);
        self.slow.retain(|window| window.slot != slot);
    }

    /// Ends all faults on links between nodes of the core (by index). Those now active on other
    /// links last forever. From now on, latencies are at their minimum.
    pub fn heal(&mut self, in_core: &[bool], now: u64) {
        let is_in_core = |node: NodeId| in_core[node.0 as usize];
        let broken: Vec<NodeId> = (0..in_core.len() as u32).map(NodeId).filter(|node| !is_in_core(*node)).collect();
        self.windows.retain_mut(|window| {
            if is_in_core(window.target) {
                // Only its links to nodes outside the core stay faulty.
                window.peers = broken.iter().copied().filter(|node| window.is_for(*node)).collect();
            }
            let stays = !(is_in_core(window.target) && window.peers.is_empty());
            let is_open = (window.from..window.until).contains(&now);
            window.until = FOREVER;
            stays && is_open
        });
        self.cuts.retain_mut(|cut| {
            if is_in_core(cut.target) {
                cut.peers = Some(match cut.peers.take() {
                    Some(peers) => peers.into_iter().filter(|peer| !is_in_core(*peer)).collect(),
                    None => broken.clone(),
                });
            } else if cut.is_zone {
                // Nodes of its zone that are repaired are no longer on its side.
                cut.peers = None;
            }
            cut.peers.as_ref().is_none_or(|peers| !peers.is_empty())
        });
        self.slow.retain_mut(|window| {
            window.until = FOREVER;
            !is_in_core(window.target)
        });
        self.latency.most = self.latency.least;
        self.local.most = self.local.least;
    }

    /// The latency of a message without faults.
    #[inline]
    pub fn latency(&self, draw: &Draw, message: Identity, local: bool) -> u64 {
        let Latency { least, most } = if local { self.local } else { self.latency };
        within(draw.bits(message, Purpose::Latency), least, most)
    }

    /// Whether no fault affects messages in transit.
    #[inline]
    pub fn is_quiet(&self) -> bool {
        self.windows.is_empty() && self.cuts.is_empty()
    }

    /// Whether any link is cut.
    #[inline]
    pub fn is_cut(&self) -> bool {
        !self.cuts.is_empty()
    }

    /// Whether any node reads slowly.
    #[inline]
    pub fn is_slow(&self) -> bool {
        !self.slow.is_empty()
    }

    pub fn cuts(&self) -> &[Cut] {
        &self.cuts
    }

    /// The slot of a window that may affect messages between the nodes, in that direction.
    pub fn window_between(&self, from: NodeId, to: NodeId) -> Option<usize> {
        let meets = |window: &&Window| window.other_end(from, to).is_some_and(|other| window.is_for(other));
        self.windows.iter().chain(&self.slow).find(meets).map(|window| window.slot)
    }

    /// The slot of a cut between the nodes, in that direction.
    pub fn cut_between(&self, from: NodeId, to: NodeId) -> Option<usize> {
        self.cuts_between(from, to).next()
    }

    /// The slots of all cuts between the nodes, in that direction.
    pub fn cuts_between(&self, from: NodeId, to: NodeId) -> impl Iterator<Item = usize> {
        let cuts = self.cuts.iter().filter(move |cut| {
            let with = |other: NodeId| cut.peers.as_ref().is_none_or(|peers| peers.contains(&other));
            (cut.outward && cut.target == from && with(to)) || (cut.inward && cut.target == to && with(from))
        });
        cuts.map(|cut| cut.slot)
    }

    /// Draws what happens to a message between two nodes while faults are active.
    pub fn delivery(&mut self, draw: &Draw, message: Identity, sent: u64, from: NodeId, to: NodeId) -> Delivery {
        let mut delivery = Delivery::default();
        if let Some(slot) = self.cut_between(from, to) {
            delivery.slots.push(slot);
            return delivery;
        }
        let mut delay = self.latency(draw, message, false);
        let mut held = 0;
        for window in self.windows.iter_mut().filter(|window| window.touches(message, sent, from, to)) {
            if delivery.slots.last() == Some(&window.slot) {
                continue; // One occurrence has a window at both ends; it affects the message only once.
            }
            let bits = draw.slot_bits(message, window.key as usize);
            if !window.effect.is_certain() && !hits(bits, window.ppm) {
                continue;
            }
            delivery.slots.push(window.slot);
            let amount_bits = crate::draw::fold(bits | 1, 0x9fb2_1c65_1e98_df25 ^ message.0);
            let amount = window.amount.draw(amount_bits);
            let copy_after = |extra| ExtraCopy { slot: window.slot, delay: delay + extra };
            match &mut window.effect {
                LinkEffect::Delay => delay = (delay + amount).min(FOREVER),
                LinkEffect::Lose => return delivery,
                LinkEffect::LoseOne => {
                    window.until = window.from;
                    return delivery;
                }
                LinkEffect::Duplicate => delivery.copies.push(copy_after(within(amount_bits, 0, self.latency.most))),
                LinkEffect::Replay => delivery.copies.push(copy_after(amount)),
                // Two clogs on one link both end when the later one does.
                LinkEffect::Hold | LinkEffect::HalfOpen { room: 0 } => held = held.max(window.until - sent),
                LinkEffect::HalfOpen { room } => {
                    *room -= 1;
                    return Delivery { copies: Vec::new(), ..delivery };
                }
            }
        }
        delivery.arrives = Some(delay + held);
        delivery
    }
}
