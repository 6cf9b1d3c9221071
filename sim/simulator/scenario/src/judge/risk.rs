//! What the judge knows about the work of a run: who is stuck, who has had none, and what was at risk.

use super::Judge;
use super::activity::Sign;
use super::tested::{Risk, Usage};
use crate::file::Scenario;
use crate::programs::node_logs::node_of;
use contract::plan::RoleKind;
use contract::{ProcessId, Time};
use kernel::World;

impl Judge {
    /// Whether a client does more than wait for its `finally`.
    pub(crate) fn has_clients(&self) -> bool {
        self.clients.iter().any(|client| !self.final_checks.is_idle(*client))
    }

    /// Whether a server has reported a fact, so that it may report more.
    pub(crate) fn has_reporting_server(&self) -> bool {
        self.activity.reporters().any(|process| !self.clients.contains(&process))
    }

    /// What an oracle has been promised, and has yet to see.
    pub(crate) fn outstanding_promise(&self) -> Option<String> {
        oracles::outstanding(&self.panel)
    }

    /// The clients that must finish. One that only reports what it observes may do so for ever.
    fn workers(&self) -> impl Iterator<Item = ProcessId> {
        self.working.iter().copied().filter(|client| match self.activity.sign(*client) {
            Sign::Work => true,
            Sign::Report => false,
            // An executable may be retrying its first request.
            Sign::None => self.setup.is_some(),
        })
    }

    /// A client with work left that has had no success since then.
    pub(crate) fn stuck_client(&self, since: Time) -> Option<ProcessId> {
        self.workers().find(|client| self.activity.last_success(*client) < since)
    }

    /// The oldest among the last successes of the clients with work left.
    pub(crate) fn slowest_client(&self) -> Option<Time> {
        self.workers().map(|client| self.activity.last_success(client)).min()
    }

    /// Learns that a client has been asked for more steps.
    pub(crate) fn expect_more_of(&mut self, client: ProcessId) {
        self.done.remove(&client);
    }

    /// Counts what a simulated run of executables has put at risk, once it has ended.
    pub(crate) fn count_risk(&mut self, scenario: &Scenario, world: &World) {
        if self.setup.is_none() {
            return;
        }
        let (plan, is_disturbed) = (world.plan(), world.fault_counts().iter().any(|(_, count)| count.fired > 0));
        let (acknowledged, early) = self.final_checks.jobs_under_faults();
        let jobs = early.filter(|_| is_disturbed).map(|early| (acknowledged, early));
        let mut risk = Risk {
            expects_crashes: self.exposure.expects_crashes,
            jobs,
            other_jobs: if jobs.is_none() { acknowledged } else { 0 },
            longest_outage: world.longest_outage(),
            lateness: self.final_checks.lateness(scenario.limits.liveness),
            doubt: self.risk.doubt.clone().or_else(|| self.logs.doubt()),
            ..self.risk.clone()
        };
        let executables = scenario.groups.iter().filter(|group| group.executable().is_some());
        let servers = Vec::from_iter(executables.filter(|it| it.role.kind == RoleKind::System).map(|it| it.role.name));
        for process in (0..plan.processes.len() as u32).map(ProcessId) {
            let node = node_of(plan, process);
            if servers.contains(&node.role) {
                let nodes = risk.servers.entry(node.role.to_owned()).or_default();
                nodes.insert(node.name.clone(), self.usage(scenario, process));
            }
        }
        self.risk = risk;
    }

    fn usage(&self, scenario: &Scenario, server: ProcessId) -> Usage {
        let contacts = self.logs.contacts().find(|(process, _)| *process == server).map(|(_, contacts)| contacts);
        let is_checked = self.final_checks.runs_on(server) || self.activity.sign(server) > Sign::None;
        let expects_work = contacts.is_some_and(|it| it.has_offered()) || (scenario.kind.has_steps() && !is_checked);
        match self.logs.has_got_work(server) || self.clients.contains(&server) {
            true => Usage::Worked,
            false if expects_work && self.has_clients() && !scenario.faults.is_empty() => Usage::Idle,
            false => Usage::Alone,
        }
    }
}
