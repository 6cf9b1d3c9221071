//! Bounds the work of one step of a repair, during which the stream waits. It counts work, because reading a clock would
//! make runs differ.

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
    const BYTES_PER_UNIT: usize = 256;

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
