//! The event ledger: append-only lines; acknowledged events survive (G1, G2, G3).
//!
//! | to | call | under the lock |
//! |---|---|---|
//! | add events | [`append()`] | `events` |
//! | check and repair the end | [`catch_up`] | `events` |
//! | rebuild a damaged ledger | [`salvage()`] | `events` |
//! | read | [`read()`], page by page | none |
//! | check every line | [`verify`] | none |
//!
//! A batch of events is one write and one sync. It is *settled* once the sync has succeeded and the [`watermark`]
//! records it. Then it is acknowledged, and no repair touches it again. What follows the watermark of this boot is
//! judged by its bytes ([`batch`]): the next holder of the lock settles complete batches, and moves an incomplete one to a
//! file of its own. Without a watermark, the same is done with what a power loss left.
//!
//! ```text
//!                write                sync              watermark, answer
//!   settled  ------------> written ---------> durable ------------------> settled
//!      ^                      | fails            | fails
//!      |  truncate, sync      |                  |
//!      +----------------------+                  +--> unknown: the next lock holder settles it
//! ```
//!
//! Lines have a batch position and a checksum, since a line that parses proves nothing about
//! those before it. And there is a watermark, since a new lock holder cannot see in the page cache what is durable.

mod anchor;
mod append;
pub mod batch;
pub mod line;
mod planted;
mod read;
mod redo;
mod salvage;
mod settle;
pub mod watermark;

pub use append::{Appended, append};
pub use line::{Event, NewEvent, Unfit};
pub use read::{Cursor, Page, Verified, Wanted, read, verify};
pub use salvage::{LOST_DOMAIN, Salvaged, salvage};
pub use settle::{Tail, catch_up, forget, is_unsettled};

use crate::{Error, Turn};
use component::shared::Over;
use contract::fact::Meaning;
use contract::mark;

/// The domain of the lock that protects changes to the ledger.
pub const DOMAIN: &str = "events";

/// Reports damage, whichever operation finds it.
fn tell_damage(turn: &mut Turn<'_>, error: &Error) -> Result<(), Over> {
    match error {
        Error::LedgerDamaged(path, at) => {
            turn.mark(mark!("ledger.damaged", ledger = path.as_str(), at = *at).with_meaning(Meaning::Damage))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;
