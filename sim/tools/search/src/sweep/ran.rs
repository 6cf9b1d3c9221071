//! The record of which scenario ran how much of which source file.
//!
//! `ran.txt` lies beside the scenario files and belongs in the repository. `cover --learn` writes it, and
//! `sweep --changed` reads it:
//!
//! ```text
//! root ../..
//! scenario edge_custody.toml
//! scenario edge_new.toml
//! file actors/edge/src/ledger.rs
//!   70% edge_custody.toml
//!   ? edge_new.toml
//! ```
//!
//! Files are named from the workspace's root, and the root and the scenarios from the record's folder. A scenario that is
//! not listed under a file ran none of it. `?` means that it was not measured with that file.

#![allow(clippy::disallowed_methods, reason = "the file belongs to whoever starts the sweep")]

use super::error::Error;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::path::{Path, PathBuf};
use textio::{input, output};

/// The variable that names one record for all scenarios, in place of those beside them. `mutants` sets it.
pub const ELSEWHERE: &str = "STORMPROOF_RAN";

const HEAD: &str =
    "# How much of each source file each scenario ran. Written by `cover --learn`, read by `sweep --changed`.\n";

/// Percentages are multiples of this, so that the file rarely changes.
const STEP: u8 = 10;

/// The percentage of its lines that a scenario ran, for each instrumented file by its path from the workspace's root.
pub type Measured = BTreeMap<String, f64>;

/// How much of a file a scenario ran.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Unknown,
    Percent(u8),
}

/// The contents of one `ran.txt`.
#[derive(Debug, Default, PartialEq, Eq)]
struct Record {
    root: String,
    scenarios: BTreeSet<String>,
    /// By file and scenario, without the parts that are zero.
    files: BTreeMap<String, BTreeMap<String, Part>>,
}

/// The records of some scenarios.
pub(super) struct Records {
    by_file: BTreeMap<PathBuf, Record>,
    scenarios: Vec<Place>,
}

/// Where a scenario is recorded.
struct Place {
    file: PathBuf,
    name: String,
}

/// Fails if the record of a scenario is malformed or cannot be written.
pub fn check<'s>(scenarios: impl IntoIterator<Item = &'s str>) -> Result<(), String> {
    for file in Records::read(scenarios)?.by_file.keys() {
        output::check(file).map_err(|error| format!("cannot write {}: {error}; leave out --learn", file.display()))?;
    }
    Ok(())
}

/// Replaces what is known about these scenarios and files, and returns the records that it wrote. `measured` is by the
/// scenario's path.
pub fn learn(root: &Path, measured: &BTreeMap<String, Measured>) -> Result<Vec<PathBuf>, String> {
    let Records { mut by_file, scenarios } = Records::read(measured.keys().map(String::as_str))?;
    for (Place { file, name }, files) in scenarios.iter().zip(measured.values()) {
        by_file.entry(file.clone()).or_default().learn(name, files);
    }
    for (file, record) in &mut by_file {
        let folder = folder(file);
        record.root = relative(&folder, &resolved(root));
        record.scenarios.retain(|name| folder.join(name).exists());
        record.files.retain(|source, _| root.join(source).exists());
        for parts in record.files.values_mut() {
            parts.retain(|name, _| record.scenarios.contains(name));
        }
        super::files::replace(file, &record.text())?;
    }
    Ok(by_file.into_keys().collect())
}

impl Records {
    /// Reads each file once. A missing one knows nothing.
    pub(super) fn read<'s>(scenarios: impl IntoIterator<Item = &'s str>) -> Result<Records, Error> {
        let elsewhere = std::env::var_os(ELSEWHERE).map(PathBuf::from);
        let mut records = Records { by_file: BTreeMap::new(), scenarios: Vec::new() };
        for scenario in scenarios.into_iter().map(Path::new) {
            let file = elsewhere.clone().unwrap_or_else(|| scenario.with_file_name("ran.txt"));
            if !records.by_file.contains_key(&file) {
                records.by_file.insert(file.clone(), Record::read(&file)?);
            }
            // A scenario that is a link keeps its own name.
            let own = folder(scenario).join(scenario.file_name().unwrap_or_default());
            records.scenarios.push(Place { name: relative(&folder(&file), &own), file });
        }
        Ok(records)
    }

    /// For each scenario, whether it is recorded.
    pub(super) fn known(&self) -> Vec<bool> {
        self.scenarios.iter().map(|place| self.by_file[&place.file].scenarios.contains(&place.name)).collect()
    }

    /// How much of a source file each scenario ran.
    pub(super) fn parts(&self, source: &Path) -> Vec<Part> {
        let source = resolved(source);
        let mut names = BTreeMap::new();
        for (file, record) in &self.by_file {
            names.insert(file, relative(&resolved(&folder(file).join(&record.root)), &source));
        }
        self.scenarios.iter().map(|place| self.by_file[&place.file].part(&names[&place.file], &place.name)).collect()
    }
}

impl Record {
    fn read(file: &Path) -> Result<Record, Error> {
        match input::read(file) {
            Err(error) if error.is_missing() => Ok(Record::default()),
            text => Record::parse(file, &text?),
        }
    }

    fn parse(file: &Path, text: &str) -> Result<Record, Error> {
        let mut record = Record::default();
        let mut source = None;
        for (line, number) in text.lines().map(str::trim).zip(1..) {
            let wrong = |expected| Error::MalformedRan { path: file.to_owned(), line: number, expected };
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            match line.split_once(' ').unwrap_or(("", line)) {
                ("root", path) if record.root.is_empty() => path.clone_into(&mut record.root),
                _ if record.root.is_empty() => return Err(wrong("`root PATH` first")),
                ("scenario", name) => _ = record.scenarios.insert(name.to_owned()),
                ("file", path) => source = Some(record.files.entry(path.to_owned()).or_default()),
                (part, name) => {
                    let part = Part::parse(part).ok_or_else(|| wrong("`scenario NAME`, `file PATH` or `70% NAME`"))?;
                    let parts = source.as_mut().ok_or_else(|| wrong("`file PATH` before its scenarios"))?;
                    if !record.scenarios.contains(name) {
                        return Err(wrong("a scenario that a line `scenario NAME` has named"));
                    }
                    parts.insert(name.to_owned(), part);
                }
            }
        }
        Ok(record)
    }

    fn text(&self) -> String {
        let mut text = format!("{HEAD}root {}\n", self.root);
        // Writing to a string cannot fail.
        for name in &self.scenarios {
            let _ = writeln!(text, "scenario {name}");
        }
        for (source, parts) in &self.files {
            let _ = writeln!(text, "file {source}");
            for (name, part) in parts {
                let _ = match part {
                    Part::Unknown => writeln!(text, "  ? {name}"),
                    Part::Percent(percent) => writeln!(text, "  {percent}% {name}"),
                };
            }
        }
        text
    }

    fn part(&self, source: &str, scenario: &str) -> Part {
        match self.files.get(source) {
            Some(parts) if self.scenarios.contains(scenario) => {
                parts.get(scenario).copied().unwrap_or(Part::Percent(0))
            }
            _ => Part::Unknown,
        }
    }

    fn learn(&mut self, scenario: &str, measured: &Measured) {
        if self.scenarios.insert(scenario.to_owned()) {
            for parts in self.files.values_mut() {
                parts.insert(scenario.to_owned(), Part::Unknown);
            }
        }
        for (source, &percent) in measured {
            let unknown = || self.scenarios.iter().map(|name| (name.clone(), Part::Unknown)).collect();
            let parts = self.files.entry(source.clone()).or_insert_with(unknown);
            let before = parts.remove(scenario);
            if percent > 0.0 {
                parts.insert(scenario.to_owned(), Part::after(before, percent));
            }
        }
    }
}

impl Part {
    fn parse(text: &str) -> Option<Part> {
        if text == "?" {
            return Some(Part::Unknown);
        }
        text.strip_suffix('%')?.parse().ok().filter(|percent| *percent <= 100).map(Part::Percent)
    }

    /// The entry for a file of which something ran. It keeps its value while that is less than a step off, so that a
    /// percentage between two steps does not go back and forth.
    fn after(before: Option<Part>, percent: f64) -> Part {
        let step = f64::from(STEP);
        match before {
            Some(Part::Percent(old)) if old > 0 && (f64::from(old) - percent).abs() < step => Part::Percent(old),
            _ => Part::Percent(((percent / step).round() as u8).clamp(1, 100 / STEP) * STEP),
        }
    }
}

/// The folder of a file, as an absolute path without links.
fn folder(file: &Path) -> PathBuf {
    resolved(file.parent().filter(|folder| *folder != Path::new("")).unwrap_or(Path::new(".")))
}

/// An absolute path without links. A change may have deleted the file, or its folder.
fn resolved(path: &Path) -> PathBuf {
    match (path.canonicalize(), path.file_name()) {
        (Ok(real), _) => real,
        (Err(_), Some(name)) => folder(path).join(name),
        (Err(_), None) => path.to_owned(),
    }
}

/// The way from one resolved path to another, with `/` on every system.
fn relative(from: &Path, to: &Path) -> String {
    let shared = from.iter().zip(to).take_while(|(one, other)| one == other).count();
    let mut steps = vec!["..".into(); from.iter().count() - shared];
    steps.extend(to.iter().skip(shared).map(|name| name.to_string_lossy()));
    if steps.is_empty() { ".".to_owned() } else { steps.join("/") }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn measured(files: &[(&str, f64)]) -> Measured {
        files.iter().map(|(file, percent)| ((*file).to_owned(), *percent)).collect()
    }

    #[test]
    fn what_was_not_measured_together_is_unknown() {
        let mut record = Record { root: "..".to_owned(), ..Record::default() };
        record.learn("a b.toml", &measured(&[("x.rs", 64.0), ("y.rs", 0.0)]));
        record.learn("c.toml", &measured(&[("y.rs", 0.4), ("z.rs", 0.0)]));
        let expected = "root ..\nscenario a b.toml\nscenario c.toml\n\
            file x.rs\n  60% a b.toml\n  ? c.toml\nfile y.rs\n  10% c.toml\nfile z.rs\n  ? a b.toml\n";
        assert_eq!(record.text(), format!("{HEAD}{expected}"));
        assert_eq!(Record::parse(Path::new(""), &record.text()).unwrap(), record);
        assert_eq!(record.part("y.rs", "a b.toml"), Part::Percent(0));
        assert_eq!([record.part("new.rs", "c.toml"), record.part("x.rs", "new.toml")], [Part::Unknown; 2]);
    }

    #[test]
    fn a_small_shift_leaves_the_entry_alone() {
        let after = |percent| Part::after(Some(Part::Percent(60)), percent);
        assert_eq!([50.0, 51.0, 69.0, 70.0, 100.0].map(after), [50, 60, 60, 70, 100].map(Part::Percent));
    }

    #[test]
    fn a_malformed_line_is_named() {
        for (text, expected) in [
            ("scenario a.toml", "ran.txt:1: expected `root PATH` first"),
            ("root .\n\n<<<<<<< HEAD", "ran.txt:3: expected `scenario NAME`"),
            ("root .\nscenario a\nfile x\n101% a", "ran.txt:4: expected `scenario NAME`"),
            ("root .\nscenario a\n10% a", "ran.txt:3: expected `file PATH`"),
            ("root .\nfile x\n10% a", "ran.txt:3: expected a scenario"),
        ] {
            let error = Record::parse(Path::new("ran.txt"), text).unwrap_err().to_string();
            assert!(error.starts_with(expected) && error.contains("cover --learn"), "{error}");
        }
    }

    #[test]
    fn a_relative_path_goes_up_and_down() {
        let way = |from: &str, to: &str| relative(Path::new(from), Path::new(to));
        assert_eq!([way("/a/b/c", "/a"), way("/a", "/a"), way("/a/b", "/a/c/d")], ["../..", ".", "../c/d"]);
    }
}
