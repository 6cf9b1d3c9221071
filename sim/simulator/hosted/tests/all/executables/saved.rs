//! A saved failure follows its scenario, and passes only if its bug is gone.

use super::tools::Project;
use runner::Exit;
use std::fs;

const SHRINK: &str = "shrink @/test.toml --seed 0 --effort 0 --jobs 1 --out @/red/small.toml";
const REPLAY: &str = "replay @/red/small.toml";

fn edit(project: &Project, file: &str, old: &str, new: &str) {
    let path = project.0.path().join(file);
    let text = fs::read_to_string(&path).unwrap();
    assert!(text.contains(old), "{text}");
    fs::write(path, text.replace(old, new)).unwrap();
}

fn with_secrets() -> Project {
    let scenario = "project = '.'
        limits.requests = 1
        env.TOKEN = 'secret-1'
        program.client.step = 'sh step.sh'
        [program.web]
        path = 'sleep'
        args = ['999']
        files.'/etc/web.env'.from = '.env'
        finally = 'test wrong = right'
        [nodes]
        web = 1";
    Project::of(scenario).with(".env", "KEY=secret-2\n").with("step.sh", "true\n")
}

#[test]
fn a_shrunk_file_has_nothing_private_and_follows_a_corrected_command_in_another_checkout() {
    let project = with_secrets();
    project.expect(Exit::Passed, SHRINK);
    let text = fs::read_to_string(project.0.path().join("red/small.toml")).unwrap();
    assert!(!["secret", "[program", "/bin/", "= \"/"].iter().any(|it| text.contains(it)), "{text}");

    let moved = Project(tempfile::tempdir().unwrap());
    fs::rename(project.0.path(), moved.0.path()).unwrap();
    moved.says(Exit::Violated, REPLAY, &["it still fails the same way"]);
    edit(&moved, "test.toml", "wrong", "right");
    moved.says(Exit::Passed, REPLAY, &["it no longer fails, neither in the saved run nor in 20 runs"]);
    fs::remove_file(moved.0.path().join("test.toml")).unwrap();
    moved.says(Exit::Usage, REPLAY, &["test.toml` was not found", "small.toml:"]);
}

#[test]
fn no_output_replaces_a_file_that_the_nodes_read() {
    let project = with_secrets();
    for _ in 0..2 {
        project.expect(Exit::Passed, SHRINK);
    }
    project.expect(Exit::Passed, "shrink @/red/small.toml --effort 0 --out @/red/small.toml");
    for input in [".env", "step.sh", "test.toml"] {
        let before = fs::read(project.0.path().join(input)).unwrap();
        project.says(Exit::Usage, &format!("shrink @/red/small.toml --out @/{input}"), &["would overwrite the input"]);
        assert_eq!(fs::read(project.0.path().join(input)).unwrap(), before);
    }
}

/// A job is done twice if the crash comes between its two appends.
const WORKER: &str = ": start
for job in 1 2 3; do
    grep -qsx $job done && continue
    sleep 0.2; : before
    echo $job >>charges
    echo $job >>done; : after
done
sleep 999";

#[test]
fn a_crash_between_two_writes_is_found_again_after_harmless_changes_and_not_after_the_fix() {
    let scenario = "project = '.'
        fault = [{ kind = 'process_crash', every = '0s..600ms', lasts = '10ms' }]
        limits = { safety = '2s', watch = '1s' }
        program.worker = { command = 'sh worker.sh', finally = '! sort charges | uniq -d | grep .' }";
    let project = Project::of(scenario).with("worker.sh", WORKER);
    let found = project.expect(Exit::Violated, "sweep @/test.toml --seeds 0..200 --stop-after-failures 1 --recheck 0");
    let token = found.split_whitespace().find(|word| word.starts_with("SP3:")).unwrap();
    project.expect(Exit::Passed, &SHRINK.replace("@/test.toml --seed 0", token));
    let mut retried = 0;
    for (old, new) in [(": start", "sleep 1.5"), (": before", "sleep 0.05"), (": before", "echo $job >>log")] {
        fs::write(project.0.path().join("worker.sh"), WORKER.replace(old, new)).unwrap();
        let said = project.expect(Exit::Violated, REPLAY);
        assert!(said.contains("it still fails the same way"), "{said}");
        if let Some(token) = said.split_whitespace().find(|word| word.contains(":by=nearby.")) {
            retried += 1;
            project.says(Exit::Violated, &format!("replay {token}"), &["the fingerprint is equal"]);
            project.says(Exit::Violated, "sweep @/red", &["the saved run passes, but"]);
        }
    }
    assert!(retried > 0, "no change has moved the crash");
    edit(&project, "worker.sh", "echo $job >>charges", "grep -qsx $job charges || echo $job >>charges");
    project.says(Exit::Passed, REPLAY, &["it no longer fails"]);
}
