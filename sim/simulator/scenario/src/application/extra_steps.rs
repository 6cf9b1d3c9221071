//! Asks for steps beyond `limits.requests`, which show whether the system still works.

use super::rounds::REMINDER;
use crate::engine::Engine;
use crate::file::Scenario;
use contract::plan::Plan;
use contract::{ProcessId, Time};

/// The nodes that take extra steps, and what they were asked for.
#[derive(Clone)]
pub(super) struct ExtraSteps {
    takers: Vec<ProcessId>,
    /// When they were last asked for more, if they ever were.
    pub requested_at: Option<Time>,
    next_reminder: Time,
}

impl ExtraSteps {
    pub fn new(scenario: &Scenario, plan: &Plan) -> ExtraSteps {
        let takers = scenario.extra_step_takers().into_iter().flat_map(|node| plan.on_node(node)).collect();
        ExtraSteps { takers, requested_at: None, next_reminder: Time::ZERO }
    }

    /// How many nodes take each of them.
    pub fn takers(&self, run: &Engine) -> usize {
        self.available(run).len()
    }

    fn available(&self, run: &Engine) -> Vec<ProcessId> {
        let is_available = |taker: &ProcessId| !run.route.omits_extra_steps && !run.judge.excused.contains(taker);
        self.takers.iter().copied().filter(is_available).collect()
    }

    /// Asks for one step, unless the clients are still at work. A list of steps leaves it out, because every run asks.
    pub fn request_one(&mut self, run: &mut Engine) {
        if run.judge.are_clients_done() {
            run.world.close_step_record();
            self.request(run, 1);
        }
    }

    pub fn request(&mut self, run: &mut Engine, count: u64) {
        let now = run.world.now();
        (self.requested_at, self.next_reminder) = (Some(now), now + REMINDER);
        for taker in self.available(run) {
            run.judge.expect_more_of(taker);
            run.world.request_steps(taker, count);
        }
    }

    /// Asks again those that were down or busy.
    pub fn remind(&mut self, run: &mut Engine) {
        let now = run.world.now();
        if self.requested_at.is_some() && self.next_reminder <= now {
            self.next_reminder = now + REMINDER;
            for client in run.judge.unfinished_clients().filter(|client| self.takers.contains(client)) {
                run.world.request_steps(client, 0);
            }
        }
    }
}
