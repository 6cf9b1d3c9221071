//! An actor that accepts each order once, and keeps it in an outbox until it has been shipped.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use stormproof_node::actor::{Ctx, Halt, Request, Service, facts, hears, request, roles};
use stormproof_node::storage::Log;

/// Orders an item. The id of the request is that of the order.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Place {
    pub item: u64,
}
request!(Place => () = "orders.place/1");

/// Removes a shipped order from the outbox, and asks for another.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Next {
    pub shipped: Option<u64>,
}
request!(Next => Option<Order> = "orders.next/1");

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Order {
    pub id: u64,
    pub item: u64,
}

hears! {
    pub enum Heard {
        Place(Request<Place>),
        Next(Request<Next>),
    }
}

facts! {
    pub enum Fact {
        /// The order is durable, so the oracle `delivery` demands that its item arrives.
        Accepted { message: u64 } = "delivery.acked",
    }
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
enum Entry {
    Placed(Order),
    Shipped { id: u64 },
}

#[derive(Clone, Debug)]
pub struct Orders {
    log: Log<Entry>,
    known: BTreeSet<u64>,
    outbox: BTreeMap<u64, Order>,
}

impl Service for Orders {
    type Config = ();
    type Heard = Heard;
    type Timer = ();

    fn boot(_: &Arc<()>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut entries = Vec::new();
        let log = Log::open("orders.log", ctx, |entry| entries.push(entry))?;
        let mut orders = Orders { log, known: BTreeSet::new(), outbox: BTreeMap::new() };
        for entry in entries {
            orders.apply(entry);
        }
        Ok(orders)
    }

    fn hear(&mut self, message: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match message {
            Heard::Place(request) => {
                let order = Order { id: request.call.id, item: request.body().item };
                if !self.known.contains(&order.id) {
                    self.record(Entry::Placed(order), ctx)?;
                }
                ctx.emit(Fact::Accepted { message: order.item });
                request.call.reply((), ctx);
            }
            Heard::Next(request) => {
                if let Some(id) = request.body().shipped.filter(|id| self.outbox.contains_key(id)) {
                    self.record(Entry::Shipped { id }, ctx)?;
                }
                request.call.reply(self.outbox.values().next().copied(), ctx);
            }
        }
        Ok(())
    }
}

impl Orders {
    fn record(&mut self, entry: Entry, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.log.append(&entry, ctx)?;
        self.apply(entry);
        Ok(())
    }

    fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Placed(order) => {
                self.known.insert(order.id);
                self.outbox.insert(order.id, order);
            }
            Entry::Shipped { id } => _ = self.outbox.remove(&id),
        }
    }
}

roles! {
    system "orders": "accepts orders" { "main" => Orders }
}
