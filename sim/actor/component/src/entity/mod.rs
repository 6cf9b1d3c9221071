//! Entities: one durable actor for each key. The framework stores its events, and runs each request and call once.
//!
//! ```
//! use component::entity::{This, entity};
//!
//! #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
//! pub struct Counter(u64);
//!
//! #[entity("counter", key = String)]
//! impl Counter {
//!     fn apply(&mut self, amount: u64) {
//!         self.0 += amount;
//!     }
//!
//!     pub fn add(this: &mut This<Self>, amount: u64) -> u64 {
//!         this.persist(amount);
//!         this.0
//!     }
//! }
//!
//! let request = Add { key: "visits".to_owned(), amount: 1 };
//! ```
//!
//! [`Entities`] is the service that runs all entities of one type on a node. A handler changes memory at once, and adds
//! entries to a batch. Whatever it sends waits until one sync has made that batch durable.
//!
//! | to | read |
//! |---|---|
//! | write a handler | `this` |
//! | see what the attribute declares | `parts` |
//! | follow a request to its reply | `entities`, `requests` |
//! | see why a call takes effect once, and in order | `calls` |
//! | see how effects and reminders get done | `effects`, `reminders` |
//! | read the stored format | `books`, `journal`, `recovery` |
//!
//! | id | invariant |
//! |---|---|
//! | N1 | no reply, call, effect or fact leaves before all that its entity has done is durable |
//! | N2 | a request that is remembered, or a call, runs its handler once; each repetition gets the first reply |
//! | N3 | the calls of one process to another run in order, and so do the handlers of their replies |
//! | N4 | a key has one node: a journal is only used with the number of nodes that it began with |

mod books;
mod calls;
mod effects;
mod entities;
mod hosting;
mod journal;
mod parts;
mod receipts;
mod recovery;
mod reminders;
mod requests;
mod this;

pub use effects::{Effect, Outside};
#[doc(hidden)]
pub use effects::{Perform, Performed};
pub use entities::Entities;
pub use macros::entity;
pub use parts::Entity;
#[doc(hidden)]
pub use recovery::fuzz_journal;
pub use this::This;

// The table of handlers names the messages of each module, and each module looks its handlers up in it.
use parts::{Addressed, Applies, Arrives, EVENT, Hears, Inlet, Kind, Part, Reminder};

/// What the attribute of the same name refers to, so that importing that is enough.
#[doc(hidden)]
#[allow(clippy::module_inception, reason = "it must have the name of the attribute")]
pub mod entity {
    pub use super::parts::{Addressed, Applies, Entity, Former, Hears, Key, Outgoing, Part, Reminder};
    pub use super::this::This;
    pub use crate::{Facts, Question};
    pub use contract::Fact;
}

crate::defects! {
    P214 RepliesEarly = "an entity replies before its journal is synced",
    P215 SnapshotLacksReplies = "a snapshot of entities leaves out the replies to requests",
    P216 SnapshotLacksCalls = "a snapshot of entities leaves out which calls they have taken",
}
