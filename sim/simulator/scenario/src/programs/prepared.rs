//! Keeps the results of a scenario's set-up commands for all of its seeds.

use crate::failure::panics::Caught;
use crate::programs::host_files::HostFiles;
use crate::programs::host_inputs::SharedInputs;
use crate::programs::node_logs::NodeLogs;
use crate::programs::system_calls::CallLog;
use contract::plan::PlanError;
use contract::program::ProgramSpec;
use contract::{NodeId, Observed, Wall};
use kernel::DiskTemplates;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// A scenario keeps the disks of this many sizes of its cluster.
const CACHED_MAX: usize = 16;

/// What the set-up commands have written, and what they have read of this machine.
#[derive(Default)]
pub(crate) struct Prepared {
    pub disks: DiskTemplates,
    /// The servers that have done their work in the first start, and exited with 0.
    pub finished: Vec<NodeId>,
    pub host_files: HostFiles,
    pub logs: NodeLogs,
    pub calls: CallLog,
    pub inputs: SharedInputs,
    /// The assertions that were stated meanwhile, the facts that resemble one, and the messages that were sent. Each run
    /// begins with them.
    pub facts: Vec<Observed>,
    /// Why this machine could not run the commands. That is no mistake of the scenario, so each run reports it.
    pub shortage: Option<Caught>,
}

/// The first thread that needs a result computes it, and the others wait for that.
pub(crate) type Entry = Arc<OnceLock<Result<Arc<Prepared>, PlanError>>>;

#[derive(Clone, Default)]
pub(crate) struct Cache(Arc<Mutex<VecDeque<(Key, Entry)>>>);

/// All that the set-up commands can learn about a scenario.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Key {
    pub groups: Vec<GroupKey>,
    pub date: Option<Wall>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct GroupKey {
    pub role: &'static str,
    pub nodes: usize,
    /// The processes on each node, which decide the addresses of later nodes.
    pub processes: Vec<String>,
    pub program: Option<Arc<ProgramSpec>>,
}

impl Cache {
    pub fn entry(&self, key: &Key) -> Entry {
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let known = entries.iter().position(|(known, _)| known == key).and_then(|at| entries.remove(at));
        let entry = known.map_or_default(|(_, entry)| entry);
        entries.push_front((key.clone(), Arc::clone(&entry)));
        entries.truncate(CACHED_MAX);
        entry
    }
}
