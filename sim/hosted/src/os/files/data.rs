//! The contents of an open file: reading, writing, seeking, resizing and syncing.

use super::paths::Named;
use super::{Descriptor, Kind};
use crate::abi::memory::Buffers;
use crate::os::Os;
use crate::os::call::{Call, Reply, Stop, errno, refuse};
use crate::os::descriptors::Object;
use crate::os::ids::FileId;
use contract::disk::Storage;
use contract::{File, Open};
use std::ops::Range;

/// The simulated disk keeps a file in memory, with an entry for each page of a hole.
const FILE_BYTES_MAX: u64 = 1 << 30;

impl Os {
    pub(super) fn read_file(&mut self, it: Descriptor, offset: u64, into: Buffers) -> Reply {
        let file = match self.files[it.id].kind {
            Kind::Regular { file, .. } if self.may_read(it) => file,
            Kind::Directory(_) => return errno(libc::EISDIR),
            _ => return errno(libc::EBADF),
        };
        let left = self.outside.len(file)?.saturating_sub(offset);
        let mut bytes = vec![0; into.len().min(left as usize)];
        if bytes.is_empty() {
            return Ok(0);
        }
        let count = self.outside.read_at(file, offset, &mut bytes)?;
        into.scatter(0, &bytes[..count])
    }

    /// Returns where the bytes went. With `O_APPEND` Linux ignores the offset, even that of `pwrite`.
    pub(super) fn write_file(&mut self, it: Descriptor, offset: u64, from: Buffers) -> Result<Range<u64>, Stop> {
        let (Kind::Regular { file, syncs }, true) = (&self.files[it.id].kind, self.may_write(it)) else {
            return errno(libc::EBADF);
        };
        let (file, syncs, bytes) = (*file, *syncs, from.gather(0, usize::MAX)?);
        if bytes.is_empty() {
            return Ok(offset..offset);
        }
        let appends = self.descriptors[it.handle].flags & libc::O_APPEND != 0;
        let start = if appends { self.outside.len(file)? } else { offset };
        check_len(start + bytes.len() as u64)?;
        if !appends && start > 0 && start > self.outside.len(file)? {
            self.outside.set_sparse(file, true)?;
        }
        let count =
            if appends { self.outside.append(file, &bytes) } else { self.outside.write_at(file, start, &bytes) }?;
        self.note_modified(self.files[it.id].inode);
        if syncs {
            self.outside.sync(file)?;
        }
        Ok(start..start + count as u64)
    }

    /// `pread`, `pwrite` and their vectored forms.
    pub(super) fn transfer_at(&mut self, call: &Call) -> Reply {
        let offset = unsigned(call.long(3))?;
        let it = self.file_at(call.int(0), libc::ESPIPE)?;
        let buffers = match call.number {
            libc::SYS_pread64 | libc::SYS_pwrite64 => Buffers::One { at: call.pointer(1), len: call.size(2) },
            _ => Buffers::vectored(call.pointer(1), call.int(2) as usize)?,
        };
        match call.number {
            libc::SYS_pread64 | libc::SYS_preadv => self.read_file(it, offset, buffers),
            _ => self.write_file(it, offset, buffers).map(|written| (written.end - written.start) as usize),
        }
    }

    pub(super) fn seek_file(&mut self, call: &Call) -> Reply {
        if let Object::Null | Object::Random = self.descriptors[self.descriptors.handle(call.int(0))?].object {
            return Ok(0);
        }
        let (id, by) = (self.file_at(call.int(0), libc::ESPIPE)?.id, call.long(1));
        let offset = match call.int(2) {
            libc::SEEK_SET => by,
            libc::SEEK_CUR => by.checked_add_unsigned(self.files[id].offset).unwrap_or(-1),
            libc::SEEK_END => by.checked_add_unsigned(self.file_len(id)?).unwrap_or(-1),
            // Linux allows a file system to report no holes.
            libc::SEEK_DATA | libc::SEEK_HOLE if by as u64 >= self.file_len(id)? => return errno(libc::ENXIO),
            libc::SEEK_DATA => by,
            libc::SEEK_HOLE => self.file_len(id)? as i64,
            _ => return errno(libc::EINVAL),
        };
        let file = &mut self.files[id];
        file.offset = unsigned(offset)?;
        if let (Kind::Directory(entries), 0) = (&mut file.kind, offset) {
            *entries = None;
        }
        Ok(offset as usize)
    }

    pub(super) fn file_len(&mut self, id: FileId) -> Result<u64, Stop> {
        let open = &self.files[id];
        Ok(match open.kind {
            Kind::Regular { file, .. } => self.outside.len(file)?,
            Kind::Path { is_directory: false } if !open.location.is_removed => {
                self.outside.stat(&open.location.path)?.len
            }
            _ => 0,
        })
    }

    pub(super) fn truncate_file(&mut self, call: &Call) -> Reply {
        let len = unsigned(call.long(1))?;
        let it = self.file_at(call.int(0), libc::EINVAL)?;
        match self.files[it.id].kind {
            Kind::Regular { file, .. } if self.may_write(it) => self.set_len(file, self.files[it.id].inode, len),
            _ => errno(libc::EINVAL),
        }
    }

    pub(super) fn truncate_path(&mut self, call: &Call) -> Reply {
        let len = unsigned(call.long(1))?;
        let target = self.target(Named::plain(call, 0))?;
        let stat = target.stat()?;
        if stat.directory {
            return errno(libc::EISDIR);
        } else if target.is_fixed() {
            return errno(libc::EINVAL);
        }
        let file = self.outside.open(&target.path, Open::Write)?;
        let reply = self.set_len(file, stat.inode, len);
        self.outside.close(file);
        reply
    }

    /// It reserves all holes of the file, also those outside the range, and nothing beyond the end.
    pub(super) fn allocate_file(&mut self, call: &Call) -> Reply {
        let it = self.file_at(call.int(0), libc::ENODEV)?;
        let (offset, len @ 1..) = (unsigned(call.long(2))?, unsigned(call.long(3))?) else {
            return errno(libc::EINVAL);
        };
        let (&Kind::Regular { file, .. }, true) = (&self.files[it.id].kind, self.may_write(it)) else {
            return errno(libc::EBADF);
        };
        let grows = match call.int(1) {
            0 => offset + len > self.outside.len(file)?,
            libc::FALLOC_FL_KEEP_SIZE => false,
            _ => return errno(libc::EOPNOTSUPP),
        };
        self.outside.set_sparse(file, false)?;
        if grows { self.resize_file(file, self.files[it.id].inode, offset + len) } else { Ok(0) }
    }

    /// Growing a file in this way reserves nothing, so a later write may find the disk full.
    fn set_len(&mut self, file: File, inode: u64, len: u64) -> Reply {
        if len > self.outside.len(file)? {
            self.outside.set_sparse(file, true)?;
        }
        self.resize_file(file, inode, len)
    }

    fn resize_file(&mut self, file: File, inode: u64, len: u64) -> Reply {
        check_len(len)?;
        self.outside.truncate(file, len)?;
        self.note_modified(inode);
        Ok(0)
    }

    pub(super) fn sync_file(&mut self, descriptor: i32) -> Reply {
        let open = &self.files[self.file_at(descriptor, libc::EINVAL)?.id];
        if let Kind::Regular { file, .. } = open.kind {
            self.outside.sync(file)?;
        } else if !open.location.is_removed {
            let path = open.location.path.clone();
            if !self.is_unmade(&path) {
                self.outside.sync_dir(&path)?;
            }
        }
        Ok(0)
    }
}

fn unsigned(number: i64) -> Result<u64, Stop> {
    u64::try_from(number).or(errno(libc::EINVAL))
}

fn check_len(len: u64) -> Result<(), Stop> {
    if len <= FILE_BYTES_MAX {
        return Ok(());
    }
    refuse(format!("a file of {len} bytes"), "configure smaller files: the limit is 1 GiB, and holes count")
}
