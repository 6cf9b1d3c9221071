//! Checks the files of a stopped primary, and carries its records across a restore.

use super::LOG;
use super::index::is_filler;
use super::sealed::{self, Sealed};
use super::timelines::Timelines;
use crate::message::Record;
use crate::planted::Planted;
use crate::storage::{DIRECTORY, batches, salvage};
use contract::{Disk, Halt};
use log::{Failure, Log, Names};
use std::collections::BTreeSet;

/// The size of the log's files. The next start seals them.
const FILE_BYTES: u64 = 16 << 20;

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

/// Appends the readable records of the `present` ledger that the `restored` one lacks, and returns their number. If none
/// is damaged or trimmed, they keep their numbers.
///
/// # Errors
/// If the restored ledger is damaged, or a disk refuses.
pub fn carry(present: &mut Disk<'_>, restored: &mut Disk<'_>, random: u64) -> Result<u64, Halt> {
    let mut sealed = Sealed::open(&restored.list(DIRECTORY)?, Planted::default(), restored)?;
    let mut known = BTreeSet::new();
    let mut log = Log::recover((LOG, FILE_BYTES), random, restored, |_, record: Record| _ = known.insert(record.id))?;
    let first = log.next();
    let files = sealed::files_beyond(sealed.manifest().end, present)?;
    let mut add = |records: Vec<Record>| -> Result<(), Failure> {
        let mut new = Vec::new();
        for record in records.into_iter().filter(|record| !is_filler(record)) {
            if sealed.find(record.id, restored)?.is_none() && known.insert(record.id) {
                new.push(record);
            }
        }
        batches(&new).try_for_each(|batch| log.append_all(batch, restored).map(drop))
    };
    for name in files {
        add(salvage::<sealed::Row>(name, present)?.into_iter().map(|(_, row)| row.record).collect())?;
    }
    for name in Names::new(0).find(LOG, present)? {
        add(salvage(name, present)?.into_iter().map(|(_, record)| record).collect())?;
    }
    if log.next() > first {
        log.guard(restored);
        // A record may have another number now, and a timeline never uses a number twice.
        if Timelines::read(present)?.of(u64::MAX).is_some() {
            Timelines::default().begin(first, random, restored)?;
        }
    }
    Ok(log.next() - first)
}
