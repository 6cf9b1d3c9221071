//! Chooses and sets the owner and permissions of the files that a workspace writes.
//!
//! A file that root writes must stay usable for the service that owns the workspace, and a copy of private data must stay
//! private.

use rustix::fd::OwnedFd;
use rustix::fs::{self, Gid, Mode, OFlags, Uid, XattrFlags};
use rustix::io::{Errno, Result};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The extended attribute in which Linux keeps a file's access control list.
const ACL: &str = "system.posix_acl_access";
/// Linux limits the value of an extended attribute to this size.
const ACL_BYTES_MAX: usize = 65_536;

/// The attributes that a file is to get.
#[derive(Clone, Debug)]
pub(crate) struct Access {
    user: u32,
    group: u32,
    /// The mode, and the file from which it and the access control list are taken. With `None` the umask decides.
    permissions: Option<(u32, PathBuf)>,
}

impl Access {
    /// The attributes of the regular file `path`, for a file that replaces it.
    pub(crate) fn of(path: &Path) -> Option<Access> {
        let found = path.symlink_metadata().ok().filter(std::fs::Metadata::is_file)?;
        Some(Access { user: found.uid(), group: found.gid(), permissions: Some((found.mode() & 0o777, path.into())) })
    }

    /// The attributes of a new file in the workspace `root`. It belongs to the ledger's owner, or to the directory's while
    /// there is no ledger. It gets the group and permissions of `template`, except that its owner can always write it.
    pub(crate) fn inherited(root: &Path, template: Option<&Path>) -> Option<Access> {
        let owner = root.join("events.jsonl").symlink_metadata().or_else(|_| root.metadata()).ok()?;
        let (group, permissions) =
            template.and_then(Access::of).map_or((owner.gid(), None), |it| (it.group, it.permissions));
        Some(Access { user: owner.uid(), group, permissions: permissions.map(|(mode, from)| (mode | 0o600, from)) })
    }

    /// The mode with which to create the file, so that private data is never open to all.
    fn initial_mode(&self) -> Mode {
        Mode::from_raw_mode(self.permissions.as_ref().map_or(0o644, |(mode, _)| *mode))
    }

    /// Opens the entry `name` of `directory`, in order to [apply](Access::apply) these attributes.
    pub(crate) fn open(&self, directory: &OwnedFd, name: &str, flags: OFlags) -> Result<OwnedFd> {
        fs::openat(directory, name, flags | OFlags::CLOEXEC | OFlags::NOFOLLOW | OFlags::NONBLOCK, self.initial_mode())
    }

    /// Sets the attributes as far as this user and the file system can; returns whether owner or mode have changed.
    pub(crate) fn apply(&self, file: &OwnedFd) -> Result<bool> {
        let before = fs::fstat(file)?;
        let has_group =
            before.st_gid == self.group || permitted(fs::fchown(file, None, Some(Gid::from_raw(self.group))))?;
        if let Some((mode, from)) = &self.permissions {
            let mut acl = vec![0; ACL_BYTES_MAX];
            match fs::lgetxattr(from, ACL, &mut acl[..]) {
                Ok(len) => _ = permitted(fs::fsetxattr(file, ACL, &acl[..len], XattrFlags::empty()))?,
                // The file may have inherited a list from its directory.
                Err(_) => _ = fs::fremovexattr(file, ACL),
            }
            // A different group gets no more than everybody else.
            let mode = if has_group { *mode } else { mode & (0o707 | (mode << 3)) };
            permitted(fs::fchmod(file, Mode::from_raw_mode(mode)))?;
        }
        if before.st_uid != self.user {
            permitted(fs::fchown(file, Some(Uid::from_raw(self.user)), None))?;
        }
        let after = fs::fstat(file)?;
        Ok((before.st_uid, before.st_gid, before.st_mode) != (after.st_uid, after.st_gid, after.st_mode))
    }
}

/// Whether a change of attributes was made. `EINVAL` means that this user namespace does not map the id.
fn permitted(changed: Result<()>) -> Result<bool> {
    match changed {
        Err(Errno::PERM | Errno::ACCESS | Errno::INVAL | Errno::NOTSUP | Errno::NOSYS) => Ok(false),
        changed => changed.map(|()| true),
    }
}
