//! The checkout's roles and its test equipment: a payment service, customers, an oracle and three mistakes.

use crate::{Charge, Checkout, Item, Order};
use std::collections::{BTreeMap, BTreeSet};
use stormproof::actor::{Ctx, To, config, defects, facts, roles};
use stormproof::entity::{Entities, Outside};
use stormproof::oracle::{Observed, Oracle, Promises, Violation, oracle};
use stormproof::testing::Registry;
use stormproof::workload::{Client, Driver};

defects! {
    M01 TimeoutIsRefusal = "a payment that succeeds after the timeout is not refunded",
    M02 PaidOrderExpires = "the timeout also cancels an order that was paid",
    M03 StartsAgain = "a second checkout of an order starts its saga again",
}

config! {
    pub struct Config {
        stock: usize = count(10, 1..=1_000_000, "how many there are of each item"),
        planted: Planted = planted(),
    }
}

facts! {
    pub enum Fact {
        Order { order: u64, is_open: bool, is_paid: bool } = "order.state",
        Held { item: String, orders: Vec<u64> } = "item.state",
        Charged { order: u64, payment: u64 } = "payments.charged",
        Refunded { order: u64 } = "payments.refunded",
    }
}

/// The payment service of a scenario accepts four cards out of five.
pub fn charge(Charge(order): Charge, outside: &mut Outside) -> bool {
    let is_paid = outside.chance(0.8);
    if is_paid {
        outside.emit(Fact::Charged { order, payment: outside.key() as u64 });
    }
    is_paid
}

config! {
    /// Orders one of three items. Now and then it presses the button twice.
    pub struct Customer {
        shop: To<Checkout> = at("shop", "order"),
    }
}

impl Client for Customer {
    type Config = Customer;
    type Question = Checkout;

    fn new(config: &Customer) -> Self {
        config.clone()
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Checkout>, Checkout) {
        let item = ["hat", "mug", "pen"][ctx.random_below(3) as usize].to_owned();
        (self.shop, Checkout { key: 7000 + ctx.random_below(200), item })
    }
}

/// Checks that the orders, the stock and the payment service agree in the end.
#[derive(Clone, Debug, Default)]
pub struct Books {
    orders: BTreeMap<u64, Account>,
    holders: BTreeMap<String, Vec<u64>>,
    audited: usize,
}

#[derive(Clone, Debug, Default)]
struct Account {
    is_open: bool,
    is_paid: bool,
    payments: BTreeSet<u64>,
    is_refunded: bool,
    /// The event of its latest fact.
    event: u64,
}

impl Oracle for Books {
    type Fact = Fact;
    const NAME: &'static str = "books";
    const ABOUT: &'static str = "a paid order has one item and one payment, and a cancelled one has neither";
    const INVARIANTS: &'static [&'static str] = &["B1", "B2", "B3", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let order = match fact {
            Fact::Order { order, .. } | Fact::Charged { order, .. } | Fact::Refunded { order } => order,
            Fact::Held { item, orders } => return Ok(_ = self.holders.insert(item, orders)),
        };
        let account = self.orders.entry(order).or_default();
        match fact {
            Fact::Order { is_open, is_paid, .. } => (account.is_open, account.is_paid) = (is_open, is_paid),
            Fact::Charged { payment, .. } => _ = account.payments.insert(payment),
            _ => account.is_refunded = true,
        }
        account.event = seen.event;
        if account.payments.len() > 1 {
            return Err(
                Self::broken("B1", "an order was charged twice", format!("order {order}")).about("order", order)
            );
        }
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        self.orders.iter().find(|(_, account)| account.is_open).map(|(order, _)| format!("order {order} is open"))
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        self.audited = self.orders.len();
        for (&order, account) in &self.orders {
            let items = self.holders.values().flatten().filter(|holder| **holder == order).count();
            let (invariant, shape) = match (account.is_paid, !account.payments.is_empty() && !account.is_refunded) {
                (true, false) => ("B2", "a paid order has no payment"),
                (false, true) => ("B2", "the payment of a cancelled order was kept"),
                (is_paid, _) if items != usize::from(is_paid) => ("B3", "an order holds the wrong number of items"),
                _ => continue,
            };
            let violation = Self::broken(invariant, shape, format!("order {order}"));
            return Err(violation.about("order", order).seen_in(&[account.event]));
        }
        Ok(())
    }

    fn promises(&self) -> Option<Promises> {
        Some(Promises::new(self.orders.len(), "ordered", self.audited, "audited"))
    }
}

roles! {
    system "shop": "takes orders, and keeps the stock" { "order" => Entities<Order>, "item" => Entities<Item> }
    client "customer": "checks out" { "main" => Driver<Customer> }
}

/// Everything that scenario files can name.
pub fn registry() -> Registry {
    Registry::of(roles(), [oracle::<Books>()])
        .with_defect(Defect::TimeoutIsRefusal, Books::NAME, "scenarios/late_payment.toml")
        .with_defect(Defect::PaidOrderExpires, Books::NAME, "scenarios/paid_order_expires.toml")
        .with_defect(Defect::StartsAgain, Books::NAME, "scenarios/second_checkout.toml")
}
