//! Runs cargo-semver-checks on the JSON that both sides already have.
//!
//! On its own, it builds the dependencies of each crate separately and skips unpublished crates.

use crate::{Result, output, rustdoc};
use std::fs;
use std::path::Path;
use std::process::Command;

/// Fails with the command that installs it.
pub fn demand_installed() -> Result<()> {
    output(Command::new("cargo").args(["semver-checks", "--version"]))
        .map_err(|_| "cargo-semver-checks is missing; run `cargo install --locked cargo-semver-checks`")?;
    Ok(())
}

/// What cargo-semver-checks printed, if it failed.
pub fn failures(baseline: &Path, current: &Path) -> Result<Option<String>> {
    let new = rustdoc::load(current)?;
    // It is slow, so skip it for a crate that has not changed since it last passed.
    let passed = baseline.with_extension("passed");
    if rustdoc::load(&passed).is_ok_and(|passed| passed == new) || rustdoc::load(baseline)? == new {
        return Ok(None);
    }
    let mut check = Command::new("cargo");
    // "minor" allows additions and deprecations only, whatever the version numbers are.
    check.args(["semver-checks", "--release-type", "minor"]);
    let checked = check.arg("--baseline-rustdoc").arg(baseline).arg("--current-rustdoc").arg(current).output()?;
    if checked.status.success() {
        fs::copy(current, passed)?;
        return Ok(None);
    }
    Ok(Some(String::from_utf8_lossy(&[checked.stdout, checked.stderr].concat()).into_owned()))
}
