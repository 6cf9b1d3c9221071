//! The result of one run.

use crate::blame::Blame;
use crate::disk_needs::DiskNeeds;
use crate::engine::{End, Engine, Phase};
use crate::exit::Exit;
use crate::file::Model;
use crate::host_inputs::HostInput;
use crate::judge::Judge;
use crate::panics::Interruption;
use crate::running::ErrorExit;
use crate::stamp::Stamp;
use crate::system_calls::Unsimulated;
use crate::tested::Tested;
use crate::token::Token;
use crate::verdict::{LIVE, Verdict};
use crate::{host_files, program};
use contract::plan::Plan;
use kernel::World;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::ops::{Deref, DerefMut};

/// The result of one run. A new field here is a new key of its JSON, and passes through results files and queues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunResult {
    /// The fields that were released. Each holds only what its name says.
    #[serde(flatten)]
    pub(crate) verdict: Verdict,
    /// The digests of this machine's files that the run's executables have read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) host_files: Option<String>,
    /// The stamp of its token, unless that is the current one.
    #[serde(default, rename = "behaviour", skip_serializing_if = "Option::is_none")]
    pub(crate) stamp: Option<Stamp>,
    /// What the failure needs from its disk, once [`Model::diagnose_disk`] has found that out.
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

/// A finished run.
#[non_exhaustive]
pub struct FinishedRun {
    /// The result.
    pub verdict: RunResult,
    /// The final state of the world.
    pub world: World,
    /// The oracles and what they have seen.
    pub judge: Judge,
}

impl RunResult {
    /// Completes the measurements of a run with how it ended and what its oracles found.
    pub fn judged(measured: Verdict, scenario: &Model, seed: u64, end: &End, judge: &Judge) -> RunResult {
        let (mut tested, warnings) = judge.tested();
        if *end == End::Hopeless {
            tested.excuse();
        }
        let mut verdict = measured.completed(scenario, seed, end, judge, &tested);
        if *end == End::Converged {
            verdict.warnings.extend(warnings.into_iter().chain(judge.outstanding()));
        }
        let unexplained_stall = judge.unexplained_stall.clone().filter(|_| !verdict.failed());
        if let Some(stall) = &unexplained_stall {
            verdict.exit = Exit::Vacuous;
            verdict.facts.push(stall.clone());
        }
        let host_files = verdict.coverage.remove(host_files::MARK).map(|_| judge.host_files.digests());
        let pending = if verdict.invariant.as_deref() == Some(LIVE) { judge.panel.pending() } else { Vec::new() };
        RunResult {
            also_waiting: pending.iter().skip(1).map(|(oracle, _)| (*oracle).to_owned()).collect(),
            disk: None,
            verdict,
            host_files,
            stamp: scenario.migration.by_token,
            tested,
            blame: blame(end, judge),
            excused: *end == End::Hopeless && unexplained_stall.is_none(),
            unexplained_stall,
            error_exits: judge.error_exits.clone(),
            unsimulated: judge.calls.unsimulated.clone(),
            ..RunResult::default()
        }
    }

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

    /// The same result with readable facts: see `legible`.
    pub fn named(self, plan: &Plan) -> RunResult {
        RunResult { verdict: self.verdict.named(plan), ..self }
    }

    /// The result of a run that differed when it was repeated.
    pub fn not_deterministic(self, difference: Vec<String>) -> RunResult {
        let verdict = self.verdict.not_deterministic(difference);
        // An actor must be deterministic by itself, whereas it is the simulator's job to make an executable so.
        let blame = if self.host_files.is_some() { Blame::Simulator } else { Blame::Program };
        RunResult { verdict, blame: Some(blame), excused: false, disk: None, also_waiting: Vec::new(), ..self }
    }

    /// A digest of the path and the contents of each file of this machine that the run has read.
    pub fn host_files(&self) -> impl Iterator<Item = &[u8]> {
        self.host_files.iter().flat_map(|digests| digests.as_bytes().chunks(host_files::WIDTH))
    }

    /// The token that replays this run.
    pub fn token(&self) -> Token {
        Token { stamp: self.stamp.unwrap_or(Stamp::CURRENT), ..self.verdict.token() }
            .with_files(self.host_files.as_deref())
    }

    /// Parses the [record](RunResult::record) of this seed of the scenario; an error says what is wrong with it.
    pub fn read(line: &[u8], scenario: &Model, seed: u64) -> Result<RunResult, String> {
        let mut result: RunResult = serde_json::from_slice(line).map_err(|error| error.to_string())?;
        result.take_released_entry();
        result.checked(scenario, seed)
    }

    /// Returns the verdict if it belongs to this seed of the scenario.
    pub fn checked(mut self, scenario: &Model, seed: u64) -> Result<RunResult, String> {
        if self.scenario != scenario.path || self.seed != seed {
            let found = format!("seed {} of {}", self.seed, self.scenario);
            return Err(format!("it has {found} where seed {seed} of {} belongs", scenario.path));
        }
        self.hash = scenario.hash;
        Ok(self)
    }

    /// The complete verdict as one JSON object: a line of a sweep's results.
    pub fn record(&self) -> Value {
        let mut object = json!(self);
        if let Some(entry) = self.released_entry() {
            object["coverage"][entry] = 1.into();
        }
        if !self.tested.is_empty() {
            object["tested"] = self.tested.to_json();
        }
        object["exit"] = self.exit.code().into();
        object["replay"] = self.replay().into();
        object
    }

    /// The verdict as a JSON object, without details that only a sweep needs.
    pub fn object(&self) -> Value {
        let mut object = self.record();
        let details = [
            "facts",
            "evidence",
            "idle",
            "coverage",
            "explored",
            "promises",
            "host_files",
            "behaviour",
            "excuses",
            "unexplained_stall",
            "inputs",
            "unrepeatable",
        ];
        if let Some(object) = object.as_object_mut() {
            object.retain(|key, _| !details.contains(&&**key));
        }
        object
    }

    /// The command that replays this run.
    pub fn replay(&self) -> String {
        program::command(&format!("replay {}", self.token().quoted()))
    }
}

impl Engine {
    /// What its programs have asked for that is not simulated.
    ///
    /// Internal.
    #[doc(hidden)]
    pub fn unsimulated(&self) -> &[Unsimulated] {
        &self.judge.calls.unsimulated
    }

    /// Prints the system calls of this node to the error output.
    ///
    /// Internal.
    #[doc(hidden)]
    pub fn trace_calls(&mut self, node: &str) {
        self.judge.calls.traced_node = Some(node.to_owned());
    }

    /// Whose fault it is that the run has failed, if it has.
    ///
    /// Internal.
    #[doc(hidden)]
    pub fn blame(&self) -> Option<Blame> {
        let Phase::Over(end) = self.phase() else { return None };
        blame(end, &self.judge)
    }
}

fn blame(end: &End, judge: &Judge) -> Option<Blame> {
    match (end, judge.interruption) {
        (End::Converged | End::Hopeless, _) => None,
        (End::Exhausted | End::Late, _) => Some(Blame::Limit),
        (End::Panicked(_), Some(Interruption::Failed(blame))) => Some(blame),
        (End::Panicked(_), Some(Interruption::Diverged)) => Some(Blame::Simulator),
        (End::Violated | End::NotConverged | End::Panicked(_), _) => Some(Blame::Program),
    }
}

impl Deref for RunResult {
    type Target = Verdict;

    fn deref(&self) -> &Verdict {
        &self.verdict
    }
}

impl DerefMut for RunResult {
    fn deref_mut(&mut self) -> &mut Verdict {
        &mut self.verdict
    }
}
