//! `check` and `schema`: validate and describe scenario files without running them.

use super::{Outcome, Session};
use crate::outputs;
use scenario::units::counted;
use scenario::{Exit, schema};
use serde_json::json;

/// Validates scenario files.
pub fn check(session: &mut Session<'_, '_>, paths: &[String], as_json: bool) -> Outcome {
    for scenario in session.load_all(paths)? {
        let nodes = scenario.node_names().len();
        let faults = scenario.faults.len();
        let line = if as_json {
            json!({ "scenario": scenario.path, "nodes": nodes, "faults": faults }).to_string()
        } else {
            format!("{}: ok, {}, {}", scenario.path, counted(nodes, "node"), counted(faults, "fault"))
        };
        session.console.say(line);
    }
    Ok(Exit::Passed)
}

/// Prints the JSON Schema of a command's output, or else of scenario files.
pub fn schema(session: &mut Session<'_, '_>, command: Option<&str>) -> Outcome {
    let schema = command.map_or_else(|| schema::schema(session.registry), outputs::schema);
    session.console.say(format!("{schema:#}"));
    Ok(Exit::Passed)
}
