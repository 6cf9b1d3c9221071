//! Compares the Rust API of every library in the workspace with a release. Exits with 1 on a breaking change.
//!
//! On its own, cargo-semver-checks builds the dependencies of each crate separately and skips unpublished crates.
//! This program builds rustdoc JSON once for each side and passes it the files, after [`inline`] has completed them.

#![allow(clippy::disallowed_methods, reason = "a development tool that reads and writes files")]

mod inline;
mod rustdoc;
mod signatures;
#[cfg(test)]
mod tests;

use inline::Workspace;
use rustdoc::Builder;
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// The library in `tests/`, which no user depends on.
const INTERNAL: &str = "support";

fn main() -> ExitCode {
    match compare_workspace() {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}

fn compare_workspace() -> Result<bool> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let [release, cache, features @ ..] = &args[..] else {
        return Err("usage: stormproof-compat RELEASE CACHE_FOLDER [CARGO_FEATURE_FLAG]...".into());
    };
    output(Command::new("cargo").args(["semver-checks", "--version"]))
        .map_err(|_| "cargo-semver-checks is missing; run `cargo install --locked cargo-semver-checks`")?;
    let builder = Builder { cache: std::path::absolute(cache)?, features };
    let baseline = builder.baseline(release)?;
    let current = builder.build(Path::new("."))?;

    let mut libraries = rustdoc::libraries(&baseline)?;
    libraries.retain(|name| name != INTERNAL);
    let mut broken = Vec::new();
    for name in &libraries {
        let complete = |folder| Side { folder, released: &libraries }.complete(name);
        let report = match complete(&baseline)?.zip(complete(&current)?) {
            Some((old, new)) => breaking_changes(&old, &new)?,
            None => vec!["the library was removed or renamed".to_owned()],
        };
        if !report.is_empty() {
            println!("== {name}\n{}\n", report.join("\n"));
            broken.push(name.as_str());
        }
    }
    if broken.is_empty() {
        println!("all {} libraries are compatible with {release}", libraries.len());
    } else {
        println!("incompatible with {release}: {}; keep the released items and add new ones", broken.join(", "));
    }
    Ok(broken.is_empty())
}

/// The release or the current code.
struct Side<'a> {
    /// Has the JSON files as rustdoc wrote them.
    folder: &'a Path,
    released: &'a [String],
}

impl Side<'_> {
    /// Writes the JSON of a library with all that it re-exports, and returns the file; `None` if there is no such library.
    fn complete(&self, name: &str) -> Result<Option<PathBuf>> {
        let load = |name: &str| {
            let file = self.folder.join(format!("{name}.json"));
            file.exists().then(|| rustdoc::read(&file)).transpose()
        };
        let Some(doc) = load(name)? else { return Ok(None) };
        let doc = Workspace { load: &load, released: self.released }.complete(doc)?;
        let folder = self.folder.join("complete");
        let file = folder.join(format!("{name}.json"));
        fs::create_dir_all(folder)?;
        fs::write(&file, serde_json::to_vec(&doc)?)?;
        Ok(Some(file))
    }
}

fn breaking_changes(baseline: &Path, current: &Path) -> Result<Vec<String>> {
    let (old, new) = (rustdoc::load(baseline)?, rustdoc::load(current)?);
    // cargo-semver-checks is the slow part, so skip it for a crate that has not changed since it last passed.
    let passed = baseline.with_extension("passed");
    let mut report = signatures::changes(&old, &new);
    if old == new || rustdoc::load(&passed).is_ok_and(|passed| passed == new) {
        return Ok(report);
    }
    match semver_checks(baseline, current)? {
        Some(failures) => report.push(failures),
        None => drop(fs::copy(current, passed)?),
    }
    Ok(report)
}

/// What cargo-semver-checks printed, if it failed.
fn semver_checks(baseline: &Path, current: &Path) -> Result<Option<String>> {
    let mut check = Command::new("cargo");
    // "minor" allows additions and deprecations only, whatever the version numbers are.
    check.args(["semver-checks", "--release-type", "minor"]);
    let checked = check.arg("--baseline-rustdoc").arg(baseline).arg("--current-rustdoc").arg(current).output()?;
    let printed = String::from_utf8_lossy(&[checked.stdout, checked.stderr].concat()).into_owned();
    Ok((!checked.status.success()).then_some(printed))
}

/// Runs a command that must succeed, and returns its standard output.
fn output(command: &mut Command) -> Result<String> {
    let output = command.output().map_err(|error| format!("cannot start {command:?}: {error}"))?;
    if !output.status.success() {
        return Err(format!("{command:?} failed:\n{}", String::from_utf8_lossy(&output.stderr)).into());
    }
    Ok(String::from_utf8(output.stdout)?)
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
