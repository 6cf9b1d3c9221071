//! Checks what `cargo package` needs, without building the packages. `make installed` builds them.

use super::book::resolve;
use super::demand;
use super::manifests::{self, KINDS, Manifest};
use super::tree::{self, TextFile};
use toml::{Table, Value};

/// Whether the crate in this folder is published: all are but tests and the book's examples.
fn is_published(folder: &str) -> bool {
    !matches!(folder.split('/').next(), Some("book" | "tests"))
}

fn unpublishable(root: &Table, members: &[Manifest]) -> Vec<String> {
    let mut complaints = Vec::new();
    for member in members {
        let (folder, key) = (&member.folder, |key| member.table.get("package")?.get(key));
        if !is_published(folder) {
            if key("publish") != Some(&Value::Boolean(false)) {
                complaints.push(format!("{folder}: write `publish = false`"));
            }
            continue;
        }
        if key("description").is_none() {
            complaints.push(format!("{folder}: write a description"));
        }
        for (name, _) in ["dependencies", "build-dependencies"].into_iter().flat_map(|kind| member.dependencies(kind)) {
            let declared = root["workspace"]["dependencies"].get(name).and_then(Value::as_table);
            if declared.is_some_and(|declared| !declared.contains_key("version")) {
                complaints.push(format!("{folder}: give `{name}` a version in the root manifest"));
            }
        }
    }
    complaints
}

/// Cargo packages a crate after all its dependencies that have a version, even those of its tests.
fn in_or_above_a_cycle(root: &Table, members: &[Manifest]) -> Vec<String> {
    let folder_of = |name: &str| {
        let declared = root["workspace"]["dependencies"].get(name)?;
        declared.get("version").and(declared.get("path"))?.as_str()
    };
    let mut left: Vec<&Manifest> = members.iter().collect();
    loop {
        let folders: Vec<String> = left.iter().map(|member| member.folder.clone()).collect();
        let is_left = |name| folders.iter().any(|folder| Some(folder.as_str()) == folder_of(name));
        left.retain(|member| KINDS.iter().flat_map(|kind| member.dependencies(kind)).any(|(name, _)| is_left(name)));
        if left.len() == folders.len() {
            return folders;
        }
    }
}

/// Files that a published crate embeds from outside its folder. `#[doc = ..]` brings in chapters, only for doc tests.
fn embedded_from_outside(members: &[Manifest], sources: &[TextFile]) -> Vec<String> {
    let mut complaints = Vec::new();
    for Manifest { folder, .. } in members.iter().filter(|member| is_published(&member.folder)) {
        for file in sources.iter().filter(|file| file.under(&format!("{folder}/src/"))) {
            let lines = file.text.lines().filter(|line| !line.trim_start().starts_with("#[doc"));
            let rests = lines.filter_map(|line| line.split_once("include_str!(\"").or(line.split_once("_bytes!(\"")));
            let paths = rests.filter_map(|(_, rest)| rest.split('"').next()).map(|path| resolve(&file.path, path));
            let outside = paths.filter(|path| !path.starts_with(&format!("{folder}/")));
            complaints.extend(outside.map(|path| format!("{}: {path}", file.path)));
        }
    }
    complaints
}

#[test]
fn every_published_crate_can_be_packaged() {
    let members = manifests::members();
    demand("complete these manifests:", &unpublishable(&manifests::root(), &members));
    demand(
        "break a cycle among these with a dev-dependency like `local-kit`:",
        &in_or_above_a_cycle(&manifests::root(), &members),
    );
    demand("embed these through a symbolic link in the crate:", &embedded_from_outside(&members, &tree::sources()));
}

#[test]
fn a_crate_that_cannot_be_packaged_is_seen() {
    let root =
        "[workspace.dependencies]\na.path = 'a'\nb = { path = 'b', version = '1' }\nc = '1'".parse().expect("TOML");
    let members =
        [Manifest::made_up("sim/x", "[dependencies]\na = {}\nb = {}\nc = {}"), Manifest::made_up("tests", "")];
    let expected = [
        "sim/x: write a description",
        "sim/x: give `a` a version in the root manifest",
        "tests: write `publish = false`",
    ];
    assert_eq!(unpublishable(&root, &members), expected);
    let text = "include_str!(\"../a\")\ninclude_bytes!(\"../../b\")\n#[doc = include_str!(\"../../c\")]";
    let sources = [TextFile::made_up("sim/x/src/lib.rs", text)];
    assert_eq!(embedded_from_outside(&members, &sources), ["sim/x/src/lib.rs: sim/b"]);
}

#[test]
fn a_cycle_through_a_dev_dependency_is_seen() {
    let root = "[workspace.dependencies]\na = { path = 'a', version = '1' }\nb = { path = 'b', version = '1' }\nlocal.path = 'b'";
    let with = |name| {
        let tested = Manifest::made_up("a", &format!("dev-dependencies.{name} = {{}}"));
        in_or_above_a_cycle(&root.parse().expect("TOML"), &[tested, Manifest::made_up("b", "dependencies.a = {}")])
    };
    assert_eq!(with("b"), ["a", "b"]);
    assert!(with("local").is_empty());
}
