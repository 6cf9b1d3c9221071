//! Checks that the savings of `make test` lose no test and no assertion.

use super::demand;
use super::manifests::{self, Manifest};
use super::source::Source;
use super::tree::{self, TextFile};
use std::collections::BTreeSet;
use std::process::Command;
use toml::{Table, Value};

/// The test programs and features that `package` lacks, of the crates whose tests it takes over.
fn left_out(package: &Table, members: &[Manifest], sources: &[TextFile]) -> Vec<String> {
    let programs = package["test"].as_array().into_iter().flatten();
    let listed: Vec<&str> = programs.filter_map(|test| test["path"].as_str()?.strip_prefix("../../")).collect();
    let enabled = package["features"]["default"].as_array().expect("a list of features");
    let mut complaints = Vec::new();
    for member in members {
        let roots: Vec<&str> = sources.iter().map(|file| &*file.path).filter(|path| is_root(member, path)).collect();
        if !roots.iter().any(|root| listed.contains(root)) {
            continue;
        }
        complaints.extend(roots.into_iter().filter(|root| !listed.contains(root)).map(str::to_owned));
        let features = member.table.get("features").and_then(Value::as_table).into_iter().flat_map(Table::keys);
        let missing = features.filter(|name| !enabled.contains(&name.as_str().into()));
        complaints.extend(missing.map(|name| format!("the feature `{name}` of {}", member.folder)));
    }
    complaints
}

/// Whether Cargo builds a test program of `member` from this file.
fn is_root(member: &Manifest, path: &str) -> bool {
    let Some(inside) = path.strip_prefix(&format!("{}/", member.folder)) else { return false };
    match inside.split('/').collect::<Vec<_>>()[..] {
        ["src", "lib.rs"] => member.table.get("lib").and_then(|lib| lib.get("test")) != Some(&Value::Boolean(false)),
        ["src", "main.rs"] | ["src", "bin", _] | ["tests", _] | ["tests", _, "main.rs"] => true,
        _ => false,
    }
}

/// Files with a debug assertion, in a crate that is built without them.
fn disabled_assertions(root: &Table, members: &[Manifest], sources: &[TextFile]) -> Vec<String> {
    let setting = |member: &Manifest| {
        let name = member.table["package"]["name"].as_str()?;
        root["profile"]["test"]["package"].get(name)?.get("debug-assertions")?.as_bool()
    };
    let mut complaints = Vec::new();
    for member in members.iter().filter(|member| setting(member) == Some(false)) {
        let folder = format!("{}/src/", member.folder);
        let asserts = |file: &TextFile| Source::read(&file.text).code.iter().any(|line| line.contains("debug_assert"));
        let asserting = sources.iter().filter(|file| file.under(&folder) && asserts(file));
        complaints.extend(asserting.map(|file| file.path.clone()));
    }
    complaints
}

/// Files that may have a doc test, in a crate for which Cargo runs none. The search for them takes a second per crate.
fn disabled_doc_tests(members: &[Manifest], sources: &[TextFile]) -> Vec<String> {
    let setting = |member: &Manifest| member.table.get("lib")?.get("doctest")?.as_bool();
    let mut complaints = Vec::new();
    for member in members.iter().filter(|member| setting(member) == Some(false)) {
        let folder = format!("{}/src/", member.folder);
        let found = sources.iter().filter(|file| file.under(&folder) && may_have_doc_test(&file.text));
        complaints.extend(found.map(|file| file.path.clone()));
    }
    complaints
}

fn may_have_doc_test(text: &str) -> bool {
    let comments = text.lines().map(str::trim).filter_map(|line| line.strip_prefix("///").or(line.strip_prefix("//!")));
    let mut languages = comments.filter_map(|comment| comment.trim().strip_prefix("```")).step_by(2);
    text.contains("doc = include_str!") || languages.any(|language| !["text", "sh", "toml", "json"].contains(&language))
}

#[test]
fn every_doc_test_is_run() {
    demand("remove `doctest = false` from the crate of:", &disabled_doc_tests(&manifests::members(), &tree::sources()));
}

#[test]
fn a_disabled_doc_test_is_seen() {
    let members = [Manifest::made_up("a", "lib.doctest = false"), Manifest::made_up("b", "")];
    let (example, figure) = ("/// ```\n/// f();\n/// ```", "//! ```text\n//! a -> b\n//! ```");
    let sources = [("a/src/x.rs", example), ("a/src/y.rs", figure), ("b/src/x.rs", example)];
    assert_eq!(
        disabled_doc_tests(&members, &sources.map(|(path, text)| TextFile::made_up(path, text))),
        ["a/src/x.rs"]
    );
}

#[test]
fn every_test_program_is_built() {
    for path in ["tests/unoptimised/Cargo.toml", "tests/unoptimised-systems/Cargo.toml"] {
        let package = Manifest::parse(&tree::file(path)).table;
        demand(&format!("add these to {path}:"), &left_out(&package, &manifests::members(), &tree::sources()));
    }
}

/// Each crate that the selected packages need, with its features, if it has any.
fn featured_crates(selection: &str) -> BTreeSet<String> {
    let options = ["tree", "--locked", "--prefix=none", "--format={p} with {f}", selection];
    let output = Command::new(env!("CARGO")).args(options).current_dir(tree::top()).output().expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).expect("cargo prints text");
    let crates = text.lines().map(|line| line.trim_end_matches(" (*)"));
    crates.filter(|it| !it.is_empty() && !it.ends_with(" with ")).map(str::to_owned).collect()
}

#[test]
fn both_parts_of_the_tests_share_one_build() {
    let mut missing = &featured_crates("--workspace") - &featured_crates("--package=stormproof-features");
    // Nothing depends on these.
    missing.retain(|it| !it.starts_with("stormproof-unoptimised"));
    demand("ask for these crates and features in tests/features/Cargo.toml:", &Vec::from_iter(missing));
}

#[test]
fn a_test_program_or_feature_that_is_left_out_is_seen() {
    let package = "test = [{ path = '../../a/tests/x.rs' }]\nfeatures.default = ['on']".parse().expect("TOML");
    let members = [Manifest::made_up("a", "features = { on = [], off = [] }"), Manifest::made_up("b", "")];
    let paths = ["a/src/lib.rs", "a/tests/x.rs", "a/tests/y/main.rs", "a/tests/y/z.rs", "b/src/lib.rs"];
    let found = left_out(&package, &members, &paths.map(|path| TextFile::made_up(path, "")));
    assert_eq!(found, ["a/src/lib.rs", "a/tests/y/main.rs", "the feature `off` of a"]);
}

#[test]
fn every_assertion_is_checked() {
    demand("use `assert!` in:", &disabled_assertions(&manifests::root(), &manifests::members(), &tree::sources()));
}

#[test]
fn a_disabled_assertion_is_seen() {
    let root = "profile.test.package.a.debug-assertions = false".parse().expect("TOML");
    let members = ["a", "b"].map(|name| Manifest::made_up(name, &format!("package.name = '{name}'")));
    let sources = ["a/src/lib.rs", "b/src/lib.rs"].map(|path| TextFile::made_up(path, "debug_assert!(x);"));
    assert_eq!(disabled_assertions(&root, &members, &sources), ["a/src/lib.rs"]);
}
