//! The accounts of a relay or the mesh on disk: a log-structured merge tree, and [the key cache](keys).
//!
//! `accounts.log` holds the manifest, which names the live runs, and the rows that could not wait for a checkpoint. A run is
//! durable before a manifest names it, and is removed only after a durable manifest has dropped it. After any error the owner
//! halts, so nothing relies on a repeated fsync.

mod import;
pub mod keys;
mod limits;
pub(crate) mod progress;
pub(crate) mod records;
mod run;
pub(crate) mod spans;
#[cfg(test)]
mod tests;

pub use import::{Import, Preloaded};
pub(crate) use limits::Limits;
pub(crate) use run::Row;
pub use run::rows;

use contract::{Disk, Halt};
use log::{Failure, Log};
use run::{Extent, REMEDY, Run, Scan, Writer};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const LOG: (&str, u64) = ("accounts.log", 16 << 20);
/// Neighbouring runs are merged unless the older one is this many times larger. A lookup reads one or two blocks of each run.
const RATIO: u64 = 4;
/// Rows in one append. Each has less than 4 KiB.
const APPEND_ROWS: usize = 250;

/// An entry of the log. Another format of runs or records needs a new variant.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Entry {
    Manifest(Manifest),
    Row(Row),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Manifest {
    position: u64,
    runs: Vec<Extent>,
}

#[derive(Clone, Debug)]
struct Merge {
    input: Scan,
    output: Writer,
}

/// Reads all accounts of a stopped relay or mesh. It recovers them as a start does, so `disk` should discard writes.
///
/// # Errors
/// The first file that is damaged or missing.
pub fn verify(disk: &mut Disk<'_>) -> Result<(), Halt> {
    Store::open(0, Limits::default(), disk)?.scan(&[], disk, |_| Ok(true))
}

/// An ordered map on disk.
#[derive(Clone, Debug)]
pub(crate) struct Store {
    limits: Limits,
    log: Log<Entry>,
    manifest: Manifest,
    memtable: BTreeMap<Vec<u8>, Vec<u8>>,
    /// Oldest first.
    runs: Vec<Run>,
    merges: Vec<Merge>,
    last_id: u64,
}

impl Store {
    pub fn open(random: u64, limits: Limits, disk: &mut Disk<'_>) -> Result<Store, Halt> {
        let mut manifest = Manifest::default();
        let mut memtable = BTreeMap::new();
        let log = Log::recover(LOG, random, disk, |_, entry| match entry {
            Entry::Manifest(newer) => (manifest, memtable) = (newer, BTreeMap::new()),
            Entry::Row(row) => _ = memtable.insert(row.key, row.value),
        });
        let log = log.map_err(|failure| match failure {
            Failure::Damaged { file, entry } => Halt::new(format!("{file} is damaged at entry {entry}: {REMEDY}")),
            other => other.into(),
        })?;
        let runs = manifest.runs.iter().map(|extent| Run::open(*extent, limits, disk)).collect::<Result<_, _>>()?;
        for path in disk.list(".")?.iter().filter(|path| path.starts_with(run::PREFIX)) {
            if log.next() == 1 {
                return Err(Halt::new(format!("accounts.log is missing beside {path}: {REMEDY}")));
            }
            if manifest.runs.iter().all(|live| live.path() != *path) {
                // If the removal fails, the next start repeats it.
                let _ = disk.unlink(path);
            }
        }
        Ok(Store { limits, log, manifest, memtable, runs, merges: Vec::new(), last_id: random })
    }

    /// The position of the last checkpoint, or 0.
    pub fn position(&self) -> u64 {
        self.manifest.position
    }

    /// The number of rows in memory.
    pub fn buffered(&self) -> usize {
        self.memtable.len()
    }

    pub fn get(&self, key: &[u8], disk: &mut Disk<'_>) -> Result<Option<Vec<u8>>, Halt> {
        match self.memtable.get(key) {
            Some(value) => Ok(Some(value.clone())),
            None => self.runs.iter().rev().find_map(|run| run.get(key, disk).transpose()).transpose(),
        }
    }

    /// Visits the last checkpoint's rows from a key on, while `each` returns true.
    pub fn scan(
        &self,
        from: &[u8],
        disk: &mut Disk<'_>,
        mut each: impl FnMut(Row) -> Result<bool, Halt>,
    ) -> Result<(), Halt> {
        let mut scan = Scan::new(&self.runs, from);
        while scan.next(disk)?.map_or(Ok(false), &mut each)? {}
        Ok(())
    }

    /// All rows whose keys start with `prefix`, including those since the last checkpoint. The keys lose the prefix.
    pub fn with_prefix(&self, prefix: &[u8], disk: &mut Disk<'_>) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, Halt> {
        self.page(prefix, &[], usize::MAX, disk)
    }

    /// The first `count` rows of [`Self::with_prefix`] from the key `from` on.
    pub fn page(
        &self,
        prefix: &[u8],
        from: &[u8],
        count: usize,
        disk: &mut Disk<'_>,
    ) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, Halt> {
        let from = [prefix, from].concat();
        let mut rows = BTreeMap::new();
        self.scan(&from, disk, |row| {
            let Some(name) = row.key.strip_prefix(prefix) else { return Ok(false) };
            rows.insert(name.to_vec(), row.value);
            Ok(rows.len() < count)
        })?;
        let buffered = self.memtable.range(from..).take(count);
        rows.extend(buffered.map_while(|(key, value)| Some((key.strip_prefix(prefix)?.to_vec(), value.clone()))));
        Ok(rows.into_iter().take(count).collect())
    }

    /// Stores a row, which becomes durable with the next checkpoint and no sooner.
    pub fn put(&mut self, row: Row) {
        self.memtable.insert(row.key, row.value);
    }

    pub fn put_durably(&mut self, rows: Vec<Row>, disk: &mut Disk<'_>) -> Result<(), Halt> {
        for some in rows.chunks(APPEND_ROWS) {
            self.log.append_all(&some.iter().cloned().map(Entry::Row).collect::<Vec<_>>(), disk)?;
            self.log.guard(disk);
        }
        for row in rows {
            self.put(row);
        }
        Ok(())
    }

    /// Makes all rows and `position` durable, atomically.
    pub fn checkpoint(&mut self, position: u64, disk: &mut Disk<'_>) -> Result<(), Halt> {
        self.spill(disk)?;
        let manifest = Manifest { position, runs: self.runs.iter().map(|run| run.extent).collect() };
        if manifest == self.manifest {
            return Ok(());
        }
        // The names of new runs must survive a power loss before a manifest refers to them.
        disk.sync_dir(".")?;
        let number = self.log.append_all(&[Entry::Manifest(manifest.clone())], disk)?;
        self.log.cut_before(number, disk)?;
        for dropped in self.manifest.runs.iter().filter(|run| !manifest.runs.contains(run)) {
            let _ = disk.unlink(&dropped.path());
        }
        self.manifest = manifest;
        Ok(())
    }

    /// Moves the memtable into a run, which counts from the next checkpoint on.
    fn spill(&mut self, disk: &mut Disk<'_>) -> Result<(), Halt> {
        if self.memtable.is_empty() {
            return Ok(());
        }
        let rows = std::mem::take(&mut self.memtable).into_iter().map(|(key, value)| Row { key, value });
        let budget = self.add_run(rows, disk)? * self.limits.pace;
        for newer in (1..self.runs.len()).rev() {
            let pair = &self.runs[newer - 1..=newer];
            let is_busy = self.merges.iter().any(|merge| pair.iter().any(|run| merge.input.reads(run)));
            if !is_busy && pair[0].extent.len < pair[1].extent.len * RATIO {
                let merge = Merge { input: Scan::new(pair, &[]), output: self.writer(disk)? };
                self.merges.push(merge);
            }
        }
        std::mem::take(&mut self.merges).into_iter().try_for_each(|merge| self.advance(merge, budget, disk))
    }

    /// Writes sorted rows as the newest run, and returns its size.
    fn add_run(&mut self, rows: impl Iterator<Item = Row>, disk: &mut Disk<'_>) -> Result<u64, Halt> {
        let mut writer = self.writer(disk)?;
        for row in rows {
            writer.add(&row.key, &row.value, disk)?;
        }
        let run = writer.finish(disk)?;
        let len = run.extent.len;
        self.runs.push(run);
        Ok(len)
    }

    fn writer(&mut self, disk: &mut Disk<'_>) -> Result<Writer, Halt> {
        if self.log.next() == 1 {
            // Lets `open` tell an interrupted first checkpoint from a lost log.
            self.log.append_all(&[Entry::Manifest(Manifest::default())], disk)?;
        }
        self.last_id = self.last_id.wrapping_add(1);
        Writer::create(self.last_id, self.limits, disk)
    }

    fn advance(&mut self, mut merge: Merge, budget: u64, disk: &mut Disk<'_>) -> Result<(), Halt> {
        let goal = merge.output.len() + budget;
        while let Some(row) = merge.input.next(disk)? {
            merge.output.add(&row.key, &row.value, disk)?;
            if merge.output.len() >= goal {
                // Otherwise the last step would have to flush gigabytes.
                disk.sync(merge.output.file)?;
                self.merges.push(merge);
                return Ok(());
            }
        }
        let older = self.runs.iter().take_while(|run| !merge.input.reads(run)).count();
        for replaced in self.runs.splice(older..older + 2, [merge.output.finish(disk)?]) {
            disk.close(replaced.file);
            if !self.manifest.runs.contains(&replaced.extent) {
                let _ = disk.unlink(&replaced.extent.path());
            }
        }
        Ok(())
    }
}
