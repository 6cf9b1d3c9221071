//! Record files: the buffer's three stores.

use crate::leftovers::Leftovers;
use crate::message::Record;
use contract::{Disk, DiskError, Open};
use log::{Failure, Name, Names, Segment};
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;

/// Where a process keeps its files.
pub const DIRECTORY: &str = ".";
/// Payload limit of a batch, in bytes: a batch and its ids must fit one append.
pub const BATCH_BYTES: usize = 256 * 1024;
/// Payload limit of a batch in a sealed file. Damage costs a whole batch, so these are short.
pub(crate) const SEALED_BATCH_BYTES: usize = 4_096;

/// Splits `records` into slices that each fit one batch; none is empty.
pub fn batches(records: &[Record]) -> impl Iterator<Item = &[Record]> {
    // A single record always fits: `record_bytes_max` is below the batch limit.
    split(records, BATCH_BYTES)
}

/// Splits `records` into slices of at most `bytes`, or of a single longer record.
pub(crate) fn split(records: &[Record], bytes: usize) -> impl Iterator<Item = &[Record]> {
    let mut rest = records;
    std::iter::from_fn(move || {
        let (batch, after) = rest.split_at(fitting(rest, bytes));
        rest = after;
        (!batch.is_empty()).then_some(batch)
    })
}

/// How many of the first records fit into `bytes`: at least one, if there is one.
pub fn fitting(records: &[Record], bytes: usize) -> usize {
    let mut size = 0;
    let fits = records.iter().take_while(|record| {
        size += weight(record);
        size <= bytes
    });
    fits.count().max(1).min(records.len())
}

/// The approximate size of a record in a batch or a page, in bytes.
pub fn weight(record: &Record) -> usize {
    record.payload.len() + 16
}

/// A store for records: a file, which may not exist yet, and the ids in it.
#[derive(Clone, Debug)]
pub struct Store {
    /// Its name in facts.
    pub place: &'static str,
    /// The base name of its files.
    pub log: &'static str,
    file: Option<Segment>,
    ids: BTreeSet<u64>,
    /// The size of the seals behind its appends.
    seal_bytes: u64,
    pub(crate) leftovers: Leftovers,
}

impl Store {
    /// A store without a file.
    pub const fn absent(place: &'static str, log: &'static str) -> Self {
        Store { place, log, file: None, ids: BTreeSet::new(), seal_bytes: 0, leftovers: Leftovers::new() }
    }

    /// Whether the file exists.
    pub fn exists(&self) -> bool {
        self.file.is_some()
    }

    /// Whether the file is missing or can still be appended to.
    pub fn is_sound(&self) -> bool {
        self.file.as_ref().is_none_or(Segment::is_sound)
    }

    /// The durable size in bytes, without seals.
    pub fn bytes(&self) -> u64 {
        self.file.as_ref().map_or(0, |file| file.len() - self.seal_bytes)
    }

    /// The ids of the durable records.
    pub fn ids(&self) -> &BTreeSet<u64> {
        &self.ids
    }

    /// Whether the record is durable here.
    pub fn holds(&self, id: u64) -> bool {
        self.ids.contains(&id)
    }

    /// Makes `records`, which must fit one batch, durable here; creates the file if there is none. After an error none
    /// of them counts as stored, and the caller must keep them elsewhere.
    pub fn append(&mut self, records: &[Record], names: &mut Names, disk: &mut Disk<'_>) -> Result<(), Failure> {
        assert!(!records.is_empty(), "an append has something to write");
        match &mut self.file {
            Some(file) => file.append(records, disk)?,
            None => self.file = Some(create(names.next(self.log), records, disk)?),
        }
        self.ids.extend(records.iter().map(|record| record.id));
        assert!(self.is_sound(), "what was just synced is sound");
        Ok(())
    }

    /// Lets the next boot tell damage to the last append from a torn write.
    pub(crate) fn guard(&mut self, disk: &mut Disk<'_>) {
        let Some(file) = &mut self.file else { return };
        let before = file.len();
        file.guard(disk);
        self.seal_bytes += file.len() - before;
    }

    /// Closes the file, and leaves its removal to the caller.
    pub(crate) fn release(&mut self, disk: &mut Disk<'_>) -> Option<Name> {
        let file = self.take_file()?;
        let name = *file.name();
        file.close(disk);
        Some(name)
    }

    fn take_file(&mut self) -> Option<Segment> {
        self.ids.clear();
        self.seal_bytes = 0;
        self.file.take()
    }

    /// Replaces the file with a new one that holds exactly `records`. After an error the old file stays.
    pub fn replace(&mut self, records: &[Record], names: &mut Names, disk: &mut Disk<'_>) -> Result<(), Failure> {
        assert!(!records.is_empty(), "a new file has something to keep");
        let file = create(names.next(self.log), records, disk)?;
        self.drop_file(disk);
        self.file = Some(file);
        self.ids = records.iter().map(|record| record.id).collect();
        Ok(())
    }

    /// Moves the file to `target`, replacing the one there. The new name is durable only after the directory is synced.
    pub fn rename_to(&mut self, target: &mut Store, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        self.file.as_mut().map_or(Ok(()), |file| file.rename(target.log, disk))?;
        target.drop_file(disk);
        target.file = self.file.take();
        target.ids = std::mem::take(&mut self.ids);
        target.seal_bytes = std::mem::take(&mut self.seal_bytes);
        Ok(())
    }

    /// Removes the file. After an error it may remain; the next boot then reads its records as duplicates.
    pub fn remove(&mut self, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        self.release(disk).map_or(Ok(()), |name| self.leftovers.unlink(name, disk))
    }

    fn drop_file(&mut self, disk: &mut Disk<'_>) {
        // If the file remains, the next boot reads its records as duplicates.
        let _ = self.remove(disk);
    }

    /// Reads the durable records back from the disk.
    pub fn read_back(&self, disk: &mut Disk<'_>) -> Result<Vec<Record>, Failure> {
        let records: Vec<Record> = self.file.as_ref().map_or_else(|| Ok(Vec::new()), |file| file.read_all(disk))?;
        assert!(records.iter().all(|record| self.holds(record.id)), "what is read back is known");
        Ok(records)
    }
}

/// Syncs the seals that the previous process left unsynced in the files of a log. Recovery does not rely on this, but a
/// power loss during it then has far fewer outcomes, so that `stormproof exhaust` can try them all.
///
/// Returns the names in the directory. Stored simulations depend on the number and order of these disk calls, so callers
/// reuse this listing.
pub(crate) fn sync_seals(log: &str, disk: &mut Disk<'_>) -> Result<Vec<String>, DiskError> {
    let listing = disk.list(DIRECTORY)?;
    let number = |name: &str| match Vec::from_iter(name.split('-'))[..] {
        [base, number, _, _, _, _] if base == log => number.parse::<u64>().ok(),
        _ => None,
    };
    let mut files = Vec::from_iter(listing.iter().filter_map(|name| Some((number(name)?, name))));
    files.sort_unstable();
    for (_, file) in files {
        sync_seal(file, disk);
    }
    Ok(listing)
}

/// Like [`sync_seals`], for files that are already listed.
pub(crate) fn sync_seals_of(files: &[Name], disk: &mut Disk<'_>) {
    for name in files {
        sync_seal(&name.to_string(), disk);
    }
}

/// Like [`sync_seals`], for one file.
fn sync_seal(path: &str, disk: &mut Disk<'_>) {
    if let Ok(file) = disk.open(path, Open::Write) {
        let _ = disk.sync(file);
        disk.close(file);
    }
}

/// The readable entries of a file that may be damaged, with their numbers.
pub(crate) fn salvage<T: DeserializeOwned>(name: Name, disk: &mut Disk<'_>) -> Result<Vec<(u64, T)>, DiskError> {
    match Segment::open(name, disk) {
        Ok((file, contents)) => {
            file.close(disk);
            Ok(contents.numbered().collect())
        }
        // Not a single sector can be read.
        Err(DiskError::Io) => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// Creates a file that holds exactly `records`.
fn create(name: Name, records: &[Record], disk: &mut Disk<'_>) -> Result<Segment, Failure> {
    let made = Segment::create(name, disk, |draft| {
        for batch in batches(records) {
            draft.add(batch)?;
        }
        // Boot knows that a first batch cannot be torn. A later one needs a seal to show that.
        if batches(records).count() > 1 { draft.add::<Record>(&[]) } else { Ok(()) }
    });
    made.map_err(|failure| abandon(name, failure, disk))
}

/// Creates and closes a file that holds exactly `records`, and ends with a seal.
pub(crate) fn create_sealed(name: Name, records: &[Record], disk: &mut Disk<'_>) -> Result<(), Failure> {
    let made = Segment::create(name, disk, |draft| {
        for batch in split(records, SEALED_BATCH_BYTES) {
            draft.add(batch)?;
        }
        draft.add::<Record>(&[])
    });
    made.map_err(|failure| abandon(name, failure, disk))?.close(disk);
    Ok(())
}

/// Gives up a file whose creation has failed.
fn abandon(name: Name, failure: Failure, disk: &mut Disk<'_>) -> Failure {
    match failure {
        Failure::Unknown(error) => {
            // The file may exist after all. Its records are then stored elsewhere too, or were never accepted.
            let _ = disk.unlink(&name.to_string());
            Failure::Refused(error)
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::{BATCH_BYTES, batches};
    use crate::message::Record;

    fn record(id: u64, bytes: usize) -> Record {
        Record { id, taken_at: contract::Wall::default(), payload: vec![7; bytes].into() }
    }

    #[test]
    fn layout_is_pinned() {
        let bytes = contract::codec::encode(&record(258, 2)).unwrap();
        assert_eq!(bytes, [0xfb, 2, 1, 0, 2, 7, 7]);
    }

    #[test]
    fn batches_cover_all_records_in_order_and_stay_under_their_limit() {
        let large: Vec<Record> = (0..20).map(|id| record(id, BATCH_BYTES / 3)).collect();
        let cut: Vec<usize> = batches(&large).map(<[Record]>::len).collect();
        assert_eq!(cut.iter().sum::<usize>(), 20);
        assert!(cut.iter().all(|&len| len == 2), "{cut:?}");
        assert_eq!(batches(&[]).count(), 0);
    }
}
