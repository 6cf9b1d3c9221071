//! What a node needs of this machine to run shell commands as a terminal in the project would.

#![allow(clippy::disallowed_methods, reason = "it finds the files that a scenario names")]

use crate::programs::editable;
use crate::programs::installation::{Installation, SHELL, SYSTEM_PATH, search, search_path};
use crate::programs::root::has_file;
use contract::program::{Container, Executable, Main};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

/// The project's path on a node. It is the same everywhere, so that a run does not depend on where the checkout is.
pub const PROJECT: &str = "app";
/// The folders of a project whose commands come first in `PATH`.
const COMMAND_FOLDERS: [&str; 4] = [".venv/bin", "venv/bin", "env/bin", "node_modules/.bin"];
/// The name of a command may follow these words of the shell.
const PREFIXES: [&str; 10] = ["!", "{", "do", "else", "env", "exec", "if", "then", "until", "while"];

/// The files and the `PATH` of a role's nodes.
#[non_exhaustive]
pub struct Surroundings {
    /// The first executable, and all that is mounted for it and for the commands.
    pub installation: Installation,
    /// The variable `PATH`.
    pub search_path: String,
    /// The names in its commands that are programs, and not part of the shell.
    pub programs: Vec<String>,
}

impl Surroundings {
    /// Looks the programs of a role up on this machine.
    pub fn of(executable: &Executable, role: &str) -> io::Result<Surroundings> {
        let application = &executable.application;
        let names = application.commands().chain(executable.start.health.as_deref()).flat_map(command_names);
        if let Some(container) = &executable.container {
            return Ok(Surroundings::of_image(container, names));
        }
        let mut installation = Installation::of(&executable.path, role)?;
        let project = application.project.as_ref().map(Path::new);
        let mut folders = Vec::new();
        let mut own_folders = Vec::new();
        if let Some(project) = project {
            installation.mounts.insert(PROJECT.to_owned(), project.to_owned());
            for folder in COMMAND_FOLDERS.into_iter().filter(|folder| project.join(folder).is_dir()) {
                folders.push(format!("/{PROJECT}/{folder}"));
                own_folders.push(project.join(folder));
                installation.mounts.extend(linked_installation(&project.join(folder).join("python"), project, role));
            }
        }
        let mut programs = Vec::new();
        let mut found_in = [&own_folders[..], &Vec::from_iter(executable.path.parent().map(Path::to_owned))].concat();
        for name in names {
            let own = match project {
                Some(project) if name.contains('/') && !name.starts_with('/') => Some(project.join(name)),
                _ => own_folders
                    .iter()
                    .map(|folder| folder.join(name))
                    .find(|path| path.is_file() && !name.contains('/')),
            };
            if let Some((own, project)) = own.zip(project) {
                installation.mounts.extend(linked_installation(&own.with_file_name("python"), project, role));
                found_in.extend(own.parent().map(Path::to_owned));
            } else if let Some(found) = search(name) {
                folders.extend(add_program(&mut installation.mounts, &found, role)?.filter(|it| !folders.contains(it)));
                found_in.extend(found.parent().map(Path::to_owned));
            } else {
                continue;
            }
            programs.push(name.to_owned());
        }
        for source in BTreeSet::from_iter(found_in).iter().flat_map(|folder| editable::sources(folder)) {
            // A node finds those in the project by itself.
            if project.is_none_or(|project| !source.starts_with(project)) {
                installation.mounts.insert(source.to_string_lossy().trim_start_matches('/').to_owned(), source);
            }
        }
        folders.push(if application.main == Main::Path {
            search_path(&installation.path)
        } else {
            SYSTEM_PATH.to_owned()
        });
        Ok(Surroundings { installation, search_path: folders.join(":"), programs })
    }

    /// An image needs nothing of this machine.
    fn of_image<'n>(container: &Container, names: impl Iterator<Item = &'n str>) -> Surroundings {
        let search_path = container.env["PATH"].clone();
        let is_program = |name: &&str| {
            name.contains('/')
                || search_path.split(':').any(|it| has_file(&container.image.root, &format!("{it}/{name}")))
        };
        let programs = names.filter(is_program).map(str::to_owned).collect();
        let installation = Installation { path: SHELL.to_owned(), mounts: BTreeMap::new() };
        Surroundings { installation, search_path, programs }
    }
}

/// Mounts a program from outside the system's folders, such as nvm's `node`. Returns its folder.
fn add_program(mounts: &mut BTreeMap<String, PathBuf>, program: &Path, role: &str) -> io::Result<Option<String>> {
    let folder = program.parent().unwrap_or(program);
    // The shims of pyenv and asdf need their whole manager, so the system's program has to do.
    if folder.ends_with("shims") {
        return Ok(None);
    }
    mounts.extend(Installation::of(program, role)?.mounts);
    Ok(SYSTEM_PATH.split(':').all(|usual| folder != Path::new(usual)).then(|| folder.to_string_lossy().into_owned()))
}

/// The interpreter of a virtualenv is a link, which may lead anywhere on this machine.
fn linked_installation(link: &Path, project: &Path, role: &str) -> BTreeMap<String, PathBuf> {
    let hops = std::iter::successors(Some(link.to_owned()), |path| Some(path.parent()?.join(path.read_link().ok()?)));
    let outside = hops.take(8).filter(|path| !path.starts_with(project));
    outside.filter_map(|path| Installation::of(&path, role).ok()).flat_map(|it| it.mounts).collect()
}

/// The words that may name a program. Quotes are ignored, because one name too many does no harm.
fn command_names(command: &str) -> impl Iterator<Item = &str> {
    let parts = command.split([';', '&', '|', '(', ')', '`', '\n']);
    parts.filter_map(|part| part.split_whitespace().find(|word| !word.contains('=') && !PREFIXES.contains(word)))
}

#[cfg(test)]
mod tests {
    #[test]
    fn programs_are_found_behind_variables_keywords_and_pipes() {
        let names = super::command_names("PORT=1 exec node a.js | tee $(date); until psql -c x; do :; done");
        assert_eq!(Vec::from_iter(names), ["node", "tee", "date", "psql", ":", "done"]);
    }
}
