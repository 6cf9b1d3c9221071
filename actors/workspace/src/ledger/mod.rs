//! The event ledger: append-only lines; acknowledged events survive (G1, G2, G3).
//!
//! | to | call | under the lock |
//! |---|---|---|
//! | add events | [`append()`] | `events` |
//! | check and repair the end | [`catch_up`] | `events` |
//! | read | [`read()`], page by page | none |
//! | check every line | [`verify`] | none |
//!
//! A batch of events is one write and one sync. It is *settled* once the sync has succeeded and the [`watermark`]
//! records it. Then it is acknowledged, and no repair touches it again. Anything after the watermark of this boot was
//! never acknowledged: the next holder of the lock cuts it off, whoever wrote it. Without a watermark nothing has
//! been written since the boot, and what a power loss left is judged by its bytes ([`batch`]).
//!
//! ```text
//!                write                sync              watermark, answer
//!   settled  ------------> written ---------> durable ------------------> settled
//!      ^                      | fails            | fails
//!      |  truncate, sync      |                  |
//!      +----------------------+                  +--> unknown: the next lock holder cuts it off
//! ```
//!
//! Lines have a batch position and a checksum, since a line that parses proves nothing about
//! those before it. And there is a watermark, since a new lock holder cannot see in the page cache what is durable.

mod append;
pub mod batch;
pub mod line;
mod planted;
mod read;
mod settle;
pub mod watermark;

pub use append::{Appended, append};
pub use line::{Event, NewEvent, Unfit};
pub use read::{Cursor, Page, Verified, Wanted, read, verify};
pub use settle::{Tail, catch_up, forget};

use crate::{Error, Turn};
use contract::mark;
use shared::Over;

/// The domain of the lock that protects changes to the ledger.
pub const DOMAIN: &str = "events";

/// Reports damage, whichever operation finds it.
fn tell_damage(turn: &mut Turn<'_>, error: &Error) -> Result<(), Over> {
    match error {
        Error::LedgerDamaged(path, at) => turn.mark(mark!("ledger.damaged", ledger = path.as_str(), at = *at)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;
