//! The result of one run.

use crate::engine::End;
use crate::file::Model;
use crate::judge::Judge;
use crate::replay_token::ReplayToken;
use crate::token::quoted_for_shell;
use crate::verdict::Verdict;
use crate::{host_files, program};
use contract::plan::Plan;
use kernel::World;
use kernel::internal::Behaviour;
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
    /// The number of the run's behaviour, unless it is this build's latest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) behaviour: Option<u32>,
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
        let mut verdict = measured.completed(scenario, seed, end, judge);
        let host_files = verdict.coverage.remove(host_files::MARK).map(|_| judge.host_files.digests());
        let behaviour = Some(scenario.behaviour()).filter(|it| *it != Behaviour::LATEST).map(Behaviour::number);
        RunResult { verdict, host_files, behaviour }
    }

    /// The same result with readable facts: see `legible`.
    pub fn named(self, plan: &Plan) -> RunResult {
        RunResult { verdict: self.verdict.named(plan), ..self }
    }

    /// The result of a run that differed when it was repeated.
    pub fn not_deterministic(self, difference: Vec<String>) -> RunResult {
        RunResult { verdict: self.verdict.not_deterministic(difference), ..self }
    }

    /// A digest of the path and the contents of each file of this machine that the run has read.
    pub fn host_files(&self) -> impl Iterator<Item = &[u8]> {
        self.host_files.iter().flat_map(|digests| digests.as_bytes().chunks(host_files::WIDTH))
    }

    /// The token that replays this run.
    pub fn token(&self) -> ReplayToken {
        let behaviour = self.behaviour.and_then(Behaviour::numbered).unwrap_or(Behaviour::LATEST);
        ReplayToken { host_files: self.host_files.clone(), ..ReplayToken::new(self.verdict.token(), behaviour) }
    }

    /// Parses the [record](RunResult::record) of this seed of the scenario; an error says what is wrong with it.
    pub fn read(line: &[u8], scenario: &Model, seed: u64) -> Result<RunResult, String> {
        serde_json::from_slice::<RunResult>(line).map_err(|error| error.to_string())?.checked(scenario, seed)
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
        object["exit"] = self.exit.code().into();
        object["replay"] = self.replay().into();
        object
    }

    /// The verdict as a JSON object, without details that only a sweep needs.
    pub fn object(&self) -> Value {
        let mut object = self.record();
        let details = ["facts", "evidence", "idle", "coverage", "explored", "host_files", "behaviour"];
        if let Some(object) = object.as_object_mut() {
            object.retain(|key, _| !details.contains(&&**key));
        }
        object
    }

    /// The command that replays this run.
    pub fn replay(&self) -> String {
        program::command(&format!("replay {}", quoted_for_shell(&self.token().to_string())))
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
