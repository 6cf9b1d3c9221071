//! The contents of an open file: reading, writing, seeking, resizing and syncing.

use super::overlay::RECORDS_FOLDER;
use super::paths::{TEMPORARY, join};
use super::provided::Provided;
use super::{Descriptor, Kind};
use crate::abi::memory::{Sink, Source};
use crate::abi::syscall::{DataCall, PathAt};
use crate::linux::call::{Call, Reply, Stop, decline, errno};
use crate::linux::descriptors::Object;
use crate::linux::ids::FileId;
use crate::linux::{IoError, Observation, Os};
use contract::disk::Storage;
use contract::machine::{ALL_BYTES, Symptom};
use contract::{File, Open};
use std::ops::Range;

/// This is the largest file of ext4.
const FILE_BYTES_MAX: u64 = (16 << 40) - 4096;
/// With `O_DIRECT`, offsets, addresses and lengths are multiples of this.
const DIRECT_BYTES: u64 = 512;

impl Os {
    pub(in crate::linux) fn data_call(&mut self, descriptor: i32, operation: DataCall<'_>) -> Reply {
        match operation {
            _ if self.is_for_facts(descriptor) => self.facts_call(descriptor, operation),
            DataCall::ReadAt { into, offset } => {
                let offset = unsigned(offset)?;
                self.read_file(self.file_at(descriptor, libc::ESPIPE)?, offset, into?)
            }
            DataCall::WriteAt { from, offset } => {
                let offset = unsigned(offset)?;
                self.write_at(self.file_at(descriptor, libc::ESPIPE)?, offset, from?, 0)
            }
            DataCall::List { into } => self.read_directory(descriptor, into),
            DataCall::Seek { by, whence } => self.seek_file(descriptor, by, whence),
            DataCall::Truncate { len } => self.truncate_file(descriptor, unsigned(len)?),
            DataCall::Allocate { mode, offset, len } => self.allocate_file(descriptor, mode, offset, len),
            DataCall::Sync { is_data_only } => {
                self.sync_file(descriptor, is_data_only).inspect(|_| self.observe(Observation::Synced))
            }
            DataCall::SyncDisk if self.is_in_memory(descriptor) => Ok(0),
            DataCall::SyncDisk => {
                self.handle(descriptor).and_then(|_| self.sync_disk()).inspect(|_| self.observe(Observation::Synced))
            }
            DataCall::Hint => self.file_at(descriptor, libc::ESPIPE).map(|_| 0),
            DataCall::Lock { operation } => self.lock_whole(descriptor, operation),
        }
    }

    /// Answers as a file would from which each line is taken away at once.
    fn facts_call(&mut self, descriptor: i32, operation: DataCall<'_>) -> Reply {
        match operation {
            DataCall::WriteAt { from, .. } => {
                self.write(&mut Call::new(libc::SYS_write), self.handle(descriptor)?, from?)
            }
            DataCall::Seek { by, .. } => Ok(unsigned(by)? as usize),
            DataCall::List { .. } => errno(libc::ENOTDIR),
            _ => Ok(0),
        }
    }

    /// Answers `pwritev2`.
    pub(in crate::linux) fn write_with_flags(
        &mut self,
        call: &mut Call,
        descriptor: i32,
        from: Source<'_>,
        offset: i64,
        flags: i32,
    ) -> Reply {
        match (self.file_at(descriptor, libc::ESPIPE), offset) {
            (Ok(open), -1) => self.file_write(open.handle, open.id, from, flags),
            (Err(_), _) if offset == -1 || self.is_for_facts(descriptor) => {
                self.write(call, self.handle(descriptor)?, from)
            }
            (open, _) => self.write_at(open?, unsigned(offset)?, from, flags),
        }
    }

    pub(super) fn write_at(&mut self, open: Descriptor, offset: u64, from: Source<'_>, flags: i32) -> Reply {
        self.write_file(open, offset, from, flags).map(|written| (written.end - written.start) as usize)
    }

    pub(in crate::linux) fn bytes_after_offset(&mut self, id: FileId) -> Reply {
        if self.files[id].is_directory() {
            return errno(libc::ENOTTY);
        }
        Ok(self.file_len(id)?.saturating_sub(self.files[id].offset) as usize)
    }

    pub(super) fn read_file(&mut self, open: Descriptor, offset: u64, into: Sink<'_>) -> Reply {
        let file = match self.files[open.id].kind {
            Kind::Regular { file, .. } if self.may_read(open) => file,
            Kind::Provided(_) => return self.read_provided(open.id, offset, into),
            Kind::Mounted(ref file) => return super::mounted::read(file, offset, into),
            Kind::Directory(_) => return errno(libc::EISDIR),
            _ => return errno(libc::EBADF),
        };
        let left = self.outside.len(file)?.saturating_sub(offset);
        if left > 0 {
            self.check_alignment(open, offset, into.ranges())?;
        }
        let mut bytes = vec![0; into.len().min(left as usize)];
        if bytes.is_empty() {
            return Ok(0);
        }
        let count = self.outside.read_at(file, offset, &mut bytes)?;
        self.notify_open(open.id, libc::IN_ACCESS);
        Ok(into.scatter(0, &bytes[..count])?)
    }

    fn read_provided(&mut self, id: FileId, offset: u64, into: Sink<'_>) -> Reply {
        if offset == 0 || matches!(&self.files[id].kind, Kind::Provided(bytes) if bytes.is_empty()) {
            self.note_system_times();
            if let Some(Provided::File(bytes)) = self.system_file(&self.files[id].location.path) {
                self.files[id].kind = Kind::Provided(bytes);
            }
        }
        let Kind::Provided(bytes) = &self.files[id].kind else { unreachable!("it is a provided file") };
        Ok(into.scatter(0, bytes.get(offset as usize..).unwrap_or_default())?)
    }

    /// Returns where the bytes went. With `O_APPEND` Linux ignores the offset, even that of `pwrite`.
    /// The `flags` are those of `pwritev2`.
    pub(super) fn write_file(
        &mut self,
        open: Descriptor,
        offset: u64,
        from: Source<'_>,
        flags: i32,
    ) -> Result<Range<u64>, Stop> {
        let (Kind::Regular { file, syncs }, true) = (&self.files[open.id].kind, self.may_write(open)) else {
            return errno(libc::EBADF);
        };
        let file = *file;
        let syncs = *syncs || flags & (libc::RWF_DSYNC | libc::RWF_SYNC) != 0;
        let bytes = from.gather(0, usize::MAX)?;
        if bytes.is_empty() {
            return Ok(offset..offset);
        }
        let appends = self.descriptors[open.handle].flags & libc::O_APPEND != 0 || flags & libc::RWF_APPEND != 0;
        let start = if appends { self.outside.len(file)? } else { offset };
        self.check_alignment(open, start, from.ranges())?;
        check_len(start + bytes.len() as u64)?;
        if !appends && start > 0 && start > self.outside.len(file)? {
            self.outside.set_sparse(file, true)?;
        }
        let began = self.outside.now;
        let count =
            if appends { self.outside.append(file, &bytes) } else { self.outside.write_at(file, start, &bytes) }?;
        self.note_modified(self.files[open.id].inode);
        self.notify_open(open.id, libc::IN_MODIFY);
        if self.setup.capabilities.has_loader {
            self.observe(Observation::Wrote);
            // The last bytes of a disk give a short write and no error. PostgreSQL gives up without asking again.
            let (symptom, took) = (Symptom::DiskError(self.setup.me), self.outside.now.since(began));
            if count < bytes.len() && self.outside.fault_behind(symptom, took).is_some() {
                self.observe(Observation::Error(IoError::Disk));
            }
        }
        if syncs {
            // Linux leaves the file's other dirty pages as they are.
            self.outside.sync_range(file, start..start + count as u64)?;
            self.observe(Observation::Synced);
        }
        Ok(start..start + count as u64)
    }

    fn check_alignment(
        &self,
        open: Descriptor,
        offset: u64,
        buffers: impl Iterator<Item = [usize; 2]>,
    ) -> Result<(), Stop> {
        let is_direct = self.descriptors[open.handle].flags & libc::O_DIRECT != 0;
        let mut numbers = buffers.filter(|[_, len]| *len > 0).flatten().map(|number| number as u64).chain([offset]);
        if is_direct && !numbers.all(|number| number.is_multiple_of(DIRECT_BYTES)) {
            errno(libc::EINVAL)
        } else {
            Ok(())
        }
    }

    fn seek_file(&mut self, descriptor: i32, by: i64, whence: i32) -> Reply {
        if let Object::Null | Object::Zero | Object::Random = self.descriptors[self.handle(descriptor)?].object {
            return Ok(0);
        }
        let id = self.file_at(descriptor, libc::ESPIPE)?.id;
        let offset = match whence {
            libc::SEEK_SET => by,
            libc::SEEK_CUR => by.checked_add_unsigned(self.files[id].offset).unwrap_or(-1),
            libc::SEEK_END => by.checked_add_unsigned(self.file_len(id)?).unwrap_or(-1),
            // Linux allows a file system to report no holes.
            libc::SEEK_DATA | libc::SEEK_HOLE if by as u64 >= self.file_len(id)? => return errno(libc::ENXIO),
            libc::SEEK_DATA => by,
            libc::SEEK_HOLE => {
                self.note_difference("SEEK_HOLE", "the end of the file");
                self.file_len(id)? as i64
            }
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
            Kind::Mounted(ref file) => file.len(),
            Kind::Path { is_directory: false } | Kind::Provided(_) if !open.location.is_removed => {
                let path = open.location.path.clone();
                self.stat_path(&path)?.len
            }
            _ => 0,
        })
    }

    fn truncate_file(&mut self, descriptor: i32, len: u64) -> Reply {
        let open = self.file_at(descriptor, libc::EINVAL)?;
        match self.files[open.id].kind {
            Kind::Regular { file, .. } if self.may_write(open) => self
                .set_len(file, self.files[open.id].inode, len)
                .inspect(|_| self.notify_open(open.id, libc::IN_MODIFY)),
            _ => errno(libc::EINVAL),
        }
    }

    pub(super) fn truncate_path(&mut self, path: PathAt<'_>, len: i64) -> Reply {
        let len = unsigned(len)?;
        let target = self.target(path)?;
        self.check_writable(&target.path)?;
        let target = self.copy_up(target)?;
        let stat = target.stat()?;
        if stat.directory {
            return errno(libc::EISDIR);
        } else if target.is_for_facts() {
            return Ok(0);
        } else if target.is_fixed() || self.special(stat.inode).is_some() {
            return errno(libc::EINVAL);
        }
        let file = self.outside.open(&target.path, Open::Write)?;
        let reply = self.set_len(file, stat.inode, len);
        self.outside.close(file);
        reply.inspect(|_| self.notify_path(&target.path, stat, libc::IN_MODIFY))
    }

    /// It reserves all holes of the file, also those outside the range, and nothing beyond the end.
    fn allocate_file(&mut self, descriptor: i32, mode: i32, offset: i64, len: i64) -> Reply {
        let open = self.file_at(descriptor, libc::ENODEV)?;
        let (offset, len @ 1..) = (unsigned(offset)?, unsigned(len)?) else {
            return errno(libc::EINVAL);
        };
        let (&Kind::Regular { file, .. }, true) = (&self.files[open.id].kind, self.may_write(open)) else {
            return errno(libc::EBADF);
        };
        let grows = match mode {
            0 => offset + len > self.outside.len(file)?,
            libc::FALLOC_FL_KEEP_SIZE => false,
            _ if mode & libc::FALLOC_FL_PUNCH_HOLE != 0 => {
                return decline(libc::EOPNOTSUPP, "the flag FALLOC_FL_PUNCH_HOLE");
            }
            libc::FALLOC_FL_ZERO_RANGE => return decline(libc::EOPNOTSUPP, "the flag FALLOC_FL_ZERO_RANGE"),
            _ => return decline(libc::EOPNOTSUPP, format!("the mode {mode:#x} of `fallocate`")),
        };
        if mode != 0 && offset + len > self.outside.len(file)? {
            self.note_ignored("reserving space beyond the end of a file");
        }
        self.outside.set_sparse(file, false)?;
        self.notify_open(open.id, libc::IN_MODIFY);
        if grows { self.resize_file(file, self.files[open.id].inode, offset + len) } else { Ok(0) }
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

    /// Syncs every file and directory, also after one has failed, and reports the first error.
    pub(in crate::linux) fn sync_disk(&mut self) -> Reply {
        let mut outcome = Ok(());
        let layout = std::sync::Arc::clone(&self.outside.layout);
        let shared = layout.mounts().iter().map(|mount| mount.target.clone()).filter(|path| layout.is_shared(path));
        let mut paths = Vec::from_iter(shared.filter(|path| self.outside.stat(path).is_ok()).chain([String::new()]));
        while let Some(path) = paths.pop() {
            // The disk may have a folder beneath a tmpfs, which leads to a mount inside that.
            if self.outside.volume(&path) == crate::volume::Volume::Memory {
                continue;
            }
            let synced = if self.outside.stat(&path)?.directory {
                let listed = self.outside.list(&path);
                // The records of the overlay are always durable, and there may be many.
                paths.extend(listed.iter().flatten().map(|name| join(&path, name)).filter(|it| it != RECORDS_FOLDER));
                listed.and(self.outside.sync_dir(&path))
            } else {
                self.outside.open(&path, Open::Write).and_then(|file| {
                    let synced = self.outside.sync(file);
                    self.outside.close(file);
                    synced
                })
            };
            outcome = outcome.and(synced);
        }
        Ok(outcome.map(|()| 0)?)
    }

    fn sync_file(&mut self, descriptor: i32, is_data_only: bool) -> Reply {
        let open = &self.files[self.file_at(descriptor, libc::EINVAL)?.id];
        if let Kind::Regular { file, .. } = open.kind {
            if is_data_only { self.outside.sync_range(file, ALL_BYTES) } else { self.outside.sync(file) }?;
        } else if let Kind::Mounted(_) = open.kind {
            self.sync_stand_in(open.inode)?;
        } else if !open.location.is_removed {
            let path = open.location.path.clone();
            if !self.is_unmade(&path) {
                self.outside.sync_dir(&path)?;
                // To the program `/tmp` has always been there, so it would not sync that name itself.
                if path == TEMPORARY {
                    self.outside.sync_dir("")?;
                }
            }
        }
        Ok(0)
    }
}

fn unsigned(number: i64) -> Result<u64, Stop> {
    u64::try_from(number).or(errno(libc::EINVAL))
}

fn check_len(len: u64) -> Result<(), Stop> {
    if len > FILE_BYTES_MAX { errno(libc::EFBIG) } else { Ok(()) }
}
