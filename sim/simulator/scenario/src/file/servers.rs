//! Decides which of a file's executables are servers. Faults hit those, and spare the clients.

use super::reader::Placed;
use toml::de::DeTable;

/// Each of these keys makes a role a server, unless `[[workload]]` names it or it runs `once`.
const SERVES: [&str; 3] = ["command", "image", "outside"];

/// Whether the role of this `[program.ROLE]` is a server.
pub(super) fn is_server(file: &DeTable<'_>, role: &str) -> bool {
    let takes_steps = has(file, role, "step") || has(file, role, "test_template");
    if file.get("nodes").is_some_and(|nodes| nodes.get_ref().get(role).is_some()) {
        return true;
    }
    // Steps without any server can only test an embedded database or a command-line tool.
    serves(file, role) || takes_steps && !is_workload(file, role) && (has(file, role, "path") || !has_server(file))
}

/// Whether faults leave a role alone, although it may be a server.
pub(super) fn is_spared(file: &DeTable<'_>, role: &str) -> bool {
    let stated = value(file, role, "faults").and_then(|it| it.get_ref().as_bool());
    // A template usually comes in a container of its own, whose scripts keep their records without a sync.
    let is_counted = file.get("nodes").is_some_and(|nodes| nodes.get_ref().get(role).is_some());
    let is_tester = has(file, role, "test_template") && has(file, role, "image") && !is_counted;
    let has_other_server = file.get("nodes").is_some() || roles(file).any(|it| it != role && serves(file, it));
    stated.map_or(has(file, role, "outside") || is_tester && has_other_server, |gets_faults| !gets_faults)
}

pub(super) fn is_outside(file: &DeTable<'_>, role: &str) -> bool {
    has(file, role, "outside")
}

pub(super) fn has_image(file: &DeTable<'_>, role: &str) -> bool {
    has(file, role, "image")
}

fn roles<'a>(file: &'a DeTable<'_>) -> impl Iterator<Item = &'a str> {
    let programs = file.get("program").and_then(|it| it.get_ref().as_table());
    programs.into_iter().flatten().map(|(role, _)| &**role.get_ref())
}

fn has_server(file: &DeTable<'_>) -> bool {
    file.get("nodes").is_some() || roles(file).any(|role| serves(file, role))
}

fn serves(file: &DeTable<'_>, role: &str) -> bool {
    let is_once = value(file, role, "once").is_some_and(|it| it.get_ref().as_bool() == Some(true));
    SERVES.iter().any(|key| has(file, role, key)) && !is_workload(file, role) && !is_once
}

fn has(file: &DeTable<'_>, role: &str, key: &str) -> bool {
    value(file, role, key).is_some()
}

fn value<'f, 'a>(file: &'f DeTable<'a>, role: &str, key: &str) -> Option<&'f Placed<'a>> {
    file.get("program")?.get_ref().get(role)?.get_ref().get(key)
}

fn is_workload(file: &DeTable<'_>, role: &str) -> bool {
    let is_named = |it: &Placed<'_>| it.get_ref().get("name").and_then(|name| name.get_ref().as_str()) == Some(role);
    file.get("workload").and_then(|it| it.get_ref().as_array()).into_iter().flatten().any(is_named)
}
