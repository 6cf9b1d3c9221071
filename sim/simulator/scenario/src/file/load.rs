//! Loads a scenario file, and checks that its plan can be built.

use super::{Diagnostic, FileErrors, LoadError, parse};
use crate::file::Scenario;
use crate::registry::Registry;
use crate::units::Bounds;
use contract::knobs::Knobs;
use contract::plan::PlanError;
use std::sync::Arc;
use textio::input;

impl Scenario {
    /// Reads and checks a file, including whether its plan can be built.
    pub fn load(path: &str, registry: &Registry) -> Result<Scenario, LoadError> {
        match input::source(path) {
            Ok(source) => {
                let mut scenario = Scenario::parse(path, &source, registry)?;
                // A whole shrunk file may be replaced by a smaller one, so nothing refers to it.
                if scenario.origin.is_none() && scenario.expect.signature.is_none() {
                    scenario.origin = Some(Arc::new(scenario.clone()));
                }
                Ok(scenario)
            }
            Err(error) => {
                let place = std::env::current_dir().map_or_default(|folder| format!(" (in {})", folder.display()));
                let is_known = registry.defects.iter().any(|defect| defect.scenario == path);
                let remedy = if is_known { "; run this in the project's top folder" } else { "" };
                Err(LoadError::Unreadable(format!("cannot read scenario `{path}`{place}: {}{remedy}", error.reason())))
            }
        }
    }

    /// Checks the text of a file, including whether its plan can be built.
    pub fn parse(path: &str, source: &str, registry: &Registry) -> Result<Scenario, FileErrors> {
        let (scenario, nodes) = parse::parse(path, source, registry)?;
        // Both ends of each span are checked here; values in between when a seed draws them.
        let built = |scenario: &Scenario, end: fn(Bounds) -> u64| {
            let knobs: Vec<Knobs> = scenario.groups.iter().map(|group| group.knobs(|_, set| end(set))).collect();
            scenario.build(&knobs)
        };
        let both =
            |scenario: &Scenario| built(scenario, |set| set.least).and(built(scenario, |set| set.most)).map(drop);
        let has_ranges = scenario.groups.iter().any(|group| group.counts().least < group.counts().most);
        match both(&scenario).and_then(|()| if has_ranges { both(&scenario.smallest()) } else { Ok(()) }) {
            Ok(()) => Ok(scenario),
            Err(PlanError(why)) => {
                let label = "these nodes cannot be built".to_owned();
                let errors = vec![Diagnostic { message: why, span: nodes, label, help: None }];
                Err(FileErrors { path: path.to_owned(), source: source.to_owned(), errors })
            }
        }
    }
}
