//! Slots: the faults and the operator's actions of a run, each with its schedule.
//!
//! A slot's index identifies it in the trace. [`crate::compat`] makes slots of the public `FaultSpec`, which also
//! documents the fields.

use crate::fault::{FaultKind, FaultVariant, Scope};
use crate::span::Span;
use contract::NodeId;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

#[derive(Clone, Debug)]
pub(crate) struct Slot {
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
pub(crate) enum SlotKind {
    /// The kernel injects each occurrence.
    Fault(Fault),
    /// The kernel hands each occurrence to the operator.
    Action { name: Arc<str> },
}

#[derive(Clone, Debug)]
pub(crate) struct Fault {
    pub kind: FaultKind,
    pub variant: Option<FaultVariant>,
    /// The kind of mark that each occurrence waits for.
    pub after: Option<Arc<str>>,
    /// An occurrence comes early once the clients have begun so many operations since the previous one ended.
    pub operations: Option<RangeInclusive<u64>>,
    pub peers: Vec<NodeId>,
    pub chance_ppm: u32,
    pub amount: Span,
    pub messages: Option<Arc<BTreeSet<u64>>>,
}

impl Slot {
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
