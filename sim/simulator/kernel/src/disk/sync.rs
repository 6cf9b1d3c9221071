//! What a sync makes durable.

use super::change::{Change, Pending};
use super::image::PAGE;
use super::profile::Profile;
use super::{Doer, FileSystem, Ino, Inode};
use contract::DiskError;
use contract::machine::LinuxFs;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// What a sync asks for.
pub(super) enum Extent {
    /// All changes of the inode, as `fsync` does.
    Everything,
    /// These pages and the size that they need, as `fdatasync` and `O_DSYNC` do.
    Data(Range<usize>),
}

impl Extent {
    pub fn has(&self, pending: &Pending) -> bool {
        let Extent::Data(pages) = self else { return true };
        match pending.change {
            Change::Write { offset, len, .. } => {
                len > 0 && offset / PAGE < pages.end && (offset + len - 1) / PAGE >= pages.start
            }
            Change::Resize { len, old_len, .. } => len.min(old_len) / PAGE < pages.end,
            Change::Entries(_) | Change::Attributes(_) => false,
        }
    }
}

impl FileSystem {
    /// Makes the changes of an inode durable when the sync ends, at `sync.stamp`, together with
    /// the changes that the profile ties to them. Leaves out abandoned ones. Returns whether the
    /// success it reports is false, because it covers a phantom write.
    pub fn sync(&mut self, ino: Ino, sync: Doer) -> Result<bool, DiskError> {
        let profile = self.profile;
        self.begin_sync(ino, &Extent::Everything, sync);
        let mut lied = self.guarantees.syncs_new_names && self.sync_new_names(ino, sync);
        let inode = self.inode_mut(ino)?;
        inode.settle(sync.event);
        let Some(last) = inode.pending.last().map(Pending::order) else { return Ok(lied) };
        lied |= inode.cover(sync);
        Ok(if profile == Profile::PosixMin { lied } else { lied | self.sync_with(ino, last, sync) })
    }

    /// Like [`FileSystem::sync`], for the data in the pages with these bytes and for the size that it needs.
    /// btrfs makes no such difference.
    pub fn sync_range(&mut self, ino: Ino, bytes: Range<u64>, sync: Doer) -> Result<bool, DiskError> {
        if self.profile == Profile::Linux(LinuxFs::Btrfs) && !bytes.is_empty() {
            return self.sync(ino, sync);
        }
        let inode = self.inode_mut(ino)?;
        inode.settle_data(sync.event);
        if bytes.is_empty() {
            return Ok(false);
        }
        let pages = (bytes.start / PAGE as u64) as usize..bytes.end.div_ceil(PAGE as u64) as usize;
        for page in [pages.start, pages.end] {
            split_writes(&mut inode.pending, page.saturating_mul(PAGE));
        }
        let extent = Extent::Data(pages);
        self.begin_sync(ino, &extent, sync);
        let mut lied = false;
        let mut last = None;
        for pending in self.inode_mut(ino)?.pending.iter_mut().filter(|it| extent.has(it)) {
            lied |= pending.cover(sync);
            last = Some(pending.order);
        }
        lied |= self.guarantees.syncs_new_names && self.sync_new_names(ino, sync);
        Ok(lied | last.is_some_and(|last| self.sync_with(ino, last, sync)))
    }

    /// Covers the times and the metadata that go with a sync of `ino`.
    #[inline(always)]
    fn begin_sync(&mut self, ino: Ino, extent: &Extent, sync: Doer) {
        if self.ledger.is_some() {
            self.write_back(sync.event);
            self.sync_metadata(ino, extent, sync);
        }
        self.attribute_log.sync(sync);
    }

    /// Also syncs what the profile makes durable together with `ino`, up to its change `last`.
    pub(super) fn sync_with(&mut self, ino: Ino, last: u64, sync: Doer) -> bool {
        let directory = self.directory(ino).is_ok();
        let of_names = |pending: &Pending| matches!(pending.change, Change::Entries(_));
        match self.profile {
            Profile::Strict => self.cover(|_, pending| pending.order <= last, sync),
            Profile::Ext4Ordered if directory => {
                let flushed = self.flushed(|pending| pending.order <= last);
                let before = |ino| flushed.get(&ino).copied().unwrap_or(0);
                self.cover(|ino, it| if of_names(it) { it.order <= last } else { it.order < before(ino) }, sync)
            }
            Profile::Ext4Noauto if directory => self.cover(|_, it| of_names(it) && it.order <= last, sync),
            Profile::BtrfsLike if directory => {
                let renames: BTreeSet<u64> = self.pending_of(ino).iter().map(Pending::order).collect();
                self.cover(|_, pending| renames.contains(&pending.order), sync)
            }
            _ => false,
        }
    }

    /// Marks every pending change that `which` selects as covered by the sync.
    pub(super) fn cover(&mut self, which: impl Fn(Ino, &Pending) -> bool, sync: Doer) -> bool {
        let mut lied = false;
        for (ino, inode) in self.inodes.iter_mut().enumerate() {
            for pending in inode.iter_mut().flat_map(|inode| &mut inode.pending) {
                if which(ino as Ino, pending) {
                    lied |= pending.cover(sync);
                }
            }
        }
        lied
    }

    /// The files that the renames selected by `which` put in another file's place, each with the
    /// order of the last such rename. Data written to them before that is flushed with it.
    pub(super) fn flushed(&self, which: impl Fn(&Pending) -> bool) -> BTreeMap<Ino, u64> {
        let mut flushed = BTreeMap::new();
        for pending in self.inodes.iter().flatten().flat_map(|inode| &inode.pending).filter(|it| which(it)) {
            if let Some(ino) = pending.change.replaces() {
                let before = flushed.entry(ino).or_insert(0);
                *before = pending.order.max(*before);
            }
        }
        flushed
    }
}

impl Inode {
    /// Like [`Inode::settle`], but looks past a new mode or time, which syncs of data alone would never get out of the way.
    fn settle_data(&mut self, event: u64) {
        let is_attributes = |it: &mut Pending| matches!(it.change, Change::Attributes(_));
        let attributes: Vec<Pending> = self.pending.extract_if(.., is_attributes).collect();
        self.settle(event);
        if !attributes.is_empty() {
            self.pending.extend(attributes);
            self.pending.sort_by_key(Pending::order);
            self.settle(event);
        }
    }
}

/// Makes two changes of each write that crosses this offset, so that a sync can cover one without the other.
fn split_writes(changes: &mut Vec<Pending>, at: usize) {
    let crosses = |it: &Pending| !it.is_metadata() && it.written_bytes().start < at && at < it.written_bytes().end;
    if !changes.iter().any(crosses) {
        return;
    }
    for mut one in std::mem::take(changes) {
        let mut rest = None;
        if let (true, Change::Write { offset, len, old, old_len }) = (crosses(&one), &mut one.change) {
            let (before, after) = old.split_at(old.len().min(at - *offset));
            rest = Some(Change::Write {
                offset: at,
                len: *offset + *len - at,
                old: after.into(),
                old_len: at.max(*old_len),
            });
            (*len, *old) = (at - *offset, before.into());
        }
        let rest = rest.map(|change| one.with_change(change));
        changes.extend([one].into_iter().chain(rest));
    }
}
