//! Faults in action: when they strike, what they do, and how they end.

pub mod disk;
mod network;
mod process;
mod version_skew;

use crate::draw::{StreamFor, index, within};
use crate::event::Event;
use crate::fault::{FaultKind, FaultSpec, Scope};
use crate::net::{Cut, Direction, Window};
use crate::note::Note;
use crate::operator::Task;
use crate::span::Span;
use crate::trace::What;
use crate::world::World;
use contract::{Duration, NodeId, ProcessId};
use rand_chacha::ChaCha8Rng;
use rand_core::Rng;
use std::sync::Arc;

/// A fault that waits for a mark strikes within `2^n` nanoseconds of it, with `n` drawn below this.
const TRIGGER_OCTAVES: u64 = 24;

pub(crate) fn draw_span(rng: &mut ChaCha8Rng, span: Span) -> u64 {
    span.draw(rng.next_u64())
}

/// How long an occurrence lasts, the gap after it, and its target.
fn draw_occurrence(rng: &mut ChaCha8Rng, spec: &FaultSpec) -> (u64, u64, NodeId) {
    let (lasts, gap) = (draw_span(rng, spec.lasts), draw_span(rng, spec.every));
    (lasts, gap, spec.targets[index(rng.next_u64(), spec.targets.len())])
}

impl World {
    /// When the fault in `slot` strikes, for how long and whom, unless it waits for a mark. Other hosts can follow this.
    pub fn schedule(&self, slot: usize) -> impl Iterator<Item = (Duration, Duration, Vec<NodeId>)> {
        let spec = &self.settings.faults[slot];
        let mut next = draw_span(&mut self.occurrence_stream(slot, 0), spec.every);
        (1..=spec.limit).take_while(|_| !spec.targets.is_empty()).map(move |occurrence| {
            let (at, (lasts, gap, target)) =
                (next, draw_occurrence(&mut self.occurrence_stream(slot, occurrence), spec));
            next = next.saturating_add((lasts + gap).max(1));
            let is_selected = spec.occurrences.as_ref().is_none_or(|only| only.contains(&occurrence));
            let victims = if is_selected { self.victims(spec, target) } else { Vec::new() };
            (Duration::from_nanos(at), Duration::from_nanos(lasts), victims)
        })
    }

    pub(crate) fn schedule_first_occurrences(&mut self) {
        let settings = Arc::clone(&self.settings);
        for (slot, spec) in settings.faults.iter().enumerate() {
            if !spec.targets.is_empty() && spec.limit > 0 {
                let wait = draw_span(&mut self.occurrence_stream(slot, 0), spec.every);
                self.queue.push(wait, Event::BeginOccurrence(slot as u32));
                if spec.kind == FaultKind::NodeJoin {
                    spec.targets.iter().for_each(|target| self.nodes[*target].absent = true);
                }
            }
        }
    }

    /// Each occurrence draws from its own stream, so that skipping one does not change the others.
    pub(crate) fn occurrence_stream(&self, slot: usize, occurrence: u32) -> ChaCha8Rng {
        let key = self.settings.fault_key(slot);
        self.draw.stream(StreamFor::Fault, (u64::from(key) << 32) | u64::from(occurrence))
    }

    pub(crate) fn begin_occurrence(&mut self, slot: usize) {
        if !self.faults.is_active() {
            return;
        }
        let settings = Arc::clone(&self.settings);
        let spec = &settings.faults[slot];
        let is_action = spec.action().is_some();
        let awaits_mark = spec.after.is_some() && !is_action;
        let Some(occurrence) = self.faults.begin(slot, awaits_mark) else { return };
        let mut rng = self.occurrence_stream(slot, occurrence);
        let (lasts, gap, drawn) = draw_occurrence(&mut rng, spec);
        let target = self.faults.triggered_by(slot).map_or(drawn, |process| self.topology.node_of(process));
        let is_unfinished = is_action && !self.faults.slots[slot].active.is_empty();
        if !is_unfinished && spec.occurrences.as_ref().is_none_or(|only| only.contains(&occurrence)) {
            let event = self.trace.record(What::Strike, self.now, 0, target.0, slot as u32, occurrence, lasts);
            let victims = if spec.kind == FaultKind::Swizzle {
                self.swizzle(slot, spec, target, lasts, &mut rng)
            } else {
                self.victims(spec, target)
            };
            self.faults.activate(self.now, slot, target, &victims);
            if self.trace.narrates() {
                self.trace.note(event, Note::Struck(victims.clone()));
            }
            if is_action {
                self.assign(Task { slot, nodes: victims, lasts, rng });
            } else {
                for victim in victims {
                    // All victims get the same draws, and so the same offset, chance and length.
                    self.apply(slot, spec, victim, lasts, &mut rng.clone());
                }
                self.queue.push(self.now + lasts, Event::EndOccurrence(slot as u32));
            }
        }
        if occurrence < spec.limit {
            // A fault that waits for a mark is armed before its victim is back, to catch the first mark
            // after the restart.
            let wait = if awaits_mark { gap.max(lasts.saturating_sub(1)) } else { lasts + gap };
            self.queue.push(self.now + wait.max(1), Event::BeginOccurrence(slot as u32));
        }
    }

    /// The nodes that an occurrence strikes, including the drawn target.
    pub(crate) fn victims(&self, spec: &FaultSpec, target: NodeId) -> Vec<NodeId> {
        let zone = |node: NodeId| node.0 % self.settings.zones.max(1);
        match spec.scope {
            Scope::Node => vec![target],
            Scope::Zone => spec.targets.iter().copied().filter(|node| zone(*node) == zone(target)).collect(),
            Scope::All => spec.targets.clone(),
        }
    }

    /// Schedules the strikes of armed slots that waited for this mark.
    #[cold]
    pub(crate) fn trigger(&mut self, process: ProcessId, at: u64, kind: &str) {
        if !self.faults.is_active() {
            return;
        }
        let node = self.topology.node_of(process);
        let settings = Arc::clone(&self.settings);
        for (slot, spec) in settings.faults.iter().enumerate() {
            let meant = spec.after.as_deref() == Some(kind) && spec.targets.contains(&node);
            if !meant || !self.faults.trigger(slot, process) {
                continue;
            }
            let mut rng = self.occurrence_stream(slot, (1 << 30) | self.faults.occurrence(slot));
            let octave = rng.next_u64() % TRIGGER_OCTAVES;
            let delay = within(rng.next_u64(), 1, 1 << octave);
            self.queue.push(at.max(self.now) + delay, Event::BeginOccurrence(slot as u32));
        }
    }

    fn apply(&mut self, slot: usize, spec: &FaultSpec, target: NodeId, lasts: u64, rng: &mut ChaCha8Rng) {
        use FaultKind as F;
        match spec.kind {
            F::ProcessCrash | F::PowerLoss => self.inject_crash(slot, spec, target, lasts, rng),
            F::DelayTail | F::Loss | F::Duplication | F::Reordering | F::LateReplay | F::Clog => {
                self.net.open(self.window(slot, spec, target, lasts));
            }
            F::Partition | F::OneWayPartition | F::PartialPartition => {
                self.net.cut(self.draw_cut(slot, spec, target, rng));
            }
            F::DiskFull
            | F::DiskError
            | F::FsyncFailure
            | F::SlowDisk
            | F::ReadOnly
            | F::HostLoss
            | F::FsyncLie
            | F::HungDisk
            | F::InodeExhaustion
            | F::TooManyOpen
            | F::ShortIo
            | F::BitRot
            | F::LatentError
            | F::MisdirectedWrite
            | F::MisdirectedRead
            | F::PhantomWrite => self.inject_disk_fault(slot, spec, target, lasts, rng),
            F::Swizzle => {} // `swizzle` has clogged all victims already.
            F::Reset => self.reset(slot, spec, target, rng),
            F::HalfOpen => self.half_open(slot, spec, target, lasts, rng),
            F::SlowReceiver => {
                self.net.open(Window { direction: Direction::Inward, ..self.window(slot, spec, target, lasts) });
            }
            F::SlowMachine => {
                for kind in [F::SlowReceiver, F::SlowDisk, F::DelayTail] {
                    self.apply(slot, &FaultSpec { kind, ..spec.clone() }, target, lasts, rng);
                }
            }
            F::Zombie => self.freeze_with_sends(slot, target, lasts),
            F::VersionSkew => self.change_builds(slot, target),
            F::Pause => self.pause(slot, target, lasts),
            F::ProcessLoss => self.lose_process(slot, target, rng),
            F::ChildCrash => self.crash_child(slot, target, rng),
            F::NodeJoin => self.join(slot, target),
            F::NodeLeave => self.leave(slot, target),
            F::OtherUsers => self.nodes[target].users = Some((slot, rng.next_u64())),
            F::ClockSkew | F::ClockJump | F::ClockFreeze | F::LeapSecond => {
                let clock = &mut self.nodes[target].clock;
                clock.falsify(slot, clock.draw_error(spec, self.now, lasts, rng));
            }
            F::ClockDrift => {
                let most = i64::from(spec.chance_ppm);
                let drift = within(rng.next_u64(), 1, 2 * most as u64 + 1) as i64 - most - 1;
                let now = self.now;
                self.nodes[target].clock.set_drift(now, if drift == 0 { most } else { drift });
            }
        }
    }

    pub(crate) fn end_occurrence(&mut self, slot: usize) {
        if !self.faults.is_active() {
            return; // After healing, the nodes outside the core stay as they are.
        }
        let victims = self.faults.deactivate(slot);
        let Some(&target) = victims.first() else { return };
        let kind = self.settings.faults[slot].kind;
        self.trace.record(What::Relief, self.now, 0, target.0, slot as u32, self.faults.occurrence(slot), 0);
        self.net.heal_slot(slot);
        for victim in victims {
            self.end_occurrence_on(slot, kind, victim);
        }
    }

    fn end_occurrence_on(&mut self, slot: usize, kind: FaultKind, target: NodeId) {
        self.roll_back(Some(slot), target);
        self.lift_quotas(Some(slot), target);
        let now = self.now;
        let node = &mut self.nodes[target];
        node.disk_faults.end(slot);
        node.clock.relieve(slot);
        node.users.take_if(|(by, _)| *by == slot);
        if kind == FaultKind::ClockDrift {
            node.clock.set_drift(now, 0);
        }
    }

    fn draw_cut(&self, slot: usize, spec: &FaultSpec, target: NodeId, rng: &mut ChaCha8Rng) -> Cut {
        let hears = rng.next_u64().is_multiple_of(2);
        let mut peers = self.peers(spec, target);
        let drawn = peers.get(index(rng.next_u64(), peers.len())).copied();
        // A zone is cut off as a whole: its nodes still reach each other.
        let is_zone = spec.scope == Scope::Zone;
        let zone = if is_zone { self.victims(spec, target) } else { Vec::new() };
        peers.retain(|peer| !zone.contains(peer));
        let one_way = spec.kind == FaultKind::OneWayPartition;
        let peers = match spec.kind {
            FaultKind::PartialPartition => drawn.map(|drawn| vec![drawn]),
            _ if spec.peers.is_empty() && !is_zone => None,
            _ => Some(peers),
        };
        Cut { slot, kind: spec.kind, target, peers, is_zone, outward: !one_way || hears, inward: !one_way || !hears }
    }
}
