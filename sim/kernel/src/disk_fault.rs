//! Storage faults: how they start and end on a node's disk, and what they destroy at once.
//! Their effects on disk calls are in [`crate::inject::disk`].

use crate::disk::Ino;
use crate::fault::FaultKind;
use crate::span::FOREVER;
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

impl DiskFaults {
    /// Whether no storage fault is active. Calls on a healthy disk check nothing else.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn add(&mut self, fault: DiskFault) {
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
