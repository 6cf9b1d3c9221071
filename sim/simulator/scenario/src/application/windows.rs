//! Begins the long faults of a run, one at a time, while steps go on.
//!
//! The next one comes only once a step has gone through the whole system again. Otherwise the faults end, because a
//! further crash could restart a worker that would never have recovered by itself.

use super::deadline;
use super::extra_steps::ExtraSteps;
use super::rounds::Rounds;
use crate::application_checks::final_checks::Standing;
use crate::engine::Engine;
use contract::{Duration, Time};
use std::collections::VecDeque;

/// A fault waits for its moment during this many extra steps, which are this far apart.
const AIMING: (u32, Duration) = (4, Duration::from_secs(2));
/// A recovery may take this many times `limits.liveness`.
const RECOVERY: u32 = 3;
/// The least time between two lists. The first one follows a step by half of it.
const LIST_GAP: Duration = Duration::from_secs(2);
/// Programs may spin during an outage. Beyond this many system calls in all, a fault of a drawn length ends early.
const OUTAGE_CALLS: u64 = 40_000;
/// One seed in this many may spend this many times as much, so that servers that poll also meet the longest outages.
const LAVISH: (u64, u64) = (9, 6);
/// It still lasts this long, which is beyond the usual leases and timeouts of half a minute.
const OUTAGE_LEAST: Duration = Duration::from_secs(45);
/// No further fault begins once the outages have cost this much more.
const OVERDRAFT: u64 = 120_000;

/// The long faults of one run.
#[derive(Clone)]
pub(super) struct Windows {
    /// The slot and the number of each occurrence that has yet to begin.
    coming: VecDeque<(usize, u32)>,
    state: State,
    /// The time and the system calls of the outages so far.
    spent: (Duration, u64),
}

#[derive(Clone, Copy)]
enum State {
    /// No step has succeeded yet.
    Starting,
    /// The fault waits for a point, or else it has begun and waits for a request.
    Aiming {
        slot: usize,
        number: u32,
        since: Time,
        is_begun: bool,
        steps: u32,
    },
    /// `calls` are those before it.
    Outage {
        slot: usize,
        calls: u64,
        steps: u32,
    },
    Recovery {
        since: Time,
        has_stepped: bool,
        next_list: Option<Time>,
    },
    Over,
}

impl Windows {
    /// `None` if the run has no long fault.
    pub fn of(run: &Engine) -> Option<Windows> {
        let mut all = run.world.long_occurrences();
        all.sort_by_key(|&(slot, number)| (number, slot));
        (!all.is_empty()).then(|| Windows { coming: all.into(), state: State::Starting, spent: Default::default() })
    }

    pub fn is_over(&self) -> bool {
        matches!(self.state, State::Over)
    }

    /// Ends a slice. `safety` is the time in which faults may begin, apart from the outages.
    pub fn go_on(&mut self, run: &mut Engine, rounds: &mut Rounds, steps: &mut ExtraSteps, safety: Duration) {
        let (now, listed) = (run.world.now(), rounds.finish(run));
        let first_success = run.judge.activity.first_success;
        self.state = match self.state {
            State::Starting if first_success.is_some() => self.open_first(run),
            State::Starting if now >= deadline::to_start(run, Time::ZERO) || run.world.is_idle() => State::Over,
            State::Aiming { .. } => self.aim(run, steps),
            State::Outage { .. } => self.endure(run, steps),
            State::Recovery { .. } if listed == Some(Standing::Wrong) => State::Over,
            State::Recovery { .. } => match self.recover(run, rounds, steps) {
                Some(state) => state,
                None if !self.spent.0.is_zero() && now > first_success.unwrap_or(now) + safety + self.spent.0 => {
                    State::Over
                }
                None => self.open(run),
            },
            state => state,
        };
    }

    /// A fault that is not aimed waits for the system to come to rest, as the later ones do.
    fn open_first(&mut self, run: &mut Engine) -> State {
        let (slot, number) = self.coming[0];
        if run.world.aim_long(slot, number) {
            return self.open(run);
        }
        State::Recovery { since: Time::ZERO, has_stepped: true, next_list: None }
    }

    fn open(&mut self, run: &mut Engine) -> State {
        let next = self.coming.pop_front().filter(|_| self.spent.1 < budget(run) + OVERDRAFT);
        let Some((slot, number)) = next else { return State::Over };
        run.alarm = run.later_alarm();
        let is_begun = !run.world.aim_long(slot, number);
        if is_begun {
            run.act_on_world(|world| world.begin_long(slot, number));
        }
        State::Aiming { slot, number, since: run.world.now(), is_begun, steps: 0 }
    }

    fn aim(&mut self, run: &mut Engine, extra: &mut ExtraSteps) -> State {
        let State::Aiming { slot, number, since, is_begun, steps } = self.state else { unreachable!("it aims") };
        let (now, (steps_max, gap)) = (run.world.now(), AIMING);
        if run.world.effect_of(slot).is_some_and(|effect| effect.start >= since) {
            return State::Outage { slot, calls: run.judge.logs.system_calls(), steps: 0 };
        }
        let active_at = since.max(run.judge.activity.latest).max(extra.requested_at.unwrap_or(since));
        let wait = if run.judge.are_clients_done() { gap } else { run.scenario.limits.liveness };
        let may_step = run.judge.are_clients_done() && steps < steps_max;
        if may_step && (steps == 0 || now >= active_at + gap) {
            extra.request_one(run);
            State::Aiming { slot, number, since, is_begun, steps: steps + 1 }
        } else if now < active_at + wait {
            self.state
        } else if is_begun {
            // Nothing has met it, and it must not overlap with the next one.
            if is_alone(run, slot) {
                run.act_on_world(kernel::World::relieve_all);
            }
            self.open(run)
        } else {
            run.act_on_world(|world| world.begin_long(slot, number));
            State::Aiming { slot, number, since: now, is_begun: true, steps }
        }
    }

    fn endure(&mut self, run: &mut Engine, extra: &mut ExtraSteps) -> State {
        let State::Outage { slot, calls, mut steps } = self.state else { unreachable!("a fault is in force") };
        let (now, effect) = (run.world.now(), run.world.effect_of(slot).expect("it has taken effect"));
        let spent = self.spent.1 + run.judge.logs.system_calls().saturating_sub(calls);
        let is_alone = is_alone(run, slot);
        let may_end = is_alone && run.scenario.faults[slot].lasts.is_none();
        if may_end && spent > budget(run) && (effect.start + OUTAGE_LEAST..effect.end).contains(&now) {
            run.act_on_world(kernel::World::relieve_all);
        }
        // A process that was asked to stop is down for all of the time once it has.
        let end = if is_alone { run.world.faults_end() } else { Some(effect.end) };
        let Some(end) = end.filter(|end| *end > now) else {
            self.spent = (self.spent.0 + now.since(effect.start), spent);
            return State::Recovery { since: now, has_stepped: false, next_list: None };
        };
        // One step meets the beginning of the outage, and one what the programs have made of it.
        if steps < 2 && now >= effect.start + effect.end.since(effect.start) / 2 * steps {
            extra.request_one(run);
            steps += 1;
        }
        run.pass_idle_time(end.min(now + OUTAGE_LEAST / 9));
        State::Outage { slot, calls, steps }
    }

    /// `None` once the system has recovered.
    fn recover(&self, run: &mut Engine, rounds: &mut Rounds, extra: &mut ExtraSteps) -> Option<State> {
        let State::Recovery { since, has_stepped, next_list } = self.state else { unreachable!("it recovers") };
        let (now, checks, activity) = (run.world.now(), &run.judge.final_checks, &run.judge.activity);
        let latest = since.max(activity.latest).max(checks.news_at);
        if now >= latest + run.scenario.limits.liveness.saturating_mul(RECOVERY) {
            // A system that is that slow by itself still gets its first fault.
            return (since > Time::ZERO).then_some(State::Over);
        } else if !run.judge.are_clients_done() || rounds.began().is_some() {
            return Some(self.state);
        } else if !has_stepped {
            extra.request_one(run);
            return Some(State::Recovery { since: now, has_stepped: true, next_list: None });
        }
        // Without an extra step, only the earlier ones can show anything.
        let sent = if extra.takers(run) > 0 { since } else { Time::ZERO };
        let due = next_list.unwrap_or(now + LIST_GAP / 2);
        if now < due {
            Some(State::Recovery { since, has_stepped, next_list: Some(due) })
        } else if checks.has_listed_all_since(sent) {
            None
        } else {
            rounds.begin(run);
            Some(State::Recovery { since, has_stepped, next_list: Some(now + LIST_GAP.max(now.since(latest) / 2)) })
        }
    }
}

/// Whether no other fault is in force, which would end together with this one.
fn is_alone(run: &Engine, slot: usize) -> bool {
    let others = (0..run.scenario.faults.len()).filter(|other| *other != slot);
    others.filter_map(|other| run.world.effect_of(other)).all(|effect| effect.end <= run.world.now())
}

/// The system calls that the outages of a run may cost.
fn budget(run: &Engine) -> u64 {
    if run.seed % LAVISH.0 == 1 { LAVISH.1 * OUTAGE_CALLS } else { OUTAGE_CALLS }
}
