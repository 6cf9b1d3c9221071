//! A start on a disk that has no room for a copy of the log.
//!
//! Other programs can take the reserve, but not the blocks of a file. Such a start removes the spare file, which makes room
//! for an election and some deletes, and continues the old log file.

use super::record::Step;
use crate::raft::Hard;
use contract::{Disk, DiskError, Open};
use journal::{Failure, Name, Names, Reserve, Segment};

/// The name says that it holds no data.
const SPARE: &str = "cache.spare";
const BYTES_MAX: u64 = 1 << 20;
/// A huge disk that is all but unused, like most simulated ones, needs no spare file yet.
const AMPLE_BYTES: u64 = 512 << 30;
const UNUSED_BYTES: u64 = 256 << 20;

/// Creates or completes the spare file if there is room. Returns whether nothing is left to do.
pub(super) fn keep(disk: &mut Disk<'_>) -> bool {
    let Ok(space) = disk.space() else { return true };
    if space.free > AMPLE_BYTES && space.total.saturating_sub(space.free) < UNUSED_BYTES {
        return false;
    }
    let bytes = (Reserve::size(disk) / 8).min(BYTES_MAX);
    if Reserve::room(disk) < bytes {
        return false;
    }
    let Ok(file) = disk.open(SPARE, Open::Create) else { return false };
    let filled = disk.len(file).and_then(|len| disk.append_all(file, &vec![0xff; bytes.saturating_sub(len) as usize]));
    disk.close(file);
    filled.is_ok()
}

/// Continues a log file that has lost nothing but its last `torn` bytes.
///
/// Every step but the last was synced before the next was written. The last may exist only in the page cache, so it is
/// appended again, with `hard`. Recovery gives the same result with either copy or both.
pub(super) fn continue_log(
    name: Name,
    torn: u64,
    hard: Hard,
    apart: usize,
    names: &mut Names,
    disk: &mut Disk<'_>,
) -> Result<Segment, Failure> {
    let (mut file, contents) = Segment::open::<Step<'static>>(name, disk).map_err(Failure::Refused)?;
    // A faulty second read must not decide where the file is cut.
    let is_same = contents.torn == torn && !contents.end_is_lost;
    let Some(last) = contents.into_entries().last().filter(|_| is_same) else {
        file.close(disk);
        return Err(Failure::Refused(DiskError::Io));
    };
    let _ = disk.unlink(SPARE);
    file.confirm_name(names, disk)?;
    let mut file = file.resume(disk)?;
    file.append_apart(apart, &[Step { hard, ..last }], disk)?;
    Ok(file)
}
