//! Slots: the faults and the operator's actions of a run, each with its schedule.
//!
//! A slot's index identifies it in the trace. [`crate::compat`] makes slots of the public `FaultSpec`, which also
//! documents the fields.

#![allow(missing_docs, reason = "`FaultSpec` documents the fields")]

use crate::effect::NextEffect;
use crate::fault::{FaultKind, FaultVariant, Scope};
use crate::span::Span;
use contract::NodeId;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Slot {
    pub kind: SlotKind,
    /// Keys all random draws of the slot.
    pub key: u32,
    pub targets: Vec<NodeId>,
    pub scope: Scope,
    pub every: Span,
    pub lasts: Span,
    pub limit: u32,
    pub occurrences: Option<Arc<BTreeSet<u32>>>,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum SlotKind {
    /// The kernel injects each occurrence.
    Fault(Fault),
    /// The kernel hands each occurrence to the operator.
    Action { name: Arc<str> },
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Fault {
    pub kind: FaultKind,
    pub variant: Option<FaultVariant>,
    /// The kind of mark that each occurrence waits for.
    pub after: Option<Arc<str>>,
    /// An occurrence comes early once the clients have begun this many operations since the previous one ended.
    pub operations: Option<RangeInclusive<u64>>,
    /// The effect that a crash waits for. Otherwise each occurrence draws that.
    pub before: Option<NextEffect>,
    pub peers: Vec<NodeId>,
    pub chance_ppm: u32,
    pub amount: Span,
    pub messages: Option<Arc<BTreeSet<u64>>>,
}

impl Slot {
    /// A fault with the usual schedule and strength of its kind.
    pub fn usual(kind: FaultKind, targets: Vec<NodeId>, key: u32) -> Slot {
        kind.usual(targets).to_slot(key as usize)
    }

    /// The name of its action or of its variant, if it has one.
    pub fn detail(&self) -> Option<&str> {
        self.fault().map_or(Some(self.name()), |fault| fault.variant.map(FaultVariant::name))
    }

    pub fn fault_mut(&mut self) -> Option<&mut Fault> {
        match &mut self.kind {
            SlotKind::Fault(fault) => Some(fault),
            SlotKind::Action { .. } => None,
        }
    }

    pub fn name(&self) -> &str {
        match &self.kind {
            SlotKind::Fault(fault) => fault.kind.name(),
            SlotKind::Action { name } => name,
        }
    }

    pub fn fault(&self) -> Option<&Fault> {
        match &self.kind {
            SlotKind::Fault(fault) => Some(fault),
            SlotKind::Action { .. } => None,
        }
    }

    pub fn injects(&self, kind: FaultKind) -> bool {
        self.fault().is_some_and(|fault| fault.kind == kind)
    }

    /// Whether it occurs once, at a fixed time, as a fault with `at` does.
    pub(crate) fn is_timed(&self) -> bool {
        self.limit == 1 && self.every.least == self.every.most
    }

    pub fn awaited_mark(&self) -> Option<&str> {
        self.fault()?.after.as_deref()
    }

    /// Whether an occurrence breaks something that healing does not repair.
    pub fn is_permanent(&self) -> bool {
        self.fault().is_some_and(|fault| fault.kind.damages() || fault.kind == FaultKind::ProcessLoss)
    }

    pub fn skips(&self, occurrence: u32) -> bool {
        self.occurrences.as_ref().is_some_and(|only| !only.contains(&occurrence))
    }
}
