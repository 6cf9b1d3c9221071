//! One slot of the table: 64 bytes that are read as a whole while they are written.
//!
//! ```text
//! word 0         check (32 bits) | version (32), odd while the slot is written
//! words 1 and 2  name
//! words 3 to 7   identity
//! ```
//!
//! This is a sequence lock. A reader that sees the same even version before and after has read one whole record. It
//! never waits, except for a write to this very slot, which takes some nanoseconds.
//!
//! The check is for mapped files. The machine may stop while a slot is on its way to the disk, and leave a mixture of
//! two records. [`Slot::is_torn`] finds it at the next start. Readers do not compute the check.

use super::name::Name;
use crate::planted::{Defect, Planted};
use crate::words::{Ordering, Word, fence, spin_loop};
use atproto::identity::table::check;

/// The words of a slot: a line of the processor's cache.
pub(super) const SLOT_WORDS: usize = 8;

/// A slot without its first word.
pub(super) type Record = [u64; SLOT_WORDS - 1];

#[derive(Clone, Copy)]
pub(super) struct Slot<'w>(&'w [Word; SLOT_WORDS]);

impl<'w> Slot<'w> {
    #[inline]
    pub(super) fn new(words: &'w [Word; SLOT_WORDS]) -> Self {
        Slot(words)
    }

    /// The name, perhaps mixed from two names if the slot is being written.
    ///
    /// That is enough to pass over a slot or to end a search: the name of a record that has been stored, and is not
    /// removed meanwhile, does not change.
    #[inline]
    pub(super) fn name(self) -> Name {
        Name([self.0[1].load(Ordering::Relaxed), self.0[2].load(Ordering::Relaxed)])
    }

    /// A whole record.
    #[inline]
    pub(super) fn read(self) -> Record {
        loop {
            let before = self.0[0].load(Ordering::Acquire);
            let record = self.load();
            // No load above may move below this line.
            fence(Ordering::Acquire);
            if before & 1 == 0 && self.0[0].load(Ordering::Relaxed) == before {
                return record;
            }
            spin_loop();
        }
    }

    /// Replaces the record. Only one thread may write to a table.
    pub(super) fn write(self, record: &Record, planted: Planted) {
        let before = self.0[0].load(Ordering::Relaxed);
        // A crash may have left an odd version behind. This makes the next one even in either case.
        let version = (before as u32 | 1).wrapping_add(1);
        let complete = u64::from(check(record)) << 32 | u64::from(version);
        if planted.has(Defect::PublishesIncomplete) {
            self.0[0].store(complete, Ordering::Release);
            return self.store(record);
        }
        self.0[0].store(before | 1, Ordering::Relaxed);
        // No store below may move above this line.
        fence(Ordering::Release);
        self.store(record);
        self.0[0].store(complete, Ordering::Release);
    }

    /// Whether a crash has left half a record here. Nobody else may use the table.
    pub(super) fn is_torn(self) -> bool {
        let first = self.0[0].load(Ordering::Relaxed);
        first & 1 == 1 || (first >> 32) as u32 != check(&self.load())
    }

    #[inline]
    fn load(self) -> Record {
        std::array::from_fn(|index| self.0[index + 1].load(Ordering::Relaxed))
    }

    fn store(self, record: &Record) {
        for (word, value) in self.0[1..].iter().zip(record) {
            word.store(*value, Ordering::Relaxed);
        }
    }
}
