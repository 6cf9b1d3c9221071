//! Follows the clients' operations: counts those that meet a fault, and lets faults keep pace with them.
//!
//! Clients spend their requests by one clock, and faults come by another. A slot with `operations` bridges them: its next
//! occurrence comes early once the clients have begun that many operations. Until a client records an operation, each
//! message of a client counts as one, so that programs that record none get the same. Without clients, each fact does.

use crate::draw::{Identity, Purpose, within};
use crate::event::Event;
use crate::fault::{FaultKind, FaultVariant};
use crate::work::is_success;
use crate::world::World;
use contract::history::{COMPLETE, INVOKE, Outcome};
use contract::plan::RoleKind;
use contract::program::{QUIET, WORKING};
use contract::{Fact, NodeId, ProcessId};

/// A hastened occurrence begins within `2^n` nanoseconds of its operation, with `n` between these: 65 µs to 67 ms.
const DELAY_OCTAVES: (u64, u64) = (16, 26);

impl World {
    /// The operations that were open at some moment at which a fault or an operator's action was active.
    pub fn operations_under_faults(&self) -> u64 {
        self.work.under_faults
    }

    /// Skips the faults that break something for good until an operation of one of `clients` has succeeded, or of any
    /// client if there are none. Call it before the first event.
    pub fn protect_bootstrap(&mut self, clients: Vec<NodeId>) {
        self.work.bootstrap_clients = clients;
        self.work.is_bootstrapping = true;
    }

    /// After [`World::protect_bootstrap`]: whether no such operation has succeeded yet.
    pub fn is_bootstrapping(&self) -> bool {
        self.work.is_bootstrapping
    }

    /// Looks at a fact that `process` makes at the time `at`.
    pub(crate) fn follow_work(&mut self, process: ProcessId, fact: &Fact, at: u64) {
        if let Some(servers) = &mut self.servers {
            servers.follow_fact(process, fact);
            self.follow_start(self.topology.node_of(process), &fact.kind, at.max(self.now));
        }
        if self.work.held_faults.is_some() && is_success(fact) {
            self.release_faults(process, at.max(self.now));
        }
        if fact.kind == INVOKE {
            self.work.counts_messages = false;
            if self.faults.active().any(|victims| !victims.is_empty()) {
                self.work.under_faults += 1;
            } else if self.faults.is_active() {
                self.work.undisturbed.extend(fact.number("id"));
            }
            // Otherwise each crash that cuts a step off would bring on the next one.
            if !self.is_resumed(process, fact.number("id")) {
                self.keep_pace(at.max(self.now), fact.number("id"));
            }
            self.follow_own_step(process);
        } else if fact.kind == WORKING {
            self.keep_pace(at.max(self.now), None);
            self.follow_own_step(process);
        } else if fact.kind == QUIET {
            let lasts = fact.number("seconds").unwrap_or(0).saturating_mul(1_000_000_000);
            self.queue.push(at.max(self.now), Event::QuietTime(lasts));
        } else if fact.kind == COMPLETE {
            if let Some(id) = fact.number("id") {
                self.work.undisturbed.remove(&id);
            }
            self.follow_own_acknowledgement(process, at);
            if self.work.is_bootstrapping && fact.text("outcome") == Some(Outcome::Ok.word()) {
                self.work.succeed(self.plan.processes[process.0 as usize].node);
            }
        } else if self.work.counts_messages && !fact.kind.starts_with("system.") && !self.has_clients() {
            self.keep_pace(at.max(self.now), None);
        }
    }

    /// Holds a fault back if the system has yet to serve, and returns whether it did.
    pub(super) fn hold_fault(&mut self, slot: usize) -> bool {
        // The system may need an action of the operator, or a node that joins, before it can serve.
        let can_wait = self.slots[slot].fault().is_some_and(|fault| fault.kind != FaultKind::NodeJoin)
            && !self.is_variant(slot, FaultVariant::LateStart);
        let Some(held) = self.work.held_faults.as_mut().filter(|_| can_wait) else { return false };
        held.push(slot);
        true
    }

    /// The held faults count their times anew, because they would otherwise all begin together in every seed.
    #[cold]
    fn release_faults(&mut self, client: ProcessId, at: u64) {
        self.work.succeed(self.topology.node_of(client));
        if let Some(points) = &mut self.work.points {
            points.rests_until = at;
        }
        for slot in self.work.held_faults.take_if(|_| !self.work.is_bootstrapping).unwrap_or_default() {
            self.schedule_occurrence(slot, at.saturating_add(self.first_due(slot)));
        }
    }

    fn has_clients(&self) -> bool {
        self.plan.nodes.iter().any(|node| node.kind == RoleKind::Workload)
    }

    /// Counts a message that `node` sends at the time `at` as an operation, if the node is a client.
    #[cold]
    pub(crate) fn follow_message(&mut self, node: NodeId, at: u64) {
        if self.plan.nodes[node.0 as usize].kind == RoleKind::Workload {
            self.keep_pace(at, None);
        }
    }

    /// Counts an operation for every slot, and hastens the occurrences that have waited for enough of them.
    fn keep_pace(&mut self, at: u64, id: Option<u64>) {
        if let Some(points) = &mut self.work.points {
            points.steps.begin(id);
        }
        if !self.faults.is_active() || self.work.held_faults.is_some() {
            return;
        }
        for slot in 0..self.slots.len() {
            if !self.faults.count_operation(slot, at) {
                continue;
            }
            let bits = self.pace_bits(slot, Purpose::Haste);
            let (least, most) = DELAY_OCTAVES;
            let due = at + within(bits, 1, 1 << (least + bits % (most - least + 1)));
            if due < self.faults.due(slot) {
                self.schedule_occurrence(slot, due);
            }
        }
    }

    /// Whether a node that takes steps itself begins the same one again.
    fn is_resumed(&mut self, process: ProcessId, id: Option<u64>) -> bool {
        let own = id.filter(|_| !self.work.bookmarks.latest(process).is_empty());
        own.is_some_and(|id| self.work.own_steps.insert(process, id) == Some(id))
    }

    /// Draws how many operations the slot's next occurrence waits for after `from`, if it keeps pace with them.
    pub(crate) fn await_operations(&mut self, slot: usize, from: u64) {
        let Some(operations) = self.slots[slot].fault().and_then(|fault| fault.operations.clone()) else { return };
        let count = within(self.pace_bits(slot, Purpose::Pace), *operations.start(), *operations.end());
        self.faults.await_operations(slot, count, from);
    }

    fn pace_bits(&self, slot: usize, purpose: Purpose) -> u64 {
        let occurrence = (u64::from(self.fault_key(slot)) << 32) | u64::from(self.faults.occurrence(slot));
        self.draw.bits(Identity(occurrence), purpose)
    }

    /// After [`World::protect_bootstrap`]: lets all faults wait for the end of the bootstrap.
    pub fn hold_faults(&mut self) {
        self.work.held_faults = Some(Vec::new());
    }
}
