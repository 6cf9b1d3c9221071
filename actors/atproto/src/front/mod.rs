//! The decisions of a relay's front, without I/O. The real front and the simulated consumers both run them.
//!
//! | a consumer's cursor is | its events come from |
//! |---|---|
//! | before the relay's window | the archive; without one it gets `OutdatedCursor` |
//! | in the window | the relay, which leaves out deleted records |
//! | at least the relay's last event when it connected | the [`Feed`], which all consumers share |

mod feed;
mod session;
mod stand_in;
#[cfg(test)]
mod tests;

pub use feed::Feed;
pub use session::{End, Session, Step};
pub use stand_in::partial_commit;

use stand_in::verifiable;

/// The reason of an `OutdatedCursor` that covers the whole replay from the archive.
pub(crate) const INCOMPLETE: &str = "the archive lacks some of the following events";
