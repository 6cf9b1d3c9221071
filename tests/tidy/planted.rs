//! Checks planted defects: the code calls them by name, and the production build has none.

use super::demand;
use super::manifests::{self, Manifest};
use super::source::Source;
use super::tree::{self, TextFile};
use toml::Value;

/// The pages and files that tell operators how to build.
const FOR_OPERATORS: [&str; 3] = ["book/src/systems/", "book/src/upgrading.md", "deploy/"];
/// This page installs the default build for a trial, and links to the production build.
const FOR_A_TRIAL: &str = "book/src/systems/install.md";

/// Lines of components that name a defect by its id, such as `Defect::P01`.
fn numbered(sources: &[TextFile]) -> Vec<String> {
    let is_id = |rest: &str| rest.chars().nth(1).is_some_and(|second| second.is_ascii_digit());
    let is_component = |file: &&TextFile| file.under("actors/") || file.under("sim/actor/component/");
    let mut complaints = Vec::new();
    for file in sources.iter().filter(is_component).filter(|file| file.path.contains("/src/")) {
        let source = Source::read(&file.text);
        for (index, (line, is_test)) in source.code.iter().zip(&source.test).enumerate() {
            if !is_test && line.split("Defect::").skip(1).any(is_id) {
                complaints.push(format!("{}:{}", file.path, index + 1));
            }
        }
    }
    complaints
}

/// Features and dependencies that switch `planted` on although the build did not ask for it. The program's default
/// may: a production build leaves that out.
fn leaks(manifests: &[Manifest]) -> Vec<String> {
    let names_planted = |list: Option<&Value>| {
        let mut names = list.and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
        names.any(|name| name.rsplit('/').next() == Some("planted"))
    };
    let mut complaints = Vec::new();
    for manifest in manifests {
        let features = manifest.table.get("features").and_then(Value::as_table).into_iter().flatten();
        let may = |name: &str| name == "planted" || (name == "default" && manifest.folder == "scenarios");
        let features = features.filter(|(name, list)| !may(name) && names_planted(Some(list)));
        let dependencies = manifest.dependencies("dependencies").into_iter();
        let dependencies = dependencies.filter(|(_, declared)| names_planted(declared.get("features")));
        let names = features.map(|(name, _)| name.as_str()).chain(dependencies.map(|(name, _)| name));
        complaints.extend(names.map(|name| format!("{}/Cargo.toml: {name}", manifest.folder)));
    }
    complaints
}

/// Commands for operators that build the program with its planted defects.
fn builds_with_defects(files: &[TextFile]) -> Vec<String> {
    let builds = |line: &str| line.contains("cargo build") || line.contains("--path scenarios");
    let is_clean = |line: &str| line.contains("--no-default-features --features real") && !line.contains("planted");
    let mut complaints = Vec::new();
    for file in
        files.iter().filter(|file| file.path != FOR_A_TRIAL && FOR_OPERATORS.iter().any(|path| file.under(path)))
    {
        let lines = file.text.lines().enumerate().filter(|(_, line)| builds(line) && !is_clean(line));
        complaints.extend(lines.map(|(index, _)| format!("{}:{}", file.path, index + 1)));
    }
    complaints
}

#[test]
fn branches_call_defects_by_name() {
    demand(
        "name the defect in `defects!`, as in `P01 LostOnCommit`, and use the name in:",
        &numbered(&tree::sources()),
    );
}

#[test]
fn a_numbered_defect_is_seen() {
    let text = "has(Defect::PublishesOnce);\n// Defect::P41\nhas(Defect::Lost) || has(Defect::P41);\n";
    assert_eq!(numbered(&[TextFile::made_up("actors/a/src/lib.rs", text)]), ["actors/a/src/lib.rs:3"]);
}

#[test]
fn only_the_feature_planted_compiles_defects_in() {
    let mut shipped = manifests::members();
    shipped.retain(|member| ["actors", "sim", "scenarios"].iter().any(|top| member.folder.starts_with(top)));
    let table = manifests::root()["workspace"].as_table().expect("the root has a [workspace]").clone();
    shipped.push(Manifest { folder: ".".to_owned(), table });
    demand("a production build would contain planted defects; remove `planted` from:", &leaks(&shipped));
}

#[test]
fn a_feature_that_brings_defects_along_is_seen() {
    let text = "[features]\ndefault = [\"planted\"]\nplanted = [\"a/planted\"]\nreal = [\"a/planted\"]\n\
        [dependencies]\nb = { features = [\"planted\"] }\n[dev-dependencies]\nc = { features = [\"planted\"] }\n";
    let found = |folder| leaks(&[Manifest::made_up(folder, text)]);
    assert_eq!(found("scenarios"), ["scenarios/Cargo.toml: real", "scenarios/Cargo.toml: b"]);
    assert_eq!(found("x"), ["x/Cargo.toml: default", "x/Cargo.toml: real", "x/Cargo.toml: b"]);
}

#[test]
fn operators_are_told_to_build_without_defects() {
    demand("write `--no-default-features --features real` in:", &builds_with_defects(&tree::texts()));
}

#[test]
fn a_default_build_for_operators_is_seen() {
    let text = "cargo build --no-default-features --features real,queue\ncargo install --path scenarios\n";
    assert_eq!(builds_with_defects(&[TextFile::made_up("deploy/x", text)]), ["deploy/x:2"]);
}
