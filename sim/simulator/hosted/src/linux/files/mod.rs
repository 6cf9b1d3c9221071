//! Files and directories on the node's disk.
//!
//! Each disk call takes time, may meet a fault and is a crash point. So a system call first finds its own errors with
//! `stat` and `len`, which are free, and then makes only the disk calls that Linux would need the device for.

mod attributes;
mod copy;
mod data;
mod defaults;
pub mod encoding;
mod fifo;
mod hosts;
mod inotify;
mod links;
mod listing;
mod locks;
pub mod mapped;
mod metadata;
mod missing;
pub mod mounted;
mod names;
mod network;
mod open;
pub mod overlay;
mod owners;
mod paths;
mod processes;
mod project;
mod provided;
pub mod robust;
mod scripts;
mod sharing;
mod special;
mod system;
mod watches;

use super::Os;
use super::call::{Call, Reply, Stop, errno, lack};
use super::descriptors::Object;
use super::ids::{FileId, Handle};
use crate::abi::memory::{Sink, Source};
use crate::abi::syscall::NameCall;
use crate::volume::Volume;
use contract::DiskError;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

pub use paths::Location;

#[derive(Default)]
pub struct Files {
    open: Vec<Option<OpenFile>>,
    /// The open named pipes, by inode.
    fifos: BTreeMap<u64, fifo::Fifo>,
    views: Vec<Arc<mapped::View>>,
    inodes: attributes::Inodes,
    locks: locks::Locks,
    mutexes: robust::Mutexes,
    specials: special::Specials,
    layer: provided::Layer,
    overlay: overlay::Overlay,
    pub(super) watchers: watches::Watchers,
    /// The files of this machine that have been reported, by inode.
    inputs: BTreeSet<u64>,
    /// When a provided file was first read. `/proc` gives that as the start of the process.
    first_read: Option<contract::Time>,
    /// The wall-clock time of the boot, as of the latest such read.
    booted: contract::Duration,
    /// The boot id is the boot time in milliseconds as of the first read, so that a clock jump does not change it.
    boot_id: Option<u64>,
    /// Each read draws this anew, for `/proc/sys/kernel/random/uuid` and the order of replicas.
    read_seed: u64,
    listing_seed: Option<u64>,
    /// The version of a shared disk at the end of the last turn, or at the start of this one.
    disk_version: u64,
}

/// An open file description.
pub struct OpenFile {
    location: paths::Location,
    inode: u64,
    /// In a directory it counts entries.
    offset: u64,
    kind: Kind,
    is_writable: bool,
}

enum Kind {
    Regular {
        file: contract::File,
        /// `O_SYNC` or `O_DSYNC`.
        syncs: bool,
    },
    /// An open directory keeps its entries from when they were first read.
    Directory(Option<Vec<listing::Entry>>),
    /// A file that is not on the disk, with its contents from when its start was last read.
    Provided(Vec<u8>),
    Mounted(std::sync::Arc<crate::mounts::HostFile>),
    /// `O_PATH`.
    Path {
        is_directory: bool,
    },
}

impl Os {
    pub(super) fn name_call(&mut self, call: &mut Call, operation: NameCall<'_>) -> Reply {
        match operation {
            NameCall::Open { path, flags, mode } => match call.held {
                Some(fifo) => self.finish_opening(fifo),
                None => self.open_path(call, path, flags, mode).or_else(|stop| self.explain_missing(path, stop)),
            },
            NameCall::MakeNode { path, mode } if mode as u32 & libc::S_IFMT == libc::S_IFIFO => {
                self.make_fifo(path, mode)
            }
            NameCall::MakeNode { .. } => lack(libc::EPERM, "`mknod` for anything but a named pipe"),
            NameCall::MakeDirectory { path, mode } => self.make_directory(path, mode),
            NameCall::Remove { path, flags: 0 } => self.remove_file(path),
            NameCall::Remove { path, flags: libc::AT_REMOVEDIR } => self.remove_directory(path),
            NameCall::Remove { .. } => errno(libc::EINVAL),
            NameCall::Rename { old, new, flags } => self.rename_path(old, new, flags),
            NameCall::Link { old, new, flags } => self.link_file(old, new, flags),
            NameCall::MakeLink { target, path } => self.make_link(target, path),
            NameCall::ReadLink { path, into } => self.read_link(path, into),
            NameCall::RealPath { path, into } => self.real_path(path, into),
            NameCall::Truncate { path, len } => self.truncate_path(path, len),
            NameCall::WorkingDirectory { into } => self.working_directory(into),
            NameCall::ChangeDirectory { path } => self.change_directory(path),
            NameCall::ChangeToOpenDirectory { descriptor } => {
                self.process_mut().working = self.directory_at(descriptor)?;
                Ok(0)
            }
            NameCall::Umask { mask } => Ok(std::mem::replace(&mut self.process_mut().umask, mask & 0o777) as usize),
        }
    }

    pub(super) fn file_read(&mut self, handle: Handle, id: FileId, into: Sink<'_>) -> Reply {
        let count = self.read_file(Descriptor { handle, id }, self.files[id].offset, into)?;
        self.files[id].offset += count as u64;
        Ok(count)
    }

    pub(super) fn file_write(&mut self, handle: Handle, id: FileId, from: Source<'_>, flags: i32) -> Reply {
        let written = self.write_file(Descriptor { handle, id }, self.files[id].offset, from, flags)?;
        self.files[id].offset = written.end;
        Ok((written.end - written.start) as usize)
    }

    /// Releases a file whose last descriptor has been closed.
    pub(super) fn file_close(&mut self, id: FileId) {
        let mask = if self.files[id].is_writable { libc::IN_CLOSE_WRITE } else { libc::IN_CLOSE_NOWRITE };
        self.notify_open(id, mask);
        let closed = self.files.open[id.0].take().expect("the file is open");
        if closed.location.is_removed {
            self.notify_if_deleted(closed.inode, closed.is_directory());
        }
        if let Kind::Regular { file, .. } = closed.kind {
            contract::disk::Storage::close(&mut self.outside, file);
        }
    }

    /// Fails with `otherwise` if the descriptor is open, but not for a file or directory.
    fn file_at(&self, descriptor: i32, otherwise: i32) -> Result<Descriptor, Stop> {
        let handle = self.handle(descriptor)?;
        match self.descriptors[handle].object {
            Object::File(id) if self.files[id].is_path_only() => errno(libc::EBADF),
            Object::File(id) => Ok(Descriptor { handle, id }),
            _ => errno(otherwise),
        }
    }

    /// Whether a descriptor is open for something in memory.
    pub(super) fn is_in_memory(&self, descriptor: i32) -> bool {
        self.file_at(descriptor, libc::EBADF)
            .is_ok_and(|open| self.volume_of(self.files[open.id].inode) == Volume::Memory)
    }

    fn volume_of(&self, inode: u64) -> Volume {
        if self.outside.has_tmpfs { Volume::of_inode(inode) } else { Volume::Disk }
    }

    fn may_read(&self, open: Descriptor) -> bool {
        matches!(self.descriptors[open.handle].flags & libc::O_ACCMODE, libc::O_RDONLY | libc::O_RDWR)
    }

    fn may_write(&self, open: Descriptor) -> bool {
        matches!(self.descriptors[open.handle].flags & libc::O_ACCMODE, libc::O_WRONLY | libc::O_RDWR)
    }
}

/// An open file or directory, with its description.
#[derive(Clone, Copy)]
struct Descriptor {
    handle: Handle,
    id: FileId,
}

impl OpenFile {
    pub fn is_path_only(&self) -> bool {
        matches!(self.kind, Kind::Path { .. })
    }

    fn is_directory(&self) -> bool {
        matches!(self.kind, Kind::Directory(_) | Kind::Path { is_directory: true })
    }
}

impl std::ops::Index<FileId> for Files {
    type Output = OpenFile;
    fn index(&self, id: FileId) -> &OpenFile {
        self.open[id.0].as_ref().expect("the file is open")
    }
}

impl std::ops::IndexMut<FileId> for Files {
    fn index_mut(&mut self, id: FileId) -> &mut OpenFile {
        self.open[id.0].as_mut().expect("the file is open")
    }
}

impl fmt::Debug for Files {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut list = f.debug_list();
        for file in self.open.iter().flatten() {
            let place = if file.is_directory() { "directory".to_owned() } else { format!("offset {}", file.offset) };
            let removed = if file.location.is_removed { ", removed" } else { "" };
            let locked = if self.locks.is_locked(file.inode) { ", locked" } else { "" };
            list.entry(&format_args!("/{} ({place}{removed}{locked})", file.location.path.escape_debug()));
        }
        list.finish()
    }
}

impl From<DiskError> for Stop {
    fn from(error: DiskError) -> Stop {
        Stop::Errno(match error {
            DiskError::NoSpace => libc::ENOSPC,
            DiskError::Io => libc::EIO,
            DiskError::ReadOnly => libc::EROFS,
            DiskError::NotFound => libc::ENOENT,
            DiskError::Exists => libc::EEXIST,
            DiskError::Invalid => libc::EINVAL,
            DiskError::IsDirectory => libc::EISDIR,
            DiskError::NotDirectory => libc::ENOTDIR,
            DiskError::BadHandle => libc::EBADF,
            DiskError::TooManyOpen => libc::EMFILE,
            DiskError::Other(number) => number,
        })
    }
}
