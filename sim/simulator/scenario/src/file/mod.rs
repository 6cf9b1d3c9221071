//! Scenario files: their parts, their parser and their writer.

pub mod action;
pub mod diagnostic;
pub mod schema;
pub mod stamp;

mod allowed;
pub(crate) mod application;
mod call;
mod changes;
pub mod compose;
pub(crate) mod container;
mod date;
pub mod dotenv;
pub mod executable;
pub mod fork;
pub mod keys;
mod kind;
pub mod knob;
mod like;
mod load;
pub(crate) mod model;
mod origin;
mod outside;
mod parse;
pub mod parse_fault;
pub mod procedure;
pub mod program;
pub(crate) mod reader;
pub mod secrets;
mod servers;
pub(crate) mod settings;
pub(crate) mod sizes;
pub mod slot;
mod start;
mod steps;
mod test_template;
#[cfg(test)]
mod tests;
pub(crate) mod value;
mod volumes;
pub mod write;

pub use crate::file::diagnostic::{Diagnostic, FileErrors};
pub use container::has_shell;
pub use fork::Fork;
pub use kind::ScenarioKind;
pub use model::Scenario;
pub(crate) use model::{EntryKind, FaultEntry, NodeGroup, Program};

use crate::units::Bounds;
use clap::ValueEnum;
use contract::time::Duration;
use kernel::{DiskSettings, NetworkSettings, Settings, Span};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// `[limits]`: when a run is over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The number of operations of all clients together.
    pub requests: u64,
    /// Virtual time during which faults are injected.
    pub safety: Duration,
    /// Virtual time in which the system must finish its work once the faults have ended.
    pub liveness: Duration,
    /// The most events in a run; a run that needs more is reported as a livelock.
    pub events: u64,
    /// Time from the end of a process to its next start by its supervisor.
    pub restart: Span,
}

impl Default for Limits {
    fn default() -> Self {
        Limits {
            requests: 200,
            safety: Duration::from_secs(60),
            liveness: Duration::from_secs(60),
            events: 20_000_000,
            restart: Settings::default().restart,
        }
    }
}

/// `[swarm]`: what each seed draws for itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Swarm {
    /// Varies which faults are active, and the rates that the file leaves open.
    pub faults: bool,
    /// Varies the knobs of server roles that the file does not set.
    pub knobs: bool,
    /// Varies what the file leaves open in `[machines]`, `[network]` and `[disk]`, except the size of disks.
    pub capacities: bool,
    /// Lets `ctx.choose` return true in some seeds, so that actors take their rare paths.
    pub choices: bool,
    /// Ends the faults before `limits.safety` in some seeds.
    pub safety: bool,
    /// Also tests partial recovery in some seeds: only the nodes that the system needs are repaired.
    pub liveness: bool,
}

impl Default for Swarm {
    fn default() -> Self {
        Swarm { faults: true, knobs: true, capacities: true, choices: true, safety: true, liveness: true }
    }
}

/// How the runs of a scenario are chosen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Strategy {
    /// Each seed draws its run independently.
    #[default]
    Uniform,
    /// Faults occur right after processes report events such as recoveries, rotations and grants.
    Biased,
    /// Nodes have priorities that change a few times; messages to and from low-priority nodes are delayed.
    Pct,
    /// The run with this number among those near a saved failure. No sweep chooses it.
    #[value(skip)]
    Nearby(u16),
}

impl Strategy {
    /// All strategies of sweeps.
    pub const ALL: [Strategy; 3] = [Strategy::Uniform, Strategy::Biased, Strategy::Pct];

    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Strategy::Uniform => "uniform",
            Strategy::Biased => "biased",
            Strategy::Pct => "pct",
            Strategy::Nearby(_) => "nearby",
        }
    }
}

/// As tokens and results state it.
impl From<Strategy> for String {
    fn from(strategy: Strategy) -> String {
        match strategy {
            Strategy::Nearby(nth) => format!("{}.{nth}", strategy.name()),
            _ => strategy.name().to_owned(),
        }
    }
}

impl TryFrom<String> for Strategy {
    type Error = String;

    fn try_from(text: String) -> Result<Strategy, String> {
        let nearby = text.strip_prefix("nearby.").and_then(|nth| nth.parse().ok()).map(Strategy::Nearby);
        nearby.or(Strategy::from_str(&text, false).ok()).ok_or_else(|| format!("strategy `{text}` is not known"))
    }
}

/// How machines, disks and links behave without faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hardware {
    /// Availability zones.
    pub zones: u32,
    /// The largest process ID.
    pub pid_max: u32,
    /// The network's behaviour without faults.
    pub network: NetworkSettings,
    /// Every n-th message is encoded and decoded; 0 for none.
    pub codec_sample: u64,
    /// The disks' behaviour without faults, apart from their size.
    pub disk: DiskSettings,
    /// The capacity of a disk in bytes.
    pub capacity: Bounds,
    /// How many files and directories a disk can hold.
    pub inodes: Bounds,
    /// The keys of `[machines]`, `[network]` and `[disk]` that the file sets. The swarm does not change them.
    pub said: BTreeSet<&'static str>,
}

/// How much durable data a run may lose for good. The remaining copies must make up for it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Budget {
    /// For each group, how many of its nodes may lose durable data in one run.
    pub damage: Vec<usize>,
    /// Whether every copy may be lost. The system must then fail loudly, and neither return wrong data nor acknowledge
    /// what it lost.
    pub unsurvivable: bool,
}

/// The oracles, and what a negative scenario must find.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Expect {
    /// The oracles; empty for all.
    pub oracles: Vec<&'static str>,
    /// Kinds of facts that some run of a sweep must reach.
    pub reached: Vec<String>,
    /// The planted defect that is switched on.
    pub defect: Option<&'static str>,
    /// A second one. No file can say this; `defects --pairs` does.
    pub partner: Option<&'static str>,
    /// The oracle that must catch it.
    pub caught_by: Option<&'static str>,
    /// Part of the message of the panics in children that are no finding.
    pub panic: Option<String>,
    /// The failure that this file reproduces.
    pub signature: Option<String>,
    /// The path of the scenario that this one was shrunk from.
    pub origin: Option<String>,
}

/// Why a scenario could not be loaded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LoadError {
    /// The file cannot be read; says which one, where, and why.
    Unreadable(String),
    /// The file has errors.
    Wrong(Box<FileErrors>),
}

impl std::fmt::Display for LoadError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            LoadError::Unreadable(why) => f.write_str(why),
            LoadError::Wrong(errors) => errors.fmt(f),
        }
    }
}

impl std::error::Error for LoadError {}

impl From<FileErrors> for LoadError {
    fn from(errors: FileErrors) -> LoadError {
        LoadError::Wrong(Box::new(errors))
    }
}

impl Hardware {
    /// The hardware that a run's settings describe, with no key marked as set by a file.
    pub fn of(settings: &Settings) -> Hardware {
        let &Settings { zones, pid_max, network, codec_sample, disk, .. } = settings;
        let capacity = Bounds::exactly(disk.capacity);
        let inodes = Bounds::exactly(disk.inodes);
        Hardware { zones, pid_max, network, codec_sample, disk, capacity, inodes, said: BTreeSet::new() }
    }
}

impl Default for Hardware {
    fn default() -> Self {
        Hardware::of(&Settings::default())
    }
}
