//! Gives healed executables more time while they start or make progress. Neither is a stall.

use super::overdue::{Overdue, Ruling};
use crate::engine::schedule::Remaining;
use crate::engine::{Engine, Phase};
use crate::programs::contacts::Cause;
use contract::{Duration, Time};

/// An application's first start may take this many times `limits.liveness`.
const FIRST_START: u32 = 6;
/// Longer than the time that the explanation of a stall looks back.
const NEXT_RULING: Duration = Duration::from_secs(15);
/// A client with more successes than this for each request is taken to be endless.
const SUCCESSES_A_REQUEST: u64 = 8;

/// Moves a deadline that has come, if there is a reason.
pub(super) fn extend(run: &mut Engine, overdue: &mut Overdue) -> Remaining {
    let (activity, limits, now) = (&run.judge.activity, &run.scenario.limits, run.world.now());
    let Some((healed, progress)) = run.healed_at().zip(run.judge.slowest_client()) else { return Remaining::None };
    if activity.successes > limits.requests.saturating_mul(SUCCESSES_A_REQUEST).saturating_add(run.world.extra_steps())
    {
        let is_advancing = progress > healed && now.since(progress) < limits.liveness / 2;
        return if is_advancing { Remaining::TooLittle } else { Remaining::None };
    }
    // A script of a test template shows no progress until it ends.
    let script = run.scenario.applications().find(|it| it.test_template.is_some()).map(|it| it.timeout);
    let listed = run.world.last_listed_step().unwrap_or(healed);
    let usual = progress.max(healed).max(listed) + limits.liveness + script.unwrap_or_default();
    let deadline = match activity.first_success {
        _ if !run.scenario.kind.has_steps() => usual,
        // A restart takes as long as the first start did.
        Some(first) => usual.max(healed + first.since(Time::ZERO) + limits.liveness),
        None if run.world.decisions().is_empty() => to_start(run, Time::ZERO),
        None => to_start(run, healed),
    };
    if deadline > now && !run.world.is_idle() {
        overdue.end(run);
        run.phase = Phase::Calm(deadline);
        return Remaining::Some;
    }
    let is_set_up_wrongly =
        activity.first_success.is_none() && run.world.decisions().is_empty() && to_start(run, now) == now;
    if is_set_up_wrongly || overdue.rule(run, progress.max(healed)) == Ruling::Stalled {
        return Remaining::None;
    } else if !run.is_over() {
        run.phase = Phase::Calm(now + NEXT_RULING);
    }
    Remaining::Busy
}

/// Until when an application that starts at this time may take to serve. No time helps one that is set up wrongly.
pub(super) fn to_start(run: &Engine, start: Time) -> Time {
    let misses = run.judge.logs.misses();
    let loops = run.world.restart_loops();
    let is_looping = |process| loops.iter().any(|(it, _)| *it == process);
    // A server may fail until the one that it needs has started.
    let awaits_start = misses.iter().any(|miss| matches!(miss.cause, Cause::Silent) && !is_looping(miss.to));
    let is_misdirected = misses.iter().any(|miss| matches!(miss.cause, Cause::Loopback(_) | Cause::OwnMachine(_)));
    if !awaits_start && (is_misdirected || !loops.is_empty()) {
        return start;
    }
    start + run.scenario.limits.liveness.saturating_mul(FIRST_START)
}
