//! Fault kinds, and how a run requests them.

mod catalogue;
mod variant;

pub use catalogue::FaultKind;
pub use variant::FaultVariant;

use crate::span::Span;
use catalogue::Entry;
use contract::NodeId;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The part of a system that a fault affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Family {
    /// Processes and machines.
    Process,
    /// Disks and file systems.
    Storage,
    /// Links and messages.
    Network,
    /// Clocks.
    Clock,
}

/// Which nodes one occurrence affects. All of them get the same random draws.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Scope {
    /// The drawn target.
    #[default]
    Node,
    /// Every target in the drawn target's zone.
    Zone,
    /// Every target.
    All,
}

/// A request for one fault. Each occurrence draws from its own random stream.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultSpec {
    /// The kind of fault.
    pub kind: FaultKind,
    /// The possible targets. Each occurrence draws one.
    pub targets: Vec<NodeId>,
    /// Whether an occurrence also affects other targets.
    pub scope: Scope,
    /// The other ends of a link fault; empty means all other nodes.
    pub peers: Vec<NodeId>,
    /// Time from the start of the run, or the end of the previous occurrence, to the next.
    pub every: Span,
    /// If set, a fault that is due waits for the next mark of this kind by a target and begins
    /// right after it. `every` then counts from the start of the previous occurrence, so that the
    /// fault can occur again during the restart after a crash.
    pub after: Option<Arc<str>>,
    /// How long an occurrence lasts.
    pub lasts: Span,
    /// Probability per message or disk operation inside an occurrence, in parts per million.
    pub chance_ppm: u32,
    /// The size of the effect, if it has one (delays, offsets).
    pub amount: Span,
    /// At most this many occurrences.
    pub limit: u32,
    /// Keys the random draws of this slot instead of its index, so that they stay the same when a
    /// scenario drops other faults.
    pub key: Option<u32>,
    /// If set, only these occurrences happen, counted from 1; the others are skipped.
    pub occurrences: Option<Arc<BTreeSet<u32>>>,
    /// If set, only messages with these identities are affected.
    pub messages: Option<Arc<BTreeSet<u64>>>,
}

/// How often a fault of one kind occurred, and how often it had an effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FaultCount {
    /// Occurrences begun.
    pub asked: u64,
    /// Effects on some process or message.
    pub fired: u64,
}

impl FaultKind {
    /// The name in scenario files.
    pub fn name(self) -> &'static str {
        self.entry().name
    }

    /// A one-line description.
    pub fn about(self) -> &'static str {
        self.entry().about
    }

    /// The part of a system that it affects.
    pub fn family(self) -> Family {
        self.entry().family
    }

    /// Whether it destroys durable data, so that only another replica can repair it. The
    /// scenario's budget limits how many nodes of a role may suffer such faults.
    pub fn damages(self) -> bool {
        self.entry().damages
    }

    /// All kinds but those that change which machines there are, and so suit only a system with machines to spare.
    pub fn on_fixed_machines() -> impl Iterator<Item = FaultKind> {
        Self::ALL.into_iter().filter(|kind| !matches!(kind, FaultKind::NodeJoin | FaultKind::NodeLeave))
    }

    /// The kind with that name.
    pub fn from_name(name: &str) -> Option<FaultKind> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// A spec with this kind's usual strength, for the runner to adjust.
    pub fn usual(self, targets: Vec<NodeId>) -> FaultSpec {
        let &Entry { every, lasts, chance_ppm, amount, .. } = self.entry();
        FaultSpec {
            kind: self,
            targets,
            scope: Scope::Node,
            peers: Vec::new(),
            every,
            after: None,
            lasts,
            chance_ppm,
            amount,
            limit: u32::MAX,
            key: None,
            occurrences: None,
            messages: None,
        }
    }
}

impl Scope {
    /// Every scope, with its name in scenario files.
    pub const ALL: [(&'static str, Scope); 3] = [("node", Scope::Node), ("zone", Scope::Zone), ("all", Scope::All)];
}
