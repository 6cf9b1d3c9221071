//! Checks that what edges have delivered gets into the graph.
//!
//! - **N1** Every record of the ledger gets into the graph.
//! - **N2** A record is always the same change, so that hosts recognise it. What the graph does with a repeated change is the matter of the
//!   oracle `territories`.

use crate::facts::Fact;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::Observed;
use std::collections::{BTreeMap, BTreeSet};

/// The oracle.
#[derive(Clone, Debug, Default)]
pub struct Intakes {
    has_begun: bool,
    /// Records of the ledger that are not in the graph yet.
    missing: BTreeSet<u64>,
    /// The change that each record is.
    sent: BTreeMap<u64, (u32, u64, u64)>,
}

impl Oracle for Intakes {
    type Fact = Fact;
    const NAME: &'static str = "intakes";
    const ABOUT: &'static str = "each delivered record reaches the graph (N1), once (N2)";
    const INVARIANTS: &'static [&'static str] = &["N1", "N2", Violation::MARKS];

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Taken { .. })
    }

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Began {} => self.has_begun = true,
            Fact::Applied { id, .. } => _ = self.missing.insert(id),
            Fact::Sent { record, subgraph, change, since } => {
                let sent = (subgraph, change, since);
                let before = self.sent.insert(record, sent);
                if let Some(before) = before.filter(|before| *before != sent) {
                    let facts =
                        format!("record {record:x}: subgraph, change and version {sent:?}, and before {before:?}");
                    return Err(Self::broken("N2", "a record is sent as another change", facts));
                }
            }
            Fact::Unknown { record } => {
                return Err(Self::broken("N1", "the intake gives up a record", format!("record {record:x}")));
            }
            Fact::Taken { record } => {
                if !self.sent.contains_key(&record) {
                    let facts = format!("record {record:x}");
                    return Err(Self::broken("N1", "a record is in the graph that was never sent", facts));
                }
                self.missing.remove(&record);
            }
        }
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        self.missing
            .first()
            .filter(|_| self.has_begun)
            .map(|record| format!("a record of the ledger is not in the graph; it is record {record:x}"))
    }

    fn promises(&self) -> Option<Promises> {
        let taken = self.sent.keys().filter(|record| !self.missing.contains(record)).count();
        Some(Promises::new(taken + self.missing.len(), "delivered", taken, "found in the graph"))
    }
}
