//! Finds the end of the ledger and repairs it, always under the `events` lock.

use super::batch::{self, End, Seen};
use super::line::{self, BATCH_BYTES_MAX};
use super::read::watermarks;
use super::watermark::{self, Watermark};
use super::{anchor, redo, tell_damage};
use crate::paths::Paths;
use crate::planted::Defect;
use crate::{Error, Step, Turn, telemetry};
use component::shared::{Opened, Over, Tried};
use contract::{Open, mark};
use serde_json::json;

/// The ledger's open files, and its settled end as this process knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tail {
    pub(super) file: Opened,
    pub(super) marks: Opened,
    pub(super) inode: u64,
    /// Where the next batch begins: the ledger's length in bytes.
    pub end: u64,
    /// The number of the last event; 0 if there is none.
    pub last: u64,
    /// The slot that holds the watermark.
    pub(super) slot: usize,
    /// The checksum of the last line.
    pub(super) checksum: Option<u32>,
}

/// The first read at the end of a ledger takes this many bytes, each further one twice as many.
const WINDOW: u64 = 64 * 1024;
/// The last complete batch and an incomplete one after it fit into this many bytes.
const WINDOW_MAX: u64 = 2 * BATCH_BYTES_MAX as u64;
/// What a writer leaves of a failed batch until the rest is durably removed: its first byte.
pub(super) const STUB: &[u8] = b"{";

/// Settles every complete batch, and moves an incomplete one to a file of its own. The caller holds the `events` lock.
/// `known` is the tail from the last time this process held the lock; it is consumed, and the result replaces it.
///
/// # Errors
/// When the disk refuses or the ledger is damaged. No settled event was touched.
pub fn catch_up(turn: &mut Turn<'_>, paths: &Paths, known: Option<Tail>) -> Step<Tail> {
    let path = &paths.ledger;
    turn.part(path, |turn| {
        if let Some(tail) = known {
            // Settled events are never cut, so any append since then has made the file longer.
            let now = turn.stat(path).tried()?;
            if matches!(now, Ok(Some(stat)) if (stat.inode, stat.len) == (tail.inode, tail.end))
                && anchor::checksum_at(turn, &tail.file, tail.end).tried()? == Ok(tail.checksum)
            {
                return Ok(tail);
            }
            forget(turn, &tail)?;
        }
        let file = turn.open(path, Open::Create)?;
        let tail = look(turn, paths, &file).tried()?;
        if let Err(error) = &tail {
            tell_damage(turn, error)?;
            turn.close(&file)?;
        }
        Ok(tail?)
    })
}

/// Whether the ledger may have valid events that the watermark of this boot does not cover. [`catch_up`] settles them.
///
/// # Errors
/// When the disk refuses.
pub fn is_unsettled(turn: &mut Turn<'_>, paths: &Paths) -> Step<bool> {
    let Some(stat) = turn.stat(&paths.ledger)? else { return Ok(false) };
    let boot = turn.identity()?.boot;
    let newest = watermarks(turn, paths)?.newest(boot, stat.inode);
    if newest.is_none_or(|(_, mark)| mark.end < stat.len) && turn.stat(&paths.redo())?.is_some() {
        return Ok(true);
    }
    let Some((_, mark)) = newest.filter(|(_, mark)| mark.end < stat.len) else { return Ok(false) };
    let file = turn.open(&paths.ledger, Open::Read)?;
    turn.with(&file, |turn| {
        Ok(!anchor::fits(turn, &file, mark)? || batch::read(&turn.read(&file, mark.end, BATCH_BYTES_MAX)?, 0).is_some())
    })
}

/// Closes the files.
pub fn forget(turn: &mut Turn<'_>, tail: &Tail) -> Result<(), Over> {
    turn.close(&tail.file)?;
    turn.close(&tail.marks)
}

fn look(turn: &mut Turn<'_>, paths: &Paths, file: &Opened) -> Step<Tail> {
    let marks = turn.open(&paths.watermark, Open::Create)?;
    let mended = mend(turn, paths, file, &marks);
    let tail =
        mended.and_then(|tail| Ok(Tail { checksum: anchor::checksum_at(turn, file, tail.end)?, ..tail })).tried()?;
    if tail.is_err() {
        turn.close(&marks)?;
    }
    Ok(tail?)
}

fn mend(turn: &mut Turn<'_>, paths: &Paths, file: &Opened, marks: &Opened) -> Step<Tail> {
    let path = &paths.ledger;
    let Some(stat) = turn.stat(path)? else { return Err(Error::LedgerReplaced(path.clone()).into()) };
    let known = watermark::read(turn, marks)?;
    let boot = turn.identity()?.boot;
    let inode = stat.inode;
    let tail =
        |end, last, slot| Tail { file: file.clone(), marks: marks.clone(), inode, end, last, slot, checksum: None };
    let newest = known.newest(boot, inode);
    if let Some((slot, mark)) = newest
        && mark.end <= stat.len
        && anchor::fits(turn, file, mark)?
    {
        return settle_rest(turn, paths, tail(mark.end, mark.last, slot), stat.len);
    }
    // Nothing has been appended since the boot, or since another ledger was copied in.
    let (end, last) = turn.part(path, |turn| find_end(turn, file, stat.len))?;
    if end < known.ever(inode) || last < known.events_of(Some(stat)) {
        // These events were durable; no crash makes them unreadable.
        return Err(Error::LedgerDamaged(path.clone(), end).into());
    }
    let tail = tail(end, last, newest.map_or(0, |(slot, _)| slot));
    // A torn batch is put back only behind a watermark. Without one, others would take it for durable at once.
    let has_copy = redo::find(turn, paths, &tail, stat.len)?.is_some();
    let tail = if has_copy { tail } else { cut(turn, paths, tail, stat.len)? };
    // The file may be a copy that is not on the disk yet, and the name of a new ledger may not be durable.
    turn.sync(file)?;
    turn.keep_names(&paths.root)?;
    watermark::write(turn, marks, tail.slot, Watermark { boot, inode, end: tail.end, last })?;
    if let Some((_, mark)) = newest {
        telemetry::tell(turn, paths, "LEDGER_REPLACED", json!({ "before": mark.last, "last": last }))?;
    }
    if has_copy { settle_rest(turn, paths, tail, stat.len) } else { Ok(tail) }
}

/// Settles or cuts everything beyond the watermark.
fn settle_rest(turn: &mut Turn<'_>, paths: &Paths, tail: Tail, len: u64) -> Step<Tail> {
    let mut tail = adopt(turn, paths, tail, len)?;
    if let Some(batch) = redo::find(turn, paths, &tail, len)? {
        turn.mark(mark!("ledger.redone", ledger = paths.ledger.as_str(), after = tail.last))?;
        turn.write(&tail.file, tail.end, &batch)?;
        tail = adopt(turn, paths, tail, len)?;
    }
    cut(turn, paths, tail, len)
}

/// Settles the complete batches beyond the watermark. Their writer died, or a longer ledger was copied in.
fn adopt(turn: &mut Turn<'_>, paths: &Paths, mut tail: Tail, len: u64) -> Step<Tail> {
    if turn.planted.has(Defect::CutsAtWatermark) || turn.planted.has(Defect::RepairWithoutLock) {
        return Ok(tail);
    }
    let before = tail.last;
    while tail.end < len {
        let bytes = turn.read(&tail.file, tail.end, (len - tail.end).min(WINDOW_MAX) as usize)?;
        let damaged = |at: usize| Error::LedgerDamaged(paths.ledger.clone(), tail.end + at as u64).into();
        let End { end, last } = match batch::end(&bytes, Some(tail.last)) {
            Seen::End(found) if found.end > 0 => found,
            Seen::Damage(at) => return Err(damaged(at)),
            _ if len - tail.end > WINDOW_MAX => return Err(damaged(0)),
            _ => break,
        };
        // A writer leaves at most one batch, whose pages a failed sync may have marked as clean. Only writing them again
        // makes the next sync store them. More batches are a copy, which only needs the sync.
        if tail.last == before && batch::read(&bytes, 0).is_some_and(|first| first.end == end) {
            redo::rewrite(turn, paths, &tail, &bytes[..end])?;
        }
        tail.end += end as u64;
        tail.last = last;
    }
    if tail.last > before {
        turn.sync(&tail.file)?;
        turn.mark(mark!("ledger.synced", ledger = paths.ledger.as_str(), last = tail.last))?;
        tail.slot = 1 - tail.slot;
        let mark = Watermark { boot: turn.identity()?.boot, inode: tail.inode, end: tail.end, last: tail.last };
        watermark::write(turn, &tail.marks, tail.slot, mark)?;
        // A copy that stays does no harm, because its place is settled.
        let _ = turn.unlink(&paths.redo()).tried()?;
        telemetry::tell(turn, paths, "EVENTS_ADOPTED", json!({ "first": before + 1, "last": tail.last }))?;
    }
    Ok(tail)
}

/// Looks for the last complete batch in a ledger of length `len`; returns where it ends and its last event's number.
fn find_end(turn: &mut Turn<'_>, file: &Opened, len: u64) -> Step<(u64, u64)> {
    let mut window = WINDOW;
    loop {
        let from = len.saturating_sub(window);
        let bytes = turn.read(file, from, (len - from) as usize)?;
        if turn.planted.has(Defect::TrustsLastLine)
            && let Some(End { end, last }) = batch::end_by_last_line(&bytes)
        {
            return Ok((from + end as u64, last));
        }
        let bad = match batch::end(&bytes, (from == 0).then_some(0)) {
            Seen::End(End { end, last }) => return Ok((from + end as u64, last)),
            Seen::Short if window < WINDOW_MAX => {
                window *= 2;
                continue;
            }
            Seen::Short => 0,
            Seen::Damage(at) => at as u64,
        };
        return Err(Error::LedgerDamaged(file.path.to_string(), from + bad).into());
    }
}

/// Cuts off what follows the end, durably, after it has been copied.
fn cut(turn: &mut Turn<'_>, paths: &Paths, tail: Tail, len: u64) -> Step<Tail> {
    if len == tail.end {
        return Ok(tail);
    }
    if turn.planted.has(Defect::AppendAfterFragment) {
        return Ok(Tail { end: len, ..tail });
    }
    let bytes = len - tail.end;
    let copy = keep_copy(turn, paths, &tail, bytes)?;
    if bytes == STUB.len() as u64 {
        // The disk may still have the whole batch. A sync that follows a failed one writes nothing without a change.
        turn.mark(mark!("ledger.stub_found", ledger = paths.ledger.as_str()))?;
        turn.write(&tail.file, tail.end, STUB)?;
        turn.sync(&tail.file)?;
    }
    // The mark comes first: a crash in between would hide the cut.
    turn.mark(mark!("ledger.cut", ledger = paths.ledger.as_str(), last = tail.last, bytes = bytes))?;
    turn.truncate(&tail.file, tail.end)?;
    turn.sync(&tail.file)?;
    telemetry::tell(turn, paths, "CORRUPT_TAIL_RECOVERY", json!({ "at": tail.end, "bytes": bytes, "copy": copy }))?;
    Ok(tail)
}

/// Copies the `len` bytes after the end to a file, durably; returns its name. A repeated attempt uses the same name.
fn keep_copy(turn: &mut Turn<'_>, paths: &Paths, tail: &Tail, len: u64) -> Step<String> {
    let bytes = turn.read(&tail.file, tail.end, len as usize)?;
    if line::has_foreign_event(&bytes) {
        return Err(Error::LedgerDamaged(paths.ledger.clone(), tail.end).into());
    }
    let name = format!("events.cut-{}-{:08x}", tail.end, crc32fast::hash(&bytes));
    let path = format!("{}/{name}", paths.root);
    turn.unlink(&path)?;
    turn.create(&path, &bytes, true)?;
    turn.sync_names(&paths.root)?;
    Ok(name)
}
