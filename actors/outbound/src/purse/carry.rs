//! Carries the purse's spending across a restore, because money that was spent stays spent.

use super::{Entry, LOG};
use crate::boundary::salvage::{FILE_BYTES, salvage};
use contract::{Disk, DiskError, Halt, Open, codec};
use log::{Log, Names};
use std::collections::BTreeMap;

/// Continues the log on the `restored` disk with the readable entries of the `present` one, and returns their number.
/// `present` should discard writes.
///
/// # Errors
/// If the restored log is damaged or has another history, or a disk refuses.
pub fn carry(present: &mut Disk<'_>, restored: &mut Disk<'_>, random: u64) -> Result<u64, Halt> {
    let mut saved = BTreeMap::new();
    let mut log = Log::recover((LOG, FILE_BYTES), random, restored, |at, entry: Entry| _ = saved.insert(at, entry))?;
    let mut entries = salvage::<Entry>(LOG, present)?;
    let differs = |(at, ours): (&u64, &Entry)| saved.get(at).is_some_and(|it| codec::encode(it) != codec::encode(ours));
    let intact = Log::<Entry>::recover((LOG, FILE_BYTES), random, present, |_, _| {}).ok();
    // Files that a start would remove may have entries that never counted.
    if entries.range(intact.as_ref().map_or(0, Log::start)..).any(differs) {
        return Err(Halt::new("its spending does not continue that of the backup, as after a replacement of its disk"));
    }
    let newer = entries.split_off(&log.next());
    if !newer.is_empty() && intact.is_some() {
        // Entries keep their numbers, so that a later restore can compare them too.
        replace_files(present, restored)?;
    } else {
        // Each entry replaces one value, so a lost one matters only if it was the last of its value.
        for batch in Vec::from_iter(newer.values().cloned()).chunks(crate::BATCH) {
            log.append_all(batch, restored)?;
        }
    }
    Ok(newer.len() as u64)
}

fn replace_files(from: &mut Disk<'_>, to: &mut Disk<'_>) -> Result<(), DiskError> {
    for name in Names::new(0).find(LOG, to)? {
        to.unlink(&name.to_string())?;
    }
    for name in Names::new(0).find(LOG, from)? {
        let (source, target) =
            (from.open(&name.to_string(), Open::Read)?, to.open(&name.to_string(), Open::CreateNew)?);
        to.append_all(target, &from.read_all(source)?)?;
        to.sync(target)?;
        from.close(source);
        to.close(target);
    }
    to.sync_dir(".")
}

#[cfg(test)]
mod tests {
    use super::*;
    use kit::FakeDisk;

    fn disk_with(sessions: &[u64]) -> FakeDisk {
        let mut storage = FakeDisk::default();
        let disk = &mut Disk::new(&mut storage);
        let mut log = Log::recover((LOG, FILE_BYTES), 0, disk, |_, _: Entry| {}).unwrap();
        for session in sessions {
            log.append_all(&[Entry::Forgotten(*session)], disk).unwrap();
        }
        storage
    }

    /// The entries after a restore of the backup `[1, 2]`.
    fn carried(mut present: FakeDisk) -> Option<Vec<u64>> {
        let mut restored = disk_with(&[1, 2]);
        carry(&mut Disk::new(&mut present), &mut Disk::new(&mut restored), 1 << 40).ok()?;
        restored.power_loss();
        let mut found = Vec::new();
        let each = |_, entry| found.extend(if let Entry::Forgotten(session) = entry { Some(session) } else { None });
        Log::recover((LOG, FILE_BYTES), 0, &mut Disk::new(&mut restored), each).unwrap();
        Some(found)
    }

    #[test]
    fn the_longer_history_wins_even_if_it_is_damaged_and_another_one_is_refused() {
        assert_eq!(carried(disk_with(&[1, 2, 3, 4])), Some(vec![1, 2, 3, 4]));
        assert_eq!(carried(disk_with(&[1])), Some(vec![1, 2]));
        assert_eq!(carried(disk_with(&[7, 8, 9])), None);
        let mut damaged = disk_with(&[1, 2, 3, 4]);
        damaged.change(&damaged.file(LOG), |bytes| bytes[17] ^= 1);
        assert_eq!(carried(damaged), Some(vec![1, 2, 3, 4]));
    }
}
