//! Prepares what the program embeds: its commit, the table of planted defects and, with the feature `examples`, the
//! files that it needs outside a checkout.

// Build scripts run on the build machine.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::{env, fs};

type Files = BTreeMap<String, String>;

fn main() -> Result<(), Box<dyn Error>> {
    let out = PathBuf::from(env::var("OUT_DIR")?);
    sources::embed_commit("scenarios");
    let profile = env::var("PROFILE")?;
    // For the test of `--version`.
    println!("cargo::rustc-env=PROGRAM_PROFILE={profile}");
    if profile == "release" && env::var("TARGET")?.ends_with("-linux-gnu") {
        // Uncompressed, the line tables would be half of the program.
        println!("cargo::rustc-link-arg-bins=-Wl,--compress-debug-sections=zlib");
    }
    let negative = read("negative", "scenarios/negative")?;
    fs::write(out.join("provoked.rs"), provoked(&negative)?)?;
    if env::var_os("CARGO_FEATURE_EXAMPLES").is_some() {
        fs::write(out.join("examples.rs"), examples(negative)?)?;
        sources::embed_framework(env::var("CARGO_MANIFEST_DIR")?.as_ref(), &out)?;
    }
    Ok(())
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
    files.extend(read("src/programs", "programs")?);
    Ok(format!("&{:?}", Vec::from_iter(files)))
}

fn read(folder: &str, path: &str) -> std::io::Result<Files> {
    println!("cargo::rerun-if-changed={folder}");
    let mut files = Files::new();
    sources::read_tree(Path::new(folder), path.to_owned(), &mut files)?;
    Ok(files)
}
