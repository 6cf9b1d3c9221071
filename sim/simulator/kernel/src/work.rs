//! The state of the clients' work. `inject/pace.rs` drives it.

use crate::bookmarks::Bookmarks;
use crate::effect::Cut;
use crate::outages::Outages;
use crate::points::Points;
use contract::history::{COMPLETE, Outcome};
use contract::machine::Claim;
use contract::{Fact, NodeId, ProcessId};
use std::collections::{BTreeMap, BTreeSet};

/// What the clients have done so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Work {
    /// The pauses that have begun in the middle of a program's handler.
    pub interruptions: Vec<crate::Interruption>,
    /// The open operations that no fault has met yet.
    pub undisturbed: BTreeSet<u64>,
    pub under_faults: u64,
    /// Whether faults that break something for good are skipped, until an operation succeeds.
    pub is_bootstrapping: bool,
    /// The clients whose success ends the bootstrap; all if empty.
    pub bootstrap_clients: Vec<NodeId>,
    /// The slots that became due during the bootstrap, if all faults wait for its end.
    pub held_faults: Option<Vec<usize>>,
    /// Whether the clients' messages stand in for their operations.
    pub counts_messages: bool,
    pub is_healed: bool,
    /// Whether nearly all crashes wait for their victim to be at work, and storage faults prefer nodes that write.
    pub aims_faults: bool,
    /// `None` unless the faults are rationed.
    pub spent_rations: Option<BTreeSet<Ration>>,
    /// The effect that each crash has cut off, by the slot and the key of its decision.
    pub cuts: BTreeMap<(u32, u64), Cut>,
    /// `None` unless a fault aims at crash points.
    pub points: Option<Box<Points>>,
    pub outages: Outages,
    pub bookmarks: Bookmarks,
    /// The latest step of each node that has a bookmark.
    pub own_steps: std::collections::BTreeMap<contract::ProcessId, u64>,
    pub claims: BTreeMap<Claim, Vec<ProcessId>>,
}

/// What may happen once while the faults are rationed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Ration {
    Crash(NodeId),
    /// An occurrence in this slot.
    Other(usize),
}

/// Whether a fact shows that the system has served a request.
pub fn is_success(fact: &Fact) -> bool {
    matches!(&*fact.kind, "log.acked" | "delivery.acked")
        || fact.kind == COMPLETE && fact.text("outcome") == Some(Outcome::Ok.word())
}

impl Work {
    /// Takes note of a successful operation of the client `node`.
    pub fn succeed(&mut self, node: NodeId) {
        if self.bootstrap_clients.is_empty() || self.bootstrap_clients.contains(&node) {
            self.is_bootstrapping = false;
        }
    }

    /// Counts the operations that are open when a fault begins.
    pub fn disturb(&mut self) {
        self.under_faults += self.undisturbed.len() as u64;
        self.undisturbed.clear();
    }
}
