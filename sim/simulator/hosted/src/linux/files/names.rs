//! The calls that add, move and remove names.
//!
//! A failing disk may report an error for a change that it has made. So after an error we look at what it did.

use super::paths::{Last, Location, Lookup, parent};
use crate::abi::syscall::PathAt;
use crate::layout::below;
use crate::linux::Os;
use crate::linux::call::{Reply, errno};
use contract::disk::{Stat, Storage};
use std::sync::Arc;

impl Os {
    pub(super) fn make_directory(&mut self, path: PathAt<'_>, mode: i32) -> Reply {
        let lookup = if self.setup.capabilities.has_mounts { Lookup::Entry } else { Lookup::StoredEntry };
        let target = self.look_up(path, lookup)?;
        if target.found.is_some() {
            return errno(libc::EEXIST);
        }
        self.check_writable(&target.path)?;
        self.check_not_bytecode(&target.path)?;
        self.prepare_parent(&target.path)?;
        let result = self.outside.mkdir(&target.path);
        let result = result.and(self.end_stale_redirect(&target.path));
        self.note_created(&target.path, mode);
        Ok(result.map(|()| 0)?)
    }

    pub(super) fn remove_directory(&mut self, path: PathAt<'_>) -> Reply {
        let target = self.look_up(path, Lookup::Entry)?;
        self.check_writable(parent(&target.path))?;
        let stat = target.stat()?;
        match target.last {
            Last::Dot => return errno(libc::EINVAL),
            Last::Dots => return errno(libc::ENOTEMPTY),
            _ if !stat.directory => return errno(libc::ENOTDIR),
            _ if target.is_fixed() => return errno(libc::EBUSY),
            _ if !self.lower_names(&target.path).is_empty() => return errno(libc::ENOTEMPTY),
            _ => self.copy_up_name(&target.path)?,
        }
        let result = self.outside.rmdir(&target.path);
        self.files.overlay.forget_directories();
        if result.is_ok() || self.stat_stored(&target.path).is_err() {
            self.forget_name(&target.path, stat);
            self.notify_entry(&target.path, stat, libc::IN_DELETE);
        }
        Ok(result.map(|()| 0)?)
    }

    pub(super) fn remove_file(&mut self, path: PathAt<'_>) -> Reply {
        let target = self.look_up(path, Lookup::Entry)?;
        self.check_writable(parent(&target.path))?;
        let stat = target.stat()?;
        if stat.directory {
            return errno(libc::EISDIR);
        } else if target.is_for_facts() {
            return Ok(0);
        } else if target.is_fixed() {
            return errno(if target.is_mounted_file() { libc::EBUSY } else { libc::EACCES });
        }
        self.copy_up_name(&target.path)?;
        let result = self.outside.unlink(&target.path);
        if result.is_ok() || self.stat_stored(&target.path).is_err() {
            self.forget_name(&target.path, stat);
            self.notify_entry(&target.path, stat, libc::IN_DELETE);
        }
        Ok(result.map(|()| 0)?)
    }

    pub(super) fn link_file(&mut self, existing: PathAt<'_>, new: PathAt<'_>, flags: i32) -> Reply {
        let lookup = if flags & libc::AT_SYMLINK_FOLLOW == 0 { Lookup::NoFollow } else { Lookup::Follow };
        let from = self.look_up(existing, lookup)?;
        let stat = from.stat()?;
        let to = self.look_up(new, Lookup::Entry)?.for_creation();
        if to.found.is_some() {
            return errno(libc::EEXIST);
        } else if to.has_slash {
            return errno(libc::ENOENT);
        } else if stat.directory {
            return errno(libc::EPERM);
        }
        self.check_writable(&to.path)?;
        if from.is_fixed() || !from.is_beside(&to) {
            return errno(libc::EXDEV);
        }
        self.copy_up_name(&from.path)?;
        self.prepare_parent(&to.path)?;
        let result = self.outside.link(&from.path, &to.path);
        if result.is_ok() || self.stat_stored(&to.path).is_ok() {
            self.note_links(stat.inode, 1);
            self.note_entry(&to.path);
            self.notify_links(stat);
            self.notify_entry(&to.path, stat, libc::IN_CREATE);
        }
        Ok(result.map(|()| 0)?)
    }

    /// The errors come in the order in which Linux looks for them.
    pub(super) fn rename_path(&mut self, old: PathAt<'_>, new: PathAt<'_>, flags: u32) -> Reply {
        // As on a file system without `RENAME_EXCHANGE` and `RENAME_WHITEOUT`.
        if flags & !libc::RENAME_NOREPLACE != 0 {
            return errno(libc::EINVAL);
        }
        let from = self.look_up(old, Lookup::Entry)?;
        let to = self.look_up(new, Lookup::Entry)?.for_creation();
        if from.is_fixed() {
            return errno(libc::EBUSY);
        } else if to.is_fixed() {
            return errno(if flags == 0 { libc::EBUSY } else { libc::EEXIST });
        } else if !from.is_beside(&to) {
            return errno(libc::EXDEV);
        }
        self.check_writable(&from.path)?;
        let Some(moved) = from.found else { return errno(libc::ENOENT) };
        let is_inside = |path: &str, directory: &str| below(path, directory).is_some_and(|rest| !rest.is_empty());
        match to.found {
            Some(_) if flags != 0 => return errno(libc::EEXIST),
            // Linux would take the mounts inside it along.
            _ if self.outside.layout.mounts().iter().any(|it| is_inside(&it.target, &from.path)) => {
                return crate::linux::call::decline(libc::EXDEV, "renaming a folder that has a mount in it");
            }
            _ if !moved.directory && (from.has_slash || to.has_slash) => return errno(libc::ENOTDIR),
            _ if is_inside(&to.path, &from.path) => return errno(libc::EINVAL),
            _ if is_inside(&from.path, &to.path) => return errno(libc::ENOTEMPTY),
            Some(replaced) if replaced.inode == moved.inode => return Ok(0),
            Some(replaced) if moved.directory && !replaced.directory => return errno(libc::ENOTDIR),
            Some(replaced) if !moved.directory && replaced.directory => return errno(libc::EISDIR),
            Some(_) if moved.directory && !self.lower_names(&to.path).is_empty() => return errno(libc::ENOTEMPTY),
            Some(_) => self.copy_up_name(&to.path)?,
            None => self.prepare_parent(&to.path)?,
        }
        self.copy_up_name(&from.path)?;
        let result = self.outside.rename(&from.path, &to.path);
        if moved.directory {
            self.files.overlay.forget_directories();
        }
        if result.is_ok() || self.stat_stored(&from.path).is_err() {
            self.notify_renamed(&from.path, &to.path, moved);
            if let Some(replaced) = to.found {
                self.forget_name(&to.path, replaced);
            }
            self.move_name(&from.path, &to.path);
        }
        Ok(result.map(|()| 0)?)
    }

    fn forget_name(&mut self, path: &str, stat: Stat) {
        for location in self.locations().filter(|it| it.path == path) {
            location.is_removed = true;
        }
        self.note_links(stat.inode, -1);
        self.notify_links(stat);
        self.note_entry(path);
    }

    fn move_name(&mut self, from: &str, to: &str) {
        for location in self.locations() {
            if let Some(rest) = below(&location.path, from) {
                location.path = [to, rest].concat();
            }
        }
        // A program may start itself again through `/proc/self/exe`.
        for process in self.processes.iter_mut() {
            if let Some(rest) = process.command.path.strip_prefix('/').and_then(|path| below(path, from)) {
                let path = format!("/{to}{rest}");
                Arc::make_mut(&mut process.command).path = path;
            }
        }
        self.note_entry(from);
        self.note_entry(to);
    }

    /// The working directories and the open files, unless they were removed.
    fn locations(&mut self) -> impl Iterator<Item = &mut Location> {
        let open = self.files.open.iter_mut().flatten().map(|file| &mut file.location);
        open.chain(self.processes.iter_mut().map(|process| &mut process.working)).filter(|it| !it.is_removed)
    }
}
