//! Checks the files of a stopped primary, and carries its records across a restore.

use super::index::{filler, is_filler};
use super::sealed::{self, Sealed};
use super::timelines::Timelines;
use super::{LOG, reuse};
use crate::message::Record;
use crate::planted::Planted;
use crate::storage::{DIRECTORY, batches, salvage};
use contract::{Disk, DiskError, Halt};
use log::{Failure, Log, Names, Segment};
use std::collections::BTreeMap;

/// The size of the log's files. The next start seals them.
const FILE_BYTES: u64 = 16 << 20;
/// The longest gap that is filled. The next start has all fillers in memory, so after a longer one numbers are reused.
const FILLERS_MAX: u64 = 4 << 20;
const FILLERS_AT_ONCE: u64 = 1 << 14;

/// Reads every record that is neither trimmed nor given up, and the whole index. It recovers the ledger as a start does,
/// so `disk` should discard writes.
///
/// # Errors
/// The first file that is damaged or missing.
pub fn verify(disk: &mut Disk<'_>) -> Result<(), Halt> {
    let damaged = |failure| match failure {
        Failure::Damaged { file, entry } => Halt::new(format!("{file} is damaged or missing at LSN {entry}")),
        other => other.into(),
    };
    let mut sealed = Sealed::open(&disk.list(DIRECTORY)?, Planted::default(), disk)?;
    let log = Log::<Record>::recover((LOG, FILE_BYTES), 0, disk, |_, _| {}).map_err(damaged)?;
    if !(log.start()..=log.next()).contains(&sealed.manifest().next()) {
        return Err(Halt::new(format!("{LOG}-* or ledger1.manifest-* is missing or out of date")));
    }
    sealed.verify_records(disk).map_err(damaged)?;
    sealed.verify_index(disk).map_err(|failure| match failure {
        Failure::Damaged { file, .. } => Halt::new(format!(
            "the index file {file} is damaged or missing; once it is removed, the next delivery rebuilds it from the records"
        )),
        other => other.into(),
    })
}

/// Appends the readable records of the `present` ledger that the `restored` one lacks, under the same numbers. `end` is the
/// next number of its log at a clean stop. Returns how many it has added, and how many are unreadable, if that is known.
///
/// # Errors
/// If the restored ledger is damaged, or a disk refuses.
pub fn carry(
    present: &mut Disk<'_>,
    restored: &mut Disk<'_>,
    random: u64,
    end: Option<u64>,
) -> Result<(u64, Option<u64>), Halt> {
    let mut target = Target::open(present, restored, random)?;
    let first = target.log.next();
    for name in sealed::files_beyond(target.sealed.manifest().end, present)? {
        target.add(salvage::<sealed::Row>(name, present)?.into_iter().map(|(lsn, row)| (lsn, row.record)), restored)?;
    }
    let files = Names::new(0).find(LOG, present)?;
    for (at, name) in files.iter().enumerate() {
        // A later file may have replaced entries that never counted.
        let limit = files.get(at + 1).map_or(u64::MAX, |next| next.first);
        target.add(salvage(*name, present)?.into_iter().filter(|(lsn, _)| *lsn < limit), restored)?;
    }
    let end = end.max(readable_end(present)?);
    target.fill_to(end.unwrap_or(0), restored)?;
    let Target { mut log, added, lost, reused_from, .. } = target;
    let unknown_from = end.is_none().then(|| log.next());
    if let Some(lsn) = [reused_from, unknown_from, reuse::first(present)?].into_iter().flatten().min() {
        reuse::record(lsn, restored)?;
    }
    if log.next() > first {
        log.guard(restored);
        // A record may have another number now, and a timeline never uses a number twice.
        if Timelines::read(present)?.of(u64::MAX).is_some() {
            Timelines::default().begin(first, random, restored)?;
        }
    }
    Ok((added, end.map(|_| lost)))
}

/// Notes that the ledger had records beyond its end, whose numbers it will use again.
///
/// # Errors
/// If the disk refuses.
pub fn roll_back(disk: &mut Disk<'_>) -> Result<(), Halt> {
    Ok(reuse::record(readable_end(disk)?.unwrap_or(1), disk)?)
}

/// The number after the log's last entry, unless that cannot be read.
fn readable_end(disk: &mut Disk<'_>) -> Result<Option<u64>, DiskError> {
    let Some(newest) = Names::new(0).find(LOG, disk)?.pop() else { return Ok(None) };
    let Ok((file, contents)) = Segment::open::<Record>(newest, disk) else { return Ok(None) };
    let next = file.next();
    file.close(disk);
    Ok((!contents.end_is_lost).then_some(next))
}

/// The restored ledger, while it gets the records of the present one.
struct Target {
    sealed: Sealed,
    log: Log<Record>,
    /// The numbers of the records in `log`, by id.
    recent: BTreeMap<u64, u64>,
    /// Says which numbers of the present ledger were trimmed or given up, if it can be read.
    manifest: Option<sealed::Manifest>,
    added: u64,
    lost: u64,
    /// The numbers of the gaps that were too long to fill.
    skipped: u64,
    /// The first number that stands for another record than it did.
    reused_from: Option<u64>,
}

impl Target {
    fn open(present: &mut Disk<'_>, restored: &mut Disk<'_>, random: u64) -> Result<Target, Halt> {
        let sealed = Sealed::open(&restored.list(DIRECTORY)?, Planted::default(), restored)?;
        let mut recent = BTreeMap::new();
        let log = Log::recover((LOG, FILE_BYTES), random, restored, |lsn, it: Record| _ = recent.insert(it.id, lsn))?;
        let present = Sealed::open(&present.list(DIRECTORY)?, Planted::default(), present);
        let manifest = present.ok().map(|sealed| sealed.manifest().clone());
        Ok(Target { sealed, log, recent, manifest, added: 0, lost: 0, skipped: 0, reused_from: None })
    }

    /// Takes rows in the order of their numbers.
    fn add(&mut self, rows: impl Iterator<Item = (u64, Record)>, disk: &mut Disk<'_>) -> Result<(), Failure> {
        let mut new = Vec::new();
        for (lsn, record) in rows {
            let mut next = self.log.next() + new.len() as u64;
            if lsn > next + self.skipped {
                self.append(&std::mem::take(&mut new), disk)?;
                self.fill_to(lsn, disk)?;
                next = self.log.next();
            }
            if is_filler(&record) {
                new.extend((lsn == next + self.skipped).then_some(record));
                continue;
            }
            let known = self.sealed.find(record.id, disk)?.or(self.recent.get(&record.id).copied());
            let now_at = known.unwrap_or(next);
            if now_at != lsn {
                self.reused_from = Some(self.reused_from.unwrap_or(u64::MAX).min(lsn).min(now_at));
            }
            if known.is_none() {
                self.recent.insert(record.id, next);
                self.added += 1;
                new.push(record);
            }
        }
        self.append(&new, disk)
    }

    /// Lets fillers keep the numbers before `end`, for which there are no records.
    fn fill_to(&mut self, end: u64, disk: &mut Disk<'_>) -> Result<(), Failure> {
        let start = self.log.next() + self.skipped;
        let gap = start..end.max(start);
        let untrimmed = self.manifest.as_ref().map_or(0, |it| it.first).max(gap.start)..end;
        self.lost += untrimmed.filter(|lsn| self.manifest.as_ref().is_none_or(|it| !it.is_lost(*lsn))).count() as u64;
        if gap.end - gap.start > FILLERS_MAX {
            self.reused_from.get_or_insert(self.log.next());
            self.skipped += gap.end - gap.start;
            return Ok(());
        }
        for first in gap.step_by(FILLERS_AT_ONCE as usize) {
            self.append(&vec![filler(); FILLERS_AT_ONCE.min(end - first) as usize], disk)?;
        }
        Ok(())
    }

    fn append(&mut self, records: &[Record], disk: &mut Disk<'_>) -> Result<(), Failure> {
        batches(records).try_for_each(|batch| self.log.append_all(batch, disk).map(drop))
    }
}
