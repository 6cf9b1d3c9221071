//! Builds a changed copy of the Cargo workspace around the current folder.
//!
//! The copy is below Cargo's target folder, and the project's own files are never written. Only files that differ are
//! copied again, so Cargo compiles no more than it must.

mod build;
mod manifest;
mod metadata;
mod test_programs;
mod tree;

pub use build::{Built, CompileError, Failure};
pub use metadata::root;
pub(crate) use test_programs::TestPrograms;

use crate::cover::describe;
use anyhow::Context;
use metadata::Metadata;
use scenario::places::{self, Equipment, Tool};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::{Path, PathBuf};

/// Which source files to instrument.
#[derive(Clone, Debug, Default)]
pub struct Scope {
    /// Files and folders; empty for all of the workspace, apart from the framework.
    pub only: Vec<PathBuf>,
    /// Files and folders to leave out.
    pub skip: Vec<PathBuf>,
}

/// Texts by their paths from the workspace's root, with `/` between components.
pub type Texts = BTreeMap<String, String>;

/// The Rust files of a scope.
#[derive(Default)]
struct Selection {
    files: Vec<PathBuf>,
    left_out: BTreeSet<Equipment>,
}

/// A workspace, and the right to use its copy.
pub struct Project {
    metadata: Metadata,
    folder: PathBuf,
    /// Arguments for `cargo build`.
    cargo: Vec<String>,
    _lock: File,
}

impl Project {
    /// Finds the workspace. `cargo` are arguments for `cargo build`.
    ///
    /// # Errors
    /// If there is none, or another command uses its copy.
    pub fn open(cargo: &[String]) -> Result<Project, String> {
        let metadata = Metadata::read(cargo).map_err(describe)?;
        let folder = metadata.target.join("stormproof").join("instrumented");
        let broken = |error| format!("cannot write to {}: {error}", folder.display());
        fs::create_dir_all(&folder).map_err(broken)?;
        let lock = File::create(folder.join("lock")).map_err(broken)?;
        let busy = |_| format!("another `cover` or `mutants` uses {}; wait for it", folder.display());
        lock.try_lock().map_err(busy)?;
        // The copy has one more dependency, so its lock file must change.
        let cargo = cargo.iter().filter(|it| !["--locked", "--frozen"].contains(&it.as_str())).cloned().collect();
        Ok(Project { metadata, folder, cargo, _lock: lock })
    }

    /// The workspace's top folder.
    pub fn root(&self) -> &Path {
        &self.metadata.root
    }

    /// A file or folder for results of our own, beside the copy.
    pub fn scratch(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// The arguments for `cargo build`.
    pub fn arguments(&self) -> &[String] {
        &self.cargo
    }

    /// The source files in scope.
    ///
    /// # Errors
    /// If a path does not exist, a file cannot be read, or no file is left.
    pub fn sources(&self, scope: &Scope) -> Result<Texts, String> {
        let mut texts = Texts::new();
        for file in self.select(scope).map_err(describe)?.files {
            let text = fs::read_to_string(&file).map_err(|why| format!("cannot read {}: {why}", file.display()))?;
            texts.insert(self.name(&file), text);
        }
        if texts.is_empty() {
            return Err("no source file is left to instrument: check --only and --skip".to_owned());
        }
        Ok(texts)
    }

    /// Lines that tell the user which files of the scope are left out because of their names, and how to change that.
    pub fn left_out(&self, scope: &Scope) -> Vec<String> {
        // `sources` reports an error.
        let Selection { left_out, .. } = self.select(scope).unwrap_or_default();
        let mut lines = Vec::new();
        for (is_guess, reason, remedy) in [
            (false, "as test equipment", ""),
            (true, "because a word in the name suggests test equipment", ", or give its crate a `src/testing`"),
        ] {
            let paths: Vec<_> =
                left_out.iter().filter(|it| it.is_guess == is_guess).map(|it| self.name(&it.path)).collect();
            if !paths.is_empty() {
                let paths = paths.join(", ");
                lines.push(format!("left out {reason}: {paths}; to include a path, name it with --only{remedy}"));
            }
        }
        lines
    }

    fn select(&self, scope: &Scope) -> anyhow::Result<Selection> {
        let resolve = |path: &PathBuf| path.canonicalize().with_context(|| path.display().to_string());
        let only = scope.only.iter().map(resolve).collect::<Result<Vec<_>, _>>()?;
        let skip = scope.skip.iter().map(resolve).collect::<Result<Vec<_>, _>>()?;
        let mut selection = Selection::default();
        for package in self.metadata.packages.iter().filter(|it| !it.is_framework || !only.is_empty()) {
            for file in tree::files(&package.folder.join("src"))? {
                let is_below = |paths: &[PathBuf]| paths.iter().any(|path| file.starts_with(path));
                let is_in_scope = (only.is_empty() || is_below(&only)) && !is_below(&skip);
                if !is_in_scope || file.extension() != Some("rs".as_ref()) {
                    continue;
                }
                if let Some(equipment) = places::equipment(&file, Tool::Cover, |path| only.iter().any(|it| it == path))
                {
                    selection.left_out.insert(equipment);
                } else {
                    selection.files.push(file);
                }
            }
        }
        Ok(selection)
    }

    /// Builds the copy with these texts in place of the project's. `note` gets Cargo's progress.
    ///
    /// # Errors
    /// If the copy cannot be written or built.
    pub fn build(&self, changed: &Texts, note: &mut dyn FnMut(&str)) -> Result<Built, Failure> {
        let root = self.root();
        let copy = self.folder.join("source");
        let owners: Vec<&Path> = changed.keys().filter_map(|file| self.metadata.owner(&root.join(file))).collect();
        let text = |file: &Path| match file.parent() {
            Some(folder) if file.ends_with("Cargo.toml") => {
                let probe = owners.contains(&folder).then(|| self.metadata.probe(&copy));
                manifest::adapted(file, root, probe)
            }
            _ => changed.get(&self.name(file)).cloned(),
        };
        tree::mirror(root, &copy, &self.metadata.target, &text).map_err(|error| Failure::Other(describe(error)))?;
        let manifest = copy.join(self.name(&self.metadata.manifest));
        build::run(&manifest, &copy, &self.folder.join("target"), &self.cargo, note)
    }

    /// A hash of the workspace's Rust sources and manifests.
    ///
    /// # Errors
    /// If one cannot be read.
    pub fn hash(&self) -> Result<u64, String> {
        let mut hash = xxhash_rust::xxh3::Xxh3::new();
        for package in &self.metadata.packages {
            let sources = tree::files(&package.folder.join("src")).map_err(describe)?;
            for file in sources.into_iter().chain([package.folder.join("Cargo.toml")]) {
                hash.update(&fs::read(&file).map_err(|why| format!("{}: {why}", file.display()))?);
            }
        }
        Ok(hash.digest())
    }

    fn name(&self, file: &Path) -> String {
        file.trim_prefix(self.root()).to_string_lossy().replace('\\', "/")
    }
}
