//! The key `compose`: each service of a Compose file is a role, and the scenario has only what differs.
//!
//! `tool` asks Compose for the project, whose types are in `config`. `service` and `mounts` translate each service into the
//! keys of a role, `run_once` adds the commands that run in one, and `merge` lays the scenario's own keys over all that.

#![allow(clippy::disallowed_methods, reason = "it reads the files that a scenario names")]

pub mod config;
mod merge;
mod mounts;
mod run_once;
mod service;
#[cfg(test)]
mod tests;
mod tool;

pub(super) use merge::Expansion;
pub use tool::{StandIns, Tool};

use config::{Project, Service};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use toml::Table;

/// Leaves room for a number within the 58 bytes of a role's name.
const NAME_BYTES_MAX: usize = 50;

/// A Compose project, and the role of each of its services that runs.
pub struct Stack {
    /// What Compose has made of the files.
    pub project: Project,
    /// The roles by their services.
    pub roles: BTreeMap<String, String>,
    /// What the project has that a run does not follow.
    pub warnings: Vec<String>,
    /// The scenario's, as an absolute path.
    folder: PathBuf,
    /// The table `[program.ROLE]` of each role.
    programs: BTreeMap<String, Table>,
}

impl Stack {
    /// `folder` is the scenario's. All paths are absolute.
    pub fn load(tool: &Tool, folder: &Path, stand_ins: &StandIns) -> Result<Stack, String> {
        let (project, warnings) = tool.project(stand_ins)?;
        Ok(Stack::of(project, warnings, folder, stand_ins))
    }

    fn of(project: Project, mut warnings: Vec<String>, folder: &Path, stand_ins: &StandIns) -> Stack {
        let mut roles = BTreeMap::<String, String>::new();
        for name in project.services.iter().filter(|(_, service)| service.replicas() > 0).map(|(name, _)| name) {
            if project.image_of(name).is_none() {
                warnings.push(format!("`{name}` is left out, because it has no image"));
                continue;
            }
            let plain = name.chars().map(|c| if c.is_ascii_alphanumeric() || c == '_' { c } else { '-' });
            let stem = String::from_iter(plain.take(NAME_BYTES_MAX));
            let is_free = |role: &String| {
                role == name || !project.services.contains_key(role) && !roles.values().any(|it| it == role)
            };
            let role =
                std::iter::once(stem.clone()).chain((2..).map(|number| format!("{stem}_{number}"))).find(is_free);
            roles.insert(name.clone(), role.expect("some number is free"));
        }
        let mut stack =
            Stack { project, roles, warnings: Vec::new(), folder: folder.to_owned(), programs: BTreeMap::new() };
        for (name, role) in &stack.roles {
            let program = service::translate(&stack, stand_ins, name, &mut warnings);
            stack.programs.insert(role.clone(), program);
        }
        warnings.extend(stack.isolation());
        let mut seen = std::collections::BTreeSet::new();
        warnings.retain(|warning| seen.insert(warning.clone()));
        Stack { warnings, ..stack }
    }

    /// Names the first two services that Docker would keep apart.
    fn isolation(&self) -> Option<String> {
        let attached = || self.services().filter(|(_, it)| !it.networks.is_empty());
        let mut pairs = attached().flat_map(|one| attached().map(move |other| (one, other)));
        let ((one, _), (other, _)) =
            pairs.find(|((_, one), (_, other))| !one.networks.keys().any(|it| other.networks.contains_key(it)))?;
        Some(format!("`{one}` and `{other}` share no network, but here all services reach each other"))
    }

    /// The services that run, by their names.
    pub fn services(&self) -> impl Iterator<Item = (&str, &Service)> {
        self.roles.keys().map(|name| (&**name, &self.project.services[name]))
    }

    /// Whether another service waits until this one has exited with 0.
    pub fn is_one_off(&self, name: &str) -> bool {
        self.is_awaited(name, "service_completed_successfully")
    }

    fn is_awaited(&self, name: &str, condition: &str) -> bool {
        self.services().filter_map(|(_, it)| it.depends_on.get(name)).any(|it| it.condition == condition)
    }

    /// Compose makes every path absolute, but a run must be the same in another checkout.
    pub fn shown(&self, path: &Path) -> String {
        shown_from(&self.folder, path)
    }
}

/// For the fuzz target. Returns whether the bytes are a project.
#[doc(hidden)]
pub fn fuzz_project(bytes: &[u8]) -> bool {
    let stack = |project| Stack::of(project, Vec::new(), Path::new("/"), &StandIns::default());
    Project::parse(&String::from_utf8_lossy(bytes)).map(stack).is_ok()
}

fn shown_from(folder: &Path, path: &Path) -> String {
    let is_near = folder.ancestors().any(|above| above.parent().is_some() && path.starts_with(above));
    let relative = super::executable::relative(folder, path).filter(|_| is_near);
    relative.as_deref().unwrap_or(path).to_string_lossy().trim_end_matches('/').to_owned()
}

fn lacks_stand_in(folder: &Path, file: &Path) -> String {
    let file = shown_from(folder, file);
    format!("{} may hold real secrets, so no service gets it: give it an entry in `stand_ins`", file.trim_prefix("./"))
}

/// Text from another tool's file, whose braces are no placeholders. Those of the scenario's own secrets stay.
fn literal(text: &str, stand_ins: &StandIns) -> String {
    let escaped = |text: &str| text.replace("{{", "{{braces}}");
    let secrets = stand_ins.variables.values().filter(|value| value.contains("{{"));
    secrets.fold(escaped(text), |text, value| text.replace(&escaped(value), value))
}
