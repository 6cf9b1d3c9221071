//! The phases of a run with executables, which follow their work instead of fixed limits.

use super::deadline;
use super::extra_steps::ExtraSteps;
use super::overdue::Overdue;
use super::rounds::Rounds;
use super::storm::Storm;
use super::watch::Watch;
use crate::draw::setup::Drawn;
use crate::engine::Engine;
use crate::engine::schedule::{Remaining, Schedule, WatchState};
use crate::file::Scenario;

/// The state of one run's schedule.
#[derive(Clone)]
pub(crate) struct FollowsWork {
    storm: Storm,
    rounds: Rounds,
    steps: ExtraSteps,
    overdue: Overdue,
    watch: Option<Watch>,
}

impl FollowsWork {
    pub fn new(scenario: &Scenario, drawn: &Drawn) -> FollowsWork {
        let steps = ExtraSteps::new(scenario, &drawn.plan);
        let (rounds, overdue) = Default::default();
        FollowsWork { storm: Storm::new(scenario, drawn), rounds, steps, overdue, watch: None }
    }
}

impl Schedule for FollowsWork {
    fn is_storm_over(&mut self, run: &mut Engine, _: bool) -> bool {
        self.steps.remind(run);
        self.storm.is_over(run, &mut self.rounds, &mut self.steps)
    }

    fn note_healing(&mut self) {
        self.rounds = Rounds::default();
    }

    fn after_healing(&mut self, run: &mut Engine, is_time_up: bool) -> Remaining {
        self.steps.remind(run);
        if self.watch.is_none() && run.judge.are_clients_done() {
            self.overdue.end(run);
        }
        if self.watch.is_none() && self.is_worth_watching(run) {
            self.watch = Some(Watch::new(run, &self.steps));
            run.alarm = run.later_alarm();
        }
        match &mut self.watch {
            Some(watch) => watch.go_on(run, &mut self.rounds, &mut self.steps),
            None if is_time_up => deadline::extend(run, &mut self.overdue),
            None => Remaining::Some,
        }
    }

    fn watch(&self) -> Option<WatchState> {
        self.watch.as_ref().map(Watch::state)
    }

    fn clone_box(&self) -> Box<dyn Schedule> {
        Box::new(self.clone())
    }
}

impl FollowsWork {
    /// Whether the clients are done, and a command or a server could still report something.
    fn is_worth_watching(&self, run: &Engine) -> bool {
        let may_report = || self.storm.has_own_checks || run.judge.has_reporting_server();
        run.check.is_none() && run.judge.are_clients_done() && may_report()
    }
}
