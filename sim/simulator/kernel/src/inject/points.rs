//! Crashes a process at its [crash points](crate::points). Each such crash is an occurrence of one of the faults.

use super::Occurrence;
use crate::effect::{EffectKind, Object};
use crate::event::Event;
use crate::fault::FaultKind;
use crate::points::{AimedCrash, Deed, Harm, PointCoverage, Points, Sighting, Trail, text};
use crate::world::World;
use contract::{Payload, ProcessId};

/// One interruption in this many is a power loss, if the disk has nothing to lose. Peers then hear no reset.
const SILENT: u64 = 4;

impl World {
    /// The crash points of the run so far; `None` if no fault aims at them.
    pub fn point_coverage(&self) -> Option<PointCoverage> {
        Some(self.work.points.as_ref()?.choice.coverage())
    }

    /// The id of the step that the victim of this decision held, if it was crashed at a point.
    pub fn held_step(&self, decision: &crate::Decision) -> Option<u64> {
        self.work.points.as_ref()?.held.get(&(decision.slot, decision.key)).copied()
    }

    /// Begins to follow the targets of a slot.
    pub(super) fn watch_points(&mut self, slot: usize) {
        let points = self.work.points.get_or_insert_with(|| Box::new(Points::new(self.conditions.seed)));
        self.work.counts_messages = true;
        for node in &self.slots[slot].targets {
            for &process in self.topology.on(*node).iter() {
                self.processes[process].has_points = true;
                points.trails.insert(process, Trail::new(self.plan.nodes[node.0 as usize].role));
            }
        }
    }

    /// Follows a message that a watched process is about to handle.
    #[cold]
    pub(crate) fn follow_delivery(&mut self, from: ProcessId, to: ProcessId, message: &dyn Payload) {
        let Some(points) = self.work.points.as_deref_mut().filter(|_| self.faults.is_active()) else { return };
        let process = &self.processes[to];
        if let Some(trail) = points.trails.get_mut(&to)
            && let Some(said) = text::of_message(&*process.blueprint, from, message)
        {
            trail.enter(process.incarnation);
            trail.hear(&said, &points.steps, self.now);
        }
    }

    /// A server that takes steps itself holds each from its beginning, although no message brings it the id.
    pub(super) fn follow_own_step(&mut self, process: ProcessId) {
        let is_own = !self.work.bookmarks.latest(process).is_empty();
        let Some(points) = self.work.points.as_deref_mut().filter(|_| is_own) else { return };
        if let Some(trail) = points.trails.get_mut(&process) {
            trail.enter(self.processes[process].incarnation);
            trail.begin(points.steps.latest, self.now);
        }
    }

    /// The end of such a step is like a reply: a crash may come just before it, and it may overtake a sync.
    pub(super) fn follow_own_acknowledgement(&mut self, process: ProcessId, stamp: u64) {
        let is_own = !self.work.bookmarks.latest(process).is_empty() && self.faults.is_active();
        let Some(points) = self.work.points.as_deref_mut().filter(|_| is_own) else { return };
        let is_doomed = points.pending.is_some_and(|crash| crash.victim == process);
        let Some(trail) = points.trails.get_mut(&process).filter(|_| !is_doomed) else { return };
        let reply = text::Said { channel: 0, text: b"acknowledged".to_vec() };
        for sighting in trail.act(Deed::Send(&reply), &points.steps, self.now, |_| None).into_iter().flatten() {
            self.offer(process, sighting, None, stamp);
        }
    }

    /// Follows the path or the data of a watched process's disk call.
    #[cold]
    pub(crate) fn follow_disk_call(&mut self, process: ProcessId, bytes: &[u8]) {
        let Some(points) = self.work.points.as_deref_mut().filter(|_| self.faults.is_active()) else { return };
        if let Some(trail) = points.trails.get_mut(&process) {
            trail.enter(self.processes[process].incarnation);
            trail.touch(bytes, &points.steps, self.now);
        }
    }

    /// Follows an effect of a watched process, and may schedule a crash just before it.
    #[cold]
    pub(crate) fn follow_effect(&mut self, victim: ProcessId, kind: EffectKind, object: Object<'_>, stamp: u64) {
        let Some(points) = self.work.points.as_deref_mut().filter(|_| self.faults.is_active()) else { return };
        // The pending crash undoes this effect.
        let is_doomed = points.pending.is_some_and(|crash| crash.victim == victim);
        let Some(trail) = points.trails.get_mut(&victim).filter(|_| !is_doomed) else { return };
        let process = &self.processes[victim];
        trail.enter(process.incarnation);
        trail.count(kind, self.now);
        let said;
        let disk = &self.nodes[process.node].disk;
        let deed = match object {
            Object::Message(to, message) => {
                said = text::of_message(&*process.blueprint, to, message);
                let Some(said) = &said else { return };
                Deed::Send(said)
            }
            Object::File(file) if kind == EffectKind::Sync => {
                Deed::Sync { file, is_atomic: disk.has_only_a_small_append(file) }
            }
            Object::File(file) => Deed::Change { kind, file: Some(file) },
            Object::Names => Deed::Change { kind, file: None },
            Object::Mapping => return,
        };
        for sighting in trail.act(deed, &points.steps, self.now, |file| disk.path_of(file)).into_iter().flatten() {
            self.offer(victim, sighting, Some(kind), stamp);
        }
    }

    /// `kind` is that of the effect after the point, if a script could name it.
    fn offer(&mut self, victim: ProcessId, sighting: Sighting, kind: Option<EffectKind>, stamp: u64) {
        let slots = self.slots_for(victim, &sighting, stamp);
        let Some(points) = self.work.points.as_deref_mut().filter(|_| !slots.is_empty()) else { return };
        let is_open = points.choice.see(&sighting);
        if !is_open || points.pending.is_some() || self.now <= points.rests_until || self.work.held_faults.is_some() {
            return;
        }
        let is_chosen = |slot: &usize| {
            let spec = &self.slots[*slot];
            let is_listed = spec.occurrences.as_ref().map(|listed| listed.contains(&sighting.occurrence()));
            let has_room = self.faults.counts()[*slot].asked < spec.limit.into();
            has_room && is_listed.unwrap_or_else(|| points.choice.wants(&sighting))
        };
        let Some(slot) = slots.into_iter().find(is_chosen) else { return };
        let process = &self.processes[victim];
        let cut = kind.and_then(|kind| points.trails[&victim].cut(kind, points.rests_until.max(process.started)));
        points.pending = Some(AimedCrash { victim, incarnation: process.incarnation, slot, sighting, cut });
        // A crash one nanosecond earlier undoes this effect and all later ones.
        self.queue.push(stamp.saturating_sub(1).max(self.now), Event::AimedCrash);
    }

    /// The slots that may crash a process at this point, best first.
    fn slots_for(&self, victim: ProcessId, sighting: &Sighting, stamp: u64) -> Vec<usize> {
        let node = self.topology.node_of(victim);
        let cuts_power = |slot: &usize| self.slots[*slot].injects(FaultKind::PowerLoss);
        let mut slots = Vec::from_iter(0..self.slots.len());
        slots.retain(|slot| {
            let spec = &self.slots[*slot];
            let is_harmful = sighting.harm == Harm::Interruption || cuts_power(slot);
            spec.aims_at_points() && spec.limit > 0 && spec.targets.contains(&node) && is_harmful
        });
        if let (Some(points), [_, _, ..]) = (&self.work.points, &slots[..]) {
            let bits = points.choice.bits(sighting) >> 32;
            let prefers_power = bits.is_multiple_of(SILENT) && self.nodes[node].disk.is_settled(stamp);
            let first = (bits / SILENT) as usize % slots.len();
            slots.rotate_left(first);
            slots.sort_by_key(|slot| cuts_power(slot) != prefers_power);
        }
        slots
    }

    /// Carries out the pending crash, unless its victim has ended in the meantime.
    #[cold]
    pub(crate) fn run_aimed_crash(&mut self) {
        let Some(crash) = self.work.points.as_mut().and_then(|points| points.pending.take()) else { return };
        let AimedCrash { victim, incarnation, slot, sighting, cut } = crash;
        let process = &self.processes[victim];
        if !self.faults.is_active() || process.incarnation != incarnation || !process.is_up() {
            return;
        }
        let number = sighting.occurrence();
        let occurrence = Occurrence { target: process.node, ..self.draw_occurrence(slot, number) };
        let Occurrence { target, lasts, .. } = occurrence;
        if let Some(points) = &mut self.work.points {
            points.choice.record_crash(&sighting);
            points.held.insert((slot as u32, number.into()), sighting.step.id);
            points.rests_until = self.now + lasts;
        }
        self.faults.begin_numbered(slot, number);
        self.record_begin(&occurrence, &[target]);
        self.work.cuts.extend(cut.map(|cut| ((slot as u32, number.into()), cut)));
        if self.slots[slot].injects(FaultKind::PowerLoss) {
            self.lose_power(slot, target, lasts);
        } else {
            self.kill(slot, victim, lasts);
        }
        self.queue.push(self.now + lasts, Event::EndOccurrence(slot as u32));
    }
}
