//! The files that a scenario was read from, and what reading them has changed.

use crate::file::Scenario;
use contract::program::MountBase;
use std::path::{Path, PathBuf};

impl Scenario {
    /// The user's scenario, if this one was read from a file with `shrunk_from`.
    pub fn shrunk_from(&self) -> Option<&Scenario> {
        self.origin.as_deref().filter(|origin| origin.hash != self.hash)
    }

    /// Whether its text names other files, so that it cannot be read in another folder.
    pub fn needs_other_files(&self) -> bool {
        self.like.is_some() || self.names_files || self.shrunk_from().is_some()
    }

    /// The files that it names, and those that they name. Its own file is not among them.
    pub fn input_files(&self) -> Vec<PathBuf> {
        let origin = self.shrunk_from().into_iter().flat_map(|it| std::iter::once(&it.path).chain(&it.like));
        let mut files = Vec::from_iter(origin.chain(&self.like).map(PathBuf::from));
        files.extend(self.groups.iter().flat_map(|group| &group.program).flat_map(|it| it.copied.values().cloned()));
        files.extend(self.secrets.iter().map(|it| it.path.clone()));
        files.extend(self.executable_files());
        files.extend(self.mounted().map(Path::to_owned).chain(self.compose_files.iter().cloned()));
        files
    }

    /// The folders, and single files, that its nodes may read.
    pub fn input_folders(&self) -> Vec<&Path> {
        let projects = self.applications().filter_map(|it| it.project.as_deref()).map(Path::new);
        let roots = self.executables().filter_map(|it| Some(&*it.container.as_ref()?.image.root));
        self.mounted().chain(projects).chain(roots).collect()
    }

    fn mounted(&self) -> impl Iterator<Item = &Path> {
        let volumes = self.executables().flat_map(|it| &it.container).flat_map(|it| &it.mounts);
        let bound = volumes.filter_map(|mount| match &mount.base {
            MountBase::Folder(source) | MountBase::File(source) => Some(source),
            MountBase::Empty | MountBase::Image(..) => None,
        });
        self.executables().flat_map(|it| it.mounts.values()).chain(bound).map(PathBuf::as_path)
    }

    /// Where it differs from what its file says.
    pub fn load_warnings(&self) -> Vec<String> {
        let path = &self.path;
        let fallback = |file| {
            format!("{path}: `{file}` is missing, so its `fallback` copy is used; if it has moved, correct `from`")
        };
        let origin = self.shrunk_from().map_or("", |origin| &origin.path);
        let overruled = self.overruled.iter().map(|what| format!("{path} follows {origin}, which {what}"));
        let missing = self.groups.iter().flat_map(|group| &group.program).flat_map(|program| &program.missing);
        missing.map(fallback).chain(overruled).chain(self.warnings.iter().cloned()).collect()
    }
}
