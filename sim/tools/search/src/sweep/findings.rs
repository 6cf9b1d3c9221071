//! Saves the failures of a sweep: for each signature a folder with its smallest scenario, page, token, facts and nodes, and a
//! regression scenario if requested.

#![allow(clippy::disallowed_methods, reason = "the folders belong to whoever starts the sweep")]

use crate::run_limit::RunLimit;
use crate::shrink::{self, Options};
use crate::sweep::tally::Tally;
use contract::plan::PlanError;
use contract::time::Duration;
use explain::{Report, Story, Tracee, locate, page, story};
use scenario::run::Keep;
use scenario::token::Token;
use scenario::units::counted;
use scenario::{Blame, Drawn, Registry, Scenario, Verdict};
use std::collections::BTreeSet;
use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

pub use locate::is_requested as guesses;

/// The most signatures of a sweep that are shrunk and explained: each may take the whole `--shrink-time`.
pub const FINDINGS_MAX: usize = 20;

/// The name of the smallest scenario in a finding's folder.
pub const MINIMAL: &str = "minimal.toml";
pub(super) const TOKEN: &str = "token";
pub(super) const FACTS: &str = "facts.txt";
pub(super) const REPORT: &str = "report.html";

/// The first failure of one signature.
pub struct Finding<'a> {
    /// Its scenario.
    pub scenario: &'a Scenario,
    /// The verdict of its run.
    pub verdict: &'a Verdict,
    pub(crate) signature: &'a str,
}

/// The first failure of each signature, in the order of the scenarios and of the seeds. Planted defects come last, so
/// that they hide no real one.
pub fn first_failures<'a>(scenarios: &'a [Scenario], tallies: &'a [Tally]) -> Vec<Finding<'a>> {
    let mut order: Vec<usize> = (0..scenarios.len().min(tallies.len())).collect();
    order.sort_by_key(|at| scenarios[*at].is_negative());
    let all = order.into_iter().flat_map(|at| tallies[at].failures().into_iter().map(move |(name, _)| (at, name)));
    let mut seen = BTreeSet::new();
    let finding = |(at, signature): (usize, &'a str)| Finding {
        scenario: &scenarios[at],
        verdict: &tallies[at].groups[signature].first,
        signature,
    };
    all.filter(|(_, signature)| seen.insert(*signature)).map(finding).collect()
}

impl Finding<'_> {
    /// The scenario of the run, with the changes of its strategy and its forks.
    fn planned(&self, registry: &Registry) -> Result<Scenario, PlanError> {
        let Verdict { seed, strategy, aim, forks, .. } = self.verdict;
        self.scenario.explored_again(registry, *seed, *strategy, aim.as_deref(), forks)
    }

    /// A short name for the signature, with its digest: signatures with the same short name get separate folders.
    pub fn name(&self) -> String {
        format!("{}-{:08x}", self.slug(), Token::digest(self.signature))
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

    /// The text of the smallest scenario, or why there is none. Uses the one in the folder if there is one already.
    pub fn minimal(
        &self,
        folder: Option<&Path>,
        registry: &Registry,
        options: &Options,
        run_limit: Duration,
    ) -> Result<String, String> {
        let kept = folder.and_then(|folder| std::fs::read_to_string(folder.join(self.name()).join(MINIMAL)).ok());
        if let Some(kept) = kept {
            return Ok(kept);
        }
        if !self.repeats() {
            return Err("not shrunk: the failure is not reproducible".to_owned());
        }
        if options.time == Some(Duration::ZERO) {
            return Err("not shrunk: --shrink-time is 0".to_owned());
        }
        let planned = self.planned(registry).map_err(|error| error.to_string())?;
        let limit = RunLimit::new(run_limit);
        let shrunk =
            shrink::shrink_within(&limit, &false.into(), &planned, registry, self.verdict.seed, options, &mut |_| {});
        shrunk.map(|shrunk| shrunk.text).map_err(|refusal| format!("not shrunk: {}", refusal.why))
    }

    /// Writes the finding's folder below `folder`, atomically, and returns its facts. Does nothing if the folder is
    /// complete already. `tracee` repeats the run of a file or token for the explanation.
    pub fn write(
        &self,
        folder: &Path,
        minimal: &Result<String, String>,
        registry: &Registry,
        tracee: &dyn Fn(String) -> Option<Tracee>,
    ) -> Result<Vec<String>, String> {
        let path = folder.join(self.name());
        let temporary = folder.join(format!(".{}", self.name()));
        if path.join(FACTS).exists() {
            return Ok(Vec::new());
        }
        let write = || -> io::Result<Vec<String>> {
            if temporary.exists() {
                std::fs::remove_dir_all(&temporary)?;
            }
            std::fs::create_dir_all(&temporary)?;
            std::fs::write(temporary.join(TOKEN), format!("{}\n", self.verdict.token()))?;
            if let Ok(text) = minimal {
                std::fs::write(temporary.join(MINIMAL), text)?;
            }
            let subject = match minimal {
                Ok(_) => temporary.join(MINIMAL).to_string_lossy().into_owned(),
                Err(_) => self.verdict.token().to_string(),
            };
            let mut report = None;
            if let Some((scenario, mut drawn)) = self.shown_run(&path, minimal.as_ref().ok(), registry) {
                report = Some(explain(&scenario, registry, &drawn, || tracee(subject)));
                drawn.settings.narrate = false;
                super::nodes::write(&temporary, &scenario, registry, &drawn)?;
            }
            let facts = self.facts(minimal.as_ref().err(), report.as_ref());
            let text = format!("{}\n{}\n{}\n", self.signature, facts.join("\n"), self.verdict.replay());
            std::fs::write(temporary.join(FACTS), text)?;
            if let Some((report, story)) = report {
                std::fs::write(temporary.join(REPORT), page::html_with_story(&report, &story))?;
            }
            super::folder::publish(&temporary, &path)?;
            Ok(facts)
        };
        write().map_err(|error| format!("cannot write {}: {error}", path.display()))
    }

    /// The finding's entry in the summary; `None` if the sweep wrote no folder for it.
    pub fn kept(&self, out: &Path) -> Option<serde_json::Value> {
        let folder = format!("{}/{}", super::journal::FAILURES, self.name());
        let text = std::fs::read_to_string(out.join(&folder).join(FACTS)).ok()?;
        let mut facts: Vec<&str> = text.strip_prefix(self.signature)?.trim().lines().collect();
        let replay = facts.pop();
        let files: Vec<_> = [MINIMAL, REPORT].into_iter().filter(|it| out.join(&folder).join(it).exists()).collect();
        Some(serde_json::json!({
            "signature": self.signature, "negative": self.scenario.is_negative(), "folder": folder, "files": files,
            "facts": facts, "replay": replay,
        }))
    }

    fn facts(&self, not_shrunk: Option<&String>, report: Option<&(Report, Story)>) -> Vec<String> {
        let Verdict { seed, facts, .. } = self.verdict;
        let mut lines = vec![format!("{}, seed {seed}", self.scenario.path)];
        lines.extend(facts.iter().cloned());
        lines.extend(self.verdict.blame.map(Blame::line));
        lines.extend(not_shrunk.cloned());
        if let Some((report, story)) = report {
            if not_shrunk.is_none() {
                lines.push(format!("The smallest run has {}.", counted(report.failing.verdict.events, "event")));
                // Its story may be about another value than the original run's.
                lines.extend(report.failing.verdict.facts.first().filter(|own| !facts.contains(own)).cloned());
            }
            lines.extend(story.screen(report));
            lines.extend(story::places(report));
        }
        lines
    }

    /// The shrunk run, whose scenario will be in the folder `path`. If there is none, the original run.
    fn shown_run(&self, path: &Path, minimal: Option<&String>, registry: &Registry) -> Option<(Scenario, Drawn)> {
        if !self.repeats() {
            return None;
        }
        let (scenario, seed) = match minimal {
            Some(text) => {
                // The folder does not exist yet, so the paths in the text are resolved as they were while shrinking.
                let mut shrunk = Scenario::parse(&self.scenario.path, text, registry).ok()?;
                shrunk.path = path.join(MINIMAL).to_string_lossy().replace('\\', "/");
                let seed = shrunk.seed.unwrap_or(self.verdict.seed);
                (shrunk, seed)
            }
            None => (self.planned(registry).ok()?.sized(self.verdict.seed).into_owned(), self.verdict.seed),
        };
        let scenario = scenario.with_checkpoints();
        let drawn = scenario.draw(seed, Keep::ALL.trace, true).ok()?;
        Some((scenario, drawn))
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
                    if there.is_ok_and(|there| there.expect.signature.as_deref() == Some(self.signature)) {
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

fn explain(
    scenario: &Scenario,
    registry: &Registry,
    drawn: &Drawn,
    tracee: impl FnOnce() -> Option<Tracee>,
) -> (Report, Story) {
    let mut report = Report::new(scenario, registry, drawn, |_| {});
    if guesses() {
        report = report.with_deciding_event(scenario, registry, drawn).with_spots(tracee().as_ref());
    }
    let story = Story::new(&report, scenario, registry, drawn);
    report.diagnose_disk(scenario, registry);
    (report, story)
}
