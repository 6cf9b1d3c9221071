//! Test support for oracles. An oracle that never rejects proves nothing, so its tests show what it must reject.
//!
//! - [`check`] runs a history that is written as text: one fact per line, with the expected violation.
//! - [`check_generated`] runs long generated histories: valid ones, and the same ones with one rule broken.
//!
//! ```
//! use component::{Oracle, facts, oracle, oracle::Violation, trial::check};
//! use contract::Observed;
//!
//! component::facts! {
//!     pub enum Fact {
//!         /// A guest has this room from now on.
//!         Let { room: u64 } = "hotel.let",
//!         /// The room is free again.
//!         Left { room: u64 } = "hotel.left",
//!     }
//! }
//!
//! #[derive(Clone, Default)]
//! struct Rooms(std::collections::BTreeSet<u64>);
//!
//! impl Oracle for Rooms {
//!     type Fact = Fact;
//!     const NAME: &'static str = "rooms";
//!     const ABOUT: &'static str = "a room has one guest";
//!     const INVARIANTS: &'static [&'static str] = &["H1", Violation::MARKS];
//!
//!     fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
//!         match fact {
//!             Fact::Let { room } if !self.0.insert(room) => {
//!                 Err(Self::broken("H1", "room let twice", format!("room {room} has a guest")))
//!             }
//!             Fact::Left { room } => Ok(drop(self.0.remove(&room))),
//!             Fact::Let { .. } => Ok(()),
//!         }
//!     }
//! }
//!
//! check(
//!     oracle::<Rooms>(),
//!     "
//!     porter hotel.let room=7
//!     porter hotel.left room=7
//!     porter hotel.let room=7
//!     cook hotel.let room=7     <- H1",
//! );
//! ```

mod generated;
mod story;

pub use generated::{
    Mutation, Random, Step, Teller, check_generated, damage, each_case, find, same, set, told, verdict,
};
pub use story::{check, observed};
