//! Answers the calls of [`steps`](crate::steps), and reads of `/dev/steps`. Only the beginning of a step lets other threads run.

use super::call::{Stop, Wait};
use super::step_mix::StepMix;
use super::{Next, Os};
use crate::abi::syscall::StepCall;
use crate::outside::Random;
use contract::Duration;
use contract::machine::Conditions;
use contract::step::NextStep;
use contract::time::nanos;
use std::collections::BTreeMap;

/// The result of [`StepCall::Next`] if no step is left.
const NONE_LEFT: u64 = u64::MAX;
/// Stands on the tape for a step that is not reseeded. Every seed there is odd.
const NO_SEED: u64 = 0;
/// Each step gets an event of its own, at which the debugger stops and a story begins a new line.
const OWN_EVENT: Duration = Duration::from_nanos(1);
/// Each step of `/dev/steps` has at least this many ids, so that an id can end with the number of its node.
const IDS_PER_STEP: u64 = 1_000;

/// A step of an executable.
pub(super) struct Drawn {
    /// Its number on this node.
    pub step: u64,
    /// This number is unique in the run.
    pub id: u64,
    pub draws: BTreeMap<String, u64>,
}

/// How far a node has come in the steps of its workload.
pub(super) struct Workload {
    mix: StepMix,
    pub begun: u64,
    /// This many of them do not count, because a server was unavailable.
    pub replaced: u64,
    /// A step from `/dev/steps` and the process that took it, until its first fact says what it does.
    undescribed: Option<(u64, u32)>,
    /// Random bits that follow from the latest step alone.
    label: Option<u64>,
}

impl Workload {
    pub fn new(conditions: Conditions, random: Random) -> Workload {
        Workload { mix: StepMix::new(conditions, random), begun: 0, replaced: 0, undescribed: None, label: None }
    }

    /// The step that the next fact describes.
    pub fn take_undescribed(&mut self) -> Option<u64> {
        self.undescribed.take().map(|(step, _)| step)
    }
}

impl Os {
    #[cold]
    pub(super) fn step_call(&mut self, operation: StepCall<'_>) -> Next {
        let result = match operation {
            StepCall::Next { has_more } => self.time_to_step(has_more, 0),
            StepCall::Begin => {
                let id = self.begin_step();
                if self.reseed(id) {
                    self.stall(OWN_EVENT);
                    return Next::Yield(id as isize);
                }
                id
            }
            StepCall::Label { drawn } => self.steps.label.unwrap_or(drawn),
            StepCall::Draw { drawn, bound } => self.draw(drawn, bound),
            StepCall::Describe { words, id } => {
                self.outside.describe_step(id, &words.to_string_lossy().unwrap_or_default());
                0
            }
        };
        Next::Return(result as isize)
    }

    /// Begins the next step of an executable. Its line is empty if there is none.
    pub(super) fn step_line(&mut self) -> Result<Vec<u8>, Stop> {
        let reader = self.process().id;
        self.steps.undescribed.take_if(|(_, taker)| *taker == reader);
        // Rests end with the faults, so that they cannot make a run miss its deadline.
        let rests =
            self.steps.mix.has_rests() && self.outside.ask_machine(|machine| (!machine.is_healed()).into()) != 0;
        let rest = if rests { self.steps.mix.rest(self.outside.now) } else { Duration::ZERO };
        match self.wait_for_step(rest) {
            None => return Ok(Vec::new()),
            Some(wait) if !wait.is_zero() => {
                return Err(Stop::Wait { on: Wait::Stall, until: Some(self.outside.now + wait) });
            }
            _ => {}
        }
        let Drawn { step, id, draws } = self.draw_step();
        self.steps.undescribed = Some((step, reader));
        let mut line = format!("{{\"id\": {id}");
        for (name, drawn) in draws {
            line += &format!(", {}: {drawn}", serde_json::json!(name));
        }
        Ok((line + "}\n").into_bytes())
    }

    /// Ends a step of an executable, and returns the wait for the next: `usual`, unless the scenario lists its time.
    pub(super) fn wait_for_step(&mut self, usual: Duration) -> Option<Duration> {
        let nodes = self.setup.processes.iter().filter(|process| process.role == self.setup.role).count();
        let has_more = self.steps.begun - self.steps.replaced < self.setup.requests.div_ceil(nodes as u64);
        let wait = self.time_to_step(has_more, nanos(usual));
        (wait != NONE_LEFT).then(|| Duration::from_nanos(wait))
    }

    pub(super) fn draw_step(&mut self) -> Drawn {
        let setup = std::sync::Arc::clone(&self.setup);
        let step = self.begin_step();
        self.steps.mix.begin_step();
        if self.reseed(step) {
            self.outside.owed += OWN_EVENT;
        }
        let id = (step + 1) * IDS_PER_STEP.max(setup.processes.len() as u64) + u64::from(setup.me.0);
        let draws = setup.draws().map(|(name, bound)| {
            let drawn = self.steps.mix.draw(name, *bound, &mut self.entropy);
            (name.clone(), self.draw(drawn, *bound))
        });
        Drawn { step, id, draws: draws.collect() }
    }

    fn time_to_step(&mut self, has_more: bool, usual: u64) -> u64 {
        // The step that another process has just taken stays open for its description.
        let ends_step = self.steps.undescribed.is_none();
        self.outside.ask_steps(|steps| {
            let Some(steps) = steps else { return if has_more { usual } else { NONE_LEFT } };
            if ends_step {
                steps.end();
            }
            match steps.next_step() {
                NextStep::Any if has_more => usual,
                NextStep::Listed { wait, .. } => wait.map_or(usual, nanos).min(isize::MAX as u64),
                _ => NONE_LEFT,
            }
        })
    }

    fn begin_step(&mut self) -> u64 {
        // A real host keeps no steps, so there the ids begin again after a crash.
        let own = self.steps.begun;
        self.steps.begun += 1;
        self.outside.ask_steps(|steps| steps.map_or(own, |steps| steps.begin()))
    }

    pub(super) fn draw(&mut self, drawn: u64, bound: u64) -> u64 {
        self.outside.ask_steps(|steps| steps.map_or(drawn, |steps| steps.draw(drawn, bound)))
    }

    /// Returns whether the step has a seed of its own.
    fn reseed(&mut self, id: u64) -> bool {
        let seed =
            self.outside.ask_steps(|steps| steps.and_then(|steps| steps.reseed(id)).map_or(NO_SEED, |seed| seed | 1));
        if seed == NO_SEED {
            return false;
        }
        let mut seeds = Random(seed);
        self.outside.random = Random(seeds.bits());
        self.entropy = Random(seeds.bits());
        self.steps.label = Some(seeds.bits());
        self.preemption.begin_step(Random(seeds.bits()));
        self.quirks.random = Random(seeds.bits());
        self.threads.draw_priorities(Random(seeds.bits()));
        self.pauses.random = Random(seeds.bits());
        true
    }
}
