//! Fault kinds, and how a run requests them.

mod catalogue;
mod spec;
mod variant;

pub use catalogue::FaultKind;
pub use spec::{Fault, FaultSpec, SlotKind};
pub use variant::FaultVariant;

use catalogue::Entry;
use contract::NodeId;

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

    /// Whether it stops a node, cuts it off or takes its disk away for as long as it lasts.
    pub fn is_outage(self) -> bool {
        use FaultKind as F;
        matches!(self, F::ProcessCrash | F::PowerLoss | F::Pause | F::Zombie | F::DiskFull | F::OutsideError)
            || self.is_partition()
    }

    /// Whether it kills processes, which then start again.
    pub fn is_crash(self) -> bool {
        matches!(self, FaultKind::ProcessCrash | FaultKind::PowerLoss)
    }

    /// Whether it cuts links.
    pub fn is_partition(self) -> bool {
        matches!(self, FaultKind::Partition | FaultKind::OneWayPartition | FaultKind::PartialPartition)
    }

    /// All kinds but those that need machines to spare, or an outside service.
    pub fn on_fixed_machines() -> impl Iterator<Item = FaultKind> {
        use FaultKind as F;
        Self::ALL.into_iter().filter(|kind| !matches!(kind, F::NodeJoin | F::NodeLeave | F::OutsideError))
    }

    /// The kind with that name.
    pub fn from_name(name: &str) -> Option<FaultKind> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// This kind with its usual strength. Set the fields that differ.
    pub fn usual_fault(self) -> Fault {
        let &Entry { chance_ppm, amount, .. } = self.entry();
        Fault {
            kind: self,
            variant: None,
            after: None,
            operations: None,
            before: None,
            at_points: false,
            is_long: false,
            peers: Vec::new(),
            chance_ppm,
            amount,
            messages: None,
        }
    }

    /// A spec with this kind's usual schedule and strength.
    pub fn usual(self, targets: Vec<NodeId>) -> FaultSpec {
        let &Entry { every, lasts, .. } = self.entry();
        let kind = SlotKind::Fault(self.usual_fault());
        FaultSpec { kind, key: None, targets, scope: Scope::Node, every, lasts, limit: u32::MAX, occurrences: None }
    }
}

impl Scope {
    /// Every scope, with its name in scenario files.
    pub const ALL: [(&'static str, Scope); 3] = [("node", Scope::Node), ("zone", Scope::Zone), ("all", Scope::All)];
}
