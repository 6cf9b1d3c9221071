//! `bisect`, `prove` and `explain --since`, with real git and Cargo. The program at each commit only prints the result of a sweep, so that
//! it builds in a moment.

#![cfg(feature = "planted")]

use crate::program::{PROGRAM, scratch};
use std::fs;
use std::process::Command;
use tempfile::TempDir;

const SCENARIO: &str = "title = 'one record'\nseed = 1\nnodes = { edge = 1, primary = 1 }\nlimits = { requests = 1 }\n\
                        [[workload]]\nname = 'ingest'\n[expect]\nsignature = 'lost'\n";

struct Project(TempDir);

impl Project {
    fn new(name: &str) -> Project {
        let project = Project(scratch(&format!("{name} with spaces ")));
        fs::create_dir_all(project.0.path().join("src")).unwrap();
        assert_eq!(project.run("git", &["init"]).0, 0);
        project.commit("Cargo.toml", "[package]\nname = 'store'\nedition = '2024'\n[workspace]\n", "begin");
        project.commit("red.toml", SCENARIO, "scenario");
        project
    }

    fn run(&self, program: &str, arguments: &[&str]) -> (i32, String) {
        let mut command = Command::new(program);
        command
            .current_dir(&self.0)
            .env("CARGO_TARGET_DIR", self.0.path().join("target"))
            .env("GIT_CONFIG_GLOBAL", "none");
        let output = command.env_remove("GIT_DIR").env_remove("GIT_INDEX_FILE").args(arguments).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8([output.stderr, output.stdout].concat()).unwrap())
    }

    fn commit(&self, file: &str, text: &str, subject: &str) {
        fs::write(self.0.path().join(file), text).unwrap();
        self.run("git", &["add", file]);
        assert_eq!(self.run("git", &["-c", "user.name=A", "-c", "user.email=a@b", "commit", "-m", subject]).0, 0);
    }

    /// Commits a program whose sweeps find `count` failures with the signature.
    fn program(&self, failure: Option<(&str, u64)>, subject: &str) {
        let failure = failure.map(|(signature, count)| serde_json::json!({ "signature": signature, "count": count }));
        let sweep = serde_json::json!({ "scenarios": [{ "failures": failure.as_slice() }] }).to_string();
        self.commit("src/main.rs", &format!("fn main() {{ println!(\"{{}}\", {sweep:?}) }} // {subject}"), subject);
    }

    #[track_caller]
    fn check(&self, line: &str, code: i32, parts: &[&str]) {
        let (exit, said) = self.run(PROGRAM, &line.split(' ').collect::<Vec<_>>());
        assert!(exit == code && parts.iter().all(|part| said.contains(part)), "exit {exit}\n{said}");
        if let Some((command, _)) = line.split_once(' ').filter(|_| line.contains("--json")) {
            runner::outputs::check(command, said.lines().last().unwrap()).unwrap();
        }
    }
}

#[test]
fn bisect_builds_little_and_blames_only_what_it_has_seen() {
    if skip::lacks("git") {
        return;
    }
    let project = Project::new("bisect");
    project.program(None, "good");
    project.check("bisect red.toml", 2, &["HEAD passes"]);
    project.program(Some(("lost", 1)), "culprit");
    for nth in 0..9 {
        project.commit(["notes.md", "src/unused.rs"][nth % 2], &nth.to_string(), "unrelated");
    }
    fs::write(project.0.path().join("notes.md"), "not committed").unwrap();
    project.check("bisect red.toml --good HEAD~10", 0, &["found with 2 builds", " culprit\n"]);
    project.check("bisect red.toml --json", 0, &["\"subject\":\"culprit\""]);
    project.check("bisect red.toml --good HEAD~2", 6, &["No commit was found at which it passes"]);
    assert_eq!(fs::read_to_string(project.0.path().join("notes.md")).unwrap(), "not committed");

    project.program(None, "fix");
    project.commit("src/main.rs", "fn main() { typo }", "broken");
    project.program(Some(("slow", 1)), "other");
    project.program(Some(("lost", 1)), "again");
    let suspects =
        ["One of 3", "broken: does not build (error[E0425]", "other: fails in another way (slow)", "again: fails"];
    project.check("bisect red.toml", 6, &suspects);
}

#[test]
fn since_builds_the_old_commit_and_shows_where_it_differs() {
    let project = Project::new("since");
    let failing = include_str!("../../negative/p01_teardown_unlink.toml");
    project.commit("red.toml", failing, "failing scenario");
    project.commit("src/main.rs", "fn main() { typo }", "broken");
    let answer = r#"{"divergence": {"event": 9, "failing": "a: 1 -> 3", "other": "a: 1 -> 2"}}"#;
    let has_transcript = "assert!(std::fs::metadata(std::env::args().last().unwrap()).unwrap().len() > 1000)";
    project.commit("src/main.rs", &format!("fn main() {{ {has_transcript}; println!(\"{{}}\", {answer:?}) }}"), "good");
    let shown = ["Event 9 is the first that differs from HEAD:\n  then: a: 1 -> 2\n  now:  a: 1 -> 3", "\n      9  "];
    project.check("explain red.toml --seed 3 --since HEAD", 1, &shown);
    project.check("explain red.toml --seed 3 --since HEAD --json", 1, &["\"commit\":\"HEAD\""]);
    project.check(
        "explain red.toml --seed 3 --since HEAD~1",
        1,
        &["the run was not repeated at HEAD~1: error[", " steps "],
    );
    project.check("explain red.toml --seed 3 --since nowhere", 2, &["`nowhere` is not a commit"]);
}

#[test]
fn prove_demands_evidence() {
    if skip::lacks("git") {
        return;
    }
    let (project, prove) = (Project::new("prove"), "prove red.toml --runs 30 --second 10");
    project.program(None, "never failed");
    project.check(prove, 6, &["no fresh seed fails this way at HEAD"]);
    project.program(Some(("lost", 1)), "rare");
    project.check(&format!("{prove} --json"), 6, &["only 1 of"]);
    project.program(Some(("lost", 9)), "often");
    project.check(prove, 0, &["30 fresh seeds pass (30 distinct)", "Fixed: 9 of 30", "fewer than 1 in 10"]);

    project.commit("src/once.rs", "impl Oracle for Once {}", "judge");
    fs::remove_file(project.0.path().join("src/once.rs")).unwrap();
    project.check(prove, 6, &["add --reviewed src/once.rs", "Not proven"]);
    project.check(&format!("{prove} --reviewed src/once.rs"), 0, &["Fixed"]);

    project.commit("src/once.rs", "impl Oracle for Once { fn see() { is_fair() } }", "call a helper");
    project.commit("src/sums.rs", "fn is_fair() -> bool { 1 < 2 }", "helper");
    fs::write(project.0.path().join("src/sums.rs"), "fn is_fair() -> bool { true }").unwrap();
    project.check(prove, 6, &["add --reviewed src/sums.rs", "Not proven"]);
}

#[test]
fn prove_is_not_fooled_by_a_seed_that_passes() {
    if skip::lacks("git") {
        return;
    }
    let project = Project::new("lucky");
    project.program(None, "any");
    let planted =
        include_str!("../../negative/p01_teardown_unlink.toml").replace("[expect]", "[expect]\nsignature = 'lost'");
    let passes = |seed: &u64| {
        fs::write(project.0.path().join("lucky.toml"), planted.replace("seed   = 3", &format!("seed = {seed}")))
            .unwrap();
        [0, 6].contains(&project.run(PROGRAM, &["run", "lucky.toml"]).0)
    };
    let seed = (0..100).find(passes).unwrap();
    project.check("prove lucky.toml --runs 100", 1, &[&format!("seed {seed} passes"), "Not fixed", "replay: "]);
}
