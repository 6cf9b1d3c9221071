//! Corruption of durable data: flipped bits, unreadable sectors, and the wrong places for misdirected reads and writes.
//!
//! A blemish stays until the data that overwrites it is durable. Until then the page cache
//! hides it, because reads of dirty data do not reach the device.

use super::change::Change;
use super::{Body, FileSystem, Ino, Inode, SECTOR};
use crate::draw::within;
use contract::ProcessId;
use std::ops::Range;

/// A corrupted range of an inode's durable bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blemish {
    /// The affected bytes.
    place: Range<usize>,
    /// The fault slot that made it.
    pub slot: usize,
    /// Whether reading them fails instead of returning wrong bytes.
    pub unreadable: bool,
}

impl Blemish {
    /// Whether all of it lies in `range`.
    pub(super) fn lies_in(&self, range: &Range<usize>) -> bool {
        range.start <= self.place.start && self.place.end <= range.end
    }
}

impl FileSystem {
    /// Every file that has a name.
    pub fn files(&self) -> Vec<Ino> {
        let named = |inode: &Inode| inode.links > 0 && matches!(inode.body, Body::File(_));
        let all = self.inodes.iter().enumerate();
        all.filter(|(_, inode)| inode.as_ref().is_some_and(named)).map(|(ino, _)| ino as Ino).collect()
    }

    /// Flips one durable bit in a file. Returns the offset of its byte; `None` if nothing is durable.
    pub fn rot(&mut self, ino: Ino, bits: [u64; 2], slot: usize, event: u64) -> Option<usize> {
        let sector = self.clean_sector(ino, bits[0], event)?;
        let bit = within(bits[1], 0, 8 * sector.len() as u64 - 1) as usize;
        let byte = sector.start + bit / 8;
        let inode = self.inode_mut(ino).ok()?;
        let Body::File(image) = &mut inode.body else { return None };
        let was = image.slice(byte, 1);
        image.write(byte, &[was[0] ^ (1 << (bit % 8))]);
        inode.blemishes.push(Blemish { place: byte..byte + 1, slot, unreadable: false });
        Some(byte)
    }

    /// Makes one durable sector of a file unreadable. Returns its offset; `None` if nothing is durable.
    pub fn spoil(&mut self, ino: Ino, bits: u64, slot: usize, event: u64) -> Option<usize> {
        let place = self.clean_sector(ino, bits, event)?;
        let start = place.start;
        self.inode_mut(ino).ok()?.blemishes.push(Blemish { place, slot, unreadable: true });
        Some(start)
    }

    /// Whether any of the file's durable bytes are corrupted.
    #[inline]
    pub fn is_blemished(&self, ino: Ino) -> bool {
        self.inode(ino).is_ok_and(|inode| !inode.blemishes.is_empty())
    }

    /// The blemishes that a read of `range` hits, without those that the page cache hides.
    pub fn blemishes(&self, ino: Ino, range: Range<usize>) -> impl Iterator<Item = &Blemish> {
        let inode = self.inode(ino).ok();
        let all = inode.map_or(&[][..], |inode| &inode.blemishes);
        let in_range =
            all.iter().filter(move |blemish| blemish.place.start < range.end && range.start < blemish.place.end);
        in_range.filter(move |blemish| inode.is_some_and(|inode| !inode.hides(blemish)))
    }

    /// A random sector outside `right`, the correct place, in a file that only `process` has changed.
    /// Shared files are excluded, because other processes would see the change before it happens.
    pub fn elsewhere(&self, process: ProcessId, right: (Ino, Range<usize>), bits: u64) -> Option<(Ino, usize)> {
        let (here, right) = right;
        let mut sectors = Vec::new();
        for ino in self.files() {
            let Ok(inode) = self.inode(ino) else { continue };
            if inode.owner != Some(process) || inode.shared {
                continue;
            }
            let starts = (0..inode.size() as usize).step_by(SECTOR);
            let wrong = starts.filter(|start| ino != here || *start >= right.end || start + SECTOR <= right.start);
            sectors.extend(wrong.map(|start| (ino, start)));
        }
        let last = sectors.len().checked_sub(1)?;
        Some(sectors[within(bits, 0, last as u64) as usize])
    }

    /// A random sector of a file that no pending change touches.
    fn clean_sector(&mut self, ino: Ino, bits: u64, event: u64) -> Option<Range<usize>> {
        self.write_back(event);
        let inode = self.inode_mut(ino).ok()?;
        inode.settle(event);
        let len = inode.size() as usize;
        let sectors = (0..len).step_by(SECTOR).map(|start| start..(start + SECTOR).min(len));
        let clean: Vec<Range<usize>> = sectors.filter(|sector| !inode.touches(sector)).collect();
        let last = clean.len().checked_sub(1)?;
        Some(clean[within(bits, 0, last as u64) as usize].clone())
    }
}

impl Inode {
    /// Removes the blemishes that the first `count` pending changes have overwritten. These changes are durable.
    pub(super) fn clear_overwritten(&mut self, count: usize) {
        let Inode { pending, blemishes, .. } = self;
        for one in &pending[..count] {
            match one.change {
                Change::Write { offset, len, .. } => blemishes.retain(|it| !it.lies_in(&(offset..offset + len))),
                Change::Resize { len, .. } => blemishes.retain(|it| it.place.start < len),
                Change::Entries(_) | Change::Attributes(_) => {}
            }
        }
    }

    /// Whether the page cache has newer bytes in place of the blemish, so that no read hits it.
    fn hides(&self, blemish: &Blemish) -> bool {
        self.pending.iter().any(|pending| match pending.change {
            Change::Write { offset, len, .. } => blemish.lies_in(&(offset..offset + len)),
            _ => false,
        })
    }

    fn touches(&self, place: &Range<usize>) -> bool {
        self.pending.iter().any(|pending| match &pending.change {
            Change::Write { offset, len, .. } => *offset < place.end && place.start < offset + len,
            Change::Resize { len, old_len, .. } => place.end > *len.min(old_len),
            Change::Entries(_) | Change::Attributes(_) => false,
        })
    }
}
