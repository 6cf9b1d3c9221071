//! From the paths of a program to those of the disk, which have no leading slash and no dots.

use super::encoding::{to_bytes, to_text};
use super::overlay::RECORDS_FOLDER;
use super::provided::Provided;
use super::special::{REGISTER, Special};
use crate::abi::memory::Out;
use crate::abi::syscall::PathAt;
use crate::linux::Os;
use crate::linux::call::{Reply, Stop, errno};
use crate::linux::descriptors::{Dialect, Object};
use crate::volume::{RECORDS, Volume};
use contract::DiskError;
use contract::disk::Stat;
use contract::machine::SHARED_MEMORY;

pub const NAME_MAX: usize = 255;
/// The longest path, with its final zero.
const PATH_MAX: usize = libc::PATH_MAX as usize;
/// `/tmp` always seems to exist, and is made on the disk when it gets its first entry.
pub const TEMPORARY: &str = "tmp";
/// Linux follows no more symbolic links in one path.
const LINKS_MAX: usize = 40;

type StatPath = fn(&mut Os, &str) -> Result<Stat, DiskError>;

/// What a path means if its last component is a symbolic link.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lookup {
    Follow,
    /// The link itself, unless a slash follows.
    NoFollow,
    /// The link itself, for a call that adds or removes a name.
    Entry,
    /// The same, and only the disk counts: a program may create `/etc` although it seems to exist.
    StoredEntry,
}

impl Lookup {
    /// The lookup of a call that takes `AT_SYMLINK_NOFOLLOW`.
    pub fn of_flags(flags: i32) -> Lookup {
        if flags & libc::AT_SYMLINK_NOFOLLOW == 0 { Lookup::Follow } else { Lookup::NoFollow }
    }
}

/// The path of something that is open. It follows renames.
#[derive(Clone, Default)]
pub struct Location {
    pub path: String,
    pub is_removed: bool,
}

/// Where a path leads. The directory that would hold it exists.
pub struct Target {
    pub path: String,
    pub last: Last,
    pub has_slash: bool,
    pub found: Option<Stat>,
    pub volume: Volume,
    /// The place of its mount in the node's layout, if it is in one.
    pub mount: Option<usize>,
    is_mount_point: bool,
    /// Whether it has found something of the lower layer that programs cannot change.
    pub is_read_only: bool,
}

/// The last component of a path.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Last {
    Name,
    Dot,
    Dots,
    /// There is none.
    Root,
}

impl Target {
    /// See [`Os::is_for_facts`].
    pub fn is_for_facts(&self) -> bool {
        matches!(device(&self.path), Some(Object::Facts(..)))
    }

    pub fn stat(&self) -> Result<Stat, Stop> {
        match self.found {
            None => errno(libc::ENOENT),
            Some(stat) if self.has_slash && !stat.directory => errno(libc::ENOTDIR),
            Some(stat) => Ok(stat),
        }
    }

    /// Whether it can be neither removed nor replaced, like a mount point.
    pub fn is_fixed(&self) -> bool {
        let is_mount = self.is_mount_point
            || self.path == TEMPORARY
            || self.volume == Volume::Memory && self.path == SHARED_MEMORY;
        self.last != Last::Name || is_mount || device(&self.path).is_some() || self.is_read_only
    }

    /// Whether `rename` and `link` can reach the other.
    pub fn is_beside(&self, other: &Target) -> bool {
        (self.volume, self.mount) == (other.volume, other.mount)
    }

    /// Whether it is a file that is mounted by itself.
    pub fn is_mounted_file(&self) -> bool {
        self.is_mount_point && self.found.is_some_and(|stat| !stat.directory)
    }

    /// A read-only file is not in the way of a new one.
    pub fn for_creation(self) -> Target {
        match self.found {
            Some(stat) if self.is_read_only && !stat.directory => Target { found: None, is_read_only: false, ..self },
            _ => self,
        }
    }
}

impl Os {
    pub(super) fn target(&mut self, argument: PathAt<'_>) -> Result<Target, Stop> {
        self.look_up(argument, Lookup::Follow)
    }

    pub(super) fn look_up(&mut self, argument: PathAt<'_>, lookup: Lookup) -> Result<Target, Stop> {
        self.resolve(argument.start, &argument.text.to_vec()?, lookup)
    }

    pub(super) fn resolve(&mut self, start: i32, bytes: &[u8], lookup: Lookup) -> Result<Target, Stop> {
        let text = path_text(bytes)?;
        let mut text = self.relocate(&text).unwrap_or(text);
        let start = if text.starts_with('/') { Location::default() } else { self.directory_at(start)? };
        let Location { mut path, is_removed: false } = start else { return errno(libc::ENOENT) };
        self.load_overlay()?;
        self.load_specials(Volume::Disk)?;
        let stat = if lookup == Lookup::StoredEntry { Os::stat_stored } else { Os::stat_path };
        let mut last = Last::Root;
        let mut links = 0;
        let mut rest = text.as_str();
        while let Some(at) = rest.find(|letter| letter != '/') {
            let trimmed = &rest[at..];
            let name;
            (name, rest) = trimmed.split_at(trimmed.find('/').unwrap_or(trimmed.len()));
            last = self.descend(&mut path, name)?;
            self.load_specials(self.outside.volume(&path))?;
            let follows = match lookup {
                Lookup::Follow => true,
                Lookup::NoFollow => !rest.is_empty(),
                Lookup::Entry | Lookup::StoredEntry => rest.contains(|letter| letter != '/'),
            };
            if follows && let Some(target) = self.link_at(&path, rest, stat)? {
                links += 1;
                if links > LINKS_MAX {
                    return errno(libc::ELOOP);
                }
                path.truncate(if target.starts_with('/') { 0 } else { parent(&path).len() });
                text = target + rest;
                (rest, last) = (text.as_str(), Last::Root);
            }
        }
        let found = match stat(self, &path) {
            Err(DiskError::NotFound) if stat(self, parent(&path))?.directory => None,
            Err(DiskError::NotFound) => return errno(libc::ENOTDIR),
            other => Some(other?),
        };
        let is_read_only = found.is_some_and(|stat| self.is_read_only(stat.inode));
        Ok(Target {
            found,
            volume: self.outside.volume(&path),
            mount: self.outside.layout.position(&path),
            is_mount_point: self.outside.layout.is_mount_point(&path),
            path,
            last,
            has_slash: text.ends_with('/'),
            is_read_only,
        })
    }

    /// The target of the symbolic link at `path`, if there is one. Most lookups need not ask the disk for that.
    fn link_at(&mut self, path: &str, rest: &str, stat: StatPath) -> Result<Option<String>, Stop> {
        let goes_on = rest.contains(|letter| letter != '/');
        let needs_disk = !self.files.specials.by_inode.is_empty()
            || self.has_moved_links()
            || match self.lower_entry(path) {
                Some(Provided::Link(_)) => true,
                Some(Provided::Mounted(_)) => goes_on,
                _ => false,
            };
        let Some(found) = needs_disk.then(|| stat(self, path).ok()).flatten() else { return Ok(None) };
        match self.special(found.inode) {
            Some(Special::Link(target)) => Ok(Some(target)),
            _ if goes_on && !found.directory => errno(libc::ENOTDIR),
            _ => Ok(None),
        }
    }

    /// Fails if a container has mounted this path read-only.
    pub(super) fn check_writable(&self, path: &str) -> Result<(), Stop> {
        if self.outside.layout.is_read_only(path) { errno(libc::EROFS) } else { Ok(()) }
    }

    /// Whether a path is in memory by its text. Looking it up could itself wait for the disk.
    pub(in crate::linux) fn names_memory(&self, path: PathAt<'_>) -> bool {
        let text = path.text.to_string_lossy().unwrap_or_default();
        let start = if text.starts_with('/') { Ok(Location::default()) } else { self.directory_at(path.start) };
        start.is_ok_and(|start| self.outside.volume(&join(&start.path, text.trim_start_matches('/'))) == Volume::Memory)
    }

    /// Applies one component to a path.
    fn descend(&mut self, path: &mut String, name: &str) -> Result<Last, Stop> {
        match name {
            "." | ".." if !self.stat_path(path)?.directory => errno(libc::ENOTDIR),
            "." => Ok(Last::Dot),
            ".." => {
                path.truncate(parent(path).len());
                Ok(Last::Dots)
            }
            REGISTER | RECORDS_FOLDER if path.is_empty() => errno(libc::EACCES),
            _ if path.is_empty() && name.starts_with(RECORDS) => errno(libc::EACCES),
            _ if name.len() > NAME_MAX && to_bytes(name).len() > NAME_MAX => errno(libc::ENAMETOOLONG),
            _ => {
                *path = join(path, name);
                Ok(Last::Name)
            }
        }
    }

    /// `None` for an ordinary file or a directory.
    pub(super) fn special(&self, inode: u64) -> Option<Special> {
        match self.provided_inode(inode) {
            Some(Provided::Link(target)) => Some(Special::Link(target)),
            _ => self.files.specials.by_inode.get(&inode).cloned(),
        }
    }

    pub(super) fn directory_at(&self, descriptor: i32) -> Result<Location, Stop> {
        if descriptor == libc::AT_FDCWD {
            return Ok(self.process().working.clone());
        }
        match self.descriptors[self.handle(descriptor)?].object {
            Object::File(id) if self.files[id].is_directory() => Ok(self.files[id].location.clone()),
            _ => errno(libc::ENOTDIR),
        }
    }

    pub(super) fn change_directory(&mut self, argument: PathAt<'_>) -> Reply {
        let target = self.target(argument)?;
        if !target.stat()?.directory {
            return errno(libc::ENOTDIR);
        }
        self.process_mut().working = Location { path: target.path, is_removed: false };
        Ok(0)
    }

    pub(super) fn working_directory(&self, into: Out<'_, u8>) -> Reply {
        let text = format!("/{}\0", self.process().working.path);
        let text = to_bytes(&text);
        if self.process().working.is_removed {
            return errno(libc::ENOENT);
        } else if text.len() > into.len() {
            return errno(libc::ERANGE);
        }
        into.write_at(0, &text)?;
        Ok(text.len())
    }
}

pub(super) fn path_text(bytes: &[u8]) -> Result<String, Stop> {
    match bytes.len() {
        0 => errno(libc::ENOENT),
        PATH_MAX.. => errno(libc::ENAMETOOLONG),
        _ => Ok(to_text(bytes)),
    }
}

pub fn device(path: &str) -> Option<Object> {
    match path {
        "dev/null" | "dev/stdin" => Some(Object::Null),
        "dev/facts" => Some(Object::Facts(Dialect::Facts)),
        "dev/antithesis" | "dev/shm/sdk.jsonl" => Some(Object::Facts(Dialect::Antithesis)),
        "dev/healed" => Some(Object::Healed),
        crate::abi::FEED => Some(Object::Feed(Vec::new())),
        "dev/zero" => Some(Object::Zero),
        "dev/random" | "dev/urandom" => Some(Object::Random),
        // In a container, the streams of process 1 are its log.
        "dev/stdout" | "dev/stderr" | "proc/1/fd/1" | "proc/1/fd/2" => Some(Object::Output),
        _ => None,
    }
}

pub fn join(directory: &str, name: &str) -> String {
    if directory.is_empty() { name.to_owned() } else { [directory, "/", name].concat() }
}

pub fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or_default(|(parent, _)| parent)
}
