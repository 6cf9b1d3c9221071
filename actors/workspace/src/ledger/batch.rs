//! Batches: events that are written and synced together, and how to find them in the bytes of a ledger.
//!
//! Everything here is a pure function of bytes, and no input makes it panic.
//!
//! Each batch is durable before the next one starts, so a crash can leave only the last one incomplete:
//! truncated, with zeros or garbage in it, or with an earlier line missing while a later one is whole. What
//! follows the last complete batch is therefore a *tail* that was never acknowledged. Bad bytes followed by a
//! complete batch are *damage*, which no crash explains.

use super::line::{self, BATCH_BYTES_MAX, BATCH_EVENTS_MAX, Event, NewEvent, Unfit};
use std::borrow::Borrow;

/// About how many bytes a line has besides its payload.
const LINE_OVERHEAD: usize = 128;

/// A complete batch found in some bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch {
    /// Its events, numbered consecutively.
    pub events: Vec<Event>,
    /// The offset of the first byte after it.
    pub end: usize,
}

impl Batch {
    /// The number of its first event.
    pub fn first(&self) -> u64 {
        self.events.first().map_or(0, |event| event.id)
    }

    /// The number of its last event.
    pub fn last(&self) -> u64 {
        self.events.last().map_or(0, |event| event.id)
    }
}

/// Encodes a new batch; returns its lines and the checksum of each.
///
/// # Errors
/// When an event or the batch does not fit.
pub fn write<E: Borrow<NewEvent>>(events: &[E], first: u64, at: i64) -> Result<(Vec<u8>, Vec<u32>), Unfit> {
    if events.is_empty() || events.len() > BATCH_EVENTS_MAX {
        return Err(Unfit::Batch);
    }
    let guess: usize = events.iter().map(|event| event.borrow().payload.len() + LINE_OVERHEAD).sum();
    let mut bytes = Vec::with_capacity(guess.min(BATCH_BYTES_MAX));
    let mut sums = Vec::with_capacity(events.len());
    for (event, place) in events.iter().zip(1..) {
        let id = first + u64::from(place) - 1;
        let batch = (place, events.len() as u32);
        sums.push(line::write(event.borrow(), id, at, batch, &mut bytes)?);
    }
    if bytes.len() > BATCH_BYTES_MAX { Err(Unfit::Batch) } else { Ok((bytes, sums)) }
}

/// Reads the complete batch that begins at `from`; `None` if there is none.
pub fn read(bytes: &[u8], from: usize) -> Option<Batch> {
    let mut events: Vec<Event> = Vec::new();
    let mut end = from;
    loop {
        let next = next_line(bytes, end)?;
        let event = line::read(&bytes[end..next])?;
        let expected = match events.first() {
            None => (event.id, 1, event.batch.1),
            Some(first) => (first.id + events.len() as u64, events.len() as u32 + 1, first.batch.1),
        };
        if (event.id, event.batch.0, event.batch.1) != expected {
            return None;
        }
        end = next;
        let complete = event.batch.0 == event.batch.1;
        events.push(event);
        if complete {
            return (end - from <= BATCH_BYTES_MAX).then_some(Batch { events, end });
        }
    }
}

/// The end of a ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct End {
    /// Where the last complete batch ends.
    pub end: usize,
    /// The number of its last event; 0 if there is none.
    pub last: u64,
}

/// What the last bytes of a ledger show about its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seen {
    /// The ledger ends here; anything after that is an incomplete batch.
    End(End),
    /// No complete batch begins in these bytes: more of them are needed.
    Short,
    /// There are bad bytes at this offset, with a complete batch after them.
    Damage(usize),
}

/// Looks for the end of a ledger in its last bytes. If a batch is known to begin at the first byte, `before` is the
/// number of the event before it, 0 for none. Otherwise bytes before the first complete batch are not checked: they may
/// belong to a batch that began earlier.
pub fn end(bytes: &[u8], before: Option<u64>) -> Seen {
    let mut bad = None;
    let mut last = before.map(|last| End { end: 0, last });
    let mut at = if before.is_some() { Some(0) } else { next_line(bytes, 0) };
    while let Some(from) = at.filter(|at| *at < bytes.len()) {
        match read(bytes, from) {
            Some(batch) if bad.is_none() && last.is_none_or(|end| batch.first() == end.last + 1) => {
                last = Some(End { end: batch.end, last: batch.last() });
                at = Some(batch.end);
            }
            Some(_) => return Seen::Damage(bad.unwrap_or(from)),
            None => {
                bad = bad.or(last.is_some().then_some(from));
                at = next_line(bytes, from);
            }
        }
    }
    last.map_or(Seen::Short, Seen::End)
}

/// Finds the end by the last valid line alone, ignoring everything before it, as the planted defect `TrustsLastLine` does.
pub fn end_by_last_line(bytes: &[u8]) -> Option<End> {
    let mut at = 0;
    let mut last = None;
    while let Some(next) = next_line(bytes, at) {
        if let Some(event) = line::read(&bytes[at..next]) {
            last = Some(End { end: next, last: event.id });
        }
        at = next;
    }
    last
}

/// The offset of the line after the one at `from`.
fn next_line(bytes: &[u8], from: usize) -> Option<usize> {
    Some(from + memchr::memchr(b'\n', bytes.get(from..)?)? + 1)
}

#[cfg(test)]
mod tests;
