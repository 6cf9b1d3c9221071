//! The storage faults that are active on a node. [`crate::inject::disk`] applies them to disk calls.

use crate::disk::Ino;
use crate::draw::{Draw, Identity, Step, hits};
use crate::span::{FOREVER, Span};
use std::collections::BTreeSet;

/// What a fault does to disk calls. The catalogue describes each under its [`crate::FaultKind`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DiskEffect {
    Full,
    IoError,
    FsyncFailure,
    FsyncLie,
    Slow,
    Hung,
    ReadOnly,
    InodeExhaustion,
    TooManyOpen,
    ShortIo,
    MisdirectedWrite,
    MisdirectedRead,
    PhantomWrite,
}

#[derive(Clone, Debug)]
pub(crate) struct DiskFault {
    pub slot: usize,
    /// Keys its random draws.
    pub key: usize,
    pub effect: DiskEffect,
    /// Probability per call, in parts per million.
    pub ppm: u32,
    /// The delay that a slow disk adds to a call.
    pub amount: Span,
    /// When the occurrence ends, in true time.
    pub until: u64,
    /// Bytes that still fit on a full disk.
    pub room: u64,
    /// The files for which it has already failed a sync.
    pub failed_syncs: BTreeSet<Ino>,
}

/// The independent random choices about one call under one fault.
#[derive(Clone, Copy)]
pub(crate) enum Choice {
    IsAffected = 0,
    /// The length of a delay or transfer, or a wrong place.
    Amount = 1,
    /// Whether a call that fails has taken effect.
    IsDone = 2,
}

impl DiskFault {
    /// A handler runs ahead of the world's clock, so a fault that is still listed may have ended by `time`.
    pub fn has(&self, effect: DiskEffect, time: u64) -> bool {
        self.effect == effect && time <= self.until
    }

    pub fn bits(&self, draw: &Draw, call: Identity, choice: Choice) -> u64 {
        draw.slot_bits(call.then(Step::Disk, 1, choice as u32), self.key)
    }
}

/// The active storage faults of a node, in the order of their slots.
#[derive(Clone, Debug, Default)]
pub(crate) struct DiskFaults(pub Vec<DiskFault>);

impl DiskFaults {
    /// Calls on a healthy disk check only this.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn add(&mut self, fault: DiskFault) {
        self.0.push(fault);
        // Sorted, so that the error a call gets does not depend on which fault began first.
        self.0.sort_by_key(|fault| fault.slot);
    }

    /// The faults that have this effect on a call made at `time`.
    pub fn affecting(
        &self,
        effect: DiskEffect,
        draw: &Draw,
        call: Identity,
        time: u64,
    ) -> impl Iterator<Item = &DiskFault> {
        let active = self.0.iter().filter(move |fault| fault.has(effect, time));
        active.filter(move |fault| hits(fault.bits(draw, call, Choice::IsAffected), fault.ppm))
    }

    pub fn end(&mut self, slot: usize) {
        self.0.retain(|fault| fault.slot != slot);
    }

    pub fn end_all(&mut self) {
        self.0.clear();
    }

    pub fn make_permanent(&mut self) {
        for fault in &mut self.0 {
            fault.until = FOREVER;
        }
    }
}
