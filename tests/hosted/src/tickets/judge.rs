//! What the clients are told: one seat for each guest, and one guest for each seat.

use std::collections::BTreeMap;
use stormproof::actor::facts;
use stormproof::oracle::{Observed, Oracle, Violation};

facts! {
    pub enum Fact {
        Seated { guest: u64, seat: u64 } = "tickets.seated",
    }
}

#[derive(Clone, Default)]
pub struct Seats {
    guest_by_seat: BTreeMap<u64, u64>,
    seat_by_guest: BTreeMap<u64, u64>,
}

impl Oracle for Seats {
    type Fact = Fact;
    const NAME: &'static str = "seats";
    const ABOUT: &'static str = "a seat has one guest, and a guest keeps one seat";
    const INVARIANTS: &'static [&'static str] = &["S1", "S2", Violation::MARKS];

    fn see(&mut self, Fact::Seated { guest, seat }: Fact, _: &Observed) -> Result<(), Violation> {
        let other = *self.guest_by_seat.entry(seat).or_insert(guest);
        if other != guest {
            let facts = format!("guests {other} and {guest} have seat {seat}");
            return Err(Self::broken("S1", "a seat was given to two guests", facts));
        }
        let other = *self.seat_by_guest.entry(guest).or_insert(seat);
        if other != seat {
            let facts = format!("guest {guest} has seats {other} and {seat}");
            return Err(Self::broken("S2", "a guest was given two seats", facts));
        }
        Ok(())
    }
}

#[test]
fn bad_histories_are_rejected() {
    let check = |story| stormproof::oracle::check(stormproof::oracle::oracle::<Seats>(), story);
    check(
        "buyer tickets.seated guest=1 seat=0
         buyer tickets.seated guest=1 seat=0
         buyer tickets.seated guest=2 seat=0 <- S1",
    );
    check(
        "buyer tickets.seated guest=1 seat=0
         buyer tickets.seated guest=1 seat=1 <- S2",
    );
}
