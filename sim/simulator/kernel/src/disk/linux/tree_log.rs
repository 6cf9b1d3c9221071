//! Which changes of names the log of btrfs has.
//!
//! A sync logs what its inode needs. Once an inode or a directory is in the log, btrfs also keeps that copy up to date
//! as names change, and the next sync of anything writes it. A sync may also log whole directories above and below its
//! inode. So any name can overtake another. The log has each directory by itself, so it can have the new name of a
//! moved file without the removal of the old one.

use crate::disk::change::Pending;
use crate::disk::fates::Chooser;
use crate::disk::{Doer, FileSystem, Ino};
use std::collections::{BTreeMap, BTreeSet};

/// Changes of names, each with its directory.
type Names<'a> = Vec<(Ino, &'a Pending)>;
/// The order of a change and its directory, which tells the halves of a rename apart.
pub(super) type NameChange = (u64, Ino);

#[derive(Clone, Debug, Default)]
pub(in crate::disk) struct TreeLog {
    /// The changes that a sync has needed, each with that sync.
    needed: BTreeMap<NameChange, Doer>,
    /// The inodes that may be in the log.
    inodes: BTreeSet<Ino>,
    /// The last change before the latest sync began.
    written_after: u64,
}

/// Changes of names, with the files and directories that they involve.
#[derive(Default)]
pub(super) struct Logged {
    pub changes: BTreeSet<NameChange>,
    pub inodes: BTreeSet<Ino>,
}

impl TreeLog {
    /// Whether a sync that ended by `at` has needed this change.
    pub fn has(&self, change: NameChange, at: u64) -> bool {
        self.needed.get(&change).is_some_and(|sync| sync.stamp <= at)
    }

    /// Whether a sync began after this change, so that it may survive without a commit.
    pub fn may_have(&self, order: u64) -> bool {
        order <= self.written_after
    }

    pub(super) fn may_have_inode(&self, ino: Ino) -> bool {
        self.inodes.contains(&ino)
    }

    pub(super) fn add(&mut self, logged: Logged, last_order: u64, sync: Doer) {
        for change in logged.changes {
            self.needed.entry(change).or_insert(sync);
        }
        self.inodes.extend(logged.inodes);
        self.written_after = last_order;
    }

    pub(super) fn retain(&mut self, keep: impl Fn(&mut Doer) -> bool) {
        self.needed.retain(|_, sync| keep(sync));
    }

    /// Those of `names` that the sync of an inode must log: its own names and entries, and what these depend on.
    pub(super) fn needed_by(&self, disk: &FileSystem, synced: Ino, mut names: Names<'_>, at: u64) -> Logged {
        names.retain(|(directory, it)| !self.has((it.order, *directory), at));
        let is_own = |directory, it: &Pending| directory == synced || it.named_inodes().any(|ino| ino == synced);
        let mut logged = with_dependencies(disk, names, is_own);
        logged.inodes.insert(synced);
        logged
    }

    /// Chooses the further changes that have reached the log.
    pub(super) fn choose(&self, disk: &FileSystem, names: Names<'_>, chooser: &mut impl Chooser) -> Logged {
        let written = names.iter().filter(|(_, it)| self.may_have(it.order));
        let mut chosen: BTreeSet<NameChange> = written.map(|(directory, it)| (it.order, *directory)).collect();
        match if chosen.is_empty() { 0 } else { chooser.manner(&[1, 1, 3, 2]) } {
            0 => return Logged::default(),
            1 => {}
            // This is the usual case: only the names of files that are in the log already.
            2 => {
                let is_logged = |it: &Pending| it.named_inodes().any(|ino| self.inodes.contains(&ino));
                let usual: BTreeSet<u64> =
                    names.iter().filter(|(_, it)| is_logged(it)).map(|(_, it)| it.order).collect();
                chosen.retain(|(order, _)| usual.contains(order));
            }
            _ => chosen.retain(|_| chooser.coin()),
        }
        with_dependencies(disk, names, |directory, it| chosen.contains(&(it.order, directory)))
    }
}

/// The changes that `is_wanted` selects, and the earlier ones without which they would not leave a consistent tree.
fn with_dependencies(disk: &FileSystem, mut names: Names<'_>, is_wanted: impl Fn(Ino, &Pending) -> bool) -> Logged {
    let mut later = Later::default();
    names.sort_by_key(|(_, it)| std::cmp::Reverse(it.order));
    for halves in names.chunk_by(|(_, one), (_, other)| one.order == other.order) {
        let needed =
            halves.iter().filter(|(directory, it)| is_wanted(*directory, it) || later.needs(disk, *directory, it));
        match needed.collect::<Vec<_>>()[..] {
            [] => {}
            // A file can have both names, but it must not lose both.
            [half @ (_, it)] if it.added().is_some_and(|ino| disk.directory(ino).is_err()) => later.add(disk, &[*half]),
            _ => later.add(disk, halves),
        }
    }
    later.logged
}

/// What is logged of the later changes, while all are visited from the newest to the oldest.
#[derive(Default)]
struct Later<'a> {
    logged: Logged,
    names: BTreeSet<(Ino, &'a str)>,
    /// The directories that gain or lose a name. A directory has only one.
    moved: BTreeSet<Ino>,
    removed: BTreeSet<Ino>,
}

impl<'a> Later<'a> {
    fn add(&mut self, disk: &FileSystem, halves: &[(Ino, &'a Pending)]) {
        let added = halves.iter().find_map(|(_, it)| it.added());
        for &(directory, pending) in halves {
            self.logged.changes.insert((pending.order, directory));
            self.logged.inodes.extend(pending.named_inodes().chain([directory]));
            self.names.extend(pending.change.entries().iter().map(|(name, ..)| (directory, &**name)));
            let directories = || pending.named_inodes().filter(|ino| disk.directory(*ino).is_ok());
            self.moved.extend(directories());
            self.removed.extend(directories().filter(|ino| Some(*ino) != added));
        }
    }

    /// A file must not vanish because another has taken over its old name, or because its directory is missing.
    fn needs(&self, disk: &FileSystem, directory: Ino, pending: &Pending) -> bool {
        let is_new_parent = |ino: Ino| {
            self.names.range((ino, "")..).next().is_some_and(|(parent, _)| *parent == ino)
                && disk.inode(ino).is_ok_and(|it| it.created == pending.order)
        };
        self.removed.contains(&directory)
            || pending.change.entries().iter().any(|(name, ..)| self.names.contains(&(directory, name)))
            || pending.named_inodes().any(|ino| self.moved.contains(&ino) || is_new_parent(ino))
    }
}
