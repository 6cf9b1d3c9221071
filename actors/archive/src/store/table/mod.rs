//! A sorted table on disk whose memory does not grow with its rows: a log-structured merge tree.
//!
//! Of several values for one key, the greatest counts. Values begin with a version number, so rows may be added in
//! any order and more than once. Two runs of about the same size are merged, which leaves one for each doubling of the table.
//!
//! The owner stores the list of runs. Files that the stored list does not name are garbage, so a crash needs no repair.

mod run;
#[cfg(test)]
mod tests;

pub use run::count_rows;
pub(super) use run::{Extent, Key};

use super::Limits;
use crate::segment::SegmentError;
use crate::segment::folder::{at, unlink};
use contract::Disk;
use run::{Cache, Cursor, Run, Writer};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// Beyond this number of runs, merges finish at once. Only writers that keep exiting in the middle of a merge get there.
const RUNS_MAX: usize = 48;

pub(super) type Rows = BTreeMap<Key, Vec<u8>>;

#[derive(Clone, Debug)]
pub(super) struct Table {
    /// The name of each file is this, followed by a number.
    prefix: &'static str,
    random: u64,
    limits: Limits,
    next_id: u64,
    runs: Vec<Run>,
    merges: Vec<Merge>,
    /// Files that can go once the current list of runs is stored.
    garbage: Vec<String>,
    has_new_files: bool,
    cache: Cache,
}

#[derive(Clone, Debug)]
struct Merge {
    inputs: [Cursor; 2],
    output: Writer,
}

impl Table {
    /// An empty table in a directory that has these files.
    pub fn new(prefix: &'static str, random: u64, limits: Limits, files: &[String]) -> Table {
        let id = |file: &String| file.strip_prefix(prefix)?.parse::<u32>().ok();
        Table {
            prefix,
            random,
            limits,
            next_id: files.iter().filter_map(id).max().map_or(1, |last| u64::from(last) + 1),
            runs: Vec::new(),
            merges: Vec::new(),
            garbage: files.iter().filter(|file| id(file).is_some()).cloned().collect(),
            has_new_files: false,
            cache: Cache::default(),
        }
    }

    /// Opens the runs of a stored list.
    pub fn load(&mut self, extents: &[Extent], disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        self.next_id = extents.iter().map(|extent| extent.id + 1).fold(self.next_id, u64::max);
        for extent in extents {
            let path = format!("{}{}", self.prefix, extent.id);
            self.runs.push(Run::open(&path, *extent, disk)?);
            self.garbage.retain(|file| *file != path);
        }
        Ok(())
    }

    /// Makes the runs durable, and returns the list to store.
    pub fn sync(&mut self, disk: &mut Disk<'_>) -> Result<Vec<Extent>, SegmentError> {
        if self.has_new_files {
            disk.sync_dir(".").map_err(at("."))?;
            self.has_new_files = false;
        }
        Ok(self.runs.iter().map(|run| run.extent).collect())
    }

    /// Removes unused files. The caller has just stored the list of runs.
    pub fn collect_garbage(&mut self, disk: &mut Disk<'_>) {
        self.garbage.retain(|file| unlink(file, disk).is_err());
    }

    /// The number of the next run, which is greater than that of any earlier one.
    pub fn next_id(&self) -> u64 {
        self.next_id
    }

    /// Whether an error is about one of the complete runs.
    pub fn is_named_in(&self, error: &SegmentError) -> bool {
        self.runs.iter().any(|run| *run.path == *error.path())
    }

    /// Drops all rows.
    pub fn clear(&mut self, disk: &mut Disk<'_>) {
        for run in self.runs.drain(..).chain(self.merges.drain(..).map(|merge| merge.output.run)) {
            disk.close(run.file);
            self.garbage.push(run.path.to_string());
        }
    }

    pub fn get(&mut self, key: Key, disk: &mut Disk<'_>) -> Result<Option<Vec<u8>>, SegmentError> {
        let mut greatest = None;
        for run in &self.runs {
            let cursor = Cursor::seek(run, key, &mut self.cache, disk)?;
            greatest = greatest.max(cursor.row().filter(|(found, _)| **found == key).map(|(_, value)| value.to_vec()));
        }
        Ok(greatest)
    }

    /// The first `count` keys in a range.
    pub fn keys(
        &mut self,
        range: RangeInclusive<Key>,
        count: usize,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<Key>, SegmentError> {
        let mut keys = Vec::new();
        for run in &self.runs {
            let mut cursor = Cursor::seek(run, *range.start(), &mut self.cache, disk)?;
            for _ in 0..count {
                let Some((key, _)) = cursor.row().filter(|(key, _)| *key <= range.end()) else { break };
                keys.push(*key);
                cursor.advance(&mut self.cache, disk)?;
            }
        }
        keys.sort_unstable();
        keys.dedup();
        keys.truncate(count);
        Ok(keys)
    }

    /// Reads every block from the disk.
    pub fn verify(&self, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        let cache = &mut Cache::default();
        for run in &self.runs {
            let mut cursor = Cursor::seek(run, Key::default(), cache, disk)?;
            while cursor.row().is_some() {
                cursor.advance(cache, disk)?;
            }
        }
        Ok(())
    }

    /// Writes rows as a new run.
    pub fn add(&mut self, rows: &Rows, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        if !rows.is_empty() {
            let mut writer = self.create(disk)?;
            rows.iter().try_for_each(|(key, value)| writer.add(key, value, disk))?;
            self.runs.push(writer.finish(disk)?);
        }
        Ok(())
    }

    fn create(&mut self, disk: &mut Disk<'_>) -> Result<Writer, SegmentError> {
        let id = self.next_id;
        self.next_id += 1;
        self.has_new_files = true;
        Writer::create(&format!("{}{id}", self.prefix), id, self.random, self.limits.block_bytes, disk)
    }

    /// Starts the merges that are due, and advances each by up to `rows`. So a large merge holds up no small one.
    pub fn merge(&mut self, rows: usize, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        while let Some(pair) = self.idle_pair() {
            let [one, other] = pair.map(|run| Cursor::seek(&self.runs[run], Key::default(), &mut self.cache, disk));
            let merge = Merge { inputs: [one?, other?], output: self.create(disk)? };
            self.merges.push(merge);
        }
        for index in (0..self.merges.len()).rev() {
            // A merge that fails is dropped, because nobody knows what its file holds then.
            let mut merge = self.merges.remove(index);
            let rows = if self.runs.len() > RUNS_MAX { usize::MAX } else { rows };
            let Some(merged) = merge.advance(rows, &mut self.cache, disk)? else {
                self.merges.insert(index, merge);
                continue;
            };
            for run in self.runs.extract_if(.., |run| merge.reads(run)) {
                disk.close(run.file);
                self.garbage.push(run.path.to_string());
            }
            self.runs.push(merged);
        }
        Ok(())
    }

    /// Two runs of about the same size that no merge reads.
    fn idle_pair(&self) -> Option<[usize; 2]> {
        let mut by_size = [None; u64::BITS as usize];
        let mut idle = self.runs.iter().enumerate().filter(|(_, run)| !self.merges.iter().any(|it| it.reads(run)));
        idle.find_map(|(index, run)| {
            let size = run.extent.rows.max(self.limits.small_rows - 1).ilog2();
            Some([by_size[size as usize].replace(index)?, index])
        })
    }
}

impl Merge {
    fn reads(&self, run: &Run) -> bool {
        self.inputs.iter().any(|input| input.run.extent.id == run.extent.id)
    }

    /// Returns the merged run once it is complete.
    fn advance(&mut self, rows: usize, cache: &mut Cache, disk: &mut Disk<'_>) -> Result<Option<Run>, SegmentError> {
        for _ in 0..rows {
            let next = self.inputs.iter().filter_map(Cursor::row);
            let Some((&key, value)) = next.min_by_key(|&(key, value)| (key, std::cmp::Reverse(value))) else {
                return self.output.finish(disk).map(Some);
            };
            self.output.add(&key, value, disk)?;
            for input in &mut self.inputs {
                if input.row().is_some_and(|(current, _)| *current == key) {
                    input.advance(cache, disk)?;
                }
            }
        }
        Ok(None)
    }
}
