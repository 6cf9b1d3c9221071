//! The disk for the exhaustive search: a [`FileSystem`] without a world. It records every possible crash point, and can
//! fail one call for lack of space.

use contract::disk::{Stat, Storage};
use contract::{DiskError, File, Open, ProcessId};
use kernel::disk::{Doer, FileSystem, Ino, ROOT};
use kernel::{DiskSettings, Profile, Settings};

/// The capacity in bytes: large enough that calls run out of space only on request.
const CAPACITY: u64 = 1 << 40;

const ME: ProcessId = ProcessId(0);

/// A possible crash point.
#[derive(Clone, Debug)]
pub struct Point {
    /// The disk call just before it, in words.
    pub call: String,
    /// The disk at that point.
    pub disk: FileSystem,
}

/// The disk of one process.
#[derive(Clone)]
pub struct TrialDisk {
    /// The current state.
    pub disk: FileSystem,
    handles: Vec<Option<Handle>>,
    /// Counts the calls, to stamp changes.
    clock: u64,
    /// How many calls that need space succeed before one is refused.
    refusal: Option<u32>,
    refused: bool,
    /// Whether the refused call was a write that wrote only half.
    short: bool,
    /// Calls that needed space since [`TrialDisk::refuse`].
    pub takers: u32,
    /// One crash point after each call that may have changed something.
    pub points: Vec<Point>,
    records_points: bool,
}

#[derive(Clone, Copy)]
struct Handle {
    ino: Ino,
    writable: bool,
}

impl TrialDisk {
    /// An empty disk.
    pub fn empty(profile: Profile) -> TrialDisk {
        TrialDisk::after_crash(FileSystem::of(&DiskSettings {
            profile,
            capacity: CAPACITY,
            ..Settings::default().disk
        }))
    }

    /// The disk as a crash left it, for the next start of the process.
    pub fn after_crash(left: FileSystem) -> TrialDisk {
        let clock = left.latest_stamp();
        let handles = Vec::new();
        let points = Vec::new();
        TrialDisk {
            disk: left,
            handles,
            clock,
            refusal: None,
            refused: false,
            short: false,
            takers: 0,
            points,
            records_points: true,
        }
    }

    /// Stops recording crash points, each of which copies the disk. For calls that no crash will interrupt.
    pub fn uninterrupted(self) -> TrialDisk {
        TrialDisk { records_points: false, ..self }
    }

    /// Makes one call fail for lack of space: of the calls that need space from now on, number `after`, counted from 0;
    /// `None` for none. If that call is a write of at least two bytes, it writes half, and the next call fails instead.
    pub fn refuse(&mut self, after: Option<u32>) {
        self.refusal = after;
        self.refused = false;
        self.short = false;
        self.takers = 0;
    }

    /// Counts a call that needs space; returns whether it gets it.
    fn room(&mut self) -> bool {
        self.takers += 1;
        if self.refused || self.refusal != Some(self.takers - 1) {
            return true;
        }
        self.refused = true;
        false
    }

    fn room_or_error(&mut self) -> Result<(), DiskError> {
        if self.room() { Ok(()) } else { Err(DiskError::NoSpace) }
    }

    /// How many of `len` bytes are written. A refused write is cut to half, or fails if it is too short for that.
    fn room_for(&mut self, len: usize) -> Result<usize, DiskError> {
        if self.room() {
            return Ok(len);
        }
        if len < 2 || self.short {
            return Err(DiskError::NoSpace);
        }
        // The next call, most likely for the rest, finds no space.
        self.refusal = Some(self.takers);
        self.refused = false;
        self.short = true;
        Ok(len / 2)
    }

    /// Applies a call that changes the disk, and records the crash point after it.
    fn change<T>(
        &mut self,
        call: impl FnOnce(&FileSystem) -> String,
        change: impl FnOnce(&mut FileSystem, Doer) -> Result<T, DiskError>,
    ) -> Result<T, DiskError> {
        let doer = self.doer();
        let changed = change(&mut self.disk, doer)?;
        self.record_point(call);
        Ok(changed)
    }

    fn record_point(&mut self, call: impl FnOnce(&FileSystem) -> String) {
        if self.records_points {
            self.points.push(Point { call: call(&self.disk), disk: self.disk.clone() });
        }
    }

    fn doer(&mut self) -> Doer {
        self.clock += 1;
        Doer { process: ME, stamp: self.clock, event: self.clock }
    }

    fn handle(&self, file: File) -> Result<Handle, DiskError> {
        self.handles.get(file.0 as usize).copied().flatten().ok_or(DiskError::BadHandle)
    }

    fn writable(&self, file: File) -> Result<Ino, DiskError> {
        let handle = self.handle(file)?;
        if handle.writable { Ok(handle.ino) } else { Err(DiskError::BadHandle) }
    }

    fn put(&mut self, ino: Ino, offset: usize, bytes: &[u8]) -> Result<usize, DiskError> {
        let grows = offset + bytes.len() > self.disk.len(ino)?;
        let count = if grows { self.room_for(bytes.len())? } else { bytes.len() };
        let call = |disk: &FileSystem| format!("write of {count} bytes at {offset} to {}", path(disk, ino));
        self.change(call, |disk, doer| disk.write(ino, offset, &bytes[..count], doer))?;
        Ok(count)
    }

    fn sync_inode(&mut self, ino: Ino) -> Result<(), DiskError> {
        let call = |disk: &FileSystem| format!("sync of {}", path(disk, ino));
        self.change(call, |disk, doer| disk.sync(ino, doer).map(|_| disk.settle_all()))
    }
}

fn path(disk: &FileSystem, ino: Ino) -> String {
    if ino == ROOT { ".".to_owned() } else { disk.path_of(ino).unwrap_or_else(|| "an unlinked file".to_owned()) }
}

impl Storage for TrialDisk {
    fn open(&mut self, path: &str, mode: Open) -> Result<File, DiskError> {
        let missing = self.disk.resolve(path) == Err(DiskError::NotFound);
        if missing && matches!(mode, Open::Create | Open::CreateNew) {
            self.room_or_error()?;
        }
        let doer = self.doer();
        let (ino, made) = self.disk.open(path, mode, doer)?;
        self.disk.pin(ino);
        if made {
            self.record_point(|_| format!("create {path}"));
        }
        self.handles.push(Some(Handle { ino, writable: mode != Open::Read }));
        Ok(File(self.handles.len() as u32 - 1))
    }

    fn close(&mut self, file: File) {
        if let Some(handle) = self.handles.get_mut(file.0 as usize).and_then(Option::take) {
            self.disk.unpin(handle.ino);
        }
    }

    fn append(&mut self, file: File, bytes: &[u8]) -> Result<usize, DiskError> {
        let ino = self.writable(file)?;
        let end = self.disk.len(ino)?;
        self.put(ino, end, bytes)
    }

    fn read_at(&mut self, file: File, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        let offset = usize::try_from(offset).map_err(|_| DiskError::Invalid)?;
        self.disk.read(self.handle(file)?.ino, offset, into)
    }

    fn write_at(&mut self, file: File, offset: u64, bytes: &[u8]) -> Result<usize, DiskError> {
        let ino = self.writable(file)?;
        let offset = usize::try_from(offset).map_err(|_| DiskError::Invalid)?;
        self.put(ino, offset, bytes)
    }

    fn truncate(&mut self, file: File, len: u64) -> Result<(), DiskError> {
        let ino = self.writable(file)?;
        let len = usize::try_from(len).map_err(|_| DiskError::Invalid)?;
        if len > self.disk.len(ino)? {
            self.room_or_error()?;
        }
        let call = |disk: &FileSystem| format!("truncate {} to {len} bytes", path(disk, ino));
        self.change(call, |disk, doer| disk.resize(ino, len, doer))
    }

    fn len(&mut self, file: File) -> Result<u64, DiskError> {
        Ok(self.disk.len(self.handle(file)?.ino)? as u64)
    }

    fn sync(&mut self, file: File) -> Result<(), DiskError> {
        let ino = self.handle(file)?.ino;
        self.sync_inode(ino)
    }

    fn sync_dir(&mut self, path: &str) -> Result<(), DiskError> {
        if !self.disk.stat(path)?.directory {
            return Err(DiskError::NotDirectory);
        }
        self.sync_inode(self.disk.resolve(path)?)
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.room_or_error()?;
        self.change(|_| format!("rename {from} -> {to}"), |disk, doer| disk.rename(from, to, doer))
    }

    fn link(&mut self, existing: &str, to: &str) -> Result<(), DiskError> {
        self.room_or_error()?;
        self.change(|_| format!("link {existing} as {to}"), |disk, doer| disk.link(existing, to, doer))
    }

    fn unlink(&mut self, path: &str) -> Result<(), DiskError> {
        self.change(|_| format!("unlink {path}"), |disk, doer| disk.unlink(path, doer))
    }

    fn mkdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.room_or_error()?;
        self.change(|_| format!("mkdir {path}"), |disk, doer| disk.mkdir(path, doer))
    }

    fn rmdir(&mut self, path: &str) -> Result<(), DiskError> {
        self.change(|_| format!("rmdir {path}"), |disk, doer| disk.rmdir(path, doer))
    }

    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        self.disk.list(path)
    }

    fn stat(&mut self, path: &str) -> Result<Stat, DiskError> {
        self.disk.stat(path)
    }
}
