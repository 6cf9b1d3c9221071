//! Lets a healed run repeat its commands `finally` until they are decided.

use super::{Engine, Phase};

impl Engine {
    /// Ends a slice of the liveness phase while the checks are open. Returns whether the other oracles take over.
    pub(super) fn advance_final_checks(&mut self, mut is_time_up: bool) -> bool {
        let now = self.world.now();
        if self.judge.are_clients_done() {
            let deadline = self.judge.final_checks.deadline(now, self.scenario.limits.liveness);
            self.phase = Phase::Calm(deadline);
            if let Some(facts) = self.judge.final_checks.decide(now) {
                self.marks.extend(facts);
                return self.check_marks(Ok(())).is_some();
            }
            for process in self.judge.final_checks.processes() {
                self.world.request_final_check(process);
            }
            is_time_up = now >= deadline || self.world.is_idle();
        }
        if is_time_up {
            self.phase = self.give_up();
        }
        false
    }
}
