//! Decides when the faults of a run with executables end: once they have met the work.
//!
//! A client is done when its requests are accepted, but a worker may take them much later. So the faults go on while
//! acknowledged jobs are outstanding, with a new ration whenever the workers make progress. A lost job is outstanding for
//! ever, so they also end after half of `limits.safety` without progress.

use super::{Engine, Phase};
use crate::draw::setup::Drawn;
use crate::file::Scenario;
use crate::file::application::PACE;
use crate::judge::final_checks::Standing;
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
    /// Whether that time counts from the first success.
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
        Storm {
            length: drawn.safety,
            is_held: scenario.holds_faults(drawn.seed) && scenario.has_step_command(),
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
}

impl Engine {
    /// Whether the faults end now. May also move their deadline.
    pub(super) fn is_storm_over(&mut self) -> bool {
        let Some(mut storm) = self.storm.take() else { unreachable!("runs of executables have one") };
        let now = self.world.now();
        let first_success = self.judge.activity.first_success;
        let begin = first_success.filter(|_| self.scenario.holds_faults(self.seed)).unwrap_or(Time::ZERO);
        let (begun, ended) =
            storm.script.map_or((Time::ZERO, Time::ZERO), |(begun, ended)| (begin + begun, begin + ended));
        let mut deadline = (if storm.is_held { begin } else { Time::ZERO }) + storm.length;
        if storm.is_held && first_success.is_none() {
            deadline = deadline.max(self.start_deadline(Time::ZERO));
        } else if begun >= deadline {
            deadline = ended;
        }
        self.phase = Phase::Storm(deadline);
        if self.crashes() >= storm.granted_crashes + CRASHES_A_RUN && self.scenario.has_shell_commands() {
            storm.granted_crashes += CRASHES_A_RUN;
            self.alarm = self.later_alarm();
        }
        let has_met_work = self.has_met_work(&mut storm, deadline);
        self.storm = Some(storm);
        now >= deadline || self.world.is_idle() || (has_met_work && now >= ended)
    }

    fn has_met_work(&mut self, storm: &mut Storm, deadline: Time) -> bool {
        let now = self.world.now();
        let listed = self.finish_round();
        let progress = self.judge.activity.latest.max(self.judge.final_checks.news_at);
        if progress > storm.progress.0 {
            storm.progress = (progress, self.crashes());
        }
        // An operator also works on an idle system.
        if self.world.operator().is_some() && now < Time::ZERO + self.scenario.pace(storm.length) {
            return false;
        } else if self.judge.are_clients_done() && self.judge.has_clients() {
            return self.have_workers_finished(storm, listed);
        }
        storm.clients_done = None;
        let has_list = self.judge.final_checks.has_lists() && self.judge.activity.successes > 0;
        if has_list && storm.next_list.is_none() && now + LIST_GAP >= deadline {
            storm.next_list = Some(now);
            self.begin_round();
        }
        self.scenario.has_step_command() && self.have_steps_stalled(storm)
    }

    /// Whether the faults end although steps are left, because these no longer succeed.
    fn have_steps_stalled(&self, storm: &Storm) -> bool {
        let now = self.world.now();
        if self.world.awaited_nodes().next().is_some() {
            return false;
        } else if storm.is_held && self.judge.activity.first_success.is_none() {
            return now >= Time::ZERO + PACE && now >= self.start_deadline(Time::ZERO);
        }
        let is_fruitless = || self.crashes() >= storm.progress.1 + FRUITLESS_CRASHES || storm.has_lost_patience(now);
        now >= storm.progress.0 + PACE && is_fruitless() && self.world.stricken().is_empty()
    }

    /// Goes on after the clients are done. `listed` is the result of a list that has just been made.
    fn have_workers_finished(&mut self, storm: &mut Storm, listed: Option<Standing>) -> bool {
        let now = self.world.now();
        let done = *storm.clients_done.get_or_insert(now);
        if !self.scenario.is_application() && self.judge.outstanding_promise().is_none() {
            return self.judge.is_quiescent();
        } else if now < done + FIRST_LIST {
            return false;
        } else if storm.rationed_at.is_none_or(|at| storm.progress.0 >= at + LIST_GAP) {
            storm.rationed_at = Some(storm.progress.0);
            self.world.ration_faults();
        }
        if !self.judge.final_checks.has_lists() {
            return !storm.has_faults || storm.has_lost_patience(now);
        } else if self.round.is_none() && listed.is_none() && storm.next_list.is_none_or(|next| next <= now) {
            storm.next_list = Some(now + LIST_GAP.max(now.since(done) / 2));
            self.begin_round();
        }
        storm.has_lost_patience(now) || listed.is_some_and(|standing| standing != Standing::Open)
    }

    fn crashes(&self) -> u64 {
        let is_crash = |kind: FaultKind| matches!(kind, FaultKind::ProcessCrash | FaultKind::PowerLoss);
        self.world.fault_counts().iter().filter(|(kind, _)| is_crash(*kind)).map(|(_, count)| count.fired).sum()
    }
}
