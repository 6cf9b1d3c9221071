//! Finds the end of the ledger and repairs it, always under the `events` lock.

use super::batch::{self, End, Seen};
use super::line::BATCH_BYTES_MAX;
use super::tell_damage;
use super::watermark::{self, Watermark};
use crate::paths::Paths;
use crate::planted::Defect;
use crate::{Error, Step, Turn, telemetry};
use contract::{Open, mark};
use serde_json::json;
use shared::{Opened, Over, Tried};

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
}

/// The first read at the end of a ledger takes this many bytes, each further one twice as many.
const WINDOW: u64 = 64 * 1024;
/// The last complete batch and an incomplete one after it fit into this many bytes.
const WINDOW_MAX: u64 = 2 * BATCH_BYTES_MAX as u64;

/// Finds the settled end and cuts off what follows it. The caller holds the `events` lock. `known` is the tail from the
/// last time this process held the lock; it is consumed, and the result replaces it.
///
/// # Errors
/// When the disk refuses or the ledger is damaged. No settled event was touched.
pub fn catch_up(turn: &mut Turn<'_>, paths: &Paths, known: Option<Tail>) -> Step<Tail> {
    let path = &paths.ledger;
    turn.part(path, |turn| {
        if let Some(tail) = known {
            // Settled events are never cut, so any append since then has made the file longer.
            let now = turn.stat(path).tried()?;
            if matches!(now, Ok(Some(stat)) if (stat.inode, stat.len) == (tail.inode, tail.end)) {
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

/// Closes the files.
pub fn forget(turn: &mut Turn<'_>, tail: &Tail) -> Result<(), Over> {
    turn.close(&tail.file)?;
    turn.close(&tail.marks)
}

fn look(turn: &mut Turn<'_>, paths: &Paths, file: &Opened) -> Step<Tail> {
    let marks = turn.open(&paths.watermark, Open::Create)?;
    let tail = mend(turn, paths, file, &marks).tried()?;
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
    let tail = |end, last, slot| Tail { file: file.clone(), marks: marks.clone(), inode: stat.inode, end, last, slot };
    if let Some((slot, mark)) = known.newest(boot, stat.inode) {
        if mark.end > stat.len {
            return Err(Error::LedgerDamaged(path.clone(), stat.len).into());
        }
        return cut(turn, paths, tail(mark.end, mark.last, slot), stat.len);
    }
    // Nothing has been written since the boot, so every complete batch is durable.
    let (end, last) = turn.part(path, |turn| find_end(turn, file, stat.len))?;
    if end < known.ever(stat.inode) {
        // An earlier boot had made these bytes durable; no crash makes them unreadable.
        return Err(Error::LedgerDamaged(path.clone(), end).into());
    }
    let tail = cut(turn, paths, tail(end, last, 0), stat.len)?;
    // The file may be a copy that is not on the disk yet, and the name of a new ledger may not be durable.
    turn.sync(file)?;
    turn.keep_names(&paths.root)?;
    watermark::write(turn, marks, tail.slot, Watermark { boot, inode: stat.inode, end: tail.end, last })?;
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

/// Cuts off what follows the end, durably.
fn cut(turn: &mut Turn<'_>, paths: &Paths, tail: Tail, len: u64) -> Step<Tail> {
    if len == tail.end {
        return Ok(tail);
    }
    if turn.planted.has(Defect::AppendAfterFragment) {
        return Ok(Tail { end: len, ..tail });
    }
    let bytes = len - tail.end;
    // The mark comes first: a crash in between would hide the cut.
    turn.mark(mark!("ledger.cut", ledger = paths.ledger.as_str(), last = tail.last, bytes = bytes))?;
    turn.truncate(&tail.file, tail.end)?;
    turn.sync(&tail.file)?;
    telemetry::tell(turn, paths, "CORRUPT_TAIL_RECOVERY", json!({ "at": tail.end, "bytes": bytes }))?;
    Ok(tail)
}
