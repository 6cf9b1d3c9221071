//! The simulated operator: turns each occurrence of an action into steps, and takes them one at a time.

mod backup;
mod identities;
mod monitor;
pub mod oracle;
mod settings;
mod step;
mod volumes;

use crate::draw::between;
use crate::draw::setup::Drawn;
use crate::file::Scenario;
use crate::file::procedure::Procedure;
use crate::file::slot::{ActionOptions, ActionSpec};
use backup::Backup;
use contract::plan::Plan;
use contract::time::nanos;
use contract::{Fact, NodeId, ProcessId, Wall, mark};
use identities::Identities;
use kernel::World;
use kernel::operator::Task;
use monitor::Monitor;
use settings::Configuration;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use step::{Step, Wait};

/// Holds the scenario's commands back, and gives the world an operator if the seed has drawn any action.
pub fn install(world: &mut World, scenario: &Arc<Scenario>, drawn: &Drawn) {
    for node in scenario.commands() {
        world.hold_node(node);
    }
    if world.needs_operator() {
        let mixes_up_disks = scenario.faults.iter().filter_map(|ask| ask.procedure()).any(|it| it.takes("admission"));
        world.set_operator(Box::new(Operator {
            scenario: Arc::clone(scenario),
            drawn: Arc::new(drawn.clone()),
            jobs: VecDeque::new(),
            monitor: Monitor::default(),
            configuration: Configuration::new(drawn),
            previous: None,
            backup: Arc::default(),
            restored: BTreeMap::new(),
            identities: if mixes_up_disks { Identities::new(scenario) } else { Identities::default() },
            other_cluster: None,
        }));
    }
}

#[derive(Clone)]
struct Operator {
    scenario: Arc<Scenario>,
    drawn: Arc<Drawn>,
    /// The first one is in progress.
    jobs: VecDeque<Job>,
    monitor: Monitor,
    configuration: Configuration,
    /// The configuration to restore if the current job's settings are refused.
    previous: Option<Configuration>,
    backup: Arc<Backup>,
    /// When each node was last restored together with peers.
    restored: BTreeMap<NodeId, Wall>,
    identities: Identities,
    /// The source of foreign volumes, once one was needed.
    other_cluster: Option<Arc<Backup>>,
}

/// A task, and what is left of it.
#[derive(Clone)]
struct Job {
    task: Task,
    action: ActionSpec,
    steps: VecDeque<Step>,
    /// The last reported reason why the current step waits.
    wait: Option<Wait>,
    /// Whether it has done more than wait.
    has_acted: bool,
    /// The backup that `mixed_restore` confuses with the right one.
    other_backup: Option<Arc<Backup>>,
    /// While wrong volumes are mounted, the identities of the nodes' own disks are not updated.
    has_wrong_volumes: bool,
    /// The nodes for which neither the own nor the wrong volume had a stamp.
    unstamped: Vec<NodeId>,
}

impl Job {
    /// Reports something about the job as a whole.
    fn report(&self, world: &mut World, fact: Fact) {
        let process = self.task.nodes.iter().find_map(|node| world.plan().on_node(*node).next());
        world.report(&self.task, process.unwrap_or(ProcessId(0)), fact);
    }

    /// Reports something about nodes, in the name of each of their processes.
    fn report_each(&self, world: &mut World, nodes: &[NodeId], fact: &Fact) {
        let processes: Vec<ProcessId> = nodes.iter().flat_map(|node| world.plan().on_node(*node)).collect();
        for process in processes {
            world.report(&self.task, process, fact.clone());
        }
    }
}

impl Operator {
    /// Takes steps until one has to wait. Returns whether the job is finished.
    fn advance(&mut self, job: &mut Job, world: &mut World) -> bool {
        self.take_back_if_refused(job, world);
        while let Some(step) = job.steps.pop_front() {
            let Err(wait) = self.take(&step, job, world) else { continue };
            job.steps.push_front(step);
            if job.wait.replace(wait) != Some(wait) {
                job.report(world, mark!("operator.waits", until = wait.describe(world.plan())));
            }
            return false;
        }
        true
    }
}

impl kernel::operator::Operator for Operator {
    fn assign(&mut self, mut task: Task, world: &mut World) {
        let ask = &self.scenario.faults[task.slot];
        let Some(action) = ask.action().cloned() else { unreachable!("the kernel assigns only actions") };
        let procedure = action.procedure;
        task.grace = action.options.declared.grace.map_or(task.grace, nanos);
        let steps = step::procedure(procedure, &task.nodes, &action.checks);
        let mut job = Job {
            task,
            action,
            steps,
            wait: None,
            has_acted: false,
            other_backup: None,
            has_wrong_volumes: false,
            unstamped: Vec::new(),
        };
        job.report(world, Fact { kind: procedure.asked().into(), fields: Vec::new() });
        if procedure != Procedure::FillDisk {
            return self.jobs.push_back(job);
        }
        // It bypasses the queue, since the operator must be able to work on a node whose disk is full.
        let ActionOptions { free, is_permanent, .. } = job.action.options;
        let free = between(&mut job.task.rng, free);
        world.fill_disks(&job.task, free, is_permanent);
        let filled = mark!("operator.disk_filled", free = free, permanent = is_permanent);
        job.report_each(world, &job.task.nodes, &filled);
        job.report(world, Fact { kind: procedure.done().into(), fields: Vec::new() });
    }

    fn poll(&mut self, world: &mut World) {
        while let Some(mut job) = self.jobs.pop_front() {
            if !self.advance(&mut job, world) {
                return self.jobs.push_front(job);
            }
            let kind = if job.has_acted { job.action.procedure.done().into() } else { oracle::SKIPPED.into() };
            job.report(world, Fact { kind, fields: Vec::new() });
            world.finish_task(&job.task);
            self.previous = None;
            if world.is_healed() {
                self.jobs.clear();
            }
        }
    }

    fn is_busy(&self) -> bool {
        !self.jobs.is_empty()
    }

    fn observe(&mut self, process: ProcessId, fact: &Fact, plan: &Plan) {
        self.monitor.observe(process, fact, plan);
    }

    fn clone_box(&self) -> Box<dyn kernel::operator::Operator> {
        Box::new(self.clone())
    }
}
