//! Checks that files are where ARCHITECTURE.md and tests/README.md say.

use super::demand;
use super::source::Source;
use super::tree::{self, TextFile};

/// The modules of a component that may use its test equipment.
const MAY_USE_TESTING: [&str; 3] = ["lib", "roles", "testing"];

/// Lines of a component's product that use test equipment, or implement an oracle or a workload.
fn equipment_in_product(files: &[TextFile]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| file.under("actors/") && !file.is_test()) {
        let Some((_, inside)) = file.path.split_once("/src/") else { continue };
        if inside.split(['/', '.']).next().is_some_and(|module| MAY_USE_TESTING.contains(&module)) {
            continue;
        }
        let source = Source::read(&file.text);
        for (index, line) in source.code.iter().enumerate() {
            let signs = ["testing::", "::testing", "Oracle for ", "impl Client for "];
            if !source.test[index] && signs.iter().any(|sign| line.contains(sign)) {
                complaints.push(format!("{}:{}", file.path, index + 1));
            }
        }
    }
    complaints
}

#[test]
fn products_do_not_depend_on_their_test_equipment() {
    demand(
        "move this code to the component's src/testing, or move what it needs from there into the product:",
        &equipment_in_product(&tree::sources()),
    );
}

#[test]
fn equipment_in_a_product_is_seen() {
    let check = |path: &str, text: &str| equipment_in_product(&[TextFile::made_up(path, text)]);
    assert_eq!(check("actors/a/src/store.rs", "use crate::testing::Model;"), ["actors/a/src/store.rs:1"]);
    assert_eq!(check("actors/a/src/store.rs", "impl Oracle for A {}").len(), 1);
    assert!(check("actors/a/src/store.rs", "#[cfg(test)]\nuse crate::testing::Model;").is_empty());
    assert!(check("actors/a/src/testing/a.rs", "impl Oracle for A {}").is_empty());
}

#[test]
fn the_readme_of_tests_names_all_that_is_beside_it() {
    let readme = tree::file("tests/README.md").text;
    let mut unnamed = tree::names(&tree::top().join("tests"));
    unnamed
        .retain(|name| name != "README.md" && !name.starts_with(['.', '_']) && !readme.contains(&format!("`{name}`")));
    demand("move these into one of the folders of tests/README.md:", &unnamed);
}
