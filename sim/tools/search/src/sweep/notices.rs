//! Groups what the runs of a scenario report without failing: warnings, excuses and the error exits of servers.

use scenario::panics::without_numbers;
use scenario::stored_run::StoredRun;
use scenario::units::counted;
use scenario::{Effect, Exit, FindingKind, Verdict};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The most distinct notices of one kind that are kept, to bound memory.
const DISTINCT_MAX: usize = 1_000;

/// The notices of one scenario.
#[derive(Clone, Debug, Default)]
pub(super) struct Notices {
    /// The runs that were excused as unrecoverable, and are not inconclusive.
    pub excused: u64,
    pub warnings: Distinct,
    pub excuses: Distinct,
    /// Why single runs were inconclusive.
    pub doubts: Distinct,
    pub unexplained_stalls: Distinct,
    pub error_exits: Distinct,
    pub unrepeatable: Distinct,
    pub unsimulated: Distinct,
    /// The run that the scenario stores, unless a strategy changes every run.
    stored: Option<StoredRun>,
    /// Says that a correction of the simulator may explain how that run has ended.
    pub correction: Vec<String>,
}

/// Notices of one kind, by their signatures.
#[derive(Clone, Debug, Default)]
pub(super) struct Distinct(BTreeMap<String, Notice>);

/// What several runs have reported, in the words of the first.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Notice {
    pub message: String,
    pub runs: u64,
    pub first_seed: u64,
}

impl Notices {
    pub fn new(stored: Option<StoredRun>) -> Notices {
        Notices { stored, ..Notices::default() }
    }

    pub fn add(&mut self, run: &Verdict) {
        if let Some(stored) = self.stored.take_if(|stored| stored.seed == run.seed) {
            self.correction = stored.notice(run);
        }
        for exit in &run.error_exits {
            self.error_exits.add(exit.signature(), &exit.to_string(), run.seed);
        }
        for answer in &run.unsimulated {
            self.unsimulated.add(answer.summary(), &answer.summary(), run.seed);
        }
        if run.failed() {
            return;
        }
        self.excused += u64::from(run.is_excused() && run.exit() == Exit::Passed);
        let messages = |is_wanted: fn(FindingKind) -> bool| {
            run.findings().iter().filter(move |finding| is_wanted(finding.kind)).map(|finding| &finding.message)
        };
        self.warnings.add_all(messages(|kind| kind == FindingKind::Warning), run.seed);
        self.excuses.add_all(messages(FindingKind::is_excuse), run.seed);
        self.unexplained_stalls.add_all(messages(|kind| kind == FindingKind::UnexplainedStall), run.seed);
        self.unrepeatable.add_all(messages(|kind| kind == FindingKind::Unrepeatable), run.seed);
        self.doubts.add_all(messages(|kind| kind.effect() == Effect::Doubts), run.seed);
    }

    /// Explains a sweep in which each run was excused or inconclusive.
    pub fn why_none_passed(&self) -> Vec<String> {
        let line = |finding: &str, usual: &Notice| format!("{finding}; seed {}: {}", usual.first_seed, usual.message);
        match self.excuses.commonest().filter(|_| self.excused > 0) {
            Some(usual) => vec![
                line("no run was checked to its end", usual),
                "let some runs recover: make the damage rarer, or run more seeds".to_owned(),
            ],
            None => Vec::from_iter(self.doubts.commonest().map(|usual| line("every run was inconclusive", usual))),
        }
    }
}

impl Distinct {
    /// Adds the messages of one run. Those that differ only in their numbers count once.
    fn add_all<'m>(&mut self, messages: impl Iterator<Item = &'m String>, seed: u64) {
        let mut seen = BTreeSet::new();
        for message in messages {
            let signature = without_numbers(message);
            if seen.insert(signature.clone()) {
                self.add(signature, message, seed);
            }
        }
    }

    fn add(&mut self, signature: String, message: &str, seed: u64) {
        if let Some(notice) = self.0.get_mut(&signature) {
            notice.runs += 1;
        } else if self.0.len() < DISTINCT_MAX {
            self.0.insert(signature, Notice { message: message.to_owned(), runs: 1, first_seed: seed });
        }
    }

    /// The notices, ordered by their first seed.
    pub fn list(&self) -> Vec<&Notice> {
        let mut list = Vec::from_iter(self.0.values());
        list.sort_by_key(|notice| notice.first_seed);
        list
    }

    /// The notice of the most runs.
    pub fn commonest(&self) -> Option<&Notice> {
        self.0.values().max_by_key(|notice| notice.runs)
    }

    /// A line for each of the first `most` notices, which says that some of `total` runs `did` something.
    pub fn lines(&self, total: u64, did: &str, most: usize) -> Vec<String> {
        let total = counted(total, "run");
        let line = |Notice { message, runs, first_seed }: &Notice| {
            format!("{runs} of {total} {did}, the first with seed {first_seed}: {message}")
        };
        let mut lines: Vec<String> = self.list().into_iter().take(most).map(line).collect();
        if self.0.len() > most {
            lines.push(format!("and {} more, which --verbose lists", self.0.len() - most));
        }
        lines
    }
}
