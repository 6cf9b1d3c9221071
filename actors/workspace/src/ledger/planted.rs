//! What the ledger's planted defects do. Nothing here is correct.

use super::{Tail, catch_up};
use crate::paths::Paths;
use crate::{Step, Turn};

/// Finds the end, but keeps the last number that this process knew before it took the lock.
pub(super) fn catch_up_with_old_number(turn: &mut Turn<'_>, paths: &Paths, known: Option<Tail>) -> Step<Tail> {
    let known_last = known.as_ref().map(|known| known.last);
    let tail = catch_up(turn, paths, known)?;
    Ok(Tail { last: known_last.unwrap_or(tail.last), ..tail })
}
