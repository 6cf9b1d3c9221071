//! How storage faults affect disk calls. Every random choice is keyed by the call's identity
//! and the fault's slot. A fault counts as fired if it changed what the call did.

use super::Occurrence;
use crate::disk::profile::Profile;
use crate::disk::{Doer, FileSystem, Ino};
use crate::disk_fault::{Choice, DiskEffect, DiskFault, DiskFaults};
use crate::draw::{Identity, Step, hits, within};
use crate::fault::{Fault, FaultKind};
use crate::impacts::Impact;
use crate::syscall::ProcessHost;
use crate::world::World;
use contract::time::nanos;
use contract::{DiskError, ProcessId};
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
/// An application makes only a few small steps during a fault.
const LAST_BYTES_OF_STEPS: u64 = 256;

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

/// A fault that affects a call.
struct Hit {
    slot: usize,
    /// Random bits for [`Choice::Amount`].
    bits: u64,
}

/// The error with which a fault refuses an operation, and its probability in parts per million.
fn error_for(fault: &DiskFault, operation: Operation) -> Option<(DiskError, u32)> {
    use {DiskEffect as E, Operation as O};
    let opens = matches!(operation, O::OpenToRead | O::OpenToWrite | O::Create);
    let creates = matches!(operation, O::Create | O::MakeDirectory);
    let syncs = matches!(operation, O::Sync | O::SyncClean);
    let needs_writable = !matches!(operation, O::OpenToRead | O::Read | O::SyncClean);
    match fault.effect {
        E::TooManyOpen => opens.then_some((DiskError::TooManyOpen, fault.ppm)),
        E::ReadOnly => needs_writable.then_some((DiskError::ReadOnly, ALWAYS_PPM)),
        E::IoError => (!syncs).then_some((DiskError::Io, fault.ppm)),
        E::FsyncFailure => syncs.then_some((DiskError::Io, fault.ppm)),
        E::InodeExhaustion => creates.then_some((DiskError::NoSpace, ALWAYS_PPM)),
        E::Full if operation == O::Sync => Some((DiskError::NoSpace, FULL_SYNC_PPM)),
        E::Full => (creates || operation == O::Rename).then_some((DiskError::NoSpace, FULL_NAME_PPM)),
        // Each of these has a method of `ProcessHost` below, which `disk_calls.rs` calls.
        E::Slow | E::Hung | E::FsyncLie | E::ShortIo => None,
        E::MisdirectedWrite | E::MisdirectedRead | E::PhantomWrite => None,
    }
}

impl World {
    /// Applies `effect` to the target's disk calls during the occurrence.
    pub(super) fn affect_disk(&mut self, effect: DiskEffect, fault: &Fault, occurrence: &mut Occurrence) {
        let last_bytes = if self.work.aims_faults { LAST_BYTES_OF_STEPS } else { LAST_BYTES };
        self.nodes[occurrence.target].disk_faults.add(DiskFault {
            slot: occurrence.slot,
            key: self.slots[occurrence.slot].key_in(occurrence.slot) as usize,
            effect,
            ppm: fault.chance_ppm,
            amount: fault.amount,
            until: self.now + occurrence.lasts,
            room: within(occurrence.rng.next_u64(), 0, last_bytes),
            failed_syncs: BTreeSet::new(),
        });
    }

    /// Ends a hung call of `process` now, and moves the effects that it delayed forward by the time saved.
    pub(crate) fn end_hung_call(&mut self, process: ProcessId) {
        let state = &mut self.processes[process];
        let rest = state.hung_until.saturating_sub(self.now);
        if rest > 0 && state.busy_until >= state.hung_until {
            state.busy_until -= rest;
            state.hung_until = self.now;
            self.shift_effects(process, -(rest as i64));
            self.schedule_wake(process);
        }
    }

    /// Flips bits or makes sectors unreadable at rest. Each file has its own random draws.
    pub(super) fn corrupt_at_rest(&mut self, fault: &Fault, occurrence: &mut Occurrence) {
        let Occurrence { slot, target, .. } = *occurrence;
        let identity = Identity(occurrence.rng.next_u64());
        let (key, owner) = (self.fault_key(slot) as usize, self.disk_node(target));
        for ino in self.disk_of(target).files() {
            let bits = |nth| self.draw.slot_bits(identity.then(Step::Disk, ino, nth), key);
            if !hits(bits(0), fault.chance_ppm) {
                continue;
            }
            let disk = &mut self.nodes[owner].disk;
            let (place, what) = match fault.kind {
                FaultKind::BitRot => (disk.rot(ino, [bits(1), bits(2)], slot, self.now), "a bit flips in byte"),
                _ => (disk.spoil(ino, bits(1), slot, self.now), "a sector becomes unreadable at byte"),
            };
            let Some(place) = place else { continue };
            self.faults.record_damage(target);
            if self.trace.narrates() {
                let path = self.disk_of(target).path_of(ino).unwrap_or_default();
                self.remark(format!("{what} {place} of {path}"));
            }
        }
    }

    /// Labels and changes what the power losses of a run discard. Call it before the first event.
    pub fn begin_disk_experiment(&mut self, experiment: crate::DiskExperiment) {
        for node in self.nodes.iter_mut() {
            node.disk.begin_experiment(experiment);
        }
    }
}

impl ProcessHost<'_> {
    fn disk_faults(&mut self) -> &mut DiskFaults {
        &mut self.world.nodes[self.node].disk_faults
    }

    /// The faults that have this effect on the call.
    fn affecting(&self, effect: DiskEffect, about: Identity) -> Vec<Hit> {
        let draw = &self.world.draw;
        let faults = self.world.nodes[self.node].disk_faults.affecting(effect, draw, about, self.local);
        faults.map(|fault| Hit { slot: fault.slot, bits: fault.bits(draw, about, Choice::Amount) }).collect()
    }

    /// How long a call takes if it normally takes `usual`. A slow disk adds a delay; a hung one
    /// returns at the end of the occurrence.
    #[cold]
    pub(crate) fn prolonged(&mut self, about: Identity, usual: u64) -> u64 {
        let World { nodes, processes, faults, draw, .. } = &mut *self.world;
        let disk_faults = &nodes[self.node].disk_faults;
        let mut time = usual;
        for slow in disk_faults.affecting(DiskEffect::Slow, draw, about, self.local) {
            faults.fired(slow.slot);
            let bits = slow.bits(draw, about, Choice::Amount);
            time = time.saturating_add(within(bits, nanos(slow.amount.least), nanos(slow.amount.most)));
        }
        for hung in disk_faults.affecting(DiskEffect::Hung, draw, about, self.local) {
            if hung.until > self.local.saturating_add(time) {
                faults.fired(hung.slot);
                faults.impacts.record(hung.slot, self.node, Impact::HungCall, hung.until - 1);
                time = hung.until - self.local;
                processes[self.process].hung_until = hung.until;
            }
        }
        time
    }

    /// Whether the disk refuses the operation. A failing device may report the error after the work
    /// was done; a full or read-only file system refuses it beforehand.
    #[cold]
    pub(crate) fn refusal(&mut self, about: Identity, operation: Operation) -> Option<Refusal> {
        let World { nodes, faults, draw, .. } = &mut *self.world;
        for fault in &nodes[self.node].disk_faults.0 {
            let Some((error, ppm)) = error_for(fault, operation) else { continue };
            if self.local > fault.until || !hits(fault.bits(draw, about, Choice::IsAffected), ppm) {
                continue;
            }
            faults.fired_on_disk(self.local, fault.slot, self.node);
            let changes = !matches!(operation, Operation::Read | Operation::OpenToRead | Operation::OpenToWrite);
            let done = error == DiskError::Io && changes && hits(fault.bits(draw, about, Choice::IsDone), DONE_PPM);
            return Some(Refusal { error, done });
        }
        None
    }

    /// How many of `whole` bytes one call transfers; at least one, unless `whole` is 0.
    #[cold]
    pub(crate) fn shortened(&mut self, about: Identity, whole: usize) -> usize {
        let mut count = whole;
        for Hit { slot, bits } in self.affecting(DiskEffect::ShortIo, about) {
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
        for full in disk_faults.filter(|it| it.has(DiskEffect::Full, self.local)) {
            if wanted > full.room {
                faults.fired_on_disk(self.local, full.slot, self.node);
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
        let mut lies = self.disk_faults().0.iter_mut().filter(|it| it.has(DiskEffect::FsyncLie, time));
        let Some(slot) = lies.find_map(|it| it.failed_syncs.insert(ino).then_some(it.slot)) else { return Ok(()) };
        let event = self.world.now;
        self.world.faults.fired_on_disk(time, slot, self.node);
        self.disk().abandon(ino, event)?;
        Err(DiskError::Io)
    }

    /// Writes the bytes to another place if a fault says so, and returns whether it did. The
    /// intended range keeps its contents, and the file grows as if it had been written.
    #[cold]
    pub(crate) fn misdirect_write(
        &mut self,
        about: Identity,
        ino: Ino,
        offset: usize,
        bytes: &[u8],
        doer: Doer,
    ) -> Result<bool, DiskError> {
        let end = offset + bytes.len();
        for Hit { slot, bits } in self.affecting(DiskEffect::MisdirectedWrite, about) {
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
        if let Some(Hit { slot, .. }) = self.affecting(DiskEffect::PhantomWrite, about).first() {
            self.disk().forget_last(ino, *slot);
        }
    }

    /// Replaces the bytes just read with those of another place, if a fault says so.
    #[cold]
    pub(crate) fn misdirect_read(
        &mut self,
        about: Identity,
        ino: Ino,
        offset: usize,
        into: &mut [u8],
    ) -> Result<(), DiskError> {
        for Hit { slot, bits } in self.affecting(DiskEffect::MisdirectedRead, about) {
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
        let blemishes: Vec<_> = self.world.nodes[self.disk_node].disk.blemishes(ino, range).collect();
        let fails = blemishes.iter().any(|blemish| blemish.unreadable);
        for blemish in blemishes {
            // A read that fails returns no bytes, so flipped bits have no effect on it.
            if blemish.unreadable {
                self.world.faults.fired_on_disk(self.local, blemish.slot, self.node);
            } else if !fails {
                self.world.faults.fired(blemish.slot);
            }
        }
        if fails { Err(DiskError::Io) } else { Ok(()) }
    }

    /// Records that durable data of this node was lost or corrupted.
    pub(crate) fn damage(&mut self, what: impl FnOnce(&FileSystem) -> String) {
        self.world.faults.record_damage(self.node);
        if self.world.trace.narrates() {
            let text = what(&self.world.nodes[self.disk_node].disk);
            self.world.remark(text);
        }
    }
}
