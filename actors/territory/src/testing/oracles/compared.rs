//! Counts the logged changes that an oracle has compared with a later state.

use super::fold::Logs;
use component::oracle::Promises;
use std::collections::BTreeMap;

/// The highest version of each subgraph that was compared with its log. A version includes all changes before it.
#[derive(Clone, Debug, Default)]
pub(super) struct Compared(BTreeMap<u32, u64>);

impl Compared {
    pub(super) fn note(&mut self, subgraph: u32, version: u64) {
        let highest = self.0.entry(subgraph).or_default();
        *highest = version.max(*highest);
    }

    pub(super) fn promises(&self, logs: &Logs, label: &'static str) -> Promises {
        let logged = logs.lines.values().map(|line| line.version as usize).sum();
        let compared = self
            .0
            .iter()
            .filter_map(|(subgraph, version)| Some(logs.lines.get(subgraph)?.version.min(*version) as usize));
        Promises::new(logged, "logged", compared.sum(), label)
    }
}
