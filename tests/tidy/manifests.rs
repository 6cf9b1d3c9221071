//! Checks the Cargo manifests: each version is stated once, all crates share the lints, and all benchmarks one profile.

use super::demand;
use super::tree::{self, TextFile};
use toml::{Table, Value};

/// Separate workspaces, which users of the project never build.
const APART: [&str; 6] =
    ["tests/bench/peers/", "tests/hosted/", "tests/guests/", "tests/fuzz/", "tests/madsim/", "tests/outside/"];
/// The kinds of dependencies in a manifest.
pub const KINDS: [&str; 3] = ["dependencies", "dev-dependencies", "build-dependencies"];

/// A parsed `Cargo.toml`.
pub struct Manifest {
    /// The manifest's folder, without a trailing slash; empty for the root.
    pub folder: String,
    pub table: Table,
}

impl Manifest {
    /// Parses a manifest. Panics if it is not valid TOML.
    pub fn parse(file: &TextFile) -> Manifest {
        let table = file.text.parse().unwrap_or_else(|error| panic!("{} is not TOML: {error}", file.path));
        let folder = file.path.strip_suffix("Cargo.toml").expect("a manifest's name").trim_end_matches('/').to_owned();
        Manifest { folder, table }
    }

    /// A made-up manifest for testing a rule.
    pub fn made_up(folder: &str, text: &str) -> Manifest {
        Manifest::parse(&TextFile::made_up(&format!("{folder}/Cargo.toml"), text))
    }

    /// The name and declaration of each dependency of one kind, including those under `target`.
    pub fn dependencies(&self, kind: &str) -> Vec<(&str, &Value)> {
        let targets = self.table.get("target").and_then(Value::as_table).into_iter().flat_map(Table::values);
        let tables = std::iter::once(&self.table).chain(targets.filter_map(Value::as_table));
        let declared = tables.filter_map(|table| table.get(kind).and_then(Value::as_table));
        declared.flat_map(|table| table.iter().map(|(name, value)| (name.as_str(), value))).collect()
    }
}

/// The manifests of the main workspace's crates, without the root's.
pub fn members() -> Vec<Manifest> {
    let files = tree::texts().into_iter().filter(|file| file.path.ends_with("/Cargo.toml"));
    files.filter(|file| !APART.iter().any(|folder| file.under(folder))).map(|file| Manifest::parse(&file)).collect()
}

/// The root manifest.
pub fn root() -> Table {
    Manifest::parse(&tree::file("Cargo.toml")).table
}

fn versions_outside_the_root(members: &[Manifest]) -> Vec<String> {
    let mut complaints = Vec::new();
    for member in members {
        for kind in KINDS {
            for (name, declared) in member.dependencies(kind) {
                let inherited = declared.get("workspace").and_then(Value::as_bool) == Some(true);
                if !inherited {
                    complaints.push(format!("{}/Cargo.toml: {kind}: {name}", member.folder));
                }
            }
        }
    }
    complaints
}

fn not_inherited(members: &[Manifest]) -> Vec<String> {
    let mut complaints = Vec::new();
    let inherits =
        |value: Option<&Value>| value.and_then(|value| value.get("workspace")) == Some(&Value::Boolean(true));
    for member in members {
        if !inherits(member.table.get("lints")) {
            complaints.push(format!("{}/Cargo.toml: [lints]", member.folder));
        }
        for key in ["version", "edition", "rust-version", "license"] {
            if !inherits(member.table.get("package").and_then(|package| package.get(key))) {
                complaints.push(format!("{}/Cargo.toml: {key}", member.folder));
            }
        }
    }
    complaints
}

fn strays(root: &Table, members: &[Manifest]) -> Vec<String> {
    let listed = root.get("workspace").and_then(|workspace| workspace.get("members")).and_then(Value::as_array);
    let listed: Vec<&str> = listed.into_iter().flatten().filter_map(Value::as_str).collect();
    let stray = members.iter().filter(|member| !listed.contains(&member.folder.as_str()));
    stray.map(|member| member.folder.clone()).collect()
}

/// Files with tests that never run, because their library or program says `test = false` to save a compilation.
fn tests_left_out(members: &[Manifest], sources: &[TextFile]) -> Vec<String> {
    let mut complaints = Vec::new();
    for member in members {
        let programs = member.table.get("bin").and_then(Value::as_array).into_iter().flatten();
        for target in programs.chain(member.table.get("lib")) {
            let path = format!("{}/{}", member.folder, target.get("path").and_then(Value::as_str).unwrap_or("src/"));
            if target.get("test") == Some(&Value::Boolean(false)) {
                let tested = sources.iter().filter(|file| file.under(&path) && file.text.contains("#[test]"));
                complaints.extend(tested.map(|file| file.path.clone()));
            }
        }
    }
    complaints
}

/// The profile settings that affect measurements.
fn measured_with(manifest: &Table, profile: &str) -> Vec<Option<Value>> {
    let profiles = manifest.get("profile");
    let setting = |profile: &str, key: &str| profiles?.get(profile)?.get(key).cloned();
    let inherited = |key: &str| setting(profile, key).or_else(|| setting("release", key));
    ["opt-level", "lto", "codegen-units"].map(inherited).to_vec()
}

#[test]
fn every_version_stands_once() {
    demand(
        "put the version into [workspace.dependencies] of the root and write `name.workspace = true` in:",
        &versions_outside_the_root(&members()),
    );
}

#[test]
fn a_version_outside_the_root_is_seen() {
    let text = "[dependencies]\na = \"1\"\nb.workspace = true\n[dev-dependencies]\nc = { path = \"../c\" }\n\
        [target.'cfg(unix)'.dependencies]\nd = { version = \"1\" }\ne = { workspace = true, features = [] }\n";
    let found = versions_outside_the_root(&[Manifest::made_up("x", text)]);
    assert_eq!(
        found,
        ["x/Cargo.toml: dependencies: a", "x/Cargo.toml: dependencies: d", "x/Cargo.toml: dev-dependencies: c"]
    );
}

#[test]
fn every_crate_inherits_the_lints_and_the_package_keys() {
    demand("write `lints.workspace = true` or `key.workspace = true` in:", &not_inherited(&members()));
}

#[test]
fn a_crate_with_lints_of_its_own_is_seen() {
    let text = "[package]\nname = \"x\"\nversion.workspace = true\nedition = \"2021\"\nrust-version.workspace = true\n\
        license.workspace = true\npublish.workspace = true\n";
    assert_eq!(not_inherited(&[Manifest::made_up("x", text)]), ["x/Cargo.toml: [lints]", "x/Cargo.toml: edition"]);
}

#[test]
fn every_crate_is_a_member() {
    demand("add these folders to the members of the root Cargo.toml:", &strays(&root(), &members()));
}

#[test]
fn a_crate_that_is_no_member_is_seen() {
    let root: Table = "[workspace]\nmembers = [\"a\"]\n".parse().expect("TOML");
    let members = [Manifest::made_up("a", ""), Manifest::made_up("b", "")];
    assert_eq!(strays(&root, &members), ["b"]);
}

#[test]
fn every_unit_test_is_built() {
    demand("remove `test = false` from the manifest of:", &tests_left_out(&members(), &tree::sources()));
}

#[test]
fn a_unit_test_that_is_not_built_is_seen() {
    let members = [
        Manifest::made_up("a", "[lib]\ntest = false\n"),
        Manifest::made_up("b", "[lib]\n[[bin]]\npath = \"src/main.rs\"\ntest = false\n"),
    ];
    let paths = ["a/src/x.rs", "a/tests/x.rs", "b/src/lib.rs", "b/src/main.rs"];
    let sources = paths.map(|path| TextFile::made_up(path, "#[test]"));
    assert_eq!(tests_left_out(&members, &sources), ["a/src/x.rs", "b/src/main.rs"]);
}

/// Otherwise the published ratios would compare compiler settings.
#[test]
fn peers_are_measured_with_the_projects_own_profile() {
    let peers = Manifest::parse(&tree::file("tests/bench/peers/Cargo.toml")).table;
    let ours = measured_with(&root(), "bench");
    assert!(ours.iter().all(Option::is_some), "[profile.bench] says how the kernel is measured: {ours:?}");
    assert_eq!(
        measured_with(&peers, "release"),
        ours,
        "tests/bench/peers/Cargo.toml [profile.release] differs from ours"
    );
}

/// Otherwise `make madsim` no longer builds, and nobody notices until it is run.
#[test]
fn the_network_code_in_madsim_has_its_dependencies() {
    let names = |path: &str| {
        let manifest = Manifest::parse(&tree::file(path));
        manifest.dependencies("dependencies").iter().map(|(name, _)| (*name).to_owned()).collect::<Vec<String>>()
    };
    assert_eq!(names("tests/madsim/net/Cargo.toml"), names("sim/real/net/Cargo.toml"));
}
