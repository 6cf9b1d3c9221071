//! A `[[fault]]` or an `[[operator]]`. Both have a schedule and targets, so the same code draws, shrinks and explains them.

use crate::file::parse_fault::strengths;
use crate::file::procedure::Procedure;
use crate::file::settings::FaultOptions;
use crate::file::slot::{ActionSpec, Setting};
use crate::file::value::Count;
use crate::units::Bounds;
use contract::NodeId;
use kernel::{FaultKind, FaultSpec, FaultVariant, Scope, SlotKind, Span};
use std::collections::BTreeSet;

/// A fault or an action. If a field is `None`, the kind's default applies or each seed draws a value.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultEntry {
    pub(crate) kind: EntryKind,
    /// The nodes that it may affect.
    pub targets: Vec<NodeId>,
    /// How many targets one occurrence affects.
    pub scope: Scope,
    /// The optional keys of a `[[fault]]`. An action has its own.
    pub options: FaultOptions,
    /// Time from one occurrence to the next.
    pub every: Option<Span>,
    /// How long an occurrence lasts.
    pub lasts: Option<Span>,
    /// The probability of an effect, in parts per million.
    pub chance_ppm: Option<u32>,
    /// The size of the effect.
    pub amount: Option<Span>,
    /// Maximum number of occurrences.
    pub limit: Option<u32>,
    /// Whether it is written with `at`. The swarm never leaves out such a fault.
    pub scripted: bool,
    /// Whether the file leaves it out, and has it because of an outside service.
    pub is_implied: bool,
    /// The key of its random draws, if that is not its slot.
    pub key: Option<u32>,
    /// If set, only these occurrences happen.
    pub occurrences: Option<BTreeSet<u32>>,
    /// If set, only messages with these identities are affected.
    pub messages: Option<BTreeSet<u64>>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum EntryKind {
    Fault {
        kind: FaultKind,
        variant: Option<FaultVariant>,
        /// The kind of fact that each occurrence waits for.
        after: Option<String>,
        /// The other ends of its links; empty for all other nodes.
        peers: Vec<NodeId>,
    },
    Action(ActionSpec),
}

impl FaultEntry {
    pub(crate) fn new(kind: FaultKind, targets: Vec<NodeId>) -> FaultEntry {
        FaultEntry::of(EntryKind::Fault { kind, variant: None, after: None, peers: Vec::new() }, targets)
    }

    pub(crate) fn of(kind: EntryKind, targets: Vec<NodeId>) -> FaultEntry {
        FaultEntry {
            kind,
            targets,
            scope: Scope::Node,
            options: FaultOptions::default(),
            every: None,
            lasts: None,
            chance_ppm: None,
            amount: None,
            limit: None,
            scripted: false,
            is_implied: false,
            key: None,
            occurrences: None,
            messages: None,
        }
    }

    /// The kind of fault; `None` for an action.
    pub fn fault_kind(&self) -> Option<FaultKind> {
        if let EntryKind::Fault { kind, .. } = self.kind { Some(kind) } else { None }
    }

    /// Whether it is a fault whose kind passes the test.
    pub fn is(&self, test: impl FnOnce(FaultKind) -> bool) -> bool {
        self.fault_kind().is_some_and(test)
    }

    /// The variant of its kind, if it is one.
    pub fn variant(&self) -> Option<FaultVariant> {
        if let EntryKind::Fault { variant, .. } = self.kind { variant } else { None }
    }

    /// The operator's action; `None` for a fault.
    pub fn action(&self) -> Option<&ActionSpec> {
        if let EntryKind::Action(action) = &self.kind { Some(action) } else { None }
    }

    /// Like [`FaultEntry::action`], for changing it.
    pub fn action_mut(&mut self) -> Option<&mut ActionSpec> {
        if let EntryKind::Action(action) = &mut self.kind { Some(action) } else { None }
    }

    /// The procedure, if this is an action.
    pub fn procedure(&self) -> Option<Procedure> {
        self.action().map(|action| action.procedure)
    }

    /// The knobs that its action may change.
    pub fn settings(&self) -> &[Setting] {
        self.action().map_or(&[], |action| &action.settings)
    }

    /// The name of its action or of its kind.
    pub fn name(&self) -> &'static str {
        match &self.kind {
            EntryKind::Fault { kind, .. } => kind.name(),
            EntryKind::Action(action) => action.procedure.name(),
        }
    }

    /// The kind of fact that it waits for.
    pub fn awaited(&self) -> Option<&str> {
        if let EntryKind::Fault { after, .. } = &self.kind { after.as_deref() } else { None }
    }

    /// Lets a fault wait for this kind of fact, or for none. An action never waits for a fact.
    pub(crate) fn set_awaited(&mut self, fact: Option<&str>) {
        if let EntryKind::Fault { after, .. } = &mut self.kind {
            *after = fact.map(str::to_owned);
            self.options.points.take_if(|_| fact.is_some());
            self.options.long.take_if(|_| fact.is_some());
        }
    }

    /// The nodes that it names besides its targets: the peers of a fault, or the checks of an action.
    pub fn others(&self) -> &[NodeId] {
        match &self.kind {
            EntryKind::Fault { peers, .. } => peers,
            EntryKind::Action(action) => &action.checks,
        }
    }

    /// Gives all its nodes their new IDs, and drops those that have none.
    pub fn renumber(&mut self, new_id: impl Fn(&NodeId) -> Option<NodeId>) {
        let renumbered = |nodes: &[NodeId]| nodes.iter().filter_map(&new_id).collect();
        self.targets = renumbered(&self.targets);
        match &mut self.kind {
            EntryKind::Action(action) => action.checks = renumbered(&action.checks),
            EntryKind::Fault { peers, .. } => {
                *peers = renumbered(peers);
                // As in the parser, a target whose only peer is itself has no link.
                self.targets.retain(|target| *peers != [*target]);
            }
        }
    }

    /// Whether it is an upgrade for which the seed chooses between a rollback and the variant `stays`.
    pub(crate) fn may_stay(&self) -> bool {
        self.is(|kind| kind == FaultKind::VersionSkew) && self.variant().is_none() && !self.scripted
    }

    /// Whether it is a crash for which a seed may choose the variant `child`.
    pub(crate) fn may_kill_child(&self) -> bool {
        let is_plain = self.variant().is_none() && self.scope == Scope::Node && self.options.before.is_none();
        self.is(|kind| kind == FaultKind::ProcessCrash) && is_plain && !self.scripted && self.lasts.is_none()
    }

    /// Whether it hits one node, at times that the file leaves open.
    fn is_untimed(&self) -> bool {
        let FaultOptions { operations, before, .. } = &self.options;
        let has_time = self.every.is_some() || self.awaited().is_some() || operations.is_some() || before.is_some();
        self.scope == Scope::Node && !has_time
    }

    /// Whether it may have the key `points`.
    pub(crate) fn can_aim_at_points(&self) -> bool {
        let is_sudden = self.is(|kind| kind.is_crash() || kind.is_partition() || kind == FaultKind::Pause);
        is_sudden && matches!(self.variant(), None | Some(FaultVariant::Child)) && self.is_untimed()
    }

    /// Whether it may have the key `long`.
    pub(crate) fn can_be_long(&self) -> bool {
        let is_outage = self.is(|kind| kind.is_outage() && kind != FaultKind::Zombie);
        is_outage
            && !matches!(self.variant(), Some(FaultVariant::Child | FaultVariant::LateStart))
            && self.is_untimed()
            && self.options.points != Some(true)
    }

    /// Whether the driver or the points decide when it comes, in every seed.
    pub fn has_no_schedule(&self) -> bool {
        self.options.points == Some(true) || self.options.long == Some(true)
    }

    /// Whether a seed can give it this variant.
    pub fn allows_variant(&self, variant: Option<FaultVariant>) -> bool {
        variant == self.variant()
            || (variant == Some(FaultVariant::Stays) && self.may_stay())
            || (variant == Some(FaultVariant::Child) && self.may_kill_child())
    }

    /// Whether `limit = 0` switches it off.
    pub fn is_disabled(&self) -> bool {
        self.limit == Some(0)
    }

    /// The same entry, switched off, and without its times, its strength and its fact.
    pub fn disabled(&self) -> FaultEntry {
        let mut bare = FaultEntry::of(self.kind.clone(), self.targets.clone());
        bare.set_awaited(None);
        bare.options = FaultOptions { points: None, long: None, ..self.options.clone() };
        FaultEntry { limit: Some(0), scope: self.scope, ..bare }
    }

    /// The same for the kernel, with the usual schedule and strength. An action has the schedule of a crash.
    pub fn usual_spec(&self) -> FaultSpec {
        let kind = self.fault_kind().unwrap_or(FaultKind::ProcessCrash);
        let mut slot = FaultSpec { key: self.key, ..kind.usual(self.targets.clone()) };
        match (&self.kind, slot.fault_mut()) {
            (EntryKind::Fault { variant, after, peers, .. }, Some(fault)) => {
                fault.variant = *variant;
                fault.after = after.as_deref().map(Into::into);
                fault.operations = self.options.operations.map(|Count(it)| it.least..=it.most);
                fault.before = self.options.before.map(|call| call.0);
                fault.peers.clone_from(peers);
            }
            _ => slot.kind = SlotKind::Action { name: self.name().into() },
        }
        slot
    }

    /// The same entry with the values that a seed drew for it.
    pub fn drawn(&self, slot: &FaultSpec) -> FaultEntry {
        let mut scheduled = FaultEntry {
            targets: slot.targets.clone(),
            every: (!slot.aims_at_points() && !slot.is_long()).then_some(slot.every),
            // A run may end a long fault early, unless its length is stated.
            lasts: if slot.is_long() { self.lasts } else { Some(slot.lasts) },
            limit: (slot.limit < u32::MAX).then_some(slot.limit),
            occurrences: slot.occurrences.as_deref().cloned(),
            ..self.clone()
        };
        let Some(fault) = slot.fault() else { return scheduled };
        scheduled.options.operations =
            fault.operations.as_ref().map(|range| Count(Bounds { least: *range.start(), most: *range.end() }));
        scheduled.options.points = fault.at_points.then_some(true);
        scheduled.options.long = fault.is_long.then_some(true);
        let takes = strengths(fault.kind);
        let after = fault.after.as_deref().map(str::to_owned);
        FaultEntry {
            kind: EntryKind::Fault { kind: fault.kind, variant: fault.variant, after, peers: fault.peers.clone() },
            chance_ppm: takes.contains(&"chance").then_some(fault.chance_ppm),
            amount: takes.contains(&"amount").then_some(fault.amount),
            messages: fault.messages.as_deref().cloned(),
            ..scheduled
        }
    }
}
