//! From the paths of a program to those of the disk, which have no leading slash and no dots.

use crate::abi::memory::Out;
use crate::abi::syscall::PathAt;
use crate::os::Os;
use crate::os::call::{Reply, Stop, errno, refuse};
use crate::os::descriptors::Object;
use contract::DiskError;
use contract::disk::{Stat, Storage};

pub const NAME_MAX: usize = 255;
/// The longest path, with its final zero.
const PATH_MAX: usize = libc::PATH_MAX as usize;
/// `/tmp` always seems to exist, and is made on the disk when it gets its first entry.
pub const TEMPORARY: &str = "tmp";
/// The disk numbers its root 0, which programs take for no inode. The numbers below this one are our own.
const FIRST_INODE: u64 = 2;
const TEMPORARY_INODE: u64 = 1;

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
    pub fn stat(&self) -> Result<Stat, Stop> {
        match self.found {
            None => errno(libc::ENOENT),
            Some(stat) if self.has_slash && !stat.directory => errno(libc::ENOTDIR),
            Some(stat) => Ok(stat),
        }
    }

    /// Whether it can be neither removed nor replaced, like a mount point.
    pub fn is_fixed(&self) -> bool {
        self.last != Last::Name || self.path == TEMPORARY || device(&self.path).is_some()
    }
}

impl Os {
    pub(super) fn target(&mut self, argument: PathAt<'_>) -> Result<Target, Stop> {
        let bytes = argument.text.to_vec()?;
        let Ok(text) = str::from_utf8(&bytes) else {
            return refuse(format!("the path \"{}\", which is not UTF-8,", bytes.escape_ascii()), "use names in UTF-8");
        };
        let mut path = match text.len() {
            0 => return errno(libc::ENOENT),
            PATH_MAX.. => return errno(libc::ENAMETOOLONG),
            _ if text.starts_with('/') => String::new(),
            _ => match self.directory_at(argument.start)? {
                Location { is_removed: true, .. } => return errno(libc::ENOENT),
                Location { path, .. } => path,
            },
        };
        let mut last = Last::Root;
        for name in text.split('/').filter(|name| !name.is_empty()) {
            last = match name {
                "." => Last::Dot,
                ".." => Last::Dots,
                _ if name.len() > NAME_MAX => return errno(libc::ENAMETOOLONG),
                _ => Last::Name,
            };
            if last == Last::Name {
                path = join(&path, name);
            } else if !self.stat_path(&path)?.directory {
                return errno(libc::ENOTDIR);
            } else if last == Last::Dots {
                path.truncate(parent(&path).len());
            }
        }
        let found = match self.stat_path(&path) {
            Err(DiskError::NotFound) => self.stat_path(parent(&path)).map(|_| None),
            other => other.map(Some),
        };
        Ok(Target { found: found?, path, last, has_slash: text.ends_with('/') })
    }

    /// Looks a path up, with the inode number that the program sees.
    pub(super) fn stat_path(&mut self, path: &str) -> Result<Stat, DiskError> {
        if path == TEMPORARY {
            return Ok(Stat { len: 0, directory: true, inode: TEMPORARY_INODE });
        } else if device(path).is_some() {
            return Ok(Stat { len: 0, directory: false, inode: 0 });
        }
        self.outside.stat(path).map(|stat| Stat { inode: stat.inode + FIRST_INODE, ..stat })
    }

    /// Whether this is `/tmp`, and the disk does not have it yet.
    pub(super) fn is_unmade(&mut self, directory: &str) -> bool {
        directory == TEMPORARY && self.outside.stat(TEMPORARY).is_err()
    }

    /// Creates `/tmp` if `path` is about to become its first entry.
    pub(super) fn prepare_parent(&mut self, path: &str) -> Result<(), DiskError> {
        if self.is_unmade(parent(path)) { self.outside.mkdir(TEMPORARY) } else { Ok(()) }
    }

    pub(super) fn directory_at(&self, descriptor: i32) -> Result<Location, Stop> {
        if descriptor == libc::AT_FDCWD {
            return Ok(self.files.working.clone());
        }
        match self.descriptors[self.descriptors.handle(descriptor)?].object {
            Object::File(id) if self.files[id].is_directory() => Ok(self.files[id].location.clone()),
            _ => errno(libc::ENOTDIR),
        }
    }

    pub(super) fn change_directory(&mut self, argument: PathAt<'_>) -> Reply {
        let target = self.target(argument)?;
        if !target.stat()?.directory {
            return errno(libc::ENOTDIR);
        }
        self.files.working = Location { path: target.path, is_removed: false };
        Ok(0)
    }

    pub(super) fn working_directory(&self, into: Out<'_, u8>) -> Reply {
        let text = format!("/{}\0", self.files.working.path);
        if self.files.working.is_removed {
            return errno(libc::ENOENT);
        } else if text.len() > into.len() {
            return errno(libc::ERANGE);
        }
        into.write_at(0, text.as_bytes())?;
        Ok(text.len())
    }
}

pub fn device(path: &str) -> Option<Object> {
    match path {
        "dev/null" | "dev/stdin" => Some(Object::Null),
        "dev/zero" => Some(Object::Zero),
        "dev/random" | "dev/urandom" => Some(Object::Random),
        "dev/stdout" | "dev/stderr" => Some(Object::Output),
        _ => None,
    }
}

pub fn join(directory: &str, name: &str) -> String {
    if directory.is_empty() { name.to_owned() } else { [directory, "/", name].concat() }
}

pub fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// What follows `directory` in a path that is equal to it or lies below it.
pub fn below<'p>(path: &'p str, directory: &str) -> Option<&'p str> {
    path.strip_prefix(directory).filter(|rest| rest.is_empty() || rest.starts_with('/'))
}
