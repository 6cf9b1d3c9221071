//! The folder of a sweep, and how a sweep resumes after it was killed.
//!
//! `results.jsonl` is the only record of progress: one line per run, in the sweep's fixed order. A resumed sweep reads
//! these lines as if the runs had just ended, and continues after the last one. A torn last line is cut off, and its
//! run is repeated. `sweep.json` holds the options, so that a sweep is only resumed with the same ones.
//!
//! Nothing in the folder changes until the sweep is sure to start. The files of the earlier sweep then wait in
//! `.previous` until this one has finished, and its page stays until it is replaced.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the folder belongs to whoever starts the sweep"
)]

use super::Options;
use super::error::Error;
use super::first_failure::{FAILURES_MAX, FirstFailure};
use super::inquiry::Told;
use super::stored::{State, Stored};
use contract::time::nanos;
use scenario::verdict::hex;
use scenario::{Scenario, Verdict};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};
use textio::output;

/// The name of the file with a line for each run.
pub const RESULTS: &str = "results.jsonl";
/// The name of the file that says which runs the sweep makes.
pub const HEADER: &str = "sweep.json";
/// Written last: its presence says that the sweep has finished.
pub const SUMMARY: &str = "summary.json";
/// The summary as a web page.
pub const INDEX: &str = "index.html";
/// Holds a folder for each signature.
pub const FAILURES: &str = "failures";
/// Holds the files of the earlier sweep while this one is unfinished.
const PREVIOUS: &str = ".previous";

/// The options that decide which runs a sweep does and in which order. All other options may change when it is resumed.
pub fn header(scenarios: &[Scenario], options: &Options) -> Value {
    let named: Vec<Value> = scenarios
        .iter()
        .map(|it| json!({ "path": it.path, "hash": hex(it.sweep_hash()), "negative": it.is_negative() }))
        .collect();
    json!({
        "format": 4,
        "build": build(),
        "scenarios": named,
        "seeds": options.seeds.as_ref().map(|seeds| format!("{}..{}", seeds.start, seeds.end)),
        "next_seeds": options.next_seeds,
        "shard": format!("{}/{}", options.shard.index + 1, options.shard.count),
        "by_time": options.time.is_some(),
        "events": options.events,
        "all": options.all,
        "chunk": options.chunk(scenarios),
        "strategy": options.strategy,
        "portions": options.portions,
        "recheck": options.recheck,
        "stop_after_failures": options.stop_after_failures,
        "until_quiet": options.until_quiet,
        "run_limit_nanos": nanos(options.run_limit),
    })
}

/// The hash of this program's executable. Another build may run the same seeds differently.
pub fn build() -> Option<String> {
    let bytes = fs::read(std::env::current_exe().ok()?).ok()?;
    Some(hex(xxhash_rust::xxh3::xxh3_64(&bytes)))
}

/// The earlier results of a resumed sweep, read in their order.
pub(super) struct Past {
    lines: BufReader<File>,
    path: PathBuf,
    number: u64,
    /// Bytes of the complete lines so far.
    length: u64,
    buffer: Vec<u8>,
}

impl Past {
    /// Reads the next result, which must be of this seed; `None` after the last. Cuts off a torn last line.
    pub fn read(&mut self, scenario: &Scenario, seed: u64) -> Result<Option<Verdict>, Error> {
        self.buffer.clear();
        let unreadable = |error| Error::ReadResults { path: self.path.clone(), error };
        self.lines.read_until(b'\n', &mut self.buffer).map_err(unreadable)?;
        if !self.buffer.ends_with(b"\n") {
            self.lines.get_ref().set_len(self.length).map_err(unreadable)?;
            return Ok(None);
        }
        self.number += 1;
        self.length += self.buffer.len() as u64;
        let damaged = |why| Error::DamagedResults { path: self.path.clone(), line: self.number, why };
        Verdict::read(&self.buffer, scenario, seed).map(Some).map_err(damaged)
    }
}

/// The folder of a sweep, while that runs.
pub struct Journal {
    pub(super) folder: PathBuf,
    header: Option<Value>,
    is_resumed: bool,
    pub(super) past: Option<Past>,
    results: Option<BufWriter<File>>,
    /// The signatures that have a folder.
    seen: BTreeSet<String>,
    pub(super) stored: Vec<Stored>,
    /// The stories that were written before the verdict.
    pub(super) told: Vec<Told>,
}

impl Journal {
    /// Prepares a sweep in the folder, or if it `resumes`, the rest of the one that is there. Changes no file, and refuses
    /// to replace any that no sweep wrote. Tells `options` which seeds earlier sweeps have run.
    pub fn open(
        folder: &Path,
        scenarios: &[Scenario],
        options: &mut Options,
        resumes: bool,
    ) -> Result<Journal, String> {
        let earlier = match fs::read_to_string(folder.join(HEADER)) {
            Ok(earlier) => Some(earlier),
            Err(error) if !resumes || error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(format!("cannot read {}: {error}", folder.join(HEADER).display())),
        };
        let parsed: Value = earlier.as_deref().and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
        options.next_seeds = BTreeMap::deserialize(&parsed["next_seeds"]).unwrap_or_default();
        let resumed = earlier.filter(|_| resumes);
        if resumed.is_none() {
            advance_seeds(&mut options.next_seeds, &folder.join(RESULTS));
        }
        let header = header(scenarios, options);
        resumed.as_ref().map_or(Ok(()), |earlier| check(folder, earlier, &header))?;
        super::folder::check(folder)?;
        let path = folder.join(RESULTS);
        let past = match resumed.as_ref().map(|_| OpenOptions::new().read(true).write(true).open(&path)) {
            Some(Ok(file)) => {
                Some(Past { lines: BufReader::new(file), path, number: 0, length: 0, buffer: Vec::new() })
            }
            Some(Err(error)) if error.kind() != io::ErrorKind::NotFound => {
                return Err(format!("cannot resume from {}: {error}", path.display()));
            }
            _ => None,
        };
        let (header, is_resumed) = (Some(header), resumed.is_some());
        Ok(Journal { header, is_resumed, past, ..Journal::of_failures(folder) })
    }

    /// Like [`Journal::open`], for a folder that keeps only failures.
    pub fn of_failures(folder: &Path) -> Journal {
        let (folder, seen, stored) = (folder.to_owned(), BTreeSet::new(), Vec::new());
        Journal { folder, header: None, is_resumed: false, past: None, results: None, seen, stored, told: Vec::new() }
    }

    /// The options that decide the sweep's runs, unless it keeps only failures.
    pub fn header(&self) -> Option<&Value> {
        self.header.as_ref()
    }

    /// Whether the sweep continues the one in its folder.
    pub fn is_resumed(&self) -> bool {
        self.is_resumed
    }

    /// The failures of earlier sweeps that this one has retried.
    pub fn stored(&self) -> &[Stored] {
        &self.stored
    }

    /// The stories that were written before the verdict.
    pub fn told(&self) -> &[Told] {
        &self.told
    }

    /// Whether no earlier sweep has left anything in the folder.
    pub(super) fn is_new(&self) -> bool {
        !self.folder.join(HEADER).exists() && super::folder::failures(&self.folder).is_empty()
    }

    /// Makes room for new results. Call it after all old ones are read.
    pub(super) fn start(&mut self) -> io::Result<()> {
        let Some(header) = &self.header else { return Ok(()) };
        let (folder, previous) = (&self.folder, self.folder.join(PREVIOUS));
        fs::create_dir_all(&previous)?;
        // If this process is killed, no summary may outlive its results, and no old results may get the new header.
        ignore_missing(fs::rename(folder.join(SUMMARY), previous.join(SUMMARY)))?;
        if !self.is_resumed {
            if fs::metadata(folder.join(RESULTS)).is_ok_and(|results| results.len() > 0) {
                fs::copy(folder.join(HEADER), previous.join(HEADER))?;
                fs::rename(folder.join(RESULTS), previous.join(RESULTS))?;
            }
            output::replace(&folder.join(HEADER), format!("{header:#}\n").as_bytes())?;
        }
        super::folder::remove_if_empty(&previous)?;
        self.results = Some(BufWriter::new(OpenOptions::new().append(true).create(true).open(folder.join(RESULTS))?));
        Ok(())
    }

    /// Adds a run. A new kind of failure gets its folder at once, so that it outlives a sweep that is killed.
    pub(super) fn append(&mut self, index: usize, scenario: &Scenario, verdict: &Verdict) -> io::Result<()> {
        if let Some(results) = &mut self.results {
            writeln!(results, "{}", verdict.record())?;
        }
        let is_new = |signature: &str| self.seen.len() < FAILURES_MAX && !self.seen.contains(signature);
        if verdict.failed() && !scenario.is_negative() && verdict.signature().is_some_and(is_new) {
            self.seen.extend(verdict.signature().map(str::to_owned));
            FirstFailure::new(index, scenario, verdict).store(&self.folder.join(FAILURES))?;
        }
        Ok(())
    }

    /// If the next run gets stuck, the program exits without another call.
    pub(super) fn flush(&mut self) -> io::Result<()> {
        self.results.as_mut().map_or(Ok(()), Write::flush)
    }

    /// Removes the stored failures that are fixed, unless the sweep has found them again. Returns their folders.
    pub fn remove_fixed(&self, first_failures: &[FirstFailure<'_>]) -> Result<Vec<&Path>, String> {
        let is_found = |stored: &&Stored| first_failures.iter().any(|first| stored.folder.ends_with(first.name()));
        let gone = self.stored.iter().filter(|it| matches!(it.state, State::Fixed | State::Planted) && !is_found(it));
        let mut removed = Vec::new();
        for Stored { folder, .. } in gone {
            super::folder::remove_failure(folder)
                .map_err(|why| format!("cannot remove {}: {why}", folder.display()))?;
            removed.push(folder.as_path());
        }
        Ok(removed)
    }

    /// Deletes the files of the earlier sweep. Call it once the new summary is written.
    pub fn remove_previous(&self) -> Result<(), String> {
        let previous = self.folder.join(PREVIOUS);
        let remove = |name| ignore_missing(fs::remove_file(previous.join(name)));
        let removed = [SUMMARY, RESULTS, HEADER].into_iter().try_for_each(remove);
        let removed = removed.and_then(|()| super::folder::remove_if_empty(&previous));
        removed.map_err(|error| format!("cannot remove {}: {error}", previous.display()))
    }
}

/// Raises each scenario's next seed above those in a file of results. A line that cannot be read only lets a seed repeat.
fn advance_seeds(next_seeds: &mut BTreeMap<String, u64>, results: &Path) {
    #[derive(Deserialize)]
    struct Run {
        scenario: String,
        seed: u64,
    }
    let Ok(file) = File::open(results) else { return };
    let lines = BufReader::new(file).split(b'\n').map_while(Result::ok);
    // A seed near the end of all seeds would leave no room after it.
    for run in lines.filter_map(|line| serde_json::from_slice::<Run>(&line).ok()).filter(|run| run.seed < 1 << 63) {
        let next = next_seeds.entry(run.scenario).or_default();
        *next = (run.seed + 1).max(*next);
    }
}

/// Refuses to resume a sweep with other options.
fn check(folder: &Path, stored: &str, header: &Value) -> Result<(), Error> {
    let path = folder.join(HEADER);
    let old: Value =
        serde_json::from_str(stored).map_err(|error| Error::DamagedHeader { path: path.clone(), error })?;
    let difference =
        |key: &str| (old[key] != header[key]).then(|| format!("`{key}` {}, this one has {}", old[key], header[key]));
    // Options of another format or build cannot be compared, and no flag would make them match.
    if let Some(difference) = difference("format").or_else(|| difference("build")) {
        return Err(Error::OtherVersion { path, difference });
    }
    match header.as_object().and_then(|header| header.keys().find_map(|key| difference(key))) {
        Some(difference) => Err(Error::OtherOptions { path, difference }),
        None => Ok(()),
    }
}

/// When the sweep in the folder was first started, in milliseconds since 1970.
pub fn began(folder: &Path) -> Option<u64> {
    let written = fs::metadata(folder.join(HEADER)).ok()?.modified().ok()?;
    written.duration_since(std::time::UNIX_EPOCH).ok()?.as_millis().try_into().ok()
}

/// Treats a missing file or folder as removed.
pub(super) fn ignore_missing(removed: io::Result<()>) -> io::Result<()> {
    match removed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
