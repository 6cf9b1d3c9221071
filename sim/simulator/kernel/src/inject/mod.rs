//! Injects faults: schedules the occurrences of each slot, applies them, and ends them.
//!
//! [`World::apply`] says what each kind of fault does. It acts at once, or leaves a [`LinkEffect`] for later messages or
//! a [`DiskEffect`] for later disk calls. Every effect on a process or message must be counted with
//! `FaultState::fired`: a run in which faults occurred but none fired is vacuous.
//!
//! Stored tokens depend on the order of the random draws, so some values are drawn even where they are not used.

mod aim;
mod causes;
mod crash;
pub mod disk;
mod effects;
mod long;
mod network;
mod outside;
mod pace;
mod points;
mod process;
mod version_skew;

pub use process::Interruption;

use crate::clock;
use crate::disk_fault::DiskEffect;
use crate::draw::{StreamFor, index, within};
use crate::event::Event;
use crate::fault::{Family, Fault, FaultKind, FaultVariant, Scope, SlotKind};
use crate::net::LinkEffect;
use crate::note::Note;
use crate::operator::Task;
use crate::span::FOREVER;
use crate::trace::{Record, What};
use crate::world::World;
use contract::{Duration, NodeId, ProcessId};
use rand_chacha::ChaCha8Rng;
use rand_core::Rng;
use std::sync::Arc;

/// A fault that waits for a fact begins within `2^n` nanoseconds of it, with `n` drawn below this.
const TRIGGER_OCTAVES: u64 = 24;
/// Marks the random stream that draws this delay.
const TRIGGER_STREAM: u32 = 1 << 30;

/// One occurrence of a fault or an action. Times are in nanoseconds.
#[derive(Clone)]
pub(crate) struct Occurrence {
    slot: usize,
    /// The drawn node, or the victim that the fault is being applied to.
    target: NodeId,
    pub lasts: u64,
    /// Time from its end to the slot's next occurrence.
    gap: u64,
    /// The stream for its further draws.
    rng: ChaCha8Rng,
}

impl Occurrence {
    fn coin(&mut self) -> bool {
        self.rng.next_u64().is_multiple_of(2)
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> Option<T> {
        items.get(index(self.rng.next_u64(), items.len())).copied()
    }
}

impl World {
    /// The start, duration and victims of each occurrence in `slot`, unless it waits for a fact. Real runs follow this.
    pub fn schedule(&self, slot: usize) -> impl Iterator<Item = (Duration, Duration, Vec<NodeId>)> {
        let spec = &self.slots[slot];
        let limit = if spec.targets.is_empty() { 0 } else { spec.limit };
        let mut next = self.first_due(slot);
        (1..=limit).map(move |number| {
            let occurrence = self.draw_occurrence(slot, number);
            let at = next;
            next = next.saturating_add((occurrence.lasts + occurrence.gap).max(1));
            let victims = if spec.skips(number) { Vec::new() } else { self.victims(&occurrence) };
            (Duration::from_nanos(at), Duration::from_nanos(occurrence.lasts), victims)
        })
    }

    pub(crate) fn schedule_first_occurrences(&mut self) {
        for (slot, spec) in Arc::clone(&self.slots).iter().enumerate() {
            if spec.targets.is_empty() || spec.limit == 0 {
                continue;
            } else if self.is_variant(slot, FaultVariant::LateStart) {
                self.schedule_occurrence(slot, 0);
                continue;
            } else if spec.aims_at_points() || spec.is_long() {
                self.watch_points(slot);
                continue;
            }
            self.schedule_occurrence(slot, self.first_due(slot));
            self.await_operations(slot, 0);
            self.work.counts_messages |= spec.fault().is_some_and(|fault| fault.operations.is_some());
            if spec.injects(FaultKind::NodeJoin) {
                for &target in &spec.targets {
                    self.nodes[target].absent = true;
                }
            }
        }
    }

    /// Schedules the next occurrence of a slot, instead of any that is scheduled.
    pub(crate) fn schedule_occurrence(&mut self, slot: usize, at: u64) {
        self.faults.set_due(slot, at);
        self.queue.push(at, Event::BeginOccurrence(slot as u32));
    }

    pub(crate) fn begin_if_due(&mut self, slot: usize) {
        if self.faults.due(slot) != self.now || self.hold_fault(slot) {
            return;
        } else if !self.is_quiet() {
            return self.begin_occurrence(slot);
        }
        // Each slot counts its time anew, or all would begin together.
        let (spec, quiet_until) = (&self.slots[slot], self.work.outages.quiet_until);
        if quiet_until < FOREVER {
            self.schedule_occurrence(slot, quiet_until + if spec.is_timed() { 0 } else { self.first_due(slot) });
        }
    }

    /// Begins the occurrence that is due, and schedules the next one.
    pub(crate) fn begin_occurrence(&mut self, slot: usize) {
        if !self.faults.is_active() {
            return;
        }
        let spec = &Arc::clone(&self.slots)[slot];
        let awaits_fact = spec.awaited_fact().is_some();
        let Some(number) = self.faults.begin(slot, awaits_fact) else { return };
        // A skipped occurrence is drawn too, so that the later ones keep their times.
        let mut occurrence = self.draw_occurrence(slot, number);
        if let Some(process) = self.faults.triggered_by(slot) {
            occurrence.target = self.topology.node_of(process);
        }
        let Occurrence { lasts, gap, .. } = occurrence;
        let is_too_early = self.is_bootstrapping() && spec.is_permanent();
        let is_drawn_crash =
            spec.occurrences.is_none() && !spec.is_timed() && spec.fault().is_some_and(|it| it.kind.is_crash());
        let is_too_costly = is_drawn_crash && !self.affords_crash(occurrence.target, None);
        if !spec.skips(number) && !is_too_early && !is_too_costly {
            match &spec.kind {
                SlotKind::Fault(fault) if self.take_ration(fault, &mut occurrence) => {
                    self.begin_fault(fault, occurrence);
                }
                SlotKind::Fault(_) => {}
                SlotKind::Action { .. } => self.begin_action(occurrence),
            }
        }
        if number < spec.limit && !self.is_variant(slot, FaultVariant::LateStart) {
            // A fault that waits for a fact is armed before its victim is back, to catch the first fact
            // after the restart.
            let wait = if awaits_fact { gap.max(lasts.saturating_sub(1)) } else { lasts + gap };
            self.schedule_occurrence(slot, self.now + wait.max(1));
            self.await_operations(slot, self.now + lasts);
        }
    }

    fn begin_fault(&mut self, fault: &Fault, mut occurrence: Occurrence) {
        let least_changes = self.changes_of_a_writer(fault, &occurrence);
        let is_eligible = |node: NodeId| match fault.kind {
            FaultKind::NodeJoin => self.nodes[node].absent,
            FaultKind::NodeLeave => self.topology.on(node).iter().any(|process| !self.processes[*process].lost),
            _ if fault.variant == Some(FaultVariant::LateStart) => self.has_program(node),
            _ => self.has_program(node) && self.disk_of(node).changes() >= least_changes,
        };
        occurrence.target = self.or_next(occurrence.target, &self.slots[occurrence.slot].targets, is_eligible);
        let victims = match fault.kind {
            FaultKind::Swizzle => self.swizzle(fault, &mut occurrence),
            _ => self.with_users_of_disks(fault, self.victims(&occurrence)),
        };
        self.record_begin(&occurrence, &victims);
        for target in victims {
            // Each victim gets a clone of the stream, so that a whole zone has the same clock jump, for example.
            self.strike(fault, &mut Occurrence { target, ..occurrence.clone() });
        }
        self.queue.push(self.now + occurrence.lasts, Event::EndOccurrence(occurrence.slot as u32));
    }

    /// Damage at rest is done once, and every user then finds it.
    fn with_users_of_disks(&self, fault: &Fault, mut victims: Vec<NodeId>) -> Vec<NodeId> {
        let is_at_rest = matches!(fault.kind, FaultKind::BitRot | FaultKind::LatentError);
        if fault.kind.family() == Family::Storage && !is_at_rest && !fault.kind.is_crash() {
            for user in Vec::from_iter(victims.iter().flat_map(|victim| self.on_same_machine(*victim))) {
                if !victims.contains(&user) {
                    victims.push(user);
                }
            }
        }
        victims
    }

    /// Begins an occurrence of a slot that has no schedule. A crash hits `victim` at once.
    fn begin_unscheduled(&mut self, mut occurrence: Occurrence, number: u32, victim: ProcessId) {
        let Occurrence { slot, target, lasts, .. } = occurrence;
        let slots = Arc::clone(&self.slots);
        let fault = slots[slot].fault().expect("every action has a schedule");
        self.faults.begin_numbered(slot, number);
        let victims = self.with_users_of_disks(fault, vec![target]);
        self.record_begin(&occurrence, &victims);
        if fault.kind.is_crash() {
            self.hit(slot, victim, lasts);
        } else {
            for target in victims {
                occurrence.target = target;
                self.strike(fault, &mut occurrence);
            }
        }
        self.queue.push(self.now + lasts, Event::EndOccurrence(slot as u32));
    }

    fn strike(&mut self, fault: &Fault, occurrence: &mut Occurrence) {
        // These wait for their moment.
        if !fault.kind.is_crash() && fault.kind != FaultKind::OutsideError {
            self.note_effect(occurrence.slot, occurrence.lasts);
        }
        match fault.variant {
            Some(variant) => self.apply_variant(variant, fault, occurrence),
            None => self.apply(fault, occurrence),
        }
    }

    fn begin_action(&mut self, occurrence: Occurrence) {
        // The operator decides when an action ends, so the previous occurrence may still be running.
        if !self.faults.victims(occurrence.slot).is_empty() {
            return;
        }
        let nodes = self.victims(&occurrence);
        self.record_begin(&occurrence, &nodes);
        let Occurrence { slot, lasts, rng, .. } = occurrence;
        let grace = nodes.iter().map(|node| contract::time::nanos(self.grace_of(*node))).max().unwrap_or(0);
        self.assign(Task { slot, nodes, lasts, grace, rng });
    }

    fn record_begin(&mut self, occurrence: &Occurrence, victims: &[NodeId]) {
        let Occurrence { slot, target, lasts, .. } = *occurrence;
        let record = Record::of_slot(What::Strike, target, slot, self.faults.occurrence(slot));
        let event = self.trace.push(self.now, Record { digest: lasts, ..record });
        self.faults.activate(self.now, slot, target, victims);
        self.work.disturb();
        if self.trace.narrates() {
            self.narrate(event, Note::Struck(victims.to_vec()));
        }
    }

    /// Applies a fault to one victim. Link effects, disk effects and wall-clock errors end with the occurrence. Other
    /// lasting state must be undone in [`World::end_occurrence`] and [`World::repair`], and checked in
    /// [`World::is_whole_around`].
    fn apply(&mut self, fault: &Fault, occurrence: &mut Occurrence) {
        use FaultKind as F;
        let Occurrence { slot, target, lasts, .. } = *occurrence;
        match fault.kind {
            F::ProcessCrash | F::PowerLoss => self.inject_crash(fault, occurrence),
            F::HostLoss => self.lose_host(slot, target, lasts),
            F::Pause => self.pause(slot, target, lasts),
            F::Zombie => self.freeze_with_sends(slot, target, lasts),
            F::VersionSkew => self.change_builds(slot, target),
            F::ProcessLoss => self.lose_process(occurrence),
            F::ChildCrash => self.crash_child(occurrence),
            F::NodeJoin => self.join(slot, target),
            F::NodeLeave => self.leave(slot, target),
            F::OtherUsers => self.split_users(occurrence),
            F::OutsideError => self.break_service(occurrence),
            F::SlowMachine => {
                self.slow_receiver(fault, occurrence);
                self.affect_disk(DiskEffect::Slow, fault, occurrence);
                self.affect_links(LinkEffect::Delay, fault, occurrence);
            }

            F::DelayTail | F::Reordering => self.affect_links(LinkEffect::Delay, fault, occurrence),
            F::Loss => self.affect_links(LinkEffect::Lose, fault, occurrence),
            F::Duplication => self.affect_links(LinkEffect::Duplicate, fault, occurrence),
            F::LateReplay => self.affect_links(LinkEffect::Replay, fault, occurrence),
            F::Clog => self.affect_links(LinkEffect::Hold, fault, occurrence),
            F::Swizzle => {} // `swizzle` has clogged the victims while choosing them.
            F::Partition | F::OneWayPartition | F::PartialPartition => self.partition(fault, occurrence),
            F::Reset => self.reset(fault, occurrence),
            F::HalfOpen => self.half_open(fault, occurrence),
            F::SlowReceiver => self.slow_receiver(fault, occurrence),

            F::DiskFull => self.affect_disk(DiskEffect::Full, fault, occurrence),
            F::DiskError => self.affect_disk(DiskEffect::IoError, fault, occurrence),
            F::FsyncFailure => self.affect_disk(DiskEffect::FsyncFailure, fault, occurrence),
            F::FsyncLie => self.affect_disk(DiskEffect::FsyncLie, fault, occurrence),
            F::SlowDisk => self.affect_disk(DiskEffect::Slow, fault, occurrence),
            F::HungDisk => self.affect_disk(DiskEffect::Hung, fault, occurrence),
            F::ReadOnly => self.affect_disk(DiskEffect::ReadOnly, fault, occurrence),
            F::InodeExhaustion => self.affect_disk(DiskEffect::InodeExhaustion, fault, occurrence),
            F::TooManyOpen => self.affect_disk(DiskEffect::TooManyOpen, fault, occurrence),
            F::ShortIo => self.affect_disk(DiskEffect::ShortIo, fault, occurrence),
            F::MisdirectedWrite => self.affect_disk(DiskEffect::MisdirectedWrite, fault, occurrence),
            F::MisdirectedRead => self.affect_disk(DiskEffect::MisdirectedRead, fault, occurrence),
            F::PhantomWrite => self.affect_disk(DiskEffect::PhantomWrite, fault, occurrence),
            F::BitRot | F::LatentError => self.corrupt_at_rest(fault, occurrence),

            F::ClockSkew | F::ClockJump | F::ClockFreeze | F::LeapSecond => self.falsify_date(fault, occurrence),
            F::ClockDrift => {
                let most = i64::from(fault.chance_ppm);
                let drift = within(occurrence.rng.next_u64(), 0, 2 * most as u64) as i64 - most;
                self.set_drift(slot, target, if drift == 0 { most } else { drift });
            }
        }
    }

    fn falsify_date(&mut self, fault: &Fault, occurrence: &mut Occurrence) {
        let Occurrence { slot, target, lasts, .. } = *occurrence;
        let mut error = self.nodes[target].clock.error_of(fault, self.now, lasts, &mut occurrence.rng);
        // A leap second must not wait for a whole second that comes only after the occurrence.
        if matches!(error, clock::Error::Repeated(at) if at >= self.now + lasts) {
            error = clock::Error::Repeated(self.now);
        }
        self.change_clock(target, |clock| clock.falsify(slot, error));
        if let clock::Error::Repeated(at) = error
            && (self.now + 1..self.now + lasts).contains(&at)
        {
            self.announce_jump(target, at);
        }
    }

    fn set_drift(&mut self, slot: usize, target: NodeId, ppm: i64) {
        let now = self.now;
        self.change_clock(target, |clock| clock.set_drift_of(slot, now, ppm));
    }

    /// Like [`World::apply`], for a variant.
    fn apply_variant(&mut self, variant: FaultVariant, fault: &Fault, occurrence: &mut Occurrence) {
        match variant {
            FaultVariant::Inbound | FaultVariant::Outbound | FaultVariant::Unreachable => {
                self.partition(fault, occurrence);
            }
            FaultVariant::DnsFailure => {} // Each lookup asks whether its node is a victim.
            FaultVariant::Sigterm | FaultVariant::Child | FaultVariant::Recreate => {
                self.inject_crash(fault, occurrence);
            }
            FaultVariant::LateStart => self.start_late(occurrence.slot, occurrence.target, occurrence.lasts),
            FaultVariant::Stays => self.change_builds(occurrence.slot, occurrence.target),
        }
    }

    /// Undoes the lasting state of a slot's current occurrence. Crashes and pauses have scheduled their own ends.
    pub(crate) fn end_occurrence(&mut self, slot: usize) {
        if !self.faults.is_active() {
            return; // After healing, the nodes outside the core stay as they are.
        }
        let victims = self.faults.deactivate(self.now, slot);
        let Some(&target) = victims.first() else { return };
        self.trace.push(self.now, Record::of_slot(What::Relief, target, slot, self.faults.occurrence(slot)));
        self.net.heal_slot(slot);
        for victim in victims {
            self.roll_back(Some(slot), victim);
            self.lift_quotas(Some(slot), victim);
            self.change_clock(victim, |clock| clock.relieve(slot));
            let node = &mut self.nodes[victim];
            node.disk_faults.end(slot);
            node.users.retain(|users| users.slot != slot);
            if self.slots[slot].injects(FaultKind::ClockDrift) {
                self.set_drift(slot, victim, 0);
            }
        }
    }

    /// Schedules the occurrences of the armed slots that waited for this fact.
    #[cold]
    pub(crate) fn trigger(&mut self, process: ProcessId, at: u64, fact: &contract::Fact) {
        if !self.faults.is_active() {
            return;
        }
        let node = self.topology.node_of(process);
        for (slot, spec) in Arc::clone(&self.slots).iter().enumerate() {
            let is_awaited = spec.awaited_fact() == Some(&fact.kind) && spec.targets.contains(&node);
            // A family's own facts are about the member with their `path`, whoever states them.
            let child = || fact.text("path").filter(|_| fact.kind.starts_with("actor.")).or(fact.text("actor"));
            if !is_awaited || !self.faults.trigger(slot, process, child().map(contract::timer::Alarm::generation_for)) {
                continue;
            }
            let mut rng = self.occurrence_stream(slot, TRIGGER_STREAM | self.faults.occurrence(slot));
            let octave = rng.next_u64() % TRIGGER_OCTAVES;
            let delay = within(rng.next_u64(), 1, 1 << octave);
            self.schedule_occurrence(slot, at.max(self.now) + delay);
        }
    }

    /// Applies the faults that began while a process was down to the incarnation that starts now.
    pub(crate) fn meet_faults_at_boot(&mut self, process: ProcessId) {
        self.lifecycles[process].down_until = 0;
        self.renew_pending_crashes(process);
        self.note_build_at_boot(process);
    }

    /// The drawn victim if a fault can affect it, and otherwise the next of `all` that it can. This takes no draw.
    fn or_next<T: Copy + PartialEq>(&self, drawn: T, all: &[T], is_eligible: impl Fn(T) -> bool) -> T {
        let mut from_drawn = all.iter().skip_while(|it| **it != drawn).chain(all).copied();
        from_drawn.find(|it| is_eligible(*it)).unwrap_or(drawn)
    }

    /// The nodes that an occurrence affects, including the drawn target.
    fn victims(&self, occurrence: &Occurrence) -> Vec<NodeId> {
        let spec = &self.slots[occurrence.slot];
        let zone = |node: NodeId| node.0 % self.settings.zones.max(1);
        match spec.scope {
            Scope::Node => vec![occurrence.target],
            Scope::Zone => spec.targets.iter().copied().filter(|node| zone(*node) == zone(occurrence.target)).collect(),
            Scope::All => spec.targets.clone(),
        }
    }

    fn first_due(&self, slot: usize) -> u64 {
        self.slots[slot].every.draw(self.occurrence_stream(slot, 0).next_u64())
    }

    /// Occurrences are numbered from 1. The slot must have targets.
    pub(crate) fn draw_occurrence(&self, slot: usize, number: u32) -> Occurrence {
        let spec = &self.slots[slot];
        let mut rng = self.occurrence_stream(slot, number);
        if spec.is_long() {
            return self.draw_long(slot, number, rng);
        }
        let lasts = spec.lasts.draw(rng.next_u64());
        let gap = spec.every.draw(rng.next_u64());
        let target = spec.targets[index(rng.next_u64(), spec.targets.len())];
        Occurrence { slot, target, lasts, gap, rng }
    }

    /// Each occurrence draws from its own stream, so that skipping one does not change the others.
    fn occurrence_stream(&self, slot: usize, number: u32) -> ChaCha8Rng {
        self.draw.stream(StreamFor::Fault, (u64::from(self.fault_key(slot)) << 32) | u64::from(number))
    }
}
