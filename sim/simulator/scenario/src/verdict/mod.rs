//! The result of one run.

pub(crate) mod disk_needs;
mod ending;
mod json;
mod points;
pub mod stored_run;
pub mod token;

pub use json::{hex, seconds};
pub use points::Points;

use crate::failure::blame::Blame;
use crate::failure::exit::Exit;
use crate::file::mask::Mask;
use crate::file::stamp::Stamp;
use crate::file::{Fork, Strategy, fork};
use crate::judge::tested::Tested;
use crate::legible;
use crate::program;
use crate::programs::error_exits::ErrorExit;
use crate::programs::host_files;
use crate::programs::host_inputs::HostInput;
use crate::programs::system_calls::Unsimulated;
use crate::verdict::disk_needs::DiskNeeds;
use crate::verdict::token::Token;
use contract::fact::Name;
use contract::plan::Plan;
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
    /// How it ended.
    #[serde(rename = "verdict")]
    pub exit: Exit,
    /// Identifies failures of the same kind.
    pub signature: Option<String>,
    /// The oracle that found the failure, or that was still waiting.
    pub oracle: Option<String>,
    /// The invariant that is broken.
    pub invariant: Option<String>,
    /// The facts, one sentence per line.
    pub facts: Vec<String>,
    /// The events that carried the facts.
    pub evidence: Vec<u64>,
    /// The oracles that judged nothing in a run that passed.
    pub idle: Vec<Name>,
    /// The number of facts that each oracle could not decide, where there were any.
    pub undecided: BTreeMap<Name, u64>,
    /// Warnings: for example, a run that did not converge and could not have.
    pub warnings: Vec<String>,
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
    /// Whose fault the failure is; `None` if the run has not failed.
    #[serde(default)]
    pub blame: Option<Blame>,
    /// Whether the run lost data or did not finish, and was excused because no system could have recovered.
    #[serde(default)]
    pub excused: bool,
    /// Those of the warnings that say why the run, or one of its liveness checks, was excused.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub excuses: Vec<String>,
    /// In a run that did not converge, the oracles that wait too, beside the one that reports it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also_waiting: Vec<String>,
    /// Describes a stall that may be a bug, or the effect of an extreme knob. Such a run is inconclusive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unexplained_stall: Option<String>,
    /// Why a faster machine might have another run with this seed. Such a run does not pass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unrepeatable: Option<String>,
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

impl Verdict {
    /// The oracle that caught the failure, or else the word for its verdict. Each oracle that waits has caught a stall,
    /// so that is `expected` if it is among them.
    pub fn caught_by<'a>(&'a self, expected: Option<&'a str>) -> &'a str {
        let waiting = expected.filter(|expected| self.also_waiting.iter().any(|oracle| oracle == expected));
        waiting.or(self.oracle.as_deref()).unwrap_or(self.exit.word())
    }

    /// The result as a word or two in capitals.
    pub fn headline(&self) -> String {
        match self.blame {
            Some(blame) => blame.headline(self.exit),
            None if self.excused && self.exit == Exit::Passed => "EXCUSED".to_owned(),
            None => self.exit.headline(),
        }
    }

    /// Whether the seed alone decides this result, and neither real time nor the state of this machine.
    pub fn is_reproducible(&self) -> bool {
        !self.is_late() && !matches!(self.exit, Exit::NotDeterministic | Exit::Infrastructure)
    }

    /// The same verdict with readable facts: see `legible`.
    pub fn named(mut self, plan: &Plan) -> Verdict {
        if matches!(self.exit, Exit::Violated | Exit::NotConverged) {
            for fact in &mut self.facts {
                if fact.starts_with("convergence waits: ") {
                    *fact = legible::with_named_clients(fact, plan);
                }
                *fact = legible::named(fact, plan);
            }
        }
        self
    }

    /// Hides secrets in the texts that quote what programs have printed.
    pub(crate) fn hide(&mut self, mask: &Mask) {
        if let Some(signature) = &mut self.signature {
            mask.apply_to_summary(signature, &self.facts);
        }
        mask.apply(self.facts.iter_mut().chain(&mut self.warnings));
        mask.apply(self.error_exits.iter_mut().flat_map(|exit| &mut exit.output));
    }

    /// The verdict of a run that differed when it was repeated.
    pub fn not_deterministic(self, difference: Vec<String>) -> Verdict {
        // An actor must be deterministic by itself, whereas it is the simulator's job to make an executable so.
        let blame = if self.host_files.is_some() { Blame::Simulator } else { Blame::Program };
        Verdict {
            exit: Exit::NotDeterministic,
            signature: Some(DIFFERS.to_owned()),
            oracle: None,
            invariant: None,
            facts: difference,
            blame: Some(blame),
            excused: false,
            disk: None,
            also_waiting: Vec::new(),
            ..self
        }
    }

    /// Whether the run was ended because it took too much real time. Such a result is not reproducible.
    pub fn is_late(&self) -> bool {
        self.signature.as_deref() == Some(TOO_LONG)
    }

    /// The kinds of fault that took effect.
    pub fn fired_faults(&self) -> Vec<FaultKind> {
        self.faults.iter().filter(|(_, count)| count.fired > 0).map(|(kind, _)| *kind).collect()
    }

    /// Whether a power loss took effect.
    pub fn has_lost_power(&self) -> bool {
        self.faults.iter().any(|(kind, count)| *kind == FaultKind::PowerLoss && count.fired > 0)
    }

    /// Records what the failure needs from its disk, also among the facts.
    pub fn add_disk_needs(&mut self, needs: Option<DiskNeeds>) {
        self.facts.extend(needs.iter().flat_map(DiskNeeds::lines));
        self.disk = needs;
    }

    /// Whether no fault took effect, and no operator acted.
    pub fn is_undisturbed(&self) -> bool {
        let has_acted = self.coverage.keys().any(|kind| kind.starts_with("operator."));
        !has_acted && self.faults.iter().all(|(_, count)| count.fired == 0)
    }

    /// Whether something is wrong with the system under test, or with the simulator.
    pub fn failed(&self) -> bool {
        !matches!(self.exit, Exit::Passed | Exit::Vacuous)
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
            signature: self.signature.as_deref().map(Token::digest),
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
