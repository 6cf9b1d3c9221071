//! Finds the scenario files that a command line means.

use super::{Error, Session};
use std::path::Path;
use textio::input;

/// The scenario of a project: `new` writes it, and commands read it if they are given no other.
pub const USUAL: &str = "stormproof.toml";
/// A scenario has at least one of these keys, even if it misspells another. The manifests of other tools have none.
const SIGNS: [&str; 9] =
    ["expect", "fault", "like", "nodes", "operator", "program", "shrunk_from", "swarm", "workload"];

impl Session<'_, '_> {
    /// The file itself, or a folder's scenario files, sorted by name.
    pub(super) fn scenario_files(&mut self, path: &str) -> Result<Vec<String>, Error> {
        if !Path::new(path).is_dir() {
            return Ok(vec![path.to_owned()]);
        }
        let folder = path.trim_end_matches('/');
        let entries =
            std::fs::read_dir(path).map_err(|error| Error::Usage(format!("cannot read folder `{path}`: {error}")))?;
        let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let mut files =
            Vec::from_iter(names.filter(|name| name.ends_with(".toml")).map(|name| format!("{folder}/{name}")));
        files.sort();
        let (others, scenarios): (Vec<_>, Vec<_>) = files.into_iter().partition(|file| is_for_another_tool(file));
        if !others.is_empty() {
            self.console.note(format!("skipped, as no scenario: {}", others.join(", ")));
        }
        if scenarios.is_empty() {
            return Err(Error::Usage(format!("folder `{path}` has no scenario; name a file, or another folder")));
        }
        Ok(scenarios)
    }
}

/// A file that cannot be read may be a scenario, whose errors must be shown.
fn is_for_another_tool(file: &str) -> bool {
    let table = input::read(file).ok().and_then(|text| text.parse::<toml::Table>().ok());
    !Path::new(file).ends_with(USUAL) && table.is_some_and(|table| SIGNS.iter().all(|key| !table.contains_key(*key)))
}
