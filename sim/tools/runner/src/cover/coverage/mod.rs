//! Which lines and branches some runs have reached.

mod functions;
mod lcov;
mod page;

pub(crate) use functions::Functions;

use crate::cover::probes::{self, Kind, Probe};
use crate::cover::project::{Project, Scope, Texts};
use crate::cover::source::syntax_error;
use search::checkout::Changes;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use textio::input;

/// The version of the stored form.
const FORMAT: u32 = 1;
/// The largest stored coverage: that of about ten million lines.
const BYTES_MAX: usize = 1 << 30;

/// The counts of a project.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    format: u32,
    /// How many runs were counted.
    pub runs: u64,
    /// How many probes the program has numbers for.
    probes: usize,
    /// The instrumented files of the program, sorted by path.
    pub files: Vec<File>,
}

/// The counts of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct File {
    /// Its path from the workspace's root.
    pub path: String,
    /// Kept, so that reports and merges need no checkout.
    text: String,
    /// The number of its first probe in the program.
    first: usize,
    probes: Vec<Probe>,
    /// For each line with code, the index of the probe that counts it.
    lines: BTreeMap<u32, usize>,
}

/// How many of some things were reached.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Share {
    /// Those that some run reached.
    pub reached: usize,
    /// All of them.
    pub of: usize,
}

/// The shares of a file or project.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Totals {
    /// Lines on which a statement begins.
    pub lines: Share,
    /// All branches.
    pub branches: Share,
    /// The branches that are no early return of a `?`.
    pub written_branches: Share,
}

/// The place at which runs never got further.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Gap<'c> {
    /// The kind of code that was not reached.
    pub kind: Kind,
    /// The file.
    pub file: &'c str,
    /// The line.
    pub line: u32,
    /// The function's name, or the branch in words.
    pub what: &'c str,
    /// How many lines were not reached because of it.
    pub lines: usize,
}

/// Builds the project with probes. Returns the program, and its coverage without any run.
///
/// # Errors
/// If a file is not Rust, or the build fails.
pub fn build(project: &Project, scope: &Scope, note: &mut dyn FnMut(&str)) -> Result<(PathBuf, Coverage), String> {
    let (mut coverage, changed) = Coverage::instrument(project.sources(scope)?).map_err(crate::cover::describe)?;
    let built = project.build(&changed, note)?;
    coverage.files.retain(|file| built.has(&file.path));
    if coverage.files.is_empty() {
        return Err("the program is built from none of the instrumented files: check --only and --skip".to_owned());
    }
    Ok((built.program, coverage))
}

/// What the calling thread has counted since the last call, by the numbers of the probes. [`Coverage::collect`] no longer
/// sees it.
pub fn take_counts() -> Vec<u64> {
    probe::take()
}

impl Coverage {
    fn instrument(sources: Texts) -> anyhow::Result<(Coverage, Texts)> {
        let mut coverage = Coverage { format: FORMAT, runs: 0, probes: 0, files: Vec::new() };
        let mut changed = Texts::new();
        for (path, text) in sources {
            let probed = probes::instrument(&text, coverage.probes)
                .map_err(|error| anyhow::Error::msg(syntax_error(&path, &error)))?;
            if !probed.probes.is_empty() {
                let first = coverage.probes;
                coverage.probes += probed.probes.len();
                changed.insert(path.clone(), probed.text);
                coverage.files.push(File { path, text, first, probes: probed.probes, lines: probed.lines });
            }
        }
        Ok((coverage, changed))
    }

    /// Reads what [`Coverage::stored`] wrote.
    ///
    /// # Errors
    /// If the file cannot be read, or holds something else.
    pub fn load(file: &Path) -> Result<Coverage, String> {
        let bytes = input::bytes(file, BYTES_MAX).map_err(|why| format!("cannot read {why}"))?;
        let remedy = "name a coverage.json that `cover --out` wrote, or its folder";
        Coverage::decode(&bytes).map_err(|why| format!("{}: {why}; {remedy}", file.display()))
    }

    /// Decodes the stored form.
    ///
    /// # Errors
    /// If the bytes are something else.
    pub fn decode(bytes: &[u8]) -> Result<Coverage, String> {
        let coverage: Coverage = serde_json::from_slice(bytes).map_err(|why| why.to_string())?;
        let is_sound = |file: &File| {
            file.lines.values().all(|probe| *probe < file.probes.len())
                && file.probes.iter().enumerate().all(|(nth, probe)| probe.within.is_none_or(|outer| outer < nth))
        };
        match coverage.format {
            FORMAT if coverage.files.iter().all(is_sound) => Ok(coverage),
            FORMAT => Err("the coverage data is damaged".to_owned()),
            other => Err(format!("the coverage data has format {other}, and this program reads {FORMAT}")),
        }
    }

    /// The stored form.
    pub fn stored(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Makes a command that starts the instrumented program count.
    pub fn arm(&self, command: &mut std::process::Command) {
        command.env(probe::COUNT, self.probes.to_string());
    }

    /// Takes over what this program has counted in so many runs.
    pub fn collect(&mut self, runs: u64) {
        self.add_counts(&probe::totals(), runs);
    }

    /// Adds counts by the numbers of their probes.
    pub fn add_counts(&mut self, counts: &[u64], runs: u64) {
        self.runs += runs;
        for file in &mut self.files {
            let own = counts.iter().skip(file.first);
            for (probe, count) in file.probes.iter_mut().zip(own) {
                probe.count += count;
            }
        }
    }

    /// For each file, the percentage of its lines that these counts reach. It is above zero if any of its code ran.
    pub fn percentages(&self, counts: &[u64]) -> BTreeMap<String, f64> {
        let mut percentages = BTreeMap::new();
        for file in &self.files {
            let ran = |probe: usize| counts.get(file.first + probe).is_some_and(|count| *count > 0);
            let lines = file.lines.values().filter(|probe| ran(**probe)).count();
            // An empty function has a probe and no line.
            let lines = lines.max(usize::from((0..file.probes.len()).any(ran)));
            percentages.insert(file.path.clone(), 100.0 * lines as f64 / file.lines.len().max(1) as f64);
        }
        percentages
    }

    /// Adds the counts of another shard.
    ///
    /// # Errors
    /// Names a file that differs between the two.
    pub fn merge(&mut self, other: Coverage) -> Result<(), String> {
        self.runs = self.runs.saturating_add(other.runs);
        for theirs in other.files {
            let Some(ours) = self.files.iter_mut().find(|file| file.path == theirs.path) else {
                self.files.push(theirs);
                continue;
            };
            if !ours.text.lines().eq(theirs.text.lines()) || ours.probes.len() != theirs.probes.len() {
                return Err(format!(
                    "this shard has another version of {}; merge only shards of one commit",
                    ours.path
                ));
            }
            for (ours, theirs) in ours.probes.iter_mut().zip(theirs.probes) {
                ours.count = ours.count.saturating_add(theirs.count);
            }
        }
        self.files.sort_by(|a, b| a.path.cmp(&b.path));
        Ok(())
    }

    /// The coverage of the changed lines alone. `root` is the workspace's folder.
    pub fn of_changes(&self, changes: &Changes, root: &Path) -> Coverage {
        let of_file = |file: &File| {
            let changed = changes.get(&root.join(&file.path))?;
            let has = |line: &u32| changed.iter().any(|lines| lines.contains(line));
            let mut file = file.clone();
            file.lines.retain(|line, _| has(line));
            // Probes on unchanged lines stay, because lines refer to them.
            for probe in file.probes.iter_mut().filter(|probe| !has(&probe.line)) {
                probe.kind = Kind::Block;
            }
            Some(file)
        };
        Coverage { files: self.files.iter().filter_map(of_file).collect(), ..*self }
    }

    /// The shares of all files together.
    pub fn totals(&self) -> Totals {
        Totals::of(self.files.iter())
    }

    /// The shares of each package, by its folder.
    pub fn packages(&self) -> BTreeMap<&str, Totals> {
        let of = |package| Totals::of(self.files.iter().filter(|file| file.package() == package));
        let packages: std::collections::BTreeSet<&str> = self.files.iter().map(File::package).collect();
        packages.into_iter().map(|package| (package, of(package))).collect()
    }

    /// The gaps: limits and error paths first, and of each kind the largest.
    pub fn gaps(&self) -> Vec<Gap<'_>> {
        let mut gaps: Vec<Gap<'_>> = self.files.iter().flat_map(File::gaps).collect();
        gaps.sort_by_key(|gap| (gap.kind, std::cmp::Reverse(gap.lines)));
        gaps
    }
}

impl File {
    fn package(&self) -> &str {
        self.path.rsplit_once("/src/").map_or(".", |(folder, _)| folder)
    }

    /// The unreached probes that are not behind another one. Those behind it would only repeat it.
    fn gaps(&self) -> Vec<Gap<'_>> {
        let mut outermost: Vec<Option<usize>> = Vec::new();
        for (nth, probe) in self.probes.iter().enumerate() {
            let outer = probe.within.and_then(|outer| outermost[outer]);
            let is_named = probe.kind != Kind::Block || self.lines.values().any(|it| *it == nth);
            outermost.push(outer.or(is_named.then_some(nth)).filter(|_| probe.count == 0));
        }
        let lines = |nth: usize| self.lines.values().filter(|it| outermost[**it] == Some(nth)).count();
        let gaps = self.probes.iter().enumerate().filter(|(nth, _)| outermost[*nth] == Some(*nth));
        gaps.map(|(nth, it)| Gap { kind: it.kind, file: &self.path, line: it.line, what: &it.what, lines: lines(nth) })
            .collect()
    }
}

impl Totals {
    fn of<'f>(files: impl Iterator<Item = &'f File>) -> Totals {
        let mut totals = Totals::default();
        for file in files {
            for probe in file.lines.values() {
                totals.lines.add(&file.probes[*probe]);
            }
            for probe in file.probes.iter().filter(|probe| probe.kind.is_branch()) {
                totals.branches.add(probe);
                if probe.kind != Kind::Exit {
                    totals.written_branches.add(probe);
                }
            }
        }
        totals
    }
}

impl Share {
    fn add(&mut self, probe: &Probe) {
        self.reached += usize::from(probe.count > 0);
        self.of += 1;
    }

    /// How many no run reached.
    pub fn missed(self) -> usize {
        self.of - self.reached
    }
}

/// Rounds down, so that 100 % means all.
impl std::fmt::Display for Share {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match (100 * self.reached).checked_div(self.of) {
            Some(percent) => f.pad(&format!("{percent} % of {}", self.of)),
            None => f.pad("none"),
        }
    }
}

impl Kind {
    /// The heading of the gaps of this kind.
    pub fn heading(self) -> &'static str {
        match self {
            Kind::Limit => "Limits never reached",
            Kind::Error => "Error paths never taken",
            Kind::Branch => "Other branches never taken",
            Kind::Exit => "Early returns of `?` never taken",
            Kind::Function => "Functions never called",
            Kind::Block => "Other code never run",
        }
    }
}

#[cfg(test)]
mod tests;
