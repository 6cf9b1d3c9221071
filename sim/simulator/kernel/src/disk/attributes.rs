//! The modes and times that hosted programs give their files.
//!
//! What a program sets is a pending change of its inode, with a fate of its own. The times that follow from other changes
//! are too many for that. They become durable in order: with the next sync of anything, with any later change that
//! survives a power loss, or by age on a Linux file system.

use super::change::{Change, Pending};
use super::fates::{Fate, Fates};
use super::linux::{Commits, commit_age};
use super::{Doer, FileSystem, Ino, UNDO_BYTES_MAX};
use contract::Duration;
use contract::machine::{Attributes, InodeMetadata, Update};

/// Beyond this many unsynced changes, the older ones are written back, so that a loop cannot fill the memory.
const CHANGES_MAX: usize = 1 << 16;

/// The changes of attributes that a crash may still undo, oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct AttributeLog {
    changes: Vec<AttributeChange>,
    syncs: Commits,
    /// The time of all files that have no attributes.
    pub first_use: Option<Duration>,
}

#[derive(Clone, Debug)]
struct AttributeChange {
    ino: Ino,
    /// An implied update shares the order of the change that caused it.
    order: u64,
    doer: Doer,
    old: Option<Box<Attributes>>,
}

impl AttributeLog {
    #[inline]
    pub fn sync(&mut self, sync: Doer) {
        let Some(last) = self.changes.last() else { return };
        self.syncs.add(last.order, sync);
        let durable = self.syncs.reach(sync.event);
        self.changes.retain(|it| it.order > durable);
    }

    /// Makes the changes durable that have reached this age.
    pub fn write_back(&mut self, now: u64, age: u64) {
        self.changes.retain(|it| it.doer.stamp.saturating_add(age) > now);
    }
}

impl FileSystem {
    /// The mode, times and link count of an inode.
    pub fn metadata(&self, ino: Ino) -> InodeMetadata {
        let Ok(inode) = self.inode(ino) else { return InodeMetadata::default() };
        InodeMetadata { attributes: inode.attributes.as_deref().copied(), links: inode.links }
    }

    /// Returns the `now` of the first call.
    pub(crate) fn first_use(&mut self, now: Duration) -> Duration {
        *self.attribute_log.first_use.get_or_insert(now)
    }

    /// Stores the mode and times of an inode.
    pub fn set_attributes(&mut self, ino: Ino, attributes: Attributes, update: Update, mut doer: Doer) {
        let Ok(inode) = self.inode_mut(ino) else { return };
        let old = inode.attributes.replace(Box::new(attributes));
        let order = if update == Update::Explicit { self.add_pending(ino, old.clone(), doer) } else { self.changes };
        doer.stamp = self.last_stamp.min(doer.stamp);
        if self.attribute_log.changes.len() == CHANGES_MAX {
            self.attribute_log.changes.drain(..CHANGES_MAX / 2);
        }
        self.attribute_log.changes.push(AttributeChange { ino, order, doer, old });
    }

    /// Returns the order of the change.
    fn add_pending(&mut self, ino: Ino, old: Option<Box<Attributes>>, doer: Doer) -> u64 {
        let order = self.next_order(doer);
        let inode = self.inode_mut(ino).expect("it has just got new attributes");
        let change = Change::Attributes(old);
        inode.settle(doer.event);
        inode.undo_bytes += change.undo_bytes();
        inode.pending.push(Pending::new(doer, order, change));
        if inode.undo_bytes > UNDO_BYTES_MAX {
            self.write_back_if_large(ino, doer).expect("the inode exists");
        }
        order
    }

    /// Undoes the changes from the first one that `keep` rejects. A program has its disk to itself, so all are its own.
    pub(super) fn retain_attribute_changes(&mut self, keep: impl Fn(&mut Doer) -> bool) {
        self.attribute_log.syncs.retain(&keep);
        if let Some(first) = self.attribute_log.changes.iter_mut().position(|it| !keep(&mut it.doer)) {
            self.undo_attributes(first);
        }
    }

    /// Undoes what a power loss with these fates discards. Call it before the fates are applied.
    pub(super) fn lose_attributes(&mut self, at: u64, fates: &Fates) {
        if let Some(linux) = self.profile.linux() {
            self.attribute_log.write_back(at, commit_age(linux));
        }
        let all = fates.iter().flat_map(|(ino, fates)| self.pending_of(*ino).iter().zip(fates));
        let survivors = all.filter(|(_, fate)| **fate != Fate::Dropped).map(|(pending, _)| pending.order);
        let durable = survivors.fold(self.attribute_log.syncs.reach(at), u64::max);
        self.attribute_log.changes.retain(|it| it.order > durable);
        self.undo_attributes(0);
        for (ino, fates) in fates {
            let Ok(inode) = self.inode_mut(*ino) else { continue };
            let set = inode.pending.iter().zip(fates).rev().filter_map(|(pending, fate)| match &pending.change {
                Change::Attributes(old) => Some((pending.order, old, fate)),
                _ => None,
            });
            // The log has already undone a change that is newer than all that it has kept.
            if let Some((order, old, _)) = set.take_while(|(.., fate)| **fate == Fate::Dropped).last()
                && order <= durable
            {
                inode.attributes = old.clone();
            }
        }
    }

    fn undo_attributes(&mut self, first: usize) {
        for change in self.attribute_log.changes.split_off(first).into_iter().rev() {
            if let Ok(inode) = self.inode_mut(change.ino) {
                inode.attributes = change.old;
            }
        }
    }
}
