//! Chooses the oracles of a run.

use crate::file::Scenario;
use crate::operator;
use crate::registry::Registry;
use contract::history::INVOKE;
use oracles::{OracleKind, Panel, assertions};

pub(super) const CONVERGENCE: &str = "convergence";
pub(super) const DELIVERY: &str = "delivery";
const AT_LEAST_ONCE: &str = "at_least_once";

/// The oracles of a run, in the order in which they are asked.
pub(super) struct Choice {
    pub kinds: Vec<OracleKind>,
    pub asked: Asked,
}

/// Which of a run's oracles the scenario has asked for. Each of those must judge something.
#[derive(Clone, Default)]
pub(crate) struct Asked {
    /// Whether the scenario names any.
    pub has_names: bool,
    /// Whether it names one that checks the results of operations.
    pub has_model: bool,
    /// The oracles that run beside those which it names, or beside the default ones.
    pub added: Vec<&'static str>,
    /// The [required](Registry::required) oracles that do not run.
    pub omitted: Vec<OracleKind>,
}

impl Asked {
    pub fn names(&self, oracle: &str) -> bool {
        self.has_names && !self.added.contains(&oracle)
    }
}

impl Choice {
    pub fn of(scenario: &Scenario, registry: &Registry, has_programs: bool) -> Choice {
        let names = &scenario.expect.oracles;
        let mut asked = Asked { has_names: !names.is_empty(), ..Asked::default() };
        let mut kinds = match asked.has_names {
            true => registry.known_oracles().filter(|kind| names.contains(&kind.name)).copied().collect(),
            false => registry.oracles.clone(),
        };
        // A program may have an oracle of its own by that name.
        let alarms = oracles::alarms::kind();
        let is_on_panel = |kind: &OracleKind| kind.name != alarms.name || kind.about != alarms.about;
        asked.has_model = asked.has_names && has_programs && kinds.iter().any(is_model);
        let mut added = Vec::from_iter(has_programs.then(assertions));
        if asked.has_names && has_programs {
            added.extend(general_defaults(registry).filter(|kind| !is_replaced(kind, names, asked.has_model)));
        }
        let wants_delivery = match has_programs {
            true => !names.contains(&AT_LEAST_ONCE),
            false => !asked.has_names && !kinds.iter().any(reads_deliveries),
        };
        if wants_delivery {
            added.retain(|kind| kind.name != DELIVERY);
            added.extend(registry.known_oracles().find(|kind| kind.name == DELIVERY));
        }
        added.retain(|kind| kinds.iter().all(|known| known.name != kind.name));
        asked.added = added.iter().map(|kind| kind.name).collect();
        kinds.extend(added);
        let is_omitted = |required: &&OracleKind| kinds.iter().all(|kind| kind.name != required.name);
        asked.omitted = registry.required.iter().filter(is_omitted).copied().collect();
        kinds.retain(is_on_panel);
        let limits = oracles::limits::kind();
        if kinds.iter().all(|kind| kind.name != limits.name) {
            kinds.insert(0, limits);
        }
        if scenario.faults.iter().any(|fault| fault.procedure().is_some()) {
            // First, because what keeps the operator waiting is usually why the clients wait.
            kinds.insert(0, operator::oracle::KIND);
        }
        Choice { kinds, asked }
    }
}

/// The default oracles that belong to no particular system.
fn general_defaults(registry: &Registry) -> impl Iterator<Item = OracleKind> {
    let general = [&oracles::all()[..], oracles::optional()].concat();
    registry.oracles.iter().copied().filter(move |kind| general.iter().any(|it| it.name == kind.name))
}

/// Whether the named oracles state another promise about the same facts. A client need not finish unless `convergence`
/// is named, but the engine fails a run in which one is stuck.
fn is_replaced(default: &OracleKind, names: &[&str], has_model: bool) -> bool {
    match default.name {
        CONVERGENCE => true,
        DELIVERY => names.contains(&AT_LEAST_ONCE),
        _ => has_model && is_model(default),
    }
}

/// Such an oracle of the user's may make another promise about these facts, or give them other fields.
fn reads_deliveries(kind: &OracleKind) -> bool {
    let panel = Panel::new(&[*kind]);
    ["delivery.sent", "delivery.acked", "delivery.received"].iter().any(|it| !panel.declared_readers(it).is_empty())
}

/// Whether an oracle says how consistent a store is. `sessions` does so with facts of its own.
fn is_model(kind: &OracleKind) -> bool {
    let reads_operations = || !Panel::new(&[*kind]).declared_readers(INVOKE).is_empty();
    kind.name == "sessions" || (kind.name != CONVERGENCE && reads_operations())
}
