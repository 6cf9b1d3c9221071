//! How storage faults affect disk calls. Every random choice is keyed by the call's identity
//! and the fault's slot. A fault counts as fired if it changed what the call did.

use crate::disk::{Doer, FileSystem, Ino};
use crate::disk_fault::{DiskFault, DiskFaults};
use crate::draw::{Draw, Identity, Step, hits, within};
use crate::fault::{FaultKind, FaultSpec};
use crate::settings::Profile;
use crate::syscall::ProcessHost;
use crate::world::World;
use contract::time::nanos;
use contract::{DiskError, NodeId, ProcessId};
use rand_chacha::ChaCha8Rng;
use rand_core::Rng;
use std::collections::BTreeSet;
use std::ops::Range;

/// With a full disk, this share of syncs fails (delayed allocation), in parts per million.
const FULL_SYNC_PPM: u32 = 250_000;
/// With a full disk, this share of creations and renames fails, in parts per million:
/// directories rarely need new space.
const FULL_NAME_PPM: u32 = 500_000;
const ALWAYS_PPM: u32 = 1_000_000;
/// The share of changes and syncs that take effect although a failing device reports an error, in parts per million.
const DONE_PPM: u32 = 500_000;

/// A full disk still accepts up to this many bytes, so that the last write is short.
const LAST_BYTES: u64 = 8_192;

/// Why the disk refuses a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    /// The error that the caller gets.
    pub(crate) error: DiskError,
    /// Whether the call took effect before it failed.
    pub(crate) done: bool,
}

/// What a disk call is about to do, as far as faults distinguish it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    /// Open an existing file for reading.
    OpenToRead,
    /// Open an existing file for writing.
    OpenToWrite,
    /// Make a file and open it.
    Create,
    /// Make a directory.
    MakeDirectory,
    /// Rename or link a file.
    Rename,
    /// Remove a name.
    Unlink,
    /// Change a file's bytes or length.
    Write,
    /// Read bytes or names.
    Read,
    /// Sync a file or directory that has unsynced changes.
    Sync,
    /// Sync one that has none.
    SyncClean,
}

/// The error with which a fault refuses an errand, and its probability in parts per million.
fn refusal(kind: FaultKind, operation: Operation, ppm: u32) -> Option<(DiskError, u32)> {
    use FaultKind as F;
    use Operation as E;
    let syncs = matches!(operation, E::Sync | E::SyncClean);
    let changes = !matches!(operation, E::OpenToRead | E::Read | E::SyncClean);
    match kind {
        F::TooManyOpen if matches!(operation, E::OpenToRead | E::OpenToWrite | E::Create) => {
            Some((DiskError::TooManyOpen, ppm))
        }
        F::ReadOnly if changes => Some((DiskError::ReadOnly, ALWAYS_PPM)),
        F::DiskError if !syncs => Some((DiskError::Io, ppm)),
        F::FsyncFailure if syncs => Some((DiskError::Io, ppm)),
        F::InodeExhaustion if matches!(operation, E::Create | E::MakeDirectory) => {
            Some((DiskError::NoSpace, ALWAYS_PPM))
        }
        F::DiskFull if matches!(operation, E::Create | E::MakeDirectory | E::Rename) => {
            Some((DiskError::NoSpace, FULL_NAME_PPM))
        }
        F::DiskFull if operation == E::Sync => Some((DiskError::NoSpace, FULL_SYNC_PPM)),
        _ => None,
    }
}

impl DiskFault {
    /// Whether it is of this kind and still lasts at `time`.
    fn is(&self, kind: FaultKind, time: u64) -> bool {
        self.kind == kind && time <= self.until
    }

    /// Random bits for a choice about a call under this fault.
    fn bits(&self, draw: &Draw, about: Identity, nth: u32) -> u64 {
        draw.slot_bits(about.then(Step::Disk, 1, nth), self.key)
    }
}

impl DiskFaults {
    /// The faults of one kind that affect a call made at `time`. A handler runs ahead of the world's clock, so a
    /// fault that is still listed may have ended by then.
    fn affecting(&self, kind: FaultKind, draw: &Draw, about: Identity, time: u64) -> impl Iterator<Item = &DiskFault> {
        self.0.iter().filter(move |it| it.is(kind, time) && hits(it.bits(draw, about, 0), it.ppm))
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
                self.nodes[target].disk_faults.add(DiskFault {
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
        let it = &mut self.processes[process];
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
        let gone = std::mem::replace(&mut self.nodes[target].disk, fresh);
        if !gone.is_new() {
            self.faults.record_damage(target);
        }
    }

    /// Flips bits or makes sectors unreadable at rest. Each file has its own random draws.
    fn corrupt_at_rest(&mut self, slot: usize, spec: &FaultSpec, target: NodeId, bits: u64) {
        let (draw, now, key) = (self.draw, self.now, self.settings.fault_key(slot) as usize);
        for ino in self.nodes[target].disk.files() {
            let about = |nth| draw.slot_bits(Identity(bits).then(Step::Disk, ino, nth), key);
            if !hits(about(0), spec.chance_ppm) {
                continue;
            }
            let disk = &mut self.nodes[target].disk;
            let (place, what) = match spec.kind {
                FaultKind::BitRot => (disk.rot(ino, [about(1), about(2)], slot, now), "a bit flips in byte"),
                _ => (disk.spoil(ino, about(1), slot, now), "a sector becomes unreadable at byte"),
            };
            let Some(place) = place else { continue };
            self.faults.record_damage(target);
            if self.trace.narrates() {
                let path = self.nodes[target].disk.path_of(ino).unwrap_or_default();
                self.trace.narrate(format!("{what} {place} of {path}"));
            }
        }
    }
}

impl ProcessHost<'_> {
    fn disk_faults(&mut self) -> &mut DiskFaults {
        &mut self.world.nodes[self.node].disk_faults
    }

    /// The faults of one kind that affect the call: the slot of each, and random bits for its effect.
    fn affecting(&mut self, kind: FaultKind, about: Identity) -> Vec<(usize, u64)> {
        let (draw, time) = (self.world.draw, self.local);
        self.disk_faults().affecting(kind, &draw, about, time).map(|it| (it.slot, it.bits(&draw, about, 1))).collect()
    }

    /// How long a call takes if it normally takes `usual`. A slow disk adds a delay; a hung one
    /// returns at the end of the occurrence.
    #[cold]
    pub(crate) fn prolonged(&mut self, about: Identity, usual: u64) -> u64 {
        let World { nodes, processes, faults, draw, .. } = &mut *self.world;
        let disk_faults = &nodes[self.node].disk_faults;
        let mut time = usual;
        for slow in disk_faults.affecting(FaultKind::SlowDisk, draw, about, self.local) {
            faults.fired(slow.slot);
            time = time.saturating_add(within(slow.bits(draw, about, 1), slow.amount.0, slow.amount.1));
        }
        for hung in disk_faults.affecting(FaultKind::HungDisk, draw, about, self.local) {
            if hung.until > self.local.saturating_add(time) {
                faults.fired(hung.slot);
                time = hung.until - self.local;
                processes[self.process].hung_until = hung.until;
            }
        }
        time
    }

    /// Whether the disk refuses the errand. A failing device may report the error after the work
    /// was done; a full or read-only file system refuses it beforehand.
    #[cold]
    pub(crate) fn refusal(&mut self, about: Identity, operation: Operation) -> Option<Refusal> {
        let (draw, time) = (self.world.draw, self.local);
        let refuses = |it: &DiskFault| {
            let (error, ppm) = refusal(it.kind, operation, it.ppm).filter(|_| time <= it.until)?;
            let changes = !matches!(operation, Operation::Read | Operation::OpenToRead | Operation::OpenToWrite);
            let done = error == DiskError::Io && changes && hits(it.bits(&draw, about, 2), DONE_PPM);
            hits(it.bits(&draw, about, 0), ppm).then_some((it.slot, Refusal { error, done }))
        };
        let (slot, refusal) = self.disk_faults().0.iter().find_map(refuses)?;
        self.world.faults.fired(slot);
        Some(refusal)
    }

    /// How many of `whole` bytes one call transfers; at least one, unless `whole` is 0.
    #[cold]
    pub(crate) fn shortened(&mut self, about: Identity, whole: usize) -> usize {
        let mut count = whole;
        for (slot, bits) in self.affecting(FaultKind::ShortIo, about) {
            if count > 1 {
                self.world.faults.fired(slot);
                count = within(bits, 1, count as u64 - 1) as usize;
            }
        }
        count
    }

    /// How many of `wanted` new bytes fit on a full disk.
    #[cold]
    pub(crate) fn last_room(&mut self, wanted: u64) -> u64 {
        let World { nodes, faults, .. } = &mut *self.world;
        let mut room = wanted;
        let disk_faults = nodes[self.node].disk_faults.0.iter_mut();
        for full in disk_faults.filter(|it| it.is(FaultKind::DiskFull, self.local)) {
            if wanted > full.room {
                faults.fired(full.slot);
            }
            room = room.min(full.room);
            full.room -= wanted.min(full.room);
        }
        room
    }

    /// Fails the first sync of each dirty file or directory, and marks its pages clean. Journaled
    /// directories are spared, because a file system does not survive a failed write to its journal.
    #[cold]
    pub(crate) fn fail_first_sync(&mut self, ino: Ino) -> Result<(), DiskError> {
        let journaled = self.disk().profile() != Profile::PosixMin && self.disk().directory(ino).is_ok();
        if journaled || !self.disk().is_dirty(ino) {
            return Ok(());
        }
        let time = self.local;
        let mut lies = self.disk_faults().0.iter_mut().filter(|it| it.is(FaultKind::FsyncLie, time));
        let Some(slot) = lies.find_map(|it| it.failed_syncs.insert(ino).then_some(it.slot)) else { return Ok(()) };
        let event = self.world.now;
        self.world.faults.fired(slot);
        self.disk().abandon(ino, event)?;
        Err(DiskError::Io)
    }

    /// Writes the bytes to another place if a fault says so, and returns whether it did. The
    /// intended range keeps its contents, and the file grows as if it had been written.
    #[cold]
    pub(crate) fn misdirect_write(
        &mut self,
        about: Identity,
        (ino, offset): (Ino, usize),
        bytes: &[u8],
        doer: Doer,
    ) -> Result<bool, DiskError> {
        let end = offset + bytes.len();
        for (slot, bits) in self.affecting(FaultKind::MisdirectedWrite, about) {
            let process = self.process;
            let Some((victim, start)) = self.disk().elsewhere(process, (ino, offset..end), bits) else { continue };
            let mut room = self.disk().len(victim)? - start;
            if victim == ino && start < offset {
                room = room.min(offset - start);
            }
            if end > self.disk().len(ino)? {
                self.disk().resize(ino, end, doer)?;
            }
            self.disk().write(victim, start, &bytes[..bytes.len().min(room)], doer)?;
            self.world.faults.fired(slot);
            self.damage(|disk| format!("written to byte {start} of {}", disk.path_of(victim).unwrap_or_default()));
            return Ok(true);
        }
        Ok(false)
    }

    /// Makes the device drop the write just made, if a fault says so. The fault counts as fired
    /// when a power loss reveals it, and as damage once a sync has reported success.
    #[cold]
    pub(crate) fn make_phantom(&mut self, about: Identity, ino: Ino) {
        if let Some((slot, _)) = self.affecting(FaultKind::PhantomWrite, about).first() {
            self.disk().forget_last(ino, *slot);
        }
    }

    /// Replaces the bytes just read with those of another place, if a fault says so.
    #[cold]
    pub(crate) fn misdirect_read(
        &mut self,
        about: Identity,
        (ino, offset): (Ino, usize),
        into: &mut [u8],
    ) -> Result<(), DiskError> {
        for (slot, bits) in self.affecting(FaultKind::MisdirectedRead, about) {
            let right = (ino, offset..offset + into.len());
            let process = self.process;
            let Some((other, start)) = self.disk().elsewhere(process, right, bits) else { continue };
            let mut wrong = into.to_vec();
            self.disk().read(other, start, &mut wrong)?;
            if wrong != into {
                into.copy_from_slice(&wrong);
                self.world.faults.fired(slot);
            }
        }
        Ok(())
    }

    /// Checks a read for corruption at rest. An unreadable sector fails it; a flipped bit does not.
    #[cold]
    pub(crate) fn check_corruption(&mut self, ino: Ino, range: Range<usize>) -> Result<(), DiskError> {
        let affecting: Vec<(usize, bool)> =
            self.disk().blemishes(ino, range).map(|blemish| (blemish.slot, blemish.unreadable)).collect();
        let fails = affecting.iter().any(|(_, unreadable)| *unreadable);
        affecting
            .iter()
            .filter(|(_, unreadable)| *unreadable == fails)
            .for_each(|(slot, _)| self.world.faults.fired(*slot));
        if fails { Err(DiskError::Io) } else { Ok(()) }
    }

    /// Records that durable data of this node was lost or corrupted.
    pub(crate) fn damage(&mut self, what: impl FnOnce(&FileSystem) -> String) {
        self.world.faults.record_damage(self.node);
        if self.world.trace.narrates() {
            let text = what(&self.world.nodes[self.node].disk);
            self.world.trace.narrate(text);
        }
    }
}
