//! The released forms of a seed's decisions, of a run's result and of its token.

use super::fault::FaultAsk;
use super::scenario::{Scenario, forward};
use crate::blame::Blame;
use crate::draw::setup::RunSetup;
use crate::exit::Exit;
use crate::file::{FaultEntry, Model};
use crate::judge::Judge;
use crate::result::{FinishedRun, RunResult};
use crate::verdict::Verdict;
use contract::Duration;
use contract::knobs::Knobs;
use contract::plan::{Plan, PlanError};
use kernel::internal::{Slot, slots_of};
use kernel::{FaultKind, FaultSpec, Settings, World};
use serde_json::Value;
use std::borrow::Cow;
use std::sync::Arc;

/// A released verdict has no field for the digests of host files, so an entry of its coverage has them after this prefix.
const HOST_FILES: &str = "system.host_files=";

/// A scenario with one seed's decisions: everything needed to build a world.
#[derive(Clone)]
pub struct Drawn {
    /// The seed.
    pub seed: u64,
    /// Which process runs on which node.
    pub plan: Arc<Plan>,
    /// The world's other settings.
    pub settings: Settings,
    /// When the safety phase ends and the system is healed.
    pub safety: Duration,
    /// Each group's knobs.
    pub knobs: Vec<Knobs>,
    /// For each fault of the scenario, whether it can occur in this run.
    pub present: Vec<bool>,
    /// Why the roles rejected the drawn knobs, if they did. The run then uses the file's knobs.
    pub refused: Option<PlanError>,
}

/// A finished run.
pub struct Finished {
    /// The result.
    pub verdict: Verdict,
    /// The final state of the world.
    pub world: World,
    /// The oracles and what they have seen.
    pub judge: Judge,
}

impl From<&Drawn> for RunSetup {
    fn from(drawn: &Drawn) -> RunSetup {
        let Drawn { seed, plan, mut settings, safety, knobs, present, refused } = drawn.clone();
        let slots = slots_of(&std::mem::take(&mut settings.faults));
        RunSetup { seed, plan, slots, settings, safety, knobs, present, refused }
    }
}

impl RunSetup {
    /// The released form. It repeats the options of actions, which only the scenario has.
    pub fn to_released(&self, scenario: &Model) -> Drawn {
        let RunSetup { seed, plan, slots, mut settings, safety, knobs, present, refused } = self.clone();
        let scenario = scenario.sized(seed);
        // A caller may have added slots that the scenario lacks.
        let added = FaultEntry::new(FaultKind::ProcessCrash, Vec::new());
        for (index, slot) in slots.into_iter().enumerate() {
            settings.faults.push(spec_of(scenario.faults.get(index).unwrap_or(&added), slot, index));
        }
        Drawn { seed, plan, settings, safety, knobs, present, refused }
    }
}

fn spec_of(entry: &FaultEntry, slot: Slot, index: usize) -> FaultSpec {
    let FaultAsk { kind, after, peers, targets, .. } = entry.drawn(&slot).into();
    let mut spec = kind.usual(targets);
    if let Some(fault) = slot.fault() {
        spec =
            FaultSpec { chance_ppm: fault.chance_ppm, amount: fault.amount, messages: fault.messages.clone(), ..spec };
    }
    let Slot { key, scope, every, lasts, limit, occurrences, .. } = slot;
    let key = (entry.key.is_some() || key != index as u32).then_some(key);
    FaultSpec { after: after.map(Into::into), peers, key, scope, every, lasts, limit, occurrences, ..spec }
}

impl From<FinishedRun> for Finished {
    fn from(FinishedRun { verdict, world, judge }: FinishedRun) -> Finished {
        Finished { verdict: verdict.into(), world, judge }
    }
}

impl RunResult {
    /// The entry that a released verdict, and therefore JSON, has in its coverage for the host files.
    pub(crate) fn released_entry(&self) -> Option<String> {
        self.host_files.as_ref().map(|digests| format!("{HOST_FILES}{digests}"))
    }

    /// Moves that entry from the coverage to its own field.
    pub(crate) fn take_released_entry(&mut self) {
        let coverage = &mut self.verdict.coverage;
        if let Some(digests) = coverage.keys().find_map(|kind| kind.strip_prefix(HOST_FILES)) {
            self.host_files = Some(digests.to_owned());
        }
        coverage.retain(|kind, _| !kind.starts_with(HOST_FILES));
    }
}

impl From<RunResult> for Verdict {
    fn from(mut result: RunResult) -> Verdict {
        let entry = result.released_entry();
        result.coverage.extend(entry.map(|entry| (entry.into(), 1)));
        result.verdict
    }
}

impl From<&Verdict> for RunResult {
    fn from(released: &Verdict) -> RunResult {
        let blame = match released.exit {
            Exit::NotConverged if released.invariant.is_none() => Some(Blame::Limit),
            Exit::Violated | Exit::NotConverged | Exit::NotDeterministic => Some(Blame::Program),
            Exit::Infrastructure => Some(Blame::Machine),
            // A released verdict has no field that tells a panic from a gap or a limit.
            Exit::Panicked | Exit::Passed | Exit::Vacuous | Exit::Usage => None,
        };
        let mut result = RunResult { verdict: released.clone(), blame, ..RunResult::default() };
        result.take_released_entry();
        result
    }
}

impl Verdict {
    forward! { RunResult::from =>
        /// The verdict as a JSON object, without details that only a sweep needs.
        fn object(&self) -> Value;
        /// The command that replays this run.
        fn replay(&self) -> String;
    }

    /// Parses the [record](Verdict::record) of this seed of the scenario; an error says what is wrong with it.
    pub fn read(line: &[u8], scenario: &Scenario, seed: u64) -> Result<Verdict, String> {
        RunResult::read(line, &scenario.into(), seed).map(Into::into)
    }

    /// Returns the verdict if it belongs to this seed of the scenario.
    pub fn checked(self, scenario: &Scenario, seed: u64) -> Result<Verdict, String> {
        RunResult::from(&self).checked(&scenario.into(), seed).map(Into::into)
    }

    /// The complete verdict as one JSON object: a line of a sweep's results.
    pub fn record(&self) -> Value {
        RunResult::from(self).record()
    }

    #[doc(hidden)]
    pub fn token_text(&self) -> String {
        RunResult::from(self).token().to_string()
    }

    #[doc(hidden)]
    pub fn for_counting(&self) -> Cow<'_, Verdict> {
        Cow::Owned(RunResult::from(self).verdict)
    }
}
