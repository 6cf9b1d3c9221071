//! Runs the set-up command of one role in a world of its own, beside the servers that it needs.

use super::needs;
use crate::failure::blame::Blame;
use crate::failure::panics;
use crate::failure::panics::{Caught, Interruption, Unwound};
use crate::file::{NodeGroup, Scenario};
use crate::judge::DONE;
use crate::programs::host_files;
use crate::programs::host_files::HostFiles;
use crate::programs::installation::SHELL;
use crate::programs::node_logs::{NodeLogs, node_of};
use crate::programs::prepared::Prepared;
use crate::programs::surroundings::Surroundings;
use crate::programs::system_calls::CallLog;
use contract::knobs::Knobs;
use contract::plan::{PlanError, RoleKind};
use contract::program::Main;
use contract::{Duration, NodeId, Observed, ProcessId, Time};
use kernel::{Settings, World};
use oracles::is_meant_as_assertion;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The virtual time for a command and the shutdown after it. `shrink` changes a scenario's limits, so they do not apply.
const TIME_MAX: Duration = Duration::from_secs(300);
const SLICE: Duration = Duration::from_millis(100);
/// A server may fail until another one is up, but the command must not wait for it in vain.
const SERVER_FAILURES_MAX: u32 = 24;

pub(super) fn run_all(cluster: &Scenario, knobs: &[Knobs]) -> Result<Prepared, PlanError> {
    let mut prepared = Prepared { calls: CallLog::new(cluster.strict_roles()), ..Prepared::default() };
    let order = cluster.setup_order();
    for (nth, &index) in order.iter().enumerate() {
        let group = &cluster.groups[index];
        // A seed of a sweep would generate the same random ids again.
        let mut world = world_for(cluster, index, knobs, u64::MAX - nth as u64)?;
        // Files and certificates must not come from the future of a later stage or of the run.
        world.backdate(TIME_MAX * (order.len() - nth) as u32);
        world.set_disk_templates(prepared.disks.clone());
        let commands = cluster.nodes_where(|it, _| it.role.name == group.role.name);
        let servers = cluster.nodes_where(|it, _| needs(group, it));
        let mut stage = Stage::new(world, &commands, &servers, &mut prepared.host_files);
        let ran = prepared.calls.collect(|| stage.run());
        prepared.assertions.append(&mut stage.assertions);
        if let Some(caught) = stage.shortage {
            return Ok(Prepared { shortage: Some(caught), ..Prepared::default() });
        } else if let Err(why) = ran {
            let headline = format!("the set-up of `{}` in {} has failed: {why}", group.role.name, cluster.path);
            let gaps = prepared.calls.unsimulated.iter().map(|answer| format!("not simulated: {answer}")).collect();
            return Err(PlanError(
                [vec![headline], stage.logs.last_lines(stage.world.plan()), gaps].concat().join("\n"),
            ));
        }
        prepared.logs.inherit(&stage.logs);
        prepared.disks.extend(commands.iter().chain(&servers).map(|node| (*node, stage.world.disk_template(*node))));
    }
    Ok(prepared)
}

/// A world without faults or quirks, in which one group runs its set-up command.
fn world_for(cluster: &Scenario, index: usize, knobs: &[Knobs], seed: u64) -> Result<World, PlanError> {
    let mut cluster = cluster.clone();
    cluster.limits.requests = 1;
    use_shell(&mut cluster.groups[index])?;
    let mut world = World::new(Arc::new(cluster.build(knobs)?), &Settings::default(), seed);
    world.simplify_threads();
    if let Some(date) = cluster.date() {
        world.set_date(date);
    }
    Ok(world)
}

/// Lets a group run its set-up command in place of its executable, with the same files and variables.
fn use_shell(group: &mut NodeGroup) -> Result<(), PlanError> {
    let program = group.program.as_mut().expect("`setup` is a key of a program");
    let spec = Arc::make_mut(&mut program.spec);
    let executable = Arc::make_mut(spec.executable.as_mut().expect("only an executable may have `setup`"));
    let Surroundings { installation, search_path, .. } = Surroundings::of(executable, group.role.name)
        .map_err(|error| PlanError(format!("cannot read `{}`: {error}", executable.path.display())))?;
    let mut mounts = installation.mounts;
    mounts.append(&mut executable.mounts);
    // Like a client, the command is done when its first process exits, and is never restarted.
    (executable.path, executable.mounts, executable.kind) = (SHELL.into(), mounts, RoleKind::Workload);
    let script = program.options.setup.clone().expect("only a role with `setup` has a stage");
    (executable.application.main, executable.application.finally) = (Main::Command(script), None);
    executable.application.step = None;
    spec.env.entry("PATH".to_owned()).or_insert(search_path);
    spec.args.clear();
    Ok(())
}

struct Stage<'a> {
    world: World,
    logs: NodeLogs,
    host_files: &'a mut HostFiles,
    /// The commands that are still running.
    commands: BTreeSet<ProcessId>,
    servers: BTreeSet<ProcessId>,
    assertions: Vec<Observed>,
    shortage: Option<Caught>,
}

impl<'a> Stage<'a> {
    fn new(mut world: World, commands: &[NodeId], servers: &[NodeId], host_files: &'a mut HostFiles) -> Stage<'a> {
        for node in (0..world.plan().nodes.len() as u32).map(NodeId) {
            if !commands.contains(&node) && !servers.contains(&node) {
                world.hold_node(node);
            }
        }
        world.back_off_restarts(servers, TIME_MAX);
        let [commands, servers] = [commands, servers].map(|nodes| {
            let all = (0..).map(ProcessId).zip(&world.plan().processes);
            all.filter(|(_, process)| nodes.contains(&process.node)).map(|(id, _)| id).collect()
        });
        Stage {
            world,
            logs: NodeLogs::default(),
            host_files,
            commands,
            servers,
            assertions: Vec::new(),
            shortage: None,
        }
    }

    fn run(&mut self) -> Result<(), String> {
        while let Some(&command) = self.commands.first() {
            self.advance(command, "finished its command; if that waits for a server, name the role in `setup_needs`")?;
            let loops = self.world.restart_loops();
            let is_hopeless = |count| count >= SERVER_FAILURES_MAX || self.servers.len() == loops.len();
            if let Some((server, _)) = loops.iter().find(|(_, count)| is_hopeless(*count)) {
                return Err(format!("{} cannot start", self.name(*server)));
            }
        }
        self.servers.retain(|server| self.world.shut_down(*server));
        while let Some(&server) = self.servers.iter().find(|server| self.world.is_up(**server)) {
            self.advance(server, "stopped on SIGTERM")?;
        }
        Ok(())
    }

    /// Runs one slice of the wait for a process. `goal` completes the sentence that reports a timeout.
    fn advance(&mut self, awaited: ProcessId, goal: &str) -> Result<(), String> {
        if self.world.now() >= Time::ZERO + TIME_MAX {
            return Err(format!("after {} virtual seconds, {} has not {goal}", TIME_MAX.as_secs(), self.name(awaited)));
        }
        let until = self.world.now() + SLICE;
        let ran = self.logs.collect(|| panics::caught_with_reason(|| self.world.run_until(until)));
        if let Err(Unwound { reason: Interruption::Failed(Blame::Machine), caught }) = &ran {
            self.shortage = Some(caught.clone());
        }
        ran.map_err(|unwound| self.describe(&unwound))?;
        let mut marks = Vec::new();
        self.world.take_marks(&mut marks);
        for seen in marks {
            if seen.mark.kind == DONE {
                self.commands.remove(&seen.process);
            } else if seen.mark.kind == host_files::MARK {
                self.host_files.see(&seen.mark);
            } else if is_meant_as_assertion(&seen.mark) {
                self.assertions.push(Observed { at: Time::ZERO, event: 0, ..seen });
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
