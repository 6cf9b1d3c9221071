//! What runs where: the roles that components provide, and the cluster plan that both hosts start from.

use crate::address::{Addr, NodeId, ProcessId};
use crate::cell::Blueprint;
use crate::knobs::{Knob, Knobs};
use crate::message::Message;
use crate::program::ProgramSpec;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A kind of node that scenario files may ask for.
#[derive(Clone, Copy)]
pub struct Role {
    /// The name in scenario files, for example `"edge"`.
    pub name: &'static str,
    /// One sentence for `stormproof list`.
    pub about: &'static str,
    /// Whether it is a system under test or a workload that drives one.
    pub kind: RoleKind,
    /// How many of its nodes must be healthy for the system to make progress while the others stay broken.
    pub core: Core,
    /// Its knobs.
    pub knobs: &'static [Knob],
    /// The names of the processes on each node of this role, for example `["buffer", "worker-0"]`.
    pub processes: fn(&Knobs) -> Vec<String>,
    /// Builds one process.
    pub build: Build,
    /// Builds one process from another version of the program, older or newer, if there is one.
    /// The fault `version_skew` runs it for a while, on the files of the first version and with
    /// peers that still run that version.
    pub other_build: Option<Build>,
}

/// How a role builds one of its processes.
pub type Build = fn(&Site<'_>) -> Result<Arc<dyn Blueprint>, PlanError>;

/// What a role is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoleKind {
    /// Part of the system under test.
    System,
    /// A client of that system that records a history.
    Workload,
}

/// How many nodes of a role must be healthy for the system to converge, even if everything else stays broken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Core {
    /// Every node, because each has data that no other has.
    #[default]
    All,
    /// More than half of the nodes: a quorum.
    Majority,
    /// This many, or all if there are fewer: one of several equivalent gateways, or a write quorum.
    AtLeast(usize),
}

impl Core {
    /// The number of nodes needed, out of `count`.
    pub fn of(self, count: usize) -> usize {
        match self {
            Core::All => count,
            Core::Majority => (count / 2 + 1).min(count),
            Core::AtLeast(least) => least.min(count),
        }
    }
}

/// Where a process will run, and what is needed to build it.
pub struct Site<'a> {
    /// The process to build.
    pub me: ProcessId,
    /// Its name on its node, as listed by [`Role::processes`].
    pub process: &'a str,
    /// Which node of its role this is, from 0.
    pub index: usize,
    /// The role's knobs in this run.
    pub knobs: &'a Knobs,
    /// All processes of the cluster.
    pub directory: &'a Directory,
    /// The ids of the planted defects that are enabled (`"P01"`).
    pub defects: &'a BTreeSet<String>,
    /// How many operations all workloads together may issue.
    pub requests: u64,
}

/// Why a plan cannot be built; shown to the author of the scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanError(pub String);

impl std::fmt::Display for PlanError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for PlanError {}

/// All processes by role, for building configurations.
#[derive(Clone, Debug, Default)]
pub struct Directory {
    entries: Vec<Entry>,
    programs: BTreeMap<&'static str, Arc<ProgramSpec>>,
    performed: Option<BTreeSet<&'static str>>,
    uses: std::cell::RefCell<Vec<(ProcessId, crate::Protocol, &'static str)>>,
}

/// One process of a [`Directory`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Entry {
    /// The role of its node.
    pub role: &'static str,
    /// What that role is for.
    pub kind: RoleKind,
    /// Which node of that role it runs on, from 0.
    pub index: usize,
    /// Its name on its node.
    pub process: String,
    /// Its id.
    pub id: ProcessId,
}

impl Directory {
    /// The address of process `process` on node `index` of `role`. Whether it accepts `M` is checked
    /// when the plan is complete, before anything runs.
    pub fn addr<M: Message>(&self, role: &str, index: usize, process: &str) -> Result<Addr<M>, PlanError> {
        let found = self.entries.iter().find(|e| e.role == role && e.index == index && e.process == process);
        let Some(entry) = found else {
            return Err(PlanError(format!(
                "{} of role {role:?} must run {process:?} for the others: add them under `nodes`",
                if index == 0 { "a node".to_owned() } else { format!("{} nodes", index + 1) }
            )));
        };
        self.uses.borrow_mut().push((entry.id, M::PROTOCOL, M::NAME));
        Ok(Addr::new(entry.id))
    }

    /// An unchecked address, for callers that know that the process accepts `M`. If it does not,
    /// it refuses the messages instead of misreading them.
    pub fn known<M: Message>(process: ProcessId) -> Addr<M> {
        Addr::new(process)
    }

    /// A directory with the entries of another one.
    pub fn of(entries: Vec<Entry>) -> Directory {
        Directory { entries, ..Directory::default() }
    }

    /// All processes, in the order of their ids.
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// How the scenario starts the programs of `role`, if it says so.
    #[doc(hidden)]
    pub fn program(&self, role: &str) -> Option<&ProgramSpec> {
        self.programs.get(role).map(Arc::as_ref)
    }

    /// The effects that the program of a real node can perform. `None` in a scenario, which simulates all.
    #[doc(hidden)]
    pub fn performed(&self) -> Option<&BTreeSet<&'static str>> {
        self.performed.as_ref()
    }

    /// How many nodes `role` has.
    pub fn count(&self, role: &str) -> usize {
        self.entries.iter().filter(|e| e.role == role).map(|e| e.index + 1).max().unwrap_or(0)
    }
}

/// One machine of a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodePlan {
    /// A readable name: role and index, for example `edge-0`.
    pub name: String,
    /// Its role.
    pub role: &'static str,
    /// Whether it is a system or a workload. Faults affect only systems unless a scenario says otherwise.
    pub kind: RoleKind,
}

/// One process of a plan.
#[derive(Clone)]
pub struct ProcessPlan {
    /// A readable name: node and process, for example `edge-0/buffer`.
    pub name: String,
    /// Where it runs.
    pub node: NodeId,
    /// How to start it.
    pub blueprint: Arc<dyn Blueprint>,
}

/// A whole cluster: the index of a node is its [`NodeId`], the index of a process its [`ProcessId`].
#[derive(Clone, Default)]
pub struct Plan {
    /// The machines.
    pub nodes: Vec<NodePlan>,
    /// The processes.
    pub processes: Vec<ProcessPlan>,
    /// The other build of each process that has one. It may accept other protocols, and may use
    /// other Rust types for the same protocol, so messages between builds travel as bytes.
    pub other_builds: BTreeMap<ProcessId, Arc<dyn Blueprint>>,
}

/// The nodes of one role in a plan.
pub struct Population<'a> {
    /// The role.
    pub role: &'a Role,
    /// How many nodes.
    pub count: usize,
    /// Its knobs.
    pub knobs: Knobs,
}

impl ProcessPlan {
    /// Whether it runs on the simulated Linux, as a hosted function or an executable.
    pub fn is_program(&self) -> bool {
        self.blueprint.initial_files().is_some()
    }
}

impl Plan {
    /// Whether any process runs on the simulated Linux.
    pub fn has_programs(&self) -> bool {
        self.processes.iter().any(ProcessPlan::is_program)
    }

    /// Builds every process. Nodes and processes are numbered in the order of `populations`.
    pub fn build(populations: &[Population<'_>], defects: &BTreeSet<String>, requests: u64) -> Result<Plan, PlanError> {
        Plan::with_programs(populations, defects, requests, BTreeMap::new())
    }

    /// Like [`Plan::build`], with what [`Directory::program`] tells each role.
    #[doc(hidden)]
    pub fn with_programs(
        populations: &[Population<'_>],
        defects: &BTreeSet<String>,
        requests: u64,
        programs: BTreeMap<&'static str, Arc<ProgramSpec>>,
    ) -> Result<Plan, PlanError> {
        Plan::in_directory(Directory { programs, ..Directory::default() }, populations, defects, requests)
    }

    /// The plan of real nodes, whose program can perform these effects.
    #[doc(hidden)]
    pub fn of_nodes(populations: &[Population<'_>], performed: BTreeSet<&'static str>) -> Result<Plan, PlanError> {
        let directory = Directory { performed: Some(performed), ..Directory::default() };
        Plan::in_directory(directory, populations, &BTreeSet::new(), 0)
    }

    fn in_directory(
        mut directory: Directory,
        populations: &[Population<'_>],
        defects: &BTreeSet<String>,
        requests: u64,
    ) -> Result<Plan, PlanError> {
        let mut plan = Plan::default();
        let mut sites = Vec::new();
        for population in populations {
            for index in 0..population.count {
                let node = NodeId(plan.nodes.len() as u32);
                let name = format!("{}-{index}", population.role.name);
                for process in (population.role.processes)(&population.knobs) {
                    let id = ProcessId(directory.entries.len() as u32);
                    let (role, kind) = (population.role.name, population.role.kind);
                    directory.entries.push(Entry { role, kind, index, process: process.clone(), id });
                    sites.push((population, node, index, id, format!("{name}/{process}"), process));
                }
                plan.nodes.push(NodePlan { name, role: population.role.name, kind: population.role.kind });
            }
        }
        for (population, node, index, me, name, process) in sites {
            let site = Site {
                me,
                process: &process,
                index,
                knobs: &population.knobs,
                directory: &directory,
                defects,
                requests,
            };
            let blueprint = (population.role.build)(&site)?;
            if let Some(other) = population.role.other_build {
                plan.other_builds.insert(me, other(&site)?);
            }
            plan.processes.push(ProcessPlan { name, node, blueprint });
        }
        plan.check_addresses(&directory)?;
        Ok(plan)
    }

    /// The process with that name.
    pub fn process(&self, name: &str) -> Option<ProcessId> {
        self.processes.iter().position(|process| process.name == name).map(|index| ProcessId(index as u32))
    }

    /// The processes on a node.
    pub fn on_node(&self, node: NodeId) -> impl Iterator<Item = ProcessId> + '_ {
        let all = self.processes.iter().enumerate();
        all.filter(move |(_, process)| process.node == node).map(|(index, _)| ProcessId(index as u32))
    }

    fn check_addresses(&self, directory: &Directory) -> Result<(), PlanError> {
        for (process, protocol, name) in directory.uses.borrow().iter() {
            let target = &self.processes[process.0 as usize];
            if !target.blueprint.accepts(*protocol) {
                return Err(PlanError(format!("{} does not accept messages of protocol {name}", target.name)));
            }
        }
        Ok(())
    }
}
