//! Ends the liveness phase early if nothing has moved for a while.
//!
//! A search makes thousands of runs that stall, and nearly all of their events come after the last progress. A system
//! may also wait for a long timer, so such an end is only a guess, which a run with the full limit must confirm.

use super::Engine;
use contract::Time;
use contract::time::Duration;

/// The oracles' reasons are texts, so they are compared only this many times in each wait.
const LOOKS: u32 = 8;

#[derive(Clone)]
pub(super) struct Patience {
    wait: Duration,
    /// What was seen at the last look, and since when.
    seen: Option<(Progress, Time)>,
    next_look: Time,
}

#[derive(Clone, PartialEq)]
struct Progress {
    successes: u64,
    pending: Vec<(&'static str, String)>,
}

impl Engine {
    /// Gives a healed run up once no operation has succeeded, and no oracle's wait has changed, for this long.
    pub fn set_patience(&mut self, wait: Option<Duration>) {
        self.patience = wait.map(|wait| Patience { wait, seen: None, next_look: Time::ZERO });
    }

    pub(super) fn is_out_of_patience(&mut self) -> bool {
        let now = self.world.now();
        let Some(patience) = self.patience.as_mut().filter(|it| it.next_look <= now) else { return false };
        patience.next_look = now + patience.wait / LOOKS;
        let progress = Progress { successes: self.judge.work().successes(), pending: self.judge.panel.pending() };
        patience.seen.take_if(|(seen, _)| *seen != progress);
        let (seen, since) = patience.seen.get_or_insert((progress, now));
        !seen.pending.is_empty() && now.since(*since) >= patience.wait
    }
}
