//! Repairs (G5): a batch that was written and synced is never cut off, whatever the watermark says.
//!
//! A writer that dies between its sync and its watermark leaves the same files as a longer ledger that is copied in.

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::Observed;
use std::collections::BTreeMap;

component::facts! {
    /// Facts about the end of a ledger.
    #[non_exhaustive]
    pub enum Fact {
        /// The events up to `last` are durable.
        Synced { ledger: String, last: u64 } = "ledger.synced",
        /// A repair is about to cut off everything after event `last`.
        Cut { ledger: String, last: u64 } = "ledger.cut",
    }
}

/// Checks G5; see the module.
#[derive(Clone, Debug, Default)]
pub struct Repairs {
    /// The last durable event of each ledger.
    synced: BTreeMap<String, u64>,
    /// The last durable event of each ledger at its latest repair.
    repaired: BTreeMap<String, u64>,
}

impl Oracle for Repairs {
    type Fact = Fact;
    const NAME: &'static str = "ledger_repairs";
    const ABOUT: &'static str = "the repair of a shared ledger never cuts off a valid event (G5)";
    const INVARIANTS: &'static [&'static str] = &["G5", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Synced { ledger, last } => _ = self.synced.insert(ledger, last),
            Fact::Cut { ledger, last } => {
                self.repaired.extend(self.synced.get(&ledger).map(|synced| (ledger.clone(), *synced)));
                if let Some(synced) = self.synced.get(&ledger).filter(|synced| **synced > last) {
                    let facts = format!("{ledger} had {synced} durable events, and was cut back to {last}");
                    return Err(Self::broken("G5", "a repair cuts off a valid event", facts));
                }
            }
        }
        Ok(())
    }

    fn promises(&self) -> Option<Promises> {
        let [synced, repaired] = [&self.synced, &self.repaired].map(|last| last.values().sum::<u64>() as usize);
        let promises = Promises::new(synced, "synced", repaired, "followed by a repair");
        Some(promises.with_advice("add faults that tear a write"))
    }
}
