//! Checks every scenario file: it can be read, built and run, and the oracles catch each planted defect and nothing
//! else.

// Builds without planted defects cannot read the negative scenarios.
#![cfg(feature = "planted")]

use crate::program::{command, root, run, scratch};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use tempfile::TempDir;

#[track_caller]
fn check(args: &[&str], code: i32) -> String {
    run(args, &[code])
}

/// The scenario files of a folder, as paths from the root.
fn files(folder: &str) -> BTreeSet<String> {
    let entries = std::fs::read_dir(root().join("scenarios").join(folder)).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.ends_with(".toml")).map(|name| format!("scenarios/{folder}/{name}")).collect()
}

/// Writes a file, and returns its path.
fn write(folder: &TempDir, name: &str, text: &str) -> String {
    let path = folder.path().join(name);
    std::fs::write(&path, text).unwrap();
    path.to_str().unwrap().to_owned()
}

#[test]
fn every_file_is_read_and_its_plan_is_built() {
    let checked = check(&["check", "scenarios/fast", "scenarios/negative"], 0);
    for file in files("fast").iter().chain(&files("negative")) {
        assert!(checked.contains(&format!("{file}: ok")), "{file} was not checked:\n{checked}");
    }
}

#[test]
fn the_version_names_the_commit_of_a_release_build() {
    let head = Command::new("git").current_dir(root()).args(["--git-dir=.git", "rev-parse", "HEAD"]).output();
    let commit = match &head {
        _ if env!("PROGRAM_PROFILE") != "release" => "development build",
        Ok(head) if head.status.success() => str::from_utf8(&head.stdout[..8]).unwrap(),
        _ => "unknown commit",
    };
    assert_eq!(check(&["--version"], 0), format!("stormproof {} ({commit})\n", env!("CARGO_PKG_VERSION")));
}

#[test]
fn the_book_lists_every_command() {
    let (help, chapter) = (check(&["--help"], 0), include_str!("../../../book/src/reference/commands.md"));
    let listed = help.lines().skip_while(|line| *line != "Commands:").skip(1).take_while(|line| !line.is_empty());
    assert!(listed.clone().all(|line| line.len() <= 80 && !line.starts_with("   ")), "one short line each:\n{help}");
    let names = listed.filter(|line| line.starts_with("  ")).filter_map(|line| line.split_whitespace().next());
    let missing: Vec<&str> = names.filter(|name| !chapter.contains(&format!("\n### {name}\n"))).collect();
    assert_eq!(missing, ["help"]);
}

#[test]
fn every_planted_defect_has_its_negative_scenario_and_every_negative_scenario_its_defect() {
    let registered: BTreeSet<String> =
        scenarios::registry().defects.iter().map(|defect| defect.scenario.to_owned()).collect();
    assert_eq!(registered, files("negative"));
}

/// Whether a negative scenario reuses a sound one and only switches a defect on.
fn is_like_another(file: &str) -> bool {
    std::fs::read_to_string(root().join(file)).unwrap().contains("\nlike ")
}

#[test]
fn without_its_defect_no_negative_scenario_fails() {
    let folder = scratch("controls");
    let mut args = vec!["sweep".to_owned()];
    for file in files("negative") {
        let text = std::fs::read_to_string(root().join(&file)).unwrap();
        // Without its defect it equals a sound scenario, which is swept with its own folder.
        if is_like_another(&file) {
            continue;
        }
        let lines = text.lines().filter(|line| !line.starts_with("defect ") && !line.starts_with("caught_by "));
        let control = lines.collect::<Vec<_>>().join("\n");
        assert_ne!(control, text.trim_end(), "{file} plants nothing");
        args.push(write(&folder, file.rsplit('/').next().unwrap(), &control));
    }
    args.extend(["--seeds", "0..10"].map(String::from));
    check(&args.iter().map(String::as_str).collect::<Vec<_>>(), 0);
}

/// Seeds never turn a shortcut on. If it let sound code fail, `shrink` could end at a failure that is none.
#[test]
fn the_workspace_passes_with_its_shortcut() {
    let folder = scratch("shortcut");
    for (name, programs) in [("ledger", 3), ("locks", 3), ("ledger", 1), ("files", 1)] {
        let text = std::fs::read_to_string(root().join(format!("scenarios/fast/workspace_{name}.toml"))).unwrap();
        let knobs = format!("[knobs.workspace]\nlong_turns = true\nprograms = {programs}\n");
        assert!(text.contains("[knobs.workspace]\n"), "{name}");
        let file = write(&folder, &format!("{name}.toml"), &text.replace("[knobs.workspace]\n", &knobs));
        // Some faults need a second program, or more seeds, to take effect.
        check_either(&["sweep", &file, "--seeds", "0..30"]);
    }
}

/// The report of a run that does not converge repeats its last phase.
#[test]
fn expected_panics_of_children_stay_silent_when_a_stall_is_explained() {
    let folder = scratch("silent");
    let text = std::fs::read_to_string(root().join("scenarios/fast/names_teams.toml")).unwrap();
    let limits = text.lines().find(|line| line.starts_with("limits")).unwrap();
    let hurried = text.replace(limits, r#"limits = { requests = 120, safety = "20s", liveness = "10ms" }"#);
    let file = write(&folder, "hurried.toml", &hurried);
    let output = command(root(), &["sweep", &file, "--seeds", "0..12"]).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains("NOT CONVERGED"), "{output:?}");
    assert!(!String::from_utf8_lossy(&output.stderr).contains("panicked"), "{output:?}");
}

#[test]
fn what_once_failed_passes() {
    let registry = scenarios::registry();
    for file in files("regress") {
        // All faults must take effect. A scenario with a fault that does not would no longer prove anything.
        let text = check(&["run", &file], 0);
        // Nor would one that no longer gets to the situation of its bug.
        let facts = text.lines().find(|line| line.starts_with("facts ")).unwrap();
        let scenario = runner::Scenario::load(root().join(&file).to_str().unwrap(), &registry).unwrap();
        let has_own_seed = |seeds: &std::ops::Range<u64>| scenario.seed.is_some_and(|seed| seeds.contains(&seed));
        let is_swept = scenario.seeds.as_ref().map_or(scenario.saved_seed().is_some(), has_own_seed);
        assert!(is_swept, "a sweep of {file} would not run its seed: state that in `seeds`");
        let is_general = |fact: &String| ["system.", "history.", "workload."].iter().any(|it| fact.starts_with(it));
        assert!(
            !scenario.expect.reached.iter().all(is_general),
            "{file} needs a fact of its system in `expect.reached`"
        );
        for fact in &scenario.expect.reached {
            assert!(facts.contains(&format!(" {fact} ")), "{file} no longer reaches {fact}");
        }
    }
}

#[test]
fn an_explanation_names_the_condition_that_lets_the_run_pass_the_other_way() {
    let text =
        check(&["explain", "scenarios/negative/p01_teardown_unlink.toml", "--seed", "1", "--text", "--guess"], 1);
    if let Some(why) = text.lines().find(|line| line.contains("traced line by line: this machine")) {
        return skip::because(why);
    }
    let (head, look) = text.split_once("look first at").unwrap_or_else(|| panic!("no place is named:\n{text}"));
    let first: Vec<&str> = look.lines().skip(1).take(3).map(str::trim).collect();
    assert!(first[0].contains("actors/edge/src/buffer/commit.rs"), "{first:?}");
    assert!(first[1].starts_with("let ended = if certain"), "{first:?}");
    assert!(first[2].starts_with("With this condition forced, the run passes"), "{first:?}");
    assert_eq!(text.matches("With this condition forced").count(), 1, "no runner-up is shown:\n{text}");
    assert!(head.contains(" decides, at ") && head.contains("staging.file: Segment -> None"), "{head}");
}

#[test]
fn a_run_is_explained_in_which_a_later_copy_of_a_lost_message_meets_another_fault() {
    let folder = scratch("copies");
    let out = folder.path().join("page.html");
    check_either(&[
        "explain",
        "scenarios/fast/edge_custody.toml",
        "--seed",
        "11",
        "--text",
        "--out",
        out.to_str().unwrap(),
    ]);
    let page = std::fs::read_to_string(out).unwrap();
    let data = page.split_once(r#"id="data">"#).unwrap().1.split_once("</script>").unwrap().0;
    let run = &serde_json::from_str::<Value>(data).unwrap()["failing"];
    let mut lost = BTreeMap::new();
    let mut occurs = false;
    for (index, event) in (0_u64..).zip(run["events"].as_array().unwrap()) {
        // Copies share cause, receiver, kind and time of sending. `h` lists the faults that an event met.
        let message = ["c", "p", "k", "s"].map(|key| event[key].to_string());
        for window in event["h"].as_array().into_iter().flatten() {
            let began = run["windows"][window.as_u64().unwrap() as usize]["event"].as_u64().unwrap();
            occurs |= lost.get(&message).is_some_and(|first| *first < began);
        }
        if event["w"] == "drop" {
            lost.entry(message).or_insert(index);
        }
    }
    assert!(occurs, "no copy of a lost message meets a later fault: choose another seed");
}

#[test]
fn a_run_and_its_replay_have_one_fingerprint_and_repeat_event_by_event() {
    for seed in ["4", "7"] {
        let first = check_either(&["run", "scenarios/fast/edge_custody.toml", "--seed", seed, "--check-determinism"]);
        let token = first.lines().last().unwrap().rsplit(' ').next().unwrap();
        let again = check_either(&["replay", token]);
        assert!(again.contains("the fingerprint is equal"), "{again}");
    }
}

/// Runs a command that must pass. Faults need not take effect (exit code 6).
#[track_caller]
fn check_either(args: &[&str]) -> String {
    run(args, &[0, 6])
}

#[test]
fn the_same_oracles_pass_a_run_on_real_processes_that_are_killed_and_stopped() {
    let folder = scratch("real");
    let text = r#"
title  = "a short run on real processes"
nodes  = { edge = 1, primary = 1 }
limits = { requests = 40, safety = "8s", liveness = "60s" }
[[workload]]
name = "ingest"
rate = 10.0
[[fault]]
kind  = "process_crash"
every = "300ms..1s"
lasts = "50ms..200ms"
[[fault]]
kind  = "pause"
every = "500ms..1500ms"
lasts = "50ms..300ms"
[[fault]]
kind = "power_loss"
[swarm]
faults = false
safety = false
[expect]
oracles = ["custody", "exactly_once", "convergence"]
"#;
    let text = check(&["run", "--real", &write(&folder, "real.toml", text)], 0);
    for expected in ["\nPASSED", "process_crash ", "workload.done 1", "skipped power_loss"] {
        assert!(text.contains(expected), "{expected} is missing:\n{text}");
    }
}

#[test]
fn an_unknown_setting_of_checkpoints_is_refused() {
    let output = command(root(), &["list"]).env("STORMPROOF_CHECKPOINTS", "off").output().unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.code() == Some(2) && said.contains("STORMPROOF_CHECKPOINTS is \"off\"; use 0"), "{said}");
}
