//! Answers the calls of [`steps`](crate::steps). Only the beginning of a step lets other threads run.

use super::{Next, Os};
use crate::abi::syscall::StepCall;
use crate::outside::Random;
use contract::Duration;
use contract::step::NextStep;
use contract::time::nanos;

/// The result of [`StepCall::Next`] if no step is left.
const NONE_LEFT: u64 = u64::MAX;
/// Stands on the tape for a step that is not reseeded. Every seed there is odd.
const NO_SEED: u64 = 0;

impl Os {
    #[cold]
    pub(super) fn step_call(&mut self, operation: StepCall<'_>) -> Next {
        let result = match operation {
            StepCall::Next { has_more } => self.outside.ask_steps(|steps| {
                let Some(steps) = steps else { return if has_more { 0 } else { NONE_LEFT } };
                steps.end();
                match steps.next_step() {
                    NextStep::Any if has_more => 0,
                    NextStep::Listed { wait, .. } => wait.map_or(0, nanos).min(isize::MAX as u64),
                    _ => NONE_LEFT,
                }
            }),
            StepCall::Begin => {
                // A real host keeps no steps, so there the ids begin again after a crash.
                let own = self.steps_begun;
                self.steps_begun += 1;
                let id = self.outside.ask_steps(|steps| steps.map_or(own, |steps| steps.begin()));
                let seed = self
                    .outside
                    .ask_steps(|steps| steps.and_then(|steps| steps.reseed(id)).map_or(NO_SEED, |seed| seed | 1));
                if seed != NO_SEED {
                    self.reseed(Random(seed));
                    return Next::Yield(id as isize);
                }
                id
            }
            StepCall::Label { drawn } => self.step_label.unwrap_or(drawn),
            StepCall::Draw { drawn, bound } => {
                self.outside.ask_steps(|steps| steps.map_or(drawn, |steps| steps.draw(drawn, bound)))
            }
            StepCall::Describe { words, id } => {
                self.outside.describe_step(id, &words.to_string_lossy().unwrap_or_default());
                0
            }
        };
        Next::Return(result as isize)
    }

    fn reseed(&mut self, mut seeds: Random) {
        self.outside.random = Random(seeds.bits());
        self.entropy = Random(seeds.bits());
        self.step_label = Some(seeds.bits());
        self.preemption.begin_step(Random(seeds.bits()));
        self.quirks.random = Random(seeds.bits());
        self.threads.draw_priorities(Random(seeds.bits()));
        // Each step gets an event of its own, at which the debugger stops and a story begins a new line.
        self.stall(Duration::from_nanos(1));
    }
}
