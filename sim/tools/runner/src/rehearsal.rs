//! Tries an application without faults before a command or a test sweeps it.

use contract::time::Duration;
use scenario::{Registry, Rehearsal, Scenario};
use search::RunLimit;

/// Why a sweep would be pointless, by what the user must change.
pub(crate) enum Refusal {
    Machine(String),
    Scenario(String),
}

pub(crate) fn is_needed(scenario: &Scenario) -> bool {
    scenario.kind.is_application() && scenario.saved_seed().is_none()
}

/// Returns a notice if the run does not pass, which the sweep will then explain.
pub(crate) fn rehearse(scenario: &Scenario, registry: &Registry, limit: Duration) -> Result<Option<String>, Refusal> {
    let path = &scenario.path;
    let run =
        RunLimit::new(limit).watch(scenario, 2, "a run without faults", |alarm| scenario.rehearse(registry, alarm));
    match run.map_err(|why| Refusal::Scenario(why.to_string()))? {
        Rehearsal::Passed => Ok(None),
        Rehearsal::Inconclusive(why) => Ok(Some(format!("{path} is inconclusive even without faults: {why}"))),
        Rehearsal::Failed(lines) => Ok(Some(format!("{path} fails even without faults: {}", lines.join("\n  ")))),
        Rehearsal::Impossible(lines) => {
            Err(Refusal::Machine(format!("this machine cannot run {path}\n  {}", lines.join("\n  "))))
        }
        Rehearsal::Broken(lines) => {
            Err(Refusal::Scenario(format!("{path} does not work even without faults\n  {}", lines.join("\n  "))))
        }
    }
}
