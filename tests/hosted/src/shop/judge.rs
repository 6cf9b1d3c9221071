//! A deposit is booked once, and stays.

use std::collections::BTreeSet;
use stormproof::actor::facts;
use stormproof::oracle::{Observed, Oracle, Violation};

facts! {
    pub enum Fact {
        Opened { keys: Vec<u64> } = "shop.opened",
        Booked { key: u64 } = "shop.booked",
        Paid { key: u64 } = "shop.paid",
    }
}

#[derive(Clone, Default)]
pub struct Once {
    booked: BTreeSet<u64>,
}

impl Oracle for Once {
    type Fact = Fact;
    const NAME: &'static str = "once";
    const ABOUT: &'static str = "a deposit is booked once, and stays";
    const INVARIANTS: &'static [&'static str] = &["O1", "O2", "O3", "O4", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Booked { key } if !self.booked.insert(key) => {
                Err(Self::broken("O1", "a deposit was booked twice", format!("key {key}")))
            }
            Fact::Opened { keys } => {
                let before = std::mem::replace(&mut self.booked, keys.iter().copied().collect());
                match before.difference(&self.booked).next() {
                    Some(key) => Err(Self::broken("O2", "a start forgot a deposit", format!("key {key}"))),
                    None if keys.len() > self.booked.len() => {
                        Err(Self::broken("O3", "the ledger has a deposit twice", format!("keys {keys:?}")))
                    }
                    None => Ok(()),
                }
            }
            Fact::Paid { key } if !self.booked.contains(&key) => {
                Err(Self::broken("O4", "a deposit was confirmed but not booked", format!("key {key}")))
            }
            Fact::Booked { .. } | Fact::Paid { .. } => Ok(()),
        }
    }
}

#[test]
fn bad_histories_are_rejected() {
    let check = |story| stormproof::oracle::check(stormproof::oracle::oracle::<Once>(), story);
    check(
        "shop shop.booked key=1
         shop shop.booked key=1 <- O1",
    );
    check(
        "shop shop.booked key=1
         shop#2 shop.opened keys=[2] <- O2",
    );
    check("shop shop.opened keys=[1 1] <- O3");
    check(
        "shop shop.booked key=1
         payer shop.paid key=1
         payer shop.paid key=2 <- O4",
    );
}
