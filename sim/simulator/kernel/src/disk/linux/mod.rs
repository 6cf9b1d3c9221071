//! What syncs and the passing of time make durable on ext4, XFS and btrfs.
//!
//! Here *metadata* means changes of names and modes, and sizes that were set by truncation. ext4 and XFS keep metadata
//! in one journal, which a sync commits up to the last record of its inode. btrfs instead logs only what belongs to the
//! synced inode. A disk follows both rules in its [`Ledger`], so that `audit` can tell what the other file systems
//! would have kept. `book/src/reference/disks.md` gives the sources, and `tests/all/real_disks` compares with a kernel.

mod power_loss;
mod tree_log;

use super::change::{Change, Pending};
use super::sync::Extent;
use super::{Body, Doer, FileSystem, Ino};
use contract::ProcessId;
use contract::machine::LinuxFs;
use std::collections::BTreeMap;
pub(super) use tree_log::TreeLog;

const SECOND: u64 = 1_000_000_000;
/// ext4 commits after 5 s. It rounds that up to a full second, and a timer of the kernel may be an eighth late.
pub(super) const FAST_COMMIT_AGE: u64 = 7 * SECOND;
/// The same for the 30 s of XFS and btrfs.
pub(super) const SLOW_COMMIT_AGE: u64 = 35 * SECOND;
/// Dirty data expires after 30 s, and is looked for every 5 s. Its size and its blocks then wait for a commit.
pub(super) const WRITE_BACK_AGE: u64 = 37 * SECOND;
/// The longest tick of the clock that dates files. A write within the tick of the previous one leaves the inode as it is.
pub(super) const TICK: u64 = SECOND / 100;

/// A write that has waited for this long may well have met a commit.
const QUIET_TIME: u64 = SECOND / 50;

/// The age at which metadata is durable without a sync.
pub(super) fn commit_age(linux: LinuxFs) -> u64 {
    if linux == LinuxFs::Ext4 { FAST_COMMIT_AGE } else { SLOW_COMMIT_AGE }
}

/// What the Linux file systems would have done since the last power loss. Changes are named by their order.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    /// How far the journal of ext4 is committed. That of XFS is at least as far.
    pub journal: Commits,
    pub tree_log: TreeLog,
    /// The renames that replaced a file, each with the file that was renamed.
    pub replacements: BTreeMap<u64, (Ino, Doer)>,
    /// When the latest sync ends.
    pub last_sync: u64,
    /// The latest two inodes whose syncs have begun, each with the last change before that.
    latest_syncs: [(Ino, u64); 2],
    next_write_back: u64,
}

impl Ledger {
    /// Whether a commit may well have come by `at`, while this write to `ino` was waiting in the page cache.
    fn has_met_commit(&self, ino: Ino, write: &Pending, at: u64) -> bool {
        let is_later = |(synced, after): &(Ino, u64)| *synced != ino && write.order <= *after;
        write.age(at) >= QUIET_TIME || write.is_unsynced() && self.latest_syncs.iter().any(is_later)
    }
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

/// The orders of an inode's last records in a journal, or 0. A commit may come at any time, so a sync that waits for
/// such a record promises nothing about later changes.
#[derive(Default)]
struct LastRecords {
    /// Its creation, or a change of its size.
    size: u64,
    /// A change of its names, entries or mode.
    name: u64,
    /// The time of a write.
    time: u64,
}

impl LastRecords {
    fn committed_by(&self, extent: &Extent, linux: LinuxFs) -> u64 {
        match (extent, linux) {
            (Extent::Everything, _) => self.size.max(self.name).max(self.time),
            (Extent::Data(_), LinuxFs::Ext4) => self.size,
            (Extent::Data(_), _) => self.size.max(self.name),
        }
    }
}

impl FileSystem {
    /// Applies what the sync of `ino` covers besides the inode's own changes. Call it before those are covered.
    #[inline(never)]
    pub(super) fn sync_metadata(&mut self, ino: Ino, extent: &Extent, sync: Doer) {
        let Some(ledger) = &self.ledger else { return };
        let committed = ledger.journal.reach(sync.event);
        let names = self.open_names(sync.event);
        let records = self.last_records(ino, extent, &names, sync.event);
        let logged = ledger.tree_log.needed_by(self, ino, names, sync.event);
        match self.profile.linux() {
            Some(LinuxFs::Btrfs) => {
                if let Some((first, _)) = logged.changes.first() {
                    self.cover_after(first - 1, |directory, it| logged.changes.contains(&(it.order, directory)), sync);
                }
            }
            Some(linux) => {
                let last = records.committed_by(extent, linux);
                if last > committed {
                    self.cover_after(committed, |_, it| it.is_metadata() && it.order <= last, sync);
                }
            }
            None => {}
        }
        let Some(ledger) = &mut self.ledger else { return };
        // A sync sends the data on its way first, so no later commit overtakes it, however slow the disk is.
        let own = self.inodes.get_mut(ino as usize).into_iter().flatten().flat_map(|inode| &mut inode.pending);
        for write in own.filter(|it| !it.is_metadata() && extent.has(it)) {
            write.is_synced_at_once |= !ledger.has_met_commit(ino, write, sync.event);
        }
        ledger.last_sync = ledger.last_sync.max(sync.stamp);
        ledger.journal.add(records.committed_by(extent, LinuxFs::Ext4), sync);
        ledger.tree_log.add(logged, self.changes, sync);
        let [latest, other] = ledger.latest_syncs;
        ledger.latest_syncs = [(ino, self.changes), if latest.0 == ino { other } else { latest }];
    }

    fn last_records(&self, ino: Ino, extent: &Extent, names: &[(Ino, &Pending)], at: u64) -> LastRecords {
        let mut last = LastRecords { size: self.inode(ino).map_or(0, |it| it.created), ..LastRecords::default() };
        for pending in self.pending_of(ino).iter().filter(|it| !it.is_durable(at)) {
            match pending.change {
                Change::Write { offset, len, old_len, .. } if offset + len > old_len && extent.has(pending) => {
                    last.size = pending.order;
                }
                Change::Write { .. } if pending.changes_time => last.time = pending.order,
                Change::Write { .. } => {}
                Change::Resize { .. } => last.size = pending.order,
                Change::Entries(_) | Change::Attributes(_) => last.name = pending.order,
            }
        }
        let own_names = names.iter().filter(|(_, it)| it.named_inodes().any(|named| named == ino));
        last.name = own_names.map(|(_, it)| it.order).fold(last.name, u64::max);
        last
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
        self.cover_after(0, |_, it| it.is_written_back(now, commit_age(linux)), flusher);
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
        ledger.tree_log.retain(keep);
        ledger.replacements.retain(|_, (_, rename)| keep(rename));
    }

    /// Covers the selected changes that are newer than `order`, and drops the undo data of all that are durable.
    fn cover_after(&mut self, order: u64, which: impl Fn(Ino, &Pending) -> bool, sync: Doer) {
        for (ino, inode) in (0..).zip(&mut self.inodes) {
            let Some(inode) = inode else { continue };
            for pending in inode.pending.iter_mut().rev().take_while(|it| it.order > order) {
                if which(ino, pending) && !pending.is_doomed() {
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
        all.filter(|(_, it)| matches!(it.change, Change::Entries(_)) && !it.is_durable(at)).collect()
    }
}

impl Pending {
    /// Whether time alone has made it durable at `at`, if commits are so far apart.
    pub(in crate::disk) fn is_written_back(&self, at: u64, commit_age: u64) -> bool {
        self.age(at) >= commit_age + if self.is_metadata() { 0 } else { WRITE_BACK_AGE }
    }
}
