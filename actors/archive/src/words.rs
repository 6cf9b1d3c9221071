//! Memory that one writes while others read: 64-bit words, each of which is read and written as a whole.
//!
//! The tables of this crate are written against [`Words`] alone, so that the same code runs on plain memory in the
//! simulator, on memory-mapped files, and on the memory of a model checker that tries every order of reads and writes
//! (`make loom`).

use std::fmt;
use std::sync::Arc;

#[cfg(loom)]
pub(crate) use loom::{
    hint::spin_loop,
    sync::atomic::{AtomicU64, Ordering, fence},
};
#[cfg(not(loom))]
pub(crate) use std::{
    hint::spin_loop,
    sync::atomic::{AtomicU64, Ordering, fence},
};

/// The type of one word.
pub type Word = AtomicU64;

/// A memory of fixed length. Words that were never written are zero.
pub trait Words {
    /// All of its words.
    fn words(&self) -> &[Word];

    /// A hint that one of its words will be read soon.
    #[inline]
    fn prefetch(&self, word: &Word) {
        std::hint::black_box(word.load(Ordering::Relaxed));
    }
}

/// Several threads share one memory.
impl<W: Words> Words for Arc<W> {
    fn words(&self) -> &[Word] {
        (**self).words()
    }

    fn prefetch(&self, word: &Word) {
        (**self).prefetch(word);
    }
}

/// Plain memory. A clone is a copy that changes independently, as the worlds of the simulator need it.
pub struct Memory(Box<[Word]>);

impl Memory {
    /// A memory of `len` words, all zero.
    pub fn zeroed(len: usize) -> Memory {
        Memory((0..len).map(|_| Word::new(0)).collect())
    }
}

impl Words for Memory {
    fn words(&self) -> &[Word] {
        &self.0
    }
}

impl Clone for Memory {
    fn clone(&self) -> Self {
        Memory(self.0.iter().map(|word| Word::new(word.load(Ordering::Relaxed))).collect())
    }
}

impl fmt::Debug for Memory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Memory of {} words", self.0.len())
    }
}
