//! A parsed and checked scenario: everything that defines a run except its seed.

mod checkpoints;
mod containers;
mod disk;
mod entry;
mod group;
mod inputs;
mod start;
mod steps;
mod switches;

pub use {
    checkpoints::{check_checkpoint_setting, checkpoint_store},
    entry::FaultEntry,
    group::NodeGroup,
};
pub(crate) use {entry::EntryKind, group::Program};

use crate::file::executable::{Executable, add_to_hash};
use crate::file::kind::ScenarioKind;
use crate::file::settings::Options;
use crate::file::stamp::Migration;
use crate::file::{Budget, Expect, Fork, Hardware, Limits, Strategy, Swarm};
use crate::programs::prepared;
use crate::units::Bounds;
use contract::knobs::Knobs;
use contract::plan::{Plan, PlanError, Population, RoleKind};
use contract::program::Application;
use contract::{Duration, NodeId, Wall};
use kernel::FaultVariant;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use steps::ListedStep;

/// A scenario.
#[derive(Clone, Default)]
pub struct Scenario {
    /// Its path as given on the command line, with `/` between components.
    pub path: String,
    /// A hash of the file and of the files that it names. Shows a replay whether they have changed.
    pub hash: u64,
    /// What it is about.
    pub title: String,
    /// How much of the test the simulator does for the nodes.
    pub kind: ScenarioKind,
    /// The nodes. Their order determines their IDs.
    pub groups: Vec<NodeGroup>,
    /// When a run ends.
    pub limits: Limits,
    /// How machines, disks and links behave without faults.
    pub hardware: Hardware,
    /// What each seed draws.
    pub swarm: Swarm,
    /// The faults and the operator's actions. The index is the fault's slot.
    pub faults: Vec<FaultEntry>,
    /// How much durable data may be destroyed.
    pub budget: Budget,
    /// The oracles, and what they must find.
    pub expect: Expect,
    /// The default seed of `run`.
    pub seed: Option<u64>,
    /// The default seeds of `sweep`.
    pub seeds: Option<Range<u64>>,
    /// Forks to other seeds, in order of time.
    pub forks: Vec<Fork>,
    /// The strategy that modified the scenario, if any.
    pub strategy: Strategy,
    /// The kind of fact that its faults were aimed at, if any.
    pub aim: Option<String>,
    /// The path of the sound scenario that this one is `like`.
    pub like: Option<String>,
    /// The user's scenario as its file states it, to which a shrunk file refers.
    pub(crate) origin: Option<Arc<Scenario>>,
    /// What the user's scenario says against the values of this shrunk file.
    pub(crate) overruled: Vec<String>,
    /// What its Compose files or its mounts have that a run does not follow.
    pub(crate) warnings: Vec<String>,
    /// The files of its key `compose`.
    pub(crate) compose_files: Vec<PathBuf>,
    /// The optional keys, by table. `file/settings.rs` declares them.
    pub options: Options,
    /// The defaults of an earlier simulator that it has been given.
    pub(crate) migration: Migration,
    /// The lower end of `limits.requests`, if that is a range.
    pub(crate) requests_least: Option<u64>,
    /// The only operations that the workloads take, if the file lists them.
    pub(crate) steps: Option<Vec<ListedStep>>,
    /// Whether a program names an executable, or copies a file of this machine.
    pub(crate) names_files: bool,
    /// Whether the file states `limits.liveness`, so that a later recovery is known to be too late.
    pub(crate) states_liveness: bool,
    /// What the file `secrets` has.
    pub(crate) secrets: Option<Arc<super::secrets::Secrets>>,
    /// The results of its set-up commands, which its clones share.
    pub(crate) prepared: prepared::Cache,
}

impl Scenario {
    /// Builds the plan with these knobs, one set per group.
    pub fn build(&self, knobs: &[Knobs]) -> Result<Plan, PlanError> {
        assert_eq!(knobs.len(), self.groups.len(), "each group has its knobs");
        let groups = self.groups.iter().zip(knobs.iter().cloned());
        let populations: Vec<Population<'_>> =
            groups.map(|(group, knobs)| Population { role: &group.role, count: group.count, knobs }).collect();
        let defects = self.defects();
        // These belong to no role, so no role would report that the build lacks them.
        oracles::admission::Planted::among(&defects)?;
        let programs: BTreeMap<_, _> = self
            .groups
            .iter()
            .filter_map(|group| Some((group.role.name, self.with_secrets(&group.program.as_ref()?.spec))))
            .collect();
        let plan = Plan::with_programs(&populations, &defects, self.limits.requests, programs.clone())?;
        for process in &plan.processes {
            let role = plan.nodes[process.node.0 as usize].role;
            if programs.contains_key(role) && !process.is_program() {
                return Err(PlanError(format!(
                    "`{role}` is no hosted program: remove [program.{role}], and use knobs"
                )));
            }
        }
        Ok(plan)
    }

    /// The ids of the planted defects that are switched on.
    pub(crate) fn defects(&self) -> BTreeSet<String> {
        self.expect.defect.iter().chain(&self.expect.partner).map(|id| (*id).to_owned()).collect()
    }

    /// The same scenario for fresh seeds. Shrinking makes latencies exact, and then all seeds may be the same run.
    pub fn loosened(&self) -> Scenario {
        let mut loose = Scenario { forks: Vec::new(), ..self.clone() };
        let Hardware { network, disk, .. } = &mut loose.hardware;
        for span in [&mut network.latency, &mut network.local, &mut disk.read, &mut disk.write, &mut disk.sync] {
            span.loosen();
        }
        loose.widen_preemptions(u32::MAX);
        loose
    }

    /// The seed of a file that reproduces one failure, as `shrink` writes it.
    pub fn saved_seed(&self) -> Option<u64> {
        self.seed.filter(|_| self.expect.signature.is_some())
    }

    /// Whether it must find a planted defect.
    pub fn is_negative(&self) -> bool {
        self.expect.defect.is_some()
    }

    /// The earliest time at which a drawn fault may occur; zero if the file leaves a time open. Scripted faults and
    /// those that wait for a fact do not count.
    pub fn quiet(&self) -> Duration {
        let drawn = self.faults.iter().filter(|fault| !fault.scripted && fault.awaited().is_none());
        drawn.map(|fault| fault.every.map_or(Duration::ZERO, |it| it.least)).min().unwrap_or_default()
    }

    /// Whether damage to these nodes exceeds the budget, so that no copy is guaranteed to remain.
    pub fn is_beyond_budget(&self, damaged: &BTreeSet<NodeId>) -> bool {
        let counts = self.members().map(|(_, nodes)| nodes.iter().filter(|node| damaged.contains(node)).count());
        counts.zip(&self.budget.damage).any(|(count, allowed)| count > *allowed)
    }

    /// The index of a node's group.
    pub fn group_of(&self, node: NodeId) -> Option<usize> {
        self.members().position(|(_, nodes)| nodes.contains(&node))
    }

    /// Each group with its nodes.
    pub fn members(&self) -> impl Iterator<Item = (&NodeGroup, Vec<NodeId>)> {
        let mut ids = (0..).map(NodeId);
        self.groups.iter().map(move |group| (group, ids.by_ref().take(group.count).collect()))
    }

    /// The names of the nodes, in the order of their IDs.
    pub fn node_names(&self) -> Vec<String> {
        self.groups.iter().flat_map(|group| (0..group.count).map(|i| format!("{}-{i}", group.role.name))).collect()
    }

    /// The nodes of every system role.
    pub fn system_nodes(&self) -> Vec<NodeId> {
        self.nodes_where(|group, _| group.role.kind == RoleKind::System)
    }

    /// The targets of a fault or an action that names none. Clients look names up too.
    pub(crate) fn usual_targets(&self, variant: Option<FaultVariant>) -> Vec<NodeId> {
        let hits_clients = variant == Some(FaultVariant::DnsFailure);
        let is_fit = |group: &NodeGroup| !variant.is_some_and(FaultVariant::needs_container) || group.has_image;
        self.nodes_where(|group, _| {
            !group.is_spared && is_fit(group) && (hits_clients || group.role.kind == RoleKind::System)
        })
    }

    /// The nodes of the roles that have `faults = false`.
    pub fn spared_nodes(&self) -> Vec<NodeId> {
        self.nodes_where(|group, _| group.is_spared)
    }

    /// The nodes that start only when the operator runs them.
    pub fn commands(&self) -> Vec<NodeId> {
        self.nodes_where(|group, _| group.is_command())
    }

    /// The nodes that `keep` selects by their group and their index within it.
    pub fn nodes_where(&self, keep: impl Fn(&NodeGroup, usize) -> bool) -> Vec<NodeId> {
        let all = self.groups.iter().flat_map(|group| (0..group.count).map(move |index| (group, index)));
        all.enumerate().filter(|(_, (group, index))| keep(group, *index)).map(|(id, _)| NodeId(id as u32)).collect()
    }

    /// Its hash together with the executables that it names. All parts of one sweep must agree on it.
    pub fn sweep_hash(&self) -> u64 {
        self.executables().fold(self.hash, add_to_hash)
    }

    /// The files that [`Scenario::sweep_hash`] reads.
    pub fn executable_files(&self) -> Vec<PathBuf> {
        let of_machine = self.executables().filter(|it| it.container.is_none());
        of_machine.flat_map(|it| [it.path.clone()].into_iter().chain(it.other_path.clone())).collect()
    }

    /// The nodes of the workloads that have `ends_bootstrap`.
    pub(crate) fn bootstrap_clients(&self) -> Vec<NodeId> {
        self.nodes_where(|group, _| group.options.ends_bootstrap == Some(true))
    }

    pub(crate) fn applications(&self) -> impl Iterator<Item = &Application> {
        self.executables().map(|executable| &executable.application)
    }

    /// Whether any role has `finally.received`, or is an outside service that must get the steps.
    pub(crate) fn lists_received(&self) -> bool {
        self.applications().any(Application::lists_received)
    }

    fn executables(&self) -> impl Iterator<Item = &Executable> {
        self.groups.iter().filter_map(NodeGroup::executable)
    }

    /// The roles that have the key `strict`.
    pub(crate) fn strict_roles(&self) -> Vec<&'static str> {
        let is_strict = |group: &&NodeGroup| group.program.as_ref().is_some_and(|it| it.options.strict == Some(true));
        self.groups.iter().filter(is_strict).map(|group| group.role.name).collect()
    }

    /// A key that it uses and that real processes cannot follow.
    pub fn key_only_for_simulation(&self) -> Option<&'static str> {
        let setup = self.groups.iter().find_map(NodeGroup::setup).and(Some("setup"));
        let finally = self.applications().any(|it| it.finally.is_some()).then_some("finally");
        let holds_faults = self.options.budget.after_first_success == Some(true);
        let step = self.groups.iter().any(|it| it.takes_steps() && it.is_executable_server()).then_some("step");
        let outside = self.applications().any(|it| it.outside.is_some()).then_some("outside");
        let template = self.applications().any(|it| it.test_template.is_some()).then_some("test_template");
        setup
            .or(finally)
            .or(template)
            .or(outside)
            .or(step)
            .or(self.ordering_key())
            .or(holds_faults.then_some("budget.after_first_success"))
    }

    /// `budget.after_bootstrap`, which `after_first_success` and `ends_bootstrap` imply.
    pub(crate) fn protects_bootstrap(&self, seed: u64) -> bool {
        self.options.budget.after_bootstrap == Some(true)
            || self.holds_faults(seed)
            || self.groups.iter().any(|group| group.options.ends_bootstrap == Some(true))
    }

    /// The date at which its runs begin, if it sets one.
    pub fn date(&self) -> Option<Wall> {
        self.options.top.date.map(|date| Wall(date.0 as i64 * 1_000_000_000))
    }

    /// The numbers of requests that a seed may draw.
    pub fn requests(&self) -> Bounds {
        let most = self.limits.requests;
        Bounds { least: self.requests_least.map_or(most, |least| least.min(most)), most }
    }

    /// Sets both ends of `limits.requests`.
    pub fn set_requests(&mut self, requests: Bounds) {
        self.limits.requests = requests.most;
        self.requests_least = (requests.least < requests.most).then_some(requests.least);
    }

    /// The same scenario without faults, actions and forks.
    pub fn fault_free(&self) -> Scenario {
        Scenario { faults: Vec::new(), forks: Vec::new(), ..self.clone() }
    }
}
