//! The messages shown for a wrong scenario file. Each case in `diagnostics.txt` consists of the file, `----`, and the
//! full text of the errors. STORMPROOF_REWRITE=1 rewrites the expected texts; read every line of the diff before you
//! commit it.

use crate::fixture::registry;
use runner::Scenario;
use scenario::file::{FileErrors, LoadError};
use std::assert_matches;
use std::error::Error;

const CASES: &str = include_str!("diagnostics.txt");
const SEPARATOR: &str = "\n====\n";

#[test]
fn every_error_names_the_place_and_the_remedy() {
    let actual: Vec<String> = CASES.trim_end().split(SEPARATOR).map(run).collect();
    let actual = actual.join(SEPARATOR) + "\n";
    if std::env::var_os("STORMPROOF_REWRITE").is_some() {
        rewrite(&actual);
    }
    for (expected, actual) in CASES.split(SEPARATOR).zip(actual.split(SEPARATOR)) {
        assert!(expected == actual, "expected:\n{expected}\nactual:\n{actual}");
    }
    assert!(CASES.split(SEPARATOR).count() >= 20, "the cases are there");
}

#[test]
fn errors_of_loading_are_typed_and_print_as_the_command_line_does() {
    let missing = Scenario::load("no/such.toml", &registry()).err().unwrap();
    assert_matches!(missing, LoadError::Unreadable(_));
    assert!(Box::<dyn Error>::from(missing).to_string().starts_with("cannot read scenario `no/such.toml`"));

    let errors: FileErrors = Scenario::parse("a.toml", "title = 1\n", &registry()).err().unwrap();
    let shown = errors.render(false);
    assert!(shown.contains("a.toml:1:"), "{shown}");
    assert_eq!(Box::<dyn Error>::from(LoadError::from(errors)).to_string(), shown.trim_end());
}

/// Runs one case and returns it in the format of the file.
fn run(case: &str) -> String {
    let source = case.split("\n----").next().unwrap_or_default();
    let source = format!("{source}\n");
    let rendered = match Scenario::parse("scenarios/a.toml", &source, &registry()) {
        Ok(_) => "nothing is wrong".to_owned(),
        Err(errors) => errors.render(false).trim_end().to_owned(),
    };
    format!("{source}----\n{rendered}")
}

#[allow(clippy::disallowed_methods)] // the test rewrites its own expectations
fn rewrite(actual: &str) {
    std::fs::write(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/all/diagnostics.txt"), actual).unwrap();
}
