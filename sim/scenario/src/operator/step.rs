//! The steps of each procedure.

use super::{Job, Operator};
use crate::file::action::Action;
use contract::plan::Plan;
use contract::{NodeId, Time, Wall, mark};
use kernel::World;
use kernel::operator::Files;
use oracles::{RESTORED, restore_record};
use std::collections::VecDeque;
use std::sync::Arc;

#[derive(Clone, Debug)]
pub enum Step {
    AwaitReady,
    /// From here to the next `Begin`, the job goes on even if the world is healed.
    Begin,
    Stop(Vec<NodeId>),
    /// Leaves the nodes stopped for the task's time.
    Rest,
    RestUntil(Time),
    Start(Vec<NodeId>),
    ReplaceDisk(NodeId),
    Reconfigure,
    TakeBack,
    Backup,
    Restore,
    /// Waits until a command is done.
    AwaitCommand(NodeId),
    EndCommand(NodeId),
}

/// Why a step cannot be taken yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    Ready(NodeId),
    Stopped(NodeId),
    Done(NodeId),
    Rest,
}

impl Wait {
    pub fn describe(self, plan: &Plan) -> String {
        let name = |node: NodeId| &plan.nodes[node.0 as usize].name;
        match self {
            Wait::Ready(node) => format!("{} is ready", name(node)),
            Wait::Stopped(node) => format!("{} has stopped", name(node)),
            Wait::Done(node) => format!("the command {} is done", name(node)),
            Wait::Rest => "the planned downtime is over".to_owned(),
        }
    }
}

pub fn procedure(action: Action, nodes: &[NodeId], checks: &[NodeId]) -> VecDeque<Step> {
    let run = |node: &NodeId| {
        vec![Step::Start(vec![*node]), Step::AwaitCommand(*node), Step::Stop(vec![*node]), Step::EndCommand(*node)]
    };
    let rounds: Vec<Vec<Step>> = match action {
        Action::Stop => vec![outage(nodes, None)],
        Action::RollingRestart => nodes.iter().map(|node| outage(&[*node], None)).collect(),
        Action::ReplaceDisk => nodes.iter().map(|node| outage(&[*node], Some(Step::ReplaceDisk(*node)))).collect(),
        Action::Reconfigure => vec![outage(nodes, Some(Step::Reconfigure))],
        Action::Backup => vec![outage(nodes, Some(Step::Backup))],
        Action::Restore => vec![outage(nodes, Some(Step::Restore))],
        Action::Run => nodes.iter().map(run).collect(),
    };
    let settle = || [Step::AwaitReady].into_iter().chain(checks.iter().flat_map(run));
    settle()
        .chain(rounds.into_iter().flat_map(|round| [Step::Begin].into_iter().chain(round).chain(settle())))
        .collect()
}

/// Stops nodes, works on them, and starts them.
pub fn outage(nodes: &[NodeId], work: Option<Step>) -> Vec<Step> {
    [Step::Stop(nodes.to_vec()), Step::Rest].into_iter().chain(work).chain([Step::Start(nodes.to_vec())]).collect()
}

impl Operator {
    pub(super) fn take(&mut self, step: &Step, job: &mut Job, world: &mut World) -> Result<(), Wait> {
        match step {
            Step::AwaitReady => {
                let unready = self.scenario.system_nodes().into_iter().find(|it| !self.monitor.is_ready(*it, world));
                return unready.map(Wait::Ready).map_or(Ok(()), Err);
            }
            Step::Begin if world.is_healed() => job.steps.clear(),
            Step::Begin => job.has_acted = true,
            Step::Stop(nodes) => {
                let running: Vec<&NodeId> = nodes.iter().filter(|node| !world.stop_node(&job.task, **node)).collect();
                return running.first().map_or(Ok(()), |node| Err(Wait::Stopped(**node)));
            }
            Step::Rest => job.steps.push_front(Step::RestUntil(Time(world.now().0 + job.task.lasts))),
            Step::RestUntil(end) if world.now() < *end && !world.is_healed() => return Err(Wait::Rest),
            Step::RestUntil(_) => {}
            Step::Start(nodes) => {
                nodes.iter().for_each(|node| world.start_node(&job.task, *node, &self.configuration.plan));
            }
            Step::ReplaceDisk(node) => {
                install(world, *node, &Files::new());
                job.report_each(world, &[*node], &mark!("operator.disk_replaced"));
            }
            Step::Reconfigure => self.reconfigure(job, world),
            Step::TakeBack => self.take_back(job, world),
            Step::Backup => self.back_up(job, world),
            Step::Restore => self.restore(job, world),
            Step::AwaitCommand(node) if !self.monitor.is_done(*node, world) => return Err(Wait::Done(*node)),
            Step::AwaitCommand(_) => {}
            // Oracles expect a client that has ended to start again, unless it is done after that.
            Step::EndCommand(node) => job.report_each(world, &[*node], &mark!("workload.done")),
        }
        Ok(())
    }

    fn back_up(&mut self, job: &Job, world: &mut World) {
        self.backup = job.task.nodes.iter().map(|node| (*node, Arc::new(world.copy_disk(*node)))).collect();
        job.report_each(world, &job.task.nodes, &mark!("operator.backed_up"));
    }

    fn restore(&mut self, job: &Job, world: &mut World) {
        let nodes = &job.task.nodes;
        // A backup that is taken only for this restore is not kept, so that the next one loses nothing either.
        let kept = self.backup.clone();
        if !nodes.iter().all(|node| kept.contains_key(node)) {
            self.back_up(job, world);
        }
        let now = world.clocks(NodeId(0)).map_or(Wall(0), |clocks| Wall(clocks.wall.0 - clocks.wall_ahead));
        for node in nodes {
            let mut files = Files::clone(&self.backup[node]);
            files.insert(RESTORED.to_owned(), Some(restore_record(now)));
            install(world, *node, &files);
        }
        self.backup = kept;
        world.disconnect(nodes);
        job.report_each(world, nodes, &mark!("operator.restored"));
    }
}

fn install(world: &mut World, node: NodeId, files: &Files) {
    if let Err(error) = world.replace_disk(node, files) {
        panic!("a backup does not fit on a new disk: {error}; raise `disk.inodes`");
    }
}
