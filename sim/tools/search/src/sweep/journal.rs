//! The folder of a sweep, and how a sweep resumes after it was killed.
//!
//! `results.jsonl` is the only record of progress: one line per run, in the sweep's fixed order. A resumed sweep reads
//! these lines as if the runs had just ended, and continues after the last one. A torn last line is cut off, and its
//! run is repeated. `sweep.json` holds the options, so that a sweep is only resumed with the same ones.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the folder belongs to whoever starts the sweep"
)]

use super::Options;
use super::error::Error;
use contract::time::nanos;
use scenario::verdict::hex;
use scenario::{Scenario, Verdict};
use serde_json::{Value, json};
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, BufWriter};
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

/// The options that decide which runs a sweep does and in which order. All other options may change when it is resumed.
/// Reading the whole program takes a while, so its hash is left out unless the header `is_kept`.
pub fn header(scenarios: &[Scenario], options: &Options, is_kept: bool) -> Value {
    let named: Vec<Value> = scenarios
        .iter()
        .map(|it| json!({ "path": it.path, "hash": hex(it.sweep_hash()), "negative": it.is_negative() }))
        .collect();
    json!({
        "format": 2,
        "build": is_kept.then(build).flatten(),
        "scenarios": named,
        "seeds": options.seeds.as_ref().map(|seeds| format!("{}..{}", seeds.start, seeds.end)),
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
    let bytes = std::fs::read(std::env::current_exe().ok()?).ok()?;
    Some(hex(xxhash_rust::xxh3::xxh3_64(&bytes)))
}

/// The earlier results of a resumed sweep, read in their order.
pub struct Past {
    lines: BufReader<File>,
    path: PathBuf,
    number: u64,
    /// Bytes of the complete lines so far.
    length: u64,
    buffer: Vec<u8>,
}

impl Past {
    /// Reads the next result, which must be of this seed; `None` after the last. Cuts off a torn last line.
    pub(crate) fn read(&mut self, scenario: &Scenario, seed: u64) -> Result<Option<Verdict>, Error> {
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

/// Starts a new sweep in the folder and deletes the results of an older one. Refuses to replace any other file.
pub fn begin(folder: &Path, header: &Value) -> Result<BufWriter<File>, String> {
    super::folder::check(folder)?;
    let start = || -> io::Result<File> {
        std::fs::create_dir_all(folder)?;
        // If this process is killed, no summary may outlive its results, and no old results may get the new header.
        remove_summary(folder)?;
        ignore_missing(std::fs::remove_file(folder.join(RESULTS)))?;
        super::folder::clear_failures(folder)?;
        output::replace(&folder.join(HEADER), format!("{header:#}\n").as_bytes())?;
        File::create(folder.join(RESULTS))
    };
    start().map(BufWriter::new).map_err(|error| format!("cannot write results to {}: {error}", folder.display()))
}

/// Resumes the sweep in the folder, or starts it. Returns its results so far, and the file for new ones.
pub fn resume(folder: &Path, header: &Value) -> Result<(Option<Past>, BufWriter<File>), String> {
    let stored = match std::fs::read_to_string(folder.join(HEADER)) {
        Ok(stored) => stored,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return begin(folder, header).map(|out| (None, out)),
        Err(error) => return Err(format!("cannot read {}: {error}", folder.join(HEADER).display())),
    };
    check(folder, &stored, header)?;
    super::folder::check(folder)?;
    let path = folder.join(RESULTS);
    let open = || -> io::Result<(File, File)> {
        remove_summary(folder)?;
        let out = OpenOptions::new().append(true).create(true).open(&path)?;
        Ok((OpenOptions::new().read(true).write(true).open(&path)?, out))
    };
    let (lines, out) = open().map_err(|error| format!("cannot resume from {}: {error}", path.display()))?;
    // All old lines are read before the first new one is written.
    let past = Past { lines: BufReader::new(lines), path, number: 0, length: 0, buffer: Vec::new() };
    Ok((Some(past), BufWriter::new(out)))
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
    let written = std::fs::metadata(folder.join(HEADER)).ok()?.modified().ok()?;
    written.duration_since(std::time::UNIX_EPOCH).ok()?.as_millis().try_into().ok()
}

/// Replaces a file, so that a kill leaves the old text or the new one.
pub fn replace(path: &Path, text: &str) -> Result<(), String> {
    output::replace(path, text.as_bytes()).map_err(|error| format!("cannot write {}: {error}", path.display()))
}

fn remove_summary(folder: &Path) -> io::Result<()> {
    ignore_missing(std::fs::remove_file(folder.join(SUMMARY)))?;
    ignore_missing(std::fs::remove_file(folder.join(INDEX)))
}

/// Treats a missing file or folder as removed.
pub(super) fn ignore_missing(removed: io::Result<()>) -> io::Result<()> {
    match removed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
