//! The modes and times that hosted programs give their files.
//!
//! Their changes become durable in order, as in a journal: with the next sync of anything, with any later change that
//! survives a power loss, or by age on a Linux file system. A power loss undoes the rest. It draws nothing for them, so
//! they do not affect what else survives.

use super::fates::{Fate, Fates};
use super::linux::{Commits, FAST_COMMIT_AGE, SLOW_COMMIT_AGE, commit_age};
use super::weakness::Weakness;
use super::{Doer, FileSystem, Ino};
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
    update: Update,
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

    pub fn has_change_of(&self, ino: Ino, after: u64) -> bool {
        self.changes.iter().any(|it| it.ino == ino && it.order > after)
    }
}

impl FileSystem {
    pub(crate) fn metadata(&self, ino: Ino) -> InodeMetadata {
        let Ok(inode) = self.inode(ino) else { return InodeMetadata::default() };
        InodeMetadata { attributes: inode.attributes.as_deref().copied(), links: inode.links }
    }

    /// Returns the `now` of the first call.
    pub(crate) fn first_use(&mut self, now: Duration) -> Duration {
        *self.attribute_log.first_use.get_or_insert(now)
    }

    pub(crate) fn set_attributes(&mut self, ino: Ino, attributes: Attributes, update: Update, mut doer: Doer) {
        let Ok(inode) = self.inode_mut(ino) else { return };
        let old = inode.attributes.replace(Box::new(attributes));
        let order = if update == Update::Explicit { self.next_order(doer) } else { self.changes };
        doer.stamp = self.last_stamp.min(doer.stamp);
        if self.attribute_log.changes.len() == CHANGES_MAX {
            self.attribute_log.changes.drain(..CHANGES_MAX / 2);
        }
        self.attribute_log.changes.push(AttributeChange { ino, order, update, doer, old });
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
        let ruled_out = self.experiment.unwrap_or_default().ruled_out;
        let ages = [
            (Weakness::NoWriteBack, SLOW_COMMIT_AGE),
            (Weakness::SlowCommit, FAST_COMMIT_AGE),
            (Weakness::UnsyncedAttributes, 0),
        ];
        for (_, age) in ages.iter().filter(|(weakness, _)| ruled_out.contains(*weakness)) {
            self.attribute_log.write_back(at, *age);
        }
        let all = fates.iter().flat_map(|(ino, fates)| self.pending_of(*ino).iter().zip(fates));
        let survivors = all.filter(|(_, fate)| **fate != Fate::Dropped).map(|(pending, _)| pending.order);
        let durable = survivors.fold(self.attribute_log.syncs.reach(at), u64::max);
        self.attribute_log.changes.retain(|it| it.order > durable);
        let explicit = self.attribute_log.changes.iter().filter(|it| it.update == Update::Explicit);
        for (ino, stamp) in explicit.map(|it| (it.ino, it.doer.stamp)).collect::<Vec<_>>() {
            self.has_discarded = true;
            if let Some((weakness, _)) = ages.iter().find(|(_, age)| at.saturating_sub(stamp) >= *age) {
                self.note_weakness(*weakness, at, ino, None);
            }
        }
        self.undo_attributes(0);
    }

    fn undo_attributes(&mut self, first: usize) {
        for change in self.attribute_log.changes.split_off(first).into_iter().rev() {
            if let Ok(inode) = self.inode_mut(change.ino) {
                inode.attributes = change.old;
            }
        }
    }
}
