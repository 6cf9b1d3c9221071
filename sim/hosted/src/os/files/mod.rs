//! Files and directories on the node's disk.
//!
//! Each disk call takes time, may meet a fault and is a crash point. So a system call first finds its own errors with
//! `stat` and `len`, which are free, and then makes only the disk calls that Linux would need the device for.

mod data;
mod listing;
mod locks;
mod metadata;
mod names;
mod open;
mod paths;

use super::Os;
use super::call::{Call, Reply, Stop, errno, refuse};
use super::descriptors::Object;
use super::ids::{FileId, Handle};
use crate::abi::memory::Buffers;
use contract::DiskError;
use paths::Named;
use std::fmt;

#[derive(Default)]
pub struct Files {
    open: Vec<Option<OpenFile>>,
    working: paths::Location,
    inodes: metadata::Inodes,
    locks: locks::Locks,
}

/// An open file description.
pub struct OpenFile {
    location: paths::Location,
    inode: u64,
    /// In a directory it counts entries.
    offset: u64,
    kind: Kind,
}

enum Kind {
    Regular {
        file: contract::File,
        /// `O_SYNC` or `O_DSYNC`.
        syncs: bool,
    },
    /// With its entries, from when they were first read.
    Directory(Option<Vec<listing::Entry>>),
    /// `O_PATH`.
    Path { is_directory: bool },
}

impl Os {
    /// `None` for a call that is not about files.
    pub(super) fn file_call(&mut self, call: &mut Call) -> Option<Reply> {
        let known = self.name_call(call).or_else(|| self.data_call(call));
        known.or_else(|| self.metadata_call(call))
    }

    #[allow(non_upper_case_globals, reason = "they are the names of Linux")]
    fn name_call(&mut self, call: &Call) -> Option<Reply> {
        #[allow(clippy::wildcard_imports, reason = "most arms name a constant of Linux")]
        use libc::*;
        let (plain, at) = (|nth| Named::plain(call, nth), |nth| Named::at(call, nth));
        Some(match call.number {
            SYS_open => self.open_path(plain(0), call.int(1), call.int(2)),
            SYS_openat => self.open_path(at(0), call.int(2), call.int(3)),
            SYS_creat => self.open_path(plain(0), O_CREAT | O_WRONLY | O_TRUNC, call.int(1)),
            SYS_mkdir => self.make_directory(plain(0), call.int(1)),
            SYS_mkdirat => self.make_directory(at(0), call.int(2)),
            SYS_rmdir => self.remove_directory(plain(0)),
            SYS_unlink => self.remove_file(plain(0)),
            SYS_unlinkat => match call.int(2) {
                0 => self.remove_file(at(0)),
                AT_REMOVEDIR => self.remove_directory(at(0)),
                _ => errno(EINVAL),
            },
            SYS_rename => self.rename_path(plain(0), plain(1), 0),
            SYS_renameat => self.rename_path(at(0), at(2), 0),
            SYS_renameat2 => self.rename_path(at(0), at(2), call.int(4) as u32),
            SYS_link => self.link_file(plain(0), plain(1)),
            SYS_linkat => self.link_file(at(0), at(2)),
            SYS_symlink | SYS_symlinkat => refuse("a symbolic link", "use a hard link, or a file that holds the path"),
            SYS_mknod | SYS_mknodat => refuse("a named pipe or device", "use a channel or a socket"),
            SYS_readlink => self.existing(plain(0)).and(errno(EINVAL)),
            SYS_readlinkat => self.existing(at(0)).and(errno(EINVAL)),
            SYS_getdents64 => self.read_directory(call),
            SYS_getcwd => self.working_directory(call),
            SYS_chdir => self.change_directory(plain(0)),
            SYS_fchdir => self.directory_at(call.int(0)).map(|location| self.files.working = location).map(|()| 0),
            // Callers fall back on `openat`.
            SYS_openat2 => errno(ENOSYS),
            _ => return None,
        })
    }

    #[allow(non_upper_case_globals, reason = "they are the names of Linux")]
    fn data_call(&mut self, call: &Call) -> Option<Reply> {
        #[allow(clippy::wildcard_imports, reason = "most arms name a constant of Linux")]
        use libc::*;
        Some(match call.number {
            SYS_pread64 | SYS_pwrite64 | SYS_preadv | SYS_pwritev => self.transfer_at(call),
            SYS_lseek => self.seek_file(call),
            SYS_truncate => self.truncate_path(call),
            SYS_ftruncate => self.truncate_file(call),
            SYS_fallocate => self.allocate_file(call),
            SYS_fsync | SYS_fdatasync => self.sync_file(call.int(0)),
            SYS_sync | SYS_syncfs => refuse("syncing a whole file system", "sync each file and its directory"),
            // Hints. Not even `sync_file_range` makes anything durable.
            SYS_fadvise64 | SYS_readahead | SYS_sync_file_range => self.file_at(call.int(0), ESPIPE).map(|_| 0),
            SYS_flock => self.lock_whole(call),
            // Callers fall back on reading and writing.
            SYS_copy_file_range | SYS_sendfile | SYS_splice | SYS_preadv2 | SYS_pwritev2 => errno(ENOSYS),
            _ => return None,
        })
    }

    pub(super) fn file_read(&mut self, handle: Handle, id: FileId, into: Buffers) -> Reply {
        let count = self.read_file(Descriptor { handle, id }, self.files[id].offset, into)?;
        self.files[id].offset += count as u64;
        Ok(count)
    }

    pub(super) fn file_write(&mut self, handle: Handle, id: FileId, from: Buffers) -> Reply {
        let written = self.write_file(Descriptor { handle, id }, self.files[id].offset, from)?;
        self.files[id].offset = written.end;
        Ok((written.end - written.start) as usize)
    }

    /// The commands of `fcntl` that only files have.
    pub(super) fn file_fcntl(&mut self, call: &mut Call, handle: Handle, id: FileId) -> Reply {
        self.lock_range(call, Descriptor { handle, id })
    }

    /// Its last descriptor has been closed.
    pub(super) fn file_close(&mut self, id: FileId) {
        self.release_locks(id);
        if let Some(OpenFile { kind: Kind::Regular { file, .. }, .. }) = self.files.open[id.0].take() {
            contract::disk::Storage::close(&mut self.outside, file);
        }
    }

    /// Fails with `otherwise` if the descriptor is open, but not for a file or directory.
    fn file_at(&self, descriptor: i32, otherwise: i32) -> Result<Descriptor, Stop> {
        let handle = self.descriptors.handle(descriptor)?;
        match self.descriptors[handle].object {
            Object::File(id) if matches!(self.files[id].kind, Kind::Path { .. }) => errno(libc::EBADF),
            Object::File(id) => Ok(Descriptor { handle, id }),
            _ => errno(otherwise),
        }
    }

    fn may_read(&self, it: Descriptor) -> bool {
        matches!(self.descriptors[it.handle].flags & libc::O_ACCMODE, libc::O_RDONLY | libc::O_RDWR)
    }

    fn may_write(&self, it: Descriptor) -> bool {
        matches!(self.descriptors[it.handle].flags & libc::O_ACCMODE, libc::O_WRONLY | libc::O_RDWR)
    }
}

/// What the descriptor of a file or directory refers to.
#[derive(Clone, Copy)]
struct Descriptor {
    handle: Handle,
    id: FileId,
}

impl OpenFile {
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
        for (at, file) in self.open.iter().enumerate().filter_map(|(at, file)| Some((at, file.as_ref()?))) {
            let place = if file.is_directory() { "directory".to_owned() } else { format!("offset {}", file.offset) };
            let removed = if file.location.is_removed { ", removed" } else { "" };
            let locked = if self.locks.is_held_by(FileId(at), file.inode) { ", locked" } else { "" };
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
