//! A table of fixed size: open addressing with linear probing.
//!
//! ```text
//! words 0 to 7   format | seed | stage | two counters of a relay | unused
//! then           slots of 8 words
//! ```
//!
//! A name has a home slot. It stands there or, if others were there first, in one of the next slots. A search ends at a
//! slot that was never used, so a removed record leaves a mark that keeps the way open, and a later one may take the
//! place.

use super::name::Name;
use super::slot::{Record, SLOT_WORDS, Slot};
use crate::planted::Planted;
use crate::words::{Ordering, Words};
use atproto::identity::table::{FORMAT, LOAD_MAX, home};

/// How many searches prefetch together. With nothing between them, the processor looks up their pages at the same time.
const GROUP: usize = 32;

/// Which tables a reader has to look into.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// This one.
    Alone,
    /// This one first, then the older one, from which records are still copied.
    Filling,
    /// A newer one, which the reader does not know yet.
    Replaced,
}

/// A table, as readers and its writer see it.
#[derive(Clone, Debug)]
pub(super) struct Table<W> {
    memory: W,
    seed: u64,
    slots: usize,
}

/// Where the writer may store a name.
#[derive(Clone, Copy)]
pub(super) enum Place {
    /// The name stands here.
    Present(usize),
    /// This slot held something else.
    Free(usize),
    /// This slot was never used.
    New(usize),
}

impl<W: Words> Table<W> {
    /// A table in a memory of zeros.
    pub(super) fn create(memory: W, seed: u64, stage: Stage) -> Table<W> {
        let table = Table { slots: slots(&memory), memory, seed };
        assert!(table.slots > 1, "a table has room for a record, and for the end of a search");
        let words = table.memory.words();
        words[1].store(seed, Ordering::Relaxed);
        table.set_stage(stage);
        words[0].store(FORMAT, Ordering::Release);
        table
    }

    /// The table in a memory that may hold one.
    pub(super) fn open(memory: W) -> Option<Table<W>> {
        let slots = slots(&memory);
        let words = memory.words();
        if slots < 2 || words[0].load(Ordering::Acquire) != FORMAT {
            return None;
        }
        let seed = words[1].load(Ordering::Relaxed);
        Some(Table { memory, seed, slots })
    }

    pub(super) fn memory(&self) -> &W {
        &self.memory
    }

    pub(super) fn into_memory(self) -> W {
        self.memory
    }

    pub(super) fn seed(&self) -> u64 {
        self.seed
    }

    pub(super) fn slots(&self) -> usize {
        self.slots
    }

    /// The most slots that may be in use.
    pub(super) fn most(&self) -> usize {
        most(self.slots)
    }

    pub(super) fn slot(&self, index: usize) -> Slot<'_> {
        let start = (index + 1) * SLOT_WORDS;
        let words = self.memory.words()[start..].first_chunk();
        Slot::new(words.expect("the memory has room for all slots: `slots` follows from its length"))
    }

    pub(super) fn stage(&self) -> Stage {
        match self.memory.words()[2].load(Ordering::Acquire) {
            0 => Stage::Alone,
            1 => Stage::Filling,
            _ => Stage::Replaced,
        }
    }

    pub(super) fn set_stage(&self, stage: Stage) {
        self.memory.words()[2].store(stage as u64, Ordering::Release);
    }

    pub(super) fn find(&self, name: Name) -> Option<(usize, Record)> {
        self.find_from(name, self.home(name))
    }

    #[inline(always)]
    fn find_from(&self, name: Name, mut at: usize) -> Option<(usize, Record)> {
        let slots = &self.memory.words().as_chunks::<SLOT_WORDS>().0[1..];
        for _ in 0..self.slots {
            let slot = Slot::new(&slots[at]);
            match slot.name() {
                Name::EMPTY => return None,
                // It may have been removed meanwhile.
                seen if seen == name => {
                    return Some((at, slot.read())).filter(|(_, record)| Name([record[0], record[1]]) == name);
                }
                _ => at = self.after(at),
            }
        }
        None
    }

    /// Finds many names, and calls `each` with the index and the record of those that are there, in any order.
    ///
    /// Memory delivers only so many slots in a given time, so searches go on in rounds. In each, they look at slots that
    /// the round before has prefetched, twice as many as last time. Two of three end in their first slot.
    pub(super) fn find_many(&self, names: &[Name], mut each: impl FnMut(usize, &Record)) {
        let slots = &self.memory.words().as_chunks::<SLOT_WORDS>().0[1..];
        let prefetch = |from: usize, count| {
            for slot in slots[from..].iter().take(count) {
                self.memory.prefetch(&slot[0]);
            }
        };
        // Whether the search is over; if not, `at` is where it goes on.
        let mut look = |index: usize, at: &mut usize, count| {
            for _ in 0..count {
                let slot = Slot::new(&slots[*at]);
                if slot.name() == names[index] {
                    // It may have been removed meanwhile.
                    let record = slot.read();
                    if Name([record[0], record[1]]) == names[index] {
                        each(index, &record);
                    }
                    return true;
                }
                if slot.name() == Name::EMPTY {
                    return true;
                }
                *at = self.after(*at);
            }
            prefetch(*at, 2 * count);
            false
        };
        let homes: Vec<usize> = names.iter().map(|name| self.home(*name)).collect();
        let prefetch_group = |from| {
            for home in homes.iter().skip(from).take(GROUP) {
                prefetch(*home, 1);
            }
        };
        prefetch_group(0);
        let mut open = Vec::with_capacity(names.len());
        for (index, mut at) in homes.iter().copied().enumerate() {
            if index % GROUP == 0 {
                prefetch_group(index + GROUP);
            }
            if !look(index, &mut at, 1) {
                open.push((index, at));
            }
        }
        let mut count = 1;
        while !open.is_empty() && count < self.slots {
            count *= 2;
            open.retain_mut(|(index, at)| !look(*index, at, count));
        }
    }

    /// Where to write the record of that name. `is_free` says of a record whether its slot may be taken.
    pub(super) fn place(&self, name: Name, is_free: impl Fn(&Record) -> bool) -> Place {
        let mut at = self.home(name);
        let mut free = None;
        for _ in 0..self.slots {
            let slot = self.slot(at);
            match slot.name() {
                seen if seen == name => return Place::Present(at),
                Name::EMPTY => return free.map_or(Place::New(at), Place::Free),
                seen if free.is_none() && (seen == Name::VACATED || is_free(&slot.read())) => free = Some(at),
                _ => {}
            }
            at = self.after(at);
        }
        unreachable!("a table always has a slot that was never used: its writer counts them")
    }

    /// Removes the record in a slot, and returns how many slots are unused again.
    ///
    /// No search that passes a slot needs it if the next one is unused. Then marks in front of it can go too.
    pub(super) fn clear(&self, mut index: usize, planted: Planted) -> usize {
        if self.slot(self.after(index)).name() != Name::EMPTY {
            self.mark(index, Name::VACATED, planted);
            return 0;
        }
        for freed in 1.. {
            self.mark(index, Name::EMPTY, planted);
            index = index.checked_sub(1).unwrap_or(self.slots - 1);
            if self.slot(index).name() != Name::VACATED {
                return freed;
            }
        }
        unreachable!("the slot that was cleared first carries no mark")
    }

    fn mark(&self, index: usize, name: Name, planted: Planted) {
        let slot = self.slot(index);
        if slot.name() != name {
            let [first, second] = name.0;
            slot.write(&[first, second, 0, 0, 0, 0, 0], planted);
        }
    }

    /// Removes what a crash has damaged, and returns the number of slots in use. Nobody else may use the table.
    ///
    /// A power loss may take back any write. So a record can be torn, or stand behind a slot that is unused again,
    /// where no search finds it until that slot is filled. Such a record would come back much later.
    ///
    /// `None` if no slot is free, which no crash explains.
    pub(super) fn repair(&self) -> Option<usize> {
        let used = |index: &usize| self.slot(*index).name() != Name::EMPTY;
        for index in (0..self.slots).filter(used).filter(|index| self.slot(*index).is_torn()) {
            self.mark(index, Name::VACATED, Planted::default());
        }
        let count = (0..self.slots).filter(used).count();
        if count == self.slots {
            return None;
        }
        for index in (0..self.slots).filter(used) {
            let name = self.slot(index).name();
            if name.is_account() && self.find(name).is_none_or(|(found, _)| found != index) {
                self.mark(index, Name::VACATED, Planted::default());
            }
        }
        Some(count)
    }

    fn home(&self, name: Name) -> usize {
        home(name.0, self.seed, self.slots)
    }

    fn after(&self, index: usize) -> usize {
        if index + 1 == self.slots { 0 } else { index + 1 }
    }
}

/// How many slots fit, behind the first words.
pub(super) fn slots<W: Words>(memory: &W) -> usize {
    (memory.words().len() / SLOT_WORDS).saturating_sub(1)
}

/// How many slots that many records need.
pub(super) fn slots_for(records: usize) -> usize {
    records.saturating_mul(100).div_ceil(LOAD_MAX).max(records.saturating_add(1)).max(2)
}

/// The most slots that may be in use, of so many.
pub(super) fn most(slots: usize) -> usize {
    // One slot stays free in the smallest tables too: a search has to end.
    (slots * LOAD_MAX / 100).clamp(1, slots.saturating_sub(1).max(1))
}
