//! A bookie's storage: one journal for all ledgers, and an index of it in memory.
//!
//! A recovery must know whether a record is *absent* or *unknown*. Absent means that this disk never had it, and enough
//! such answers end a ledger there. So a bookie answers for one disk, which has an id:
//!
//! | found at boot | action |
//! |---|---|
//! | an empty disk | draws a new id |
//! | a complete journal | keeps its id: what is not there never was |
//! | a file that ends inside its last append | cuts that off and keeps its id: it was never acknowledged |
//! | any other invalid last append | cuts it off, and raises its id a little; for the old one, what is not there is in doubt |
//! | a damaged journal | keeps what can be read, and draws a new id; for the old one, what is not there is unknown |
//!
//! If the power fails right after an append, damage to it cannot be told from an append that was never finished. That
//! ends with the next write, after [`super::Config::seal_after`] at the latest. Bytes that a start cuts off are kept in a file.

mod compaction;

use super::notes::Notes;
use crate::chain::{Stretch, are_related, successor};
use crate::limits::OVERHEAD;
use crate::message::{LedgerId, Record, Sealed};
use crate::producers::{Last, PRODUCERS_MAX, Producers};
use compaction::STEP_ENTRIES;
use contract::{Actor, Context, Disk, DiskError, limit};
use log::{Failure, Log, Names, Segment};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The name of the journal.
const JOURNAL: &str = "bookie.log";
/// If a sealed ledger has at most this many committed records, they are all part of the reply.
const SHORT_LEDGER_RECORDS: u64 = 64;
/// Room for headers and seals, and on a larger disk for the rest of the blocks that two writes begin.
const SLACK_BYTES_MIN: u64 = 128;
const SLACK_BYTES_MAX: u64 = 16 << 10;

/// Entries that are written together have at least this many bytes, if there are so many, and at most this much more
/// than one request holds.
pub const BATCH_BYTES: usize = 384 << 10;

/// The store's limits in this run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub batch_bytes: usize,
    short_ledger_records: u64,
    step_entries: u64,
}

impl Limits {
    const USUAL: Limits =
        Limits { batch_bytes: BATCH_BYTES, short_ledger_records: SHORT_LEDGER_RECORDS, step_entries: STEP_ENTRIES };

    pub fn of<A: Actor>(ctx: &mut Context<'_, A>) -> Limits {
        Limits {
            batch_bytes: limit!(ctx, BATCH_BYTES, 128),
            short_ledger_records: limit!(ctx, SHORT_LEDGER_RECORDS, 1),
            // Each step begins a file and is followed by a pause, so tiny steps would not empty a full disk in time.
            step_entries: limit!(ctx, STEP_ENTRIES, 32),
        }
    }
}

/// An entry of the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Item {
    /// The disk's id from here on.
    Disk(u64),
    /// A record.
    Record {
        /// Its ledger.
        ledger: LedgerId,
        /// Its LSN.
        lsn: u64,
        /// All records of the ledger before this LSN are committed.
        confirmed: u64,
        /// The record.
        record: Record,
    },
    /// This ledger and older ones accept no more records.
    Sealed(LedgerId),
    /// Older ledgers of the same log are no longer needed.
    Start(LedgerId),
    /// Shows that the entries before it were complete.
    Rest,
}

/// The records of one bookie.
#[derive(Clone, Debug)]
pub struct Store {
    log: Log<Item>,
    index: Index,
    notes: Notes,
    /// The journal's end at the last trim, seal or start. Compacting later entries would gain nothing.
    dirty_until: u64,
    /// This start cut off an append that may have been complete, and found no other damage.
    pub(super) cut_in_doubt: bool,
}

#[derive(Clone, Debug, Default)]
struct Index {
    /// The disk's id; 0 until it has one.
    disk: u64,
    ledgers: BTreeMap<LedgerId, LedgerIndex>,
    /// The newest sealed ledger of each log.
    sealed: BTreeMap<u32, LedgerId>,
    /// The oldest needed ledger of each log.
    start: BTreeMap<u32, LedgerId>,
}

/// The records that a bookie has of one ledger.
#[derive(Clone, Debug, Default)]
struct LedgerIndex {
    /// Where each record is in the journal, and who appended it, by LSN.
    records: BTreeMap<u64, RecordSlot>,
    /// All records before this LSN are committed.
    confirmed: u64,
    /// The size of the records in the journal.
    bytes: u64,
    /// No record of this ledger is before this journal entry.
    oldest: u64,
}

#[derive(Clone, Copy, Debug)]
struct RecordSlot {
    /// The number of the record's journal entry.
    entry: u64,
    producer: u64,
    number: u64,
    /// The length of its payload.
    len: usize,
}

impl Item {
    /// The ledger and the LSN of a record.
    pub fn place(&self) -> Option<(LedgerId, u64)> {
        if let Item::Record { ledger, lsn, .. } = self { Some((*ledger, *lsn)) } else { None }
    }

    /// Its size, about.
    pub fn bytes(&self) -> usize {
        if let Item::Record { record, .. } = self { record.payload.len() + OVERHEAD } else { OVERHEAD }
    }
}

impl Index {
    fn apply(&mut self, entry: u64, item: &Item) {
        match item {
            Item::Disk(disk) => self.disk = *disk,
            Item::Record { ledger, lsn, confirmed, record } => {
                if self.is_needed(*ledger) {
                    let len = record.payload.len();
                    let held = RecordSlot { entry, producer: record.producer, number: record.number, len };
                    let kept = self
                        .ledgers
                        .entry(*ledger)
                        .or_insert_with(|| LedgerIndex { oldest: entry, ..LedgerIndex::default() });
                    if kept.records.insert(*lsn, held).is_none() {
                        kept.bytes += held.bytes(*ledger, *lsn);
                    }
                    kept.confirmed = kept.confirmed.max(*confirmed);
                }
            }
            Item::Sealed(ledger) => {
                let sealed = self.sealed.entry(ledger.log).or_insert(*ledger);
                *sealed = (*sealed).max(*ledger);
            }
            Item::Start(start) => {
                let known = self.start.entry(start.log).or_insert(*start);
                *known = (*known).max(*start);
                self.ledgers.retain(|ledger, _| ledger.log != start.log || ledger >= start);
            }
            Item::Rest => {}
        }
    }

    fn is_needed(&self, ledger: LedgerId) -> bool {
        self.start.get(&ledger.log).is_none_or(|start| *start <= ledger)
    }

    /// Whether this entry is a record that is needed and not anywhere else.
    fn is_at(&self, item: &Item, entry: u64) -> bool {
        let Item::Record { ledger, lsn, .. } = item else { return false };
        self.held(*ledger, *lsn).is_some_and(|held| held.entry == entry)
    }

    fn held(&self, ledger: LedgerId, lsn: u64) -> Option<&RecordSlot> {
        self.ledgers.get(&ledger)?.records.get(&lsn)
    }

    /// The entries that restore the disk's id, the seals and the trims.
    fn state(&self) -> Vec<Item> {
        let sealed = self.sealed.values().map(|ledger| Item::Sealed(*ledger));
        let starts = self.start.values().map(|ledger| Item::Start(*ledger));
        [Item::Disk(self.disk)].into_iter().chain(sealed).chain(starts).collect()
    }
}

impl Store {
    /// Opens the journal; `random` becomes the disk's id if it needs one. Returns whether data may have been lost.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn open(file_bytes: u64, random: u64, disk: &mut Disk<'_>) -> Result<(Store, bool), Failure> {
        let fresh = random.max(1);
        let (mut store, lost) = match Store::recover(file_bytes, random, disk) {
            Err(failure @ (Failure::Damaged { .. } | Failure::Refused(DiskError::Io))) => {
                salvage(&failure, fresh, disk)?;
                (Store::recover(file_bytes, random, disk)?, true)
            }
            recovered => (recovered?, false),
        };
        let is_in_doubt = store.log.is_in_doubt(disk)?;
        if store.index.disk == 0 {
            store.write(&[Item::Disk(fresh)], disk)?;
        } else if is_in_doubt && !lost {
            store.index.disk = successor(store.index.disk, random);
            store.save_state(disk)?;
        }
        // The new id is durable by now. In the other order, a crash would leave the old id with no sign of the cut.
        if is_in_doubt {
            store.log.clear_doubt(disk);
        }
        if !store.notes.is_empty() {
            store.save_state(disk)?;
        }
        store.cut_in_doubt = is_in_doubt && !lost;
        Ok((store, lost || is_in_doubt))
    }

    fn recover(file_bytes: u64, random: u64, disk: &mut Disk<'_>) -> Result<Store, Failure> {
        let mut index = Index::default();
        let notes = Notes::find(random, disk)?;
        let log = Log::reopen_replica((JOURNAL, file_bytes), random, disk, |entry, item| index.apply(entry, &item))?;
        let mut ids = BTreeSet::new();
        for item in notes.items() {
            match item {
                Item::Disk(id) => _ = ids.insert(id),
                item => index.apply(log.next(), &item),
            }
        }
        // A note only stands in for an id that compaction has cut off. It cannot vouch for a journal that is gone.
        let oldest = ids.first().copied().unwrap_or_default();
        if index.disk == 0 && log.start() > 1 && ids.iter().skip(1).all(|id| are_related(*id, oldest)) {
            index.disk = oldest;
        }
        // The id may have been raised on a full disk.
        for id in ids {
            if index.disk != 0 && are_related(id, index.disk) {
                index.disk = index.disk.max(id);
            }
        }
        Ok(Store { dirty_until: log.next(), log, index, notes, cut_in_doubt: false })
    }

    /// Makes entries durable, all or none, then applies them. A single seal or trim needs no free space.
    ///
    /// # Errors
    /// Those of [`Log::append_all`]. The disk counts as full if the entries do not fit twice.
    pub fn write(&mut self, items: &[Item], disk: &mut Disk<'_>) -> Result<(), Failure> {
        let frees_space = |item: &Item| matches!(item, Item::Sealed(_) | Item::Start(_));
        match (self.append(items, disk), items) {
            (Err(Failure::Refused(DiskError::NoSpace)), [item]) if frees_space(item) => {
                self.notes.replace(&[&self.index.state(), items].concat(), disk)?;
                self.index.apply(self.log.next(), item);
            }
            (appended, _) => appended?,
        }
        if items.iter().any(frees_space) {
            self.dirty_until = self.log.next();
        }
        Ok(())
    }

    fn append(&mut self, items: &[Item], disk: &mut Disk<'_>) -> Result<(), Failure> {
        let bytes = items.iter().map(Item::bytes).sum::<usize>() as u64;
        if !leaves_room_to_start(bytes, bytes, disk) {
            return Err(Failure::Refused(DiskError::NoSpace));
        }
        let first = self.log.append_all(items, disk)?;
        self.log.guard(disk);
        for (entry, item) in (first..).zip(items) {
            self.index.apply(entry, item);
        }
        Ok(())
    }

    /// Writes everything but the records again.
    fn save_state(&mut self, disk: &mut Disk<'_>) -> Result<(), Failure> {
        let state = self.index.state();
        match self.append(&state, disk) {
            Err(Failure::Refused(DiskError::NoSpace)) => self.notes.replace(&state, disk),
            appended => appended.map(|()| self.notes.clear(disk)),
        }
    }

    /// The bytes that the start has cut from the journal's end.
    pub(super) fn torn(&self) -> u64 {
        self.log.torn()
    }

    /// Whether this very record is stored at that place; `None` if the place is free.
    pub(super) fn matches(&self, ledger: LedgerId, lsn: u64, record: &Record) -> Option<bool> {
        let held = self.index.held(ledger, lsn)?;
        Some(held.producer == record.producer && held.number == record.number && held.len == record.payload.len())
    }

    /// Whether it has any record of that log.
    pub(super) fn has_log(&self, log: u32) -> bool {
        self.index.ledgers.range(LedgerId::origin(log)..).next().is_some_and(|(ledger, _)| ledger.log == log)
    }

    /// The ledgers after `first`, up to and including `last`.
    pub(super) fn ledgers_between(&self, first: LedgerId, last: LedgerId) -> Vec<LedgerId> {
        self.index.ledgers.range(first..=last).map(|(id, _)| *id).filter(|id| *id != first).collect()
    }

    /// The disk's id.
    pub fn disk(&self) -> u64 {
        self.index.disk
    }

    /// Whether the record is durable here.
    pub fn has(&self, ledger: LedgerId, lsn: u64) -> bool {
        self.index.held(ledger, lsn).is_some()
    }

    /// Whether the ledger, or a later one of its log, was sealed.
    pub fn is_sealed(&self, ledger: LedgerId) -> bool {
        self.index.sealed.get(&ledger.log).is_some_and(|sealed| ledger <= *sealed)
    }

    /// Whether the ledger may still be read.
    pub fn is_needed(&self, ledger: LedgerId) -> bool {
        self.index.is_needed(ledger)
    }

    /// Whether `start` makes ledgers unneeded that are still needed as far as this bookie knows.
    pub fn is_later(&self, start: LedgerId) -> bool {
        self.index.start.get(&start.log).is_none_or(|known| *known < start)
    }

    /// The ranges of records that it has.
    pub fn stretches(&self) -> Vec<Stretch> {
        let ledgers = self.index.ledgers.iter();
        Stretch::join(ledgers.flat_map(|(ledger, kept)| kept.records.keys().map(move |lsn| (*ledger, *lsn))))
    }

    /// Consecutive records from `from` on: at least one if it has that one, then up to `bytes`.
    ///
    /// # Errors
    /// [`Failure::Damaged`] when they cannot be read back.
    pub fn read(&self, part: Stretch, bytes: usize, disk: &mut Disk<'_>) -> Result<Vec<Record>, Failure> {
        let mut found = Vec::new();
        let mut size = 0;
        let next = |found: &Vec<Record>| part.from + found.len() as u64;
        while next(&found) < part.until {
            let Some(held) = self.index.held(part.ledger, next(&found)) else { break };
            let before = found.len();
            // The entries that follow in the journal are often the records that follow in the ledger.
            for (_, item) in self.log.read(held.entry, disk)? {
                let Item::Record { ledger, lsn, record, .. } = item else { continue };
                if (ledger, lsn) != (part.ledger, next(&found)) || lsn == part.until {
                    continue;
                }
                size += record.payload.len() + OVERHEAD;
                if size > bytes && !found.is_empty() {
                    return Ok(found);
                }
                found.push(record);
            }
            assert!(found.len() > before, "the index knows where each record is");
        }
        Ok(found)
    }

    /// The reply to a seal, with the ledger's tail from LSN `from` on. `sure` says that the request names this disk.
    ///
    /// # Errors
    /// Those of [`Store::read`].
    pub fn sealed(&self, ledger: LedgerId, from: u64, sure: bool, disk: &mut Disk<'_>) -> Result<Sealed, Failure> {
        self.sealed_within(ledger, from, sure, Limits::USUAL, disk)
    }

    pub(super) fn sealed_within(
        &self,
        ledger: LedgerId,
        from: u64,
        sure: bool,
        limits: Limits,
        disk: &mut Disk<'_>,
    ) -> Result<Sealed, Failure> {
        let Limits { batch_bytes, short_ledger_records, .. } = limits;
        assert!(!sure || self.is_sealed(ledger), "the answer is final");
        let nothing = LedgerIndex::default();
        let LedgerIndex { records, confirmed, .. } = self.index.ledgers.get(&ledger).unwrap_or(&nothing);
        let confirmed = *confirmed;
        let mut producers = Producers::default();
        for (lsn, held) in records.range(..confirmed) {
            producers.note_last(held.producer, Last { number: held.number, lsn: *lsn });
        }
        producers.forget(PRODUCERS_MAX);
        let first = records.first_key_value().map_or(confirmed, |(lsn, _)| *lsn);
        let whole = Stretch { ledger, from: first, until: confirmed };
        let is_short = first + short_ledger_records >= confirmed
            && self.read(whole, batch_bytes, disk)?.len() as u64 + first >= confirmed;
        let from = from.max(if is_short { first } else { confirmed });
        let following = |lsn| records.range(lsn..).next();
        let mut tail = Vec::new();
        let mut size = 0;
        let mut next = from;
        while let Some((&lsn, _)) = following(next).filter(|_| size < batch_bytes) {
            let records = self.read(Stretch { ledger, from: lsn, until: u64::MAX }, batch_bytes - size, disk)?;
            next = lsn + records.len() as u64;
            size += records.iter().map(|record| record.payload.len() + OVERHEAD).sum::<usize>();
            tail.extend((lsn..).zip(records));
        }
        Ok(Sealed { confirmed, tail, producers, sure, more: following(next).is_some() })
    }
}

/// Whether `bytes` more fit on the disk, and a copy of the `last` of them too. After a power loss, a start writes the last
/// append again. A bookie that has no room for that cannot start, and so can never free any.
fn leaves_room_to_start(bytes: u64, last: u64, disk: &mut Disk<'_>) -> bool {
    let Ok(space) = disk.space() else { return true };
    space.free >= bytes + last + (space.total / 512).clamp(SLACK_BYTES_MIN, SLACK_BYTES_MAX)
}

/// Keeps what can be read of a damaged journal, under a new id. Changes nothing until it has read everything.
fn salvage(failure: &Failure, fresh: u64, disk: &mut Disk<'_>) -> Result<(), Failure> {
    let mut names = Names::new(fresh);
    let mut items = Vec::new();
    let mut lost = matches!(failure, Failure::Damaged { .. });
    for name in names.find(JOURNAL, disk).map_err(Failure::Refused)? {
        match Segment::open::<Item>(name, disk) {
            Ok((file, contents)) => {
                file.close(disk);
                lost |= contents.lost.is_some();
                items.extend(contents.into_entries());
            }
            // Bad sectors. If instead the whole disk fails, it does not accept the new file either.
            Err(DiskError::Io) => lost = true,
            Err(error) => return Err(Failure::Refused(error)),
        }
    }
    if !lost {
        return Err(failure.clone());
    }
    items.push(Item::Disk(fresh));
    let fill = |draft: &mut log::Draft<'_, '_>| items.iter().try_for_each(|item| draft.add(std::slice::from_ref(item)));
    Segment::create(names.next(JOURNAL), disk, fill)?.close(disk);
    Ok(())
}
