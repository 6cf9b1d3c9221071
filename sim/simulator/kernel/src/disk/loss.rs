//! What a crash leaves on the disk, after the death of a process or a power loss.
//!
//! A power loss keeps what was synced and a legal subset of the rest. [`FileSystem::fates`]
//! chooses the fate of each change according to the profile; [`FileSystem::leave`] applies it.

use super::change::{Change, Pending, Writeback};
use super::fates::{Fate, Fates, Sector, Tear, sectors};
use super::linux::Ledger;
use super::{Body, FileSystem, Ino, Inode, ROOT};
use crate::draw::fold;
use contract::ProcessId;
use rand_core::Rng;

/// What a power loss did, to count fired faults and for the trace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Loss {
    /// Unsynced changes that were lost.
    pub dropped: u32,
    /// Unsynced changes that were torn.
    pub torn: u32,
    /// Unsynced changes that survived.
    pub kept: u32,
    /// For each lost write that a sync had reported as durable, the fault slot that made it a phantom.
    pub phantoms: Vec<usize>,
}

/// A change that was undone, with the data to redo it.
struct Undone {
    pending: Pending,
    /// The bytes of an undone write; empty for other changes.
    bytes: Vec<u8>,
}

impl FileSystem {
    /// Undoes what a process would have done after it died at `at`.
    pub fn cut(&mut self, process: ProcessId, at: u64) {
        let later = |pending: &Pending| pending.by == process && pending.stamp > at;
        self.reschedule(process, at, |_| None);
        for ino in 0..self.inodes.len() as Ino {
            let Some(inode) = self.inodes[ino as usize].as_mut() else { continue };
            // A sync that has not ended guarantees nothing.
            for pending in &mut inode.pending {
                pending.reschedule_syncs(process, at, |_| u64::MAX);
            }
            let Some(first) = inode.pending.iter().position(later) else { continue };
            let undone = self.undo_from(ino, first);
            for one in undone.into_iter().filter(|one| !later(&one.pending)) {
                self.redo(ino, one);
            }
        }
        self.recount();
    }

    /// Cuts the power at `at` and draws the fate of every change. Nothing is pending afterwards.
    pub fn power_loss(&mut self, at: u64, rng: &mut impl Rng) -> Loss {
        let fates = self.draw_fates(at, rng);
        self.leave(at, &fates)
    }

    /// Applies the fate of every pending change and makes the result durable. `fates` must come
    /// from [`FileSystem::fates`] for the same state and time.
    pub fn leave(&mut self, at: u64, fates: &Fates) -> Loss {
        let mut loss = Loss::default();
        self.lose_attributes(at, fates);
        for (ino, fates) in fates {
            let undone = self.undo_from(*ino, 0);
            assert_eq!(undone.len(), fates.len(), "each pending change of inode {ino} has one fate");
            for (one, fate) in undone.into_iter().zip(fates) {
                loss.count(&one.pending, fate, at);
                match fate {
                    Fate::Kept => self.redo(*ino, one),
                    Fate::Torn(tear) => self.redo_torn(*ino, &one, tear),
                    Fate::Dropped => {}
                }
            }
            if let Some(inode) = self.inodes[*ino as usize].as_mut() {
                inode.clear_overwritten(inode.pending.len());
                inode.pending.clear();
            }
        }
        self.has_discarded |= loss.dropped + loss.torn > 0;
        if let Some(ledger) = &mut self.ledger {
            **ledger = Ledger::default();
        }
        self.collect();
        self.relink();
        self.recount();
        loss
    }

    /// Undoes the pending changes `first..`, newest first; returns them oldest first.
    fn undo_from(&mut self, ino: Ino, first: usize) -> Vec<Undone> {
        let Ok(inode) = self.inode_mut(ino) else { return Vec::new() };
        let mut undone = Vec::new();
        for pending in inode.pending.split_off(first).into_iter().rev() {
            let bytes = self.undo(ino, &pending);
            undone.push(Undone { pending, bytes });
        }
        undone.reverse();
        undone
    }

    /// Like [`FileSystem::redo`], this leaves the used space to be counted again.
    fn undo(&mut self, ino: Ino, pending: &Pending) -> Vec<u8> {
        match (&pending.change, &mut self.inodes[ino as usize]) {
            (Change::Write { offset, len, old, old_len }, Some(Inode { body: Body::File(image), .. })) => {
                let bytes = image.slice(*offset, *len);
                image.resize(*old_len);
                image.write(*offset.min(old_len), if old.is_empty() { &[] } else { old });
                bytes
            }
            (Change::Resize { len, old_len, tail }, Some(Inode { body: Body::File(image), .. })) => {
                image.resize(*old_len);
                if !tail.is_empty() {
                    image.write(*len, tail);
                }
                if let Some(pages) = &pending.far_tail {
                    image.restore(pages);
                }
                Vec::new()
            }
            (Change::Entries(entries), _) => {
                for (name, before, _) in entries.iter().rev() {
                    self.set_entry(ino, name, *before);
                }
                Vec::new()
            }
            (Change::Attributes(_), _) => Vec::new(),
            _ => unreachable!("files have byte changes and directories have entry changes"),
        }
    }

    fn redo(&mut self, ino: Ino, one: Undone) {
        match (&one.pending.change, &mut self.inodes[ino as usize]) {
            (Change::Write { offset, .. }, Some(Inode { body: Body::File(image), .. })) => {
                image.write(*offset, &one.bytes);
            }
            (Change::Resize { len, .. }, Some(Inode { body: Body::File(image), .. })) => {
                image.resize(*len);
            }
            (Change::Entries(entries), _) => {
                for (name, _, now) in entries {
                    self.set_entry(ino, name, *now);
                }
            }
            (Change::Attributes(_), _) => {}
            _ => unreachable!("files have byte changes and directories have entry changes"),
        }
        if let Ok(inode) = self.inode_mut(ino) {
            inode.pending.push(one.pending);
        }
    }

    /// Redoes the surviving sectors of a write. The length may survive without the data.
    fn redo_torn(&mut self, ino: Ino, one: &Undone, tear: &Tear) {
        let Some(Inode { body: Body::File(image), blemishes, .. }) = &mut self.inodes[ino as usize] else {
            unreachable!("only changes of files are torn");
        };
        let written = one.pending.written_bytes();
        let bytes = if one.pending.is_metadata() { &vec![0; written.len()] } else { &one.bytes };
        if tear.grown_to > image.len() {
            image.resize(tear.grown_to);
        }
        for (mut piece, sector) in sectors(written.start, written.len()).zip(&tear.sectors) {
            if *sector == Sector::Clipped {
                piece.end = piece.end.min(image.len());
            }
            match sector {
                Sector::Lost => continue,
                Sector::Clipped if piece.is_empty() => continue,
                Sector::Kept | Sector::Clipped => {
                    image.write(piece.start, &bytes[piece.start - written.start..][..piece.len()]);
                }
                Sector::Garbage(seed) => image.write(piece.start, &garbage(piece.len(), *seed)),
            }
            blemishes.retain(|it| !it.lies_in(&piece));
        }
    }

    /// Counts only the names that can be reached. A directory may have lost its own name and kept its entries.
    fn relink(&mut self) {
        for inode in self.inodes.iter_mut().flatten() {
            inode.links = 0;
        }
        let mut todo = vec![ROOT];
        while let Some(at) = todo.pop() {
            let entries: Vec<Ino> = self.directory(at).iter().flat_map(|entries| entries.values().copied()).collect();
            for ino in entries {
                let Ok(inode) = self.inode_mut(ino) else { continue };
                inode.links += 1;
                if inode.links == 1 {
                    todo.push(ino);
                }
            }
        }
    }

    fn recount(&mut self) {
        let named = || self.inodes.iter().flatten().filter(|inode| inode.links > 0);
        self.used = named().map(Inode::space).sum();
        self.named = 1 + named().count() as u64;
    }
}

impl Loss {
    fn count(&mut self, pending: &Pending, fate: &Fate, at: u64) {
        if pending.is_durable(at) {
            return assert_eq!(*fate, Fate::Kept, "what is durable survives");
        }
        if let (Writeback::Phantom(slot), true) = (pending.writeback, pending.durable_at() <= at) {
            self.phantoms.push(slot as usize);
        }
        match fate {
            Fate::Kept => self.kept += 1,
            Fate::Dropped => self.dropped += 1,
            Fate::Torn(_) => self.torn += 1,
        }
    }
}

/// Garbage bytes, generated from `seed`.
fn garbage(len: usize, seed: u64) -> Vec<u8> {
    let words = (0..).map(|word: u64| fold(seed ^ word.wrapping_mul(0x9e37_79b9_7f4a_7c15), 0xa076_1d64_78bd_642f));
    words.flat_map(u64::to_le_bytes).take(len).collect()
}
