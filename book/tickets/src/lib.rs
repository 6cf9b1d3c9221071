//! A box office that keeps its state in a replicated log: a seat is sold once, whatever happens to its machine.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use stormproof_node::prelude::*;
use stormproof_systems::rls::client::{self, Event};
use stormproof_systems::rls::message::Request;

/// A guest wants a seat. The answer says whether it is the guest's.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Buy {
    /// The number of the seat.
    pub seat: u64,
}
question!(Buy => bool = "tickets.buy/1");

hears! {
    /// Messages that the office handles.
    pub enum Heard {
        /// From guests.
        Buy(Ask<Buy>),
        /// From the log.
        Log(Answer<Request>),
    }
}

facts! {
    /// Facts that the office reports.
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

/// The box office. Its state follows from the records of its log.
#[derive(Clone, Debug)]
pub struct Office {
    config: Arc<Config>,
    log: client::Client,
    /// Who has bought each seat, by the id of the request.
    sold: BTreeMap<u64, u64>,
    /// Guests whose requests are on their way to the log.
    waiting: BTreeMap<u64, Call<Buy>>,
}

impl Service for Office {
    type Config = Config;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let log = client::Client::open(Arc::clone(&config.log), 1, ctx);
        Ok(Office { config: Arc::clone(config), log, sold: BTreeMap::new(), waiting: BTreeMap::new() })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Buy(Ask { call, question: Buy { seat } }) => {
                if self.sold.contains_key(&seat) || self.config.planted.has(Defect::EarlyAnswer) {
                    self.answer(call, seat, ctx);
                } else if self.waiting.insert(call.id, call).is_none() {
                    self.log.append([seat.to_le_bytes(), call.id.to_le_bytes()].concat(), ctx);
                }
            }
            Heard::Log(answer) => {
                for event in self.log.hear(answer, ctx) {
                    match event {
                        Event::Record { payload, .. } => self.apply(&payload, ctx),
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
    /// The first request for a seat in the log gets it.
    fn apply(&mut self, record: &[u8], ctx: &mut Ctx<'_, Self>) {
        let ([seat, buyer], []) = record.as_chunks() else { unreachable!("the office appends pairs of numbers") };
        let [seat, buyer] = [*seat, *buyer].map(u64::from_le_bytes);
        self.sold.entry(seat).or_insert(buyer);
        if let Some(call) = self.waiting.remove(&buyer) {
            self.answer(call, seat, ctx);
        }
    }

    fn answer(&mut self, call: Call<Buy>, seat: u64, ctx: &mut Ctx<'_, Self>) {
        let buyer = *self.sold.entry(seat).or_insert(call.id);
        ctx.state(Fact::Told { seat, buyer });
        call.answer(buyer == call.id, ctx);
    }
}

config! {
    /// Configuration of a guest.
    pub struct GuestConfig {
        office: To<Buy> = at("office", "main"),
        seats: u64 = count(50, 1..=1_000_000, "seats that guests want"),
    }
}

/// Wants random seats.
#[derive(Clone, Debug)]
pub struct Guest(GuestConfig);

impl Client for Guest {
    type Config = GuestConfig;
    type Question = Buy;

    fn new(config: &GuestConfig) -> Self {
        Guest(config.clone())
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Buy>, Buy) {
        (self.0.office, Buy { seat: ctx.random_below(self.0.seats) })
    }
}

/// Checks that each seat has one buyer, for ever.
#[derive(Clone, Debug, Default)]
pub struct Seats(BTreeMap<u64, u64>);

impl Judge for Seats {
    type Fact = Fact;
    const NAME: &'static str = "seats";
    const ABOUT: &'static str = "each seat is sold to one guest";
    const INVARIANTS: &'static [&'static str] = &["T1", Violation::MARKS];

    fn see(&mut self, Fact::Told { seat, buyer }: Fact, _: &Observed) -> Result<(), Violation> {
        let first = *self.0.entry(seat).or_insert(buyer);
        if first == buyer {
            return Ok(());
        }
        Err(Self::broken("T1", "a seat was sold twice", format!("seat {seat} is {first}'s, and {buyer}'s too")))
    }
}

roles! {
    system "office": "a box office that keeps its sales in a replicated log" only 1 node, { "main" => Office }
    client "guest": "guests who want seats" { "main" => Driver<Guest> }
}
