//! Restarts the servers of a run with missing jobs, role by role. If the jobs then take effect, they were only stuck.

use super::rounds::Rounds;
use crate::application_checks::custody::Custody;
use crate::engine::schedule::{Remaining, Schedule};
use crate::engine::{End, Engine, Phase, SLICE};
use crate::programs::node_logs::node_of;
use contract::program::Main;
use contract::{Duration, ProcessId, Time};

/// The lists are made at these times after a restart, and later by what the first start took.
const LOOKS: [Duration; 2] = [Duration::from_secs(5), Duration::from_secs(45)];

/// Takes the place of a watch that has ended. The result is in the run's route.
#[derive(Clone)]
pub(crate) struct Restarts {
    /// Those that are left, the next one last.
    pub roles: Vec<&'static str>,
    restarted: Option<(&'static str, Time)>,
    looks: usize,
    rounds: Rounds,
}

impl Restarts {
    /// Servers that are down come first, and then those that only call others, as workers do.
    pub fn of(run: &Engine) -> Restarts {
        let logs = &run.judge.logs;
        let role_of = |process| node_of(run.world.plan(), process).role;
        let servers = run.scenario.groups.iter().filter(|group| group.is_executable_server());
        let servers = servers.filter(|group| group.executable().is_some_and(|it| it.application.main != Main::Idle));
        let mut roles = Vec::from_iter(servers.map(|group| group.role.name));
        roles.retain(|role| !processes(run, role).into_iter().any(|it| Custody::is_database(it, &logs.handovers)));
        roles.sort_by_key(|role| {
            let is_down = logs.clean_exits().any(|(process, _)| role_of(process) == *role);
            (is_down, !logs.contacts().any(|(process, contacts)| role_of(process) == *role && contacts.has_offered()))
        });
        Restarts { roles, restarted: None, looks: LOOKS.len(), rounds: Rounds::default() }
    }

    /// Returns whether it has more to try.
    fn go_on(&mut self, run: &mut Engine) -> bool {
        let (now, start) = (run.world.now(), run.judge.activity.first_success.unwrap_or_default().since(Time::ZERO));
        if let Some(began) = self.rounds.began() {
            if self.rounds.finish(run).is_none() {
                return now < began + run.judge.final_checks.timeout + LOOKS[0];
            } else if run.judge.final_checks.missing().is_empty() {
                run.route.cure = self.restarted.map(|(role, _)| role);
                return false;
            }
        }
        match self.restarted.zip(LOOKS.get(self.looks)) {
            Some(((_, at), wait)) if now < at + start + *wait => {}
            Some(_) => {
                self.looks += 1;
                self.rounds.begin(run);
            }
            None => {
                let Some(role) = self.roles.pop() else { return false };
                (self.restarted, self.looks) = (Some((role, now)), 0);
                let all = processes(run, role);
                run.act_on_world(|world| all.into_iter().for_each(|process| world.restart(process)));
            }
        }
        true
    }
}

fn processes(run: &Engine, role: &str) -> Vec<ProcessId> {
    let nodes = run.scenario.nodes_where(|group, _| group.role.name == role);
    nodes.into_iter().flat_map(|node| run.world.plan().on_node(node)).collect()
}

impl Schedule for Restarts {
    fn is_storm_over(&mut self, _: &mut Engine, _: bool) -> bool {
        true
    }

    fn after_healing(&mut self, run: &mut Engine, _: bool) -> Remaining {
        let goes_on = self.go_on(run);
        if !run.is_over() {
            run.phase = if goes_on { Phase::Calm(run.world.now() + SLICE) } else { Phase::Over(End::Converged) };
        }
        Remaining::Busy
    }

    fn clone_box(&self) -> Box<dyn Schedule> {
        Box::new(self.clone())
    }
}
