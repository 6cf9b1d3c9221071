//! Compares what hosts hold with the fold of the logs.
//!
//! - **R1** A host's state is the fold of its log. **R2** Each outage lets the weights decay once, as long as the log says.
//! - **R3** A host serves only when it has read the whole log.
//! - **T2** A subgraph joins a territory only after it has left another one.
//! - **T3** Changes are made once, whatever moves meanwhile: what joins is what has left, and what clients were told is there.

use super::compared::Compared;
use crate::fact::Fact;
use crate::testing::oracles::fold::Logs;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use std::collections::BTreeMap;

/// The oracle.
#[derive(Clone, Debug, Default)]
pub struct Territories {
    logs: Logs,
    /// The next entry when a host had the log, by territory and epoch.
    opened: BTreeMap<(u32, u64), u64>,
    /// Where the logs ended when each process last stopped. A later bound would be wrong, since the log's reply may be delayed.
    durable: BTreeMap<ProcessId, BTreeMap<u32, u64>>,
    compared: Compared,
}

impl Territories {
    fn compare(&self, at: (u32, u64), subgraph: u32, version: u64, digest: u64) -> Result<(), Violation> {
        let states = self.logs.lines.get(&subgraph).map(|line| &line.states);
        let expected = states.and_then(|states| states.range((at.0, 0)..=at).next_back());
        match expected {
            Some((_, &(known, right, invariant))) if (known, right) != (version, digest) => {
                let facts = format!(
                    "territory {} at entry {}: subgraph {subgraph} has version {version}, and by the logs {known}{}",
                    at.0,
                    at.1,
                    if known == version { ", with other weights" } else { "" }
                );
                Err(Self::broken(invariant, "a host's subgraph does not follow from the logs", facts))
            }
            _ => Ok(()),
        }
    }
}

impl Oracle for Territories {
    type Fact = Fact;
    const NAME: &'static str = "territories";
    const ABOUT: &'static str = "territories follow from their logs (R1-R3), and subgraphs move as a whole (T2, T3)";
    const INVARIANTS: &'static [&'static str] = &["R1", "R2", "R3", "T2", "T3", Violation::MARKS];

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Holds { .. } | Fact::Told { .. } | Fact::Seen { .. })
    }

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        self.logs.observe(&fact, seen).map_err(|(invariant, shape, facts)| Self::broken(invariant, shape, facts))?;
        match fact {
            Fact::Holds { territory, lsn, subgraph, version, digest } => {
                self.compared.note(subgraph, version);
                self.compare((territory, lsn), subgraph, version, digest)?;
            }
            Fact::Opened { territory, epoch, next } => {
                let durable = self.durable.get(&seen.process).and_then(|ends| ends.get(&territory));
                if let Some(lsn) = durable.filter(|lsn| next <= **lsn) {
                    let facts = format!("territory {territory} had entry {lsn}, and its log continues at {next}");
                    return Err(Self::broken("R1", "a log has lost entries", facts));
                }
                self.opened.insert((territory, epoch), next);
            }
            Fact::Up { territory, epoch, lsn }
                if self.opened.get(&(territory, epoch)).is_some_and(|next| lsn + 1 < *next) =>
            {
                let facts = format!("territory {territory} is served as of entry {lsn}, and its log has more");
                return Err(Self::broken("R3", "a host serves before it has read the log", facts));
            }
            Fact::Seen { subgraph, version, digest } => {
                self.compared.note(subgraph, version);
                let line = self.logs.lines.get(&subgraph);
                if line.and_then(|line| line.versions.get(&version)) != Some(&digest) {
                    let facts = format!("subgraph {subgraph}, version {version}");
                    return Err(Self::broken("R1", "a client has read other edges than those of the logs", facts));
                }
            }
            Fact::Told { subgraph, id }
                if self.logs.lines.get(&subgraph).is_none_or(|line| !line.done.contains_key(&id)) =>
            {
                let facts = format!("change {id} of subgraph {subgraph}");
                return Err(Self::broken("T3", "a client was told of a change that is in no log", facts));
            }
            _ => {}
        }
        Ok(())
    }

    fn ended(&mut self, process: ProcessId) {
        self.durable.insert(process, self.logs.ends());
    }

    fn waits_for(&self) -> Option<String> {
        let between = self.logs.lines.iter().find(|(_, line)| line.owner.is_none());
        between.map(|(subgraph, _)| format!("subgraph {subgraph} has left a territory and joined none"))
    }

    fn promises(&self) -> Option<Promises> {
        Some(self.compared.promises(&self.logs, "found in a later state"))
    }
}
