//! The bank's test equipment: a workload and an oracle.

use crate::{Fact, Transfer};
use std::collections::{BTreeMap, BTreeSet};
use stormproof::actor::{Ctx, ProcessId, To, config};
use stormproof::oracle::{Observed, Oracle, Promises, Violation};
use stormproof::workload::{Client, Driver};

config! {
    /// Configuration of a teller.
    pub struct TellerConfig {
        accounts: Vec<To<Transfer>> = at("account", "main"),
        most: u64 = count(400, 1..=1_000_000, "the largest amount of a transfer"),
    }
}

/// Requests transfers between random accounts.
#[derive(Clone, Debug)]
pub struct Teller {
    config: TellerConfig,
}

impl Client for Teller {
    type Config = TellerConfig;
    type Question = Transfer;

    fn new(config: &TellerConfig) -> Self {
        Teller { config: config.clone() }
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Transfer>, Transfer) {
        let count = self.config.accounts.len() as u64;
        let from = ctx.random_below(count);
        // The offset picks one of the other accounts.
        let offset = 1 + ctx.random_below((count - 1).max(1));
        let to = (from + offset) % count;
        let amount = 1 + ctx.random_below(self.config.most);
        (self.config.accounts[from as usize], Transfer { to: to as usize, amount })
    }
}

/// Checks that money is conserved, and that each booking is made once and kept.
#[derive(Clone, Debug, Default)]
pub struct Money {
    accounts: BTreeMap<ProcessId, Statement>,
    /// The sum of all opening balances.
    total: u64,
    /// The number of bookings that the final sum has covered.
    audited: usize,
}

/// The state of one account, according to its facts.
#[derive(Clone, Debug, Default)]
struct Statement {
    balance: u64,
    booked: BTreeSet<u64>,
}

impl Money {
    fn bookings(&self) -> usize {
        self.accounts.values().map(|account| account.booked.len()).sum()
    }
}

impl Oracle for Money {
    type Fact = Fact;
    const NAME: &'static str = "money";
    const ABOUT: &'static str = "money neither appears nor vanishes, and no transfer is booked twice or forgotten";
    const INVARIANTS: &'static [&'static str] = &["M1", "M2", "M3", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Opened { balance, ids } => {
                let booked = BTreeSet::from_iter(ids);
                if let Some(before) = self.accounts.get(&seen.process) {
                    if let Some(id) = before.booked.difference(&booked).next() {
                        return Err(Self::broken("M1", "a start forgot a booking", format!("transfer {id} is gone")));
                    }
                } else {
                    self.total += balance;
                }
                self.accounts.insert(seen.process, Statement { balance, booked });
            }
            Fact::Booked { id, balance } => {
                let account = self.accounts.entry(seen.process).or_default();
                account.balance = balance;
                if !account.booked.insert(id) {
                    let details = format!("transfer {id}, for the second time at {}", seen.at);
                    return Err(Self::broken("M2", "a transfer was booked twice", details));
                }
            }
        }
        Ok(())
    }

    // Money is in transit while a transfer is pending, so the sum is checked only at the end.
    fn at_rest(&mut self) -> Result<(), Violation> {
        self.audited = self.bookings();
        let sum: u64 = self.accounts.values().map(|account| account.balance).sum();
        if sum == self.total {
            return Ok(());
        }
        Err(Self::broken("M3", "money appeared or vanished", format!("{sum} are left of {}", self.total)))
    }

    fn promises(&self) -> Option<Promises> {
        let promises = Promises::new(self.bookings(), "booked", self.audited, "audited");
        Some(promises.with_advice("let the tellers ask for amounts that the accounts can pay"))
    }
}
