//! A checkout: an order holds its item, charges the customer, and undoes both if that fails or takes too long.

#![allow(missing_docs, reason = "the book explains each part")]

pub mod testing;

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use stormproof::actor::{Duration, limit};
use stormproof::entity::{This, effect, entity};
use testing::{Config, Defect, Fact};

const PATIENCE: Duration = Duration::from_mins(15);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Charge(pub u64);
effect!(Charge => bool = "payments.charge/1", testing::charge);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Refund(pub u64);
effect!(Refund => () = "payments.refund/1", |Refund(order), outside| outside.emit(Fact::Refunded { order }));

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Item {
    holders: BTreeSet<u64>,
}

#[entity("item", key = String, config = Config)]
impl Item {
    fn apply(&mut self, (order, holds): (u64, bool)) {
        _ = if holds { self.holders.insert(order) } else { self.holders.remove(&order) };
    }

    pub fn hold(this: &mut This<Self>, order: u64) -> bool {
        if this.holders.len() < this.config().stock {
            this.persist((order, true));
        }
        this.holders.contains(&order)
    }

    pub fn release(this: &mut This<Self>, order: u64) {
        this.persist((order, false));
    }

    fn report(&self, item: &str) -> Fact {
        Fact::Held { item: item.to_owned(), orders: self.holders.iter().copied().collect() }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub enum Order {
    #[default]
    Unknown,
    Open(String),
    Paid(String),
    Cancelled,
}

#[entity("order", key = u64, config = Config)]
impl Order {
    fn apply(&mut self, next: Order) {
        *self = next;
    }

    pub fn checkout(this: &mut This<Self>, item: String) {
        if **this == Order::Unknown || this.config().planted.has(Defect::StartsAgain) {
            this.persist(Order::Open(item.clone()));
            this.call(Hold { key: item, order: *this.key() });
            let patience = limit!(this, PATIENCE, Duration::from_millis(10));
            this.remind(patience, GiveUp {});
        }
    }

    pub fn status(&self) -> Order {
        self.clone()
    }

    #[reply]
    fn held(this: &mut This<Self>, _: Hold, is_held: bool) {
        match **this {
            Order::Open(_) if is_held => this.effect(Charge(*this.key())),
            _ => Order::give_up(this),
        }
    }

    #[reply]
    fn charged(this: &mut This<Self>, Charge(order): Charge, is_paid: bool) {
        match this.status() {
            Order::Open(item) if is_paid => this.persist(Order::Paid(item)),
            // The order has timed out, but that did not stop the payment.
            _ if is_paid && !this.config().planted.has(Defect::TimeoutIsRefusal) => this.effect(Refund(order)),
            _ => Order::give_up(this),
        }
    }

    #[reminder]
    fn give_up(this: &mut This<Self>) {
        let item = match this.status() {
            Order::Open(item) => item,
            Order::Paid(item) if this.config().planted.has(Defect::PaidOrderExpires) => item,
            _ => return,
        };
        this.persist(Order::Cancelled);
        this.call(Release { key: item, order: *this.key() });
    }

    #[reply]
    fn released(_: &mut This<Self>, _: Release, (): ()) {}

    #[reply]
    fn refunded(_: &mut This<Self>, _: Refund, (): ()) {}

    fn report(&self, order: &u64) -> Fact {
        Fact::Order { order: *order, is_open: matches!(self, Order::Open(_)), is_paid: matches!(self, Order::Paid(_)) }
    }
}
