//! Decides when a crash, a power loss or a `SIGTERM` happens.
//!
//! Random times rarely fall between two effects of a handler, so half of the crashes wait for one of the victim's next
//! effects. Such a crash stays pending until it has happened: at that effect, at its deadline, or just before healing.
//! If the victim ends for another reason first, the crash hits its next incarnation. A rationed crash has no deadline, and
//! healing drops it.

use super::Occurrence;
use crate::effect::{Cut, NextEffect};
use crate::event::{DeferredCrash, Event};
use crate::fault::{Fault, FaultKind, FaultVariant, Scope};
use crate::impacts::Impact;
use crate::process::PendingCrash;
use crate::span::FOREVER;
use crate::world::World;
use contract::ProcessId;
use contract::machine::Notice;
use rand_core::Rng;

/// A deferred crash happens before one of this many next effects.
const DEFERRED_EFFECTS_MAX: u64 = 12;
/// The most nanoseconds for which a crash waits for an effect of a running process.
const DEFERRAL_MAX: u64 = 1_000_000_000;
/// The limit for a crash with a stated time is lower, so that it keeps its place in a script.
const TIMED_DEFERRAL_MAX: u64 = 100_000_000;

impl World {
    /// Crashes one of the target's processes, or the whole node, now or at one of the victim's next effects.
    pub(super) fn inject_crash(&mut self, fault: &Fault, occurrence: &mut Occurrence) {
        let Occurrence { slot, lasts, .. } = *occurrence;
        let Some(victim) = self.draw_victim(occurrence) else { return };
        // A fault on many nodes must hit them all in the same instant, and one that waited for a fact right after it.
        let may_defer = self.slots[slot].scope == Scope::Node && fault.after.is_none() && !self.is_sigterm(slot);
        let is_drawn = (0..if self.work.aims_faults { 3 } else { 1 }).any(|_| occurrence.coin());
        let is_deferred = is_drawn && may_defer || fault.before.is_some();
        let drawn_effects = (occurrence.rng.next_u64() % DEFERRED_EFFECTS_MAX) as u8;
        let crash = DeferredCrash {
            slot: slot as u32,
            effects_left: fault.before.map_or(drawn_effects, |effect| effect.skipped),
            kind: fault.before.map(|effect| effect.kind),
            passed: Default::default(),
            down_for: lasts,
            power: fault.kind == FaultKind::PowerLoss,
        };
        // A fault that occurs once gets no second chance, so it waits for a victim that is down.
        let awaits_restart =
            self.slots[slot].limit == 1 && self.faults.victims(slot).len() == 1 && !self.can_hit(victim, crash);
        if self.is_rationed(slot) && may_defer {
            self.defer_until_work(victim, crash);
        } else if is_deferred || awaits_restart {
            self.defer(victim, crash, self.deferral_max(fault, occurrence));
        } else {
            self.hit(slot, victim, lasts);
        }
    }

    /// Carries out a crash whose effect has come.
    pub(crate) fn run_deferred_crash(&mut self, victim: ProcessId, incarnation: u32, crash: DeferredCrash) {
        if !self.faults.is_active() || self.processes[victim].incarnation != incarnation {
            return;
        }
        let occurrence = self.decisions().iter().rfind(|it| it.slot == crash.slot).copied();
        if let Some((occurrence, kind)) = occurrence.zip(crash.kind) {
            let effect = NextEffect { kind, skipped: crash.passed[kind as usize] };
            self.work.cuts.insert((occurrence.slot, occurrence.key), Cut { due: occurrence.at, effect });
        }
        self.run_pending_crashes(victim, |pending| pending.crash.slot == crash.slot);
    }

    /// Carries out the victim's crashes whose deadline has come.
    #[cold]
    pub(crate) fn run_overdue_crashes(&mut self, victim: ProcessId) {
        let now = self.now;
        self.run_pending_crashes(victim, |pending| pending.deadline <= now);
    }

    /// Carries out every pending crash, because no fault may happen after healing.
    pub(crate) fn run_all_pending_crashes(&mut self) {
        for victim in (0..self.processes.len() as u32).map(ProcessId) {
            self.run_pending_crashes(victim, |pending| pending.deadline < FOREVER);
        }
        self.cancel_pending_crashes();
    }

    /// Drops the crashes that still wait for an effect, which healing would carry out.
    pub fn cancel_pending_crashes(&mut self) {
        for (process, lifecycle) in self.processes.iter_mut().zip(self.lifecycles.iter_mut()) {
            process.deferred_crash = None;
            lifecycle.pending_crashes.clear();
        }
    }

    /// Aims the pending crashes of a process at the incarnation that starts now.
    pub(crate) fn renew_pending_crashes(&mut self, victim: ProcessId) {
        for pending in self.lifecycles[victim].pending_crashes.iter_mut().filter(|it| it.deadline < FOREVER) {
            pending.deadline = self.now + pending.deferral_max;
            self.queue.push(pending.deadline, Event::CrashDeadline(victim));
        }
        self.count_effects_for_oldest_crash(victim);
    }

    fn draw_victim(&self, occurrence: &mut Occurrence) -> Option<ProcessId> {
        let on_node = self.topology.on(occurrence.target);
        let drawn = self.or_next(occurrence.pick(on_node)?, on_node, |process| !self.processes[process].lost);
        // If the fault waited for a fact, the process that made it is in the middle of what follows,
        // such as its recovery.
        Some(self.faults.triggered_by(occurrence.slot).filter(|process| on_node.contains(process)).unwrap_or(drawn))
    }

    fn deferral_max(&self, fault: &Fault, occurrence: &Occurrence) -> u64 {
        if self.slots[occurrence.slot].is_timed() {
            if fault.before.is_some() { DEFERRAL_MAX } else { TIMED_DEFERRAL_MAX }
        } else {
            // The victim must be back when the slot's next occurrence begins.
            DEFERRAL_MAX.min(occurrence.gap.saturating_sub(1))
        }
    }

    fn defer(&mut self, victim: ProcessId, crash: DeferredCrash, deferral_max: u64) {
        // Each slot has one pending crash for a victim, or a long outage would pile them up.
        let is_of_slot = |pending: &PendingCrash| pending.crash.slot == crash.slot;
        self.run_pending_crashes(victim, is_of_slot);
        let deadline = self.now + deferral_max;
        let all = &mut self.lifecycles[victim].pending_crashes;
        all.retain(|pending| !is_of_slot(pending));
        all.push(PendingCrash { crash, deferral_max, deadline });
        if all.len() == 1 {
            self.count_effects_for_oldest_crash(victim);
        }
        self.queue.push(deadline, Event::CrashDeadline(victim));
    }

    fn defer_until_work(&mut self, victim: ProcessId, crash: DeferredCrash) {
        self.lifecycles[victim].pending_crashes.push(PendingCrash { crash, deferral_max: FOREVER, deadline: FOREVER });
        self.count_effects_for_oldest_crash(victim);
    }

    /// A `SIGTERM` waits for its deadline instead, because it interrupts no handler.
    fn count_effects_for_oldest_crash(&mut self, victim: ProcessId) {
        let mut crashes = self.lifecycles[victim].pending_crashes.iter().map(|pending| pending.crash);
        if let Some(oldest) = crashes.find(|crash| !self.is_sigterm(crash.slot as usize)) {
            self.processes[victim].deferred_crash = Some(oldest);
        }
    }

    /// Carries out the selected crashes. Those that would have no effect now stay pending.
    fn run_pending_crashes(&mut self, victim: ProcessId, is_selected: impl Fn(&PendingCrash) -> bool) {
        for pending in std::mem::take(&mut self.lifecycles[victim].pending_crashes) {
            if is_selected(&pending) && self.can_hit(victim, pending.crash) {
                self.hit(pending.crash.slot as usize, victim, pending.crash.down_for);
            } else {
                self.lifecycles[victim].pending_crashes.push(pending);
            }
        }
    }

    fn can_hit(&self, victim: ProcessId, crash: DeferredCrash) -> bool {
        if crash.power {
            return self.is_powered(self.topology.node_of(victim));
        }
        let is_redundant = self.is_sigterm(crash.slot as usize) && self.lifecycles[victim].stop.is_some();
        self.processes[victim].is_up() && !is_redundant
    }

    /// Carries out a crash of this slot now.
    pub(super) fn hit(&mut self, slot: usize, victim: ProcessId, down_for: u64) {
        if self.is_variant(slot, FaultVariant::Child) && self.wants(victim, Notice::KillChild) {
            self.faults.fired(slot);
            self.faults.impacts.record(slot, self.topology.node_of(victim), Impact::Exit, self.now);
            return self.notify(victim, Notice::KillChild);
        }
        self.note_effect(slot, down_for);
        if self.slots[slot].injects(FaultKind::PowerLoss) {
            self.lose_power(slot, self.topology.node_of(victim), down_for);
        } else if self.is_sigterm(slot) {
            if self.is_variant(slot, FaultVariant::Recreate) && self.processes[victim].is_up() {
                self.recreate(self.topology.node_of(victim));
            }
            self.terminate(slot, victim, down_for);
        } else {
            self.kill(slot, victim, down_for);
        }
    }

    fn is_sigterm(&self, slot: usize) -> bool {
        self.is_variant(slot, FaultVariant::Sigterm) || self.is_variant(slot, FaultVariant::Recreate)
    }

    pub(super) fn is_variant(&self, slot: usize, variant: FaultVariant) -> bool {
        self.slots[slot].fault().is_some_and(|fault| fault.variant == Some(variant))
    }

    /// The effect before which the crash of this decision came, if it waited for one.
    pub fn cut_effect(&self, decision: &crate::Decision) -> Option<Cut> {
        self.work.cuts.get(&(decision.slot, decision.key)).copied()
    }
}
