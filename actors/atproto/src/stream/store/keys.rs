//! The key cache: the archive's table of identities (`identities-N`), as actors use it.
//!
//! Programs map the file. Actors have only [`Disk`], and a real node serves their reads from such a mapping: the intake
//! writes, and its workers read, without locks or system calls.
//!
//! The file is never synced, so a slot may be torn or hold a key that was rotated long ago. Every read therefore names the
//! fingerprint that the store trusts. Anything else, including a disk error, is a miss and costs a lookup in the directory.

use crate::identity::table::{self, FORMAT};
use contract::disk::File;
use contract::{Disk, DiskError, Open, Wall};
use sha2::{Digest, Sha256};

const PREFIX: &str = "identities-";
const SLOT_BYTES: u64 = 64;
const FIRST_SLOTS: u64 = 4;
/// Slots in one read, which is also how many each write copies while the table grows.
const GROUP: u64 = 8;
/// No search is this long unless the table is overfull.
const READS_MAX: u64 = 256;
const NANOS: i64 = 1_000_000_000;

/// Check and version, name (2 words), x coordinate (4), then expiry and the key's tag.
type Slot = [u64; 8];

/// Identifies a key, given as `did:key`.
pub(crate) fn fingerprint(key: &str) -> u64 {
    u64::from_le_bytes(Sha256::digest(key).as_chunks().0[0])
}

/// The reference that a worker gets in place of a key that is in the cache.
pub(crate) fn reference(did: &str, key: &str) -> String {
    format!("{did}#{}", fingerprint(key))
}

#[derive(Clone, Copy, Debug)]
struct Table {
    number: u64,
    file: File,
    slots: u64,
    seed: u64,
    used: u64,
    /// Slots of the older table that were copied into this one.
    copied: u64,
}

/// The newest table, and the one before it while that is being copied.
#[derive(Clone, Debug, Default)]
pub struct Keys {
    newest: Option<Table>,
    older: Option<Table>,
}

impl Keys {
    /// Opens the tables that can be read.
    pub fn open(disk: &mut Disk<'_>) -> Keys {
        let numbers = numbers(disk).unwrap_or_default();
        let mut tables = numbers.into_iter().rev().filter_map(|number| Table::open(number, disk));
        Keys { newest: tables.next(), older: tables.next() }
    }

    /// An account's key as `did:key`, if it has that fingerprint.
    pub(crate) fn get(&self, did: &str, trusted: u64, disk: &mut Disk<'_>) -> Option<String> {
        self.untrusted(did, disk).filter(|key| fingerprint(key) == trusted)
    }

    /// The key in an account's slot, which may have been rotated.
    pub fn untrusted(&self, did: &str, disk: &mut Disk<'_>) -> Option<String> {
        let name = table::name(did);
        let mut slots = self.newest.iter().chain(&self.older).filter_map(|table| table.find(name, disk).ok()?);
        let (_, [.., a, b, c, d, last]) = slots.find(|(_, slot)| is_intact(slot))?;
        table::unpack_key([a, b, c, d, last])
    }

    /// The key that a worker was given, by value or by [`reference`].
    pub(crate) fn resolve(&mut self, key: String, disk: &mut Disk<'_>) -> Option<String> {
        let Some((did, trusted)) = key.rsplit_once('#') else { return Some(key) };
        let trusted = trusted.parse().ok()?;
        self.get(did, trusted, disk).or_else(|| {
            // The table may have grown.
            for table in self.newest.iter().chain(&self.older) {
                disk.close(table.file);
            }
            *self = Keys::open(disk);
            self.get(did, trusted, disk)
        })
    }

    /// Stores a key, given as `did:key`. `random` seeds a new table.
    ///
    /// # Errors
    /// When the key is malformed or the disk fails. The cache stays usable.
    pub fn put(
        &mut self,
        did: &str,
        key: &str,
        expires: Wall,
        random: u64,
        disk: &mut Disk<'_>,
    ) -> Result<(), DiskError> {
        let [first, second] = table::name(did);
        let [a, b, c, d, tag] = table::pack_key(key).ok_or(DiskError::Invalid)?;
        let expires = (expires.0 / NANOS).clamp(0, i64::from(u32::MAX)) as u64;
        let mut slot = [0, first, second, a, b, c, d, expires << 32 | tag];
        slot[0] = u64::from(table::check(&slot[1..])) << 32;
        if self.newest.is_none_or(|table| table.used >= table.slots * table::LOAD_MAX as u64 / 100) {
            self.grow(random, disk)?;
        }
        let newest = self.newest.as_mut().ok_or(DiskError::NotFound)?;
        newest.insert(&slot, true, disk)?;
        if let Some(older) = self.older {
            // Unreadable slots are dropped, so that a bad sector does not stop the growth.
            for slot in older.read(newest.copied, GROUP, disk).unwrap_or_default().iter().filter(|it| is_intact(it)) {
                newest.insert(slot, false, disk)?;
            }
            newest.copied = newest.copied.saturating_add(GROUP);
            if newest.copied >= older.slots {
                self.older = None;
                disk.close(older.file);
                for number in numbers(disk)?.into_iter().filter(|number| *number != newest.number) {
                    disk.unlink(&path(number))?;
                }
            }
        }
        newest.write_header(self.older.is_some(), disk)
    }

    fn grow(&mut self, random: u64, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        let number = numbers(disk)?.last().map_or(1, |last| last.saturating_add(1));
        let (slots, seed) = self.newest.map_or((FIRST_SLOTS, random), |table| (2 * table.slots, table.seed));
        let table = Table { number, file: disk.open(&path(number), Open::CreateNew)?, slots, seed, used: 0, copied: 0 };
        let sized = disk.truncate(table.file, (slots + 1) * SLOT_BYTES);
        if let Err(error) = sized.and_then(|()| table.write_header(self.newest.is_some(), disk)) {
            disk.close(table.file);
            return disk.unlink(&path(number)).and(Err(error));
        }
        if let Some(older) = self.older {
            disk.close(older.file);
        }
        self.older = self.newest.replace(table);
        Ok(())
    }

    /// Counts the slots in use, after a program has changed the table through a mapping.
    pub(super) fn recount(self, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        let Some(mut table) = self.newest else { return Ok(()) };
        table.used = 0;
        for from in (0..table.slots).step_by(1_024) {
            table.used += table.read(from, 1_024, disk)?.iter().filter(|slot| !is_empty(slot)).count() as u64;
        }
        table.write_header(self.older.is_some(), disk)?;
        disk.sync(table.file)
    }
}

impl Table {
    fn open(number: u64, disk: &mut Disk<'_>) -> Option<Table> {
        let file = disk.open(&path(number), Open::Write).ok()?;
        let slots = (disk.len(file).unwrap_or(0) / SLOT_BYTES).saturating_sub(1);
        if let (Ok(&[[FORMAT, seed, _, used, copied, ..]]), 2..) = (read(file, 0, 1, disk).as_deref(), slots) {
            return Some(Table { number, file, slots, seed, used: used.min(slots), copied });
        }
        disk.close(file);
        None
    }

    fn read(&self, from: u64, count: u64, disk: &mut Disk<'_>) -> Result<Vec<Slot>, DiskError> {
        read(self.file, from.min(self.slots) + 1, count, disk)
    }

    /// The slot with that name, or else the empty one where it belongs.
    fn find(&self, name: [u64; 2], disk: &mut Disk<'_>) -> Result<Option<(u64, Slot)>, DiskError> {
        let mut at = table::home(name, self.seed, self.slots as usize) as u64;
        for _ in 0..READS_MAX.min(self.slots) {
            for slot in self.read(at, GROUP, disk)? {
                if is_empty(&slot) || slot[1..3] == name {
                    return Ok(Some((at, slot)));
                }
                at = (at + 1) % self.slots;
            }
        }
        Ok(None)
    }

    fn insert(&mut self, slot: &Slot, replaces: bool, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        let Some((at, found)) = self.find([slot[1], slot[2]], disk)? else {
            // A power loss has left the count too low. The next write grows the table.
            self.used = self.slots;
            return Err(DiskError::NoSpace);
        };
        if replaces || is_empty(&found) {
            write(self.file, at + 1, slot, disk)?;
        }
        self.used += u64::from(is_empty(&found));
        Ok(())
    }

    fn write_header(&self, is_growing: bool, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        write(self.file, 0, &[FORMAT, self.seed, u64::from(is_growing), self.used, self.copied, 0, 0, 0], disk)
    }
}

fn is_empty(slot: &Slot) -> bool {
    slot[1..3] == [0, 0]
}

fn is_intact(slot: &Slot) -> bool {
    !is_empty(slot) && slot[0] >> 32 == u64::from(table::check(&slot[1..]))
}

fn read(file: File, from: u64, count: u64, disk: &mut Disk<'_>) -> Result<Vec<Slot>, DiskError> {
    let bytes = disk.read_range(file, from * SLOT_BYTES, (count * SLOT_BYTES) as usize)?;
    Ok(bytes.as_chunks::<8>().0.as_chunks::<8>().0.iter().map(|slot| slot.map(u64::from_ne_bytes)).collect())
}

fn write(file: File, at: u64, slot: &Slot, disk: &mut Disk<'_>) -> Result<(), DiskError> {
    let words = slot.map(u64::to_ne_bytes);
    let mut done = 0;
    while done < SLOT_BYTES {
        done += disk.write_at(file, at * SLOT_BYTES + done, &words.as_flattened()[done as usize..])? as u64;
    }
    Ok(())
}

fn path(number: u64) -> String {
    format!("{PREFIX}{number}")
}

fn numbers(disk: &mut Disk<'_>) -> Result<Vec<u64>, DiskError> {
    let names = disk.list(".")?;
    let mut numbers: Vec<u64> = names.iter().filter_map(|name| name.strip_prefix(PREFIX)?.parse().ok()).collect();
    numbers.sort_unstable();
    Ok(numbers)
}
