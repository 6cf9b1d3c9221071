//! Runs without faults, which show what a system does by itself.

use super::conclusion::conclude_begun;
use super::{Finished, Keep};
use crate::engine::{Alarm, Engine};
use crate::file::Scenario;
use crate::registry::Registry;
use contract::plan::PlanError;

impl Scenario {
    /// Runs a seed without any faults, actions, forks or liveness checks.
    pub fn control_run(&self, registry: &Registry, seed: u64, alarm: Option<Alarm>) -> Result<Finished, PlanError> {
        let calm = self.fault_free();
        let mut run = calm.engine(&calm.draw(seed, Keep::LITTLE.trace, false)?, registry);
        run.alarm = alarm;
        Ok(calm.finish(seed, control_run(run).ended()))
    }
}

/// Takes a run that will have no faults to its end. Every control run goes through this function.
pub(super) fn control_run(mut run: Engine) -> Engine {
    // Its stall is the result that the caller looks for, and needs neither an explanation nor an excuse.
    (run.explains, run.far_knob) = (false, None);
    conclude_begun(run, &|| unreachable!("a run without faults needs no control run"))
}

/// Makes the control of a run that has had faults.
pub(super) struct Control<'a> {
    start: &'a dyn Fn() -> Engine,
}

impl<'a> Control<'a> {
    /// `start` makes the run as it was before any event.
    pub fn new(start: &'a dyn Fn() -> Engine) -> Control<'a> {
        Control { start }
    }

    /// The same draws as `run`, without its extra steps.
    pub fn without_extra_steps(&self, run: &Engine) -> Engine {
        let mut again = (self.start)();
        (again.alarm, again.route.omits_extra_steps) = (run.later_alarm(), true);
        again.announce("the run is repeated without extra steps");
        again
    }

    /// The same draws as `run`, healed before the first event.
    pub fn of(&self, run: &Engine) -> Engine {
        let mut control = (self.start)();
        control.forget_recording();
        control.set_patience(None);
        (control.alarm, control.route.omits_extra_steps) = (run.later_alarm(), run.route.omits_extra_steps);
        control.announce("the run is repeated without faults");
        control.calm(run.seed, None);
        control
    }
}
