//! The calls on symbolic links, and the paths of named pipes and Unix sockets.

use super::encoding::to_bytes;
use super::paths::{Lookup, path_text};
use super::special::Special;
use crate::abi::memory::{Out, Sink, Text};
use crate::abi::syscall::PathAt;
use crate::linux::Os;
use crate::linux::call::{Reply, Stop, errno};
use crate::volume::Volume;
use contract::machine::Claim;

impl Os {
    pub(super) fn make_link(&mut self, target: Text<'_>, path: PathAt<'_>) -> Reply {
        let link = Special::Link(path_text(&target.to_vec()?)?);
        self.add_special(path.start, &path.text.to_vec()?, link, 0o777).map(|_| 0)
    }

    pub(super) fn make_fifo(&mut self, path: PathAt<'_>, mode: i32) -> Reply {
        self.add_special(path.start, &path.text.to_vec()?, Special::Fifo, mode).map(|_| 0)
    }

    pub(super) fn read_link(&mut self, path: PathAt<'_>, into: Out<'_, u8>) -> Reply {
        if into.len() == 0 {
            return errno(libc::EINVAL);
        }
        let link = self.look_up(path, Lookup::NoFollow)?;
        let Some(Special::Link(target)) = self.special(link.stat()?.inode) else { return errno(libc::EINVAL) };
        let target = to_bytes(&target);
        let count = target.len().min(into.len());
        into.write_at(0, &target[..count])?;
        Ok(count)
    }

    /// Stores as much as fits of the path without links and dots, and returns its length with the final zero.
    pub(super) fn real_path(&mut self, path: PathAt<'_>, into: Sink<'_>) -> Reply {
        let target = self.target(path)?;
        target.stat()?;
        let text = format!("/{}\0", target.path);
        let text = to_bytes(&text);
        into.scatter(0, &text)?;
        Ok(text.len())
    }

    /// Returns the inode of the new file.
    pub(in crate::linux) fn create_socket_file(&mut self, path: &[u8]) -> Result<u64, Stop> {
        match self.add_special(libc::AT_FDCWD, path, Special::Socket, 0o777) {
            Err(Stop::Errno(libc::EEXIST)) => errno(libc::EADDRINUSE),
            Ok(inode) if self.outside.layout.own_folder().is_some() => {
                self.outside.tell_machine(|machine| machine.claim(Claim::Socket(inode)));
                Ok(inode)
            }
            other => other,
        }
    }

    /// Whether another user of a shared disk has bound a socket to this inode.
    pub(in crate::linux) fn is_socket_of_another(&mut self, inode: u64) -> bool {
        let is_shared = self.outside.layout.own_folder().is_some() && self.volume_of(inode) == Volume::Disk;
        is_shared && self.outside.claimants(Claim::Socket(inode)).iter().any(|node| *node != self.setup.me)
    }

    pub(in crate::linux) fn inode_at(&mut self, path: &[u8]) -> Result<u64, Stop> {
        Ok(self.resolve(libc::AT_FDCWD, path, Lookup::Follow)?.stat()?.inode)
    }

    fn add_special(&mut self, start: i32, path: &[u8], special: Special, mode: i32) -> Result<u64, Stop> {
        let target = self.resolve(start, path, Lookup::Entry)?.for_creation();
        match target.found {
            Some(_) => errno(libc::EEXIST),
            None if target.has_slash => errno(libc::ENOENT),
            None => self.create_special(&target.path, special, mode),
        }
    }
}
