//! Compares what has left with the evidence of it.
//!
//! - **O1** Nothing leaves without durable evidence. **O2** What left is what the evidence says.
//! - **O3** Evidence reaches the primary's ledger, once. **O4** The budget is never overspent, and nothing is sent twice.
//! - **O5** What was refused has not left.

use super::evidence::{EVIDENCE, record_ids};
use component::Judge;
use component::oracle::Violation;
use contract::Observed;
use std::collections::{BTreeMap, BTreeSet};

component::facts! {
    /// Facts about transmissions.
    pub enum Fact {
        /// There is durable evidence of what is about to leave. After a restart, it is stated again.
        Evident { transmission: u64, hash: u64, bytes: u64 } = "outbound.evident",
        /// The world has got something, and bills it.
        Arrived { transmission: u64, hash: u64, bytes: u64, tokens: u64, money: u64 } = "outbound.arrived",
        /// A sender is told what came of it: answered, unknown or refused.
        Told { transmission: u64, end: String } = "outbound.told",
        /// So much may leave in all.
        Budget { bytes: u64, tokens: u64, money: u64 } = "outbound.budget",
        /// The ledger has a record.
        Applied { id: u64, lsn: u64 } = "edge.ledger_applied",
        /// After a restart, these are the records of a place. A crash may have come before the ledger could state the last ones.
        Found { place: String, ids: Vec<u64> } = "custody.found",
    }
}

/// The judge.
#[derive(Clone, Debug, Default)]
pub struct Outbound {
    evident: BTreeMap<u64, (u64, u64)>,
    /// What has arrived, with its event.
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
        let (it, bytes) = (format!("transmission {transmission:x}"), cost[0]);
        let Some(evident) = self.evident.get(&transmission) else {
            return Err(Self::broken("O1", "something has left without evidence", it));
        };
        if *evident != (hash, bytes) {
            let facts = format!("{it}: {bytes} bytes with hash {hash:x} have left, and the evidence says {evident:x?}");
            return Err(Self::broken("O2", "the evidence says something else", facts));
        }
        if let Some(event) = self.arrived.insert(transmission, seen.event) {
            return Err(Self::broken("O4", "something is sent twice", it).seen_in(&[event]));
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

impl Judge for Outbound {
    type Fact = Fact;
    const NAME: &'static str = "outbound";
    const ABOUT: &'static str = "what leaves has its evidence, which stays (O1-O3), and keeps to its budget (O4, O5)";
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
                ids.iter().for_each(|id| _ = self.missing.remove(id));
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
        Some(format!("{} pieces of evidence are not in the ledger, such as record {record:x}", self.missing.len()))
    }
}

#[cfg(test)]
mod tests {
    use super::Outbound;
    use component::judge;
    use component::trial::check;

    #[test]
    fn what_has_left_must_be_evident() {
        let start = "
            sender outbound.budget bytes=100 tokens=10 money=10
            boundary outbound.evident transmission=1 hash=7 bytes=60
            boundary outbound.evident transmission=2 hash=8 bytes=60
            boundary outbound.evident transmission=4 hash=9 bytes=1
            world outbound.arrived transmission=1 hash=7 bytes=60 tokens=5 money=5
            pending 6 pieces of evidence
        ";
        for wrong in [
            "world outbound.arrived transmission=3 hash=7 bytes=1 tokens=1 money=1 <- O1",
            "world outbound.arrived transmission=2 hash=9 bytes=60 tokens=1 money=1 <- O2",
            "world outbound.arrived transmission=1 hash=7 bytes=60 tokens=1 money=1 <- O4",
            "world outbound.arrived transmission=2 hash=8 bytes=60 tokens=1 money=1 <- O4",
            "world outbound.arrived transmission=4 hash=9 bytes=1 tokens=6 money=1 <- O4",
            "world outbound.arrived transmission=4 hash=9 bytes=1 tokens=1 money=6 <- O4",
            "boundary outbound.told transmission=1 end=refused      <- O5",
            "
            primary edge.ledger_applied id=9223372036854775810 lsn=1
            primary edge.ledger_applied id=9223372036854775810 lsn=2      <- O3",
        ] {
            check(judge::<Outbound>(), &format!("{start}{wrong}"));
        }
        check(
            judge::<Outbound>(),
            &format!(
                "{start}
                boundary outbound.told transmission=1 end=answered
                boundary outbound.told transmission=2 end=refused
                primary edge.ledger_applied id=9223372036854775810 lsn=1
                primary edge.ledger_applied id=9223372036854775812 lsn=2
                primary edge.ledger_applied id=9223372036854775816 lsn=3
                pending 3 pieces of evidence
                primary edge.ledger_applied id=9223372036854775811 lsn=4
                primary edge.ledger_applied id=9223372036854775813 lsn=5
                primary edge.ledger_applied id=9223372036854775817 lsn=6
                pending nothing"
            ),
        );
    }
}
