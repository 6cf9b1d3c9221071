//! Compares what has left with the evidence of it.
//!
//! - **O1** Nothing leaves without durable evidence. **O2** What left is what the evidence says.
//! - **O3** Evidence reaches the primary's ledger, once. **O4** The budget is never overspent, and nothing is sent twice.
//! - **O5** What was refused has not left.

use crate::evidence::{EVIDENCE, record_ids};
use crate::facts::Fact;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::Observed;
use std::collections::{BTreeMap, BTreeSet};

/// The oracle for O1 to O5.
#[derive(Clone, Debug, Default)]
pub struct Outbound {
    /// The hash and the length that the evidence states, by transmission.
    evident: BTreeMap<u64, (u64, u64)>,
    /// The event of each arrival, by transmission.
    arrived: BTreeMap<u64, u64>,
    refused: BTreeMap<u64, u64>,
    /// Bytes, tokens and money.
    budget: Option<[u64; 3]>,
    spent: [u64; 3],
    /// Evidence that is not in the ledger yet.
    missing: BTreeSet<u64>,
    ledger: BTreeSet<u64>,
}

impl Outbound {
    fn arrived(&mut self, transmission: u64, hash: u64, cost: [u64; 3], seen: &Observed) -> Result<(), Violation> {
        let subject = format!("transmission {transmission:x}");
        let bytes = cost[0];
        let Some(evident) = self.evident.get(&transmission) else {
            return Err(Self::broken("O1", "something has left without evidence", subject));
        };
        if *evident != (hash, bytes) {
            let facts =
                format!("{subject}: {bytes} bytes with hash {hash:x} have left, and the evidence says {evident:x?}");
            return Err(Self::broken("O2", "the evidence says something else", facts));
        }
        if let Some(event) = self.arrived.insert(transmission, seen.event) {
            return Err(Self::broken("O4", "something is sent twice", subject).seen_in(&[event]));
        }
        for (unit, name) in ["bytes", "tokens", "money"].into_iter().enumerate() {
            self.spent[unit] = self.spent[unit].saturating_add(cost[unit]);
            if let Some(budget) = self.budget.filter(|budget| self.spent[unit] > budget[unit]) {
                let facts = format!("{name}: {} spent, {} allowed", self.spent[unit], budget[unit]);
                return Err(Self::broken("O4", "the budget is overspent", facts));
            }
        }
        self.check(transmission)
    }

    fn check(&self, transmission: u64) -> Result<(), Violation> {
        match (self.arrived.get(&transmission), self.refused.get(&transmission)) {
            (Some(left), Some(told)) => {
                let facts = format!("transmission {transmission:x}");
                Err(Self::broken("O5", "what was refused has left", facts).seen_in(&[*left, *told]))
            }
            _ => Ok(()),
        }
    }
}

impl Oracle for Outbound {
    type Fact = Fact;
    const NAME: &'static str = "outbound";
    const ABOUT: &'static str =
        "each request that leaves has durable evidence (O1-O3) and keeps to its budget (O4, O5)";
    const INVARIANTS: &'static [&'static str] = &["O1", "O2", "O3", "O4", "O5", Violation::MARKS];

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Arrived { .. })
    }

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Evident { transmission, hash, bytes } => {
                self.evident.insert(transmission, (hash, bytes));
                self.missing.extend(record_ids(transmission).iter().filter(|id| !self.ledger.contains(id)));
            }
            Fact::Arrived { transmission, hash, bytes, tokens, money } => {
                return self.arrived(transmission, hash, [bytes, tokens, money], seen);
            }
            Fact::Told { transmission, end } if end == "refused" => {
                self.refused.insert(transmission, seen.event);
                return self.check(transmission);
            }
            Fact::Told { .. } => {}
            Fact::Budget { bytes, tokens, money } => self.budget = Some([bytes, tokens, money]),
            Fact::Found { place, ids } if place.ends_with("/ledger") => {
                for id in &ids {
                    self.missing.remove(id);
                }
                self.ledger.extend(ids.into_iter().filter(|id| id & EVIDENCE != 0));
            }
            Fact::Found { .. } => {}
            Fact::Applied { id, .. } => {
                self.missing.remove(&id);
                if id & EVIDENCE != 0 && !self.ledger.insert(id) {
                    return Err(Self::broken("O3", "evidence is in the ledger twice", format!("record {id:x}")));
                }
            }
        }
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        let record = self.missing.first()?;
        Some(format!("{} pieces of evidence are not in the ledger; one is record {record:x}", self.missing.len()))
    }

    fn promises(&self) -> Option<Promises> {
        Some(Promises::new(self.evident.len(), "recorded", self.arrived.len(), "compared on arrival"))
    }
}
