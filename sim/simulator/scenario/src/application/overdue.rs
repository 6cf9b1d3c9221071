//! Tells a healed application that is slow from one that has stalled, by waiting for much longer than `limits.liveness`.
//!
//! The default of that key says nothing about an application. One that replays a log for a minute is as correct as one
//! that limits the rate of requests. So a late recovery fails a run only if the scenario states the limit.

use crate::engine::{End, Engine, Phase};
use crate::programs::node_logs::node_of;
use crate::units::show_roughly;
use contract::{Duration, Time};

/// The longest wait, and the most that it may cost in system calls. It ends before TCP gives a silent peer up, so a
/// missing timeout is still a stall.
const PATIENCE: (Duration, u64) = (Duration::from_secs(600), 150_000);

/// The wait that is under way, if there is one.
#[derive(Clone, Default)]
pub(super) struct Overdue(Option<Wait>);

#[derive(Clone, Copy)]
struct Wait {
    /// When the work was due to begin.
    since: Time,
    until: Time,
    calls_before: u64,
    /// Whether the run has itself shown why the work is slow.
    is_explained: bool,
}

/// What becomes of a run whose work is overdue.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ruling {
    /// It goes on, or has just ended as inconclusive.
    Spared,
    Stalled,
}

impl Overdue {
    /// Rules on work that has not been done since this time.
    pub fn rule(&mut self, run: &mut Engine, since: Time) -> Ruling {
        let (now, calls, is_throttled) =
            (run.world.now(), run.judge.logs.system_calls(), run.judge.logs.is_throttled());
        // A stored failure has had its wait.
        let is_open =
            !run.scenario.states_liveness && run.scenario.kind.is_application() && run.known_failure.is_none();
        if self.0.is_none() && (is_open || is_throttled) {
            let is_first_start = run.judge.activity.first_success.is_none() && run.world.decisions().is_empty();
            self.0 = Some(Wait { since, until: now + PATIENCE.0, calls_before: calls, is_explained: is_first_start });
            run.world.slow_retries_until(now + PATIENCE.0);
            run.alarm = run.later_alarm();
        }
        let exit = doubt_about_exit(run);
        if let Some(wait) = &mut self.0 {
            wait.is_explained |= is_throttled;
            if now < wait.until && calls < wait.calls_before + PATIENCE.1 && !run.world.is_idle() && exit.is_none() {
                return Ruling::Spared;
            }
        }
        let time = show_roughly(now.since(since));
        let throttling =
            || format!("a step still gets HTTP 429 after {time}: raise `limits.liveness`, or lower `limits.requests`");
        let Some(doubt) = exit.or_else(|| is_throttled.then(throttling)) else { return Ruling::Stalled };
        end_in_doubt(run, doubt);
        Ruling::Spared
    }

    /// Learns that no work is overdue.
    pub fn end(&mut self, run: &mut Engine) {
        let Some(Wait { since, is_explained, .. }) = self.0.take() else { return };
        run.world.slow_retries_until(Time::ZERO);
        let time = run.world.now().since(since);
        run.judge.risk.doubt = run.judge.risk.doubt.take().or((!is_explained).then(|| {
            format!(
                "the system needed up to {} to work again: if it may take that long, set `limits.liveness = \"{}\"`; \
                 if not, set that key to what it may take",
                show_roughly(time),
                show_roughly(time * 2)
            )
        }));
    }
}

pub(super) fn end_in_doubt(run: &mut Engine, doubt: String) {
    (run.judge.risk.doubt, run.phase) = (Some(doubt), Phase::Over(End::Converged));
}

/// A server that has a part in the work has exited with 0.
fn doubt_about_exit(run: &Engine) -> Option<String> {
    let exits = run.judge.logs.clean_exits().filter(|(_, contacts)| contacts.has_any());
    exits.map(|(process, _)| node_of(run.world.plan(), process).role).find_map(|role| doubt_about_restart(run, role))
}

/// `None` if the scenario says whether a platform would restart this role after exit code 0.
pub(super) fn doubt_about_restart(run: &Engine, role: &str) -> Option<String> {
    let group = run.scenario.groups.iter().find(|group| group.role.name == role)?;
    (run.scenario.kind.is_application() && run.known_failure.is_none() && group.program_options()?.restart.is_none())
        .then(|| {
            format!(
                "{role} has exited with code 0, and work is left: if it is then started again, set \
             `program.{role}.restart = \"always\"`; if not, set that key to \"on-failure\""
            )
        })
}
