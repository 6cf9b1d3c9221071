//! What build scripts embed in our programs.

use crate::Framework;
use std::path::Path;
use std::process::Command;
use std::{env, fs, io};

/// Sets `STORMPROOF_COMMIT` for the crate that is being built. `folder` is its folder in the repository.
///
/// Only profiles that inherit from `release` get the commit. Otherwise each commit would recompile the tests.
pub fn embed_commit(folder: &str) {
    let name = match env::var("PROFILE").as_deref() {
        Ok("release") => commit(folder).unwrap_or_else(|| "unknown commit".to_owned()),
        _ => "development build".to_owned(),
    };
    println!("cargo::rustc-env=STORMPROOF_COMMIT={name}");
}

/// Packs the framework around `package` into `framework.toml` in `out`, for `stormproof new`. If the framework is not
/// found, the file is empty: all other commands work without it.
pub fn embed_framework(package: &Path, out: &Path) -> io::Result<()> {
    let packed = match Framework::find(package) {
        Ok(framework) => {
            for input in &framework.inputs {
                println!("cargo::rerun-if-changed={}", input.display());
            }
            framework.pack()
        }
        Err(error) => {
            println!("cargo::warning=`stormproof new` will need --git or --source: {error}");
            String::new()
        }
    };
    fs::write(out.join("framework.toml"), packed)
}

/// The abbreviated commit of a package or a checkout. A plain copy of the sources has none.
fn commit(folder: &str) -> Option<String> {
    let hash = match fs::read_to_string(".cargo_vcs_info.json") {
        Ok(packaged) => serde_json::from_str::<serde_json::Value>(&packaged).ok()?["git"]["sha1"].as_str()?.to_owned(),
        Err(_) => checked_out(folder)?,
    };
    Some(hash.get(..8)?.to_owned())
}

fn checked_out(folder: &str) -> Option<String> {
    // A copy may lie inside another project's repository.
    if git(&["rev-parse", "--show-prefix"])? != format!("{folder}/") {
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
