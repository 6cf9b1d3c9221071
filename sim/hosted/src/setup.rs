//! The plan of one hosted process.

use contract::ProcessId;
use contract::knobs::Knobs;
use contract::plan::{self, RoleKind};
use std::collections::BTreeSet;

/// The main function of a process.
pub(crate) type Entry = fn(&Setup) -> Result<(), String>;

/// All that the plan says about a process. The process reads it across copies, and so must keep no part of it.
pub(crate) struct Setup {
    pub main: Entry,
    pub kind: RoleKind,
    pub me: ProcessId,
    pub role: &'static str,
    /// The name of its node.
    pub name: String,
    pub processes: Vec<plan::Entry>,
    pub index: usize,
    pub knobs: Knobs,
    pub defects: BTreeSet<String>,
    pub requests: u64,
}
