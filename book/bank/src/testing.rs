//! The bank's test equipment: a workload and an oracle.

use crate::{Fact, Transfer};
use std::collections::{BTreeMap, BTreeSet};
use stormproof::prelude::*;

config! {
    /// Configuration of a teller.
    pub struct TellerConfig {
        accounts: Vec<To<Transfer>> = at("account", "main"),
        most: u64 = count(400, 1..=1_000_000, "most money of one transfer"),
    }
}

/// Asks for transfers between random accounts.
#[derive(Clone, Debug)]
pub struct Teller(TellerConfig);

impl Client for Teller {
    type Config = TellerConfig;
    type Question = Transfer;

    fn new(config: &TellerConfig) -> Self {
        Teller(config.clone())
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Transfer>, Transfer) {
        let count = self.0.accounts.len() as u64;
        let from = ctx.random_below(count);
        let to = (from + 1 + ctx.random_below((count - 1).max(1))) % count;
        let amount = 1 + ctx.random_below(self.0.most);
        (self.0.accounts[from as usize], Transfer { to: to as usize, amount })
    }
}

/// Checks that money is conserved, and that each booking is made once and kept.
#[derive(Clone, Debug, Default)]
pub struct Money {
    /// The balance of each account, and the transfers that it has booked.
    accounts: BTreeMap<ProcessId, (u64, BTreeSet<u64>)>,
    /// The sum of all opening balances.
    total: u64,
}

impl Judge for Money {
    type Fact = Fact;
    const NAME: &'static str = "money";
    const ABOUT: &'static str = "money neither appears nor vanishes, and no transfer is booked twice or forgotten";
    const INVARIANTS: &'static [&'static str] = &["M1", "M2", "M3", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Opened { balance, ids } => {
                let ids: BTreeSet<u64> = ids.into_iter().collect();
                match self.accounts.insert(seen.process, (balance, ids.clone())) {
                    None => self.total += balance,
                    Some((_, before)) => {
                        if let Some(id) = before.difference(&ids).next() {
                            return Err(Self::broken(
                                "M1",
                                "a start forgot a booking",
                                format!("transfer {id} is gone"),
                            ));
                        }
                    }
                }
            }
            Fact::Booked { id, balance } => {
                let account = self.accounts.entry(seen.process).or_default();
                account.0 = balance;
                if !account.1.insert(id) {
                    let facts = format!("transfer {id}, for the second time at {}", seen.at);
                    return Err(Self::broken("M2", "a transfer was booked twice", facts));
                }
            }
        }
        Ok(())
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        let sum: u64 = self.accounts.values().map(|(balance, _)| balance).sum();
        if sum == self.total {
            return Ok(());
        }
        Err(Self::broken("M3", "money appeared or vanished", format!("{sum} are left of {}", self.total)))
    }
}
