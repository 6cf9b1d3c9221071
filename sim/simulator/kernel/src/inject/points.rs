//! Lets faults come at [points](crate::points). Each is an occurrence of one of the slots.

use super::Occurrence;
use crate::effect::{EffectKind, Object};
use crate::event::Event;
use crate::fault::FaultKind;
use crate::points::{AimedFault, Deed, Harm, PointCoverage, Points, Sighting, Trail, text};
use crate::queue::Revision;
use crate::world::World;
use contract::{Payload, ProcessId};

/// One interruption in this many is a power loss, if the disk has nothing to lose. Peers then hear no reset.
const SILENT: u64 = 4;

impl World {
    /// The crash points of the run so far; `None` if no crash aims at them.
    pub fn point_coverage(&self) -> Option<PointCoverage> {
        let mut faults = self.slots.iter().filter_map(|spec| spec.fault());
        let points = self.work.points.as_ref().filter(|_| faults.any(|it| it.at_points && it.kind.is_crash()));
        Some(points?.choice.coverage())
    }

    /// The id of the step that the victim of this decision held, if it was hit at a point.
    pub fn held_step(&self, decision: &crate::Decision) -> Option<u64> {
        self.work.points.as_ref()?.held.get(&(decision.slot, decision.key)).copied()
    }

    /// Each slot and number with which a fault could have come at a point since [`World::list_effects`], oldest first.
    pub fn offered_points(&self) -> &[(usize, u32)] {
        self.work.points.as_ref().map_or(&[], |points| &points.offers)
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
        let is_doomed = points.is_doomed(process);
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

    /// Follows an effect of a watched process, and may schedule a fault just before it.
    #[cold]
    pub(crate) fn follow_effect(&mut self, victim: ProcessId, kind: EffectKind, object: Object<'_>, stamp: u64) {
        let Some(points) = self.work.points.as_deref_mut().filter(|_| self.faults.is_active()) else { return };
        let is_doomed = points.is_doomed(victim);
        let Some(trail) = points.trails.get_mut(&victim).filter(|_| !is_doomed) else { return };
        let process = &self.processes[victim];
        trail.enter(process.incarnation);
        trail.count(kind, self.now);
        let said;
        let disk = &self.nodes[process.disk_node].disk;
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
        let chosen = self.choose_long(victim, &sighting, kind).or_else(|| self.choose(victim, &sighting, kind, stamp));
        let Some(((slot, number), points)) = chosen.zip(self.work.points.as_deref_mut()) else { return };
        let (process, fault) = (&self.processes[victim], self.slots[slot].fault().expect("only faults aim"));
        let is_fatal = fault.kind.is_crash() && fault.variant.is_none();
        let earliest = points.rests_until.max(process.started);
        let cut = kind.filter(|_| is_fatal).and_then(|kind| points.trails[&victim].cut(kind, earliest));
        let awaits_arrival = fault.kind.is_partition() && (points.choice.bits(&sighting) >> 16).is_multiple_of(2);
        let incarnation = process.incarnation;
        points.pending =
            Some(AimedFault { victim, incarnation, slot, number, sighting, cut, is_fatal, awaits_arrival });
        // A fault one nanosecond earlier undoes or delays this effect and all later ones.
        self.queue.push(stamp.saturating_sub(1).max(self.now), Event::AimedFault);
    }

    /// The slot and the number of the long fault that has waited for this point.
    fn choose_long(&mut self, victim: ProcessId, at: &Sighting, kind: Option<EffectKind>) -> Option<(usize, u32)> {
        let points = self.work.points.as_deref().filter(|it| it.pending.is_none() && !self.is_quiet())?;
        let awaited = points.awaited.filter(|it| it.node == self.topology.node_of(victim))?;
        let is_fit = self.suits(awaited.slot, at, kind);
        let awaited = self.work.points.as_deref_mut()?.awaited.as_mut().filter(|_| is_fit)?;
        let Some(left) = awaited.skipped.checked_sub(1) else { return Some((awaited.slot, awaited.number)) };
        awaited.skipped = left;
        None
    }

    /// The slot and the number of the occurrence that this run has at this point.
    fn choose(
        &mut self,
        victim: ProcessId,
        at: &Sighting,
        kind: Option<EffectKind>,
        stamp: u64,
    ) -> Option<(usize, u32)> {
        let slots = self.slots_for(victim, at, kind, stamp);
        let is_resting = self.is_quiet() || self.work.held_faults.is_some();
        let bits = self.work.points.as_ref().map(|points| points.choice.bits_of_point(at));
        let affords_crash = self.affords_crash(self.topology.node_of(victim), bits);
        let points = self.work.points.as_deref_mut().filter(|_| !slots.is_empty())?;
        let is_open = points.choice.see(at);
        if !is_open || points.pending.is_some() || self.now <= points.rests_until || is_resting {
            return None;
        }
        if self.effects.is_some() {
            points.offers.extend(slots.iter().map(|slot| (*slot, at.occurrence())));
        }
        let is_chosen = |slot: &usize| {
            let spec = &self.slots[*slot];
            let is_listed = spec.occurrences.as_ref().map(|listed| listed.contains(&at.occurrence()));
            let has_room = self.faults.counts()[*slot].asked < spec.limit.into();
            let is_affordable = affords_crash || spec.fault().is_none_or(|it| !it.kind.is_crash());
            has_room && is_listed.unwrap_or_else(|| is_affordable && points.choice.wants(at))
        };
        Some((slots.into_iter().find(is_chosen)?, at.occurrence()))
    }

    /// Whether the fault of a slot would test anything at this point.
    fn suits(&self, slot: usize, sighting: &Sighting, kind: Option<EffectKind>) -> bool {
        let Some(fault) = self.slots[slot].fault() else { return false };
        match sighting.harm {
            Harm::Loss => fault.kind == FaultKind::PowerLoss,
            Harm::Interruption => !fault.kind.is_partition() || kind == Some(EffectKind::Send),
        }
    }

    /// The slots that may hit a process at this point, best first.
    fn slots_for(&self, victim: ProcessId, sighting: &Sighting, kind: Option<EffectKind>, stamp: u64) -> Vec<usize> {
        let node = self.topology.node_of(victim);
        let cuts_power = |slot: &usize| self.slots[*slot].injects(FaultKind::PowerLoss);
        let mut slots = Vec::from_iter(0..self.slots.len());
        slots.retain(|slot| {
            let spec = &self.slots[*slot];
            spec.aims_at_points() && spec.limit > 0 && spec.targets.contains(&node) && self.suits(*slot, sighting, kind)
        });
        if let (Some(points), [_, _, ..]) = (&self.work.points, &slots[..]) {
            let bits = points.choice.bits(sighting) >> 32;
            let prefers_power = bits.is_multiple_of(SILENT) && self.disk_of(node).is_settled(stamp);
            let first = (bits / SILENT) as usize % slots.len();
            slots.rotate_left(first);
            slots.sort_by_key(|slot| cuts_power(slot) != prefers_power);
        }
        slots
    }

    /// Carries out the pending fault, unless its victim has ended in the meantime.
    #[cold]
    pub(crate) fn run_aimed_fault(&mut self) {
        let Some(fault) = self.work.points.as_mut().and_then(|points| points.pending.take()) else { return };
        let AimedFault { victim, incarnation, slot, number, sighting, cut, awaits_arrival, .. } = fault;
        let process = &self.processes[victim];
        if !self.faults.is_active() || self.is_quiet() || process.incarnation != incarnation || !process.is_up() {
            return;
        }
        let occurrence = Occurrence { target: process.node, ..self.draw_occurrence(slot, number) };
        let arrival = awaits_arrival.then(|| self.last_arrival_from(victim));
        let points = self.work.points.as_deref_mut().expect("it has had the fault");
        if let Some(arrival) = arrival {
            points.pending = Some(AimedFault { awaits_arrival: false, ..fault });
            return self.queue.push(arrival + 1, Event::AimedFault);
        }
        if points.awaited.take_if(|awaited| awaited.slot == slot).is_none() {
            points.choice.record_crash(&sighting);
        }
        points.held.insert((slot as u32, number.into()), sighting.step.id);
        points.rests_until = self.now + occurrence.lasts;
        self.work.cuts.extend(cut.map(|cut| ((slot as u32, number.into()), cut)));
        self.begin_unscheduled(occurrence, number, victim);
    }

    /// When all that a process has sent so far will have arrived.
    fn last_arrival_from(&mut self, sender: ProcessId) -> u64 {
        let mut last = self.now;
        self.queue.revise(|time, event| {
            if event.message().is_some_and(|it| it.from == sender && it.copied_by.is_none()) {
                last = last.max(time);
            }
            Revision::Keep
        });
        last
    }

    /// Drops the fault that waits for a point, or has come to one. The next may come at once.
    pub(crate) fn cancel_aimed_fault(&mut self) {
        if let Some(points) = &mut self.work.points {
            (points.pending, points.awaited, points.rests_until) = (None, None, points.rests_until.min(self.now));
        }
    }
}
