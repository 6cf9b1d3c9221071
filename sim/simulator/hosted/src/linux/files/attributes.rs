//! The modes, times and link counts of files.
//!
//! The simulated disk stores them, so they survive a restart, and the process caches modes and times. On a real host
//! there is only that cache, and a restart resets them.

use super::paths::parent;
use super::provided::Provided;
use crate::linux::Os;
use contract::Duration;
use contract::machine::{Attributes, Update};
use contract::time::nanos;
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;

pub(super) const PERMISSIONS: u32 = 0o7777;

#[derive(Default)]
pub struct Inodes {
    known: BTreeMap<u64, Attributes>,
    /// The link counts that this process has changed, in case the disk cannot tell.
    links: BTreeMap<u64, u32>,
    /// The time of the files that have no attributes of their own.
    inherited: Option<Duration>,
}

impl Inodes {
    /// Drops what is cached about the inodes that `keep` does not select.
    pub fn retain(&mut self, keep: impl Fn(u64) -> bool) {
        self.known.retain(|inode, _| keep(*inode));
    }
}

pub(super) fn created_at(time: Duration) -> Attributes {
    Attributes { permissions: None, owner: None, created: time, accessed: time, modified: time, changed: time }
}

impl Os {
    pub(super) fn attributes(&mut self, inode: u64) -> Attributes {
        if let Some(known) = self.files.inodes.known.get(&inode) {
            return *known;
        }
        let inherited = created_at(self.inherited_time());
        let stored = self.inode_id(inode).and_then(|id| self.outside.inode_metadata(id).attributes);
        let attributes = stored.unwrap_or_else(|| match self.source_time(inode) {
            Some(time) => Attributes { modified: time, changed: time, ..inherited },
            None => inherited,
        });
        *self.files.inodes.known.entry(inode).or_insert(attributes)
    }

    fn source_time(&self, inode: u64) -> Option<Duration> {
        let Provided::Mounted(file) = self.provided_inode(inode)? else { return None };
        let time = if file.is_pinned {
            Some(file.metadata.mtime().max(0) as u64)
        } else {
            crate::bytecode::source_time(&file)
        };
        time.map(Duration::from_secs)
    }

    /// What a program has set, or else what a mounted file has in its image or on this machine.
    pub(super) fn permissions(&mut self, inode: u64) -> Option<u32> {
        let set = self.attributes(inode).permissions.or_else(|| Some(self.image_inode(inode)?.mode & PERMISSIONS));
        match self.provided_inode(inode) {
            Some(Provided::Mounted(file)) if self.is_read_only(inode) => Some(file.metadata.mode() & 0o555),
            Some(Provided::Mounted(file)) => set.or(Some(file.metadata.mode() & 0o755)),
            _ => set,
        }
    }

    /// Reports an access that Linux would deny, because the mode lacks one of the bits `needed`.
    pub(super) fn note_if_forbidden(&mut self, inode: u64, needed: u32) {
        if self.attributes(inode).permissions.is_some_and(|mode| mode & needed != needed)
            && self.process().credentials.user() != 0
        {
            self.note_ignored("a file mode that denies access");
        }
    }

    pub(super) fn links(&mut self, inode: u64) -> u32 {
        let hidden = self.files.specials.hidden_names(inode) + self.files.overlay.hidden_names(inode);
        match self.inode_id(inode) {
            Some(id) => self.outside.inode_metadata(id).links.saturating_sub(hidden),
            None => self.files.inodes.links.get(&inode).copied().unwrap_or(1),
        }
    }

    /// Changes a file's attributes, and sets the time of their last change.
    pub(super) fn update_attributes(&mut self, inode: u64, update: Update, edit: impl FnOnce(&mut Attributes)) {
        let mut attributes = self.attributes(inode);
        edit(&mut attributes);
        attributes.changed = self.clock(libc::CLOCK_REALTIME);
        self.files.inodes.known.insert(inode, attributes);
        if let Some(id) = self.inode_id(inode) {
            self.outside.set_attributes(id, attributes, update);
        }
    }

    /// Call it after any attempt to create `path`, since a failing disk may have created it too.
    pub(super) fn note_created(&mut self, path: &str, mode: i32) {
        let Ok(stat) = self.stat_stored(path) else { return };
        self.note_entry(path);
        self.notify_entry(path, stat, libc::IN_CREATE);
        let permissions = Some(mode as u32 & PERMISSIONS & !self.process().umask);
        let new = Attributes { permissions, owner: self.creator(), ..created_at(self.clock(libc::CLOCK_REALTIME)) };
        self.files.inodes.links.remove(&stat.inode);
        self.update_attributes(stat.inode, Update::Implied, |it| *it = new);
    }

    pub(super) fn note_modified(&mut self, inode: u64) {
        let now = self.clock(libc::CLOCK_REALTIME);
        self.update_attributes(inode, Update::Implied, |it| it.modified = now);
    }

    /// This name has been added to its directory, or removed.
    pub(super) fn note_entry(&mut self, path: &str) {
        if let Ok(directory) = self.stat_path(parent(path)) {
            self.note_if_forbidden(directory.inode, libc::S_IWUSR);
            self.note_modified(directory.inode);
        }
    }

    pub(super) fn note_links(&mut self, inode: u64, change: i32) {
        let links = self.files.inodes.links.entry(inode).or_insert(1);
        *links = (*links).max(1).saturating_add_signed(change);
        self.update_attributes(inode, Update::Implied, |_| {});
    }

    fn inherited_time(&mut self) -> Duration {
        if let Some(time) = self.files.inodes.inherited {
            return time;
        }
        let now = self.clock(libc::CLOCK_REALTIME);
        let time = Duration::from_nanos(self.outside.ask_machine(|machine| nanos(machine.first_use_of_disk(now))));
        *self.files.inodes.inherited.insert(time)
    }
}
