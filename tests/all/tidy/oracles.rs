//! Checks that each judge has its own file, and a test with a bad history that it must reject.

use super::demand;
use super::tree::{self, TextFile};

/// The crate of a file that belongs to a judge or its tests: the general oracles, or a component with `judges`.
fn crate_of(file: &TextFile) -> Option<&str> {
    let component = || file.path.split_once("/src/judges/").map(|(folder, _)| folder);
    if file.under("sim/oracles/") { Some("sim/oracles") } else { component() }
}

/// The judges implemented in a file.
fn judges(file: &TextFile) -> Vec<&str> {
    let implemented = |line: &'_ str| line.starts_with("impl Judge for ") || line.starts_with("impl Oracle for ");
    let lines = file.text.lines().filter(|line| implemented(line));
    lines.filter_map(|line| line.split_whitespace().nth(3)).collect()
}

/// Whether this is a test in which that judge, selected by type or name, must reject something.
fn rejects(file: &TextFile, judge: &str, name: &str) -> bool {
    // An oracle that wraps others is built by a function of its own name.
    let wrapper = format!("check({}::<", judge.to_lowercase());
    let of_it = [format!("judge::<{judge}>"), format!("kind(\"{name}\")"), wrapper];
    file.path.contains("/tests/") && file.text.contains("<- ") && of_it.iter().any(|it| file.text.contains(it))
}

fn untried(files: &[TextFile]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| crate_of(file).is_some() && !file.path.contains("/tests/")) {
        let judges = judges(file);
        if judges.len() > 1 {
            complaints.push(format!("{}: {} judges in one file", file.path, judges.len()));
        }
        let name = file.text.split_once("NAME: &'static str = \"").and_then(|(_, rest)| rest.split('"').next());
        for judge in judges {
            let tests = files.iter().filter(|test| crate_of(test) == crate_of(file));
            if !tests.into_iter().any(|test| rejects(test, judge, name.unwrap_or_default())) {
                complaints.push(format!("{}: no test shows {judge} a bad history", file.path));
            }
        }
    }
    complaints
}

#[test]
fn every_judge_has_its_file_and_its_bad_histories() {
    let files = tree::sources();
    assert!(files.iter().filter(|file| crate_of(file).is_some()).flat_map(judges).count() >= 20, "they moved again");
    demand("give each judge a file, and a story with `<- INVARIANT` in its crate's tests:", &untried(&files));
}

#[test]
fn an_untried_judge_is_seen() {
    let judge = |path: &str| TextFile::made_up(path, "const NAME: &'static str = \"a\";\nimpl Judge for A {\n");
    let test = |path: &str, text: &str| TextFile::made_up(path, text);
    let own = "actors/x/src/judges/a.rs";
    assert_eq!(untried(&[judge(own)]), ["actors/x/src/judges/a.rs: no test shows A a bad history"]);
    let good = test("actors/x/src/judges/tests/a.rs", "check(judge::<A>(), \"edge a   <- E1\")");
    assert!(untried(&[judge(own), good.clone()]).is_empty());
    assert_eq!(untried(&[judge("actors/y/src/judges/a.rs"), good]).len(), 1, "another crate's test");
    let general = test("sim/oracles/tests/judge/a.rs", "check(kind(\"a\"), \"edge a   <- E1\")");
    assert!(untried(&[judge("sim/oracles/src/a.rs"), general]).is_empty());
    let two = TextFile::made_up("sim/oracles/src/b.rs", "impl Judge for A {\nimpl Oracle for B {\n");
    assert_eq!(untried(&[two])[0], "sim/oracles/src/b.rs: 2 judges in one file");
}
