//! Finds the fault behind an error that a program has met.

use crate::fault::{Family, FaultKind, FaultSpec, FaultVariant};
use crate::impacts::Impact;
use crate::world::World;
use contract::ProcessId;
use contract::machine::{Claim, FaultId, Symptom};
use std::collections::BTreeSet;

impl World {
    /// A fault that can have caused what `process` has met since the true time `since`.
    pub(crate) fn fault_behind(&self, process: ProcessId, symptom: Symptom, since: u64) -> Option<FaultId> {
        let find = |victim, is_cause: fn(Impact, &FaultSpec) -> bool| self.latest(process, victim, since, is_cause);
        match symptom {
            Symptom::DiskError(victim) => find(victim, |impact, _| impact == Impact::DiskError),
            Symptom::HungDisk => find(process, |impact, _| impact == Impact::HungCall),
            Symptom::FailedLookup => find(process, |impact, _| impact == Impact::FailedLookup),
            Symptom::Pause => find(process, |impact, spec| impact == Impact::Occurrence && pauses(spec)),
            Symptom::Exit(peer) => find(peer, ends_processes),
            Symptom::Outage(peer) => find(peer, impairs_service)
                .or_else(|| find(process, |impact, spec| impact == Impact::Occurrence && delays_messages(spec)))
                .or_else(|| self.called_by(peer).into_iter().find_map(|it| find(it, impairs_service))),
        }
    }

    /// The latest cause on the node of `victim` that has lasted until `since` or later.
    fn latest(
        &self,
        asker: ProcessId,
        victim: ProcessId,
        since: u64,
        is_cause: fn(Impact, &FaultSpec) -> bool,
    ) -> Option<FaultId> {
        let node = self.topology.find(victim)?;
        let id = |slot: usize| FaultId { slot: slot as u32, victim: node };
        if self.nodes[node].absent {
            let holds_back = |spec: &FaultSpec| spec.injects(FaultKind::NodeJoin) && spec.targets.contains(&node);
            return self.slots.iter().position(|spec| holds_back(spec) && is_cause(Impact::Occurrence, spec)).map(id);
        }
        // The asker's cell is out of its slot while its handler runs.
        let state = &self.processes[victim];
        let was_down = victim != asker && !state.is_up() || state.started >= since;
        let causes = self.faults.impacts.on(node).filter(|&(impact, slot, until)| {
            let spec = &self.slots[slot];
            let lasts = match impact {
                Impact::Exit => was_down,
                Impact::Occurrence => spec.is_permanent(),
                _ => false,
            };
            (until >= since || lasts) && is_cause(impact, spec)
        });
        // What has certainly happened is a better explanation than an occurrence that may have had no effect.
        causes.max_by_key(|&(impact, _, until)| (impact != Impact::Occurrence, until)).map(|(_, slot, _)| id(slot))
    }

    /// The nodes that `peer` has connected to, those that they have connected to, and so on.
    fn called_by(&self, peer: ProcessId) -> BTreeSet<ProcessId> {
        let (mut called, mut unvisited) = (BTreeSet::new(), vec![peer]);
        while let Some(caller) = unvisited.pop() {
            for (claim, claimants) in &self.work.claims {
                if let Claim::CallerOf(callee) = *claim
                    && claimants.contains(&caller)
                    && called.insert(callee)
                {
                    unvisited.push(callee);
                }
            }
        }
        called
    }
}

fn pauses(spec: &FaultSpec) -> bool {
    spec.injects(FaultKind::Pause) || spec.injects(FaultKind::Zombie)
}

/// An operator's action is no fault of the catalogue, and may stop its nodes.
fn ends_processes(impact: Impact, spec: &FaultSpec) -> bool {
    use FaultKind::{NodeLeave, ProcessLoss, VersionSkew};
    match impact {
        // A process may well exit on such an error.
        Impact::Exit | Impact::DiskError => true,
        Impact::Occurrence => spec.fault().is_none_or(|it| matches!(it.kind, NodeLeave | ProcessLoss | VersionSkew)),
        Impact::HungCall | Impact::FailedLookup | Impact::FailedRequest => false,
    }
}

fn delays_messages(spec: &FaultSpec) -> bool {
    spec.fault().is_some_and(|fault| match fault.kind {
        _ if fault.variant == Some(FaultVariant::DnsFailure) => false,
        FaultKind::Duplication | FaultKind::LateReplay => false,
        kind => kind.family() == Family::Network || kind == FaultKind::SlowMachine || pauses(spec),
    })
}

fn impairs_service(impact: Impact, spec: &FaultSpec) -> bool {
    impact != Impact::Occurrence
        || ends_processes(impact, spec)
        || delays_messages(spec)
        || spec.is_permanent()
        || spec.injects(FaultKind::SlowDisk)
        || spec.injects(FaultKind::NodeJoin)
}
