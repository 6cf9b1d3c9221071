//! Refuses a directory that was copied without one of its logs or with outdated tombstones, since it would show deleted records.

use super::accounts::STATUS_FILES;
use super::deletions::{self, Verdict};
use super::{Config, Limits, MESSAGES_LOG, Store, StoreError, TOMBSTONES_LOG, create_marker};
use crate::planted::Planted;
use crate::segment::SegmentError;
use contract::Disk;
use log::Failure;
use std::sync::Arc;

/// Exists until a directory without tombstones has passed the check. Opening the store may start a new log, which would
/// hide the loss from the next start.
const UNCHECKED: &str = "tombstones.unchecked";
/// Starts the name of an empty file. The rest says how many entries the log of deletions had when the log of messages was
/// last cut. Later deletions are replayed from the messages.
const LENGTH: &str = "archive.deletions-";

fn recorded_lengths(disk: &mut Disk<'_>) -> Result<Vec<u64>, Failure> {
    let files = disk.list(".").map_err(Failure::Refused)?;
    Ok(files.iter().filter_map(|file| file.strip_prefix(LENGTH)?.parse().ok()).collect())
}

/// Refuses a log of deletions that is shorter than it once was. Returns the recorded lengths.
pub(super) fn check_length(entries: u64, disk: &mut Disk<'_>) -> Result<Vec<u64>, StoreError> {
    let recorded = recorded_lengths(disk)?;
    if recorded.iter().any(|recorded| *recorded > entries) { Err(outdated()) } else { Ok(recorded) }
}

/// Replaces the `recorded` lengths.
pub(super) fn record_length(entries: u64, recorded: &mut Vec<u64>, disk: &mut Disk<'_>) -> Result<(), Failure> {
    if entries == 0 || create_marker(&format!("{LENGTH}{entries}"), disk).map_err(Failure::Refused)? {
        return Ok(());
    }
    for earlier in std::mem::replace(recorded, vec![entries]).into_iter().filter(|earlier| *earlier < entries) {
        // A marker that stays does no harm.
        let _ = disk.unlink(&format!("{LENGTH}{earlier}"));
    }
    Ok(())
}

impl Store {
    /// Checks that the directory has the logs that its segments need. Call it before [`Store::open`]. If there is no log of
    /// deletions, it reads all segments, once, and leaves a few file handles open.
    ///
    /// # Errors
    /// [`SegmentError::Missing`] or [`SegmentError::Damaged`] with the log's name, or those of [`Store::open`].
    pub fn check_logs(config: &Arc<Config>, random: [u64; 2], disk: &mut Disk<'_>) -> Result<(), StoreError> {
        Store::check_logs_within(config, random, Limits::default(), disk)
    }

    /// Like [`Store::check_logs`], with the limits of a run.
    pub(crate) fn check_logs_within(
        config: &Arc<Config>,
        random: [u64; 2],
        limits: Limits,
        disk: &mut Disk<'_>,
    ) -> Result<(), StoreError> {
        let files = disk.list(".").map_err(Failure::Refused)?;
        let has = |name| files.iter().any(|file| is_numbered(file, name));
        let missing = |log: &str| Err(SegmentError::Missing(log.to_owned()).into());
        if !has("archive-segment") {
            return Ok(());
        }
        if !has(MESSAGES_LOG) {
            return missing(MESSAGES_LOG);
        }
        if !has(TOMBSTONES_LOG) && files.iter().any(|file| file.starts_with(LENGTH)) {
            return missing(TOMBSTONES_LOG);
        }
        if has(TOMBSTONES_LOG) && !files.iter().any(|file| file == UNCHECKED) {
            return Ok(());
        }
        create_marker(UNCHECKED, disk).map_err(Failure::Refused)?;
        // This store only reads, so the other limits do not concern it.
        let limits = Limits { paths_max: limits.paths_max, ..Limits::default() };
        let (store, _) = Store::open_within(config, random, Planted::default(), limits, disk)?;
        match deletions::check(&store, random[0], disk)? {
            Verdict::Complete => Ok(disk.unlink(UNCHECKED).map_err(Failure::Refused)?),
            Verdict::Undecided => Ok(()),
            Verdict::Incomplete if has(TOMBSTONES_LOG) => Err(outdated()),
            Verdict::Incomplete => {
                // A log that was started just now would compete with the one that the operator restores.
                let files = disk.list(".").map_err(Failure::Refused)?;
                for file in files.iter().filter(|file| is_numbered(file, TOMBSTONES_LOG)) {
                    disk.unlink(file).map_err(Failure::Refused)?;
                }
                missing(TOMBSTONES_LOG)
            }
        }
    }

    /// Checks that all records that a later message deletes are hidden. Reads all segments that can be read, and the table
    /// of accounts.
    ///
    /// # Errors
    /// [`SegmentError::Damaged`] if the log of deletions is older than the segments, or the disk refuses.
    pub fn verify_deletions(self, random: u64, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        match deletions::check(&self, random, disk)? {
            Verdict::Incomplete => Err(outdated()),
            Verdict::Complete | Verdict::Undecided => Ok(self.accounts.verify(disk)?),
        }
    }
}

impl StoreError {
    /// Whether a log or a file of statuses is missing, damaged or outdated, so that the whole directory must be restored.
    pub fn is_incomplete_copy(&self) -> bool {
        let StoreError::Segment(SegmentError::Damaged(file) | SegmentError::Missing(file)) = self else { return false };
        [MESSAGES_LOG, TOMBSTONES_LOG].contains(&file.as_str()) || file.starts_with(STATUS_FILES)
    }
}

fn outdated() -> StoreError {
    SegmentError::Damaged(TOMBSTONES_LOG.to_owned()).into()
}

/// Whether the file is `NAME-NUMBER...`, which a log's draft is not.
fn is_numbered(file: &str, name: &str) -> bool {
    file.strip_prefix(name)
        .and_then(|rest| rest.strip_prefix('-'))
        .is_some_and(|rest| rest.starts_with(char::is_numeric))
}
