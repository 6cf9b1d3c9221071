//! Files that are written as a whole: a log file with everything that is kept, and the pages of a snapshot.

use super::kept::Kept;
use super::record::{Says, Step};
use crate::raft::{Position, fitting};
use contract::{Blob, Disk};
use log::{Failure, Name, Segment};
use std::borrow::Cow;

/// Log files; the newest one is current.
pub const LOG: &str = "wal";
/// Snapshots; the one that the log file names is current.
pub const SNAPSHOT: &str = "snapshot";
/// The size of the commands in one step of a rewritten log, in bytes; a step has at least one entry.
pub(super) const STEP_BYTES: usize = 256 * 1024;

/// Creates a log file that holds exactly `kept`, durable with its name. It ends with a seal, as after [`seal`].
///
/// # Errors
/// See [`Segment::create`].
pub fn create(name: Name, kept: &Kept, sector_bytes: usize, disk: &mut Disk<'_>) -> Result<Segment, Failure> {
    create_in_steps(name, kept, sector_bytes, STEP_BYTES, disk)
}

/// Like [`create`], with steps of `step_bytes`.
pub(super) fn create_in_steps(
    name: Name,
    kept: &Kept,
    sector_bytes: usize,
    step_bytes: usize,
    disk: &mut Disk<'_>,
) -> Result<Segment, Failure> {
    Segment::create(name, disk, |draft| {
        let mut previous = kept.log.base();
        draft.add(&[kept.step(previous, Says::Head(kept.head()))])?;
        loop {
            let part = fitting(kept.log.from(previous.index + 1), step_bytes);
            let Some(last) = part.last().map(|entry| entry.at) else { break };
            draft.add(&[kept.step(previous, Says::Entries(Cow::Owned(part)))])?;
            previous = last;
        }
        draft.add_apart(sector_bytes, &[kept.step(previous, Says::Head(kept.head()))])
    })
}

/// Records durably that nothing follows the last write, so that corruption there can be told from an unfinished append.
///
/// # Errors
/// See [`Segment::append`].
pub fn seal(file: &mut Segment, kept: &Kept, sector_bytes: usize, disk: &mut Disk<'_>) -> Result<(), Failure> {
    file.append_apart(sector_bytes, &[kept.step(kept.log.last(), Says::Head(kept.head()))], disk)
}

/// Writes a snapshot's pages to a file of their own, durable with its name. After that, a log file may name it.
///
/// # Errors
/// See [`Segment::create`].
pub fn write_snapshot(name: Name, pages: &[Blob], disk: &mut Disk<'_>) -> Result<(), Failure> {
    let written = Segment::create(name, disk, |draft| pages.chunks(1).try_for_each(|page| draft.add(page)))?;
    written.close(disk);
    Ok(())
}

impl Kept {
    /// A step that leaves the term, vote and claim unchanged.
    fn step<'a>(&self, previous: Position, says: Says<'a>) -> Step<'a> {
        Step { hard: self.hard, keep_from: self.keep_from, previous, says }
    }
}
