//! Compares the Rust API of every library in the workspace with a release. Exits with 1 on a breaking change.
//!
//! - `check` is the quick form for CI. It documents the libraries from the files that clippy left, and compares them
//!   with the listings in `released/`, which are for x86-64 Linux with all features.
//! - `thorough` builds the release from git history, makes the same comparison, and also runs cargo-semver-checks.
//! - `record` writes a listing from git history. Run it for a new release, and after a change of the toolchain or of
//!   how this program describes items.
//!
//! No form compares the rules of macros, or the auto traits of `impl Trait` results and futures.

#![allow(clippy::disallowed_methods, reason = "a development tool that reads and writes files")]

mod artifacts;
mod checkout;
mod impls;
mod inline;
mod interface;
mod paths;
mod render;
mod rustdoc;
mod semver;
mod side;
mod signatures;
#[cfg(test)]
mod tests;

use checkout::Builder;
use serde_json::Value;
use side::Side;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf, absolute};
use std::process::{Command, ExitCode};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const USAGE: &str = "usage: stormproof-compat check LISTING.gz|FOLDER CACHE_FOLDER CARGO_MESSAGES.json
       stormproof-compat thorough RELEASE CACHE_FOLDER [CARGO_FEATURE_FLAG]...
       stormproof-compat record RELEASE CACHE_FOLDER LISTING.gz";

fn main() -> ExitCode {
    run().unwrap_or_else(|error| {
        eprintln!("error: {error}");
        ExitCode::from(2)
    })
}

fn run() -> Result<ExitCode> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let [form, release, cache, rest @ ..] = &args[..] else { return Err(USAGE.into()) };
    let cache = absolute(cache)?;
    let breaks = match (form.as_str(), rest) {
        ("check", [messages]) => {
            let messages = fs::read_to_string(messages).map_err(|error| format!("cannot read {messages}: {error}"))?;
            check(Path::new("."), Path::new(release), &cache, &messages)?
        }
        ("thorough", features) => thorough(release, &Builder { cache, features })?,
        ("record", [listing]) => {
            let baseline = Builder { cache, features: &["--all-features".to_owned()] }.baseline(release)?;
            record(&baseline, Path::new(listing))?;
            return Ok(ExitCode::SUCCESS);
        }
        _ => return Err(USAGE.into()),
    };
    if breaks.is_empty() {
        println!("the Rust API is compatible with {release}");
        return Ok(ExitCode::SUCCESS);
    }
    println!("{}\nincompatible with {release}; keep the released items and add new ones", breaks.join("\n"));
    Ok(ExitCode::FAILURE)
}

fn record(baseline: &Path, listing: &Path) -> Result<()> {
    interface::write(&Side::new(baseline, &rustdoc::libraries(baseline)?).interface()?, listing)
}

fn check(workspace: &Path, listings: &Path, cache: &Path, messages: &str) -> Result<Vec<String>> {
    let folder = cache.join("checked");
    rustdoc::document(workspace, messages, &folder)?;
    let mut breaks = BTreeSet::new();
    for listing in listings_in(listings)? {
        let old = interface::read(&listing)?;
        let libraries: Vec<String> = old.keys().filter(|path| !path.contains("::")).cloned().collect();
        eprintln!("comparing {} items of {} libraries in {}", old.len(), libraries.len(), listing.display());
        breaks.extend(interface::breaks(&old, &Side::new(&folder, &libraries).interface()?));
    }
    Ok(breaks.into_iter().collect())
}

/// The file itself, or all files of a folder.
fn listings_in(path: &Path) -> Result<BTreeSet<PathBuf>> {
    if !path.is_dir() {
        return Ok([path.to_owned()].into());
    }
    let files = fs::read_dir(path)?.map(|entry| Ok(entry?.path())).collect::<Result<BTreeSet<_>>>()?;
    if files.is_empty() {
        return Err(format!("{} has no listing", path.display()).into());
    }
    Ok(files)
}

fn thorough(release: &str, builder: &Builder) -> Result<Vec<String>> {
    semver::demand_installed()?;
    let baseline = builder.baseline(release)?;
    let current = builder.build(Path::new("."))?;
    let libraries = rustdoc::libraries(&baseline)?;
    let (old, new) = (Side::new(&baseline, &libraries), Side::new(&current, &libraries));
    let mut breaks = interface::breaks(&old.interface()?, &new.interface()?);
    for name in &libraries {
        eprintln!("running cargo-semver-checks on {name}");
        if let Some((old, new)) = old.write_complete(name)?.zip(new.write_complete(name)?) {
            breaks.extend(semver::failures(&old, &new)?);
        }
    }
    Ok(breaks)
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
