//! Checks that a watermark, a cursor or a remembered end still describes the ledger.
//!
//! The inode does not prove that: `cp` overwrites a file in place, and inodes are reused.

use super::line::{self, LINE_BYTES_MAX};
use super::watermark::Watermark;
use crate::sealed::{self, SEAL};
use crate::{Step, Turn};
use component::shared::Opened;

/// Most lines fit into a read of this many bytes.
const USUAL_LINE: usize = 2_048;

/// The checksum stated by the line that ends at `end`; `None` if none ends there.
pub(super) fn checksum_at(turn: &mut Turn<'_>, file: &Opened, end: u64) -> Step<Option<u32>> {
    let Some(from) = end.checked_sub(SEAL as u64 + 1) else { return Ok(None) };
    Ok(sealed::stated(&turn.read(file, from, SEAL + 1)?))
}

/// Whether a batch ends where the watermark says, with the event that it names.
pub(super) fn fits(turn: &mut Turn<'_>, file: &Opened, mark: Watermark) -> Step<bool> {
    if mark.end == 0 {
        return Ok(mark.last == 0);
    }
    turn.part(&file.path, |turn| {
        for window in [USUAL_LINE, 16 * USUAL_LINE, LINE_BYTES_MAX + 1] {
            let from = mark.end.saturating_sub(window as u64);
            let bytes = turn.read(file, from, (mark.end - from) as usize)?;
            if from + bytes.len() as u64 != mark.end {
                break;
            }
            let start = match memchr::memrchr(b'\n', &bytes[..bytes.len() - 1]) {
                Some(newline) => newline + 1,
                None if from == 0 => 0,
                None => continue,
            };
            let event = line::read(&bytes[start..]);
            return Ok(event.is_some_and(|event| event.id == mark.last && event.batch.0 == event.batch.1));
        }
        Ok(false)
    })
}
