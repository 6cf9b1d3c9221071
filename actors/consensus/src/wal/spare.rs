//! A start on a disk that has no room for a copy of the log.
//!
//! Other programs can take the reserve, but not the blocks of a file. Such a start shortens the spare file and continues
//! the old log file. That needs room for a copy of the last append, so the spare file grows before a larger append.

use super::kept::Kept;
use super::record::Step;
use super::segment;
use crate::raft::Entry;
use contract::{Disk, DiskError, Open};
use log::{Failure, Name, Names, Reserve, Segment};

/// The name says that it holds no data.
const SPARE: &str = "cache.spare";
const BYTES_MAX: u64 = 1 << 20;
/// A start frees at least this much for an election and some deletes.
const FREED_MIN: u64 = 8 << 10;
/// A huge disk that is all but unused, like most simulated ones, needs no spare file yet.
const AMPLE_BYTES: u64 = 512 << 30;
const UNUSED_BYTES: u64 = 256 << 20;

/// The sizes of the spare file, in bytes.
#[derive(Clone, Debug, Default)]
pub(super) struct Spare {
    len: u64,
    /// Its size while the log is sealed; 0 if the disk needs no spare file.
    usual: u64,
}

impl Spare {
    /// Gives the file its usual size if there is room. The log must be sealed.
    pub(super) fn replenish(&mut self, disk: &mut Disk<'_>) {
        if self.usual == 0 {
            let Ok(space) = disk.space() else { return };
            if space.free > AMPLE_BYTES && space.total.saturating_sub(space.free) < UNUSED_BYTES {
                return;
            }
            self.usual = (Reserve::size(disk) / 8).min(BYTES_MAX);
            self.len = resize(|len| len, disk).unwrap_or(0);
        }
        if self.len < self.usual && Reserve::room(disk) >= self.usual {
            self.set_len(self.usual, disk);
        }
        self.shrink_to(0, disk);
    }

    /// Grows the file to `bytes`, unless an append of that size would no longer fit.
    pub(super) fn grow_to(&mut self, bytes: u64, disk: &mut Disk<'_>) {
        if self.usual > 0 && self.len < bytes && disk.space().is_ok_and(|space| space.free >= 2 * bytes - self.len) {
            self.set_len(bytes, disk);
        }
    }

    /// Shrinks the file to `bytes`, but not below its usual size. Returns whether it was larger.
    pub(super) fn shrink_to(&mut self, bytes: u64, disk: &mut Disk<'_>) -> bool {
        let is_larger = self.len > bytes.max(self.usual);
        if is_larger {
            self.set_len(bytes.max(self.usual), disk);
        }
        is_larger
    }

    fn set_len(&mut self, bytes: u64, disk: &mut Disk<'_>) {
        self.len = resize(|_| bytes, disk).unwrap_or(self.len);
    }
}

/// Tries to change the spare file's length, and returns the length that it then has.
fn resize(wanted: impl FnOnce(u64) -> u64, disk: &mut Disk<'_>) -> Result<u64, DiskError> {
    let file = disk.open(SPARE, Open::Create)?;
    if let Ok(len) = disk.len(file) {
        let wanted = wanted(len);
        if wanted < len {
            let _ = disk.truncate(file, wanted);
        } else {
            let _ = disk.append_all(file, &vec![0xff; (wanted - len) as usize]);
        }
    }
    let len = disk.len(file);
    disk.close(file);
    len
}

/// The most that [`continue_log`] writes after an append of these entries.
pub(super) fn start_bytes(entries: &[Entry], sector_bytes: usize) -> u64 {
    const STEP_BYTES: usize = 512;
    // An entry's weight assumes a short term and index.
    const POSITION_BYTES: usize = 8;
    let copy: usize = entries.iter().map(|entry| entry.weight() + POSITION_BYTES).sum();
    (copy + 2 * (sector_bytes + STEP_BYTES)) as u64
}

/// Frees `needed` bytes and half of the rest. The other half is for later starts, since another program may take this one.
fn release(needed: u64, disk: &mut Disk<'_>) {
    let left = resize(|len| len.saturating_sub(needed + FREED_MIN) / 2, disk);
    // A copy-on-write file system may be too full to truncate.
    if left.is_err() || disk.space().is_ok_and(|space| space.free < needed) {
        let _ = disk.unlink(SPARE);
    }
}

/// Continues a log file that has lost nothing but its last `torn` bytes, and removes the files that it has `replaced`.
///
/// Every step but the last was synced before the next was written. The last may exist only in the page cache, so its
/// entries are appended again, and a seal repeats the rest. Recovery gives the same result with either copy or both.
pub(super) fn continue_log(
    name: Name,
    torn: u64,
    replaced: &[Name],
    kept: &Kept,
    sector_bytes: usize,
    names: &mut Names,
    disk: &mut Disk<'_>,
) -> Result<Segment, Failure> {
    let (mut file, contents) = Segment::open::<Step<'static>>(name, disk).map_err(Failure::Refused)?;
    // A faulty second read must not decide where the file is cut.
    let is_same = contents.torn == torn && !contents.end_is_lost;
    let Some(last) = contents.groups.last().and_then(|group| group.entries.last()).filter(|_| is_same) else {
        file.close(disk);
        return Err(Failure::Refused(DiskError::Io));
    };
    let has_entries = !last.entries().is_empty();
    if let [.., original, copy] = &contents.groups[..]
        && has_entries
        && original.entries == copy.entries
    {
        // A start ended before its seal. Nothing relies on its copy, and there may be no room for a second one.
        file.close(disk);
        cut(name, original.place.end, disk).map_err(Failure::Refused)?;
        return continue_log(name, 0, replaced, kept, sector_bytes, names, disk);
    }
    release(start_bytes(last.entries(), sector_bytes), disk);
    file.confirm_name(names, disk)?;
    // Power losses can bring back many removed files, and the seal may need their space. They can go once this name is durable.
    for old in replaced {
        let _ = disk.unlink(&old.to_string());
    }
    let mut file = file.resume(disk)?;
    if has_entries {
        file.append_apart(sector_bytes, &[last], disk)?;
    }
    segment::seal(&mut file, kept, sector_bytes, disk)?;
    Ok(file)
}

fn cut(name: Name, len: u64, disk: &mut Disk<'_>) -> Result<(), DiskError> {
    let file = disk.open(&name.to_string(), Open::Write)?;
    let done = disk.truncate(file, len);
    disk.close(file);
    done
}
