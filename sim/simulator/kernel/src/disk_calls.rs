//! The kernel's implementation of [`Storage`], with all storage faults.

use crate::disk::footprint::{CHANGE_BYTES, index_bytes};
use crate::disk::image::PAGE;
use crate::disk::{Doer, FileSystem, Growth, Ino};
use crate::draw::{Identity, Purpose, Step};
use crate::effect::{EffectKind, Object};
use crate::inject::disk::{Operation, Refusal};
use crate::process::{Handle, Process};
use crate::span::FOREVER;
use crate::span::Span;
use crate::syscall::ProcessHost;
use crate::world::World;
use contract::disk::{Space, Stat, Storage};
use contract::machine::DiskTiming;
use contract::{DiskError, Fact, File, Open, mark};
use std::ops::Range;

/// Identifies a disk call in the fingerprint.
#[derive(Clone, Copy)]
enum Call {
    Open = 1,
    Close,
    Append,
    Read,
    Write,
    Truncate,
    Sync,
    SyncDir,
    Rename,
    Link,
    Unlink,
    Mkdir,
    List,
    Rmdir,
    SetSparse,
    SyncRange,
}

/// A call that has begun.
#[derive(Clone, Copy)]
struct StartedCall {
    /// Keys every random choice about it.
    about: Identity,
    /// How long it takes.
    time: u64,
    /// Whether any storage fault is active, and may affect it.
    is_faulty: bool,
}

impl ProcessHost<'_> {
    /// A change takes effect in the middle of its call, so that a crash can fall before and after it.
    /// On a shared path it takes effect at the start, because other processes see it from then on.
    #[inline(always)]
    fn doer(&mut self, what: EffectKind, object: Object<'_>, time: u64, shared: bool) -> Doer {
        self.reserve_memory(CHANGE_BYTES);
        let stamp = if shared { self.local } else { self.local + time / 2 };
        if self.disk_timing != DiskTiming::Hidden {
            let is_cached = self.disk_timing == DiskTiming::Cached;
            self.effect(what, || if is_cached { Object::Mapping } else { object }, stamp);
        }
        Doer { process: self.process, stamp, event: self.world.now }
    }

    /// Adds a disk call to the fingerprint and returns its identity.
    #[inline(always)]
    fn call(&mut self, call: Call, number: u64, bytes: &[u8]) -> Identity {
        self.calls += 1;
        if self.awaits_crash && !self.bypasses_device() {
            self.world.follow_disk_call(self.process, bytes);
        }
        self.world.trace.absorb(((call as u64) << 56) ^ number, bytes);
        self.identity.then(Step::Disk, 0, self.calls)
    }

    /// Keeps the arguments that [`ProcessHost::call`] drops in whole or in part.
    #[inline]
    fn detail(&mut self, arguments: impl FnOnce() -> Fact) {
        self.world.detail(self.process, "disk call", arguments);
    }

    /// Starts a disk call that takes time.
    #[inline(always)]
    fn begin(&mut self, call: Call, number: u64, bytes: &[u8], span: Span) -> StartedCall {
        let about = self.call(call, number, bytes);
        let usual = span.draw(self.world.draw.bits(about, Purpose::DiskTime));
        let is_faulty = !self.world.nodes[self.node].disk_faults.is_empty();
        if self.disk_timing != DiskTiming::Blocking {
            let is_faulty = is_faulty && !self.bypasses_device();
            return StartedCall { about, time: self.unblocked_time(about, usual), is_faulty };
        }
        let time = if is_faulty { self.prolonged(about, usual) } else { usual };
        // A handler may make any number of calls, so their sum needs a cap too.
        StartedCall { about, time: time.min((2 * FOREVER).saturating_sub(self.local)), is_faulty }
    }

    /// Runs `act`, unless the disk refuses the call. A refused call may still have taken effect.
    #[inline(always)]
    fn attempt<T>(
        &mut self,
        started: StartedCall,
        operation: Operation,
        act: impl FnOnce(&mut Self) -> Result<T, DiskError>,
    ) -> Result<T, DiskError> {
        let refusal = if started.is_faulty { self.refusal(started.about, operation) } else { None };
        let Some(Refusal { error, done }) = refusal else { return act(self) };
        if done {
            act(self)?;
            if self.world.trace.narrates() {
                self.world.remark(format!("reported as failed, but done: {error}"));
            }
        }
        Err(error)
    }

    fn handle(&self, file: File) -> Result<Handle, DiskError> {
        let handles = &self.world.processes[self.process].handles;
        handles.get(file.0 as usize).copied().flatten().ok_or(DiskError::BadHandle)
    }

    fn writable(&self, file: File) -> Result<Ino, DiskError> {
        let handle = self.handle(file)?;
        if handle.writable { Ok(handle.ino) } else { Err(DiskError::BadHandle) }
    }

    /// How many of `wanted` new bytes fit. Counts them against what is left on a full disk.
    #[inline(always)]
    fn room_for(&mut self, started: StartedCall, wanted: u64) -> u64 {
        let room = self.disk().space().min(wanted);
        if room < wanted
            && let Some(quota) = self.disk().lowest_quota()
        {
            self.world.faults.fired_on_disk(self.local, quota.slot, self.node);
        }
        let may_be_full = started.is_faulty || self.bypasses_device();
        if may_be_full { room.min(self.last_room(wanted)) } else { room }
    }

    /// Writes as much as fits at `offset`.
    #[inline(always)]
    fn put(&mut self, started: StartedCall, ino: Ino, offset: u64, bytes: &[u8]) -> Result<usize, DiskError> {
        if started.is_faulty {
            return self.put_under_faults(started, ino, offset, bytes);
        }
        self.fill(started, ino, offset, bytes)
    }

    /// Apart from [`ProcessHost::put`], whose copy of [`ProcessHost::fill`] then has no code for faults.
    #[inline(never)]
    fn put_under_faults(
        &mut self,
        started: StartedCall,
        ino: Ino,
        offset: u64,
        bytes: &[u8],
    ) -> Result<usize, DiskError> {
        self.attempt(started, Operation::Write, |host| host.fill(started, ino, offset, bytes))
    }

    #[inline(always)]
    fn fill(&mut self, started: StartedCall, ino: Ino, offset: u64, bytes: &[u8]) -> Result<usize, DiskError> {
        let offset = usize::try_from(offset).map_err(|_| DiskError::Invalid)?;
        let whole = bytes.len();
        let bytes = if started.is_faulty { &bytes[..self.shortened(started.about, whole)] } else { bytes };
        let grown = self.disk().needs(ino, Growth::Write(offset..offset + bytes.len()))?;
        let fits = if grown == 0 { 0 } else { self.room_for(started, grown as u64) as usize };
        // A gap before the bytes takes up space first; the bytes get the rest.
        let count = bytes.len().saturating_sub(grown - fits);
        if count < bytes.len() && (count == 0 || self.bypasses_device()) {
            return Err(DiskError::NoSpace);
        }
        if self.disk().is_metered() {
            let gap = offset.saturating_sub(self.disk().len(ino)?);
            self.reserve_memory(count + index_bytes(gap));
        }
        let shared = self.change(ino);
        let doer = self.doer(EffectKind::Write, Object::File(ino), started.time, shared);
        let bytes = &bytes[..count];
        if started.is_faulty && count > 0 && self.misdirect_write(started.about, ino, offset, bytes, doer)? {
            return Ok(count);
        }
        self.disk().write(ino, offset, bytes, doer)?;
        if offset % PAGE + count >= PAGE && grown > 0 {
            let World { nodes, filled_pages, .. } = &mut *self.world;
            nodes[self.disk_node].disk.share_pages(ino, offset..offset + count, filled_pages);
        }
        if started.is_faulty && count > 0 {
            self.make_phantom(started.about, ino);
        }
        Ok(count)
    }

    /// Reads at `offset`, with the effects of storage faults.
    fn get(&mut self, started: StartedCall, ino: Ino, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        self.attempt(started, Operation::Read, |_| Ok(()))?;
        let offset = usize::try_from(offset).map_err(|_| DiskError::Invalid)?;
        let mut count = into.len().min(self.disk().len(ino)?.saturating_sub(offset));
        if started.is_faulty {
            count = self.shortened(started.about, count);
        }
        let into = &mut into[..count];
        self.disk().read(ino, offset, into)?;
        if self.disk().is_blemished(ino) {
            self.check_corruption(ino, offset..offset + count)?;
        }
        if started.is_faulty {
            self.misdirect_read(started.about, ino, offset, into)?;
        }
        Ok(count)
    }

    /// Other processes can see a shared file between two calls of one handler. This kernel cannot
    /// simulate that, so a handler may change shared files only once and must continue in its
    /// next event. Programs hold their disk instead. Returns whether the file is shared.
    #[inline(always)]
    fn change(&mut self, ino: Ino) -> bool {
        let shared = self.disk().is_shared(ino) && !self.world.processes[self.process].is_program;
        if shared {
            self.shared_changes += 1;
            assert!(
                self.shared_changes <= 1,
                "process {} changed files it shares with other processes twice in one handler; \
                 do one change, then go on in a message to yourself (contract: shared paths)",
                self.world.plan.processes[self.process.0 as usize].name
            );
        }
        shared
    }

    fn change_path(&mut self, path: &str) -> bool {
        let Ok(ino) = self.disk().resolve(path) else { return false };
        let process = self.process;
        self.disk().touch_by(ino, process);
        self.change(ino)
    }

    /// Whether other processes use the directory of a path too, and so see a change of its names at once.
    fn in_common(&mut self, path: &str) -> bool {
        let Ok((directory, _)) = self.disk().parent(path) else { return false };
        let process = self.process;
        self.disk().touch_by(directory, process);
        self.disk().is_shared(directory)
    }

    pub(crate) fn disk(&mut self) -> &mut FileSystem {
        &mut self.world.nodes[self.disk_node].disk
    }

    /// The common part of the calls that change names. A NUL separates two `paths`.
    fn rename_like(
        &mut self,
        call: Call,
        operation: Operation,
        paths: &str,
        mut shared: bool,
        act: impl FnOnce(&mut FileSystem, Doer) -> Result<(), DiskError>,
    ) -> Result<(), DiskError> {
        let started = self.begin(call, 0, paths.as_bytes(), self.world.settings.disk.write);
        for path in paths.split('\0') {
            shared |= self.in_common(path);
        }
        let result = self.attempt(started, operation, |host| {
            let doer = host.doer(EffectKind::Name, Object::Names, started.time, shared);
            act(host.disk(), doer)
        });
        self.local += started.time;
        result
    }

    pub(crate) fn sync_bytes(&mut self, file: File, bytes: Range<u64>) -> Result<(), DiskError> {
        self.detail(|| mark!("sync", file = file.0, from = bytes.start, to = bytes.end));
        let started = self.begin(Call::SyncRange, bytes.start, &[], self.world.settings.disk.sync);
        let ino = self.handle(file)?.ino;
        self.sync_inode(started, ino, Some(bytes))
    }

    /// The common part of syncing a directory, a file, or `only` some of its bytes.
    #[inline(always)]
    fn sync_inode(&mut self, started: StartedCall, ino: Ino, only: Option<Range<u64>>) -> Result<(), DiskError> {
        self.local += started.time;
        self.effect(EffectKind::Sync, || Object::File(ino), self.local);
        if started.is_faulty {
            self.fail_first_sync(ino)?;
        }
        let operation =
            if started.is_faulty && self.disk().is_dirty(ino) { Operation::Sync } else { Operation::SyncClean };
        self.attempt(started, operation, |host| {
            let sync = Doer { process: host.process, stamp: host.local, event: host.world.now };
            let has_lied = match only {
                Some(bytes) => host.disk().sync_range(ino, bytes, sync)?,
                None => host.disk().sync(ino, sync)?,
            };
            if has_lied {
                host.damage(|disk| format!("{} is not on the disk", disk.path_of(ino).unwrap_or_default()));
            }
            Ok(())
        })
    }
}

impl Storage for ProcessHost<'_> {
    fn note_oversized_entry(&mut self) {
        self.world.lifecycles[self.process].oversized_in = Some(self.event);
    }
    fn open(&mut self, path: &str, mode: Open) -> Result<File, DiskError> {
        self.detail(|| mark!("open", path = path, mode = format!("{mode:?}")));
        let process @ Process { handles, .. } = &self.world.processes[self.process];
        let is_full = handles.len() >= self.world.limits.open_files && handles.iter().all(Option::is_some);
        if is_full && process.has_host_limits() {
            return Err(DiskError::TooManyOpen);
        }
        let started = self.begin(Call::Open, mode as u64, path.as_bytes(), self.world.settings.disk.write);
        let creates = matches!(mode, Open::Create | Open::CreateNew) && self.disk().resolve(path).is_err();
        let operation = match mode {
            _ if creates => Operation::Create,
            Open::Read => Operation::OpenToRead,
            _ => Operation::OpenToWrite,
        };
        let common = self.in_common(path);
        let opened = self.attempt(started, operation, |host| {
            let doer = if creates {
                host.doer(EffectKind::Name, Object::Names, started.time, common)
            } else {
                Doer { process: host.process, stamp: host.local, event: host.world.now }
            };
            host.disk().open(path, mode, doer)
        });
        self.local += started.time;
        let (ino, _) = opened?;
        self.disk().pin(ino);
        let handle = Some(Handle { ino, writable: mode != Open::Read, locked: false });
        let handles = &mut self.world.processes[self.process].handles;
        match handles.iter().position(Option::is_none) {
            Some(free) => {
                handles[free] = handle;
                Ok(File(free as u32))
            }
            None => {
                handles.push(handle);
                Ok(File(handles.len() as u32 - 1))
            }
        }
    }

    fn close(&mut self, file: File) {
        self.detail(|| mark!("close", file = file.0));
        self.call(Call::Close, u64::from(file.0), &[]);
        if let Ok(handle) = self.handle(file) {
            self.world.processes[self.process].handles[file.0 as usize] = None;
            self.disk().unpin(handle.ino);
        }
    }

    fn lock_shared(&mut self, file: File) -> Result<(), DiskError> {
        let locked = Handle { locked: true, ..self.handle(file)? };
        self.world.processes[self.process].handles[file.0 as usize] = Some(locked);
        Ok(())
    }

    fn is_locked(&mut self, file: File) -> Result<bool, DiskError> {
        let ino = self.handle(file)?.ino;
        for &id in self.world.topology.on(self.node).iter() {
            let process = &self.world.processes[id];
            let holds = process.handles.iter().flatten().any(|handle| handle.locked && handle.ino == ino);
            if holds || process.locks_at_exit.contains(&ino) && self.world.has_pid(id, process.pid) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn append(&mut self, file: File, bytes: &[u8]) -> Result<usize, DiskError> {
        self.detail(|| mark!("append", file = file.0));
        let started = self.begin(Call::Append, u64::from(file.0), bytes, self.world.settings.disk.write);
        let ino = self.writable(file)?;
        let end = self.disk().len(ino)? as u64;
        let result = self.put(started, ino, end, bytes);
        self.local += started.time;
        result
    }

    fn read_at(&mut self, file: File, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        self.detail(|| mark!("read", file = file.0, offset = offset, length = into.len()));
        let started = self.begin(Call::Read, offset, &[], self.world.settings.disk.read);
        let ino = self.handle(file)?.ino;
        let result = self.get(started, ino, offset, into);
        self.local += started.time;
        result
    }

    fn write_at(&mut self, file: File, offset: u64, bytes: &[u8]) -> Result<usize, DiskError> {
        self.detail(|| mark!("write", file = file.0, offset = offset));
        let started = self.begin(Call::Write, offset, bytes, self.world.settings.disk.write);
        let ino = self.writable(file)?;
        let result = self.put(started, ino, offset, bytes);
        self.local += started.time;
        result
    }

    fn truncate(&mut self, file: File, len: u64) -> Result<(), DiskError> {
        self.detail(|| mark!("truncate", file = file.0, length = len));
        let started = self.begin(Call::Truncate, len, &[], self.world.settings.disk.write);
        let ino = self.writable(file)?;
        let new_len = usize::try_from(len).map_err(|_| DiskError::Invalid)?;
        let grown = self.disk().needs(ino, Growth::Resize(new_len))? as u64;
        let result = self.attempt(started, Operation::Write, |host| {
            if grown > 0 && host.room_for(started, grown) < grown {
                return Err(DiskError::NoSpace);
            }
            let old_len = host.disk().len(ino)?;
            host.reserve_memory(index_bytes(new_len.saturating_sub(old_len)));
            let shared = host.change(ino);
            let doer = host.doer(EffectKind::Truncate, Object::File(ino), started.time, shared);
            host.disk().resize(ino, new_len, doer)
        });
        self.local += started.time;
        result
    }

    fn set_sparse(&mut self, file: File, is_sparse: bool) -> Result<(), DiskError> {
        self.detail(|| mark!("set_sparse", file = file.0, sparse = is_sparse));
        let ino = self.writable(file)?;
        let grown = if is_sparse { 0 } else { self.disk().needs(ino, Growth::FillHoles)? as u64 };
        if grown > 0 {
            let started = self.begin(Call::SetSparse, u64::from(file.0), &[], self.world.settings.disk.write);
            self.local += started.time;
            if self.room_for(started, grown) < grown {
                return Err(DiskError::NoSpace);
            }
        }
        self.disk().set_sparse(ino, is_sparse)
    }

    fn len(&mut self, file: File) -> Result<u64, DiskError> {
        let ino = self.handle(file)?.ino;
        Ok(self.disk().len(ino)? as u64)
    }

    fn sync(&mut self, file: File) -> Result<(), DiskError> {
        self.detail(|| mark!("sync", file = file.0));
        let started = self.begin(Call::Sync, u64::from(file.0), &[], self.world.settings.disk.sync);
        let ino = self.handle(file)?.ino;
        self.sync_inode(started, ino, None)
    }

    fn sync_dir(&mut self, path: &str) -> Result<(), DiskError> {
        let started = self.begin(Call::SyncDir, 0, path.as_bytes(), self.world.settings.disk.sync);
        let ino = self.disk().resolve(path)?;
        self.disk().directory(ino)?;
        if !self.world.settings.disk.dir_sync {
            return Err(DiskError::Invalid);
        }
        let synced = self.sync_inode(started, ino, None);
        // The real host opens a directory before it changes it, and so learns of the failed syncs of other processes.
        let id = self.process;
        let Process { started: since, is_program, .. } = self.world.processes[id];
        if !is_program && self.disk().take_sync_error(ino, id, since) {
            return synced.and(Err(DiskError::Io));
        }
        synced
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        let shared = self.change_path(from);
        self.rename_like(Call::Rename, Operation::Rename, &[from, "\0", to].concat(), shared, |disk, doer| {
            disk.rename(from, to, doer)
        })
    }

    fn link(&mut self, existing: &str, to: &str) -> Result<(), DiskError> {
        let shared = self.change_path(existing);
        self.rename_like(Call::Link, Operation::Rename, &[existing, "\0", to].concat(), shared, |disk, doer| {
            disk.link(existing, to, doer)
        })
    }

    fn unlink(&mut self, path: &str) -> Result<(), DiskError> {
        let shared = self.change_path(path);
        self.rename_like(Call::Unlink, Operation::Unlink, path, shared, |disk, doer| disk.unlink(path, doer))
    }

    fn mkdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.rename_like(Call::Mkdir, Operation::MakeDirectory, path, false, |disk, doer| disk.mkdir(path, doer))
    }

    fn rmdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.rename_like(Call::Rmdir, Operation::Unlink, path, false, |disk, doer| disk.rmdir(path, doer))
    }

    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        let started = self.begin(Call::List, 0, path.as_bytes(), self.world.settings.disk.read);
        self.local += started.time;
        self.attempt(started, Operation::Read, |host| host.disk().list(path))
    }

    fn stat(&mut self, path: &str) -> Result<Stat, DiskError> {
        self.disk().stat(path)
    }

    fn space(&mut self) -> Result<Space, DiskError> {
        // The fault `disk_full` does not show here, so that writers still meet errors that they could not foresee.
        Ok(Space::new(self.disk().space(), self.disk().capacity()))
    }
}
