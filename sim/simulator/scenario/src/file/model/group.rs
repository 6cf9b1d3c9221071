//! The nodes of one role, and the program that they run.

use crate::file::executable::Executable;
use crate::file::knob;
use crate::file::settings::{ProgramOptions, WorkloadOptions};
use crate::units::Bounds;
use contract::knobs::{Knob, Knobs};
use contract::plan::{Role, RoleKind};
use contract::program::ProgramSpec;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// The nodes of one role.
#[derive(Clone)]
pub struct NodeGroup {
    /// The role.
    pub role: Role,
    /// The number of nodes; the most, if the file gives a range.
    pub count: usize,
    /// The knobs that the file sets.
    pub set: knob::Set,
    /// Those that are text.
    pub texts: BTreeMap<&'static str, String>,
    /// The fewest nodes, if the file gives a range.
    pub(crate) count_least: Option<u64>,
    /// The optional keys of its `[[workload]]`.
    pub options: WorkloadOptions,
    pub(crate) program: Option<Program>,
    /// Whether no fault or action may hit its nodes.
    pub(crate) is_spared: bool,
    /// Whether it is an outside service.
    pub(crate) is_outside: bool,
    /// Known before its program is read.
    pub(crate) has_image: bool,
}

/// A table `[program.ROLE]`. Copies of a scenario share its contents.
#[derive(Clone)]
pub(crate) struct Program {
    pub spec: Arc<ProgramSpec>,
    /// The `from` of each file whose `fallback` is used.
    pub missing: Vec<String>,
    /// The files of this machine that `from` has copied, by their paths on a node.
    pub copied: BTreeMap<String, PathBuf>,
    pub options: ProgramOptions,
}

impl NodeGroup {
    pub(crate) fn new(role: Role, count: usize) -> NodeGroup {
        NodeGroup {
            role,
            count,
            set: knob::Set::new(),
            texts: BTreeMap::new(),
            count_least: None,
            options: WorkloadOptions::default(),
            program: None,
            is_spared: false,
            is_outside: false,
            has_image: false,
        }
    }

    /// The role's default knobs, with the file's settings applied. `draw` picks the value from the bounds of a setting.
    pub fn knobs(&self, draw: impl Fn(&Knob, Bounds) -> u64) -> Knobs {
        let mut knobs = Knobs::defaults(self.role.knobs);
        for knob in self.role.knobs {
            if let Some(&set) = self.set.get(knob.name) {
                knobs.set(knob, draw(knob, set));
            }
        }
        for (name, text) in &self.texts {
            knobs.set_text(name, text.clone());
        }
        knobs
    }

    /// The knob `mix` of the test for stores, unless the file sets it.
    pub(crate) fn open_mix(&self) -> Option<&'static Knob> {
        let is_mix = |knob: &&Knob| (self.role.name, knob.name, knob.steady) == ("store", "mix", true);
        self.role.knobs.iter().find(is_mix).filter(|knob| !self.set.contains_key(knob.name))
    }

    /// Whether its nodes start only when the operator runs them.
    pub fn is_command(&self) -> bool {
        self.options.on_demand == Some(true)
    }

    /// The executable that its nodes run, if they run one.
    pub fn executable(&self) -> Option<&Executable> {
        self.program.as_ref()?.spec.executable.as_deref()
    }

    /// The shell commands and the arguments of its program.
    pub fn command_texts(&self) -> Vec<&str> {
        let commands = self.executable().into_iter().flat_map(|it| it.application.commands());
        let arguments = self.program.iter().flat_map(|it| &it.spec.args).map(String::as_str);
        let health = self.executable().and_then(|it| it.start.health.as_deref());
        let other = self.executable().and_then(|it| it.other_command.as_deref());
        let before = self.executable().and_then(|it| it.start.before_start.as_deref());
        commands.chain(other).chain(before).chain(self.setup()).chain(health).chain(arguments).collect()
    }

    /// Whether the simulator takes steps on its nodes.
    pub(crate) fn takes_steps(&self) -> bool {
        self.executable().is_some_and(|it| it.application.takes_steps())
    }

    pub(crate) fn is_executable_server(&self) -> bool {
        self.role.kind == RoleKind::System && self.executable().is_some()
    }

    /// The keys of its `[program.ROLE]` that have a type of their own.
    pub(crate) fn program_options(&self) -> Option<&ProgramOptions> {
        Some(&self.program.as_ref()?.options)
    }

    /// Whether the scenario accepts that its crashes lose what it has confirmed.
    pub(crate) fn may_lose_data(&self) -> bool {
        self.program_options().is_some_and(|it| it.durable == Some(false))
    }

    /// The shell command that prepares the disks of its nodes.
    pub(crate) fn setup(&self) -> Option<&str> {
        self.program.as_ref()?.options.setup.as_deref()
    }

    /// The roles whose servers run during its set-up.
    pub(crate) fn setup_needs(&self) -> &[String] {
        self.program.as_ref().and_then(|it| it.options.setup_needs.as_deref()).unwrap_or_default()
    }

    /// The numbers of nodes that a seed may draw.
    pub fn counts(&self) -> Bounds {
        let most = self.count as u64;
        Bounds { least: self.count_least.map_or(most, |least| least.min(most)), most }
    }

    pub(crate) fn set_counts(&mut self, counts: Bounds) {
        self.count = counts.most as usize;
        self.count_least = (counts.least < counts.most).then_some(counts.least);
    }
}
