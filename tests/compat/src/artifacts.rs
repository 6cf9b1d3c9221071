//! Reads from cargo's JSON messages how each library of a workspace was checked, so that rustdoc can use the same files.
//!
//! `cargo doc` would check the workspace again after clippy. It would also check many dependencies again, because it
//! leaves out the features that dev-dependencies add.

use crate::{Result, list, output, text};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

/// The libraries in `tests/`, which no user depends on.
const INTERNAL: [&str; 2] = ["stormproof-tests", "stormproof-skip"];

/// A library of the workspace.
pub struct Library {
    pub name: String,
    /// The table `[features]` of its manifest.
    pub features: Value,
    /// Has the source, dependencies and environment, but no flags for the output.
    pub rustdoc: Command,
}

/// The libraries of `workspace`. `messages` is the output of `cargo check` or `cargo clippy` for all of them.
pub fn libraries(workspace: &Path, messages: &str) -> Result<Vec<Library>> {
    let artifacts = Artifacts::parse(messages)?;
    let mut cargo = Command::new("cargo");
    cargo.args(["metadata", "--format-version=1", "--locked", "--all-features", "--filter-platform=host-tuple"]);
    let metadata: Value = serde_json::from_str(&output(cargo.current_dir(workspace))?)?;
    let mut libraries = Vec::new();
    for package in list(&metadata["packages"]) {
        let Some(target) = list(&package["targets"]).iter().find(|target| is_library(target)) else { continue };
        if !list(&metadata["workspace_members"]).contains(&package["id"]) || INTERNAL.contains(&text(&package["name"]))
        {
            continue;
        }
        let node = list(&metadata["resolve"]["nodes"]).iter().find(|node| node["id"] == package["id"]);
        let mut rustdoc = artifacts.rustdoc(package)?;
        artifacts.add_dependencies(&mut rustdoc, node.ok_or("cargo did not resolve a member of the workspace")?);
        rustdoc.current_dir(workspace);
        libraries.push(Library {
            name: text(&target["name"]).to_owned(),
            features: package["features"].clone(),
            rustdoc,
        });
    }
    Ok(libraries)
}

fn is_library(target: &Value) -> bool {
    list(&target["kind"]).iter().any(|kind| matches!(text(kind), "lib" | "rlib" | "proc-macro"))
}

/// Cargo's messages by package id.
#[derive(Default)]
struct Artifacts {
    libraries: BTreeMap<String, Value>,
    build_scripts: BTreeMap<String, Value>,
}

impl Artifacts {
    fn parse(messages: &str) -> Result<Artifacts> {
        let mut artifacts = Artifacts::default();
        for line in messages.lines().filter(|line| line.starts_with('{')) {
            let message: Value = serde_json::from_str(line)?;
            let package = text(&message["package_id"]).to_owned();
            match text(&message["reason"]) {
                "compiler-artifact" if is_importable(&message) => artifacts.libraries.insert(package, message),
                "build-script-executed" => artifacts.build_scripts.insert(package, message),
                "build-finished" if message["success"] == true => return Ok(artifacts),
                _ => None,
            };
        }
        Err("cargo's messages show no successful build; run it with `--message-format=json-render-diagnostics`".into())
    }

    fn rustdoc(&self, package: &Value) -> Result<Command> {
        let Some(artifact) = self.libraries.get(text(&package["id"])) else {
            return Err(format!("cargo's messages lack {}; run it here with `--workspace`", package["name"]).into());
        };
        let target = &artifact["target"];
        let mut rustdoc = Command::new("rustdoc");
        rustdoc.args([text(&target["src_path"]), "--crate-name", text(&target["name"])]);
        rustdoc.args(["--crate-type", text(&target["kind"][0]), "--edition", text(&target["edition"])]);
        for feature in list(&artifact["features"]) {
            rustdoc.arg(format!("--cfg=feature={feature}"));
        }
        let folder = Path::new(text(&package["manifest_path"])).parent().ok_or("a manifest has no folder")?;
        rustdoc.env("CARGO_MANIFEST_DIR", folder).env("CARGO_CRATE_NAME", text(&target["name"]));
        for key in ["name", "version", "description", "repository"] {
            rustdoc.env(format!("CARGO_PKG_{}", key.to_uppercase()), text(&package[key]));
        }
        if let Some(script) = self.build_scripts.get(text(&package["id"])) {
            rustdoc.env("OUT_DIR", text(&script["out_dir"]));
            for variable in list(&script["env"]) {
                rustdoc.env(text(&variable[0]), text(&variable[1]));
            }
            for cfg in list(&script["cfgs"]) {
                rustdoc.args(["--cfg", text(cfg)]);
            }
        }
        Ok(rustdoc)
    }

    /// `node` is the library's entry in the dependency graph of `cargo metadata`.
    fn add_dependencies(&self, rustdoc: &mut Command, node: &Value) {
        for dependency in list(&node["deps"]) {
            let is_normal = list(&dependency["dep_kinds"]).iter().any(|kind| kind["kind"].is_null());
            // An optional dependency that is switched off has no artifact.
            if is_normal && let Some(artifact) = self.libraries.get(text(&dependency["pkg"])) {
                rustdoc.arg(format!("--extern={}={}", text(&dependency["name"]), file(artifact).display()));
            }
        }
        let folders: BTreeSet<&Path> = self.libraries.values().filter_map(|artifact| file(artifact).parent()).collect();
        for folder in folders {
            rustdoc.arg(format!("-Ldependency={}", folder.display()));
        }
    }
}

/// Whether checked crates import this artifact. A library may also be checked as a test, and compiled for build scripts.
fn is_importable(artifact: &Value) -> bool {
    let is_checked = file(artifact).extension().is_some_and(|extension| extension == "rmeta");
    let is_usable = if artifact["target"]["kind"][0] == "proc-macro" { !is_checked } else { is_checked };
    is_library(&artifact["target"]) && artifact["profile"]["test"] == false && is_usable
}

fn file(artifact: &Value) -> &Path {
    Path::new(text(&artifact["filenames"][0]))
}
