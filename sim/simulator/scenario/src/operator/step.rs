//! The steps of each procedure.

use super::backup::{Backup, must_fit};
use super::identities::true_date;
use super::{Job, Operator, volumes};
use crate::file::procedure::Procedure;
use contract::admission::Mismatch;
use contract::plan::Plan;
use contract::{NodeId, Time, mark};
use kernel::World;
use std::collections::VecDeque;

#[derive(Clone, Debug)]
pub enum Step {
    AwaitReady,
    /// From here to the next `Begin`, the job goes on even if the world is healed.
    Begin,
    Stop(Vec<NodeId>),
    /// Leaves the nodes as they are for the task's time.
    Rest,
    RestUntil(Time),
    Start(Vec<NodeId>),
    ReplaceDisk(NodeId),
    Reconfigure,
    TakeBack,
    Backup,
    Restore,
    /// Takes a backup that oracles are not told of, since the cluster must never continue from it.
    OtherBackup,
    MountWrongVolumes,
    MountOwnVolumes,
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
    Admitted(NodeId, Mismatch),
    Rest,
}

impl Wait {
    pub fn describe(self, plan: &Plan) -> String {
        let name = |node: NodeId| &plan.nodes[node.0 as usize].name;
        match self {
            Wait::Ready(node) => format!("{} is ready", name(node)),
            Wait::Stopped(node) => format!("{} has stopped", name(node)),
            Wait::Done(node) => format!("the command {} is done", name(node)),
            Wait::Admitted(node, mismatch) => format!("{} is admitted on its own disk ({mismatch:?})", name(node)),
            Wait::Rest => "the planned downtime is over".to_owned(),
        }
    }
}

pub fn procedure(action: Procedure, nodes: &[NodeId], checks: &[NodeId]) -> VecDeque<Step> {
    let run = |node: &NodeId| {
        vec![Step::Start(vec![*node]), Step::AwaitCommand(*node), Step::Stop(vec![*node]), Step::EndCommand(*node)]
    };
    let rounds: Vec<Vec<Step>> = match action {
        Procedure::Stop => vec![outage(nodes, None)],
        Procedure::RollingRestart => nodes.iter().map(|node| outage(&[*node], None)).collect(),
        Procedure::ReplaceDisk => nodes.iter().map(|node| outage(&[*node], Some(Step::ReplaceDisk(*node)))).collect(),
        Procedure::Reconfigure => vec![outage(nodes, Some(Step::Reconfigure))],
        Procedure::Backup => vec![outage(nodes, Some(Step::Backup))],
        Procedure::Restore => vec![outage(nodes, Some(Step::Restore))],
        Procedure::Run => nodes.iter().map(run).collect(),
        Procedure::FillDisk => Vec::new(),
        Procedure::MissingVolume | Procedure::ForeignVolume => {
            vec![vec![Step::Stop(nodes.to_vec()), Step::MountWrongVolumes]]
        }
        Procedure::MixedRestore => vec![vec![
            Step::Stop(nodes.to_vec()),
            Step::OtherBackup,
            Step::Start(nodes.to_vec()),
            Step::AwaitReady,
            Step::Rest,
            Step::Stop(nodes.to_vec()),
            Step::Restore,
            Step::MountWrongVolumes,
        ]],
    };
    // Each round waits for the whole system, so that a rolling procedure stops no node before the last one is back.
    let settle = || [Step::AwaitReady].into_iter().chain(checks.iter().flat_map(run));
    let mut steps: VecDeque<Step> = settle().collect();
    for round in rounds {
        steps.push_back(Step::Begin);
        steps.extend(round);
        steps.extend(settle());
    }
    steps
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
            Step::Stop(nodes) => return self.stop(nodes, job, world),
            Step::Rest => job.steps.push_front(Step::RestUntil(Time(world.now().0 + job.task.lasts))),
            Step::RestUntil(end) if world.now() < *end && !world.is_healed() => return Err(Wait::Rest),
            Step::RestUntil(_) => {}
            Step::Start(nodes) => return self.start(nodes, job, world),
            Step::ReplaceDisk(node) => {
                must_fit(world.replace_disk(*node, &self.files_from_peers(*node)));
                self.identities.replace(*node, true_date(world));
                job.report_each(world, &[*node], &mark!("operator.disk_replaced"));
            }
            Step::Reconfigure => self.reconfigure(job, world),
            Step::TakeBack => self.take_back(job, world),
            Step::Backup => self.backup = self.back_up(job, world),
            Step::Restore => self.restore(job, world),
            Step::OtherBackup => job.other_backup = Some(Backup::of(&job.task.nodes, world, &self.identities)),
            Step::MountWrongVolumes => self.mount_wrong_volumes(job, world),
            Step::MountOwnVolumes => volumes::mount_own_volumes(job, world),
            Step::AwaitCommand(node) if !self.monitor.is_done(*node, world) => return Err(Wait::Done(*node)),
            Step::AwaitCommand(_) => {}
            // Oracles expect a client that has ended to start again, unless it is done after that.
            Step::EndCommand(node) => job.report_each(world, &[*node], &mark!("workload.done")),
        }
        Ok(())
    }

    fn stop(&mut self, nodes: &[NodeId], job: &Job, world: &mut World) -> Result<(), Wait> {
        // Collected, so that all nodes stop at once even if the first is still busy.
        let running: Vec<&NodeId> = nodes.iter().filter(|node| !world.stop_node(&job.task, **node)).collect();
        if let Some(node) = running.first() {
            return Err(Wait::Stopped(**node));
        }
        if !job.has_wrong_volumes {
            self.identities.catch_up(world);
        }
        Ok(())
    }

    /// If the rule rejects a node's own disk, the operator waits forever, and so the run fails.
    fn start(&mut self, nodes: &[NodeId], job: &Job, world: &mut World) -> Result<(), Wait> {
        if !job.has_wrong_volumes {
            for node in nodes {
                self.identities.start(*node, true_date(world)).map_err(|mismatch| Wait::Admitted(*node, mismatch))?;
            }
        }
        for node in nodes {
            world.start_node(&job.task, *node, &self.configuration.plan);
        }
        Ok(())
    }
}
