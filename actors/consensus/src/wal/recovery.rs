//! Boot: reads the files, decides what can be trusted, and writes that to new files.
//!
//! Appends are synced one by one, so a crash can tear only the last one. What the newest log file can show:
//!
//! | found | meaning | action |
//! |---|---|---|
//! | no log file | a new disk | draw an id |
//! | whole steps to the end | everything was written | keep all |
//! | damage after the last whole step | an append that was never acknowledged | cut it off, and keep a copy |
//! | damage, then a step that follows from what is before it | corruption that lost no entries | keep all |
//! | damage, then a step that does not | acknowledged entries are lost | keep what is before, claim the newest end |
//! | the snapshot is damaged or gone | corruption | keep the log if it starts at the first entry, else claim its end |
//! | no whole head, or a bad sector after the last whole step | a promise may be lost | draw a new id |
//!
//! Whatever is kept is written to a new file: what was read may exist only in the page cache (after a failed sync, or a
//! rename that is not durable), and a torn tail must not come back. If entries or promises were lost, the damaged files
//! are renamed to `<name>-damaged` and not deleted. An operator may remove them.
//!
//! Corruption in the last step looks like an unfinished append until something follows it, and only a second sync for
//! each write could prevent that. A seal follows [`super::Config::seal_after`] after the last write.

use super::kept::{Kept, Snapshot};
use super::record::{Head, Says, SnapshotFile, Step};
use super::segment::{LOG, SNAPSHOT};
use crate::raft::{Position, Tail};
use contract::{Disk, DiskError, Halt};
use log::{Contents, Name, Names, Segment};

/// The condition of a disk at boot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// No log file: the disk is new.
    Fresh,
    /// Every acknowledged write is intact.
    Whole {
        /// Bytes after the last whole step, which are cut off.
        torn: u64,
    },
    /// Acknowledged entries are lost.
    Rotten {
        /// The last position that the log had.
        claim: Position,
    },
    /// Too little to keep earlier promises: the disk counts as a new one.
    Forgotten,
}

/// The result of reading a disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovered {
    /// The contents that can be trusted.
    pub kept: Kept,
    /// Whether anything was lost.
    pub verdict: Verdict,
}

/// Reads and checks the newest log file. `fresh` is the disk's id if it needs a new one.
///
/// # Errors
/// If the whole disk fails and not only a part of it: try again later.
pub fn read(logs: &[Name], snapshots: &[Name], fresh: u64, disk: &mut Disk<'_>) -> Result<Recovered, DiskError> {
    let Some(newest) = logs.last() else {
        return Ok(Recovered { kept: Kept::fresh(fresh), verdict: Verdict::Fresh });
    };
    let (file, contents) = Segment::open::<Step<'static>>(*newest, disk)?;
    if contents.torn > 0 {
        file.keep_tail(disk);
    }
    file.close(disk);
    let Some(head) = newest_head(&contents) else {
        return Ok(Recovered { kept: Kept::fresh(fresh), verdict: Verdict::Forgotten });
    };
    let snapshot = match &head.snapshot {
        Some(snapshot) => read_snapshot(snapshot, snapshots, disk)?,
        None => None,
    };
    let kept = Kept { founding: head.founding.clone(), snapshot, ..Kept::fresh(head.disk) };
    let torn = contents.torn;
    let steps: Vec<Step<'_>> = contents.into_entries().collect();
    Ok(replay(kept, &steps, torn))
}

/// Reads the log and the snapshot of a stopped member. `disk` should discard writes.
///
/// # Errors
/// If entries, promises or the snapshot are lost.
pub fn verify(disk: &mut Disk<'_>) -> Result<(), Halt> {
    let (logs, snapshots) = (Names::new(0).find(LOG, disk)?, Names::new(0).find(SNAPSHOT, disk)?);
    let Some(&log) = logs.last() else { return Ok(()) };
    let Recovered { kept, verdict } = read(&logs, &snapshots, 1, disk)?;
    let (file, contents) = Segment::open::<Step<'static>>(log, disk)?;
    file.close(disk);
    // A start does without the snapshot while the log has all entries, but the disk has still lost data.
    if kept.snapshot.is_none() && newest_head(&contents).is_some_and(|head| head.snapshot.is_some()) {
        return Err(Halt::new(format!("the snapshot of {log} is damaged or missing")));
    }
    match verdict {
        Verdict::Rotten { .. } | Verdict::Forgotten => Err(Halt::new(format!("{log} is damaged"))),
        Verdict::Fresh | Verdict::Whole { .. } => Ok(()),
    }
}

/// The newest head, unless data after the last whole step may be lost.
fn newest_head(contents: &Contents<Step<'static>>) -> Option<Head> {
    if contents.end_is_lost {
        return None;
    }
    let mut steps = contents.groups.iter().rev().flat_map(|group| &group.entries);
    steps.find_map(|step| if let Says::Head(head) = &step.says { Some(head.clone()) } else { None })
}

/// The snapshot's pages; `None` if any of them is damaged or missing.
fn read_snapshot(
    wanted: &SnapshotFile,
    snapshots: &[Name],
    disk: &mut Disk<'_>,
) -> Result<Option<Snapshot>, DiskError> {
    let Some(name) = snapshots.iter().find(|name| name.number == wanted.file) else { return Ok(None) };
    let contents = match Segment::open(*name, disk) {
        Ok((file, contents)) => {
            file.close(disk);
            contents
        }
        // The log could be read, so the disk as a whole works.
        Err(DiskError::Io) => return Ok(None),
        Err(error) => return Err(error),
    };
    let lost = contents.lost.is_some();
    let pages: Vec<_> = contents.into_entries().collect();
    let whole = !lost && pages.len() as u64 == wanted.pages;
    Ok(whole.then(|| Snapshot { meta: wanted.meta.clone(), pages, name: *name }))
}

/// Replays the steps in order.
fn replay(mut kept: Kept, steps: &[Step<'_>], torn: u64) -> Recovered {
    let covered = kept.covered();
    kept.log = Tail::behind(covered);
    let mut end = Position::default();
    for step in steps {
        replay_step(&mut kept.log, covered, step);
        // These count even behind a gap in the entries: the member has acted on them.
        kept.hard = step.hard;
        kept.keep_from = step.keep_from;
        end = step.end();
    }
    if kept.log.last().index < covered.index {
        kept.log = Tail::behind(covered);
    }
    // Without its snapshot, a log starts at the first entry and is filled again from there.
    kept.keep_from = kept.keep_from.min(covered.index.saturating_add(1));
    kept.log.trim(kept.keep_from);
    if kept.log.last() == end {
        return Recovered { kept, verdict: Verdict::Whole { torn } };
    }
    // A leader may have counted the lost entries, so this member must not elect a candidate that lacks them.
    let claim = kept.hard.claim.map_or(end, |earlier| earlier.max(end));
    kept.hard.claim = Some(claim);
    Recovered { kept, verdict: Verdict::Rotten { claim } }
}

/// Takes a step's entries, unless entries before them are missing that no snapshot covers.
fn replay_step(log: &mut Tail, covered: Position, step: &Step<'_>) {
    if !log.holds(step.previous) {
        if step.previous.index > covered.index {
            return;
        }
        *log = Tail::behind(step.previous);
    }
    log.replace_after(step.previous, step.entries());
}

/// Renames the files that lost data: the newest log file and its snapshot.
///
/// # Errors
/// If the disk fails.
pub fn keep_evidence(
    logs: &[Name],
    snapshots: &[Name],
    found: &Recovered,
    disk: &mut Disk<'_>,
) -> Result<(), DiskError> {
    if !matches!(found.verdict, Verdict::Rotten { .. } | Verdict::Forgotten) {
        return Ok(());
    }
    let whole = found.kept.snapshot.as_ref().map(|snapshot| snapshot.name);
    if let Some(newest) = logs.last() {
        newest.set_aside(disk)?;
    }
    for name in snapshots.iter().filter(|name| Some(**name) != whole) {
        name.set_aside(disk)?;
    }
    Ok(())
}
