//! The outbound boundary: nothing leaves without evidence of what, where to, why and at what cost.
//!
//! ```text
//!             policy     budget       sync                                         sync
//!  sender --> reduced --> reserved --> evidence durable --> released --> outcome --> durable --> sender
//!                          purse          |                 carrier                    |
//!                                         +-----> custody of the edge, then the primary's ledger
//! ```
//!
//! | id | invariant | kept by |
//! |---|---|---|
//! | O1 | nothing leaves without durable evidence | [`boundary`]: the log comes before the release |
//! | O2 | what left is, to the hash, what the evidence says | [`request`]: the evidence is made from the reduced payload |
//! | O3 | evidence reaches the ledger once | each piece is a record of custody, and keeps its id |
//! | O4 | a budget is never overspent, and nothing is paid twice | [`purse`]: an amount is reserved before it is spent |
//! | O5 | whoever is told that nothing has left can rely on it | an outcome that nobody knows is called unknown |
//! | O6 | a charge covers the bill, and an exact one equals it | [`billing`]: a doubtful count is charged as an estimate |
//! | O7 | redacted values stay inside, and the client gets them back | [`reduction`] and [`reply`] |

// First, so that the other modules can use its macro.
#[macro_use]
mod patterns;

pub mod billing;
pub mod boundary;
pub mod chunks;
mod clearance;
mod content;
pub mod cost;
pub mod coverage;
mod cursor;
mod denial;
mod edit;
mod encoded;
pub mod evidence;
pub mod facts;
mod layout;
pub mod message;
mod metrics;
mod multipart;
pub mod opaque;
mod packed;
mod paths;
mod pdf;
pub mod placeholder;
pub mod planted;
pub mod policy;
pub mod purse;
pub mod reduction;
pub mod reply;
pub mod request;
mod restorer;
mod roles;
mod schema;
pub mod signed;
mod tariff;
pub mod testing;
pub mod upload;
mod walk;
mod wide;

pub use denial::Denial;
pub use metrics::METRICS;
pub use roles::roles;
pub use testing::oracles::oracles;

/// The most entries that share a sync, or a message.
const BATCH: usize = 128;
/// The wait before a write is repeated that the disk has refused.
const WRITE_RETRY_DELAY: contract::Duration = contract::Duration::from_millis(200);
/// How often a boundary repeats a reservation that waits in the purse's queue.
const QUEUE_HEARTBEAT: contract::Duration = contract::Duration::from_millis(500);

/// The value of [`BATCH`] in this run.
fn batch_max<A: contract::Actor>(ctx: &mut contract::Context<'_, A>) -> usize {
    contract::limit!(ctx, BATCH, 2)
}

/// The first bytes of a hash, for facts.
pub fn short(hash: &[u8; 32]) -> u64 {
    hash.first_chunk().map_or(0, |first| u64::from_be_bytes(*first))
}
