//! Checks and documents a release or the working tree, apart from the developer's own builds.

use crate::rustdoc::{self, recreate};
use crate::{Result, output};
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Nothing that is built here runs, so nothing is optimised. The profile `dev` has many settings for single packages.
/// They differ between commits, which then could not share those packages.
const PROFILE: [&str; 5] =
    ["inherits='release'", "opt-level=0", "debug=false", "debug-assertions=true", "codegen-units=16"];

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
        (&commit, output(Command::new("rustdoc").arg("--version"))?, self.features, PROFILE).hash(&mut key);
        let baseline = self.cache.join(format!("baseline-{:016x}", key.finish()));
        if baseline.exists() {
            return Ok(baseline);
        }
        // `build` tells checkouts apart by their paths.
        let source = self.cache.join(format!("release-{}", commit.trim()));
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
        fs::create_dir_all(&self.cache)?;
        let name = workspace.display().to_string();
        eprintln!("building rustdoc JSON in {name}");
        // Cargo compares only relative paths and modification times, so it would mistake one checkout for the other.
        let last_built = self.cache.join("last-built");
        if fs::read_to_string(&last_built).is_ok_and(|last| last != name) {
            output(&mut self.cargo("clean", &workspace))?;
        }
        fs::write(last_built, name)?;
        let mut check = self.cargo("check", &workspace);
        // Examples bring in the dev-dependencies, so other crates get the same features as with `--all-targets`.
        check.args(["--lib", "--examples", "--message-format=json-render-diagnostics"]).args(self.features);
        let folder = self.cache.join("current");
        rustdoc::document(&workspace, &output(&mut check)?, &folder)?;
        Ok(folder)
    }

    fn cargo(&self, command: &str, workspace: &Path) -> Command {
        let mut cargo = Command::new("cargo");
        cargo.current_dir(workspace).env("CARGO_TARGET_DIR", self.cache.join("build"));
        cargo.args([command, "--workspace", "--locked", "--profile=compat"]);
        for setting in PROFILE {
            cargo.arg(format!("--config=profile.compat.{setting}"));
        }
        cargo
    }
}
