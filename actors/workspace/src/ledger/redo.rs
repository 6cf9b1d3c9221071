//! Keeps a copy of a batch while a repair writes it again in place, because a power loss can tear that write.
//!
//! The file `events.redo` has a line that says where the batch belongs, and then the batch.

use super::line::BATCH_BYTES_MAX;
use super::{Tail, anchor, batch};
use crate::paths::Paths;
use crate::{Step, Turn};
use component::shared::Tried;
use contract::mark;

/// More than the first line can have.
const HEADER_BYTES_MAX: usize = 64;

fn header(turn: &mut Turn<'_>, tail: &Tail) -> Step<String> {
    let checksum = anchor::checksum_at(turn, &tail.file, tail.end)?.unwrap_or(0);
    Ok(format!("redo/1 {} {checksum:08x}\n", tail.end))
}

/// Writes the batch that follows `tail` again. Remove [`Paths::redo`] once the ledger is synced.
pub(super) fn rewrite(turn: &mut Turn<'_>, paths: &Paths, tail: &Tail, batch: &[u8]) -> Step<()> {
    let copy = [header(turn, tail)?.as_bytes(), batch].concat();
    let draft = format!("{}-new", paths.redo());
    if let Err(refused) = turn.replace(&paths.root, &paths.redo(), &draft, &copy).tried()? {
        let _ = turn.unlink(&draft).tried()?;
        return Err(crate::Error::Disk(refused).into());
    }
    turn.mark(mark!("ledger.rewriting", ledger = paths.ledger.as_str(), after = tail.last))?;
    Ok(turn.write(&tail.file, tail.end, batch)?)
}

/// The batch that the invalid bytes between `tail` and `len` were before a rewrite tore them, if one did.
pub(super) fn find(turn: &mut Turn<'_>, paths: &Paths, tail: &Tail, len: u64) -> Step<Option<Vec<u8>>> {
    if len == tail.end || turn.stat(&paths.redo())?.is_none() {
        return Ok(None);
    }
    let Some(copy) = turn.load(&paths.redo(), (HEADER_BYTES_MAX + BATCH_BYTES_MAX) as u64)? else { return Ok(None) };
    let Some(bytes) = copy.strip_prefix(header(turn, tail)?.as_bytes()) else { return Ok(None) };
    let follows = batch::read(bytes, 0).is_some_and(|batch| batch.first() == tail.last + 1 && batch.end == bytes.len());
    Ok((follows && bytes.len() as u64 <= len - tail.end).then(|| bytes.to_vec()))
}
