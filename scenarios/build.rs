//! Prepares what the program embeds: its commit, the table of planted defects and, with the feature `examples`, the
//! files that it needs outside a checkout.

// Build scripts run on the build machine.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

use sources::Framework;
use std::collections::BTreeMap;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

type Files = BTreeMap<String, String>;

fn main() -> Result<(), Box<dyn Error>> {
    let out = PathBuf::from(env::var("OUT_DIR")?);
    println!("cargo::rustc-env=STORMPROOF_COMMIT={}", commit().as_deref().unwrap_or("unknown commit"));
    if env::var("PROFILE")? == "release" && env::var("TARGET")?.ends_with("-linux-gnu") {
        // Uncompressed, the line tables would be half of the program.
        println!("cargo::rustc-link-arg-bins=-Wl,--compress-debug-sections=zlib");
    }
    let negative = read("negative", "scenarios/negative")?;
    fs::write(out.join("provoked.rs"), provoked(&negative)?)?;
    if env::var_os("CARGO_FEATURE_EXAMPLES").is_some() {
        fs::write(out.join("examples.rs"), examples(negative)?)?;
        fs::write(out.join("framework.toml"), framework(Path::new(&env::var("CARGO_MANIFEST_DIR")?)))?;
    }
    Ok(())
}

/// The abbreviated commit of a package or a checkout. A plain copy of the sources has none.
fn commit() -> Option<String> {
    let hash = match fs::read_to_string(".cargo_vcs_info.json") {
        Ok(packaged) => packaged.split_once("\"sha1\"")?.1.split('"').nth(1)?.to_owned(),
        Err(_) => checked_out()?,
    };
    Some(hash.get(..8)?.to_owned())
}

fn checked_out() -> Option<String> {
    // A copy may lie inside another project's repository.
    if git(&["rev-parse", "--show-prefix"])? != "scenarios/" {
        return None;
    }
    let branch = git(&["rev-parse", "--symbolic-full-name", "HEAD"])?;
    // The log also shows a commit to a branch that is packed, and so has no file yet.
    for name in ["HEAD", "logs/HEAD", "reftable", &branch] {
        let path = git(&["rev-parse", "--git-path", name])?;
        // Cargo treats a missing file as changed in every build.
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Reads from each negative scenario which defect it provokes and which oracle must catch it, so neither is stated twice.
fn provoked(negative: &Files) -> Result<String, String> {
    let mut rows = Vec::new();
    for (path, text) in negative.iter().filter(|(path, _)| path.ends_with(".toml")) {
        let scenario: toml::Table = text.parse().map_err(|error| format!("{path}: {error}"))?;
        let expected = |key| scenario.get("expect")?.get(key)?.as_str();
        if let (Some(defect), Some(oracle)) = (expected("defect"), expected("caught_by")) {
            rows.push((defect.to_owned(), oracle.to_owned(), path));
        }
    }
    Ok(format!("const PROVOKED: [(&str, &str, &str); {}] = {rows:?};\n", rows.len()))
}

/// An expression with the path and text of each file that `stormproof examples` writes.
fn examples(mut files: Files) -> std::io::Result<String> {
    for folder in ["fast", "regress", "slow"] {
        files.extend(read(folder, &format!("scenarios/{folder}"))?);
    }
    // A symbolic link, which `cargo package` replaces with the files. The container is built from a checkout.
    files.extend(read("src/deploy", "deploy")?.into_iter().filter(|(path, _)| !path.contains("Containerfile")));
    Ok(format!("&{:?}", Vec::from_iter(files)))
}

/// The packed framework for `stormproof new`, or nothing: all other commands work without it.
fn framework(package: &Path) -> String {
    match Framework::find(package) {
        Ok(framework) => {
            framework.inputs.iter().for_each(|input| println!("cargo::rerun-if-changed={}", input.display()));
            framework.pack()
        }
        Err(error) => {
            println!("cargo::warning=`stormproof new` will need --git or --source: {error}");
            String::new()
        }
    }
}

fn read(folder: &str, path: &str) -> std::io::Result<Files> {
    println!("cargo::rerun-if-changed={folder}");
    let mut files = Files::new();
    sources::read_tree(Path::new(folder), path.to_owned(), &mut files)?;
    Ok(files)
}
