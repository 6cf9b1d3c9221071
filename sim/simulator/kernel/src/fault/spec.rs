//! The faults and the operator's actions of a run, each with its schedule.

use crate::effect::NextEffect;
use crate::fault::{FaultKind, FaultVariant, Scope};
use crate::span::Span;
use contract::NodeId;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// A fault or an action, with its schedule. Its index among those of a run is its *slot*, which identifies it in the
/// trace. Each occurrence draws from its own random stream.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultSpec {
    /// What an occurrence does.
    pub kind: SlotKind,
    /// Keys its random draws in place of its slot, so that they stay the same when a scenario drops other faults.
    pub key: Option<u32>,
    /// The possible targets. Each occurrence draws one.
    pub targets: Vec<NodeId>,
    /// Whether an occurrence also affects other targets.
    pub scope: Scope,
    /// Time from the start of the run, or the end of the previous occurrence, to the next.
    pub every: Span,
    /// How long an occurrence lasts.
    pub lasts: Span,
    /// The most occurrences in a run.
    pub limit: u32,
    /// If set, only these occurrences happen, counted from 1; the others are skipped.
    pub occurrences: Option<Arc<BTreeSet<u32>>>,
}

/// What the occurrences of a slot do.
#[derive(Clone, Debug, PartialEq)]
pub enum SlotKind {
    /// The kernel injects each occurrence.
    Fault(Fault),
    /// The kernel hands each occurrence to the operator.
    Action {
        /// The name of the action in scenario files.
        name: Arc<str>,
    },
}

/// What the kernel injects, and how strongly.
#[derive(Clone, Debug, PartialEq)]
pub struct Fault {
    /// The kind of fault.
    pub kind: FaultKind,
    /// The variant of that kind, if it is one.
    pub variant: Option<FaultVariant>,
    /// If set, a fault that is due waits for the next fact of this kind by a target and begins right after it.
    /// [`FaultSpec::every`] then counts from the start of the previous occurrence, so that the fault can occur again
    /// during the restart after a crash.
    pub after: Option<Arc<str>>,
    /// An occurrence comes early once the clients have begun this many operations since the previous one ended.
    pub operations: Option<RangeInclusive<u64>>,
    /// The effect that a crash waits for. Otherwise each occurrence draws that.
    pub before: Option<NextEffect>,
    /// Whether it has no schedule, and comes at the distinct points at which its victim works on a client's step.
    /// The number of an occurrence then names its point and its step.
    pub at_points: bool,
    /// Whether it has no schedule, and the driver [begins](crate::World::begin_long) each occurrence. These take turns
    /// among the targets, and all octaves of [`FaultSpec::lasts`] are equally likely.
    pub is_long: bool,
    /// The other ends of a link fault; empty means all other nodes.
    pub peers: Vec<NodeId>,
    /// Probability per message or disk operation inside an occurrence, in parts per million.
    pub chance_ppm: u32,
    /// The size of the effect, if it has one (delays, offsets).
    pub amount: Span,
    /// If set, only messages with these identities are affected.
    pub messages: Option<Arc<BTreeSet<u64>>>,
}

impl FaultSpec {
    /// The key of its random draws when it is in this slot.
    pub fn key_in(&self, slot: usize) -> u32 {
        self.key.unwrap_or(slot as u32)
    }

    /// The name of its action or of its variant, if it has one.
    pub fn detail(&self) -> Option<&str> {
        self.fault().map_or(Some(self.name()), |fault| fault.variant.map(FaultVariant::name))
    }

    /// Like [`FaultSpec::fault`], for changing it.
    pub fn fault_mut(&mut self) -> Option<&mut Fault> {
        match &mut self.kind {
            SlotKind::Fault(fault) => Some(fault),
            SlotKind::Action { .. } => None,
        }
    }

    /// The name of its action or of its kind.
    pub fn name(&self) -> &str {
        match &self.kind {
            SlotKind::Fault(fault) => fault.kind.name(),
            SlotKind::Action { name } => name,
        }
    }

    /// The fault; `None` for an action.
    pub fn fault(&self) -> Option<&Fault> {
        match &self.kind {
            SlotKind::Fault(fault) => Some(fault),
            SlotKind::Action { .. } => None,
        }
    }

    /// Whether it is a fault of this kind.
    pub fn injects(&self, kind: FaultKind) -> bool {
        self.fault().is_some_and(|fault| fault.kind == kind)
    }

    /// See [`Fault::at_points`].
    pub fn aims_at_points(&self) -> bool {
        self.fault().is_some_and(|fault| fault.at_points)
    }

    /// See [`Fault::is_long`].
    pub fn is_long(&self) -> bool {
        self.fault().is_some_and(|fault| fault.is_long)
    }

    /// Whether it occurs once, at a fixed time, as a fault with `at` does.
    pub(crate) fn is_timed(&self) -> bool {
        self.limit == 1 && self.every.least == self.every.most
    }

    /// The kind of fact that each occurrence waits for.
    pub fn awaited_fact(&self) -> Option<&str> {
        self.fault()?.after.as_deref()
    }

    /// Whether an occurrence breaks something that healing does not repair.
    pub fn is_permanent(&self) -> bool {
        self.fault().is_some_and(|fault| fault.kind.damages() || fault.kind == FaultKind::ProcessLoss)
    }

    /// Whether this occurrence is left out.
    pub fn skips(&self, occurrence: u32) -> bool {
        self.occurrences.as_ref().is_some_and(|only| !only.contains(&occurrence))
    }
}
