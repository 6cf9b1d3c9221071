//! The calls that packaged servers rely on, and what happens when one is not simulated.

use super::linux::client;
use super::tools::Project;
use crate::harness::{ended, failure, said};
use facade::hosted::Sim;
use runner::Exit;
use scenario::engine::End;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| super::build("gaps", &[]));

/// A shell starts the program, so that the caller is not the node's first executable.
fn in_shell(script: &str) -> Sim {
    client("/bin/sh".as_ref(), &["-c", script]).with(&format!("program.test.mounts.'/gaps' = {}", json!(*PROGRAM)))
}

fn project(text: &str) -> Project {
    let project = Project(tempfile::tempdir().unwrap());
    std::fs::write(project.0.path().join("test.toml"), text).unwrap();
    project
}

#[test]
fn calls_of_servers_work_as_on_linux() {
    for test in ["flags", "copies", "interfaces", "sigio", "watches", "stops", "sparse", "names", "listings"] {
        let folder = tempfile::tempdir().unwrap();
        assert!(Command::new(&*PROGRAM).arg(test).current_dir(&folder).status().unwrap().success(), "{test}");
        let sim = client(&PROGRAM, &[test]);
        for seed in 0..3 {
            assert_eq!(ended(&sim, seed).end, End::Converged, "{test}, seed {seed}");
        }
    }
}

#[test]
fn verdicts_sweeps_and_stories_list_each_gap_with_its_program() {
    let passing = project(&in_shell("/gaps unknown").scenario());
    let verdict: Value = serde_json::from_str(&passing.expect(Exit::Passed, "run @/test.toml --json")).unwrap();
    let expected = [
        ("the system call `msgget`", "ENOSYS", 2),
        ("the socket option SO_COOKIE", "ENOPROTOOPT", 1),
        ("the request 0x7a7a of `ioctl`", "ENOTTY", 1),
        ("the socket option TCP_CORK", "ignored", 1),
        ("the file /proc/self/smaps", "ENOENT", 1),
    ];
    let expected = expected
        .map(|(name, answer, calls)| json!({ "program": "gaps", "name": name, "answer": answer, "calls": calls }));
    assert_eq!(verdict["unsimulated"], json!(expected));
    let failing = project(&in_shell("/gaps unknown; exit 1").scenario());
    for output in [
        passing.expect(Exit::Passed, "run @/test.toml"),
        passing.expect(Exit::Passed, "sweep @/test.toml --seeds 0..2 --out @/out"),
        failing.expect(Exit::Panicked, "explain @/test.toml --out @/report.html --seed 0"),
    ] {
        assert!(output.contains("the system call `msgget` in gaps: ENOSYS"), "{output}");
    }
}

#[test]
fn a_strict_role_is_refused_with_the_name_of_the_caller() {
    let message = failure(&in_shell("/gaps unknown").with("program.test.strict = true"));
    assert!(message.contains("`msgget` is not simulated: remove `strict`") && message.contains("/gaps"), "{message}");
}

#[test]
fn the_first_process_id_is_often_the_same_and_otherwise_new() {
    let sim = client(&PROGRAM, &["identity"]);
    let ids = BTreeSet::from_iter((0..16).flat_map(|seed| said(&sim, seed)));
    assert!((3..15).contains(&ids.len()), "{ids:?}");
}

#[test]
fn strace_prints_the_calls_of_one_node_and_changes_no_run() {
    const TRACED: &str = "STORMPROOF_TEST_TRACED";
    if let Some(program) = std::env::var_os(TRACED) {
        let project = project(&client(program.as_ref(), &["unknown"]).scenario());
        let run = |flags| project.expect(Exit::Passed, &format!("run @/test.toml --json{flags}"));
        assert_eq!(run(" --strace test-0"), run(""));
        assert!(project.expect(Exit::Usage, "run @/test.toml --strace test").contains("idle-0, test-0"));
    } else {
        // The trace goes to the error output of the whole process.
        let mut command = Command::new(std::env::current_exe().unwrap());
        let output = command.arg("strace_prints").env(TRACED, &*PROGRAM).output().unwrap();
        let trace = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{output:?}");
        assert!(trace.contains(r#"openat(AT_FDCWD, "/proc/self/smaps", 0x0, 00) = -1 ENOENT"#), "{trace}");
        assert!(trace.contains(" gaps[") && !trace.contains(" true["), "{trace}");
    }
}
