//! The examples of book/src/reference/testing.md.

mod example_1 {
fn main() {
mod hotel {
use std::collections::{BTreeMap, BTreeSet};
use stormproof::actor::facts;
use stormproof::oracle::{Observed, Oracle, Violation};

facts! {
    /// Facts that guests and porters emit.
    pub enum Fact {
        /// A guest has asked for a room.
        Asked { guest: u64 } = "hotel.asked",
        /// The guest has this room from now on.
        Let { room: u64, guest: u64 } = "hotel.let",
        /// The room is free again.
        Left { room: u64 } = "hotel.left",
    }
}

/// Knows who is in which room, and who waits for one.
#[derive(Clone, Debug, Default)]
pub struct Rooms {
    taken: BTreeMap<u64, Booking>,
    waiting: BTreeSet<u64>,
}

#[derive(Clone, Debug)]
struct Booking {
    guest: u64,
    event: u64,
}

impl Oracle for Rooms {
    type Fact = Fact;
    const NAME: &'static str = "rooms";
    const ABOUT: &'static str = "a room has one guest, and every guest gets a room";
    const INVARIANTS: &'static [&'static str] = &["H1", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Asked { guest } => {
                self.waiting.insert(guest);
            }
            Fact::Left { room } => {
                self.taken.remove(&room);
            }
            Fact::Let { room, guest } => {
                self.waiting.remove(&guest);
                let before = self.taken.insert(room, Booking { guest, event: seen.event });
                // A porter who has restarted may report the same booking again.
                if let Some(before) = before && before.guest != guest {
                    let details = format!("guest {guest} got room {room}, which guest {} has", before.guest);
                    return Err(Self::broken("H1", "a room was let twice", details).seen_in(&[before.event]));
                }
            }
        }
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        self.waiting.first().map(|guest| format!("guest {guest} has no room"))
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Let { .. })
    }
}
}
use hotel::Rooms;
use stormproof::oracle::{check, oracle};

check(
    oracle::<Rooms>(),
    "
    guest hotel.asked guest=1
    pending has no room
    porter hotel.let room=7 guest=1
    pending nothing
    porter#2 hotel.let room=7 guest=1
    porter#2 hotel.left room=7
    porter#2 hotel.let room=7 guest=2
    cook hotel.let room=7 guest=3     <- H1",
);
}
}

mod example_2 {
fn main() {
use stormproof::oracle::Promises;

let (confirmed, shipped) = (240, 238);
let promises = Promises::new(confirmed, "confirmed", shipped, "shipped")
    .expecting_all()
    .with_advice("let the warehouse report each parcel");
}
}
