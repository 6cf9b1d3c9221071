//! Builds and loads the rustdoc JSON of a whole workspace.

use crate::{Result, output};
use serde_json::Value;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The flags that cargo-semver-checks uses itself.
pub const FLAGS: &str =
    "-Z unstable-options --output-format json --document-private-items --document-hidden-items --cap-lints allow";

/// Builds both sides in one target folder, so that they share their dependencies.
pub struct Builder<'a> {
    pub cache: PathBuf,
    /// Cargo's flags that select features.
    pub features: &'a [String],
}

impl Builder<'_> {
    /// Returns the folder with a release's JSON files, which are built once per toolchain and feature set.
    pub fn baseline(&self, release: &str) -> Result<PathBuf> {
        let commit = output(Command::new("git").args(["rev-parse", "--verify", &format!("{release}^{{commit}}")]))
            .map_err(|_| {
                format!("commit {release} is not in this clone; if it is shallow, run `git fetch --unshallow`")
            })?;
        let mut key = DefaultHasher::new();
        (commit, output(Command::new("rustdoc").arg("--version"))?, self.features).hash(&mut key);
        let baseline = self.cache.join(format!("baseline-{:016x}", key.finish()));
        if baseline.exists() {
            return Ok(baseline);
        }
        let source = self.cache.join("release");
        recreate(&source)?;
        output(Command::new("git").args(["archive", release, "--output"]).arg(source.join("source.tar")))?;
        output(Command::new("tar").args(["-xf", "source.tar"]).current_dir(&source))?;
        fs::rename(self.build(&source)?, &baseline)?;
        fs::remove_dir_all(source)?;
        Ok(baseline)
    }

    /// Returns a folder with one JSON file for each library of a workspace.
    pub fn build(&self, workspace: &Path) -> Result<PathBuf> {
        let workspace = workspace.canonicalize()?;
        let name = workspace.display().to_string();
        eprintln!("building rustdoc JSON in {name}");
        // Cargo compares only relative paths and modification times, so it would mistake one checkout for the other.
        let last_built = self.cache.join("last-built");
        if fs::read_to_string(&last_built).is_ok_and(|last| last != name) {
            output(self.cargo(&workspace).args(["clean", "--workspace", "--locked"]))?;
        }
        fs::write(last_built, name)?;
        // A stale file would hide the removal of a library.
        let folder = self.cache.join("build/doc");
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        output(
            self.cargo(&workspace).args(["doc", "--workspace", "--lib", "--no-deps", "--locked"]).args(self.features),
        )?;
        Ok(folder)
    }

    fn cargo(&self, workspace: &Path) -> Command {
        let mut cargo = Command::new("cargo");
        cargo.current_dir(workspace).env("CARGO_TARGET_DIR", self.cache.join("build"));
        // JSON output is unstable, and the toolchain is a stable one.
        cargo.env("RUSTC_BOOTSTRAP", "1").env("RUSTDOCFLAGS", FLAGS);
        // Build scripts compile C libraries that never run here.
        cargo.env("CARGO_PROFILE_DEV_OPT_LEVEL", "0");
        cargo
    }
}

fn recreate(folder: &Path) -> Result<()> {
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    Ok(fs::create_dir_all(folder)?)
}

/// The sorted names of the libraries that have a JSON file in a folder.
pub fn libraries(folder: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder)? {
        names.extend(entry?.file_name().to_string_lossy().strip_suffix(".json").map(str::to_owned));
    }
    if names.is_empty() {
        return Err(format!("{} has no rustdoc JSON; remove the folder and try again", folder.display()).into());
    }
    names.sort();
    Ok(names)
}

/// Loads a whole file.
pub fn read(file: &Path) -> Result<Value> {
    let doc = serde_json::from_slice(&fs::read(file)?);
    Ok(doc.map_err(|error| format!("{}: {error}; remove its folder and try again", file.display()))?)
}

/// Loads a file without its comments, line numbers and artifact paths, none of which affects the API.
pub fn load(file: &Path) -> Result<Value> {
    let mut doc = read(file)?;
    doc["external_crates"].take();
    for item in doc["index"].as_object_mut().ok_or("rustdoc JSON has no index")?.values_mut() {
        item["docs"].take();
        item["span"].take();
    }
    Ok(doc)
}
