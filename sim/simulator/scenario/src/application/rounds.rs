//! Runs `finally` on each node, one round at a time.

use crate::application_checks::final_checks::Standing;
use crate::engine::Engine;
use contract::{Duration, Time};

/// A node that was down or has crashed is asked again after this time.
pub(super) const REMINDER: Duration = Duration::from_secs(1);

/// The round that some node has yet to finish, if there is one.
#[derive(Clone, Default)]
pub(super) struct Rounds(Option<Round>);

#[derive(Clone, Copy)]
struct Round {
    began: Time,
    next_reminder: Time,
}

impl Rounds {
    /// When the current round began.
    pub fn began(&self) -> Option<Time> {
        self.0.map(|round| round.began)
    }

    pub fn begin(&mut self, run: &mut Engine) {
        let (now, is_healed) = (run.world.now(), run.healed().is_some());
        run.judge.final_checks.begin_round(is_healed);
        self.0 = Some(Round { began: now, next_reminder: now });
        self.remind(run);
    }

    /// The result of the current round, once all its nodes have reported.
    pub fn finish(&mut self, run: &mut Engine) -> Option<Standing> {
        self.0?;
        if !run.judge.final_checks.awaited().is_empty() {
            self.remind(run);
            return None;
        }
        self.0 = None;
        run.judge.forgive_losses();
        let is_healed = run.healed().is_some();
        Some(run.judge.final_checks.end_round(run.world.now(), is_healed))
    }

    fn remind(&mut self, run: &mut Engine) {
        let now = run.world.now();
        let Some(round) = self.0.as_mut().filter(|round| round.next_reminder <= now) else { return };
        round.next_reminder = now + REMINDER;
        for process in run.judge.final_checks.awaited() {
            run.world.request_final_check(*process);
        }
    }
}
