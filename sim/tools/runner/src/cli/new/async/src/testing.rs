//! The shop's oracle.
//!
//! - **O1** No order is booked twice.
//! - **O2** Every confirmed order is in the ledger.

use std::collections::BTreeSet;
use stormproof::actor::facts;
use stormproof::oracle::{Observed, Oracle, Promises, Violation};

facts! {
    /// The `tracing` events of the shop and its client, by their field `fact`.
    pub enum Fact {
        /// The shop has started, and found these orders in its ledger.
        Opened { orders: Vec<u64> } = "shop.opened",
        /// The shop has added an order to its ledger.
        Booked { order: u64 } = "shop.booked",
        /// A client has received a confirmation.
        Confirmed { order: u64 } = "shop.confirmed",
    }
}

/// Checks that the shop neither loses nor repeats an order.
#[derive(Clone, Debug, Default)]
pub struct Orders {
    ledger: BTreeSet<u64>,
    confirmed: BTreeSet<u64>,
}

impl Oracle for Orders {
    type Fact = Fact;
    const NAME: &'static str = "orders";
    const ABOUT: &'static str = "each order is booked once, and no confirmed order is lost";
    const INVARIANTS: &'static [&'static str] = &["O1", "O2", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Opened { orders } => {
                // A crash may lose an order that was booked but not confirmed.
                self.ledger.clear();
                for order in orders {
                    self.book(order)?;
                }
            }
            Fact::Booked { order } => self.book(order)?,
            Fact::Confirmed { order } => {
                self.confirmed.insert(order);
            }
        }
        if let Some(order) = self.confirmed.difference(&self.ledger).next() {
            let details = format!("order {order} was confirmed, and is not in the ledger");
            return Err(Self::broken("O2", "a confirmed order was lost", details));
        }
        Ok(())
    }

    fn promises(&self) -> Option<Promises> {
        let found = self.confirmed.intersection(&self.ledger).count();
        let promises = Promises::new(self.confirmed.len(), "confirmed", found, "found in the ledger");
        Some(promises.with_advice("let the client report `shop.confirmed`"))
    }
}

impl Orders {
    fn book(&mut self, order: u64) -> Result<(), Violation> {
        if !self.ledger.insert(order) {
            return Err(Self::broken("O1", "an order was booked twice", format!("the ledger has order {order} twice")));
        }
        Ok(())
    }
}
