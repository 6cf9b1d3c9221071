//! Appending: one write, one sync, then the watermark; and what a writer does when a step fails.

use super::settle::STUB;
use super::watermark::{self, Watermark};
use super::{NewEvent, Tail, batch, catch_up, forget, planted};
use crate::lock::Held;
use crate::paths::Paths;
use crate::planted::Defect;
use crate::{Error, Step, Turn};
use component::shared::{Over, Tried};
use contract::mark;
use std::borrow::Borrow;
use std::sync::Arc;

/// Events that were appended and are settled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Appended {
    /// The new end of the ledger, as this process knows it.
    pub tail: Tail,
    /// The number of the first event.
    pub first: u64,
    /// The checksum of each line.
    pub sums: Vec<u32>,
}

/// Appends `events` as one batch. The caller holds the `events` lock and may keep it for further batches. `known` is
/// the tail from the last time this process held the lock; it is consumed, even on an error.
///
/// # Errors
/// Nothing was appended, except after [`Error::Unsettled`]: then the outcome is unknown.
pub fn append<E: Borrow<NewEvent>>(
    turn: &mut Turn<'_>,
    paths: &Paths,
    _lock: &Held,
    known: Option<Tail>,
    events: &[E],
) -> Step<Appended> {
    let tail = if turn.planted.has(Defect::NumberBeforeLock) {
        planted::catch_up_with_old_number(turn, paths, known)?
    } else {
        catch_up(turn, paths, known)?
    };
    let appended = settle(turn, &tail, events).tried()?;
    match &appended {
        Ok(Appended { first, sums, .. }) => {
            let ledger = paths.ledger.as_str();
            turn.mark_of((ledger, *first, sums), |(ledger, first, sums)| {
                mark!("ledger.acked", ledger = ledger, first = first, digests = sums.clone())
            })?;
        }
        Err(_) => forget(turn, &tail)?,
    }
    Ok(appended?)
}

/// Writes a batch and makes it durable.
fn settle<E: Borrow<NewEvent>>(turn: &mut Turn<'_>, tail: &Tail, events: &[E]) -> Step<Appended> {
    let at = turn.wall()?.0 / 1_000_000;
    let batch = turn.part("batch", |_| -> Step<_> {
        Ok(Arc::new(batch::write(events, tail.last + 1, at).map_err(Error::Unfit)?))
    })?;
    let (lines, sums) = &*batch;
    let written = match turn.append(&tail.file, lines).tried()? {
        Ok(()) if turn.planted.has(Defect::AckBeforeSync) => Ok(()),
        Ok(()) => turn.sync(&tail.file).tried()?,
        Err(refused) => Err(refused),
    };
    let end = tail.end + lines.len() as u64;
    if let Err(refused) = written {
        let error = Error::Disk(refused);
        return Err(if take_back(turn, tail, end)? { error } else { Error::Unsettled(Box::new(error)) }.into());
    }
    let last = tail.last + sums.len() as u64;
    turn.mark_of((&*tail.file.path, last), |(ledger, last)| mark!("ledger.synced", ledger = ledger, last = last))?;
    // Readers trust the watermark, so it follows the sync.
    let mark = Watermark { boot: turn.identity()?.boot, inode: tail.inode, end, last };
    let slot = 1 - tail.slot;
    // Even after an error the watermark may be readable, and the batch settled: only the next holder can tell.
    let marked = watermark::write(turn, &tail.marks, slot, mark).tried()?;
    marked.map_err(|refused| Error::Unsettled(Box::new(refused.into())))?;
    Ok(Appended {
        tail: Tail { end, last, slot, checksum: sums.last().copied(), ..tail.clone() },
        first: tail.last + 1,
        sums: sums.clone(),
    })
}

/// Removes what was written of a batch that would end at `batch_end`; returns whether it is certain to stay removed.
///
/// A whole batch may be on the disk although a call has failed. If its removal were not durable, the next holder would
/// find nothing to settle, and a power loss would bring the events back. So a [`STUB`] stays until they are gone for good.
fn take_back(turn: &mut Turn<'_>, tail: &Tail, batch_end: u64) -> Result<bool, Over> {
    let is_partial = matches!(turn.stat(&tail.file.path).tried()?, Ok(Some(stat)) if stat.len < batch_end);
    let mut cut_at =
        |len| Ok(turn.truncate(&tail.file, len).tried()?.is_ok() && turn.sync(&tail.file).tried()?.is_ok());
    if is_partial {
        return cut_at(tail.end);
    }
    let is_gone = cut_at(tail.end + STUB.len() as u64)?;
    if is_gone {
        // If this fails, the next holder cuts the stub.
        cut_at(tail.end)?;
    }
    Ok(is_gone)
}
