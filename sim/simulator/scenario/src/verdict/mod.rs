//! The result of one run.

pub(crate) mod disk_needs;
mod ending;
mod json;
mod keys;
mod points;
pub mod stored_run;
pub mod token;

pub use json::{hex, seconds};
pub use keys::Findings;
pub use points::Points;

use crate::failure::blame::Blame;
use crate::failure::exit::Exit;
use crate::file::stamp::Stamp;
use crate::file::{Fork, Strategy, fork};
use crate::finding::{Effect, Finding, FindingKind, Outcome};
use crate::judge::tested::Tested;
use crate::mask::Mask;
use crate::program;
use crate::programs::error_exits::ErrorExit;
use crate::programs::host_files;
use crate::programs::host_inputs::HostInput;
use crate::programs::system_calls::Unsimulated;
use crate::verdict::disk_needs::DiskNeeds;
use crate::verdict::token::Token;
use contract::fact::Name;
use kernel::{FaultCount, FaultKind};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The invariant that is reported when a run fails to converge.
pub const LIVE: &str = "LIVE";

/// The signature of a run that took too much processor time.
pub const TOO_LONG: &str = "time limit: the run took longer than it may";

/// The signature of a run that differed when it was repeated.
pub const DIFFERS: &str = "two runs of one seed differ";

/// The result of one run. Its JSON keys are part of the command line's stable interface, and each field passes
/// through results files and queues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    /// The scenario's path.
    pub scenario: String,
    /// The hash of the scenario's text.
    #[serde(skip)]
    pub hash: u64,
    /// The seed.
    pub seed: u64,
    /// The strategy that planned the run.
    #[serde(default, skip_serializing_if = "is_usual")]
    pub strategy: Strategy,
    /// The kind of fact that its faults were aimed at.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub aim: Option<String>,
    /// When other seeds took over.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "fork")]
    pub forks: Vec<Fork>,
    /// What the strategy found with this seed, if one chose the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub explored: Option<Explored>,
    /// What it has found, which decides how it ended.
    #[serde(flatten)]
    pub findings: Findings,
    /// The oracles that judged nothing in a run that passed.
    pub idle: Vec<Name>,
    /// The number of facts that each oracle could not decide, where there were any.
    pub undecided: BTreeMap<Name, u64>,
    /// How much time passed in the run, in nanoseconds; seconds in JSON, exact up to a hundred days.
    #[serde(with = "json::seconds")]
    pub virtual_time: u64,
    /// For how much of it at least one fault was active; not known of a real run.
    #[serde(with = "json::seconds", default)]
    pub time_under_faults: u64,
    /// How many events were handled; in a real run how many facts were seen.
    pub events: u64,
    /// The fingerprint over all events; a real run has none.
    #[serde(with = "json::fingerprint")]
    pub fingerprint: Option<u64>,
    /// How often each kind of fault was asked for and fired.
    #[serde(with = "json::faults")]
    pub faults: Vec<(FaultKind, FaultCount)>,
    /// How often each kind of fact was seen.
    pub coverage: BTreeMap<Name, u64>,
    /// The digests of this machine's files that the run's executables have read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_files: Option<String>,
    /// The stamp of its token, unless that is the current one.
    #[serde(default, rename = "behaviour", skip_serializing_if = "Option::is_none")]
    pub stamp: Option<Stamp>,
    /// What the failure needs from its disk, once [`crate::Scenario::diagnose_disk`] has found that out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskNeeds>,
    /// The positions of the faults that had no effect, among those whose kind another entry has too. Empty if the run failed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub idle_faults: Vec<usize>,
    /// The crash points that it saw, and those that had a crash.
    #[serde(default, skip_serializing_if = "Points::is_empty")]
    pub points: Points,
    /// The distinct ways in which its servers exited with an error.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub error_exits: Vec<ErrorExit>,
    /// What its programs asked for that is not simulated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsimulated: Vec<Unsimulated>,
    /// In a sweep, what it was the first run to learn about this machine's files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inputs: Vec<HostInput>,
    /// What its oracles tested. A sweep needs all details, and the key `tested` has those that are stable.
    #[serde(default, rename = "promises", skip_serializing_if = "Tested::is_empty")]
    pub tested: Tested,
}

/// What a strategy found with one seed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explored {
    /// New states, which the lessons had not reached, in the order in which the runs reached them.
    pub states: Vec<u64>,
}

impl Extend<Finding> for Verdict {
    fn extend<T: IntoIterator<Item = Finding>>(&mut self, findings: T) {
        self.findings.list.extend(findings);
    }
}

impl Verdict {
    /// All that the run has found, in the order in which reports print it.
    pub fn findings(&self) -> &[Finding] {
        &self.findings.list
    }

    /// How it ended.
    pub fn exit(&self) -> Exit {
        Outcome::of(self.findings()).exit
    }

    /// Whose fault the failure is; `None` if the run has not failed.
    pub fn blame(&self) -> Option<Blame> {
        Outcome::of(self.findings()).blame
    }

    /// Whether the run lost data or did not finish, and was excused because no system could have recovered.
    pub fn is_excused(&self) -> bool {
        Outcome::of(self.findings()).is_excused
    }

    /// The first finding that fails the run.
    pub fn failure(&self) -> Option<&Finding> {
        self.findings.failures().next()
    }

    /// Identifies failures of the same kind.
    pub fn signature(&self) -> Option<&str> {
        self.findings.signature.as_deref()
    }

    /// The oracle that found the failure, or the first one that was still waiting.
    pub fn oracle(&self) -> Option<&str> {
        self.findings.oracles().next()
    }

    /// The invariant that is broken.
    pub fn invariant(&self) -> Option<&str> {
        self.findings.invariant.as_deref()
    }

    /// The events that show a violation.
    pub fn evidence(&self) -> &[u64] {
        self.findings.evidence()
    }

    /// Lets an earlier event that has shown the same stand for all evidence after it.
    pub fn end_evidence_at(&mut self, event: u64) {
        for finding in &mut self.findings.list {
            finding.events.iter_mut().for_each(|own| *own = event.min(*own));
            finding.events.dedup();
        }
    }

    /// The lines of the findings that explain the result.
    pub fn lines(&self) -> Vec<String> {
        self.findings.lines()
    }

    /// The lines of the other findings.
    pub fn warnings(&self) -> Vec<String> {
        self.findings.warnings()
    }

    /// The oracle that caught the failure, or else the word for its verdict. Each oracle that waits has caught a stall,
    /// so that is `expected` if it is among them.
    pub fn caught_by<'a>(&'a self, expected: Option<&'a str>) -> &'a str {
        let waiting = self.findings.oracles().find(|oracle| Some(*oracle) == expected);
        waiting.or(self.oracle()).unwrap_or(self.exit().word())
    }

    /// The result as a word or two in capitals.
    pub fn headline(&self) -> String {
        match Outcome::of(self.findings()) {
            Outcome { exit, blame: Some(blame), .. } => blame.headline(exit),
            Outcome { exit: Exit::Passed, is_excused: true, .. } => "EXCUSED".to_owned(),
            Outcome { exit, .. } => exit.headline(),
        }
    }

    /// Whether the seed alone decides this result, and neither real time nor the state of this machine.
    pub fn is_reproducible(&self) -> bool {
        !self.is_late() && !matches!(self.exit(), Exit::NotDeterministic | Exit::Infrastructure)
    }

    /// Gives the failure its signature, and names the invariant that it breaks.
    pub fn name_failure(&mut self, signature: String, invariant: Option<&str>) {
        (self.findings.signature, self.findings.invariant) = (Some(signature), invariant.map(str::to_owned));
    }

    /// Puts findings before all others.
    pub(crate) fn lead_with(&mut self, findings: Vec<Finding>) {
        self.findings.list.splice(0..0, findings);
    }

    /// Says where a panic was, once the run knows.
    pub(crate) fn locate_failure(&mut self, node: &str, event: u64) {
        if let Some(failure) = self.findings.list.iter_mut().find(|it| matches!(it.kind.effect(), Effect::Fails(..))) {
            (failure.nodes, failure.events) = (vec![node.to_owned()], vec![event]);
        }
    }

    /// Hides secrets in the texts that quote what programs have printed.
    pub(crate) fn hide(&mut self, mask: &Mask) {
        mask.apply(&mut self.findings.signature);
        for Finding { message, shape, ids, quote, .. } in &mut self.findings.list {
            mask.apply([message].into_iter().chain(shape).chain(ids).chain(quote));
        }
        mask.apply(self.error_exits.iter_mut().flat_map(|exit| &mut exit.output));
    }

    /// The verdict of a run that differed when it was repeated. It keeps only the warnings of the first run.
    #[must_use]
    pub fn not_deterministic(mut self, difference: Vec<String>) -> Verdict {
        // An actor must be deterministic by itself, whereas it is the simulator's job to make an executable so.
        let kind = if self.host_files.is_some() { FindingKind::Divergence } else { FindingKind::Nondeterminism };
        self.findings.list.retain(|finding| finding.kind.effect() == Effect::Warns);
        let mut lines = difference.into_iter();
        self.extend([Finding::new(kind, lines.next().unwrap_or_else(|| DIFFERS.to_owned()))]);
        self.extend(lines.map(Finding::detail));
        self.name_failure(DIFFERS.to_owned(), None);
        Verdict { disk: None, ..self }
    }

    /// Drops the doubts about this run, because other runs have tested what it missed.
    pub fn withdraw_doubts(&mut self) {
        if self.exit() == Exit::Vacuous {
            self.findings.list.retain(|finding| finding.kind.effect() == Effect::Warns);
        }
    }

    /// Whether the run was ended because it took too much real time. Such a result is not reproducible.
    pub fn is_late(&self) -> bool {
        self.findings.of_kind(FindingKind::TimeLimit).next().is_some()
    }

    /// The kinds of fault that took effect.
    pub fn fired_faults(&self) -> Vec<FaultKind> {
        self.faults.iter().filter(|(_, count)| count.fired > 0).map(|(kind, _)| *kind).collect()
    }

    /// Whether a power loss took effect.
    pub fn has_lost_power(&self) -> bool {
        self.faults.iter().any(|(kind, count)| *kind == FaultKind::PowerLoss && count.fired > 0)
    }

    /// Records what the failure needs from its disk, also among the findings.
    pub fn add_disk_needs(&mut self, needs: Option<DiskNeeds>) {
        self.extend(needs.iter().flat_map(DiskNeeds::lines).map(Finding::detail));
        self.disk = needs;
    }

    /// Whether no fault took effect, and no operator acted.
    pub fn is_undisturbed(&self) -> bool {
        let has_acted = self.coverage.keys().any(|kind| kind.starts_with("operator."));
        !has_acted && self.faults.iter().all(|(_, count)| count.fired == 0)
    }

    /// Whether something is wrong with the system under test, or with the simulator.
    pub fn failed(&self) -> bool {
        self.failure().is_some()
    }

    /// A digest of the path and the contents of each file of this machine that the run has read.
    pub fn host_files(&self) -> impl Iterator<Item = &[u8]> {
        self.host_files.iter().flat_map(|digests| digests.as_bytes().chunks(host_files::WIDTH))
    }

    /// The token that replays this run.
    pub fn token(&self) -> Token {
        Token {
            path: self.scenario.clone(),
            hash: self.hash as u32,
            seed: self.seed,
            strategy: self.strategy,
            aim: self.aim.clone(),
            forks: self.forks.clone(),
            signature: self.signature().map(Token::digest),
            fingerprint: self.fingerprint.unwrap_or(0),
            stamp: self.stamp.unwrap_or(Stamp::CURRENT),
            host_files: None,
            inputs: None,
        }
        .with_files(self.host_files.as_deref())
    }

    /// The command that replays this run.
    pub fn replay(&self) -> String {
        program::command(&format!("replay {}", self.token().quoted()))
    }
}

fn is_usual(strategy: &Strategy) -> bool {
    *strategy == Strategy::default()
}
