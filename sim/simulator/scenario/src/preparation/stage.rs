//! Runs one stage of a set-up in a world of its own: commands, beside the servers that they need.

use crate::failure::blame::Blame;
use crate::failure::panics::{Caught, Interruption, Unwound};
use crate::judge::DONE;
use crate::programs::host_files;
use crate::programs::host_files::HostFiles;
use crate::programs::monitor::Records;
use crate::programs::node_logs::{NodeLogs, node_of};
use crate::programs::system_calls::CallLog;
use contract::{Duration, NodeId, Observed, ProcessId, Time};
use kernel::World;
use oracles::is_meant_as_assertion;
use std::collections::BTreeSet;

/// The virtual time for a command and the shutdown after it. `shrink` changes a scenario's limits, so they do not apply.
pub(super) const TIME_MAX: Duration = Duration::from_secs(300);
const SLICE: Duration = Duration::from_millis(100);
/// A service that may be a one-off job gets this long to exit.
const JOB_TIME: Duration = Duration::from_secs(60);
/// A server may fail until another one is up, but the command must not wait for it in vain.
const SERVER_FAILURES_MAX: u32 = 24;

pub(super) struct Stage<'a> {
    pub world: World,
    pub logs: NodeLogs,
    pub calls: &'a mut CallLog,
    host_files: &'a mut HostFiles,
    /// The commands that are still running.
    commands: BTreeSet<ProcessId>,
    servers: BTreeSet<ProcessId>,
    pub facts: Vec<Observed>,
    pub shortage: Option<Caught>,
}

impl<'a> Stage<'a> {
    pub fn new(
        mut world: World,
        commands: &[NodeId],
        servers: &[NodeId],
        host_files: &'a mut HostFiles,
        calls: &'a mut CallLog,
    ) -> Stage<'a> {
        for node in (0..world.plan().nodes.len() as u32).map(NodeId) {
            if !commands.contains(&node) && !servers.contains(&node) {
                world.hold_node(node);
            }
        }
        world.back_off_restarts(servers, TIME_MAX);
        let [commands, servers] = [commands, servers].map(|nodes| processes_on(&world, nodes));
        Stage {
            world,
            logs: NodeLogs::default(),
            calls,
            host_files,
            commands,
            servers,
            facts: Vec::new(),
            shortage: None,
        }
    }

    /// Runs until the commands have ended, and the servers that are awaited are healthy.
    pub fn run(&mut self) -> Result<(), String> {
        while let Some(awaited) = self.awaited() {
            let goal = if self.commands.contains(&awaited) {
                "finished its command; if that waits for a server, name the role in `depends_on` or `setup_needs`"
            } else if self.world.restart_loops().iter().any(|(server, _)| *server == awaited) {
                "stayed up"
            } else {
                "passed its `health`"
            };
            self.advance(awaited, goal)?;
            let loops = self.world.restart_loops();
            let started = self.servers.iter().filter(|server| self.has_its_turn(**server)).count();
            let is_hopeless = |count| count >= SERVER_FAILURES_MAX || started == loops.len();
            if let Some((server, _)) = loops.iter().find(|(_, count)| is_hopeless(*count)) {
                return Err(format!("{} cannot start", self.name(*server)));
            }
        }
        Ok(())
    }

    /// Gives these servers time to exit with 0, and returns those that do.
    pub fn await_exits(&mut self, nodes: &[NodeId]) -> Result<Vec<NodeId>, String> {
        let (servers, deadline) = (processes_on(&self.world, nodes), self.world.now() + JOB_TIME);
        while self.world.now() < deadline
            && !servers.iter().all(|it| self.logs.clean_exits().any(|(exited, _)| exited == *it))
        {
            self.run_slice()?;
        }
        let exited = servers.into_iter().filter(|server| self.logs.accept_clean_exit(*server));
        Ok(exited.map(|server| self.world.plan().processes[server.0 as usize].node).collect())
    }

    /// A process that the stage waits for, and that itself waits for none.
    fn awaited(&self) -> Option<ProcessId> {
        let unhealthy = processes_on(&self.world, &Vec::from_iter(self.world.awaited_nodes()));
        unhealthy.iter().chain(&self.commands).copied().min_by_key(|process| !self.has_its_turn(*process))
    }

    fn has_its_turn(&self, process: ProcessId) -> bool {
        !self.world.waits_for_others(self.world.plan().processes[process.0 as usize].node)
    }

    /// Waits for those of these servers that handle their stop signal.
    pub fn stop(&mut self, nodes: &[NodeId]) -> Result<(), String> {
        let mut servers = processes_on(&self.world, nodes);
        servers.retain(|server| self.world.shut_down(*server));
        while let Some(&server) = servers.iter().find(|server| self.world.is_up(**server)) {
            self.advance(server, "stopped on SIGTERM")?;
        }
        Ok(())
    }

    /// Stops these servers as Docker does.
    pub fn stop_or_kill(&mut self, nodes: &[NodeId]) -> Result<(), String> {
        let grace = nodes.iter().map(|node| self.world.grace_of(*node)).max().unwrap_or_default().min(TIME_MAX);
        let (servers, deadline) = (processes_on(&self.world, nodes), self.world.now() + grace);
        let stopping = Vec::from_iter(servers.iter().filter(|server| self.world.shut_down(**server)));
        while self.world.now() < deadline && stopping.iter().any(|server| self.world.is_up(**server)) {
            self.run_slice()?;
        }
        for server in servers {
            if self.world.is_up(server) {
                self.world.crash(server, TIME_MAX);
            }
        }
        Ok(())
    }

    /// Runs one slice of the wait for a process. `goal` completes the sentence that reports a timeout.
    fn advance(&mut self, awaited: ProcessId, goal: &str) -> Result<(), String> {
        if self.world.now() >= Time::ZERO + TIME_MAX {
            return Err(format!("after {} virtual seconds, {} has not {goal}", TIME_MAX.as_secs(), self.name(awaited)));
        }
        self.run_slice()
    }

    fn run_slice(&mut self) -> Result<(), String> {
        let until = self.world.now() + SLICE;
        let records = Records { logs: &mut self.logs, calls: self.calls, error_exits: &mut Vec::new() };
        let ran = records.collect(&mut self.world, None, |world| world.run_until(until));
        if let Err(Unwound { reason: Interruption::Failed(Blame::Machine), caught }) = ran.as_ref().map_err(Box::as_ref)
        {
            self.shortage = Some(caught.clone());
        }
        ran.map_err(|unwound| self.describe(&unwound))?;
        let mut facts = Vec::new();
        self.world.take_facts(&mut facts);
        for seen in facts {
            if seen.mark.kind == DONE {
                self.commands.remove(&seen.process);
            } else if seen.mark.kind == host_files::KIND {
                self.host_files.see(&seen.mark);
            } else if is_meant_as_assertion(&seen.mark) || seen.mark.kind == "delivery.sent" {
                // A message may be on a disk, so a run may receive it. It is not due, because the servers were stopped.
                self.facts.push(Observed { at: Time::ZERO, event: 0, ..seen });
            }
        }
        Ok(())
    }

    fn describe(&self, Unwound { reason, caught }: &Unwound) -> String {
        let exit = self.commands.iter().find_map(|command| Some((*command, self.logs.failure(*command)?)));
        match (exit, reason) {
            (Some((command, failure)), _) => format!("{} on {}", failure.status, self.name(command)),
            (None, Interruption::Failed(blame)) if *blame != Blame::Program => format!("{caught}\n{}", blame.line()),
            (None, _) => caught.to_string(),
        }
    }

    fn name(&self, process: ProcessId) -> &str {
        &node_of(self.world.plan(), process).name
    }
}

fn processes_on(world: &World, nodes: &[NodeId]) -> BTreeSet<ProcessId> {
    nodes.iter().flat_map(|node| world.plan().on_node(*node)).collect()
}
