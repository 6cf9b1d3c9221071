//! Decides when the faults of a run with executables end: once they have met the work.
//!
//! A client is done when its requests are accepted, but a worker may take them much later. So the faults go on while
//! acknowledged jobs are outstanding, with a new ration whenever the workers make progress. A lost job is outstanding for
//! ever, so they also end after half of `limits.safety` without progress. Those in force last to their ends.

use super::deadline;
use super::extra_steps::ExtraSteps;
use super::rounds::Rounds;
use super::windows::Windows;
use crate::application_checks::final_checks::Standing;
use crate::draw::liveness::{AT_THE_END, Check};
use crate::draw::setup::Drawn;
use crate::engine::{Engine, Phase, SLICE};
use crate::file::application::PACE;
use crate::file::{Scenario, ScenarioKind};
use contract::{Duration, Time};
use kernel::World;

/// The first list is made this long after the last step.
const FIRST_LIST: Duration = Duration::from_secs(1);
/// The least time between two lists. A last one is begun this long before the faults must end.
const LIST_GAP: Duration = Duration::from_secs(2);
/// Steps that have outlasted this many crashes without a success will not succeed under faults.
const FRUITLESS_CRASHES: u64 = 3;
/// The time of one more run is granted for this many crashes, because the restarts are not the program's idea.
const CRASHES_A_RUN: u64 = 5;
/// The restarts of one node may cost about this many system calls in a run.
const RESTART_CALLS: u64 = 200_000;
/// The most quiet time that does not count towards `limits.safety`. A program may ask for more again and again.
const QUIET_MAX: Duration = Duration::from_secs(3_600);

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
    /// Whether it has learnt what the first start of each server costs.
    has_weighed: bool,
    /// The crashes for which the run has been granted more real time.
    granted_crashes: u64,
    clients_done: Option<Time>,
    /// The progress for which the faults got their latest ration.
    rationed_at: Option<Time>,
    next_list: Option<Time>,
    /// The steps that follow the usual ones at once.
    burst: u64,
    /// The time without faults so far, and when it was last counted.
    quiet: (Duration, Time),
    /// The length of the next quiet time for a script that gets nowhere under faults.
    next_gap: Duration,
    stage: Stage,
}

#[derive(Clone)]
enum Stage {
    Beginning,
    Long(Windows),
    Usual,
    /// No fault begins any more, and some are still in force.
    Ending,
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
            has_weighed: false,
            granted_crashes: 0,
            clients_done: None,
            rationed_at: None,
            next_list: None,
            burst: scenario.burst(drawn.seed),
            quiet: Default::default(),
            next_gap: PACE,
            stage: Stage::Beginning,
        }
    }

    fn has_lost_patience(&self, now: Time) -> bool {
        now >= self.progress.0 + self.length / 2
    }

    /// Whether the faults end now. May also move their deadline.
    pub fn is_over(&mut self, run: &mut Engine, rounds: &mut Rounds, steps: &mut ExtraSteps) -> bool {
        if matches!(self.stage, Stage::Beginning) {
            self.stage = Windows::of(run).map_or(Stage::Usual, Stage::Long);
        }
        if self.has_steps
            && run.judge.activity.first_success.is_some()
            && !std::mem::replace(&mut self.has_weighed, true)
        {
            limit_costly_crashes(run);
        }
        let now = run.world.now();
        let is_spent = match &mut self.stage {
            Stage::Long(windows) => {
                run.phase = Phase::Storm(now + self.length.max(SLICE));
                windows.go_on(run, rounds, steps, self.length);
                let is_over = windows.is_over();
                is_over && (now >= self.script_times(run).2 || run.world.is_idle())
            }
            Stage::Ending => false,
            Stage::Beginning | Stage::Usual => self.are_faults_spent(run, rounds, steps),
        };
        if is_spent {
            self.stage = Stage::Ending;
            wind_down(run);
        }
        if run.is_over() || !matches!(self.stage, Stage::Ending) {
            return false;
        }
        rounds.finish(run);
        let Some(end) = run.world.faults_end() else { return true };
        run.phase = Phase::Storm(end.max(now + SLICE));
        run.pass_idle_time(end);
        false
    }

    /// When the faults count their times from, when all scripted ones have begun, and when they have ended.
    fn script_times(&self, run: &Engine) -> (Time, Time, Time) {
        let first_success = run.judge.activity.first_success;
        let begin = first_success.filter(|_| run.scenario.holds_faults(run.seed)).unwrap_or(Time::ZERO);
        let (begun, ended) =
            self.script.map_or((Time::ZERO, Time::ZERO), |(begun, ended)| (begin + begun, begin + ended));
        (begin, begun, ended)
    }

    /// Whether no further fault should begin.
    fn are_faults_spent(&mut self, run: &mut Engine, rounds: &mut Rounds, steps: &mut ExtraSteps) -> bool {
        let now = run.world.now();
        let passed = if run.world.is_quiet() { now.since(self.quiet.1) } else { Duration::ZERO };
        self.quiet = ((self.quiet.0 + passed).min(QUIET_MAX), now);
        if self.burst > 0 && run.judge.are_clients_done() && steps.takers(run) > 0 {
            steps.request(run, std::mem::take(&mut self.burst));
            run.alarm = run.later_alarm();
        }
        let (begin, begun, ended) = self.script_times(run);
        let mut deadline = (if self.is_held { begin } else { Time::ZERO }) + self.length + self.quiet.0;
        if self.is_held && run.judge.activity.first_success.is_none() {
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
            (self.progress, self.next_gap) = ((progress, crashes(run)), PACE);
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
        self.has_steps && self.have_steps_stalled(run) && !self.grants_quiet_time(run)
    }

    /// A script of a test template shows no progress until it ends. So it gets ever longer times without faults, after
    /// which they resume.
    fn grants_quiet_time(&mut self, run: &mut Engine) -> bool {
        let is_script = run.scenario.kind == ScenarioKind::TestTemplate && run.judge.activity.first_success.is_some();
        if !is_script || run.world.is_healing_awaited() || self.quiet.0 >= QUIET_MAX {
            return false;
        }
        let until = run.world.now() + self.next_gap;
        run.world.keep_quiet_until(until);
        (self.progress, self.next_gap) = ((until, crashes(run)), 2 * self.next_gap);
        true
    }

    /// Whether the faults end although steps are left, because these no longer succeed.
    fn have_steps_stalled(&self, run: &Engine) -> bool {
        let now = run.world.now();
        if run.world.awaited_nodes().next().is_some() || run.judge.logs.is_throttled() {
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

/// A server whose start is costly crashes less often in each run, so that a sweep gets to further seeds.
fn limit_costly_crashes(run: &mut Engine) {
    for (process, calls) in run.judge.logs.calls_per_start() {
        let node = run.world.plan().processes[process.0 as usize].node;
        run.world.limit_crashes(node, (RESTART_CALLS / calls.max(1)).max(1) as u32);
    }
}

/// Lets no further fault begin.
fn wind_down(run: &mut Engine) {
    run.act_on_world(World::wind_faults_down);
    if run.world.faults_end().is_some() {
        run.alarm = run.later_alarm();
        // The last copy must still find the faults in force, to keep them outside its core.
        let last = run.checks.pop_back().filter(|check| check.at == AT_THE_END);
        run.checks = last.into_iter().map(|check| Check { at: run.world.now(), ..check }).collect();
    }
}

fn crashes(run: &Engine) -> u64 {
    run.world.fault_counts().iter().filter(|(kind, _)| kind.is_crash()).map(|(_, count)| count.fired).sum()
}
