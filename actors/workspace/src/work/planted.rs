//! What the planted defects of a program's operations do. Nothing here is correct.

use super::ledger::Memory;
use super::{Outcome, Request};
use crate::lock::Locker;
use crate::message::Answer;
use crate::{Step, Turn, ledger};
use component::shared::Tried;

/// Repairs the end of the ledger while another process may be appending.
pub(super) fn open_unlocked(turn: &mut Turn<'_>, locker: &Locker) -> Step<Outcome> {
    let tail = ledger::catch_up(turn, &locker.paths, None).tried()?;
    Ok(Outcome::Done(Memory { tail: tail.ok(), ..Memory::default() }, Vec::new()))
}

/// Counts every request as one event.
pub(super) fn one_number_each(requests: &[Request], first: u64) -> Vec<Answer> {
    (first..).take(requests.len()).map(|first| Answer::Appended { first }).collect()
}
