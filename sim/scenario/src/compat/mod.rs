//! The released types and functions, as adapters of the typed model. See decision 0077.
//!
//! Each inline module is exported from the module of its name.

#![allow(clippy::wildcard_imports, reason = "the inline modules share the imports of this file")]

mod annex;
mod fault;
mod outcome;
mod scenario;
#[cfg(test)]
mod tests;

pub use annex::reserved;
pub use fault::{Action, FaultAsk};
pub use scenario::{Group, Scenario, Switches};

use crate::draw::{Draws, Tempo, between};
use crate::engine::{End, Ended, Engine};
use crate::explore::Lessons;
use crate::file::reader::Section;
use crate::file::slot::Setting;
use crate::file::value::Row;
use crate::file::write::Comments;
use crate::file::{FaultEntry, Fork, HostSettings, Model, Strategy, action, parse_fault};
use crate::liveness::Check;
use crate::run::Keep;
use crate::verdict::Verdict;
use crate::{Judge, Registry};
use contract::NodeId;
use contract::knobs::Knob;
use contract::mark::Name;
use contract::plan::{Plan, PlanError};
use contract::program::{Executable, ProgramSpec};
use outcome::Drawn;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

pub mod draw {
    use super::*;

    pub use crate::compat::outcome::Drawn;

    /// Makes all decisions of one seed. Fails only if no plan can be built from the file's own knobs.
    pub fn draw(scenario: &Scenario, seed: u64, trace_capacity: usize, narrate: bool) -> Result<Drawn, PlanError> {
        let model = Model::from(scenario);
        Ok(model.draw(seed, trace_capacity, narrate)?.to_released(&model))
    }

    /// The keys of `[host]`, each with the one value that a seed draws from its span.
    #[doc(hidden)]
    pub fn host(scenario: &Scenario, seed: u64) -> HostSettings {
        let drawn = Model::from(scenario).draw_host(seed);
        HostSettings { message_bytes: drawn.message_bytes, mailbox: drawn.mailbox }
    }

    /// Whether a seed lowers some of the limits that actors declare with `limit!`.
    #[doc(hidden)]
    pub fn lowers_limits(scenario: &Scenario, seed: u64) -> bool {
        Model::from(scenario).lowers_limits(seed)
    }

    /// Whether copies of a seed's run check liveness. `scenario` must be [sized](Scenario::sized).
    #[doc(hidden)]
    pub fn makes_copies(scenario: &Scenario, seed: u64) -> bool {
        Model::from(scenario).makes_copies(seed)
    }

    /// The released form of [`host`], for one key.
    #[doc(hidden)]
    pub fn host_limit(scenario: &Scenario, name: &str, seed: u64) -> Option<u64> {
        scenario.host_limit(name).map(|bounds| between(&mut Draws { seed }.stream(&format!("host{name}")), bounds))
    }

    #[doc(hidden)]
    pub fn has_open_peers(fault: &FaultAsk) -> bool {
        FaultEntry::from(fault).has_open_peers()
    }
}

pub mod run {
    use super::*;

    pub use crate::compat::outcome::Finished;

    /// Draws and runs one seed. Fails only if the scenario's own plan cannot be built.
    pub fn run(scenario: &Scenario, registry: &Registry, seed: u64, keep: Keep) -> Result<Finished, PlanError> {
        Model::from(scenario).run(registry, seed, keep).map(Into::into)
    }

    /// Runs drawn settings, with liveness checks.
    pub fn run_drawn(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Finished {
        Model::from(scenario).run_drawn(registry, &drawn.into()).into()
    }

    /// Like [`run_drawn`], for a run that is compared with another: see [`World::keep_details`].
    #[doc(hidden)]
    pub fn run_with_details(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Finished {
        Model::from(scenario).run_with_details(registry, &drawn.into()).into()
    }

    /// Prepares a run of drawn settings, with liveness checks.
    pub fn checked(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Engine {
        Model::from(scenario).checked_engine(registry, &drawn.into())
    }

    /// Builds the verdict of a run that has ended.
    pub fn finished(scenario: &Scenario, seed: u64, ended: Ended) -> Finished {
        Model::from(scenario).finish(seed, ended).into()
    }
}

pub mod liveness {
    use super::*;

    /// The liveness checks of a seed in time order: up to two during the safety phase, and one at its end unless that core is the
    /// whole system, which the run itself checks. Leaving nodes broken is a fault too, so no check comes before the
    /// scenario's own faults may begin.
    pub fn draw(scenario: &Scenario, drawn: &Drawn) -> Vec<Check> {
        Model::from(scenario).draw_checks(&drawn.into())
    }

    /// Every node.
    pub fn all(scenario: &Scenario) -> BTreeSet<NodeId> {
        Model::from(scenario).all_nodes()
    }

    /// Why a run that healed `core` could not have converged: faults destroyed more data than the budget allows, or too few
    /// nodes of the core still have their data intact. `None` if it could have.
    pub fn hopeless(scenario: &Scenario, damaged: &BTreeSet<NodeId>, core: &BTreeSet<NodeId>) -> Option<String> {
        Model::from(scenario).hopeless(damaged, core)
    }

    /// Improves a core without changing its size. Leaving out a healthy node tests nothing, so `faulty` nodes are left
    /// out before others of their role. But a core with too few intact nodes could not converge, so `damaged` nodes are
    /// left out first if necessary.
    pub fn leave_out(
        scenario: &Scenario,
        core: &BTreeSet<NodeId>,
        faulty: &BTreeSet<NodeId>,
        damaged: &BTreeSet<NodeId>,
    ) -> BTreeSet<NodeId> {
        Model::from(scenario).leave_out(core, faulty, damaged)
    }

    /// The names of these nodes, as a list for a sentence.
    pub fn names(scenario: &Scenario, nodes: &BTreeSet<NodeId>) -> String {
        Model::from(scenario).names_of(nodes)
    }
}

pub mod explore {
    use super::*;

    /// Rebuilds the scenario of an explored run from what its token says.
    pub fn again(
        scenario: &Scenario,
        registry: &Registry,
        seed: u64,
        strategy: Strategy,
        aim: Option<&str>,
        forks: &[Fork],
    ) -> Result<Scenario, PlanError> {
        Model::from(scenario).explored_again(registry, seed, strategy, aim, forks).map(Into::into)
    }
}

pub mod bias {
    use super::*;

    /// The scenario with about half of its eligible faults waiting for this kind of mark.
    pub fn aimed(scenario: &Scenario, seed: u64, mark: &str) -> Scenario {
        Model::from(scenario).aimed(seed, mark).into()
    }
}

pub mod lessons {
    use super::*;

    /// Does the preliminary runs of a scenario. Fails only if its plan cannot be built.
    pub fn learn(scenario: &Scenario, registry: &Registry) -> Result<Lessons, PlanError> {
        Model::from(scenario).learn(registry)
    }
}

pub mod write {
    use super::*;

    /// Like [`write()`], with a comment above each of the listed steps.
    #[doc(hidden)]
    pub fn write_with_steps(scenario: &Scenario, comments: &Comments, step_comments: &[Vec<String>]) -> String {
        Model::from(scenario).commented_text(comments, step_comments)
    }

    /// The keys of a fault or action, its name first.
    #[doc(hidden)]
    pub fn slot_rows(scenario: &Scenario, fault: &FaultAsk) -> Vec<Row> {
        Model::from(scenario).slot_rows(&fault.into())
    }

    /// The names of nodes. A role's name stands for all of its nodes.
    pub fn node_names(scenario: &Scenario, nodes: &[NodeId]) -> Vec<String> {
        Model::from(scenario).short_names(nodes)
    }

    /// Formats a scenario as the text of a file.
    pub fn write(scenario: &Scenario, comments: &Comments) -> String {
        Model::from(scenario).commented_text(comments, &[])
    }

    #[doc(hidden)]
    pub fn fault_rows(scenario: &Scenario, fault: &FaultAsk) -> [Row; 14] {
        let mut rows =
            slot_rows(scenario, fault).into_iter().filter(|(key, _)| !["variant", "operations"].contains(key));
        std::array::from_fn(|_| rows.next().unwrap_or_default())
    }
}

impl Engine {
    /// A run that is about to start. It has no liveness checks on copies.
    pub fn new(scenario: &Scenario, drawn: &Drawn, registry: &Registry) -> Engine {
        Engine::of(&scenario.into(), &drawn.into(), registry)
    }
}

impl Judge {
    /// Uses the oracles that the scenario names, or all if it names none.
    pub fn new(scenario: &Scenario, plan: &Plan, registry: &Registry) -> Judge {
        Judge::of(&scenario.into(), plan, registry)
    }
}

impl Lessons {
    /// Empty lessons.
    pub fn none(scenario: &Scenario) -> Lessons {
        Lessons::empty(&scenario.into())
    }

    /// The kinds of marks that processes on these nodes emit in at least half of the runs, sorted by name. A fault that
    /// waits for a rarer mark would hardly ever occur.
    pub fn marks_of(&self, scenario: &Scenario, nodes: &[NodeId]) -> Vec<&Name> {
        self.marks_on(&scenario.into(), nodes)
    }
}

impl Verdict {
    /// Completes a measured verdict with how the run ended and what its oracles found.
    pub fn judged(self, scenario: &Scenario, seed: u64, end: &End, judge: &Judge) -> Verdict {
        self.completed(&scenario.into(), seed, end, judge, &judge.tested().0)
    }
}

impl Tempo {
    /// The tempo of a seed; `None` if the scenario has switched it off.
    pub fn of(scenario: &Scenario, seed: u64) -> Option<Tempo> {
        Model::from(scenario).tempo(seed)
    }
}

impl Strategy {
    /// The scenario that this seed runs.
    pub fn plan<'a>(self, scenario: &'a Scenario, seed: u64, lessons: &Lessons) -> Cow<'a, Scenario> {
        scenario.or_changed(Model::from(scenario).planned(self, seed, lessons))
    }
}

#[doc(hidden)]
impl Setting {
    pub fn declared(self, scenario: &Scenario) -> &'static Knob {
        self.knob_in(&scenario.into())
    }

    pub fn name(self, scenario: &Scenario) -> String {
        self.name_in(&scenario.into())
    }
}

/// Reads a fault; `None` if its kind is unknown.
pub fn read_fault(section: &Section<'_>, scenario: &Scenario) -> Option<FaultAsk> {
    parse_fault::read_fault(section, &scenario.into()).map(Into::into)
}

/// Reads an action; `None` if it is unknown.
pub fn read_action(section: &Section<'_>, scenario: &mut Scenario) -> Option<FaultAsk> {
    scenario.edit(|model| action::read_action(section, model)).map(Into::into)
}

/// The executable of a table `[program.ROLE]`.
pub fn executable_of(spec: &ProgramSpec) -> Option<Arc<Executable>> {
    spec.executable.clone()
}
