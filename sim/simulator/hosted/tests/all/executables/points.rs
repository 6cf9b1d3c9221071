//! The crashes of an application fall at the points at which it holds a step.

use super::tools::Project;
use runner::Exit;
use serde_json::Value;
use std::fs;
use std::path::PathBuf;
use std::sync::LazyLock;

static SHOP: LazyLock<PathBuf> = LazyLock::new(|| super::build("points", &[]));

fn shop(fault: &str, more: &str) -> Project {
    let project = Project::of(&format!(
        "project = '.'
        fault = [{{ kind = 'process_crash'{fault} }}]
        limits.watch = '1s'
        {more}
        program.client.step = './shop web {{{{step.id}}}}'
        [program.web]
        command = './shop'
        finally = '! ls | grep voucher | grep -vFf refunds'"
    ));
    fs::copy(&*SHOP, project.0.path().join("shop")).unwrap();
    project
}

/// The verdict of one seed of the shop without its mistake.
fn safe_run(fault: &str, more: &str, seed: u64) -> Value {
    let project = shop(fault, &format!("env.SAFE = '1'\n{more}"));
    let said = project.expect(Exit::Passed, &format!("run @/test.toml --seed {seed} --json"));
    serde_json::from_str(said.lines().next().unwrap()).unwrap()
}

#[test]
fn a_rare_window_is_found_in_one_round_and_shrinks_to_a_scripted_crash() {
    let project = shop("", "");
    let found = project.expect(Exit::Violated, "sweep @/test.toml --seeds 0..3 --stop-after-failures 1 --recheck 1");
    let token = found.split_whitespace().find(|word| word.starts_with("SP3:")).unwrap();
    project.says(Exit::Violated, &format!("replay {token}"), &["the fingerprint is equal"]);
    project.expect(Exit::Passed, &format!("shrink {token} --effort 0 --jobs 1 --out @/small.toml"));
    let text = fs::read_to_string(project.0.path().join("small.toml")).unwrap();
    assert!(text.matches("[[fault]]").count() == 1 && text.contains("\nat = ") && !text.contains("\npoints"), "{text}");
    project.says(Exit::Violated, "replay @/small.toml", &["it still fails the same way"]);
}

/// The worker lags so far that other crashes are nearer to the step than the one that loses it.
#[test]
fn shrinking_first_tries_the_crash_that_held_the_failing_step() {
    let project = Project::of(
        "project = '.'
        fault = [{ kind = 'process_crash' }]
        limits = { liveness = '6s', watch = '1s' }
        env.SAFE = '1'
        program.client.step = './shop web {{step.id}}'
        [program.web]
        command = '''./shop & while sleep 2; do
            while read id; do [ -e $id ] || { : > $id; echo $id >> done; }; done < orders
        done'''
        finally.received = 'cat done'",
    );
    fs::copy(&*SHOP, project.0.path().join("shop")).unwrap();
    for name in ["orders", "done"] {
        fs::write(project.0.path().join(name), "").unwrap();
    }
    let said = project.expect(Exit::Passed, "shrink @/test.toml --seed 0 --effort 0 --jobs 1 --out @/small.toml");
    assert!(said.contains(" 1 run  timeline "), "{said}");
}

#[test]
fn a_sweep_counts_the_points_that_have_had_their_crash() {
    let (project, sweep) = (shop("", "env.SAFE = '1'"), "sweep @/test.toml --seeds 0..2 --recheck 0");
    let said = project.expect(Exit::Passed, &format!("{sweep} --json"));
    let summary: Value = serde_json::from_str(said.lines().next().unwrap()).unwrap();
    let [crashed, seen] = ["crashed", "seen"].map(|key| summary["scenarios"][0]["points"][key].as_u64().unwrap());
    assert!((4..=seen).contains(&crashed), "{said}");
    project.says(Exit::Passed, sweep, &[&format!("crashed at {crashed} of {seen} points at which a node held a step")]);
}

#[test]
fn the_clock_decides_in_every_fourth_seed_and_wherever_the_file_says_so() {
    for (fault, more, seed, is_aimed) in [
        ("", "", 2, true),
        ("", "", 3, false),
        (", points = true", "", 3, true),
        (", points = false", "", 2, false),
        (", every = '300ms..600ms'", "", 2, false),
        ("", "behaviour = 11", 2, false),
    ] {
        assert_eq!(safe_run(fault, more, seed).get("points").is_some(), is_aimed, "{fault} {more} {seed}");
    }
    shop(", points = true, at = '1s'", "").says(Exit::Usage, "check @/test.toml", &["this fault has no `points`"]);
}
