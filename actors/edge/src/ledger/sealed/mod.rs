//! The sealed part of the ledger: all but its recent records, in immutable files that a start does not read.
//!
//! The [`records`] are in the order of the ledger. Their ids are in sorted [`run`]s, which form a log-structured merge
//! tree and outlive a trim. The [`manifest`] names the files that count. New files are durable before a manifest names
//! them, and old ones are removed only after a durable manifest has dropped them.
//!
//! After [`Failure::Unknown`] the process must halt, because the next start may find either manifest.

mod manifest;
mod merge;
mod records;
mod repair;
mod run;

pub(super) use manifest::Manifest;
pub(super) use records::{Row, files_beyond};
pub(super) use repair::Repair;

use super::Ledger;
use super::index::is_filler;
use crate::cursor::Cursor;
use crate::planted::{Defect, Planted};
use crate::storage::DIRECTORY;
use component::Ctx;
use contract::{Disk, DiskError, limit};
use log::{Failure, Name, Names};
use merge::Merge;
use records::RecordFiles;
use run::{BLOCK_ENTRIES, Entry, Reader, Run, Writer};
use std::collections::BTreeSet;
use std::num::NonZeroU8;

/// A read returns at most this many rows, since its caller may need only one.
const READ_ROWS: usize = 64;
/// One step of a trim removes about this many files, because it reads them and deliveries wait meanwhile.
const TRIM_STEP_FILES: usize = 4;

#[derive(Clone, Debug)]
pub(super) struct Sealed {
    manifest: Manifest,
    manifest_name: Option<Name>,
    names: Names,
    files: RecordFiles,
    /// There is one reader for each run of the manifest.
    readers: Vec<Reader>,
    merge: Option<Merge>,
    planted: Planted,
}

impl Sealed {
    /// Reads the manifest if `listing`, the names in the directory, has one.
    pub(super) fn open(listing: &[String], planted: Planted, disk: &mut Disk<'_>) -> Result<Sealed, Failure> {
        let mut sealed = Sealed {
            manifest: Manifest::EMPTY,
            manifest_name: None,
            names: Names::new(0),
            files: RecordFiles::default(),
            readers: Vec::new(),
            merge: None,
            planted,
        };
        if listing.iter().any(|name| name.starts_with(manifest::LOG))
            && let Some(newest) = sealed.names.find(manifest::LOG, disk).map_err(Failure::Refused)?.pop()
        {
            let (manifest, name) = Manifest::recover(newest, &mut sealed.names, disk)?;
            let files = Names::new(0).find(records::LOG, disk).map_err(Failure::Refused)?;
            sealed.files.firsts = files.iter().map(|file| file.first).filter(|lsn| *lsn < manifest.next()).collect();
            sealed.adopt(manifest, name, disk);
        }
        Ok(sealed)
    }

    pub(super) fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    pub(super) fn is_empty(&self) -> bool {
        self.manifest_name.is_none()
    }

    /// The log sequence number of a record, even if it is trimmed.
    pub(super) fn find(&mut self, id: u64, disk: &mut Disk<'_>) -> Result<Option<u64>, Failure> {
        let found = find(&mut self.readers, &self.manifest, id, disk)?;
        Ok(found.filter(|lsn| *lsn >= self.manifest.first || !self.planted.has(Defect::TrimForgetsIds)))
    }

    /// Reads all ids into memory.
    pub(super) fn ids(&mut self, disk: &mut Disk<'_>) -> Result<Vec<u64>, Failure> {
        let mut entries = Vec::new();
        for reader in &mut self.readers {
            for block in 0..reader.run.blocks() {
                entries.extend(reader.block(block, disk)?.entries);
            }
        }
        Ok(entries.into_iter().filter(|(_, lsn)| !self.manifest.is_lost(*lsn)).map(|(id, _)| id).collect())
    }

    /// Returns at least one row, and those that follow it without a gap. `from` must be neither trimmed nor lost.
    pub(super) fn read(&mut self, from: u64, disk: &mut Disk<'_>) -> Result<Vec<(u64, Row)>, Failure> {
        let first = self.files.span(from, self.manifest.next()).start;
        let rows = self.files.read(first, disk)?;
        let Ok(at) = rows.binary_search_by_key(&from, |(lsn, _)| *lsn) else {
            // The device may do better at the next attempt.
            self.files.clear_cache();
            return Err(Failure::Damaged { file: records::name(first).to_string(), entry: from });
        };
        let dense =
            rows[at..].iter().zip(from..).take_while(|(row, lsn)| row.0 == *lsn && !self.manifest.is_lost(*lsn));
        Ok(dense.take(READ_ROWS).map(|(row, _)| row.clone()).collect())
    }

    /// Reads all records that are neither trimmed nor lost.
    pub(super) fn verify_records(&mut self, disk: &mut Disk<'_>) -> Result<(), Failure> {
        let mut lsn = self.manifest.first;
        while lsn < self.manifest.next() {
            lsn += if self.manifest.is_lost(lsn) { 1 } else { self.read(lsn, disk)?.len() as u64 };
        }
        Ok(())
    }

    /// Reads all blocks of the index.
    pub(super) fn verify_index(&mut self, disk: &mut Disk<'_>) -> Result<(), Failure> {
        for reader in &mut self.readers {
            (0..reader.run.blocks()).try_for_each(|block| reader.block(block, disk).map(drop))?;
        }
        Ok(())
    }

    /// Seals the next records of the ledger, all or none.
    pub(super) fn append(&mut self, rows: &[Row], ctx: &mut Ctx<'_, Ledger>) -> Result<(), Failure> {
        if self.is_empty() && !self.names.find(manifest::LOG, &mut ctx.disk()).map_err(Failure::Refused)?.is_empty() {
            // This start could not list the directory and so missed the manifest. The next one will read it.
            return Err(Failure::Unknown(DiskError::Exists));
        }
        let first = self.manifest.next();
        let mut manifest = self.manifest.clone();
        let mut entries = Vec::new();
        for (lsn, Row { record, digest }) in (first..).zip(rows) {
            manifest.end = Cursor::new(lsn, record.id, *digest);
            if lsn == 1 {
                manifest.origin = digest.unwrap_or(0);
            }
            if is_filler(record) {
                manifest.give_up(lsn);
            } else {
                entries.push((record.id, lsn));
            }
        }
        records::write(first, rows, &mut ctx.disk())?;
        manifest.runs.extend(write_entries(entries, ctx)?);
        self.commit(manifest, &mut ctx.disk())?;
        self.files.firsts.insert(first);
        Ok(())
    }

    /// Where the next step of a trim at `lsn` ends.
    pub(super) fn trim_step_end(&self, lsn: u64) -> u64 {
        self.files.firsts.range(..lsn).nth(TRIM_STEP_FILES).map_or(lsn, |first| *first)
    }

    /// Hides the records before `first`, and removes the files that have no others.
    pub(super) fn trim(&mut self, first: u64, disk: &mut Disk<'_>) -> Result<(), Failure> {
        if first > self.manifest.first {
            self.commit(Manifest { first, ..self.manifest.clone() }, disk)?;
        }
        self.remove_unused(disk);
        Ok(())
    }

    /// Removes trimmed files, and those that crashes and errors have left. The next call repeats a failed removal.
    pub(super) fn remove_unused(&mut self, disk: &mut Disk<'_>) {
        // Without a manifest, nothing says which files are unused.
        let Some(manifest_name) = self.manifest_name else { return };
        let (first, next) = (self.manifest.first, self.manifest.next());
        let kept = if first < next { self.files.span(first, next).start } else { next };
        self.files.firsts = self.files.firsts.split_off(&kept);
        let runs = self.manifest.runs.iter().copied().chain(self.merge.as_ref().map(Merge::output));
        let mut used = BTreeSet::from_iter(runs.map(Run::path));
        used.insert(manifest_name.to_string());
        used.extend(self.files.firsts.iter().map(|first| records::name(*first).to_string()));
        for name in disk.list(DIRECTORY).unwrap_or_default() {
            if is_sealed_file(&name) && !used.contains(&name) {
                let _ = disk.unlink(&name);
            }
        }
    }

    fn commit(&mut self, manifest: Manifest, disk: &mut Disk<'_>) -> Result<(), Failure> {
        // The names of new runs must be durable before that of the manifest.
        disk.sync_dir(DIRECTORY).map_err(Failure::Unknown)?;
        let name = self.names.next(manifest::LOG);
        manifest.write(name, disk)?;
        self.adopt(manifest, name, disk);
        Ok(())
    }

    /// Switches to a durable manifest, and removes the manifest and the runs that it replaces.
    fn adopt(&mut self, manifest: Manifest, name: Name, disk: &mut Disk<'_>) {
        if let Some(old) = self.manifest_name.replace(name) {
            let _ = disk.unlink(&old.to_string());
        }
        for mut reader in self.readers.extract_if(.., |reader| !manifest.runs.contains(&reader.run)) {
            reader.close(disk);
            let _ = disk.unlink(&reader.run.path());
        }
        let added = manifest.runs.iter().filter(|run| !self.manifest.runs.contains(run));
        self.readers.extend(added.copied().map(Reader::new));
        self.manifest = manifest;
    }
}

/// An operator's copy, such as `NAME-1`, does not count.
fn is_sealed_file(name: &str) -> bool {
    let is_hex = |text: &str| text.chars().all(|it| it.is_ascii_hexdigit());
    match Vec::from_iter(name.split('-'))[..] {
        [manifest::LOG | records::LOG, _, _, _, _, salt] => is_hex(salt),
        _ => name.strip_prefix(run::PREFIX).is_some_and(|key| key.len() == 16 && is_hex(key)),
    }
}

/// A lost record may have been sent again, so the search goes on past its old entry.
fn find(readers: &mut [Reader], manifest: &Manifest, id: u64, disk: &mut Disk<'_>) -> Result<Option<u64>, Failure> {
    for reader in readers {
        if let Some(lsn) = reader.find(id, disk)?.filter(|lsn| !manifest.is_lost(*lsn)) {
            return Ok(Some(lsn));
        }
    }
    Ok(None)
}

fn create_run(ctx: &mut Ctx<'_, Ledger>) -> Result<Writer, Failure> {
    let block_entries = NonZeroU8::new(limit!(ctx, BLOCK_ENTRIES, 1) as u8).unwrap_or(NonZeroU8::MIN);
    let mut key = ctx.random();
    loop {
        match Writer::create(key, block_entries, &mut ctx.disk()) {
            // A test host may draw the same number every time. The step keeps the checksums of two files apart.
            Err(DiskError::Exists) => key = key.wrapping_add(1 << 48),
            created => return created.map_err(Failure::Refused),
        }
    }
}

/// Writes and syncs a run with the entries that `fill` pushes. It returns `None` if there are none.
fn write_run(
    ctx: &mut Ctx<'_, Ledger>,
    fill: impl FnOnce(&mut Writer, &mut Disk<'_>) -> Result<(), Failure>,
) -> Result<Option<Run>, Failure> {
    let mut writer = create_run(ctx)?;
    let disk = &mut ctx.disk();
    let written = fill(&mut writer, disk).and_then(|()| writer.finish(disk)).and_then(|()| writer.sync(disk));
    let run = writer.close(disk);
    if written.is_err() || run.entries == 0 {
        let _ = disk.unlink(&run.path());
        return written.map(|()| None);
    }
    Ok(Some(run))
}

fn write_entries(mut entries: Vec<Entry>, ctx: &mut Ctx<'_, Ledger>) -> Result<Option<Run>, Failure> {
    entries.sort_unstable();
    write_run(ctx, |writer, disk| entries.into_iter().try_for_each(|entry| writer.push(entry, disk)))
}
