//! Decides when the faults of a run with executables end: once they have met the work.
//!
//! A client is done when its requests are accepted, but a worker may take them much later. So the faults go on while
//! acknowledged jobs are outstanding, with a new ration whenever the workers make progress. A lost job is outstanding for
//! ever, so they also end after half of `limits.safety` without progress.

use super::deadline;
use super::rounds::Rounds;
use crate::application_checks::final_checks::Standing;
use crate::draw::setup::Drawn;
use crate::engine::{Engine, Phase};
use crate::file::application::PACE;
use crate::file::{Scenario, ScenarioKind};
use contract::{Duration, Time};
use kernel::FaultKind;

/// The first list is made this long after the last step.
const FIRST_LIST: Duration = Duration::from_secs(1);
/// The least time between two lists. A last one is begun this long before the faults must end.
const LIST_GAP: Duration = Duration::from_secs(2);
/// Steps that have outlasted this many crashes without a success will not succeed under faults.
const FRUITLESS_CRASHES: u64 = 3;
/// The time of one more run is granted for this many crashes, because the restarts are not the program's idea.
const CRASHES_A_RUN: u64 = 5;

/// The state of the safety phase.
#[derive(Clone)]
pub(super) struct Storm {
    /// What the seed has left of `limits.safety`.
    length: Duration,
    /// Whether the simulator takes the steps.
    has_steps: bool,
    /// Whether it takes the steps or runs `finally`, so that there is more to check once the clients are done.
    pub has_own_checks: bool,
    /// Whether restarts earn more real time, because they start shell commands.
    grants_time: bool,
    /// Whether `length` counts from the first success.
    is_held: bool,
    has_faults: bool,
    /// When all scripted faults have begun, and when they have ended.
    script: Option<(Duration, Duration)>,
    /// The latest progress, and the number of crashes before it.
    progress: (Time, u64),
    /// The crashes for which the run has been granted more real time.
    granted_crashes: u64,
    clients_done: Option<Time>,
    /// The progress for which the faults got their latest ration.
    rationed_at: Option<Time>,
    next_list: Option<Time>,
}

impl Storm {
    pub fn new(scenario: &Scenario, drawn: &Drawn) -> Storm {
        let has_steps = scenario.kind.has_steps();
        Storm {
            length: drawn.safety,
            has_steps,
            has_own_checks: scenario.kind >= ScenarioKind::Checks,
            grants_time: scenario.kind.is_application(),
            is_held: scenario.holds_faults(drawn.seed) && has_steps,
            has_faults: drawn.present.contains(&true),
            script: scenario.script(&drawn.settings.faults),
            progress: (Time::ZERO, 0),
            granted_crashes: 0,
            clients_done: None,
            rationed_at: None,
            next_list: None,
        }
    }

    fn has_lost_patience(&self, now: Time) -> bool {
        now >= self.progress.0 + self.length / 2
    }

    /// Whether the faults end now. May also move their deadline.
    pub fn is_over(&mut self, run: &mut Engine, rounds: &mut Rounds) -> bool {
        let now = run.world.now();
        let first_success = run.judge.activity.first_success;
        let begin = first_success.filter(|_| run.scenario.holds_faults(run.seed)).unwrap_or(Time::ZERO);
        let (begun, ended) =
            self.script.map_or((Time::ZERO, Time::ZERO), |(begun, ended)| (begin + begun, begin + ended));
        let mut deadline = (if self.is_held { begin } else { Time::ZERO }) + self.length;
        if self.is_held && first_success.is_none() {
            deadline = deadline.max(deadline::to_start(run, Time::ZERO));
        } else if begun >= deadline {
            deadline = ended;
        }
        run.phase = Phase::Storm(deadline);
        if crashes(run) >= self.granted_crashes + CRASHES_A_RUN && self.grants_time {
            self.granted_crashes += CRASHES_A_RUN;
            run.alarm = run.later_alarm();
        }
        let has_met_work = self.has_met_work(run, rounds, deadline);
        now >= deadline || run.world.is_idle() || (has_met_work && now >= ended)
    }

    fn has_met_work(&mut self, run: &mut Engine, rounds: &mut Rounds, deadline: Time) -> bool {
        let now = run.world.now();
        let listed = rounds.finish(run);
        let progress = run.judge.activity.latest.max(run.judge.final_checks.news_at);
        if progress > self.progress.0 {
            self.progress = (progress, crashes(run));
        }
        // An operator also works on an idle system.
        if run.world.operator().is_some() && now < Time::ZERO + run.scenario.kind.pace(self.length) {
            return false;
        } else if run.judge.are_clients_done() && run.judge.has_clients() {
            return self.have_workers_finished(run, rounds, listed);
        }
        self.clients_done = None;
        let has_list = run.judge.final_checks.has_lists() && run.judge.activity.successes > 0;
        if has_list && self.next_list.is_none() && now + LIST_GAP >= deadline {
            self.next_list = Some(now);
            rounds.begin(run);
        }
        self.has_steps && self.have_steps_stalled(run)
    }

    /// Whether the faults end although steps are left, because these no longer succeed.
    fn have_steps_stalled(&self, run: &Engine) -> bool {
        let now = run.world.now();
        if run.world.awaited_nodes().next().is_some() {
            return false;
        } else if self.is_held && run.judge.activity.first_success.is_none() {
            return now >= Time::ZERO + PACE && now >= deadline::to_start(run, Time::ZERO);
        }
        let is_fruitless = || crashes(run) >= self.progress.1 + FRUITLESS_CRASHES || self.has_lost_patience(now);
        now >= self.progress.0 + PACE && is_fruitless() && run.world.stricken().is_empty()
    }

    /// Goes on after the clients are done. `listed` is the result of a list that has just been made.
    fn have_workers_finished(&mut self, run: &mut Engine, rounds: &mut Rounds, listed: Option<Standing>) -> bool {
        let now = run.world.now();
        let done = *self.clients_done.get_or_insert(now);
        if !self.has_own_checks && run.judge.outstanding_promise().is_none() {
            return run.judge.is_quiescent();
        } else if now < done + FIRST_LIST {
            return false;
        } else if self.rationed_at.is_none_or(|at| self.progress.0 >= at + LIST_GAP) {
            self.rationed_at = Some(self.progress.0);
            run.world.ration_faults();
        }
        if !run.judge.final_checks.has_lists() {
            return !self.has_faults || self.has_lost_patience(now);
        } else if rounds.began().is_none() && listed.is_none() && self.next_list.is_none_or(|next| next <= now) {
            self.next_list = Some(now + LIST_GAP.max(now.since(done) / 2));
            rounds.begin(run);
        }
        self.has_lost_patience(now) || listed.is_some_and(|standing| standing != Standing::Open)
    }
}

fn crashes(run: &Engine) -> u64 {
    let is_crash = |kind: FaultKind| matches!(kind, FaultKind::ProcessCrash | FaultKind::PowerLoss);
    run.world.fault_counts().iter().filter(|(kind, _)| is_crash(*kind)).map(|(_, count)| count.fired).sum()
}
