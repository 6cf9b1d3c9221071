//! Asks Cargo about the workspace.

use anyhow::{Context, anyhow};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use toml::Table;

const PROBE: &str = "stormproof-probe";
/// The packages that programs take the framework from.
const FRAMEWORK: [&str; 2] = ["stormproof", "stormproof-runner"];

pub struct Metadata {
    pub root: PathBuf,
    pub target: PathBuf,
    /// The manifest that Cargo uses in the current folder.
    pub manifest: PathBuf,
    /// The packages below the root.
    pub packages: Vec<Package>,
    probe: Origin,
}

pub struct Package {
    pub name: String,
    pub folder: PathBuf,
    pub is_framework: bool,
}

/// Where the program gets the crate `probe` from. Instrumented code must use the same one.
enum Origin {
    Folder(PathBuf),
    /// The keys of a dependency on git or a registry.
    Remote(Table),
}

impl Metadata {
    /// `build` are the arguments for `cargo build`; their features may be what brings the crate `probe` in.
    pub fn read(build: &[String]) -> anyhow::Result<Metadata> {
        let located = cargo(&["locate-project"])?;
        let mut data = cargo(&["metadata", "--format-version=1", "--no-deps"])?;
        if !list(&data["packages"]).any(|it| it["name"] == PROBE) {
            let features = build.iter().any(|it| it.starts_with("-F") || it.contains("-features"));
            let all = ["metadata", "--format-version=1", "--filter-platform=host-tuple", "--all-features"];
            data = cargo(if features { &all } else { &all[..3] })?;
        }
        let root = canonical(&data["workspace_root"]);
        let packages: Vec<&Value> = list(&data["packages"]).collect();
        let probe = packages.iter().find(|it| it["name"] == PROBE);
        let probe = probe.context("this project does not use the feature `cover` of the crate `stormproof`: add it")?;
        let framework = framework(&packages);
        let is_local = |it: &&&Value| it["source"].is_null() && it["name"] != PROBE && folder(it).starts_with(&root);
        let package = |it: &&Value| Package {
            name: text(&it["name"]).to_owned(),
            folder: folder(it),
            is_framework: framework.contains(text(&it["name"])),
        };
        Ok(Metadata {
            target: PathBuf::from(text(&data["target_directory"])),
            manifest: canonical(&located["root"]),
            packages: packages.iter().filter(is_local).map(package).collect(),
            probe: origin(probe),
            root,
        })
    }

    /// The folder of the package that a source file belongs to.
    pub fn owner(&self, file: &Path) -> Option<&Path> {
        self.packages.iter().map(|it| it.folder.as_path()).filter(|folder| file.starts_with(folder)).max()
    }

    /// The dependency on the crate `probe`, for a manifest in the copy.
    pub fn probe(&self, copy: &Path) -> Table {
        let mut keys = match &self.probe {
            Origin::Remote(keys) => keys.clone(),
            Origin::Folder(folder) => {
                let path = folder.strip_prefix(&self.root).map_or(folder.clone(), |inside| copy.join(inside));
                Table::from_iter([("path".to_owned(), path.to_string_lossy().as_ref().into())])
            }
        };
        keys.insert("package".to_owned(), PROBE.into());
        keys
    }
}

/// The top folder of the workspace around the current folder.
///
/// # Errors
/// If there is none.
pub fn root() -> Result<PathBuf, String> {
    let manifest = canonical(&cargo(&["locate-project", "--workspace"]).map_err(crate::cover::describe)?["root"]);
    Ok(manifest.parent().map_or_default(Path::to_owned))
}

fn origin(package: &Value) -> Origin {
    let Some(source) = package["source"].as_str() else { return Origin::Folder(folder(package)) };
    Origin::Remote(remote(source, text(&package["version"])))
}

/// Turns a source such as `git+URL?rev=REV#COMMIT` back into the keys that led to it.
fn remote(source: &str, version: &str) -> Table {
    let Some(git) = source.strip_prefix("git+") else {
        return Table::from_iter([("version".to_owned(), format!("={version}").into())]);
    };
    let git = git.split('#').next().unwrap_or(git);
    let (url, query) = git.split_once('?').unwrap_or((git, ""));
    let reference = query.split_once('=').map(|(key, name)| (key.to_owned(), name.replace("%2F", "/").into()));
    Table::from_iter([("git".to_owned(), url.into())].into_iter().chain(reference))
}

/// The names of the framework's packages.
fn framework<'v>(packages: &[&'v Value]) -> BTreeSet<&'v str> {
    let mut found = BTreeSet::new();
    let mut open = FRAMEWORK.to_vec();
    while let Some(name) = open.pop() {
        if found.insert(name) {
            let needs = packages.iter().filter(|it| it["name"] == name).flat_map(|it| list(&it["dependencies"]));
            open.extend(needs.filter(|it| it["kind"].is_null()).map(|it| text(&it["name"])));
        }
    }
    found
}

fn cargo(arguments: &[&str]) -> anyhow::Result<Value> {
    let output = Command::new("cargo").args(arguments).output().context("cannot run cargo")?;
    serde_json::from_slice(&output.stdout).map_err(|_| {
        let why = String::from_utf8_lossy(&output.stderr);
        anyhow!("{}; run this in the project's folder", why.trim().trim_prefix("error: "))
    })
}

fn folder(package: &Value) -> PathBuf {
    canonical(&package["manifest_path"]).parent().map_or_default(Path::to_owned)
}

fn canonical(path: &Value) -> PathBuf {
    Path::new(text(path)).canonicalize().unwrap_or_else(|_| text(path).into())
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_source_becomes_the_dependency_that_led_to_it() {
        for (source, keys) in [
            ("git+https://example.com/a.git?rev=abc#abcdef", "git = 'https://example.com/a.git'\nrev = 'abc'"),
            ("git+https://example.com/a?branch=b%2Fc#abcdef", "git = 'https://example.com/a'\nbranch = 'b/c'"),
            ("git+https://example.com/a#abcdef", "git = 'https://example.com/a'"),
            ("registry+https://example.com/index", "version = '=0.1.0'"),
        ] {
            assert_eq!(super::remote(source, "0.1.0"), keys.parse().unwrap(), "{source}");
        }
    }
}
