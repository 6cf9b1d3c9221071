//! Decides whether a run that has not converged could have.
//!
//! The range of a knob says what is safe. It does not promise that a quota of one, or a week's delay, fits into
//! `limits.liveness`. But most extreme values slow nothing down, so a knob excuses a stall only if there is evidence
//! against it. Without evidence the run is inconclusive, because a correct system may need more of that knob to recover.

use super::{End, Engine, Phase};
use crate::draw::FarKnob;

/// A knob at a far end of its range.
#[derive(Clone)]
pub(super) struct Suspect {
    knob: FarKnob,
    /// The run before its first event, from which a control run starts.
    start: Box<Engine>,
    seed: u64,
}

impl Suspect {
    pub(super) fn new(knob: FarKnob, start: &Engine, seed: u64) -> Suspect {
        Suspect { knob, start: Box::new(start.clone()), seed }
    }

    /// Whether the knob is a long delay, or also keeps a run without faults from finishing.
    fn explains(&self, stalled: &Engine) -> bool {
        if self.knob.is_long_delay {
            return true;
        }
        let mut control = Engine { alarm: stalled.alarm.clone(), explains: false, ..Engine::clone(&self.start) };
        control.calm(self.seed, None);
        // Faults undo work, so a knob that takes half of the time without them may take all of it with them.
        if let Phase::Calm(deadline) = &mut control.phase {
            deadline.0 /= 2;
        }
        control.run_out();
        matches!(control.phase, Phase::Over(End::NotConverged | End::Exhausted))
    }
}

impl Engine {
    /// Ends a run that has not converged in time.
    pub(super) fn give_up(&mut self) -> Phase {
        let setting = self.setting().map_or(String::new(), |setting| format!(", {setting}"));
        if let Some(why) = self.scenario.hopeless(self.world.damaged(), &self.core()) {
            self.warnings.push(format!("hopeless: not converged{setting}: {why}"));
            return Phase::Over(End::Hopeless);
        }
        let Some(suspect) = &self.suspect else { return Phase::Over(End::NotConverged) };
        let finding = format!("not converged{setting}: the seed drew {}", suspect.knob.setting);
        let remedy = "set that knob in the file to demand convergence with it";
        if suspect.explains(self) {
            self.warnings.push(format!("hopeless: {finding}; {remedy}"));
        } else if self.is_out_of_real_time() {
            return Phase::Over(End::Late);
        } else {
            let doubt = "but a run without faults does not stall with that, so this may be a bug";
            self.judge.unexplained_stall = Some(format!("{finding}, {doubt}; {remedy}"));
        }
        Phase::Over(End::Hopeless)
    }
}
