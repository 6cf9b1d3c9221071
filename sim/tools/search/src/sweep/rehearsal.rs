//! Tries an application without faults, unless its seeds have shown that it works.

use super::error::Error;
use crate::RunLimit;
use contract::time::Duration;
use scenario::{Registry, Rehearsal, Scenario};

pub(super) const ACTIVITY: &str = "trying it without faults";

pub(super) fn is_needed(scenario: &Scenario) -> bool {
    scenario.kind.is_application() && scenario.saved_seed().is_none()
}

/// Returns a notice if the run does not pass, which the sweep will then explain. Fails if a sweep would be pointless.
pub(super) fn rehearse(scenario: &Scenario, registry: &Registry, limit: Duration) -> Result<Option<String>, Error> {
    let path = &scenario.path;
    let run =
        RunLimit::new(limit).watch(scenario, 2, "a run without faults", |alarm| scenario.rehearse(registry, alarm));
    match run.map_err(|why| Error::Broken(why.to_string()))? {
        Rehearsal::Passed => Ok(None),
        Rehearsal::Inconclusive(why) => Ok(Some(format!("{path} is inconclusive even without faults: {why}"))),
        Rehearsal::Failed(lines) => Ok(Some(format!("{path} fails even without faults: {}", lines.join("\n  ")))),
        Rehearsal::Impossible(lines) => Err(Error::Impossible { path: path.clone(), why: lines.join("\n  ") }),
        Rehearsal::Broken(lines) => {
            Err(Error::Broken(format!("{path} does not work even without faults\n  {}", lines.join("\n  "))))
        }
    }
}
