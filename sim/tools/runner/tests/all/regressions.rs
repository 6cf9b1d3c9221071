//! A regression scenario must still reach the situation of its bug, and `shrink` says which facts show that.

use crate::fixture::{Folder, PASSING, Printed, command, planted, registry};
use runner::{Exit, Scenario};
use scenario::run::Keep;
use search::shrink;
use search::shrink::Options;

#[test]
fn a_regression_that_misses_its_facts_is_vacuous_also_in_a_sweep_for_a_change() {
    let folder = Folder::new("guarded");
    let (other, source) = (folder.write("other.toml", PASSING), folder.write("lib.rs", ""));
    folder.write("reach.txt", "other.toml fixture.kept 9/9\n");
    for signature in ["", "signature = 'promise/K1: gone'"] {
        for (fact, expected) in [("fixture.kept", Exit::Passed), ("fixture.all", Exit::Vacuous)] {
            let text = format!("seed = 4\nseeds = '4..12'\n{PASSING}reached = ['{fact}']\n{signature}");
            let file = folder.write("old.toml", &text);
            let for_change = [&*other, "--time=60s", "--events=5000", "--changed", &source];
            for more in [&[][..], &for_change] {
                let Printed { exit, out, err } = command(&registry(), &[&["sweep", &file], more].concat());
                assert_eq!(exit, expected, "{text}\n{out}{err}");
                assert_eq!(out.contains("of `expect.reached` was not reached"), exit == Exit::Vacuous, "{out}");
            }
        }
    }
}

#[test]
fn a_regression_whose_seed_belongs_to_another_shard_passes() {
    let folder = Folder::new("sharded");
    let file = folder.write("old.toml", &format!("seed = 4\n{PASSING}reached = ['fixture.all']\nsignature = 'gone'"));
    let exits = ["1/2", "2/2"].map(|shard| command(&registry(), &["sweep", &file, "--shard", shard]).exit);
    assert_eq!(exits, [Exit::Vacuous, Exit::Passed]);
}

#[test]
fn a_scenario_without_runs_is_never_shown_as_passed() {
    let folder = Folder::new("not-run");
    let old = folder.write("old.toml", &format!("seed = 4\n{PASSING}signature = 'gone'"));
    let older = folder.write("older.toml", &format!("seed = 5\n{PASSING}signature = 'gone'"));
    let [first, second] = ["a.toml", "b.toml"].map(|name| folder.write(name, PASSING));
    folder.write("reach.txt", "a.toml fixture.kept 9/9\nb.toml fixture.kept 9/9\n");
    let changed = format!("--changed={}", folder.write("lib.rs", ""));
    for (args, word, expected) in [
        (vec![&*old, "--shard=2/2"], "SKIPPED", Exit::Passed),
        (vec![&old, "--time=1ns"], "INCONCLUSIVE", Exit::Vacuous),
        (vec![&old, &older, "--events=1"], "INCONCLUSIVE", Exit::Vacuous),
        (vec![&old, &first, "--time=60s", "--events=1", &changed], "INCONCLUSIVE", Exit::Vacuous),
        (vec![&first, &second, "--time=60s", "--events=1", &changed], "SKIPPED", Exit::Passed),
    ] {
        let Printed { exit, out, err } = command(&registry(), &[&["sweep"], &args[..]].concat());
        let empty = Vec::from_iter(out.lines().filter(|line| line.contains(" 0 runs")));
        assert!(!empty.is_empty() && empty.iter().all(|line| line.starts_with(word)), "{args:?}\n{out}{err}");
        assert_eq!(exit, expected, "{args:?}\n{out}");
    }
}

#[test]
fn a_sweep_for_a_change_runs_its_regressions_in_any_case_and_skips_what_its_time_does_not_reach() {
    let folder = Folder::new("short-change");
    let [first, second] = ["a.toml", "b.toml"].map(|name| folder.write(name, PASSING));
    let old = folder.write("old.toml", &format!("seed = 4\n{PASSING}signature = 'gone'"));
    let printed = command(&registry(), &["sweep", &first, &second, &old, "--changed", "--time", "1ns", "--json"]);
    assert_eq!(printed.exit, Exit::Passed, "{}{}", printed.out, printed.err);
    let summary: serde_json::Value = serde_json::from_str(&printed.out).unwrap();
    assert_eq!([0, 1, 2].map(|nth| &summary["scenarios"][nth]["verdict"]), ["passed", "skipped", "passed"]);
}

#[test]
fn a_shrunk_file_demands_facts_that_the_fixed_build_reaches_and_never_the_faulty_one() {
    let (folder, registry) = (Folder::new("demanded"), registry());
    // T01 loses a number, which shows in `fixture.found`. T02 panics with every seed, so only its first fact is safe. T04 stalls.
    for (defect, demanded, spared) in [
        ("T01", "system.exit", "fixture.found"),
        ("T02", "fixture.found", "fixture.kept"),
        ("T04", "system.exit", "workload.done"),
    ] {
        let scenario = Scenario::parse("a.toml", &planted(defect, "caught_by = 'promise'"), &registry).ok().unwrap();
        let fails = |seed: &u64| scenario.run(&registry, *seed, Keep::LITTLE).unwrap().verdict.failed();
        let options = Options { time: None, jobs: 1, effort: 0 };
        let shrunk =
            shrink::shrink(&scenario, &registry, (0..300).find(fails).unwrap(), &options, &mut |_| {}).unwrap();
        let demands = |fact: &str| shrunk.scenario.expect.reached.iter().any(|it| it == fact);
        assert!(demands(demanded) && !demands(spared), "{}", shrunk.text);

        let fixed: Vec<&str> = shrunk
            .text
            .lines()
            .filter(|line| !line.starts_with("defect ") && !line.starts_with("caught_by "))
            .collect();
        let Printed { exit, out, err } = command(&registry, &["sweep", &folder.write("fixed.toml", &fixed.join("\n"))]);
        assert_eq!(exit, Exit::Passed, "{}\n{out}{err}", shrunk.text);
    }
}

#[test]
fn a_stored_run_without_a_signature_is_a_regression_only_if_it_gets_no_other_seed() {
    let folder = Folder::new("unsigned");
    let idle_fault = "[[fault]]\nkind = 'pause'\nevery = '1h'";
    for (seeds, expected) in [("4..5", Exit::Passed), ("5..6", Exit::Vacuous), ("4..6", Exit::Vacuous)] {
        let text = format!("seed = 4\nseeds = '{seeds}'\n{PASSING}reached = ['fixture.kept']\n{idle_fault}");
        let Printed { exit, out, err } = command(&registry(), &["sweep", &folder.write("old.toml", &text)]);
        assert_eq!(exit, expected, "{seeds}\n{out}{err}");
    }
}
