//! The released form of a scenario.

use super::annex::{self, reserved};
use super::fault::FaultAsk;
use crate::file::settings::SwarmOptions;
use crate::file::value::Preemptions;
use crate::file::{
    Budget, Expect, FileErrors, Fork, Hardware, HostSettings, Limits, LoadError, Model, NodeGroup, Strategy, Swarm,
    knob,
};
use crate::registry::Registry;
use crate::units::Bounds;
use contract::knobs::{Knob, Knobs};
use contract::machine::Conditions;
use contract::plan::{Plan, PlanError, Role};
use contract::{Duration, NodeId, Wall};
use kernel::Step;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::PathBuf;

/// A scenario.
#[derive(Clone, Default)]
pub struct Scenario {
    /// Its path as given on the command line, with `/` between components.
    pub path: String,
    /// A hash of the file and of the files that it names. Shows a replay whether they have changed.
    pub hash: u64,
    /// What it is about.
    pub title: String,
    /// The nodes. Their order determines their IDs.
    pub groups: Vec<Group>,
    /// When a run ends.
    pub limits: Limits,
    /// How machines, disks and links behave without faults.
    pub hardware: Hardware,
    /// What each seed draws.
    pub swarm: Swarm,
    /// The faults and the operator's actions. The index is the fault's slot.
    pub faults: Vec<FaultAsk>,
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
    /// The kind of mark that its faults were aimed at, if any.
    pub aim: Option<String>,
    /// The path of the sound scenario that this one is `like`.
    pub like: Option<String>,
}

/// The nodes of one role.
#[derive(Clone)]
pub struct Group {
    /// The role.
    pub role: Role,
    /// The number of nodes; the most, if the file gives a range.
    pub count: usize,
    /// The knobs that the file sets.
    pub set: knob::Set,
}

/// The switches of `[swarm]` that [`Swarm`](crate::file::Swarm) lacks; `None` where the file leaves one out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[allow(missing_docs, reason = "it is exported only from a hidden path")]
pub struct Switches {
    pub tempo: Option<bool>,
    pub limits: Option<bool>,
    pub steps: Option<bool>,
    pub threads: Option<bool>,
    /// One bit for each number of the list.
    pub preempt: Option<u32>,
    pub quirks: Option<bool>,
    pub overlap: Option<bool>,
}

impl From<&Scenario> for Model {
    fn from(scenario: &Scenario) -> Model {
        let mut model = Model::without_programs(scenario);
        for (typed, group) in model.groups.iter_mut().zip(&scenario.groups) {
            typed.program = annex::load_program(&group.set, &group.role);
        }
        model
    }
}

impl Model {
    /// The files of programs may have megabytes, which the accessors that do not need them must not decode.
    fn without_programs(scenario: &Scenario) -> Model {
        let (options, requests_least, steps, names_files, linux) =
            scenario.groups.first().map(|first| annex::load(&first.set, annex::SCENARIO)).unwrap_or_default();
        let mut model = Model {
            prepared: crate::prepared::Cache::default(),
            migration: crate::stamp::Migration::default(),
            path: scenario.path.clone(),
            hash: scenario.hash,
            title: scenario.title.clone(),
            limits: scenario.limits,
            hardware: scenario.hardware.clone(),
            swarm: scenario.swarm,
            budget: scenario.budget.clone(),
            expect: scenario.expect.clone(),
            seed: scenario.seed,
            seeds: scenario.seeds.clone(),
            forks: scenario.forks.clone(),
            strategy: scenario.strategy,
            aim: scenario.aim.clone(),
            like: scenario.like.clone(),
            groups: scenario.groups.iter().map(NodeGroup::without_program).collect(),
            faults: scenario.faults.iter().map(Into::into).collect(),
            options,
            requests_least,
            steps,
            names_files,
            linux,
        };
        model.options.host.message_bytes = scenario.host_limit(reserved::MESSAGE_BYTES);
        model.options.host.mailbox = scenario.host_limit(reserved::MAILBOX);
        model
    }
}

impl From<Model> for Scenario {
    fn from(mut model: Model) -> Scenario {
        let mut scenario = Scenario {
            path: model.path,
            hash: model.hash,
            title: model.title,
            limits: model.limits,
            hardware: model.hardware,
            swarm: model.swarm,
            budget: model.budget,
            expect: model.expect,
            seed: model.seed,
            seeds: model.seeds,
            forks: model.forks,
            strategy: model.strategy,
            aim: model.aim,
            like: model.like,
            groups: model.groups.into_iter().map(Into::into).collect(),
            faults: model.faults.into_iter().map(Into::into).collect(),
        };
        let host = &mut model.options.host;
        scenario.update_host(HostSettings { message_bytes: host.message_bytes.take(), mailbox: host.mailbox.take() });
        if let Some(first) = scenario.groups.first_mut() {
            let rest = (model.options, model.requests_least, model.steps, model.names_files, model.linux);
            annex::store(&mut first.set, annex::SCENARIO, &rest);
        }
        scenario
    }
}

impl NodeGroup {
    fn without_program(&Group { role, count, ref set }: &Group) -> NodeGroup {
        let (count_least, options) = annex::load(set, annex::GROUP);
        // Reserved names begin with a colon, so they all sort between these two ranges.
        let set = set
            .range::<&str, _>(..":")
            .chain(set.range::<&str, _>(";"..))
            .map(|(name, value)| (*name, *value))
            .collect();
        NodeGroup { role, count, set, count_least, options, program: None }
    }
}

impl From<NodeGroup> for Group {
    fn from(group: NodeGroup) -> Group {
        let NodeGroup { role, count, mut set, count_least, options, program } = group;
        annex::store(&mut set, annex::GROUP, &(count_least, options));
        if let Some(program) = program {
            annex::store_program(&mut set, program);
        }
        Group { role, count, set }
    }
}

/// Defines methods that call those of the same names on the typed form.
macro_rules! forward {
    ($convert:path => $($(#[$meta:meta])* fn $name:ident(&self $(, $argument:ident: $type:ty)*) -> $result:ty;)*) => {
        $($(#[$meta])* pub fn $name(&self $(, $argument: $type)*) -> $result {
            $convert(self).$name($($argument),*)
        })*
    };
}
pub(super) use forward;

impl Group {
    forward! { NodeGroup::without_program =>
        /// The role's knobs, with the file's settings. `draw` picks the value from the bounds of a setting.
        fn knobs(&self, draw: impl Fn(&Knob, Bounds) -> u64) -> Knobs;
        #[doc(hidden)] fn is_command(&self) -> bool;
        #[doc(hidden)] fn counts(&self) -> Bounds;
    }
}

impl Scenario {
    /// Reads and checks a file, including whether its plan can be built.
    pub fn load(path: &str, registry: &Registry) -> Result<Scenario, LoadError> {
        Model::load(path, registry).map(Into::into)
    }

    /// Checks the text of a file, including whether its plan can be built.
    pub fn parse(path: &str, source: &str, registry: &Registry) -> Result<Scenario, FileErrors> {
        Model::parse(path, source, registry).map(Into::into)
    }

    forward! { Model::from =>
        /// Builds the plan with these knobs, one set per group.
        fn build(&self, knobs: &[Knobs]) -> Result<Plan, PlanError>;
        #[doc(hidden)] fn sweep_hash(&self) -> u64;
        #[doc(hidden)] fn executable_files(&self) -> Vec<PathBuf>;
        #[doc(hidden)] fn has_executables(&self) -> bool;
        #[doc(hidden)] fn fallback_warnings(&self) -> Vec<String>;
    }

    forward! { Model::without_programs =>
        /// The seed of a file that reproduces one failure, as `shrink` writes it.
        fn saved_seed(&self) -> Option<u64>;
        /// Whether it must find a planted defect.
        fn is_negative(&self) -> bool;
        /// The earliest time at which a drawn fault may occur; zero if the file leaves a time open.
        /// Scripted faults and those that wait for a mark do not count.
        fn quiet(&self) -> Duration;
        /// Whether damage to these nodes exceeds the budget, so that no copy is guaranteed to remain.
        fn is_beyond_budget(&self, damaged: &BTreeSet<NodeId>) -> bool;
        /// The index of a node's group.
        fn group_of(&self, node: NodeId) -> Option<usize>;
        /// The names of the nodes, in the order of their IDs.
        fn node_names(&self) -> Vec<String>;
        /// The nodes of every system role.
        fn system_nodes(&self) -> Vec<NodeId>;
        #[doc(hidden)] fn commands(&self) -> Vec<NodeId>;
        /// The date at which its runs begin, if it sets one.
        fn date(&self) -> Option<Wall>;
        #[doc(hidden)] fn needs_other_files(&self) -> bool;
        #[doc(hidden)] fn requests(&self) -> Bounds;
        #[doc(hidden)] fn draws_tempo(&self) -> bool;
        #[doc(hidden)] fn draws_limits(&self) -> bool;
        #[doc(hidden)] fn reseeds_steps(&self) -> bool;
        #[doc(hidden)] fn conditions(&self) -> Conditions;
        #[doc(hidden)] fn steps(&self) -> Option<Vec<Step>>;
    }

    /// Each group with its nodes.
    pub fn members(&self) -> impl Iterator<Item = (&Group, Vec<NodeId>)> {
        let mut ids = (0..).map(NodeId);
        self.groups.iter().map(move |group| (group, ids.by_ref().take(group.count).collect()))
    }

    /// The nodes that `keep` selects by their group and their index within it.
    pub fn nodes_where(&self, keep: impl Fn(&Group, usize) -> bool) -> Vec<NodeId> {
        let all = self.groups.iter().flat_map(|group| (0..group.count).map(move |index| (group, index)));
        all.enumerate().filter(|(_, (group, index))| keep(group, *index)).map(|(id, _)| NodeId(id as u32)).collect()
    }

    pub(super) fn edit<T>(&mut self, change: impl FnOnce(&mut Model) -> T) -> T {
        let mut model = Model::from(&*self);
        let result = change(&mut model);
        *self = model.into();
        result
    }

    pub(super) fn or_changed(&self, model: Cow<'_, Model>) -> Cow<'_, Scenario> {
        match model {
            Cow::Borrowed(_) => Cow::Borrowed(self),
            Cow::Owned(changed) => Cow::Owned(changed.into()),
        }
    }
}

#[doc(hidden)]
impl Scenario {
    pub fn settings(&self) -> Scenario {
        let (hardware, budget) = (self.hardware.clone(), self.budget.clone());
        Scenario { limits: self.limits, hardware, swarm: self.swarm, budget, ..Scenario::default() }
    }

    pub fn loosened(&self) -> Scenario {
        Model::from(self).loosened().into()
    }

    pub fn sized(&self, seed: u64) -> Cow<'_, Scenario> {
        self.or_changed(Model::from(self).sized(seed))
    }

    pub fn set_requests(&mut self, requests: Bounds) {
        self.edit(|model| model.set_requests(requests));
    }

    pub fn set_steps(&mut self, steps: Option<&[Step]>) {
        self.edit(|model| model.set_steps(steps));
    }

    pub fn set_conditions(&mut self, conditions: Conditions) {
        self.edit(|model| model.set_conditions(conditions));
    }

    pub fn widen_preemptions(&mut self, preemptions: u32) {
        self.edit(|model| model.widen_preemptions(preemptions));
    }

    pub fn switches(&self) -> Switches {
        let SwarmOptions { tempo, limits, steps, threads, preempt, quirks, overlap, .. } =
            Model::from(self).options.swarm;
        Switches { tempo, limits, steps, threads, preempt: preempt.map(|it| it.0), quirks, overlap }
    }

    pub fn set_switches(&mut self, switches: Switches) {
        self.edit(|model| {
            let swarm = &mut model.options.swarm;
            swarm.tempo = switches.tempo;
            swarm.limits = switches.limits;
            swarm.steps = switches.steps;
            swarm.threads = switches.threads;
            swarm.quirks = switches.quirks;
            swarm.overlap = switches.overlap;
            swarm.preempt = switches.preempt.map(Preemptions);
        });
    }

    /// The keys of `[host]`.
    pub fn host(&self) -> HostSettings {
        HostSettings {
            message_bytes: self.host_limit(reserved::MESSAGE_BYTES),
            mailbox: self.host_limit(reserved::MAILBOX),
        }
    }

    /// Overwrites the keys of `[host]` that `host` has.
    pub fn update_host(&mut self, host: HostSettings) {
        let HostSettings { message_bytes, mailbox } = host;
        for (name, limit) in [(reserved::MESSAGE_BYTES, message_bytes), (reserved::MAILBOX, mailbox)] {
            if let Some(limit) = limit {
                self.set_host_limit(name, limit);
            }
        }
    }

    /// One of [`reserved::HOST`], if the file lowers it.
    pub fn host_limit(&self, name: &str) -> Option<Bounds> {
        self.groups.first()?.set.get(name).copied()
    }

    pub fn set_host_limit(&mut self, name: &'static str, limit: Bounds) {
        if let Some(group) = self.groups.first_mut() {
            group.set.insert(name, limit);
        }
    }
}
