//! The state of all slots: their occurrences, effects and damage. [`crate::inject`] drives it.

use crate::draw::Identity;
use crate::fault::FaultCount;
use crate::impacts::{Impact, Impacts};
use contract::{NodeId, ProcessId};
use std::collections::BTreeSet;

/// A point at which a fault changed the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decision {
    /// When, in true virtual time.
    pub at: u64,
    /// The fault slot that decided.
    pub slot: u32,
    /// The node that was drawn as the target, or the sending node of a message.
    pub node: NodeId,
    /// For messages, the identity that keys the choice; for faults, the number of the occurrence.
    pub key: u64,
    /// Whether a fault affected a message; otherwise an occurrence began.
    pub message: bool,
}

/// The state of all fault slots of a world.
#[derive(Clone, Debug)]
pub(crate) struct FaultState {
    /// Whether faults can still occur. Healing ends them for good.
    is_active: bool,
    slots: Vec<SlotState>,
    /// How many slots wait for a fact.
    armed: u32,
    counts: Vec<FaultCount>,
    decisions: Vec<Decision>,
    /// Nodes on which durable data has been destroyed.
    damaged: BTreeSet<NodeId>,
    pub impacts: Impacts,
}

/// The state of one fault slot.
#[derive(Clone, Debug, Default)]
struct SlotState {
    /// The number of the latest occurrence.
    occurrence: u32,
    /// When the next one begins. An event for another time has been overtaken.
    due: u64,
    /// After how many more operations the next one is hastened; 0 if it is not.
    operations_left: u64,
    /// Operations count from the end of the previous occurrence, even a skipped one, so that later ones keep their times.
    counts_from: u64,
    /// The nodes that the current occurrence affects.
    active: Vec<NodeId>,
    /// Waits for a fact of a target: see [`crate::Fault::after`].
    armed: bool,
    /// The process whose fact it waited for, until the occurrence begins.
    pending_trigger: Option<ProcessId>,
    /// The process whose fact the current occurrence waited for.
    triggered_by: Option<ProcessId>,
    /// The child behind the latest such fact, as the generation of an alarm.
    child: Option<u32>,
}

impl FaultState {
    /// Creates `slots` slots, none of which has occurred yet.
    pub fn new(slots: usize) -> FaultState {
        FaultState {
            is_active: true,
            slots: vec![SlotState::default(); slots],
            armed: 0,
            counts: vec![FaultCount::default(); slots],
            decisions: Vec::new(),
            damaged: BTreeSet::new(),
            impacts: Impacts::default(),
        }
    }

    /// Adds a slot; returns its number.
    pub fn add_slot(&mut self) -> usize {
        self.slots.push(SlotState::default());
        self.counts.push(FaultCount::default());
        self.slots.len() - 1
    }

    /// Whether faults can still occur.
    pub fn is_active(&self) -> bool {
        self.is_active
    }

    /// Prevents further occurrences, and ends the active ones in the core. `in_core` has an entry for each node.
    pub fn heal(&mut self, now: u64, in_core: &[bool]) {
        self.is_active = false;
        for (slot, state) in self.slots.iter_mut().enumerate() {
            for node in state.active.extract_if(.., |node| in_core[node.0 as usize]) {
                self.impacts.record(slot, node, Impact::Occurrence, now);
            }
        }
    }

    /// Whether any slot waits for a fact.
    #[inline]
    pub fn awaits_facts(&self) -> bool {
        self.armed > 0
    }

    /// The number of the latest occurrence of a slot; 0 before the first.
    pub fn occurrence(&self, slot: usize) -> u32 {
        self.slots[slot].occurrence
    }

    /// When the next occurrence of a slot begins.
    pub fn due(&self, slot: usize) -> u64 {
        self.slots[slot].due
    }

    /// Sets when the next occurrence of a slot begins.
    pub fn set_due(&mut self, slot: usize, at: u64) {
        self.slots[slot].due = at;
    }

    /// Lets the next occurrence of a slot wait for at most `count` operations that begin at `from` or later.
    pub fn await_operations(&mut self, slot: usize, count: u64, from: u64) {
        self.slots[slot].counts_from = from;
        self.slots[slot].operations_left = count;
    }

    /// Counts an operation that begins at `at`. Returns whether it was the last one that the slot waited for.
    pub fn count_operation(&mut self, slot: usize, at: u64) -> bool {
        let state = &mut self.slots[slot];
        if state.operations_left == 0 || at < state.counts_from {
            return false;
        }
        state.operations_left -= 1;
        state.operations_left == 0
    }

    /// The process whose fact the current occurrence waited for.
    pub fn triggered_by(&self, slot: usize) -> Option<ProcessId> {
        self.slots[slot].triggered_by
    }

    /// The child in that process that has stated it, as the generation of an alarm.
    pub fn triggering_child(&self, slot: usize) -> Option<u32> {
        self.slots[slot].child.filter(|_| self.triggered_by(slot).is_some())
    }

    /// The nodes that the current occurrence of a slot affects.
    pub fn victims(&self, slot: usize) -> &[NodeId] {
        &self.slots[slot].active
    }

    /// The nodes on which each slot is active.
    pub fn active(&self) -> impl Iterator<Item = &[NodeId]> {
        self.slots.iter().map(|slot| &slot.active[..])
    }

    /// Counts an effect of a fault.
    #[inline]
    pub fn fired(&mut self, slot: usize) {
        self.counts[slot].fired += 1;
    }

    /// Counts an error that a fault has given to a disk call.
    #[cold]
    pub fn fired_on_disk(&mut self, at: u64, slot: usize, node: NodeId) {
        self.fired(slot);
        self.impacts.record(slot, node, Impact::DiskError, at);
    }

    /// Counts and logs a fault's effect on a message.
    pub fn fired_on_message(&mut self, now: u64, slot: usize, node: NodeId, message: Identity) {
        self.fired(slot);
        self.record_decision(now, slot, node, message);
    }

    /// Logs that a fault affects a message.
    pub fn record_decision(&mut self, now: u64, slot: usize, node: NodeId, message: Identity) {
        self.decisions.push(Decision { at: now, slot: slot as u32, node, key: message.0, message: true });
    }

    /// Every decision by which a fault changed the run so far.
    pub fn decisions(&self) -> &[Decision] {
        &self.decisions
    }

    /// For each slot, how often it occurred and how often it had an effect.
    pub fn counts(&self) -> &[FaultCount] {
        &self.counts
    }

    /// Records that durable data of a node was destroyed.
    pub fn record_damage(&mut self, node: NodeId) {
        self.damaged.insert(node);
    }

    /// The nodes on which durable data was destroyed.
    pub fn damaged(&self) -> &BTreeSet<NodeId> {
        &self.damaged
    }

    /// Begins the next occurrence of a slot and returns its number. If the slot `waits` for a
    /// fact that has not come yet, arms it instead.
    pub fn begin(&mut self, slot: usize, waits: bool) -> Option<u32> {
        let state = &mut self.slots[slot];
        state.due = u64::MAX;
        state.operations_left = 0;
        if waits && state.pending_trigger.is_none() {
            state.armed = true;
            self.armed += 1;
            return None;
        }
        state.occurrence += 1;
        state.triggered_by = state.pending_trigger.take();
        Some(state.occurrence)
    }

    /// Begins an occurrence of a slot that has no schedule.
    pub fn begin_numbered(&mut self, slot: usize, number: u32) {
        self.slots[slot].occurrence = number;
    }

    /// Records that the current occurrence of a slot affects `victims`; `target` is the one that was drawn.
    pub fn activate(&mut self, now: u64, slot: usize, target: NodeId, victims: &[NodeId]) {
        // An occurrence may begin before the previous one has ended.
        self.deactivate(now, slot);
        for victim in victims {
            self.impacts.record(slot, *victim, Impact::Occurrence, u64::MAX);
        }
        let state = &mut self.slots[slot];
        state.active = victims.to_vec();
        let key = u64::from(state.occurrence);
        self.counts[slot].asked += 1;
        self.decisions.push(Decision { at: now, slot: slot as u32, node: target, key, message: false });
    }

    /// Tells an armed slot that `process` made the fact it waited for; `false` if it was not armed.
    pub fn trigger(&mut self, slot: usize, process: ProcessId, child: Option<u32>) -> bool {
        let state = &mut self.slots[slot];
        if !state.armed {
            return false;
        }
        state.armed = false;
        (state.pending_trigger, state.child) = (Some(process), child);
        self.armed -= 1;
        true
    }

    /// Ends the current occurrence; returns the nodes that it affected.
    pub fn deactivate(&mut self, now: u64, slot: usize) -> Vec<NodeId> {
        for victim in &self.slots[slot].active {
            self.impacts.record(slot, *victim, Impact::Occurrence, now);
        }
        std::mem::take(&mut self.slots[slot].active)
    }
}
