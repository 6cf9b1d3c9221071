//! Checks that each oracle has its own file, and a test with a bad history that it must reject.

use super::demand;
use super::tree::{self, TextFile};

/// The crate of a file that belongs to an oracle or its tests: the general oracles, or a component.
fn crate_of(file: &TextFile) -> Option<&str> {
    let component = || file.path.split_once("/src/testing/").map(|(folder, _)| folder);
    if file.under("sim/simulator/oracles/") { Some("sim/simulator/oracles") } else { component() }
}

/// The oracles implemented in a file.
fn oracles(file: &TextFile) -> Vec<&str> {
    let implemented = |line: &'_ str| line.starts_with("impl DynOracle for ") || line.starts_with("impl Oracle for ");
    let lines = file.text.lines().filter(|line| implemented(line));
    lines.filter_map(|line| line.split_whitespace().nth(3)).collect()
}

/// Whether this is a test in which that oracle, selected by type or name, must reject something.
fn rejects(file: &TextFile, oracle: &str, name: &str) -> bool {
    // An oracle that wraps others is built by a function of its own name.
    let wrapper = format!("check({}::<", oracle.to_lowercase());
    let of_it = [format!("::<{oracle}>"), format!("::{oracle}>()"), format!("kind(\"{name}\")"), wrapper];
    let inline_tests = file.text.split_once("#[cfg(test)]").map_or("", |(_, tests)| tests);
    let tests = if file.is_test() { &file.text } else { inline_tests };
    tests.contains("<- ") && of_it.iter().any(|it| tests.contains(it))
}

fn untried(files: &[TextFile]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| crate_of(file).is_some() && !file.path.contains("/tests/")) {
        let oracles = oracles(file);
        if oracles.len() > 1 {
            complaints.push(format!("{}: {} oracles in one file", file.path, oracles.len()));
        }
        let name = file.text.split_once("NAME: &'static str = \"").and_then(|(_, rest)| rest.split('"').next());
        for oracle in oracles {
            let tests = files.iter().filter(|test| crate_of(test) == crate_of(file));
            if !tests.into_iter().any(|test| rejects(test, oracle, name.unwrap_or_default())) {
                complaints.push(format!("{}: no test shows {oracle} a bad history", file.path));
            }
        }
    }
    complaints
}

#[test]
fn every_oracle_has_its_file_and_its_bad_histories() {
    let files = tree::sources();
    assert!(files.iter().filter(|file| crate_of(file).is_some()).flat_map(oracles).count() >= 20, "they moved again");
    demand("give each oracle a file, and a story with `<- INVARIANT` in its crate's tests:", &untried(&files));
}

#[test]
fn an_untried_oracle_is_seen() {
    let oracle = |path: &str| TextFile::made_up(path, "const NAME: &'static str = \"a\";\nimpl Oracle for A {\n");
    let test = |path: &str, text: &str| TextFile::made_up(path, text);
    let own = "actors/x/src/testing/oracles/a.rs";
    assert_eq!(untried(&[oracle(own)]), ["actors/x/src/testing/oracles/a.rs: no test shows A a bad history"]);
    let good = test("actors/x/src/testing/oracles/tests/a.rs", "check(oracle::<A>(), \"edge a   <- E1\")");
    assert!(untried(&[oracle(own), good.clone()]).is_empty());
    assert_eq!(untried(&[oracle("actors/y/src/testing/oracles/a.rs"), good]).len(), 1, "another crate's test");
    let general = test("sim/simulator/oracles/tests/oracle/a.rs", "check(kind(\"a\"), \"edge a   <- E1\")");
    assert!(untried(&[oracle("sim/simulator/oracles/src/a.rs"), general]).is_empty());
    let two = TextFile::made_up("sim/simulator/oracles/src/b.rs", "impl Oracle for A {\nimpl Oracle for B {\n");
    assert_eq!(untried(&[two])[0], "sim/simulator/oracles/src/b.rs: 2 oracles in one file");
}
