//! Storage faults: how they start and end on a node's disk, and what they destroy at once.
//! Their effects on disk calls are in [`crate::inject::disk`].

use crate::disk::{FileSystem, Ino};
use crate::draw::{Identity, Step, hits, within};
use crate::fault::{FaultKind, FaultSpec};
use crate::net::FOREVER;
use crate::world::World;
use contract::time::nanos;
use contract::{NodeId, ProcessId};
use rand_chacha::ChaCha8Rng;
use rand_core::Rng;
use std::collections::BTreeSet;

/// The active storage faults of a node, in the order of their slots.
#[derive(Clone, Debug, Default)]
pub struct DiskFaults(pub Vec<DiskFault>);

#[derive(Clone, Debug)]
pub struct DiskFault {
    /// The fault slot.
    pub slot: usize,
    /// Keys its random draws.
    pub key: usize,
    pub kind: FaultKind,
    /// Probability per call, in parts per million.
    pub ppm: u32,
    /// The least and the greatest delay that it adds to a call, in nanoseconds.
    pub amount: (u64, u64),
    /// When the occurrence ends, in true time.
    pub until: u64,
    /// Bytes that still fit on a full disk.
    pub room: u64,
    /// The files for which it has already failed a sync.
    pub failed_syncs: BTreeSet<Ino>,
}

/// A full disk still accepts up to this many bytes, so that the last write is short.
const LAST_BYTES: u64 = 8_192;

impl DiskFaults {
    /// Whether no storage fault is active. Calls on a healthy disk check nothing else.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn add(&mut self, fault: DiskFault) {
        self.0.push(fault);
        // Sorted, so that the error a call gets does not depend on which fault struck first.
        self.0.sort_by_key(|fault| fault.slot);
    }

    /// Ends the slot's occurrence.
    pub fn end(&mut self, slot: usize) {
        self.0.retain(|fault| fault.slot != slot);
    }

    /// Ends all of them.
    pub fn end_all(&mut self) {
        self.0.clear();
    }

    /// Makes all of them permanent.
    pub fn make_permanent(&mut self) {
        self.0.iter_mut().for_each(|fault| fault.until = FOREVER);
    }
}

impl World {
    /// Starts a storage fault on a node.
    pub(crate) fn inject_disk_fault(
        &mut self,
        slot: usize,
        spec: &FaultSpec,
        target: NodeId,
        lasts: u64,
        rng: &mut ChaCha8Rng,
    ) {
        match spec.kind {
            FaultKind::HostLoss => self.lose_host(slot, target, lasts),
            FaultKind::BitRot | FaultKind::LatentError => self.corrupt_at_rest(slot, spec, target, rng.next_u64()),
            kind => {
                self.nodes[target.0 as usize].disk_faults.add(DiskFault {
                    slot,
                    key: self.settings.fault_key(slot) as usize,
                    kind,
                    ppm: spec.chance_ppm,
                    amount: (nanos(spec.amount.least), nanos(spec.amount.most)),
                    until: self.now + lasts,
                    room: within(rng.next_u64(), 0, LAST_BYTES),
                    failed_syncs: BTreeSet::new(),
                });
            }
        }
    }

    /// Ends a hung call of `process` now, and moves the effects that it delayed forward by the time saved.
    pub(crate) fn end_hung_call(&mut self, process: ProcessId) {
        let it = &mut self.processes[process.0 as usize];
        let rest = it.hung_until.saturating_sub(self.now);
        if rest > 0 && it.busy_until >= it.hung_until {
            it.busy_until -= rest;
            it.hung_until = self.now;
            self.shift_effects(process, -(rest as i64));
            self.schedule_wake(process);
        }
    }

    /// Cuts the node's power and replaces its disk with an empty one.
    fn lose_host(&mut self, slot: usize, target: NodeId, lasts: u64) {
        self.lose_power(slot, target, lasts);
        let fresh = FileSystem::of(&self.settings.disk);
        let gone = std::mem::replace(&mut self.nodes[target.0 as usize].disk, fresh);
        if !gone.is_new() {
            self.faults.record_damage(target);
        }
    }

    /// Flips bits or makes sectors unreadable at rest. Each file has its own random draws.
    fn corrupt_at_rest(&mut self, slot: usize, spec: &FaultSpec, target: NodeId, bits: u64) {
        let (draw, now, key) = (self.draw, self.now, self.settings.fault_key(slot) as usize);
        for ino in self.nodes[target.0 as usize].disk.files() {
            let about = |nth| draw.slot_bits(Identity(bits).then(Step::Disk, ino, nth), key);
            if !hits(about(0), spec.chance_ppm) {
                continue;
            }
            let disk = &mut self.nodes[target.0 as usize].disk;
            let (place, what) = match spec.kind {
                FaultKind::BitRot => (disk.rot(ino, [about(1), about(2)], slot, now), "a bit flips in byte"),
                _ => (disk.spoil(ino, about(1), slot, now), "a sector becomes unreadable at byte"),
            };
            let Some(place) = place else { continue };
            self.faults.record_damage(target);
            if self.trace.narrates() {
                let path = self.nodes[target.0 as usize].disk.path_of(ino).unwrap_or_default();
                self.trace.narrate(format!("{what} {place} of {path}"));
            }
        }
    }
}
