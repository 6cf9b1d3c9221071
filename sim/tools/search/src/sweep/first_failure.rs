//! The failures of a sweep, one for each signature. [`super::inquiry`] fills their folders.

#![allow(clippy::disallowed_methods, reason = "the folders belong to whoever starts the sweep")]

use super::folder::{Draft, Minimal};
use super::record::{Diagnosis, FORMAT, Record};
use super::stored::{State, Stored};
use super::tally::Tally;
use crate::Effort;
use kernel::FaultKind;
use scenario::token::Token;
use scenario::{Blame, DiskNeeds, FindingKind, Registry, Scenario, Verdict};
use std::collections::BTreeSet;
use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

pub use explain::locate::is_requested as guesses;

/// The most signatures of a sweep that are shrunk and explained: each may take the whole `--shrink-time`.
pub const FAILURES_MAX: usize = 20;

/// The name of the smallest scenario in a finding's folder.
pub const MINIMAL: &str = "minimal.toml";
/// The name of the file with its token.
pub const TOKEN: &str = "token";
/// The name of the file with its story.
pub const FACTS: &str = "facts.txt";
pub(super) const REPORT: &str = "report.html";

/// The first failure of one signature.
pub struct FirstFailure<'a> {
    /// Its scenario.
    pub scenario: &'a Scenario,
    /// The verdict of its run.
    pub verdict: Verdict,
    /// Its signature.
    pub signature: String,
    /// The index of its tally.
    index: usize,
    /// Whether its scenario is the shrunk file that an earlier sweep has stored for it.
    pub(super) is_shrunk: bool,
    /// Whether its disk needs no diagnosis, or has had one.
    pub(super) is_diagnosed: bool,
    /// Whether the shrunk file in its folder, if there is one, is known not to show it any more.
    pub(super) outdates_minimal: bool,
}

/// The first failure of each signature, in the order of the scenarios and of the seeds. Planted defects come last, so
/// that they hide no real one. A stored failure that is still there stands for its signature.
pub fn first_failures<'a>(scenarios: &'a [Scenario], tallies: &[Tally], stored: &'a [Stored]) -> Vec<FirstFailure<'a>> {
    let mut order: Vec<usize> = (0..scenarios.len().min(tallies.len())).collect();
    order.sort_by_key(|at| scenarios[*at].is_negative());
    let all = order.into_iter().flat_map(|at| tallies[at].failures().into_iter().map(move |(name, _)| (at, name)));
    let mut seen = BTreeSet::new();
    let first = |(index, signature): (usize, &str)| {
        let failures = stored.iter().filter_map(Stored::failure);
        let alike = failures.filter(|it| it.verdict.signature() == Some(signature));
        let first = match alike.min_by_key(|failure| !failure.is_shrunk) {
            Some(failure) => FirstFailure {
                is_shrunk: failure.is_shrunk,
                ..FirstFailure::new(index, &failure.file, &failure.verdict)
            },
            None => {
                let first = FirstFailure::new(index, &scenarios[index], &tallies[index].groups[signature].first);
                FirstFailure {
                    is_diagnosed: Effort::of(&scenarios[index]).diagnoses_at_once || tallies[index].is_negative(),
                    ..first
                }
            }
        };
        let is_retried = |it: &Stored| it.folder.ends_with(first.name()) && !matches!(it.state, State::Unsettled(_));
        FirstFailure { outdates_minimal: !first.is_shrunk && stored.iter().any(is_retried), ..first }
    };
    all.filter(|(_, signature)| seen.insert(*signature)).map(first).collect()
}

impl<'a> FirstFailure<'a> {
    pub(super) fn new(index: usize, scenario: &'a Scenario, verdict: &Verdict) -> FirstFailure<'a> {
        let signature = verdict.signature().map(str::to_owned).unwrap_or_else(|| verdict.exit().word().to_owned());
        FirstFailure {
            scenario,
            verdict: verdict.clone(),
            signature,
            index,
            is_shrunk: false,
            is_diagnosed: false,
            outdates_minimal: false,
        }
    }

    /// The scenario of the run, with the changes of its strategy and its forks, or why it cannot be repeated.
    pub(super) fn planned(&self, registry: &Registry) -> Result<Scenario, String> {
        if !self.repeats() {
            return Err("the failure is not reproducible".to_owned());
        }
        let Verdict { seed, strategy, aim, forks, .. } = &self.verdict;
        let planned = self.scenario.explored_again(registry, *seed, *strategy, aim.as_deref(), forks);
        Ok(planned.map_err(|error| error.to_string())?.sized(*seed).into_owned())
    }

    /// A short name for the signature, with its digest: signatures with the same short name get separate folders.
    pub fn name(&self) -> String {
        format!("{}-{:08x}", self.slug(), Token::digest(&self.signature))
    }

    fn slug(&self) -> String {
        const WORDS_MAX: usize = 6;
        let words = self.signature.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
        let words: Vec<String> = words.take(WORDS_MAX).map(str::to_ascii_lowercase).collect();
        if words.is_empty() { "failure".to_owned() } else { words.join("_") }
    }

    /// Whether the failure is reproducible. Otherwise it cannot be shrunk, explained or recorded.
    pub fn repeats(&self) -> bool {
        self.verdict.is_reproducible()
    }

    /// Whether a diagnosis of its disk is worth its runs to somebody who has not asked for one. That is so if only power
    /// losses have ended its processes, or if a store has lost what it had confirmed.
    pub(super) fn suggests_disk(&self) -> bool {
        let is_store_loss = self.verdict.failure().is_some_and(|it| it.kind == FindingKind::StoreLoss);
        is_store_loss || !self.verdict.fired_faults().contains(&FaultKind::ProcessCrash)
    }

    /// Counts a diagnosis that was made after the verdict.
    pub fn count_disk_needs(&self, tallies: &mut [Tally], needs: &DiskNeeds) {
        if !self.is_diagnosed {
            let counts = tallies[self.index].disk_needs.entry(self.signature.clone());
            counts.or_insert_with(|| [(needs.label(), 1)].into());
        }
    }

    /// Gives it a folder below `failures` with its token and facts, unless there is one. That takes no run.
    pub(super) fn store(&self, failures: &Path) -> io::Result<()> {
        let folder = failures.join(self.name());
        if folder.join(TOKEN).exists() {
            return Ok(());
        }
        let record = self.record(self.facts(Vec::new()), false, None);
        Draft::begin(&folder)?.publish(Some(&self.verdict.token()), &record, Minimal::Stays)
    }

    /// What its verdict says, with further lines about its disk.
    pub(super) fn facts(&self, disk: Vec<String>) -> Vec<String> {
        let run = format!("{}, seed {}", self.scenario.path, self.verdict.seed);
        [vec![run], self.verdict.lines(), disk, Vec::from_iter(self.verdict.blame().map(Blame::line))].concat()
    }

    pub(super) fn record(&self, facts: Vec<String>, finished: bool, disk: Option<Diagnosis>) -> Record {
        Record {
            format: FORMAT,
            signature: self.signature.clone(),
            facts,
            replay: self.verdict.replay(),
            finished,
            disk,
        }
    }

    /// The finding's entry in the summary; `None` if it has no folder.
    pub fn kept(&self, out: &Path) -> Option<serde_json::Value> {
        let folder = format!("{}/{}", super::journal::FAILURES, self.name());
        let Record { facts, replay, .. } = Record::read(&out.join(&folder))?;
        let facts = Vec::from_iter(facts.iter().flat_map(|fact| fact.lines()));
        let files: Vec<_> = [MINIMAL, REPORT].into_iter().filter(|it| out.join(&folder).join(it).exists()).collect();
        Some(serde_json::json!({
            "signature": self.signature, "negative": self.scenario.is_negative(), "folder": folder, "files": files,
            "facts": facts, "replay": replay,
        }))
    }

    /// Saves the smallest scenario among the regressions, never over another; `None` if this failure is already there.
    pub fn save(&self, folder: &Path, minimal: &str, registry: &Registry) -> Result<Option<PathBuf>, String> {
        let names = [format!("{}.toml", self.slug()), format!("{}.toml", self.name())];
        for path in names.map(|name| folder.join(name)) {
            let broken = |error: io::Error| format!("cannot save {}: {error}", path.display());
            std::fs::create_dir_all(folder).map_err(broken)?;
            match OpenOptions::new().write(true).create_new(true).open(&path) {
                Ok(mut file) => {
                    if let Err(error) = file.write_all(minimal.as_bytes()) {
                        // A truncated scenario could pass for the regression test.
                        let _ = std::fs::remove_file(&path);
                        return Err(broken(error));
                    }
                    return Ok(Some(path));
                }
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                    let there = Scenario::load(&path.to_string_lossy(), registry);
                    if there.is_ok_and(|there| there.expect.signature.as_ref() == Some(&self.signature)) {
                        return Ok(None);
                    }
                }
                Err(error) => return Err(broken(error)),
            }
        }
        Err(format!(
            "{} already has other scenarios under both file names for `{}`: rename one",
            folder.display(),
            self.signature
        ))
    }
}
