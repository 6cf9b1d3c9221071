//! Compares what proxies tell, and what the stream says, with the fold of the logs.
//!
//! - **X1** A proxy tells the edges of a vertex as they were in some version, and never goes back to an older one.
//! - **X2** The stream has every version of every subgraph, and no other one. In the end it has the last ones.
//! - **X3** A log forgets only what the stream has.
//! - **X4** A reply contains everything that clients were told longer ago than the proxy's bound.

use super::compared::Compared;
use crate::fact::Fact;
use crate::testing::oracles::fold::Logs;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Duration, Observed, ProcessId, Time};
use std::collections::BTreeMap;

/// The oracle.
#[derive(Clone, Debug, Default)]
pub struct Hubs {
    logs: Logs,
    /// By subgraph, the versions that contain everything that clients were told by then.
    told: BTreeMap<u32, BTreeMap<Time, u64>>,
    /// The entry up to which the stream has each territory.
    published: BTreeMap<u32, u64>,
    /// The last version of a subgraph that a proxy has read in a territory's part of the stream.
    read: BTreeMap<(ProcessId, u32, u32), u64>,
    /// The last version of a vertex that a proxy has told.
    shown: BTreeMap<(ProcessId, u32), u64>,
    compared: Compared,
}

impl Hubs {
    /// A proxy tells the edges of a vertex.
    fn show(
        &mut self,
        subgraph: u32,
        hub: u32,
        version: u64,
        digest: u64,
        bound: Duration,
        seen: &Observed,
    ) -> Result<(), Violation> {
        let line = self.logs.lines.get(&subgraph);
        if line.is_none_or(|line| version > line.version || line.vertex(hub, version) != digest) {
            let facts = format!("vertex {hub}, version {version} of subgraph {subgraph}");
            return Err(Self::broken("X1", "a proxy tells edges that the logs do not have", facts));
        }
        let before = self.shown.insert((seen.process, hub), version);
        if let Some(before) = before.filter(|before| *before > version) {
            let facts = format!("vertex {hub}: version {version} after {before}");
            return Err(Self::broken("X1", "a proxy goes back to older edges", facts));
        }
        let limit = Time(seen.at.0.saturating_sub(bound.as_nanos() as u64));
        let told = self.told.get(&subgraph).and_then(|told| told.range(..limit).next_back());
        if let Some((at, told)) = told.filter(|(_, told)| **told > version) {
            let facts =
                format!("vertex {hub}, version {version}, although a client was told of version {told} at {at}");
            return Err(Self::broken("X4", "a proxy tells edges that are older than it promises", facts));
        }
        Ok(())
    }

    /// A proxy reads from the stream.
    fn stream(
        &mut self,
        territory: u32,
        subgraph: u32,
        version: u64,
        stands: bool,
        seen: &Observed,
    ) -> Result<(), Violation> {
        if self.logs.lines.get(&subgraph).is_none_or(|line| version > line.version) {
            let facts = format!("version {version} of subgraph {subgraph}");
            return Err(Self::broken("X2", "the stream has a change that is in no log", facts));
        }
        let before = self.read.insert((seen.process, territory, subgraph), version);
        if let Some(before) = before.filter(|before| !stands && before + 1 != version) {
            let facts = format!("subgraph {subgraph}: version {version} after {before}");
            return Err(Self::broken("X2", "the stream lacks a change, or has it twice", facts));
        }
        Ok(())
    }
}

impl Oracle for Hubs {
    type Fact = Fact;
    const NAME: &'static str = "hubs";
    const ABOUT: &'static str =
        "proxies serve data that matches the logs and is fresh enough (X1, X4), and the stream is complete (X2, X3)";
    const INVARIANTS: &'static [&'static str] = &["X1", "X2", "X3", "X4", Violation::MARKS];

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Terminals { .. } | Fact::Streamed { .. })
    }

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        // The oracle `territories` says what is wrong with the logs themselves.
        _ = self.logs.observe(&fact, seen);
        match fact {
            Fact::Told { subgraph, id } => {
                let version = self.logs.lines.get(&subgraph).and_then(|line| line.done.get(&id)).copied();
                let told = self.told.entry(subgraph).or_default();
                let known = told.last_key_value().map_or(0, |(_, version)| *version);
                told.insert(seen.at, version.unwrap_or(0).max(known));
            }
            Fact::Terminals { subgraph, hub, version, digest, bound_ms, .. } => {
                self.compared.note(subgraph, version);
                self.show(subgraph, hub, version, digest, Duration::from_millis(bound_ms), seen)?;
            }
            Fact::Streamed { territory, subgraph, version, stands } => {
                self.compared.note(subgraph, version);
                self.stream(territory, subgraph, version, stands, seen)?;
            }
            Fact::Missed {} => self.read.retain(|(reader, ..), _| *reader != seen.process),
            Fact::Published { territory, lsn } => {
                let known = self.published.entry(territory).or_default();
                *known = lsn.max(*known);
            }
            Fact::Checkpoint { territory, lsn } => {
                let published = self.published.get(&territory).copied().unwrap_or(0);
                if lsn > published {
                    let facts = format!("territory {territory}: entry {lsn}, and the stream has {published}");
                    return Err(Self::broken("X3", "a log forgets what the stream does not have", facts));
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn ended(&mut self, process: ProcessId) {
        self.read.retain(|(reader, ..), _| *reader != process);
        self.shown.retain(|(proxy, _), _| *proxy != process);
    }

    fn waits_for(&self) -> Option<String> {
        let last = |territory: u32| {
            let changes = self.logs.lines.values().map(|line| &line.states);
            changes
                .filter_map(|states| Some(states.range((territory, 0)..=(territory, u64::MAX)).next_back()?.0.1))
                .max()
        };
        let behind = |(territory, published): (&u32, &u64)| {
            let last = last(*territory).filter(|last| last > published)?;
            Some(format!("entry {last} of territory {territory} is not in the stream, but {published}"))
        };
        self.published.iter().find_map(behind)
    }

    fn promises(&self) -> Option<Promises> {
        Some(self.compared.promises(&self.logs, "seen by a proxy"))
    }
}
