//! Compares the Rust API of every library in the workspace with a release. Exits with 1 on a breaking change.
//!
//! On its own, cargo-semver-checks builds the dependencies of each crate separately and skips unpublished crates.
//! This program builds rustdoc JSON once for each side and passes it the files.

#![allow(clippy::disallowed_methods, reason = "a development tool that reads and writes files")]

mod rustdoc;
mod signatures;

use rustdoc::Builder;
use std::fs;
use std::path::Path;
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
        let file = format!("{name}.json");
        let report = breaking_changes(&baseline.join(&file), &current.join(&file))?;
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

fn breaking_changes(baseline: &Path, current: &Path) -> Result<Vec<String>> {
    if !current.exists() {
        return Ok(vec!["the library was removed or renamed".to_owned()]);
    }
    let (old, new) = (rustdoc::load(baseline)?, rustdoc::load(current)?);
    // cargo-semver-checks is the slow part, so skip it for a crate that has not changed since it last passed.
    let passed = baseline.with_extension("passed");
    let mut report = signatures::changes(&old, &new);
    if old == new || rustdoc::load(&passed).is_ok_and(|passed| passed == new) {
        return Ok(report);
    }
    let mut check = Command::new("cargo");
    // "minor" allows additions and deprecations only, whatever the version numbers are.
    check.args(["semver-checks", "--release-type", "minor"]);
    let checked = check.arg("--baseline-rustdoc").arg(baseline).arg("--current-rustdoc").arg(current).output()?;
    if checked.status.success() {
        fs::copy(current, passed)?;
    } else {
        report.push(String::from_utf8_lossy(&[checked.stdout, checked.stderr].concat()).into_owned());
    }
    Ok(report)
}

/// Runs a command that must succeed, and returns its standard output.
fn output(command: &mut Command) -> Result<String> {
    let output = command.output().map_err(|error| format!("cannot start {command:?}: {error}"))?;
    if !output.status.success() {
        return Err(format!("{command:?} failed:\n{}", String::from_utf8_lossy(&output.stderr)).into());
    }
    Ok(String::from_utf8(output.stdout)?)
}
