//! Which records are hidden: deleted ones, and versions that an update has replaced.
//!
//! - Once [`Tombstones::hide`] has returned, no search finds the records visible, whatever happens to the process, the
//!   power or the disk (B1).
//! - No other record is ever hidden (B2).
//!
//! **When a deletion takes effect.** [`Tombstones::hide`] first makes the deletion durable, then sets the bits, one
//! word after the other. A record is hidden from the moment its bit is set. A reply that was put together before
//! that, and is still being sent, may contain it. So look at the bits last, just before sending, and look again for
//! each reply that was kept.
//!
//! **Durability.** The truth is an append-only log ([`log`]) of words and the bits set in them. The bits themselves
//! live in memory alone, and a restart sets them again. No bit is ever cleared, so it does not matter in which order
//! the log's entries are read, or how often.
//!
//! ```text
//! log:   ... deletion  deletion | deletion  page 1  page 2  deletion  page 3 |
//!            no longer needed   ^ cut, once every page has been copied behind it
//! ```
//!
//! **Checkpoints.** To keep the log short, all pages with hidden records are copied to its end, some at a time.
//! Everything before the first copy is then repeated behind it, and is cut off. [`Tombstones::hide`] does this by
//! itself when the log is longer than it needs to be.
//!
//! **Several writers.** Each has a `Tombstones` with a log of its own, and all share the same [`Epochs`].

mod bits;

pub use bits::{EPOCH_WORDS, Epochs, PlainEpochs};

use crate::planted::Planted;
use bits::{Mask, WORD_RECORDS, hidden_in, set};
use contract::Disk;
use log::{Failure, Log};
use std::collections::BTreeSet;
use std::ops::Range;

/// The most words that one entry of the log, or one checkpoint, may hold. They fit into a record of the log.
pub(crate) const WORDS_MAX: usize = 32_768;
/// Words that are copied together.
const PAGE_WORDS: u64 = 512;
const PAGES_PER_CHECKPOINT: usize = WORDS_MAX / PAGE_WORDS as usize;

/// Where the log stands, and how long it may get.
#[derive(Clone, Copy, Debug)]
pub struct Config {
    /// The log's name.
    pub log: &'static str,
    /// About how many bytes one file of the log has.
    pub file_bytes: u64,
    /// How many entries the log may have beyond two for each page with hidden records.
    pub spare_entries: u64,
}

/// The hidden records, with the right to hide more.
#[derive(Clone, Debug)]
pub struct Tombstones<E> {
    epochs: E,
    log: Log<Vec<Mask>>,
    /// Pages that the log mentions.
    pages: BTreeSet<u64>,
    checkpoint: Option<Checkpoint>,
    spare_entries: u64,
    planted: Planted,
}

/// A checkpoint that has begun.
#[derive(Clone, Copy, Debug)]
struct Checkpoint {
    /// The first entry that stays.
    cut: u64,
    /// Pages below this have been copied.
    next_page: u64,
}

impl<E: Epochs> Tombstones<E> {
    /// Opens or creates the log, and hides everything that it mentions.
    ///
    /// `random` tells the files of this start from those of others, see [`Log::open`].
    ///
    /// # Errors
    /// The log's errors. After [`Failure::Damaged`], nothing may be served before the log is restored: some deletions
    /// are not known.
    pub fn open(config: Config, random: u64, mut epochs: E, disk: &mut Disk<'_>) -> Result<Self, Failure> {
        let mut pages = BTreeSet::new();
        let log = Log::recover((config.log, config.file_bytes), random, disk, |_, entry: Vec<Mask>| {
            for mask in entry {
                pages.insert(mask.0 / PAGE_WORDS);
                set(&mut epochs, mask, Planted::default());
            }
        })?;
        let spare_entries = config.spare_entries;
        Ok(Tombstones { epochs, log, pages, checkpoint: None, spare_entries, planted: Planted::default() })
    }

    /// The same records, with these defects.
    pub fn with(self, planted: Planted) -> Self {
        Tombstones { planted, ..self }
    }

    /// Hides records for good. They are hidden once this returns. It is quickest if they come in order.
    ///
    /// # Errors
    /// [`Failure::TooLong`] if the records lie in more than 32,768 words: hide them in parts. After any other error,
    /// they may turn out to be hidden after a restart, and are not before: hide them again.
    pub fn hide(&mut self, records: impl IntoIterator<Item = u64>, disk: &mut Disk<'_>) -> Result<(), Failure> {
        let entry = self.news(records)?;
        if entry.is_empty() {
            return Ok(());
        }
        self.log.append_all(std::slice::from_ref(&entry), disk)?;
        self.log.guard(disk);
        for mask in entry {
            self.pages.insert(mask.0 / PAGE_WORDS);
            set(&mut self.epochs, mask, self.planted);
        }
        if self.is_long() {
            // The deletion is durable. If the checkpoint fails, the next deletion tries again.
            let _ = self.checkpoint(disk);
        }
        Ok(())
    }

    /// The records that are still visible. Bits are set only once they are durable, so the others need no new entry.
    fn news(&self, records: impl IntoIterator<Item = u64>) -> Result<Vec<Mask>, Failure> {
        let mut news: Vec<Mask> = Vec::new();
        for (word, bit) in records.into_iter().map(|record| (record / WORD_RECORDS, 1 << (record % WORD_RECORDS))) {
            let full = news.len() == WORDS_MAX;
            match news.last_mut() {
                Some((last, bits)) if *last == word => *bits |= bit,
                _ if full => return Err(Failure::TooLong),
                _ => news.push((word, bit)),
            }
        }
        news.retain_mut(|(word, bits)| {
            *bits &= !hidden_in(&self.epochs, *word);
            *bits != 0
        });
        Ok(news)
    }

    /// Whether a record is hidden.
    pub fn is_hidden(&self, record: u64) -> bool {
        self.epochs.is_hidden(record)
    }

    /// Whether any of these records is hidden. Looks at one word for 64 records.
    pub fn any(&self, records: Range<u64>) -> bool {
        self.epochs.any(records)
    }

    /// The number after the last record that is hidden.
    pub fn end(&self) -> u64 {
        let last = |page: &u64| copy(&self.epochs, *page).last().copied();
        let (word, bits) = self.pages.iter().next_back().and_then(last).unwrap_or_default();
        word * WORD_RECORDS + u64::from(u64::BITS - bits.leading_zeros())
    }

    /// The bits, for readers.
    pub fn epochs(&self) -> &E {
        &self.epochs
    }

    /// Whether a checkpoint would shorten the log by half or more.
    fn is_long(&self) -> bool {
        self.checkpoint.is_some()
            || self.log.next() - self.log.start() > 2 * self.pages.len() as u64 + self.spare_entries
    }

    /// Begins a checkpoint or goes on with it, and returns whether it is finished. One call copies at most 64 pages. A
    /// shorter log makes the next start quicker.
    ///
    /// # Errors
    /// The log's errors. All records that were hidden stay hidden.
    pub fn checkpoint(&mut self, disk: &mut Disk<'_>) -> Result<bool, Failure> {
        let begun = Checkpoint { cut: self.log.next(), next_page: 0 };
        let checkpoint = self.checkpoint.get_or_insert(begun);
        let pages: Vec<u64> = self.pages.range(checkpoint.next_page..).take(PAGES_PER_CHECKPOINT).copied().collect();
        let Some(last) = pages.last() else {
            self.log.cut_before(checkpoint.cut, disk)?;
            self.checkpoint = None;
            return Ok(true);
        };
        let copies: Vec<_> = pages.iter().map(|page| copy(&self.epochs, *page)).collect();
        self.log.append_all(&copies, disk)?;
        checkpoint.next_page = last + 1;
        Ok(false)
    }

    /// How many entries the log has ever had.
    pub(crate) fn appended(&self) -> u64 {
        self.log.next() - 1
    }

    /// The number of entries in the log.
    pub fn log_entries(&self) -> u64 {
        self.log.next() - self.log.start()
    }
}

/// Everything that is hidden in a page.
fn copy<E: Epochs>(epochs: &E, page: u64) -> Vec<Mask> {
    let words = (page * PAGE_WORDS..).take(PAGE_WORDS as usize);
    words.map(|word| (word, hidden_in(epochs, word))).filter(|(_, bits)| *bits != 0).collect()
}
