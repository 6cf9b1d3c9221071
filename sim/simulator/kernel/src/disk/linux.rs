//! What syncs and the passing of time make durable on ext4, XFS and btrfs.
//!
//! Here *metadata* means changes of names, and sizes that were set by truncation. ext4 and XFS keep metadata in one
//! journal, which the sync of any changed inode commits. btrfs instead logs only what belongs to the synced inode.
//! A disk follows both rules in its [`Ledger`], so that `audit` can tell what the other file systems would have kept.
//! `book/src/reference/disks.md` gives the sources.

use super::change::{Change, Pending};
use super::{Body, Doer, FileSystem, Ino};
use contract::ProcessId;
use contract::machine::LinuxFs;
use std::collections::{BTreeMap, BTreeSet};

const SECOND: u64 = 1_000_000_000;
/// Dirty data expires after 30 s (`dirty_expire_centisecs`), and is looked for every 5 s (`dirty_writeback_centisecs`).
pub(super) const WRITE_BACK_AGE: u64 = 35 * SECOND;
/// The default of ext4's mount option `commit`.
pub(super) const FAST_COMMIT_AGE: u64 = 5 * SECOND;
/// The default of `xfssyncd_centisecs`, and of btrfs's mount option `commit`.
pub(super) const SLOW_COMMIT_AGE: u64 = 30 * SECOND;

/// The age at which metadata is durable without a sync.
pub(super) fn commit_age(linux: LinuxFs) -> u64 {
    if linux == LinuxFs::Ext4 { FAST_COMMIT_AGE } else { SLOW_COMMIT_AGE }
}

/// What the Linux file systems would have done since the last power loss. Changes are named by their order.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    /// How far the journal of ext4 or XFS is committed.
    pub journal: Commits,
    /// The changes of names that btrfs has logged, each with its sync.
    logged: BTreeMap<u64, Doer>,
    /// The renames that replaced a file, each with the file that was renamed.
    pub replacements: BTreeMap<u64, (Ino, Doer)>,
    /// When the latest sync ends.
    pub last_sync: u64,
    next_write_back: u64,
}

/// Syncs that each cover all changes up to some order.
#[derive(Clone, Debug, Default)]
pub(super) struct Commits {
    finished: u64,
    running: Vec<(u64, Doer)>,
}

impl Commits {
    pub fn add(&mut self, order: u64, sync: Doer) {
        self.finished = self.reach(sync.event);
        self.running.retain(|(_, it)| it.stamp > sync.event);
        self.running.push((order, sync));
    }

    /// The order of the last change that is committed at `at`.
    pub fn reach(&self, at: u64) -> u64 {
        self.running.iter().filter(|(_, sync)| sync.stamp <= at).map(|(order, _)| *order).fold(self.finished, u64::max)
    }

    pub fn retain(&mut self, keep: impl Fn(&mut Doer) -> bool) {
        self.running.retain_mut(|(_, sync)| keep(sync));
    }
}

impl Ledger {
    pub fn is_logged(&self, order: u64, at: u64) -> bool {
        self.logged.get(&order).is_some_and(|sync| sync.stamp <= at)
    }
}

impl FileSystem {
    /// Applies what the sync of `ino` covers besides the inode's own changes. Call it before those are covered.
    #[inline(never)]
    pub(super) fn sync_metadata(&mut self, ino: Ino, sync: Doer) {
        let Some(ledger) = &self.ledger else { return };
        let committed = ledger.journal.reach(sync.event);
        let is_uncommitted = |it: &Pending| !it.is_durable(sync.event) && (it.order > committed || !it.is_metadata());
        let names = self.open_names(sync.event);
        let commits = self.pending_of(ino).iter().any(is_uncommitted)
            || names.iter().any(|(_, it)| it.order > committed && it.named_inodes().any(|named| named == ino))
            || self.attribute_log.has_change_of(ino, committed);
        let logged =
            logged_with(ino, names.into_iter().filter(|(_, it)| !ledger.is_logged(it.order, sync.event)).collect());
        match (self.profile.linux(), logged.first()) {
            (Some(LinuxFs::Btrfs), Some(first)) => self.cover_after(first - 1, |it| logged.contains(&it.order), sync),
            (Some(LinuxFs::Ext4 | LinuxFs::Xfs), _) if commits => {
                self.cover_after(committed, Pending::is_metadata, sync);
            }
            _ => {}
        }
        let Some(ledger) = &mut self.ledger else { return };
        ledger.last_sync = ledger.last_sync.max(sync.stamp);
        if commits {
            ledger.journal.add(self.changes, sync);
        }
        for order in logged {
            ledger.logged.entry(order).or_insert(sync);
        }
    }

    /// Makes old changes durable, which frees their undo data and puts them beyond the reach of a failing sync.
    /// Once a second is enough, because a power loss checks the age of each change itself.
    #[inline(always)]
    pub(super) fn write_back(&mut self, now: u64) {
        if self.ledger.as_ref().is_some_and(|ledger| now >= ledger.next_write_back) {
            self.write_back_old_changes(now);
        }
    }

    #[cold]
    fn write_back_old_changes(&mut self, now: u64) {
        let (Some(linux), Some(ledger)) = (self.profile.linux(), &mut self.ledger) else { return };
        ledger.next_write_back = now.saturating_add(SECOND);
        let flusher = Doer { process: ProcessId(u32::MAX), stamp: now, event: now };
        let is_due = |it: &Pending| it.age(now) >= if it.is_metadata() { commit_age(linux) } else { WRITE_BACK_AGE };
        self.cover_after(0, is_due, flusher);
        self.attribute_log.write_back(now, commit_age(linux));
    }

    /// Moves what `process` does after `from` to another time, or cancels it if `to` gives none.
    pub(super) fn reschedule(&mut self, process: ProcessId, from: u64, to: impl Fn(u64) -> Option<u64>) {
        let keep = |doer: &mut Doer| {
            doer.process != process || doer.stamp <= from || to(doer.stamp).inspect(|it| doer.stamp = *it).is_some()
        };
        self.retain_attribute_changes(keep);
        let Some(ledger) = &mut self.ledger else { return };
        ledger.journal.retain(keep);
        ledger.logged.retain(|_, sync| keep(sync));
        ledger.replacements.retain(|_, (_, rename)| keep(rename));
    }

    /// Covers the selected changes that are newer than `order`, and drops the undo data of all that are durable.
    fn cover_after(&mut self, order: u64, which: impl Fn(&Pending) -> bool, sync: Doer) {
        for inode in self.inodes.iter_mut().flatten() {
            for pending in inode.pending.iter_mut().rev().take_while(|it| it.order > order) {
                if which(pending) && !pending.is_doomed() {
                    pending.cover(sync);
                }
            }
            inode.settle(sync.event);
        }
    }

    /// The changes of names that are not durable at `at`, each with its directory.
    fn open_names(&self, at: u64) -> Vec<(Ino, &Pending)> {
        let is_directory = |ino| self.inode(ino).is_ok_and(|it| matches!(it.body, Body::Directory(_)));
        let directories = self.pending().filter(|(ino, _)| is_directory(*ino));
        let all = directories.flat_map(|(ino, pending)| pending.iter().map(move |it| (ino, it)));
        all.filter(|(_, it)| !it.is_durable(at)).collect()
    }
}

/// Those of `names` that btrfs logs when `synced` is synced: the inode's own names and entries, the new directories
/// above and below it, and whatever else the tree needs in order to be consistent.
fn logged_with(synced: Ino, mut names: Vec<(Ino, &Pending)>) -> BTreeSet<u64> {
    let mut logged = BTreeSet::new();
    // All names of these inodes are logged, and all entries of these directories.
    let mut inodes = BTreeSet::from([synced]);
    let mut directories = BTreeSet::from([synced]);
    // A file must not vanish because a logged one has taken over its old name.
    let mut taken = BTreeSet::new();
    // A change mostly depends on earlier ones, so going backwards takes few rounds.
    names.reverse();
    loop {
        let left = names.len();
        names.retain(|&(directory, pending)| {
            let Change::Entries(entries) = &pending.change else { return true };
            let is_needed = directories.contains(&directory)
                || pending.named_inodes().any(|ino| inodes.contains(&ino))
                || entries.iter().any(|(name, ..)| taken.contains(&(directory, name)));
            if !is_needed {
                return true;
            }
            logged.insert(pending.order);
            inodes.extend(pending.named_inodes().chain([directory]));
            taken.extend(entries.iter().map(|(name, ..)| (directory, name)));
            if directories.contains(&directory) {
                directories.extend(pending.named_inodes());
            } else if entries.iter().any(|(_, before, _)| *before == Some(synced)) {
                directories.insert(directory);
            }
            false
        });
        if names.len() == left {
            return logged;
        }
    }
}
