//! Answers the calls of [`steps`](crate::steps), and reads of `/dev/steps`. Only the beginning of a step lets other threads run.

use super::step_mix::StepMix;
use crate::abi::syscall::ObserverCall;
use crate::linux::call::{Stop, Wait};
use crate::linux::{Control, Next};
use crate::outside::Random;
use crate::setup::Setup;
use contract::Duration;
use contract::machine::Conditions;
use contract::step::NextStep;
use contract::time::nanos;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The result of [`ObserverCall::Next`] if no step is left.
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
pub(super) struct Steps {
    setup: Arc<Setup>,
    mix: StepMix,
    pub begun: u64,
    /// This many of them do not count, because a server was unavailable.
    pub replaced: u64,
    /// Whether the command `step` is running.
    pub is_attempting: bool,
    /// A step from `/dev/steps` and the process that took it, until its first fact says what it does.
    undescribed: Option<(u64, u32)>,
    /// Random bits that follow from the latest step alone.
    label: Option<u64>,
}

impl Steps {
    pub fn new(setup: Arc<Setup>, conditions: Conditions, random: Random) -> Steps {
        let mix = StepMix::new(conditions, random);
        Steps { setup, mix, begun: 0, replaced: 0, is_attempting: false, undescribed: None, label: None }
    }

    /// The step that the next fact describes.
    pub fn take_undescribed(&mut self) -> Option<u64> {
        self.undescribed.take().map(|(step, _)| step)
    }

    pub fn answer(&mut self, linux: &mut Control<'_>, operation: ObserverCall<'_>) -> Next {
        let result = match operation {
            ObserverCall::Next { has_more } => self.time_to_step(linux, has_more, 0),
            ObserverCall::Begin => {
                let id = self.begin_step(linux);
                if self.reseed(linux, id) {
                    linux.stall(OWN_EVENT);
                    return Next::Yield(id as isize);
                }
                id
            }
            ObserverCall::Label { drawn } => self.label.unwrap_or(drawn),
            ObserverCall::Draw { drawn, bound } => draw(linux, drawn, bound),
            ObserverCall::Describe { words, id } => {
                linux
                    .outside()
                    .describe_step(id, &self.setup.mask.applied_to(words.to_string_lossy().unwrap_or_default()));
                0
            }
        };
        Next::Return(result as isize)
    }

    /// Begins the next step of an executable. Its line is empty if there is none.
    pub fn next_line(&mut self, linux: &mut Control<'_>) -> Result<Vec<u8>, Stop> {
        let reader = linux.process().id;
        self.undescribed.take_if(|(_, taker)| *taker == reader);
        // Rests end with the faults, so that they cannot make a run miss its deadline.
        let rests = self.mix.has_rests() && linux.outside().ask_machine(|machine| (!machine.is_healed()).into()) != 0;
        let rest = if rests { self.mix.rest(linux.now()) } else { Duration::ZERO };
        match self.wait_for_step(linux, rest) {
            None => return Ok(Vec::new()),
            Some(wait) if !wait.is_zero() => {
                return Err(Stop::Wait { on: Wait::Stall, until: Some(linux.now() + wait) });
            }
            _ => {}
        }
        let Drawn { step, id, draws } = self.draw_step(linux);
        self.undescribed = Some((step, reader));
        let mut line = format!("{{\"id\": {id}");
        for (name, drawn) in draws {
            line += &format!(", {}: {drawn}", serde_json::json!(name));
        }
        Ok((line + "}\n").into_bytes())
    }

    /// Ends a step of an executable, and returns the wait for the next: `usual`, unless the scenario lists its time.
    pub fn wait_for_step(&mut self, linux: &mut Control<'_>, usual: Duration) -> Option<Duration> {
        let has_more = match self.beyond_share() {
            Some(taken) => taken < linux.outside().ask_machine(|machine| machine.extra_steps()),
            None => true,
        };
        let wait = self.time_to_step(linux, has_more, nanos(usual));
        (wait != NONE_LEFT).then(|| Duration::from_nanos(wait))
    }

    /// How many extra steps the node has taken; `None` until it has taken its share of `limits.requests`.
    pub fn beyond_share(&self) -> Option<u64> {
        let nodes = self.setup.processes.iter().filter(|process| process.role == self.setup.role).count();
        (self.begun - self.replaced).checked_sub(self.setup.requests.div_ceil(nodes as u64))
    }

    pub fn draw_step(&mut self, linux: &mut Control<'_>) -> Drawn {
        let setup = Arc::clone(&self.setup);
        let step = self.begin_step(linux);
        self.mix.begin_step();
        if self.reseed(linux, step) {
            linux.outside().owed += OWN_EVENT;
        }
        let id = (step + 1) * IDS_PER_STEP.max(setup.processes.len() as u64) + u64::from(setup.me.0);
        let draws = setup.draws().map(|(name, bound)| {
            let drawn = self.mix.draw(name, *bound, linux.entropy());
            (name.clone(), draw(linux, drawn, *bound))
        });
        Drawn { step, id, draws: draws.collect() }
    }

    fn time_to_step(&mut self, linux: &mut Control<'_>, has_more: bool, usual: u64) -> u64 {
        // The step that another process has just taken stays open for its description.
        let ends_step = self.undescribed.is_none();
        linux.outside().ask_steps(|steps| {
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

    fn begin_step(&mut self, linux: &mut Control<'_>) -> u64 {
        // A real host keeps no steps, so there the ids begin again after a crash.
        let own = self.begun;
        self.begun += 1;
        linux.outside().ask_steps(|steps| steps.map_or(own, |steps| steps.begin()))
    }

    /// Returns whether the step has a seed of its own.
    fn reseed(&mut self, linux: &mut Control<'_>, id: u64) -> bool {
        let seed = linux
            .outside()
            .ask_steps(|steps| steps.and_then(|steps| steps.reseed(id)).map_or(NO_SEED, |seed| seed | 1));
        if seed == NO_SEED {
            return false;
        }
        self.label = Some(linux.reseed(seed));
        true
    }
}

/// Lets the host record a number of the current step, or replace it with a listed one.
pub(super) fn draw(linux: &mut Control<'_>, drawn: u64, bound: u64) -> u64 {
    linux.outside().ask_steps(|steps| steps.map_or(drawn, |steps| steps.draw(drawn, bound)))
}
