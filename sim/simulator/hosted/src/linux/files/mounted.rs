//! Opening and reading the files of this machine, and finding the file that `execve` loads.

#![allow(clippy::disallowed_types, reason = "it reads real files")]

use super::Kind;
use super::paths::Lookup;
use super::provided::Provided;
use crate::abi::memory::Sink;
use crate::linux::Os;
use crate::linux::call::{Reply, Stop, errno};
use crate::mounts::HostFile;
use crate::setup::Command;
use contract::Open;
use contract::disk::Storage;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

/// What `execve` has found.
pub(crate) struct Found {
    /// Absolute, and without links.
    pub path: String,
    pub contents: Contents,
}

pub(crate) enum Contents {
    Mounted(Arc<HostFile>),
    Stored(Vec<u8>),
}

fn unreadable(error: &std::io::Error) -> Stop {
    crate::shortage::check(error);
    Stop::Errno(error.raw_os_error().unwrap_or(libc::EIO))
}

pub(super) fn read(file: &HostFile, offset: u64, into: Sink<'_>) -> Reply {
    if let Some(compiled) = &file.compiled {
        let bytes = compiled.bytes();
        let rest = bytes.get(offset as usize..).unwrap_or_default();
        return Ok(into.scatter(0, &rest[..rest.len().min(into.len())])?);
    }
    let mut bytes = vec![0; into.len().min(file.metadata.len().saturating_sub(offset) as usize)];
    if !bytes.is_empty() {
        // It is not kept open, because all nodes share the simulator's limit on descriptors.
        let read = std::fs::File::open(&file.source).and_then(|open| open.read_exact_at(&mut bytes, offset));
        read.map_err(|error| unreadable(&error))?;
    }
    Ok(into.scatter(0, &bytes)?)
}

impl Os {
    /// Opens a provided file. One of this machine becomes an input of the run, unless the digest of an image covers it.
    pub(super) fn open_provided(&mut self, inode: u64) -> Result<Kind, Stop> {
        let Some(Provided::Mounted(file)) = self.provided_inode(inode) else { return Ok(Kind::Provided(Vec::new())) };
        if !file.is_pinned && !self.files.inputs.contains(&inode) {
            let hash = file.hash().map_err(|error| unreadable(&error))?;
            let source = file.compiled.as_ref().map(|compiled| compiled.source.as_str());
            let path = format!("/{}", source.or(self.provided_path(inode)).unwrap_or_default());
            self.outside.mark(scenario::host_files::mark(&path, hash));
            self.files.inputs.insert(inode);
        }
        Ok(Kind::Mounted(file))
    }

    /// The file of this machine that a descriptor is open for.
    pub fn mounted_file(&self, descriptor: i32) -> Option<Arc<HostFile>> {
        match &self.files[self.file_at(descriptor, libc::EBADF).ok()?.id].kind {
            Kind::Mounted(file) if file.compiled.is_none() => Some(Arc::clone(file)),
            _ => None,
        }
    }

    /// Looks a name without a slash up in `PATH`, as a container's runtime does with the program that it starts.
    pub fn search_program(&mut self, command: &mut Command) {
        let folders = command.env.iter().find_map(|it| it.to_str().ok()?.strip_prefix("PATH="));
        let folders = folders.filter(|_| !command.path.contains('/')).into_iter().flat_map(|it| it.split(':'));
        let mut paths = folders.map(|folder| format!("{folder}/{}", command.path));
        let is_absent = |stop| matches!(stop, Stop::Errno(libc::ENOENT | libc::ENOTDIR | libc::EACCES));
        if let Some(path) = paths.find(|path| !self.find_executable(path.as_bytes()).is_err_and(is_absent)) {
            command.path = path;
        }
    }

    /// Any file on the node's disk may be executed, because the disk keeps no modes.
    pub fn find_executable(&mut self, path: &[u8]) -> Result<Found, Stop> {
        let target = self.resolve(libc::AT_FDCWD, path, Lookup::Follow)?;
        let stat = target.stat()?;
        let contents = if stat.directory {
            return errno(libc::EACCES);
        } else if self.has_lower_contents(stat.inode) {
            let is_executable =
                self.permissions(stat.inode).is_some_and(|mode| mode & 0o111 != 0) || self.is_always_executable(path);
            match self.open_provided(stat.inode)? {
                Kind::Mounted(file) if is_executable => Contents::Mounted(file),
                _ => return errno(libc::EACCES),
            }
        } else {
            let file = self.outside.open(&target.path, Open::Read)?;
            let bytes = self.read_whole(file, stat.len as usize);
            self.outside.close(file);
            Contents::Stored(bytes?)
        };
        Ok(Found { path: format!("/{}", target.path), contents })
    }

    fn read_whole(&mut self, file: contract::File, len: usize) -> Result<Vec<u8>, Stop> {
        let mut bytes = vec![0; len];
        let mut done = 0;
        while done < len {
            let count @ 1.. = self.outside.read_at(file, done as u64, &mut bytes[done..])? else {
                return errno(libc::EIO);
            };
            done += count;
        }
        Ok(bytes)
    }
}
