//! Translates the services of a Compose file into roles.

mod config;
mod mounts;
mod service;
#[cfg(test)]
mod tests;

use super::draft::Draft;
use super::secrets::Secrets;
use crate::cli::Error;
use config::{Project, Service};
use contract::program::Image;
use scenario::token::quoted_for_shell;
use service::Translation;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use textio::input;

/// In the order in which Compose looks for them.
const NAMES: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
/// Leaves room for a number within the 58 bytes of a role's name.
const NAME_BYTES_MAX: usize = 54;

/// The name of the folder's Compose file.
pub(super) fn find(folder: &Path) -> Option<&'static str> {
    NAMES.into_iter().find(|name| folder.join(name).is_file())
}

/// Adds a role for each service of these files, or else of the folder's usual ones.
pub(super) fn read(draft: &mut Draft, folder: &Path, files: &[PathBuf]) -> Result<(), Error> {
    let usual = Vec::from_iter(find(folder).map(|name| folder.join(name)));
    let texts = if files.is_empty() { &usual } else { files }.iter().map(input::read);
    let source = texts.collect::<Result<Vec<_>, _>>().map_err(Error::usage)?.join("\n");
    let real = |path: &Path| path.canonicalize().map_err(|error| Error::usage(format!("{}: {error}", path.display())));
    let (folder, whole_files) = (real(folder)?, files.iter().map(|it| real(it)).collect::<Result<Vec<_>, _>>()?);
    let (project, warnings) = config::load(&folder, &whole_files)?;
    draft.notes.extend(warnings.iter().map(|warning| format!("Compose warns: {warning}")));
    draft.secrets.add_public(&source);
    draft.secrets.add_public(&project.as_written);
    let mut stack = Stack::new(&project, &folder, &source);
    stack.open_images(draft, files);
    stack.translate(draft)
}

/// What the translation of one service must know about all.
struct Stack<'a> {
    project: &'a Project,
    /// The scenario's, as an absolute path.
    folder: &'a Path,
    /// The text of the Compose file.
    source: &'a str,
    /// The role of each service that runs.
    roles: BTreeMap<&'a str, String>,
    /// The images that this machine has, by their services.
    images: BTreeMap<&'a str, Arc<Image>>,
}

impl<'a> Stack<'a> {
    fn new(project: &'a Project, folder: &'a Path, source: &'a str) -> Stack<'a> {
        let mut roles = BTreeMap::<&str, String>::new();
        let runs = |service: &Service| service.replicas() > 0 && (service.image.is_some() || service.build.is_some());
        for (name, _) in project.services.iter().filter(|(_, service)| runs(service)) {
            let plain = name.chars().map(|c| if c.is_ascii_alphanumeric() || c == '_' { c } else { '-' });
            let mut role = String::from_iter(plain.take(NAME_BYTES_MAX));
            let stem = role.clone();
            for number in 2.. {
                if role == *name || !project.services.contains_key(&role) && !roles.values().any(|it| *it == role) {
                    break;
                }
                role = format!("{stem}_{number}");
            }
            roles.insert(name, role);
        }
        Stack { project, folder, source, roles, images: BTreeMap::new() }
    }

    fn services(&self) -> impl Iterator<Item = (&'a str, &'a Service)> {
        self.roles.keys().map(|name| (*name, &self.project.services[*name]))
    }

    /// It always has a tag, because `redis` alone could be a folder of the project.
    fn image_name(&self, name: &str, service: &Service) -> String {
        let image = service.image.clone().unwrap_or_else(|| format!("{}-{name}", self.project.name));
        if image.rsplit('/').next().is_some_and(|last| last.contains(':')) { image } else { image + ":latest" }
    }

    /// Notes the commands that fetch the missing ones.
    fn open_images(&mut self, draft: &mut Draft, files: &[PathBuf]) {
        let (mut opened, mut missing) = (BTreeMap::new(), BTreeMap::<&str, Vec<String>>::new());
        let built = Vec::from_iter(
            self.services().filter(|(_, it)| it.build.is_some()).map(|(name, it)| self.image_name(name, it)),
        );
        for (name, service) in Vec::from_iter(self.services()) {
            let written = self.image_name(name, service);
            let image = opened.entry(written.clone()).or_insert_with(|| scenario::image::open(&written, &[]));
            match image {
                Ok(image) => _ = self.images.insert(name, image.clone()),
                Err(_) if service.build.is_some() => missing.entry("build").or_default().push(name.to_owned()),
                Err(_) if !built.contains(&written) => missing.entry("pull").or_default().push(name.to_owned()),
                Err(_) => {}
            }
        }
        let errors = opened.values().filter_map(|image| image.as_ref().err());
        let (absent, unusable): (Vec<_>, Vec<_>) = errors.partition(|error| error.is_missing());
        draft.notes.extend(unusable.iter().map(|error| format!("{error}: {}", error.help())));
        // The engines give the same answer for each.
        draft.notes.extend(absent.split_first().map(|(first, others)| match others.len() {
            0 => first.to_string(),
            more => format!("{first}, and likewise {more} more"),
        }));
        let flags =
            String::from_iter(files.iter().map(|it| format!(" -f {}", quoted_for_shell(&it.to_string_lossy()))));
        let is_here = !files.is_empty() || Path::new(".").canonicalize().is_ok_and(|here| here == self.folder);
        let place = format!(" --project-directory {}", quoted_for_shell(&self.folder.to_string_lossy()));
        for (verb, names) in missing {
            let names = Vec::from_iter(names.iter().map(|name| quoted_for_shell(name))).join(" ");
            draft.preparations.push(format!("docker compose{} {verb} {names}", if is_here { &flags } else { &place }));
        }
    }

    fn translate(&self, draft: &mut Draft) -> Result<(), Error> {
        self.learn_secrets(&mut draft.secrets);
        for (name, service) in self.services() {
            let role = Translation::of(self, draft, name, service)?;
            draft.add(role);
        }
        for (name, _) in
            self.project.services.iter().filter(|(name, it)| it.replicas() > 0 && !self.roles.contains_key(&***name))
        {
            draft.notes.push(format!("`{name}` is left out, because it has no image"));
        }
        draft.notes.extend(mounts::shared(self));
        Ok(())
    }

    fn learn_secrets(&self, secrets: &mut Secrets) {
        for (name, service) in self.services() {
            secrets.learn(&service.words().join(" "));
            for (name, value) in service.variables() {
                secrets.learn_variable(name, value);
            }
            for word in self.image_name(name, service).split(['/', ':']).chain([name]) {
                secrets.keep(word);
            }
        }
    }
}
