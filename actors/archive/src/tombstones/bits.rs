//! One bit for each record, in epochs that come into being when their first record is hidden.

use crate::planted::{Defect, Planted};
use crate::words::{Memory, Ordering, Word, Words};
use std::collections::BTreeMap;
use std::ops::Range;

/// Records whose bits share a word.
pub(super) const WORD_RECORDS: u64 = 64;

/// Words of an epoch of 2^32 records: 512 MiB.
pub const EPOCH_WORDS: u64 = 1 << 26;

/// Hidden records: the number of a word, and the bits of its hidden records.
pub(super) type Mask = (u64, u64);

/// The epochs' memories. Several threads can search them while others hide records.
pub trait Epochs {
    /// The memory of one epoch.
    type Words: Words;

    /// How many words each epoch has.
    fn epoch_words(&self) -> u64;

    /// The memory of an epoch, unless nothing in it was ever hidden.
    fn epoch(&self, number: u64) -> Option<&Self::Words>;

    /// The memory of an epoch, made of zeros if it is new. Readers see it from then on.
    fn create(&mut self, number: u64) -> &Self::Words;

    /// Whether a record is hidden.
    fn is_hidden(&self, record: u64) -> bool {
        hidden_in(self, record / WORD_RECORDS) >> (record % WORD_RECORDS) & 1 == 1
    }

    /// Whether any of these records is hidden. Looks at one word for 64 records.
    fn any(&self, records: Range<u64>) -> bool {
        masks(records).any(|(word, bits)| hidden_in(self, word) & bits != 0)
    }

    /// Hides records. One atomic operation for each word, so two threads can hide records of the same word.
    fn hide(&mut self, records: Range<u64>, planted: Planted) {
        for mask in masks(records) {
            set(self, mask, planted);
        }
    }
}

/// The bits of the hidden records of a word.
pub(super) fn hidden_in<E: Epochs + ?Sized>(epochs: &E, word: u64) -> u64 {
    let (epoch, index) = place(epochs, word);
    epochs.epoch(epoch).map_or(0, |memory| memory.words()[index].load(Ordering::Acquire))
}

/// Sets bits of a word.
pub(super) fn set<E: Epochs + ?Sized>(epochs: &mut E, (word, bits): Mask, planted: Planted) {
    let (epoch, index) = place(epochs, word);
    let memory = match epochs.epoch(epoch) {
        Some(memory) => memory,
        None => epochs.create(epoch),
    };
    or(&memory.words()[index], bits, planted);
}

fn or(word: &Word, bits: u64, planted: Planted) {
    if planted.has(Defect::RacyDeletion) {
        let before = word.load(Ordering::Acquire);
        return word.store(before | bits, Ordering::Release);
    }
    word.fetch_or(bits, Ordering::AcqRel);
}

/// The epoch of a word, and the word's place in it.
fn place<E: Epochs + ?Sized>(epochs: &E, word: u64) -> (u64, usize) {
    let words = epochs.epoch_words();
    (word / words, (word % words) as usize)
}

/// The words of a range of records, each with the bits of those in the range.
fn masks(records: Range<u64>) -> impl Iterator<Item = Mask> {
    let mut next = records.start;
    std::iter::from_fn(move || {
        let word = next / WORD_RECORDS;
        let first = next % WORD_RECORDS;
        let count = records.end.saturating_sub(next).min(WORD_RECORDS - first);
        if count == 0 {
            return None;
        }
        next += count;
        Some((word, u64::MAX >> (WORD_RECORDS - count) << first))
    })
}

/// Epochs in plain memory, as long as the owner likes. For one actor, which nobody shares it with.
#[derive(Clone, Debug)]
pub struct PlainEpochs {
    words: u64,
    epochs: BTreeMap<u64, Memory>,
}

impl PlainEpochs {
    /// No epochs yet. Each will have that many words.
    pub fn new(words: u64) -> Self {
        assert!(words > 0, "an epoch has records");
        PlainEpochs { words, epochs: BTreeMap::new() }
    }
}

impl Epochs for PlainEpochs {
    type Words = Memory;

    fn epoch_words(&self) -> u64 {
        self.words
    }

    fn epoch(&self, number: u64) -> Option<&Memory> {
        self.epochs.get(&number)
    }

    fn create(&mut self, number: u64) -> &Memory {
        self.epochs.entry(number).or_insert_with(|| Memory::zeroed(self.words as usize))
    }
}
