//! Reading: returns settled batches only, takes no lock, and runs alongside any writer.
//!
//! What the watermark of this boot covers no longer changes. Without a watermark nothing has been written since the
//! boot, and every complete batch is settled. The same goes for a ledger that was copied in and does not fit the
//! watermark. If a new watermark appears during such a read, the read starts over.

use super::batch::{self, Seen};
use super::line::{self, BATCH_BYTES_MAX};
use super::watermark::Watermarks;
use super::{Event, anchor, tell_damage};
use crate::paths::Paths;
use crate::{Error, Step, Turn};
use component::shared::{Opened, Tried};
use contract::disk::Stat;
use contract::mark;
use std::sync::Arc;

/// Where a reader continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Cursor {
    /// The number of the next event.
    pub next: u64,
    offset: u64,
    /// The inode of the ledger, once known, XOR the checksum of the line before `offset`. Older releases stored the inode
    /// alone; sharing the field keeps their cursors readable in every encoding.
    inode: Option<u64>,
}

impl Cursor {
    /// Before the first event.
    pub const START: Cursor = Cursor { next: 1, offset: 0, inode: None };
}

/// Some settled events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    /// Whole batches, in the order of the event numbers.
    pub events: Arc<Vec<Event>>,
    /// Where the next page begins.
    pub cursor: Cursor,
    /// Whether more events were settled when this was read.
    pub more: bool,
    /// The bytes that were read, and how many of them the events take up.
    source: (Arc<Vec<u8>>, usize),
}

/// The arguments of a read.
#[derive(Clone, Copy, Debug)]
pub struct Wanted<'p> {
    /// Where to start.
    pub cursor: Cursor,
    /// The approximate size limit; at least one batch is returned.
    pub bytes: usize,
    /// The page last read from there: lines that have not changed are not parsed again.
    pub known: Option<&'p Page>,
}

/// The result of checking every line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Verified {
    /// The number of settled events, which is also the number of the last one.
    pub events: u64,
    /// Their total length in bytes.
    pub end: u64,
}

/// How often a read starts over because the ledger changed in the meantime.
const ATTEMPTS: usize = 8;

/// Reads settled events.
///
/// # Errors
/// [`Error::LedgerDamaged`] if settled bytes have changed. An unfinished tail is not damage.
/// [`Error::LedgerReplaced`] if the cursor belongs to another ledger.
pub fn read(turn: &mut Turn<'_>, paths: &Paths, wanted: Wanted<'_>) -> Step<Page> {
    let ledger = paths.ledger.as_str();
    turn.mark_of(ledger, |ledger| mark!("ledger.reading", ledger = ledger))?;
    let read = attempts(turn, paths, wanted).tried()?;
    match &read {
        Ok(page) => {
            let digests: Vec<u32> = page.events.iter().map(|event| event.crc).collect();
            turn.mark_of((ledger, wanted.cursor.next, digests, page.more), |(ledger, from, digests, more)| {
                mark!("ledger.read", ledger = ledger, from = from, digests = digests, more = more)
            })?;
        }
        Err(error) => tell_damage(turn, error)?,
    }
    Ok(read?)
}

fn attempts(turn: &mut Turn<'_>, paths: &Paths, wanted: Wanted<'_>) -> Step<Page> {
    let path = &paths.ledger;
    for _ in 0..ATTEMPTS {
        let Some(before) = turn.stat(path)? else {
            if wanted.cursor.offset > 0 {
                break;
            }
            if watermarks(turn, paths)?.events_of(None) > 0 && turn.stat(path)?.is_none() {
                return Err(Error::LedgerDamaged(path.clone(), 0).into());
            }
            return Ok(Page { events: Arc::default(), cursor: wanted.cursor, more: false, source: Default::default() });
        };
        let Some(file) = turn.find(path)? else { continue };
        if let Some(page) = turn.with(&file, |turn| page(turn, paths, &file, before, wanted))? {
            return Ok(page);
        }
    }
    Err(Error::LedgerReplaced(path.clone()).into())
}

/// Checks every settled line from the first one on, about `bytes` at a time.
///
/// # Errors
/// As [`read()`].
pub fn verify(turn: &mut Turn<'_>, paths: &Paths, bytes: usize) -> Step<Verified> {
    let mut cursor = Cursor::START;
    loop {
        let page = read(turn, paths, Wanted { cursor, bytes, known: None })?;
        cursor = page.cursor;
        if !page.more {
            return Ok(Verified { events: cursor.next - 1, end: cursor.offset });
        }
    }
}

/// One attempt; `None` if a concurrent change to the ledger makes it void.
fn page(turn: &mut Turn<'_>, paths: &Paths, file: &Opened, before: Stat, wanted: Wanted<'_>) -> Step<Option<Page>> {
    let path = &paths.ledger;
    let cursor = wanted.cursor;
    let marks = watermarks(turn, paths)?;
    let boot = turn.identity()?.boot;
    let mark = marks.newest(boot, before.inode);
    // The file was opened between the two `stat` calls: if both return the same inode, it is that file.
    if !matches!(turn.stat(path).tried()?, Ok(Some(after)) if after.inode == before.inode) {
        return Ok(None);
    }
    let settled = match mark {
        Some((_, mark)) if anchor::fits(turn, file, mark)? => Some(mark.end),
        _ => None,
    };
    // The watermark is behind the cursor if an older one was copied in.
    let left = settled.unwrap_or(before.len).saturating_sub(cursor.offset);
    let read = turn.part(path, |turn| batches(turn, file, wanted, left, settled.is_some())).tried()?;
    // Checked after the read, so that it also catches a copy that was made in the meantime.
    let checksum = anchor::checksum_at(turn, file, cursor.offset)?;
    let stamp = |checksum: Option<u32>| before.inode ^ u64::from(checksum.unwrap_or(0));
    let is_other = cursor.inode.is_some_and(|known| known != stamp(checksum) && known != before.inode);
    if is_other || cursor.offset > 0 && checksum.is_none() {
        return Err(Error::LedgerReplaced(path.clone()).into());
    }
    // Without a watermark the result, even damage, counts only if nobody has started to write in the meantime.
    if settled.is_none() && watermarks(turn, paths)?.newest(boot, before.inode) != mark {
        return Ok(None);
    }
    let mut page = read?;
    let lacks_events =
        page.cursor.offset < marks.ever(before.inode) || page.cursor.next <= marks.events_of(Some(before));
    if settled.is_none() && !page.more && lacks_events {
        return Err(Error::LedgerDamaged(path.clone(), page.cursor.offset).into());
    }
    page.cursor.inode = Some(stamp(page.events.last().map(|event| event.crc).or(checksum)));
    Ok(Some(page))
}

pub(super) fn watermarks(turn: &mut Turn<'_>, paths: &Paths) -> Step<Watermarks> {
    let path = &paths.watermark;
    turn.part(path, |turn| Ok(turn.load(path, u64::MAX)?.map_or_default(|bytes| Watermarks::parse(&bytes))))
}

/// Reads batches from the next `left` bytes; `sure` if all of those are settled.
fn batches(turn: &mut Turn<'_>, file: &Opened, wanted: Wanted<'_>, left: u64, sure: bool) -> Step<Page> {
    let Wanted { cursor, bytes, known } = wanted;
    let mut want = bytes.clamp(1, BATCH_BYTES_MAX) as u64;
    loop {
        let bytes = turn.read(file, cursor.offset, left.min(want) as usize)?;
        let (events, at) = parse(&bytes, cursor.next, known);
        let next = cursor.next + events.len() as u64;
        let all = bytes.len() as u64 == left;
        if !all && at == 0 && want < BATCH_BYTES_MAX as u64 && bytes.len() as u64 == want {
            want = (want * 2).min(BATCH_BYTES_MAX as u64);
            continue;
        }
        let offset = cursor.offset + at as u64;
        let torn = all && bytes.len() > at;
        let is_damage =
            |rest| matches!(batch::end(rest, Some(next - 1)), Seen::Damage(_)) || line::has_foreign_event(rest);
        if !all && at == 0 || torn && (sure || is_damage(&bytes[at..])) {
            return Err(Error::LedgerDamaged(file.path.to_string(), offset).into());
        }
        return Ok(Page { events, cursor: Cursor { next, offset, ..cursor }, more: !all, source: (bytes, at) });
    }
}

/// Parses the whole batches at the start of `bytes`, from event `next` on; returns the events and their length.
fn parse(bytes: &[u8], next: u64, known: Option<&Page>) -> (Arc<Vec<Event>>, usize) {
    let mut events = Arc::default();
    let mut at = 0;
    if let Some(Page { events: before, source: (source, end), .. }) = known {
        if source.as_slice() == bytes {
            return (Arc::clone(before), *end);
        }
        if bytes.starts_with(&source[..*end]) {
            events = Arc::clone(before);
            at = *end;
        }
    }
    while let Some(batch) = batch::read(bytes, at).filter(|batch| batch.first() == next + events.len() as u64) {
        at = batch.end;
        Arc::make_mut(&mut events).extend(batch.events);
    }
    (events, at)
}
