//! Long faults. The driver begins each of them, once it has seen the system recover from the one before.

use super::Occurrence;
use crate::fault::FaultKind;
use crate::points::AwaitedPoint;
use crate::world::World;
use rand_chacha::ChaCha8Rng;
use rand_core::Rng;

/// A long fault that waits for a point lets fewer than this many pass. Few jobs have more on one node.
const POINTS_SKIPPED: u64 = 8;
/// One long crash in this many comes while the system is idle, and one of the other long faults in this many. Short
/// crashes meet all points anyway, but none outlasts a peer's idle wait.
const IDLE: (u64, u64) = (2, 4);
const SECOND: u64 = 1_000_000_000;

impl World {
    /// The slot and the number of each occurrence of the long faults.
    pub fn long_occurrences(&self) -> Vec<(usize, u32)> {
        let slots = self.slots.iter().enumerate().filter(|(_, spec)| spec.is_long() && !spec.targets.is_empty());
        let all = slots.flat_map(|(slot, spec)| {
            // Without a limit, each target has one.
            let count = if spec.limit == u32::MAX { spec.targets.len() as u32 } else { spec.limit };
            (1..=count).filter(|number| !spec.skips(*number)).map(move |number| (slot, number))
        });
        all.collect()
    }

    /// Lets an occurrence begin at one of the next points at which its victim holds a step. Returns `false`, and does
    /// nothing, if it is not meant for one.
    pub fn aim_long(&mut self, slot: usize, number: u32) -> bool {
        let Occurrence { target, mut rng, .. } = self.draw_occurrence(slot, number);
        let needs_time = [FaultKind::DiskFull, FaultKind::OutsideError].iter().any(|it| self.slots[slot].injects(*it));
        let is_crash = self.slots[slot].fault().is_some_and(|fault| fault.kind.is_crash());
        let is_aimed = !needs_time && !rng.next_u64().is_multiple_of(if is_crash { IDLE.0 } else { IDLE.1 });
        let awaited = AwaitedPoint { slot, number, node: target, skipped: rng.next_u64() % POINTS_SKIPPED };
        self.work.points.as_mut().expect("the targets are watched").awaited = is_aimed.then_some(awaited);
        is_aimed
    }

    /// Begins an occurrence now, also one that has waited for a point in vain.
    pub fn begin_long(&mut self, slot: usize, number: u32) {
        self.cancel_aimed_fault();
        let mut occurrence = self.draw_occurrence(slot, number);
        if let Some(victim) = occurrence.pick(self.topology.on(occurrence.target)) {
            self.begin_unscheduled(occurrence, number, victim);
        }
    }

    pub(super) fn draw_long(&self, slot: usize, number: u32, mut rng: ChaCha8Rng) -> Occurrence {
        let spec = &self.slots[slot];
        let drawn = spec.lasts.draw_logarithmically(rng.next_u64());
        let lasts = (drawn - drawn % SECOND).max(contract::time::nanos(spec.lasts.least).min(drawn));
        let first = self.occurrence_stream(slot, 0).next_u32() as usize % spec.targets.len();
        let target = spec.targets[(first + number as usize) % spec.targets.len()];
        Occurrence { slot, target, lasts, gap: 0, rng }
    }
}
