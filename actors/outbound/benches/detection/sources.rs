//! Counts the lines that detection would change in real source code.

use crate::Failure;
use crate::patterns::Seen;
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

/// Where the dependencies really have keys and passwords.
const LABELS: &str = include_str!("test-keys.txt");

/// Counts of lines, and the speed of the scan.
#[derive(Default)]
pub struct Tally {
    lines: usize,
    test_keys: usize,
    addresses: usize,
    false_changes: usize,
    bytes: usize,
    time: Duration,
}

/// The directories of half of the crates in `Cargo.lock`. All versions of a crate are in the same half.
pub fn crates(held_out: bool) -> Result<Vec<PathBuf>, Failure> {
    let output =
        Command::new("cargo").args(["metadata", "--locked", "--all-features", "--format-version=1"]).output()?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into());
    }
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout)?;
    let directory = |package: &serde_json::Value| {
        let is_odd = blake3::hash(package["name"].as_str()?.as_bytes()).as_bytes()[0] % 2 == 1;
        let directory = Path::new(package["manifest_path"].as_str()?).parent()?;
        (package["source"].is_string() && is_odd == held_out).then(|| directory.to_owned())
    };
    Ok(metadata["packages"].as_array().ok_or("cargo lists no packages")?.iter().filter_map(directory).collect())
}

impl Tally {
    /// Scans every UTF-8 file under a path, and prints the false changes with their paths from `root`.
    pub fn scan(&mut self, root: &Path, path: &Path) -> std::io::Result<()> {
        if path.is_dir() {
            let entries: BTreeSet<_> =
                path.read_dir()?.map(|entry| entry.map(|it| it.path())).collect::<Result<_, _>>()?;
            return entries.iter().filter(|entry| !entry.is_symlink()).try_for_each(|entry| self.scan(root, entry));
        }
        if let Ok(text) = String::from_utf8(std::fs::read(path)?) {
            self.file(&path.trim_prefix(root).to_string_lossy(), &text);
        }
        Ok(())
    }

    fn file(&mut self, name: &str, text: &str) {
        let started = Instant::now();
        let seen = Seen::read(text.as_bytes());
        let (secrets, people) = (seen.secrets(), seen.people().collect::<Vec<_>>());
        self.time += started.elapsed();
        self.bytes += text.len();
        let lines: Vec<_> = text.lines().collect();
        self.lines += lines.len();
        let newlines: Vec<_> = memchr::memchr_iter(b'\n', text.as_bytes()).collect();
        let line_of = |at: usize| newlines.partition_point(|newline| *newline < at);
        let lines_of = |range: &Range<usize>| line_of(range.start)..=line_of(range.end - 1);
        // A telephone number in source code is counted as a false change.
        let (mailboxes, numbers): (Vec<_>, Vec<_>) = people.iter().partition(|(_, address)| address.contains('@'));
        let changed: BTreeSet<_> =
            secrets.iter().chain(numbers.iter().map(|(range, _)| range)).flat_map(lines_of).collect();
        let addresses: BTreeSet<_> = mailboxes.iter().flat_map(|(range, _)| lines_of(range)).collect();
        self.addresses += addresses.difference(&changed).count();
        for line in changed {
            if is_test_key(name, line + 1) {
                self.test_keys += 1;
            } else {
                self.false_changes += 1;
                println!("{name}:{}: {:.200}", line + 1, lines[line].trim());
            }
        }
    }

    pub fn print(&self) {
        println!("{} lines, scanned at {:.0} MB/s", self.lines, self.bytes as f64 / 1e6 / self.time.as_secs_f64());
        let row = |what: &str, count: usize| {
            println!("{count:7} {what}: {:.2} in 100,000 lines", count as f64 * 1e5 / self.lines.max(1) as f64);
        };
        row("changed, unadjusted", self.addresses + self.test_keys + self.false_changes);
        row("with e-mail addresses", self.addresses);
        row("with keys in test data", self.test_keys);
        row("false changes", self.false_changes);
    }
}

fn is_test_key(file: &str, line: usize) -> bool {
    let mut spans =
        LABELS.lines().filter_map(|label| label.strip_prefix(file)?.strip_prefix(' ')).flat_map(str::split_whitespace);
    spans.any(|span| {
        let (first, last) = span.split_once('-').unwrap_or((span, span));
        first.parse().is_ok_and(|first| line >= first) && last.parse().is_ok_and(|last| line <= last)
    })
}
