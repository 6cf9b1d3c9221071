//! Limits the memory that the disk of a hosted program takes in the simulator.
//!
//! The capacity does not: it is huge by default, and counts neither removed files nor the data to undo changes.

use super::change::Pending;
use super::image::{NEAR_PAGES, PAGE};
use super::{Body, FileSystem, Inode};

/// The most bytes for one disk.
pub(crate) const FOOTPRINT_MAX: usize = 1 << 30;
/// What a change may take besides its bytes: it may be the first on two pages.
pub(crate) const CHANGE_BYTES: usize = 2 * PAGE;
/// Measuring visits every page, so it waits until the disk may have grown by this much.
const MEASURE_EVERY: usize = 128 << 20;

/// The memory that so many bytes of a file take before they are written.
pub(crate) fn index_bytes(len: usize) -> usize {
    (len / PAGE).min(NEAR_PAGES) * size_of::<usize>()
}

impl FileSystem {
    /// Whether a program has started on it.
    #[inline]
    pub(crate) fn is_metered(&self) -> bool {
        self.unmeasured.is_some()
    }

    /// Whether it may take about so many more bytes of memory.
    #[inline]
    pub(crate) fn has_memory_for(&mut self, bytes: usize) -> bool {
        let Some(unmeasured) = &mut self.unmeasured else { return true };
        *unmeasured += bytes;
        if *unmeasured < MEASURE_EVERY {
            return true;
        }
        *unmeasured = 0;
        self.footprint() + bytes <= FOOTPRINT_MAX
    }

    #[cold]
    fn footprint(&self) -> usize {
        let mut bytes = 0;
        for inode in self.inodes.iter().flatten() {
            bytes += size_of::<Inode>() + inode.pending.capacity() * size_of::<Pending>();
            bytes += inode.pending.iter().map(|pending| pending.change.undo_bytes()).sum::<usize>();
            bytes +=
                inode.pending.iter().flat_map(|pending| &pending.far_tail).map(|far| far.len() * PAGE).sum::<usize>();
            if let Body::File(image) = &inode.body {
                bytes += index_bytes(image.len()) + image.distinct_pages() * PAGE;
            }
        }
        bytes
    }
}
