//! Chooses what a power loss leaves on ext4, XFS and btrfs: how far the last commit got, which size each file had in
//! it, and which data was written back. The audit then takes back what the file system does not allow.

use super::tree_log::Logged;
use super::{Ledger, commit_age};
use crate::disk::change::{Change, Pending};
use crate::disk::fates::{Chooser, Fate, Fates, Sector, Tear, is_open, kept_if, sectors, settled};
use crate::disk::image::PAGE;
use crate::disk::weakness::Weaknesses;
use crate::disk::{FileSystem, Ino};
use contract::machine::LinuxFs;
use std::collections::BTreeSet;
use std::ops::Range;

/// An append leaves zeros only if a commit overtakes its data, which is common once it has met one. Otherwise that
/// happens in one of so many power losses, and never if it is synced at once, as `tests/programs/redis_real.py` shows.
const OVERTAKEN_ODDS: u32 = 64;

impl FileSystem {
    pub(in crate::disk) fn fates_on_linux(&self, linux: LinuxFs, at: u64, chooser: &mut impl Chooser) -> Fates {
        let ledger = self.ledger.as_deref().expect("a Linux file system has a ledger");
        let metadata = self.undecided(at, |it| it.is_metadata() && !it.is_written_back(at, commit_age(linux)));
        let first_lost = metadata.iter().nth(chooser.prefix(metadata.len())).copied().unwrap_or(u64::MAX);
        let mut logged = Logged::default();
        if linux == LinuxFs::Btrfs {
            let mut names = self.open_names(at);
            names.retain(|(_, it)| it.order >= first_lost && !it.is_doomed());
            logged = ledger.tree_log.choose(self, names, chooser);
        }
        let mut fates = self.each(|ino, pending| {
            let mut commit = Commit { linux, ledger, at, first_lost, logged: &logged };
            let is_file = pending.iter().all(|it| it.change.entries().is_empty());
            if linux == LinuxFs::Btrfs
                && is_file
                && (logged.inodes.contains(&ino) || ledger.tree_log.may_have_inode(ino))
            {
                // Along with a name, the log may have got the state of its file.
                let may_be_logged =
                    |it: &&Pending| is_open(it, at) && it.order >= first_lost && ledger.tree_log.may_have(it.order);
                let later: Vec<&Pending> = pending.iter().filter(may_be_logged).collect();
                commit.first_lost = later[..chooser.prefix(later.len())].last().map_or(first_lost, |it| it.order + 1);
            }
            commit.fates(ino, pending, chooser)
        });
        self.audit(at, &mut fates, Weaknesses::default());
        fates
    }
}

/// The last commit before the power loss.
struct Commit<'a> {
    linux: LinuxFs,
    ledger: &'a Ledger,
    at: u64,
    /// The order of the first change of metadata that it does not have.
    first_lost: u64,
    /// The later changes of names that survive in the log of btrfs.
    logged: &'a Logged,
}

/// Which of a file's dirty data has reached the device. Each allows all outcomes of those before it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Written {
    Nothing,
    Everything,
    SomeWrites,
    SomePages,
    SomeSectors,
}

impl Commit<'_> {
    fn metadata_fate(&self, ino: Ino, pending: &Pending) -> Fate {
        let survives = pending.order < self.first_lost || self.logged.changes.contains(&(pending.order, ino));
        settled(pending, self.at).unwrap_or_else(|| kept_if(survives))
    }

    fn fates(&self, ino: Ino, pending: &[Pending], chooser: &mut impl Chooser) -> Vec<Fate> {
        if pending.iter().all(|it| it.written_bytes().is_empty()) {
            return pending.iter().map(|it| self.metadata_fate(ino, it)).collect();
        }
        use Written as W;
        let manners = [W::Nothing, W::Everything, W::SomeWrites, W::SomePages, W::SomeSectors];
        let written = manners[chooser.manner(&[3, 3, 2, 2, 2])];
        let is_resize = |it: &Pending| matches!(it.change, Change::Resize { .. });
        let growing = pending.iter().rposition(|it| is_resize(it) && self.metadata_fate(ino, it) == Fate::Kept);
        let growing = growing.map_or(0, |last_resize| last_resize + 1);
        let synced = synced_len(pending, growing, self.at);
        let len = self.choose_len(ino, &pending[growing..], synced, written, chooser);
        // The blocks that a lost truncation has freed keep their old contents.
        let mut own_blocks = usize::MAX;
        let mut is_overtaken = None;
        let mut fates = Vec::with_capacity(pending.len());
        for (nth, one) in pending.iter().enumerate() {
            let is_committed = one.order < self.first_lost;
            let is_decided = !is_open(one, self.at) || one.is_metadata() && is_committed;
            fates.push(if is_decided || one.written_bytes().is_empty() {
                self.metadata_fate(ino, one)
            } else if !is_committed && self.linux == LinuxFs::Btrfs {
                Fate::Dropped
            } else {
                // A later resize sets the length anyway.
                let len = if nth < growing { usize::MAX } else { len.min(own_blocks) };
                let end = one.written_bytes().end.min(len);
                let grows = is_committed && end > synced && one.change.old_len().is_some_and(|old_len| end > old_len);
                let is_ordered = grows
                    && (one.is_synced_at_once
                        || !self.ledger.has_met_commit(ino, one, self.at)
                            && !*is_overtaken.get_or_insert_with(|| chooser.manner(&[OVERTAKEN_ODDS - 1, 1]) == 1));
                let sectors =
                    data_fate(one, len, is_committed, if is_ordered { W::Everything } else { written }, chooser);
                Tear { grown_to: if grows { end } else { 0 }, sectors }.in_short()
            });
            if let (Change::Resize { len, .. }, false) = (&one.change, fates[nth] == Fate::Kept) {
                own_blocks = own_blocks.min(len.next_multiple_of(PAGE));
            }
        }
        fates
    }

    /// Chooses the length of a file, which these changes may have raised from `least`.
    fn choose_len(
        &self,
        ino: Ino,
        pending: &[Pending],
        mut least: usize,
        written: Written,
        chooser: &mut impl Chooser,
    ) -> usize {
        // Before a file replaces another, ext4 allocates its blocks and records its size, but does not wait for the data.
        let mut renames = self.ledger.replacements.range(..self.first_lost).rev();
        let allocated = renames.find(|(_, (renamed, _))| *renamed == ino && self.linux == LinuxFs::Ext4);
        let mut ends = BTreeSet::new();
        for write in pending.iter().filter(|it| !it.is_metadata() && is_open(it, self.at)) {
            let bytes = write.written_bytes();
            if allocated.is_some_and(|(rename, _)| write.order < *rename) {
                least = least.max(bytes.end);
            } else if write.order < self.first_lost && write.change.old_len().is_some_and(|old| old < bytes.end) {
                ends.extend((bytes.start.next_multiple_of(PAGE)..bytes.end).step_by(PAGE).chain([bytes.end]));
            }
        }
        let ends: Vec<usize> = ends.split_off(&(least + 1)).into_iter().collect();
        let count = match written {
            // Mostly, the size is as far as the data.
            Written::Nothing if chooser.pick(&[3, 1]) == 0 => 0,
            Written::Everything if chooser.pick(&[3, 1]) == 0 => ends.len(),
            _ => chooser.prefix(ends.len()),
        };
        ends[..count].last().copied().unwrap_or(least)
    }
}

/// The length of a file after its last surviving resize, which is before the index `growing`, and its synced writes.
fn synced_len(pending: &[Pending], growing: usize, at: u64) -> usize {
    let resized = match growing.checked_sub(1).map(|resize| &pending[resize].change) {
        Some(Change::Resize { len, .. }) => *len,
        _ => pending.iter().find_map(|it| it.change.old_len()).unwrap_or(0),
    };
    let writes = pending[growing..].iter().filter(|it| !it.is_metadata() && it.is_durable(at));
    writes.map(|it| it.written_bytes().end).fold(resized, usize::max)
}

/// The sectors of a write, or of the zeros that a lost truncation has written, in a file of which `len` bytes can change.
fn data_fate(
    pending: &Pending,
    len: usize,
    is_committed: bool,
    written: Written,
    chooser: &mut impl Chooser,
) -> Vec<Sector> {
    let bytes = pending.written_bytes();
    let pieces: Vec<Range<usize>> = sectors(bytes.start, bytes.len()).collect();
    let inside = &pieces[..pieces.partition_point(|piece| piece.start < len)];
    let kept_if = |is_kept| if is_kept { Sector::Kept } else { Sector::Lost };
    let mut fates = match written {
        _ if inside.is_empty() => Vec::new(),
        Written::Nothing | Written::Everything => vec![kept_if(written == Written::Everything); inside.len()],
        Written::SomeWrites => vec![kept_if(chooser.coin()); inside.len()],
        Written::SomePages => {
            let pages = inside.chunk_by(|one, next| one.start / PAGE == next.start / PAGE);
            pages.flat_map(|page| vec![kept_if(chooser.coin()); page.len()]).collect()
        }
        Written::SomeSectors => chooser.sectors(inside.len(), false),
    };
    let old_len = pending.change.old_len().unwrap_or(0);
    for (piece, fate) in inside.iter().zip(&mut fates).filter(|(_, fate)| **fate == Sector::Kept) {
        if piece.end > len || pending.is_metadata() || !is_committed && piece.end > old_len {
            *fate = Sector::Clipped;
        }
    }
    fates.resize(pieces.len(), Sector::Lost);
    fates
}
