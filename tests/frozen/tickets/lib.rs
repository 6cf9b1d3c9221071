//! A box office that keeps its state in a replicated log: a seat is sold once, whatever happens to its machine.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use stormproof_node::actor::{Call, Ctx, Halt, Reply, Request, Service, To};
use stormproof_node::actor::{config, defects, facts, hears, request, roles};
use stormproof_node::oracle::{Observed, Oracle, Promises, Violation};
use stormproof_node::workload::{Client, Driver};
use stormproof_systems::rls::client::{self, Event};
use stormproof_systems::rls::message::Request as LogRequest;

/// A guest wants a seat. The reply says whether the guest got it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Buy {
    /// The number of the seat.
    pub seat: u64,
}
request!(Buy => bool = "tickets.buy/1");

hears! {
    /// Messages that the office handles.
    pub enum Heard {
        /// A guest wants a seat.
        Buy(Request<Buy>),
        /// The replicated log has replied to its client.
        Log(Reply<LogRequest>),
    }
}

facts! {
    /// Facts that the office emits for the oracle.
    pub enum Fact {
        /// A guest was told that the seat is sold to this buyer.
        Told { seat: u64, buyer: u64 } = "tickets.told",
    }
}

defects! { X02 EarlyAnswer = "a guest is answered before the sale is in the log" }

config! {
    /// Configuration of the office.
    pub struct Config {
        log: Arc<client::Config> = part(),
        planted: Planted = planted(),
    }
}

/// A record of the log: a buyer's claim to a seat.
#[derive(Clone, Copy)]
struct Claim {
    seat: u64,
    buyer: u64,
}

impl Claim {
    fn encode(self) -> Vec<u8> {
        [self.seat.to_le_bytes(), self.buyer.to_le_bytes()].concat()
    }

    fn decode(record: &[u8]) -> Result<Claim, Halt> {
        let ([seat, buyer], []) = record.as_chunks() else {
            return Err(Halt::new("the log has a record that is not a claim to a seat"));
        };
        Ok(Claim { seat: u64::from_le_bytes(*seat), buyer: u64::from_le_bytes(*buyer) })
    }
}

/// The box office. Its state follows from the records of its log.
#[derive(Clone, Debug)]
pub struct Office {
    config: Arc<Config>,
    log: client::Client,
    /// The buyer of each sold seat. A buyer is the id of a request, so a retry gets the same reply.
    sold: BTreeMap<u64, u64>,
    /// Guests whose requests are on their way to the log, by buyer.
    waiting: BTreeMap<u64, Call<Buy>>,
}

impl Service for Office {
    type Config = Config;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        // The client delivers all records from LSN 1 on, which rebuilds `sold`.
        let log = client::Client::open(Arc::clone(&config.log), 1, ctx);
        Ok(Office { config: Arc::clone(config), log, sold: BTreeMap::new(), waiting: BTreeMap::new() })
    }

    fn hear(&mut self, message: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match message {
            Heard::Buy(request) => self.buy(request.call, request.body().seat, ctx),
            Heard::Log(reply) => {
                for event in self.log.hear(reply, ctx) {
                    match event {
                        Event::Record { payload, .. } => self.apply(Claim::decode(&payload)?, ctx),
                        Event::Ready => {}
                        ended => return Err(Halt::new(format!("start again from the log: {ended:?}"))),
                    }
                }
            }
        }
        Ok(())
    }
}

impl Office {
    fn buy(&mut self, call: Call<Buy>, seat: u64, ctx: &mut Ctx<'_, Self>) {
        if self.sold.contains_key(&seat) || self.config.planted.has(Defect::EarlyAnswer) {
            self.reply(call, seat, ctx);
            return;
        }
        // The reply waits until the claim comes back from the log. Until then it can be lost, or lose to another one.
        let is_retry = self.waiting.insert(call.id, call).is_some();
        if !is_retry {
            self.log.append(Claim { seat, buyer: call.id }.encode(), ctx);
        }
    }

    /// The first claim to a seat in the log wins.
    fn apply(&mut self, claim: Claim, ctx: &mut Ctx<'_, Self>) {
        self.sold.entry(claim.seat).or_insert(claim.buyer);
        if let Some(call) = self.waiting.remove(&claim.buyer) {
            self.reply(call, claim.seat, ctx);
        }
    }

    fn reply(&mut self, call: Call<Buy>, seat: u64, ctx: &mut Ctx<'_, Self>) {
        let buyer = *self.sold.entry(seat).or_insert(call.id);
        ctx.emit(Fact::Told { seat, buyer });
        call.reply(buyer == call.id, ctx);
    }
}

config! {
    /// Configuration of a guest.
    pub struct GuestConfig {
        office: To<Buy> = at("office", "main"),
        seats: u64 = count(50, 1..=1_000_000, "seats that guests want"),
    }
}

/// Requests random seats.
#[derive(Clone, Debug)]
pub struct Guest {
    config: GuestConfig,
}

impl Client for Guest {
    type Config = GuestConfig;
    type Question = Buy;

    fn new(config: &GuestConfig) -> Self {
        Guest { config: config.clone() }
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Buy>, Buy) {
        (self.config.office, Buy { seat: ctx.random_below(self.config.seats) })
    }
}

/// Checks that each seat has one buyer, for ever.
#[derive(Clone, Debug, Default)]
pub struct Seats {
    /// The first buyer of each seat.
    buyers: BTreeMap<u64, u64>,
    /// The seats whose buyer was named more than once.
    contested: BTreeSet<u64>,
}

impl Oracle for Seats {
    type Fact = Fact;
    const NAME: &'static str = "seats";
    const ABOUT: &'static str = "each seat is sold to one guest";
    const INVARIANTS: &'static [&'static str] = &["T1", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        let Fact::Told { seat, buyer } = fact;
        if self.buyers.contains_key(&seat) {
            self.contested.insert(seat);
        }
        let first = *self.buyers.entry(seat).or_insert(buyer);
        if first == buyer {
            return Ok(());
        }
        Err(Self::broken("T1", "a seat was sold twice", format!("seat {seat} went to {first} and to {buyer}")))
    }

    fn promises(&self) -> Option<Promises> {
        let promises = Promises::new(self.buyers.len(), "sold", self.contested.len(), "asked for again");
        Some(promises.with_advice("use fewer seats or more requests"))
    }
}

roles! {
    system "office": "a box office that keeps its sales in a replicated log" only 1 node, { "main" => Office }
    client "guest": "guests who want seats" { "main" => Driver<Guest> }
}
