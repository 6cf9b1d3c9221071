//! The state behind traces and messages. None of it can change a run.

use scenario::is_traced;
use std::collections::BTreeSet;

#[derive(Default)]
pub struct Diagnostics {
    /// Whether `--strace` names this node.
    is_traced: bool,
    narrated_gaps: BTreeSet<String>,
    fact_lines: u64,
    /// The names of the C functions that are refused, by stub.
    refused: &'static [String],
}

impl Diagnostics {
    #[inline]
    pub(super) fn begin_turn(&mut self, node: &str) {
        self.is_traced = is_traced(node);
    }

    #[inline]
    pub(super) fn is_traced(&self) -> bool {
        self.is_traced
    }

    /// Notes a gap, and returns whether this is its first time.
    pub(super) fn note_gap(&mut self, summary: String) -> bool {
        self.narrated_gaps.insert(summary)
    }

    /// Counts a line of facts, and returns its number.
    pub(super) fn count_fact_line(&mut self) -> u64 {
        self.fact_lines += 1;
        self.fact_lines
    }

    pub fn name_stubs(&mut self, names: &'static [String]) {
        self.refused = names;
    }

    pub(super) fn stub_name(&self, stub: usize) -> Option<&'static str> {
        self.refused.get(stub).map(String::as_str)
    }
}
