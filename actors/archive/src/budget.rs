//! Bounds the work of one step of a repair or of maintenance, during which the stream waits. It counts work, because reading
//! a clock would make runs differ.

/// The work of one step. A unit is about what one record takes: a few microseconds.
pub(crate) const STEP_WORK: usize = 2_000;

/// The work that is left for a step.
#[derive(Debug)]
pub(crate) struct Budget(pub usize);

impl Budget {
    /// The cost of opening a segment and reading an index.
    pub const SEGMENT: usize = 100;
    /// The cost of changing one path in a tree.
    pub const TREE_CHANGE: usize = 100;
    /// The cost of looking an account up in the table of accounts.
    pub const ACCOUNT: usize = 10;
    /// The cost of making an entry of the log durable.
    pub const SYNC: usize = 500;
    /// The cost of a message or cluster, apart from its bytes.
    pub const MESSAGE: usize = 2;
    /// Bytes that one unit decodes or compresses.
    const BYTES_PER_UNIT: usize = 256;
    /// Bytes that one unit copies between files, or frees.
    const COPIED_PER_UNIT: usize = 2_048;
    /// Entries of an index or map that one unit writes or frees.
    const ENTRIES_PER_UNIT: usize = 8;

    pub fn unlimited() -> Budget {
        Budget(usize::MAX)
    }

    /// The cost of compressing or decompressing a message of this length.
    pub fn of_message(bytes: usize) -> usize {
        Budget::MESSAGE + bytes / Budget::BYTES_PER_UNIT
    }

    pub fn spend_on_copy(&mut self, bytes: usize) {
        self.spend(bytes / Budget::COPIED_PER_UNIT);
    }

    pub fn spend_on_entries(&mut self, entries: usize) {
        self.spend(entries / Budget::ENTRIES_PER_UNIT);
    }

    /// Drops what `pop` returns while the budget lasts, and returns whether that was all.
    pub fn drain<T>(&mut self, pop: impl FnMut() -> Option<T>) -> bool {
        let most = self.0.saturating_mul(Budget::ENTRIES_PER_UNIT);
        let dropped = std::iter::from_fn(pop).take(most).count();
        self.spend_on_entries(dropped);
        dropped < most
    }

    pub fn is_spent(&self) -> bool {
        self.0 == 0
    }

    pub fn spend(&mut self, units: usize) {
        self.0 = self.0.saturating_sub(units);
    }

    pub fn spend_on_bytes(&mut self, bytes: usize) {
        self.spend(bytes.div_ceil(Budget::BYTES_PER_UNIT));
    }
}
