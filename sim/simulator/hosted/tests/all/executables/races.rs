//! Pauses at accesses to shared memory, rests between steps, and crashes that wait for a call.

use super::tools::Project;
use runner::Exit;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::LazyLock;

static RACES: LazyLock<PathBuf> = LazyLock::new(|| super::build("races", &[]));
const SWEEP: &str = "sweep @/test.toml --seeds 0..12";
const LOST: &str = "ALWAYS: no update is lost";

fn counter(memory: &str, mode: &str, keys: &str) -> Project {
    Project::of(&format!(
        "title = 'a counter'
        nodes = {{ idle = 1 }}
        limits.requests = 40
        workload = [{{ name = 'counter' }}]
        program.idle.path = '/bin/true'
        program.counter = {{ path = {}, args = ['{memory}', '{mode}'] }}
        expect.oracles = ['convergence']
        {keys}",
        json!(*RACES)
    ))
}

#[test]
fn only_a_pause_finds_a_lost_update_in_each_kind_of_shared_memory() {
    for memory in ["file", "anonymous", "segment"] {
        counter(memory, "racy", "").says(Exit::Violated, &format!("{SWEEP} --stop-after-failures 1"), &[LOST]);
    }
    counter("anonymous", "racy", "swarm.preempt = false").expect(Exit::Passed, SWEEP);
}

#[test]
fn correct_processes_pass_with_pauses_and_repeat() {
    let project = counter("file", "atomic", "");
    let results = [1, 4].map(|jobs| {
        project.expect(Exit::Passed, &format!("{SWEEP} --jobs {jobs} --out @/{jobs}"));
        std::fs::read_to_string(project.0.path().join(format!("{jobs}/results.jsonl"))).unwrap()
    });
    assert_eq!(results[0], results[1]);
}

#[test]
fn a_race_shrinks_to_a_few_steps_and_its_story_shows_the_pause() {
    let project = counter("anonymous", "racy", "");
    let found = project.expect(Exit::Violated, &format!("{SWEEP} --stop-after-failures 1"));
    let token = found.split_whitespace().find(|word| word.starts_with("SP3:")).unwrap();
    project.expect(Exit::Passed, &format!("shrink {token} --effort 0 --time 10m --out @/small.toml"));
    let small = std::fs::read_to_string(project.0.path().join("small.toml")).unwrap();
    assert!(small.matches("{ node = ").count() <= 4, "{small}");
    project.says(Exit::Violated, "replay @/small.toml", &["it still fails the same way"]);
    let story = ["(races) pauses before an access to shared memory", "races.c:28"];
    project.says(Exit::Violated, "explain @/small.toml --out @/page.html", &story);
}

#[test]
fn only_some_seeds_rest_between_steps() {
    let has_rests = |keys: &str| {
        let project = counter("anonymous", "atomic", &format!("swarm.preempt = false\n{keys}"));
        BTreeSet::from_iter((0..8).map(|seed| {
            let history = project.expect(Exit::Passed, &format!("history @/test.toml --seed {seed}"));
            let facts = history.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
            let invoked = facts.filter(|fact| fact["mark"]["kind"] == "history.invoke");
            let times = Vec::from_iter(invoked.map(|fact| fact["at"].as_u64().unwrap()));
            times[39] - times[0] > 10_000_000
        }))
    };
    assert_eq!(has_rests(""), [false, true].into());
    assert_eq!(has_rests("swarm.rests = false"), [false].into());
}

#[test]
fn a_crash_cuts_off_the_call_that_it_names() {
    let project = |fault: &str| {
        Project::of(&format!(
            "program.server.command = 'test -e /began || (sleep 0.5; : >/began; for f in a b c; do echo >/$f; sync /$f; done); sleep 99'
            program.server.finally = 'echo left /[a-c]; false'
            limits = {{ safety = '2s', liveness = '1ms' }}
            fault = [{{ at = '100ms', {fault} }}]"
        ))
    };
    for (before, left) in [("sync", "left /a\n"), ("sync 2", "left /a /b\n")] {
        let crash = project(&format!("kind = 'process_crash', before = '{before}'"));
        crash.says(Exit::Violated, "run @/test.toml --seed 1", &[left]);
    }
    for (fault, complaint) in [
        ("kind = 'power_loss', before = 'fsync'", "`fsync` is no kind of call"),
        ("kind = 'power_loss', before = 'sync 0'", "must lie in 1..=255"),
        ("kind = 'power_loss', before = 'sync', scope = 'all'", "hits them all at once"),
        ("kind = 'pause', before = 'sync'", "fault `pause` has no `before`"),
    ] {
        project(fault).says(Exit::Usage, "check @/test.toml", &[complaint]);
    }
}
