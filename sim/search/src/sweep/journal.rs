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

use crate::sweep::Options;
use contract::time::nanos;
use scenario::file::Scenario;
use scenario::verdict::{Verdict, hex};
use serde_json::{Value, json};
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, BufWriter};
use std::path::{Path, PathBuf};

#[doc(hidden)]
pub const RESULTS: &str = "results.jsonl";
#[doc(hidden)]
pub const HEADER: &str = "sweep.json";
/// Written last: its presence says that the sweep has finished.
pub const SUMMARY: &str = "summary.json";
/// The same as a page.
pub const INDEX: &str = "index.html";
/// Holds a folder for each signature.
pub const FAILURES: &str = "failures";

/// The options that decide which runs a sweep does and in which order. All other options may change when it is resumed.
/// Reading the whole program takes a while, so its hash is left out unless the header `is_kept`.
pub fn header(scenarios: &[Scenario], options: &Options, is_kept: bool) -> Value {
    let scenarios: Vec<Value> = scenarios
        .iter()
        .map(|it| json!({ "path": it.path, "hash": hex(it.hash), "negative": it.is_negative() }))
        .collect();
    json!({
        "format": 2,
        "build": is_kept.then(build).flatten(),
        "scenarios": scenarios,
        "seeds": options.seeds.as_ref().map(|seeds| format!("{}..{}", seeds.start, seeds.end)),
        "shard": format!("{}/{}", options.shard.index + 1, options.shard.count),
        "by_time": options.time.is_some(),
        "events": options.events,
        "all": options.all,
        "chunk": options.chunk(),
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
    pub fn next(&mut self, scenario: &Scenario, seed: u64) -> Result<Option<Verdict>, String> {
        self.buffer.clear();
        let path = self.path.display();
        let unreadable = |error: io::Error| format!("cannot read {path}: {error}");
        self.lines.read_until(b'\n', &mut self.buffer).map_err(unreadable)?;
        if !self.buffer.ends_with(b"\n") {
            self.lines.get_ref().set_len(self.length).map_err(unreadable)?;
            return Ok(None);
        }
        (self.number, self.length) = (self.number + 1, self.length + self.buffer.len() as u64);
        Verdict::read(&self.buffer, scenario, seed).map(Some).map_err(|why| {
            let number = self.number;
            format!("{path}:{number}: {why}; cut the file before that line, or leave out --resume to start over")
        })
    }
}

/// Starts a new sweep in the folder and deletes the results of an older one. Refuses to replace any other file.
pub fn begin(folder: &Path, header: &Value) -> Result<BufWriter<File>, String> {
    super::folder::check(folder)?;
    let start = || -> io::Result<File> {
        std::fs::create_dir_all(folder)?;
        remove_summary(folder)?;
        ignore_missing(std::fs::remove_file(folder.join(RESULTS)))?;
        super::folder::clear_failures(folder)?;
        output::replace(&folder.join(HEADER), format!("{header:#}\n").as_bytes())?;
        OpenOptions::new().write(true).create(true).truncate(true).open(folder.join(RESULTS))
    };
    start().map(BufWriter::new).map_err(|error| format!("cannot write results to {}: {error}", folder.display()))
}

/// Resumes the sweep in the folder, or starts it. Returns its results so far, and the file for new ones.
pub fn resume(folder: &Path, header: &Value) -> Result<(Option<Past>, BufWriter<File>), String> {
    let said = match std::fs::read_to_string(folder.join(HEADER)) {
        Ok(said) => said,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return begin(folder, header).map(|out| (None, out)),
        Err(error) => return Err(format!("cannot read {}: {error}", folder.join(HEADER).display())),
    };
    check(folder, &said, header)?;
    super::folder::check(folder)?;
    let path = folder.join(RESULTS);
    let open = || -> io::Result<(File, File)> {
        remove_summary(folder)?;
        let out = OpenOptions::new().append(true).create(true).open(&path)?;
        Ok((OpenOptions::new().read(true).write(true).open(&path)?, out))
    };
    let (lines, out) = open().map_err(|error| format!("cannot go on with {}: {error}", path.display()))?;
    // All old lines are read before the first new one is written.
    let past = Past { lines: BufReader::new(lines), path, number: 0, length: 0, buffer: Vec::new() };
    Ok((Some(past), BufWriter::new(out)))
}

/// Refuses to resume a sweep with other options.
fn check(folder: &Path, said: &str, header: &Value) -> Result<(), String> {
    let path = folder.join(HEADER);
    let remedy = "leave out --resume to start over, or name another folder with --out";
    let old: Value = serde_json::from_str(said)
        .map_err(|error| format!("{} is damaged: {error}; name another folder with --out", path.display()))?;
    // Options of another format or build cannot be compared, and no flag would make them match.
    if let Some(key) = ["format", "build"].into_iter().find(|key| old[key] != header[key]) {
        let (path, then, now) = (path.display(), &old[key], &header[key]);
        return Err(format!(
            "{path}: another version of this program began the sweep (it had `{key}` {then}, this one has {now}): \
             resume with that version, {remedy}"
        ));
    }
    let keys = header.as_object().into_iter().flatten();
    for (key, now) in keys {
        let then = &old[key.as_str()];
        if then != now {
            return Err(format!(
                "{}: the sweep in this folder had `{key}` {then}, this one has {now}: go on with what it had, {remedy}",
                path.display()
            ));
        }
    }
    Ok(())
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
    [SUMMARY, INDEX].into_iter().try_for_each(|name| ignore_missing(std::fs::remove_file(folder.join(name))))
}

/// Treats a missing file or folder as removed.
pub(super) fn ignore_missing(removed: io::Result<()>) -> io::Result<()> {
    match removed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
