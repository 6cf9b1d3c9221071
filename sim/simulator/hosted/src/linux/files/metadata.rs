//! `stat` and its relatives.
//!
//! Modes are reported but not enforced, and reading changes no time.

use super::attributes::{PERMISSIONS, created_at};
use super::encoding::to_bytes;
use super::paths::{Lookup, NAME_MAX, device};
use super::provided::{Provided, is_provided};
use super::special::Special;
use crate::abi::plain::zeroed;
use crate::abi::syscall::{FileRef, MetadataCall, PathAt};
use crate::linux::Os;
use crate::linux::call::{Reply, Stop, decline, duration, errno};
use crate::linux::descriptors::Object;
use crate::volume::Volume;
use contract::Duration;
use contract::disk::{Space, Stat, Storage};
use contract::machine::{Attributes, LinuxFs, Update};

const BLOCK_BYTES: u64 = 4096;
/// The unit of `st_blocks`.
const SECTOR_BYTES: u64 = 512;
/// What `statfs` reports as the size and as free if the host cannot tell: 1 TiB.
const BLOCKS: u64 = 1 << 28;
const DISK_MAJOR: u32 = 8;
/// Says that `f_flags` is filled in.
const ST_VALID: i64 = 0x20;

/// The file that a call asks about.
#[derive(Clone, Copy)]
enum Subject {
    /// `is_named` if it was found by a name, and so has at least one link. `mount` is its place in the layout.
    Stored { stat: Stat, is_named: bool, mount: Option<usize> },
    /// Not on the disk; with its `S_IFMT` bits.
    Special(u32),
    /// A device for facts, which accepts any change of its attributes.
    Facts,
}

/// The fields that `stat` and `statx` have in common.
struct Status {
    mode: u32,
    inode: u64,
    len: u64,
    major: u32,
    minor: u32,
    links: u32,
    owner: [u32; 2],
    attributes: Attributes,
}

impl Os {
    pub(in crate::linux) fn metadata_call(&mut self, file: FileRef<'_>, operation: MetadataCall<'_>) -> Reply {
        let subject = match file {
            FileRef::Path { path, flags } => self.subject(path, flags)?,
            FileRef::Descriptor(descriptor) => self.open_subject(descriptor)?,
        };
        let changes = match operation {
            MetadataCall::SetMode { .. } | MetadataCall::SetTimes { .. } | MetadataCall::SetOwner { .. } => true,
            MetadataCall::Access { mode } => mode & libc::W_OK != 0,
            _ => false,
        };
        if changes && matches!(subject, Subject::Stored { .. }) && self.outside.layout.has_read_only() {
            let path = self.path_of_subject(file)?;
            self.check_writable(&path)?;
        }
        if let (
            MetadataCall::SetMode { .. } | MetadataCall::SetTimes { .. },
            Subject::Stored { stat, is_named: true, .. },
        ) = (operation, subject)
            && is_provided(stat.inode)
        {
            self.copy_up_subject(file)?;
        }
        match operation {
            MetadataCall::Stat { into } => into.write(self.status(subject).to_stat())?,
            MetadataCall::Statx { into } => into.write(self.status(subject).to_statx())?,
            MetadataCall::Statfs { into } => into.write(self.file_system_of(file, subject)?)?,
            MetadataCall::Access { mode } => self.status(subject).check_access(mode)?,
            MetadataCall::SetMode { .. } | MetadataCall::SetTimes { .. } if matches!(subject, Subject::Facts) => {}
            MetadataCall::SetMode { mode } => self.set_permissions(subject, mode)?,
            MetadataCall::SetTimes { times } => self.set_times(subject, times.read_optional()?)?,
            // As on a file system without extended attributes.
            MetadataCall::Attribute => return decline(libc::ENOTSUP, "an extended attribute"),
            MetadataCall::ListAttributes => {}
            MetadataCall::SetOwner { user, group } => self.set_file_owner(file, subject, [user, group])?,
        }
        match (operation, subject) {
            (MetadataCall::SetMode { .. } | MetadataCall::SetTimes { .. } | MetadataCall::SetOwner { .. }, _) => {
                self.notify_attributes(file);
            }
            // The owner's bits of a mode are those of `access`, shifted.
            (MetadataCall::Access { mode }, Subject::Stored { stat, .. }) => {
                self.note_if_forbidden(stat.inode, (mode as u32) << 6);
            }
            _ => {}
        }
        Ok(0)
    }

    /// Lets the disk keep the attributes of an entry of the lower layer.
    fn copy_up_subject(&mut self, file: FileRef<'_>) -> Result<(), Stop> {
        let path = self.path_of_subject(file)?;
        Ok(self.copy_up_name(&path)?)
    }

    fn path_of_subject(&mut self, file: FileRef<'_>) -> Result<String, Stop> {
        Ok(match file {
            FileRef::Path { path, flags } if !path.text.is_null_or_empty() => {
                self.look_up(path, Lookup::of_flags(flags))?.path
            }
            FileRef::Path { path: PathAt { start: descriptor, .. }, .. } | FileRef::Descriptor(descriptor) => {
                match self.handle(descriptor).map(|handle| &self.descriptors[handle].object) {
                    Ok(&Object::File(id)) => self.files[id].location.path.clone(),
                    _ => self.directory_at(descriptor)?.path,
                }
            }
        })
    }

    fn file_system_of(&mut self, file: FileRef<'_>, subject: Subject) -> Result<libc::statfs64, Stop> {
        let mut status = match subject {
            Subject::Stored { stat, .. } if self.volume_of(stat.inode) == Volume::Memory => {
                file_system(libc::TMPFS_MAGIC, self.outside.space_of(Volume::Memory).ok())
            }
            _ => file_system(magic(self.linux_fs()), self.shown_space()),
        };
        if matches!(subject, Subject::Stored { .. }) && self.outside.layout.has_read_only() {
            let path = self.path_of_subject(file)?;
            status.f_flags |= if self.outside.layout.is_read_only(&path) { libc::ST_RDONLY as i64 } else { 0 };
        }
        Ok(status)
    }

    /// The space of the disk, less what the fault `disk_full` takes away.
    fn shown_space(&mut self) -> Option<Space> {
        let mut space = self.outside.space().ok()?;
        space.free = space.free.min(self.outside.ask_machine(|machine| machine.room_left()));
        Some(space)
    }

    fn subject(&mut self, path: PathAt<'_>, flags: i32) -> Result<Subject, Stop> {
        if flags & libc::AT_EMPTY_PATH != 0 && path.text.is_null_or_empty() {
            if path.start != libc::AT_FDCWD {
                return self.open_subject(path.start);
            }
            let path = self.process().working.path.clone();
            return Ok(Subject::Stored {
                stat: self.stat_path(&path)?,
                is_named: true,
                mount: self.outside.layout.position(&path),
            });
        }
        let target = self.look_up(path, Lookup::of_flags(flags))?;
        let stat = target.stat()?;
        if target.is_for_facts() {
            return Ok(Subject::Facts);
        }
        Ok(device(&target.path)
            .map_or(Subject::Stored { stat, is_named: true, mount: target.mount }, |_| Subject::Special(libc::S_IFCHR)))
    }

    fn open_subject(&mut self, descriptor: i32) -> Result<Subject, Stop> {
        Ok(match self.descriptors[self.handle(descriptor)?].object {
            Object::File(id) => {
                let len = self.file_len(id)?;
                let file = &self.files[id];
                let stat = Stat { len, directory: file.is_directory(), inode: file.inode };
                Subject::Stored {
                    stat,
                    is_named: !file.location.is_removed,
                    mount: self.outside.layout.position(&file.location.path),
                }
            }
            Object::Fifo { inode } => {
                Subject::Stored { stat: Stat { len: 0, directory: false, inode }, is_named: false, mount: None }
            }
            Object::Socket(id) if self.net.is_pipe(id) => Subject::Special(libc::S_IFIFO),
            // Some programs colour what they write to any device.
            Object::Output if self.setup.capabilities.has_stream_paths => Subject::Special(libc::S_IFIFO),
            Object::Socket(_) => Subject::Special(libc::S_IFSOCK),
            Object::Facts(..) => Subject::Facts,
            Object::Null | Object::Zero | Object::Random | Object::Output | Object::Feed(_) | Object::Healed => {
                Subject::Special(libc::S_IFCHR)
            }
            _ => Subject::Special(0),
        })
    }

    fn status(&mut self, subject: Subject) -> Status {
        match subject {
            // C passes each line to a terminal at once, and its SDK never flushes.
            Subject::Facts => self.status(Subject::Special(libc::S_IFCHR)),
            Subject::Special(kind) => Status {
                mode: kind | 0o666,
                inode: 1,
                len: 0,
                major: 0,
                minor: 0,
                links: 1,
                owner: self.creator().unwrap_or(self.usual_owner()),
                attributes: created_at(Duration::ZERO),
            },
            Subject::Stored { stat: Stat { len, directory, inode }, is_named, mount } => {
                let mut attributes = Attributes { permissions: self.permissions(inode), ..self.attributes(inode) };
                if let Some(Provided::Mounted(file)) = self.provided_inode(inode)
                    && !file.is_pinned
                {
                    scenario::Aspect::Size.note_as(&file.source, || file.metadata.len());
                }
                if self.changes_constantly(inode) {
                    attributes.modified = self.clock(libc::CLOCK_REALTIME);
                }
                let links = self.links(inode).max(is_named.into());
                // An image's own entries have modes, and any user must get through the other directories.
                let is_open = directory && self.setup.container().is_some();
                let declared = self.setup.capabilities.default_permissions.filter(|_| !is_open);
                let permissions = |usual| attributes.permissions.or(declared).unwrap_or(usual);
                let (mode, len) = match self.special(inode) {
                    Some(Special::Link(target)) => (libc::S_IFLNK | 0o777, to_bytes(&target).len() as u64),
                    Some(Special::Socket) => (libc::S_IFSOCK | permissions(0o755), 0),
                    Some(Special::Fifo) => (libc::S_IFIFO | permissions(0o644), 0),
                    None if directory => (libc::S_IFDIR | permissions(0o755), BLOCK_BYTES),
                    None => (libc::S_IFREG | permissions(0o644), len),
                };
                let major = if self.volume_of(inode) == Volume::Disk { DISK_MAJOR } else { 0 };
                Status {
                    mode,
                    inode,
                    len,
                    major,
                    minor: mount.map_or(0, |at| at as u32 + 1),
                    links,
                    owner: self.owner_of(inode),
                    attributes,
                }
            }
        }
    }

    fn set_permissions(&mut self, subject: Subject, mode: i32) -> Result<(), Stop> {
        let Subject::Stored { stat, .. } = subject else {
            // An entry point opens its output to the user that it is about to become.
            return if self.process().credentials.user() == 0 { Ok(()) } else { errno(libc::EPERM) };
        };
        self.update_attributes(stat.inode, Update::Explicit, |it| it.permissions = Some(mode as u32 & PERMISSIONS));
        Ok(())
    }

    fn set_file_owner(&mut self, file: FileRef<'_>, subject: Subject, wanted: [i32; 2]) -> Result<(), Stop> {
        let Subject::Stored { stat, is_named, .. } = subject else {
            let old = self.status(subject).owner;
            return self.new_owner(old, wanted).map(drop);
        };
        let old = self.owner_of(stat.inode);
        let new = self.new_owner(old, wanted)?;
        if new != old {
            if is_named && is_provided(stat.inode) {
                self.copy_up_subject(file)?;
            }
            self.update_attributes(stat.inode, Update::Explicit, |it| it.owner = Some(new));
        }
        Ok(())
    }

    fn set_times(&mut self, subject: Subject, times: Option<[libc::timespec; 2]>) -> Result<(), Stop> {
        let Subject::Stored { stat, .. } = subject else { return errno(libc::EPERM) };
        let now = self.clock(libc::CLOCK_REALTIME);
        let time = |nth, old| match times.map(|both| both[nth]) {
            None | Some(libc::timespec { tv_nsec: libc::UTIME_NOW, .. }) => Ok(now),
            Some(libc::timespec { tv_nsec: libc::UTIME_OMIT, .. }) => Ok(old),
            Some(time) => duration(libc::timespec { tv_sec: time.tv_sec.max(0), ..time }),
        };
        let old = self.attributes(stat.inode);
        let new = (time(0_usize, old.accessed)?, time(1, old.modified)?);
        self.update_attributes(stat.inode, Update::Explicit, |it| (it.accessed, it.modified) = new);
        Ok(())
    }

    /// The file system that the program is told about. An abstract profile passes for ext4.
    pub(in crate::linux) fn linux_fs(&self) -> LinuxFs {
        self.outside.conditions.disk.linux.unwrap_or(LinuxFs::Ext4)
    }
}

impl Status {
    fn sectors(&self) -> u64 {
        self.len.next_multiple_of(BLOCK_BYTES) / SECTOR_BYTES
    }

    fn to_stat(&self) -> libc::stat {
        let Attributes { accessed, modified, changed, .. } = self.attributes;
        let split = |time: Duration| (time.as_secs() as i64, i64::from(time.subsec_nanos()));
        let mut stat: libc::stat = zeroed();
        (stat.st_dev, stat.st_ino, stat.st_nlink) =
            (libc::makedev(self.major, self.minor), self.inode, self.links.into());
        (stat.st_mode, stat.st_uid, stat.st_gid) = (self.mode, self.owner[0], self.owner[1]);
        (stat.st_size, stat.st_blksize, stat.st_blocks) = (self.len as i64, BLOCK_BYTES as i64, self.sectors() as i64);
        (stat.st_atime, stat.st_atime_nsec) = split(accessed);
        (stat.st_mtime, stat.st_mtime_nsec) = split(modified);
        (stat.st_ctime, stat.st_ctime_nsec) = split(changed);
        stat
    }

    fn to_statx(&self) -> libc::statx {
        let Attributes { created, accessed, modified, changed, .. } = self.attributes;
        let mut stat: libc::statx = zeroed();
        stat.stx_mask = libc::STATX_BASIC_STATS | libc::STATX_BTIME;
        stat.stx_dev_minor = self.minor;
        (stat.stx_dev_major, stat.stx_ino, stat.stx_nlink) = (self.major, self.inode, self.links);
        (stat.stx_mode, stat.stx_uid, stat.stx_gid) = (self.mode as u16, self.owner[0], self.owner[1]);
        (stat.stx_size, stat.stx_blksize, stat.stx_blocks) = (self.len, BLOCK_BYTES as u32, self.sectors());
        let stamps = [&mut stat.stx_btime, &mut stat.stx_atime, &mut stat.stx_mtime, &mut stat.stx_ctime];
        for (stamp, time) in stamps.into_iter().zip([created, accessed, modified, changed]) {
            (stamp.tv_sec, stamp.tv_nsec) = (time.as_secs() as i64, time.subsec_nanos());
        }
        stat
    }

    /// As for the superuser: only a file without any execute bit is refused anything.
    fn check_access(&self, wanted: i32) -> Result<(), Stop> {
        if wanted & !(libc::R_OK | libc::W_OK | libc::X_OK) != 0 {
            return errno(libc::EINVAL);
        }
        let is_executable = self.mode & libc::S_IFMT == libc::S_IFDIR || self.mode & 0o111 != 0;
        if wanted & libc::X_OK == 0 || is_executable { Ok(()) } else { errno(libc::EACCES) }
    }
}

fn magic(linux: LinuxFs) -> i64 {
    match linux {
        LinuxFs::Ext4 => libc::EXT4_SUPER_MAGIC,
        LinuxFs::Xfs => libc::XFS_SUPER_MAGIC,
        LinuxFs::Btrfs => libc::BTRFS_SUPER_MAGIC,
    }
}

/// `space` is `None` if a real host cannot tell.
fn file_system(magic: i64, space: Option<Space>) -> libc::statfs64 {
    let mut stat: libc::statfs64 = zeroed();
    stat.f_flags = ST_VALID;
    (stat.f_type, stat.f_namelen) = (magic, NAME_MAX as i64);
    (stat.f_bsize, stat.f_frsize) = (BLOCK_BYTES as i64, BLOCK_BYTES as i64);
    stat.f_blocks = space.map_or(BLOCKS, |space| space.total / BLOCK_BYTES);
    stat.f_bfree = space.map_or(BLOCKS, |space| space.free / BLOCK_BYTES);
    stat.f_bavail = stat.f_bfree;
    (stat.f_files, stat.f_ffree) = (BLOCKS, BLOCKS);
    stat
}
