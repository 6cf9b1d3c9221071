//! The backlog: immutable files for the records that exceed one segment. Memory holds only their ids.
//!
//! A full store is *spilled*: it is copied to backlog files, and removed once they are durable. Each pass yields the
//! oldest file along with staging. A file is never rewritten, and is removed once all its records are delivered, so
//! neither a request nor a pass costs more with the length of the backlog.
//!
//! Boot can trust these files, because their content was synced before they got their names. If a name is not durable,
//! the spill did not finish, so its source still exists. That is why a copy in staging takes precedence.
//!
//! Boot reads only the newest files, which have the records that clients may still retry. The others are read when
//! their turn comes, when somebody asks where a record is, or before a record is turned away. Until then a retry is
//! stored again, and the ledger drops the duplicate.
//!
//! Each file has a [receipt](receipts), so boot also knows of those that are missing.

use super::drain::discard;
use super::{Buffer, Config};
use crate::leftovers::Leftovers;
use crate::message::Record;
use crate::places::Places;
use crate::receipts::{self, Audit, BACKLOG};
use crate::storage::{DIRECTORY, Store, create_sealed, split};
use component::Ctx;
use contract::fact::Meaning;
use contract::{Disk, DiskError, Halt, limit, mark};
use log::{Contents, Failure, Name, Names, Segment};
use std::collections::{BTreeSet, VecDeque};

/// A segment is also full with this many records, so that the ids of a pass fit into one message.
const SEGMENT_RECORDS: usize = 4_096;
/// A backlog file, or a store at the start of a pass, holds at most this many segments.
const FILE_SEGMENTS: usize = 2;
/// The entries of each file are numbered to end before this one, so the first number, which is in its name, counts them.
const END_ENTRY: u64 = 10_000;
/// Boot reads this many files.
const BOOT_FILES: usize = 16;
const BOOT_FILES_LEAST: usize = 4;

#[derive(Clone, Debug, Default)]
pub(super) struct Backlog {
    /// The files in the order of delivery. None of them is kept open.
    files: VecDeque<BacklogFile>,
    /// The older files that are not read yet, oldest first.
    unread: VecDeque<Name>,
    unread_records: usize,
    /// The undelivered records. Each is in at least one of `files`.
    ids: BTreeSet<u64>,
    /// The records that the latest pass took from the first file.
    yielded: Vec<u64>,
    pub(super) leftovers: Leftovers,
}

/// One file. Its name is also its place in facts.
#[derive(Clone, Copy, Debug)]
struct BacklogFile {
    name: Name,
    /// The number of readable records, which reveals later damage.
    records: usize,
}

impl Backlog {
    /// Reads the newest files, and reports the records of all. `staging` must be durable.
    pub(super) fn recover(
        mut names: Vec<Name>,
        audit: &Audit,
        staging: &Store,
        places: &Places,
        ctx: &mut Ctx<'_, Buffer>,
    ) -> Result<Backlog, DiskError> {
        let mut backlog = Backlog::default();
        if names.len() > BOOT_FILES_LEAST {
            let older = names.len().saturating_sub(limit!(ctx, BOOT_FILES, BOOT_FILES_LEAST));
            backlog.unread.extend(names.drain(..older));
        }
        for name in &backlog.unread {
            backlog.unread_records += count(*name);
            places.found_in_part(&name.to_string(), Vec::new(), count(*name) as u64, ctx);
        }
        for name in names {
            let file = backlog.load(name, &[staging], places, ctx)?;
            backlog.files.extend(file);
        }
        backlog.settle_receipts(audit, ctx);
        Ok(backlog)
    }

    /// Reports the missing files. Their receipts stay until an operator puts the files back or gives them up.
    fn settle_receipts(&mut self, audit: &Audit, ctx: &mut Ctx<'_, Buffer>) {
        for &name in &audit.missing {
            let receipt = receipts::path(name);
            let missing = mark!("edge.file_missing", file = name.to_string(), lost = count(name), receipt = receipt);
            ctx.mark(missing.with_meaning(Meaning::Damage));
        }
        let disk = &mut ctx.disk();
        for &name in &audit.delivered {
            // If this fails, each pass tries again.
            let _ = self.leftovers.unlink(name, disk);
        }
        let all = self.unread.iter().copied().chain(self.files.iter().map(|file| file.name));
        let uncovered = Vec::from_iter(all.filter(|name| !audit.covered.contains(&name.to_string())));
        if !uncovered.is_empty() && disk.sync_dir(DIRECTORY).is_ok() {
            for name in uncovered {
                receipts::issue(name, disk);
            }
        }
    }

    /// Learns and reports the ids of a file, except those in `stores`. It removes a file that has no others.
    fn load(
        &mut self,
        name: Name,
        stores: &[&Store],
        places: &Places,
        ctx: &mut Ctx<'_, Buffer>,
    ) -> Result<Option<BacklogFile>, DiskError> {
        let contents = read(name, &mut ctx.disk())?;
        if is_damaged(&contents) {
            let lost = count(name).saturating_sub(contents.groups.iter().map(|group| group.entries.len()).sum());
            let rot = mark!("edge.rot", place = "backlog", kept_as = format!("{name}-damaged"), lost = lost);
            ctx.mark(rot.with_meaning(Meaning::Damage));
            name.set_aside(&mut ctx.disk())?;
        }
        let mut ids = Vec::from_iter(contents.into_entries().map(|record| record.id));
        let file = BacklogFile { name, records: ids.len() };
        ids.retain(|id| !stores.iter().any(|store| store.holds(*id)));
        places.found(&name.to_string(), &ids, ctx);
        if ids.is_empty() {
            remove(name, &mut self.leftovers, places, ctx);
            return Ok(None);
        }
        self.ids.extend(ids);
        Ok(Some(file))
    }

    /// The number of undelivered records. One that is also in an unread file counts twice.
    pub(super) fn len(&self) -> usize {
        self.ids.len() + self.unread_records
    }

    /// The undelivered records of the files that were read.
    pub(super) fn ids(&self) -> &BTreeSet<u64> {
        &self.ids
    }

    /// The undelivered records of the first file that has any, for a new pass.
    pub(super) fn next_records(&mut self, places: &Places, ctx: &mut Ctx<'_, Buffer>) -> Result<Vec<Record>, Failure> {
        self.yielded.clear();
        while let Some(&file) = self.files.front() {
            let contents = match read(file.name, &mut ctx.disk()) {
                Ok(contents) => contents,
                Err(DiskError::NotFound) => return Err(file.damaged_at(None)),
                Err(error) => {
                    // An unreadable file must not block the others.
                    ctx.mark(mark!("edge.drain_refused", error = error.to_string()));
                    self.files.rotate_left(1);
                    break;
                }
            };
            let lost = contents.lost;
            let mut records = Vec::from_iter(contents.into_entries());
            if records.len() != file.records {
                // The buffer halts, and the next boot finds out which records remain.
                return Err(file.damaged_at(lost));
            }
            records.retain(|record| self.ids.contains(&record.id));
            if !records.is_empty() {
                self.yielded.extend(records.iter().map(|record| record.id));
                return Ok(records);
            }
            self.files.pop_front();
            remove(file.name, &mut self.leftovers, places, ctx);
        }
        Ok(Vec::new())
    }

    /// Forgets delivered records, and removes the file of the pass after its last one.
    pub(super) fn settle(&mut self, delivered: &[u64], places: &Places, ctx: &mut Ctx<'_, Buffer>) {
        for id in delivered {
            self.ids.remove(id);
        }
        let yielded = std::mem::take(&mut self.yielded);
        let is_done = !yielded.is_empty() && yielded.iter().all(|id| !self.ids.contains(id));
        if is_done && let Some(file) = self.files.pop_front() {
            remove(file.name, &mut self.leftovers, places, ctx);
        }
    }

    /// Moves the records of `store` here. After an error the store stays as it is.
    fn spill(&mut self, store: &mut Store, config: &Config, names: &mut Names, ctx: &mut Ctx<'_, Buffer>) {
        match self.copy(store, config, names, ctx) {
            Ok(()) => {
                ctx.mark(mark!("edge.spilled", place = store.place, records = store.ids().len()));
                discard(store, &config.places, ctx);
            }
            Err(failure) => ctx.mark(mark!("edge.write_failed", place = "backlog", error = failure.to_string())),
        }
    }

    fn copy(
        &mut self,
        store: &Store,
        config: &Config,
        names: &mut Names,
        ctx: &mut Ctx<'_, Buffer>,
    ) -> Result<(), Failure> {
        let mut records = store.read_back(&mut ctx.disk())?;
        // An earlier attempt may have copied some of them.
        records.retain(|record| !self.ids.contains(&record.id));
        let file_bytes = (config.segment_bytes as usize).saturating_mul(FILE_SEGMENTS);
        for part in split(&records, file_bytes).flat_map(|part| part.chunks(FILE_SEGMENTS * SEGMENT_RECORDS)) {
            let mut name = names.next(BACKLOG);
            name.first = END_ENTRY - part.len() as u64;
            create_sealed(name, part, &mut ctx.disk())?;
            receipts::issue(name, &mut ctx.disk());
            config.places.stored(&name.to_string(), part, ctx);
            self.files.push_back(BacklogFile { name, records: part.len() });
            self.ids.extend(part.iter().map(|record| record.id));
        }
        Ok(())
    }
}

impl BacklogFile {
    fn damaged_at(&self, entry: Option<u64>) -> Failure {
        Failure::Damaged { file: self.name.to_string(), entry: entry.unwrap_or(self.name.first) }
    }
}

impl Buffer {
    /// Reads the backlog until it has found all of `ids`. Returns false if the disk refuses.
    pub(super) fn search_backlog(&mut self, ids: &[u64], ctx: &mut Ctx<'_, Self>) -> Result<bool, Failure> {
        for &id in ids {
            while !self.backlog.unread.is_empty() && !self.is_durable(id) {
                if !self.read_oldest_unread(ctx)? {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Reads another file for the next pass, unless an older one still waits.
    pub(super) fn advance_backlog(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Failure> {
        if let Some(unread) = self.backlog.unread.front()
            && self.backlog.files.front().is_none_or(|file| file.name.number > unread.number)
        {
            self.read_oldest_unread(ctx)?;
        }
        Ok(())
    }

    /// Returns false if the disk refuses.
    fn read_oldest_unread(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<bool, Failure> {
        let Buffer { backlog, config, staging, active, quarantine, .. } = self;
        let Some(name) = backlog.unread.pop_front() else { return Ok(true) };
        match backlog.load(name, &[staging, active, quarantine], &config.places, ctx) {
            Ok(None) => {}
            Ok(Some(file)) => {
                // The first file must stay first while a pass delivers it.
                let busy = usize::from(!backlog.yielded.is_empty());
                let older = backlog.files.partition_point(|other| other.name.number < name.number);
                backlog.files.insert(older.max(busy), file);
            }
            Err(DiskError::NotFound) => return Err(Failure::Damaged { file: name.to_string(), entry: name.first }),
            Err(error) => {
                // An unreadable file must not block the others.
                ctx.mark(mark!("edge.drain_refused", error = error.to_string()));
                backlog.unread.push_back(name);
                return Ok(false);
            }
        }
        backlog.unread_records -= count(name);
        ctx.mark(mark!("edge.backlog_read", records = count(name)));
        config.places.recovered(ctx);
        Ok(true)
    }

    pub(super) fn is_segment_full(&self) -> bool {
        self.active.bytes() + self.quarantine.bytes() >= self.config.segment_bytes
            || self.active.ids().len() + self.quarantine.ids().len() >= SEGMENT_RECORDS
    }

    /// Makes room for new records, unless the disk refuses.
    pub(super) fn spill_segment(&mut self, ctx: &mut Ctx<'_, Self>) {
        for store in [&mut self.active, &mut self.quarantine].into_iter().filter(|store| store.exists()) {
            self.backlog.spill(store, &self.config, &mut self.names, ctx);
        }
        self.nudge(ctx);
    }

    /// Bounds the next pass. Each restart and each failed pass merges stores, which would otherwise grow without limit.
    pub(super) fn spill_oversized(&mut self, ctx: &mut Ctx<'_, Self>) {
        assert!(self.gate.holder().is_none(), "no pass depends on staging");
        for store in [&mut self.staging, &mut self.quarantine, &mut self.active] {
            if store.bytes() > self.config.segment_bytes.saturating_mul(FILE_SEGMENTS as u64)
                || store.ids().len() > FILE_SEGMENTS * SEGMENT_RECORDS
            {
                self.backlog.spill(store, &self.config, &mut self.names, ctx);
            }
        }
    }
}

/// Reads all files of a stopped edge's backlog.
///
/// # Errors
/// The first one that is damaged or missing.
pub fn verify(disk: &mut Disk<'_>) -> Result<(), Halt> {
    let files = Names::new(0).find(BACKLOG, disk)?;
    if let Some(&name) = Audit::of(&files, disk)?.missing.first() {
        let (records, receipt) = (count(name), receipts::path(name));
        return Err(Halt::new(format!("{name} is missing, with {records} records; its receipt is {receipt}")));
    }
    for name in files {
        if is_damaged(&read(name, disk).map_err(|error| Halt::new(format!("{name}: {error}")))?) {
            return Err(Halt::new(format!("{name} is damaged")));
        }
    }
    Ok(())
}

/// The file was complete when it got its name, so a missing seal is damage and not a torn write.
fn is_damaged(contents: &Contents<Record>) -> bool {
    contents.lost.is_some() || contents.groups.last().is_none_or(|last| !last.entries.is_empty())
}

/// The number of records that a file was written with.
fn count(name: Name) -> usize {
    END_ENTRY.saturating_sub(name.first).max(1) as usize
}

fn read(name: Name, disk: &mut Disk<'_>) -> Result<Contents<Record>, DiskError> {
    let (file, contents) = Segment::open(name, disk)?;
    file.close(disk);
    Ok(contents)
}

/// If the file stays or reappears, the next boot reads it again, and the ledger drops the duplicates.
fn remove(name: Name, leftovers: &mut Leftovers, places: &Places, ctx: &mut Ctx<'_, Buffer>) {
    places.removed(&name.to_string(), ctx);
    if let Err(error) = leftovers.unlink(name, &mut ctx.disk()) {
        ctx.mark(mark!("edge.unlink_failed", place = "backlog", error = error.to_string()));
    }
    let _ = ctx.disk().sync_dir(DIRECTORY);
}
