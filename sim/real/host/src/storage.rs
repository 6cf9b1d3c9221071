//! The contract's disk over a directory of the real one.
//!
//! Calls go straight to the system call of the same name and block. Paths are relative to the data
//! directory; `..` and absolute paths are refused before the kernel sees them, and symbolic links are
//! not followed. A handle number is never used twice, so a stale handle is an error and never another file.

mod reclaim;

use crate::machine::{Call, MACHINE};
use crate::unsynced::{Unsynced, open_dir_at};
use crate::vitals::Vitals;
use contract::disk::{Space, Stat, Storage};
use contract::{DiskError, Duration, File, Open};
use reclaim::Reclaimer;
use rustix::fd::OwnedFd;
use rustix::fs::{AtFlags, CWD, Dir, FileType, FlockOperation, Mode, OFlags};
use rustix::io::{Errno, retry_on_intr};
use std::collections::BTreeMap;
use std::io;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

/// The file in which a node keeps its disk's identity. Listings leave it out, because it belongs to no actor.
pub const STAMP: &str = "stormproof-stamp";
/// A sync that takes longer is logged.
const SLOW_SYNC: Duration = Duration::from_millis(200);

/// The disk of one process incarnation.
#[derive(Debug)]
pub struct DirStorage {
    root: OwnedFd,
    files: BTreeMap<u32, OpenFile>,
    unsynced: Unsynced,
    reclaimer: Option<Reclaimer>,
    next: u32,
    open_files_max: usize,
    faults: BTreeMap<DiskError, u64>,
    injected: BTreeMap<DiskError, u64>,
    vitals: Arc<Vitals>,
    pub(crate) hook: Option<AssertUnwindSafe<Arc<dyn FileHook>>>,
    pub(crate) resolver: Option<AssertUnwindSafe<Box<dyn Resolver>>>,
}

/// Opens the directories of paths, for a program that must not let the kernel follow their symbolic links.
pub trait Resolver: std::fmt::Debug + Send + Sync {
    /// Opens the directory `path`, or returns `None` to leave that to the kernel.
    fn open_directory(&self, path: &str) -> Result<Option<OwnedFd>, Errno>;
}

/// Lets a node give its disk an identity before the disk holds data, and serve reads from a mapping.
pub trait FileHook: std::fmt::Debug + Send + Sync {
    /// Runs on the thread of a process that is about to create the file `path`, and may block it.
    fn before_create(&self, path: &str);
    /// A mapping of the file that was just opened as `path`, if it should be read through one.
    fn map(&self, path: &str, file: &OwnedFd) -> Option<Box<dyn Mapping>>;
}

/// A file in memory, which shows what is written to the file.
pub trait Mapping: std::fmt::Debug + Send + Sync + std::panic::UnwindSafe + std::panic::RefUnwindSafe {
    /// Fills `into` from this offset on. Returns `false` to leave that to a system call.
    fn read(&self, offset: u64, into: &mut [u8]) -> bool;
}

#[derive(Debug)]
struct OpenFile {
    fd: OwnedFd,
    writable: bool,
    /// Whether the descriptor now has `O_APPEND`, under which Linux ignores the offset of `pwrite`.
    appending: bool,
    mapping: Option<Box<dyn Mapping>>,
}

/// Makes the name of a directory durable, and those of the directories above it on its file system. Any of them may be new,
/// or left by a process that died before it synced them.
pub fn sync_parents(directory: impl std::os::fd::AsFd) -> io::Result<()> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let parent = match rustix::fs::openat(&directory, "..", flags, Mode::empty()) {
        // It belongs to somebody else, who has made what is in it.
        Err(Errno::ACCESS) => return Ok(()),
        opened => opened?,
    };
    let below = rustix::fs::fstat(&directory)?;
    let above = rustix::fs::fstat(&parent)?;
    if below.st_dev != above.st_dev || below.st_ino == above.st_ino {
        return Ok(());
    }
    match rustix::fs::fsync(&parent) {
        // The file system cannot sync directories, or cannot change.
        Err(Errno::INVAL | Errno::ROFS) => Ok(()),
        synced => synced.map_err(io::Error::from).and_then(|()| sync_parents(parent)),
    }
}

impl DirStorage {
    /// Opens `data_dir`, which is made durably if it is missing. At most `open_files_max` files are open at once.
    pub fn open_dir(data_dir: &Path, open_files_max: usize) -> io::Result<DirStorage> {
        std::fs::create_dir_all(data_dir)?;
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
        let root = rustix::fs::openat(CWD, data_dir, flags, Mode::empty())?;
        sync_parents(&root)?;
        let files = BTreeMap::new();
        let faults = BTreeMap::new();
        let vitals = Arc::default();
        Ok(DirStorage {
            root,
            files,
            unsynced: Unsynced::default(),
            reclaimer: None,
            next: 1,
            open_files_max,
            faults,
            injected: BTreeMap::new(),
            vitals,
            hook: None,
            resolver: None,
        })
    }

    /// Leaves the slow part of each `unlink` to another thread, so that the process goes on serving.
    #[cfg_attr(not(feature = "cluster"), expect(dead_code, reason = "only nodes serve requests"))]
    pub(crate) fn reclaim_in_background(&mut self) {
        self.reclaimer = Some(Reclaimer::default());
    }

    /// Measures its syncs.
    pub fn vitals(&self) -> &Arc<Vitals> {
        &self.vitals
    }

    /// Runs a sync and measures it.
    fn sync_call(&mut self, sync: impl FnMut(&mut Self) -> Result<(), Errno>) -> Result<(), DiskError> {
        let started = Instant::now();
        let result = self.device(Call::Sync, sync);
        let took = started.elapsed();
        self.vitals.synced(took);
        if took > SLOW_SYNC {
            tracing::warn!(took_ms = took.as_millis() as u64, "slow disk: a sync took long");
        }
        result
    }

    /// The calls that the device or the file system failed since the last look, by error: no space, EIO
    /// and read-only. Errors of the caller's own making are not among them.
    pub fn take_faults(&mut self) -> BTreeMap<DiskError, u64> {
        std::mem::take(&mut self.faults)
    }

    /// The same for errors that were injected, and did not come from the operating system.
    pub fn take_injected(&mut self) -> BTreeMap<DiskError, u64> {
        std::mem::take(&mut self.injected)
    }

    /// Runs a system call that reaches the device, under the faults that are injected.
    fn device<T>(&mut self, kind: Call, call: impl FnMut(&mut Self) -> Result<T, Errno>) -> Result<T, DiskError> {
        let Some((error, takes_effect)) = MACHINE.disk(kind) else { return self.call(call) };
        if takes_effect {
            self.call(call)?;
        }
        *self.injected.entry(error).or_insert(0) += 1;
        Err(error)
    }

    /// Runs a system call, again if a signal interrupted it, and notes what the device failed.
    fn call<T>(&mut self, mut call: impl FnMut(&mut Self) -> Result<T, Errno>) -> Result<T, DiskError> {
        let result = retry_on_intr(|| call(self)).map_err(disk_error);
        if let Err(error @ (DiskError::NoSpace | DiskError::Io | DiskError::ReadOnly)) = &result {
            *self.faults.entry(*error).or_insert(0) += 1;
        }
        result
    }

    /// Like [`relative`], for a name that is about to change.
    fn changing(&mut self, path: &str) -> Result<String, DiskError> {
        let path = relative(path)?;
        self.unsynced.before_change(&self.root, &path);
        Ok(path)
    }

    /// Calls `call` with a directory and a name in it that together stand for `path`.
    fn at<T>(&self, path: &str, call: impl FnOnce(&OwnedFd, &str) -> Result<T, Errno>) -> Result<T, Errno> {
        if let (Some(resolver), Some((parent, name))) = (&self.resolver, path.rsplit_once('/'))
            && let Some(directory) = resolver.open_directory(parent)?
        {
            return call(&directory, name);
        }
        call(&self.root, path)
    }

    fn file(&self, file: File) -> Result<&OpenFile, Errno> {
        self.files.get(&file.0).ok_or(Errno::BADF)
    }

    /// The descriptor for writing, in append mode or not.
    fn writer(&mut self, file: File, appending: bool) -> Result<&OwnedFd, Errno> {
        let open = self.files.get_mut(&file.0).ok_or(Errno::BADF)?;
        if !open.writable {
            return Err(Errno::BADF);
        }
        if open.appending != appending {
            let flags = if appending { OFlags::APPEND } else { OFlags::empty() };
            rustix::fs::fcntl_setfl(&open.fd, flags)?;
            open.appending = appending;
        }
        Ok(&open.fd)
    }
}

impl Storage for DirStorage {
    fn open(&mut self, path: &str, mode: Open) -> Result<File, DiskError> {
        let path = relative(path)?;
        if self.files.len() >= self.open_files_max || self.next == u32::MAX {
            return Err(DiskError::TooManyOpen);
        }
        if let (Some(hook), Open::Create | Open::CreateNew) = (&self.hook, mode) {
            hook.before_create(&path);
        }
        if matches!(mode, Open::Create | Open::CreateNew) {
            self.unsynced.before_change(&self.root, &path);
        }
        let access = match mode {
            Open::Read => OFlags::RDONLY,
            Open::Write => OFlags::RDWR,
            Open::Create => OFlags::RDWR | OFlags::CREATE,
            Open::CreateNew => OFlags::RDWR | OFlags::CREATE | OFlags::EXCL,
        };
        // NONBLOCK: something that is not a file (a FIFO) must not stop the process before it is refused.
        let flags = access | OFlags::CLOEXEC | OFlags::NOFOLLOW | OFlags::NONBLOCK;
        let permissions = Mode::from_raw_mode(0o644);
        let kind = if mode == Open::Read { Call::Read } else { Call::Change };
        let fd =
            self.device(kind, |disk| disk.at(&path, |dir, name| rustix::fs::openat(dir, name, flags, permissions)))?;
        match FileType::from_raw_mode(self.call(|_| rustix::fs::fstat(&fd))?.st_mode) {
            FileType::RegularFile => {}
            FileType::Directory => return Err(DiskError::IsDirectory),
            _ => return Err(DiskError::Invalid),
        }
        let handle = self.next;
        self.next += 1;
        let mapping = self.hook.as_ref().and_then(|hook| hook.map(&path, &fd));
        let replaced =
            self.files.insert(handle, OpenFile { fd, writable: mode != Open::Read, appending: false, mapping });
        assert!(replaced.is_none(), "a handle number is used once");
        Ok(File(handle))
    }

    fn close(&mut self, file: File) {
        self.files.remove(&file.0);
    }

    fn lock_shared(&mut self, file: File) -> Result<(), DiskError> {
        self.call(|disk| rustix::fs::flock(&disk.file(file)?.fd, FlockOperation::LockShared))
    }

    fn is_locked(&mut self, file: File) -> Result<bool, DiskError> {
        self.call(|disk| {
            let fd = &disk.file(file)?.fd;
            match rustix::fs::flock(fd, FlockOperation::NonBlockingLockExclusive) {
                Ok(()) => rustix::fs::flock(fd, FlockOperation::Unlock).map(|()| false),
                Err(Errno::WOULDBLOCK) => Ok(true),
                Err(other) => Err(other),
            }
        })
    }

    fn append(&mut self, file: File, bytes: &[u8]) -> Result<usize, DiskError> {
        let bytes = &bytes[..MACHINE.part(bytes.len())];
        let written = self.device(Call::Change, |disk| rustix::io::write(disk.writer(file, true)?, bytes))?;
        some_progress(written, bytes)
    }

    fn read_at(&mut self, file: File, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        let read = self.device(Call::Read, |disk| match disk.file(file)? {
            OpenFile { mapping: Some(mapping), .. } if mapping.read(offset, into) => Ok(into.len()),
            open => rustix::io::pread(&open.fd, &mut *into, offset),
        })?;
        Ok(MACHINE.part(read))
    }

    fn write_at(&mut self, file: File, offset: u64, bytes: &[u8]) -> Result<usize, DiskError> {
        let bytes = &bytes[..MACHINE.part(bytes.len())];
        let written = self.device(Call::Change, |disk| rustix::io::pwrite(disk.writer(file, false)?, bytes, offset))?;
        some_progress(written, bytes)
    }

    fn truncate(&mut self, file: File, len: u64) -> Result<(), DiskError> {
        self.device(Call::Change, |disk| match disk.file(file)? {
            open if open.writable => rustix::fs::ftruncate(&open.fd, len),
            _ => Err(Errno::BADF),
        })
    }

    fn len(&mut self, file: File) -> Result<u64, DiskError> {
        let stat = self.call(|disk| rustix::fs::fstat(&disk.file(file)?.fd))?;
        Ok(u64::try_from(stat.st_size).unwrap_or(0))
    }

    fn sync(&mut self, file: File) -> Result<(), DiskError> {
        self.sync_call(|disk| rustix::fs::fsync(&disk.file(file)?.fd))
    }

    fn sync_dir(&mut self, path: &str) -> Result<(), DiskError> {
        let path = relative(path)?;
        let directory = self.call(|disk| disk.unsynced.for_sync(&disk.root, &path))?;
        self.sync_call(|_| rustix::fs::fsync(&directory))
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        let from = self.changing(from)?;
        let to = self.changing(to)?;
        self.device(Call::Change, |disk| {
            disk.at(&from, |old, from| disk.at(&to, |new, to| rustix::fs::renameat(old, from, new, to)))
        })
    }

    fn link(&mut self, existing: &str, to: &str) -> Result<(), DiskError> {
        let existing = relative(existing)?;
        let to = self.changing(to)?;
        let flags = AtFlags::empty();
        self.device(Call::Change, |disk| {
            disk.at(&existing, |old, from| disk.at(&to, |new, to| rustix::fs::linkat(old, from, new, to, flags)))
        })
    }

    fn unlink(&mut self, path: &str) -> Result<(), DiskError> {
        let path = self.changing(path)?;
        let held = self.reclaimer.as_ref().and_then(|_| reclaim::hold(&self.root, &path));
        self.device(Call::Change, |disk| {
            disk.at(&path, |dir, name| rustix::fs::unlinkat(dir, name, AtFlags::empty()))
        })?;
        if let Some((reclaimer, file)) = self.reclaimer.as_mut().zip(held) {
            reclaimer.close(file);
        }
        Ok(())
    }

    fn mkdir(&mut self, path: &str) -> Result<(), DiskError> {
        let path = self.changing(path)?;
        self.device(Call::Change, |disk| {
            disk.at(&path, |dir, name| rustix::fs::mkdirat(dir, name, Mode::from_raw_mode(0o755)))
        })
    }

    fn rmdir(&mut self, path: &str) -> Result<(), DiskError> {
        let path = self.changing(path)?;
        self.device(Call::Change, |disk| {
            disk.at(&path, |dir, name| rustix::fs::unlinkat(dir, name, AtFlags::REMOVEDIR))
        })
    }

    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        let path = relative(path)?;
        let directory = self.call(|disk| open_dir_at(&disk.root, &path))?;
        let entries = self.device(Call::Read, |_| Dir::read_from(&directory)?.collect::<Result<Vec<_>, Errno>>())?;
        let names = entries.iter().map(|entry| entry.file_name().to_string_lossy().into_owned());
        let mut names: Vec<String> = names.filter(|name| name != "." && name != "..").collect();
        if path == "." {
            names.retain(|name| name.trim_suffix(".new") != STAMP);
        }
        names.sort();
        Ok(names)
    }

    fn stat(&mut self, path: &str) -> Result<Stat, DiskError> {
        let path = relative(path)?;
        let stat =
            self.call(|disk| disk.at(&path, |dir, name| rustix::fs::statat(dir, name, AtFlags::SYMLINK_NOFOLLOW)))?;
        let directory = FileType::from_raw_mode(stat.st_mode) == FileType::Directory;
        let len = if directory { 0 } else { u64::try_from(stat.st_size).unwrap_or(0) };
        Ok(Stat { len, directory, inode: stat.st_ino })
    }

    fn space(&mut self) -> Result<Space, DiskError> {
        let usage = self.call(|disk| rustix::fs::fstatvfs(&disk.root))?;
        // A file system without a limit, such as ramfs, reports no blocks.
        if usage.f_blocks == 0 {
            return Err(DiskError::Invalid);
        }
        Ok(Space::new(usage.f_bavail.saturating_mul(usage.f_frsize), usage.f_blocks.saturating_mul(usage.f_frsize)))
    }
}

/// A path below the data directory, as the kernel is given it; the directory itself is `.`.
fn relative(path: &str) -> Result<String, DiskError> {
    if path.starts_with('/') || path.contains('\0') {
        return Err(DiskError::Invalid);
    }
    let names: Vec<&str> = path.split('/').filter(|name| !name.is_empty() && *name != ".").collect();
    if names.contains(&"..") {
        return Err(DiskError::Invalid);
    }
    Ok(if names.is_empty() { ".".to_owned() } else { names.join("/") })
}

/// The contract promises that a short write is at least one byte; a device that takes none has failed.
fn some_progress(written: usize, bytes: &[u8]) -> Result<usize, DiskError> {
    assert!(written <= bytes.len(), "the kernel writes no more than it was given");
    if written == 0 && !bytes.is_empty() { Err(DiskError::Io) } else { Ok(written) }
}

fn disk_error(errno: Errno) -> DiskError {
    match errno {
        Errno::NOSPC | Errno::DQUOT => DiskError::NoSpace,
        Errno::IO => DiskError::Io,
        Errno::ROFS => DiskError::ReadOnly,
        Errno::NOENT => DiskError::NotFound,
        Errno::EXIST => DiskError::Exists,
        Errno::INVAL => DiskError::Invalid,
        Errno::ISDIR => DiskError::IsDirectory,
        Errno::NOTDIR => DiskError::NotDirectory,
        Errno::BADF => DiskError::BadHandle,
        Errno::MFILE | Errno::NFILE => DiskError::TooManyOpen,
        other => DiskError::Other(other.raw_os_error()),
    }
}
