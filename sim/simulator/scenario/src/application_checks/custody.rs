//! Names the role in which a step was lost, so that a queue's loss and its worker's have different signatures.
//!
//! The suspect is the last server that the id has reached. If that one was only called, its caller may be to blame
//! instead, as a worker is that crashes before its `COMMIT`.

use crate::application_readers::handovers::Handover;
use crate::file::Scenario;
use crate::programs::node_logs::{NodeLogs, node_of};
use contract::plan::{Plan, RoleKind};
use contract::{Observed, ProcessId, Time};
use std::collections::BTreeMap;

/// The servers of a run, if it has several roles of them that could lose a step.
#[derive(Clone, Default)]
pub(crate) struct Custody(BTreeMap<ProcessId, Server>);

#[derive(Clone)]
struct Server {
    role: &'static str,
    /// When each of its incarnations has ended.
    exits: Vec<Time>,
}

/// A message that has left its sender.
#[derive(Clone, Copy)]
struct Message {
    id: u64,
    from: ProcessId,
    sent: Handover,
}

impl Custody {
    pub fn new(scenario: &Scenario, plan: &Plan) -> Custody {
        let groups = scenario.groups.iter().filter(|group| group.role.kind == RoleKind::System);
        let groups = groups.filter(|group| group.executable().is_some_and(|it| it.application.outside.is_none()));
        let roles = Vec::from_iter(groups.map(|group| group.role.name));
        let all = (0..plan.processes.len() as u32).map(ProcessId).map(|it| (it, node_of(plan, it).role));
        let servers = all.filter(|(_, role)| roles.len() > 1 && roles.contains(role));
        Custody(servers.map(|(process, role)| (process, Server { role, exits: Vec::new() })).collect())
    }

    pub fn see(&mut self, seen: &Observed) {
        if let Some(server) = self.0.get_mut(&seen.process).filter(|_| seen.mark.kind == "system.exit") {
            server.exits.push(seen.at);
        }
    }

    /// `None` if no server was seen to get the id, as behind TLS.
    pub fn loser(&self, id: u64, logs: &NodeLogs) -> Option<&'static str> {
        let all = self.messages(logs);
        let arrivals = |node: ProcessId| all.iter().filter(move |it| it.id == id && it.sent.to == node);
        let first = self.0.keys().filter_map(|node| arrivals(*node).next()).max_by_key(|it| it.sent.at)?;
        let (holder, caller) = (first.sent.to, first.from);
        let Some(caller_role) = self.0.get(&caller).map(|it| it.role).filter(|_| first.sent.is_request) else {
            return Some(self.0[&holder].role);
        };
        let called = arrivals(holder).rfind(|it| it.from == caller)?.sent.at;
        let holder_exit = self.exit_after(holder, called).or(self.exit_after(holder, first.sent.at));
        let went_on = all.iter().find(|it| it.sent.to == caller && it.id != id && it.sent.at > called);
        let caller_exit = self.exit_after(caller, called).filter(|exit| went_on.is_none_or(|it| *exit < it.sent.at));
        // A crash of the server that a client waits for mostly leads to a retry.
        let is_front = arrivals(caller).next().is_none_or(|it| !self.0.contains_key(&it.from));
        let blames_caller = match holder_exit {
            Some(exit) => !is_front && caller_exit.is_some_and(|it| it < exit),
            None => !is_front || caller_exit.is_some(),
        };
        Some(if blames_caller { caller_role } else { self.0[&holder].role })
    }

    fn exit_after(&self, node: ProcessId, time: Time) -> Option<Time> {
        self.0[&node].exits.iter().copied().find(|exit| *exit >= time)
    }

    /// In the order of their times, without those that a crash has undone.
    fn messages(&self, logs: &NodeLogs) -> Vec<Message> {
        let mut all = Vec::new();
        for (from, handovers) in logs.handovers() {
            let exit = |incarnation: usize| self.0.get(&from)?.exits.get(incarnation.checked_sub(1)?);
            for (&id, sent) in &handovers.by_id {
                let left = sent.iter().filter(|(incarnation, it)| exit(*incarnation).is_none_or(|exit| it.at <= *exit));
                all.extend(left.map(|&(_, sent)| Message { id, from, sent }));
            }
        }
        all.sort_by_key(|message| message.sent.at);
        all
    }
}
