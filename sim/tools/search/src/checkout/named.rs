//! The files of this machine that a scenario names: by its keys, or by a word of its commands.

use scenario::{NodeGroup, Scenario};
use std::path::{Path, PathBuf};

/// The characters at which a path in a shell command ends.
const SEPARATORS: &str = " \t\n'\"`;&|()<>=";

/// The scenario's own file, and the one that it refers to.
pub fn scenario_files(scenario: &Scenario) -> Vec<PathBuf> {
    let files = [Some(&scenario.path), scenario.like.as_ref(), scenario.expect.origin.as_ref()];
    files.into_iter().flatten().filter_map(|file| real(file.as_ref())).collect()
}

/// All that it names.
pub(super) fn all(scenario: &Scenario) -> Vec<PathBuf> {
    scenario_files(scenario).into_iter().chain(scenario.groups.iter().flat_map(of_role)).collect()
}

/// Those that decide whether a run passes: the files of its clients and of its final checks.
pub fn of_checks(scenario: &Scenario) -> Vec<PathBuf> {
    let of_group = |group: &NodeGroup| match group.executable() {
        Some(executable) if executable.kind == contract::plan::RoleKind::System => {
            let check = executable.application.finally.iter().map(|check| &*check.command);
            mentioned(group, check)
        }
        _ => of_role(group),
    };
    scenario.groups.iter().flat_map(of_group).collect()
}

fn of_role(group: &NodeGroup) -> Vec<PathBuf> {
    let Some(executable) = group.executable() else { return Vec::new() };
    let paths = [&executable.path].into_iter().chain(&executable.other_path).filter(|_| executable.container.is_none());
    let paths = paths.chain(executable.mounts.values()).chain(executable.sources.values());
    paths.filter_map(|path| real(path)).chain(mentioned(group, group.command_texts().into_iter())).collect()
}

/// The files that words of these commands name, in the project or among the role's `files`.
fn mentioned<'t>(group: &NodeGroup, texts: impl Iterator<Item = &'t str>) -> Vec<PathBuf> {
    let Some(executable) = group.executable() else { return Vec::new() };
    let find = |word: &str| {
        let copied = executable.sources.get(word.trim_start_matches("./").trim_start_matches('/')).cloned();
        let project = executable.application.project.as_ref().map(Path::new);
        let in_project = project.map(|project| project.join(word.trim_prefix("/app/")));
        real(&copied.or(in_project)?).filter(|path| path.is_file())
    };
    texts.flat_map(|text| text.split(|letter: char| SEPARATORS.contains(letter))).filter_map(find).collect()
}

/// The absolute path of something that exists. A link stays one, because git tracks it as such.
pub(super) fn real(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok().filter(|path| path.exists())?;
    match path.file_name() {
        Some(name) => Some(path.parent()?.canonicalize().ok()?.join(name)),
        None => path.canonicalize().ok(),
    }
}
