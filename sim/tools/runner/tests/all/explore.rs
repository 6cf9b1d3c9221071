//! Exploration strategies: each finds the planted defect, each failure can be replayed from its token, and results do
//! not depend on the number of threads.

use crate::fixture::{Folder, PASSING, command, planted, registry};
use runner::{Exit, Scenario};
use scenario::Verdict;
use scenario::engine::Phase;
use scenario::file::{Fork, Strategy};
use scenario::run::Keep;
use serde_json::Value;

fn passing() -> Scenario {
    Scenario::parse("passing.toml", PASSING, &registry()).unwrap_or_else(|errors| panic!("{}", errors.render(false)))
}

/// A scenario whose defect rarely shows: there is one power loss per run, at a random time.
fn rare() -> String {
    planted("T01", "caught_by = \"promise\"").replace("every = \"200ms..2s\"", "every = \"1s..15s\"\nlimit = 1")
}

fn token(replay: &str) -> String {
    replay.strip_prefix("stormproof replay ").unwrap().trim_matches('\'').to_owned()
}

/// The report of `sweep --json` on its only scenario.
fn report(out: &str) -> Value {
    let mut summary: Value = serde_json::from_str(out.lines().last().unwrap()).unwrap();
    summary["scenarios"][0].take()
}

#[test]
fn every_strategy_finds_the_defect_and_its_token_brings_the_failure_back() {
    let folder = Folder::new("explore-finds");
    let file = folder.write("rare.toml", &rare());
    for strategy in Strategy::ALL {
        let args = ["sweep", &file, "--strategy", strategy.name(), "--events", "1000000", "--json"];
        let printed = command(&registry(), &args);
        assert_eq!(printed.exit, Exit::Passed, "{}: {}{}", strategy.name(), printed.out, printed.err);
        let report = report(&printed.out);
        assert!(report["exploration"]["states_known"].as_u64() > Some(10), "{report}");
        let failure = &report["failures"][0];
        assert_eq!(failure["oracle"], "promise");
        let token = token(failure["replay"].as_str().unwrap());
        let named = matches!(strategy, Strategy::Biased | Strategy::Pct);
        assert_eq!(token.contains(&format!(":by={}", strategy.name())), named, "{token}");
        let again = command(&registry(), &["replay", &token]);
        assert_eq!(again.exit, Exit::Violated, "{}", again.out);
        assert!(again.out.contains("it still fails the same way"), "{token}: {}", again.out);
        assert!(again.out.contains("the fingerprint is equal"), "{token}: {}", again.out);
    }
}

#[test]
fn what_is_found_does_not_depend_on_threads() {
    let folder = Folder::new("explore-threads");
    let file = folder.write("rare.toml", &rare());
    for strategy in Strategy::ALL {
        let found = |jobs: &str| {
            let args = ["sweep", &file, "--strategy", strategy.name(), "--events", "40000", "--all", "--json"];
            report(&command(&registry(), &[&args[..], &["--jobs", jobs]].concat()).out)
        };
        let (one, four) = (found("1"), found("4"));
        assert_eq!(one, four, "{}", strategy.name());
        let events = one["events"].as_u64().unwrap();
        assert!((40_000..60_000).contains(&events), "the budget was {events}");
        assert!(one["exploration"]["states_new"].as_u64() > Some(0), "{one}");
    }
}

#[test]
fn a_failure_of_a_fork_replays_and_shrinks_to_a_file_that_fails_the_same_way() {
    let folder = Folder::new("explore-forks");
    let file = folder.write("rare.toml", &rare());
    let scenario = Scenario::load(&file, &registry()).unwrap_or_else(|_| panic!("the file is sound"));
    let forked = |seed: u64| {
        // The run's own seed would draw the same again.
        let forks = vec![Fork { at: contract::Time(500_000_000), seed: !seed }];
        let mut forked = scenario.clone();
        forked.forks = forks;
        forked.run(&registry(), seed, Keep::LITTLE).unwrap().verdict
    };
    let passes = |seed: &u64| !scenario.run(&registry(), *seed, Keep::LITTLE).unwrap().verdict.failed();
    let verdict = (0..500).filter(passes).map(forked).find(Verdict::failed).expect("some seed fails in a fork only");
    assert!(verdict.token().to_string().contains(":forks=500000000."), "{}", verdict.token());
    let out = folder.path("small.toml");
    let shrunk = command(&registry(), &["shrink", &verdict.token().to_string(), "--effort", "2", "--out", &out]);
    assert_eq!(shrunk.exit, Exit::Passed, "{}{}", shrunk.out, shrunk.err);
    let small = Scenario::load(&out, &registry()).unwrap_or_else(|_| panic!("the shrunk file is sound"));
    assert!(small.forks.len() <= verdict.forks.len());
    assert_eq!(small.expect.signature.as_deref(), verdict.signature());
    let again = command(&registry(), &["replay", &out]);
    assert!(again.out.contains("it still fails the same way"), "{}", again.out);
}

#[test]
fn a_forked_run_goes_as_its_root_up_to_the_fork_and_the_same_by_steps() {
    let registry = registry();
    let mut scenario = passing();
    let at = contract::Time(1_500_000_000);
    scenario.forks = vec![Fork { at, seed: 77 }, Fork { at: contract::Time(2_500_000_000), seed: 78 }];
    let (mut parted, mut forked) = (0, 0);
    for seed in 0..20 {
        let drawn = scenario.draw(seed, Keep::LITTLE.trace, false).unwrap();
        let mut forks = scenario.checked_engine(&registry, &drawn);
        let mut root = passing().checked_engine(&registry, &drawn);
        while root.world().now() < at && !matches!(root.phase(), Phase::Over(_)) {
            assert_eq!(root.world().fingerprint(), forks.world().fingerprint());
            root.advance();
            forks.advance();
        }
        let mut steps = scenario.checked_engine(&registry, &drawn);
        while !matches!(steps.phase(), Phase::Over(_)) {
            steps.step();
        }
        let (one, other) = (forks.ended().world, steps.ended().world);
        assert_eq!(one.fingerprint(), other.fingerprint(), "seed {seed}");
        let plain = passing().run(&registry, seed, Keep::LITTLE).unwrap().verdict;
        forked += u64::from(plain.virtual_time > at.0);
        parted += u64::from(plain.fingerprint != Some(one.fingerprint()));
    }
    assert!(parted > 10 && parted <= forked, "{parted} of {forked} runs went another way");
}

#[test]
fn a_biased_run_has_faults_that_wait_for_facts_that_were_stated() {
    let (scenario, registry) = (passing(), registry());
    let lessons = scenario.learn(&registry).unwrap();
    let plan = |seed| scenario.planned(Strategy::Biased, seed, &lessons).into_owned();
    let mut waits = std::collections::BTreeMap::new();
    for seed in 0..200 {
        let planned = plan(seed);
        assert_eq!(planned.faults[0].awaited(), plan(seed).faults[0].awaited(), "a plan depends on its seed alone");
        assert_eq!(planned.faults[1].awaited(), None, "messages are met by chance");
        *waits.entry(planned.faults[0].awaited().map(str::to_owned)).or_insert(0) += 1;
    }
    let never = waits.remove(&None).unwrap_or(0);
    assert!((60..140).contains(&never), "{never} of 200 wait for nothing");
    assert!(waits.len() >= 3, "several kinds of facts: {waits:?}");
    assert!(waits.contains_key(&Some("system.boot".to_owned())) && waits.values().all(|count| *count > 5), "{waits:?}");
}

#[test]
fn a_priority_schedule_is_late_messages_and_nothing_else() {
    let (scenario, registry) = (passing(), registry());
    let lessons = scenario.learn(&registry).unwrap();
    let mut affected = 0;
    for seed in 0..20 {
        let planned = scenario.explored_again(&registry, seed, Strategy::Pct, None, &[]).unwrap();
        let quick = scenario.planned(Strategy::Pct, seed, &lessons);
        assert_eq!(planned.faults, quick.faults, "a token brings the plan back");
        assert_eq!(planned.faults[..2], scenario.faults[..]);
        let added = &planned.faults[2..];
        assert!(!added.is_empty() && added.iter().all(|fault| fault.scripted));
        let late = |name: &str| added.iter().all(|fault| fault.name() == name);
        assert!(late("delay_tail") || late("slow_receiver"));
        let verdict = planned.run(&registry, seed, Keep::LITTLE).unwrap().verdict;
        assert!(!verdict.failed(), "{:?}", verdict.signature());
        let fired = |(kind, count): &(kernel::FaultKind, kernel::FaultCount)| {
            Some(*kind) == added[0].fault_kind() && count.fired > 0
        };
        affected += u64::from(verdict.faults.iter().any(fired));
    }
    assert!(affected >= 18, "messages were late in {affected} of 20 runs");
}

#[test]
fn a_sweep_by_a_strategy_is_the_same_on_any_threads_and_goes_on() {
    let folder = Folder::new("explore-sweep");
    let file =
        folder.write("rare.toml", &rare().replace("defect = \"T01\"", "").replace("caught_by = \"promise\"", ""));
    for strategy in Strategy::ALL {
        let out = |jobs: &str| folder.path(&format!("{}-{jobs}", strategy.name()));
        let sweep = |jobs: &str, more: &[&str]| {
            let out = out(jobs);
            let args =
                ["sweep", &file, "--seeds", "0..40", "--strategy", strategy.name(), "--jobs", jobs, "--out", &out];
            let printed = command(&registry(), &[&args[..], more].concat());
            assert_eq!(printed.exit, Exit::Passed, "{}{}", printed.out, printed.err);
            std::fs::read_to_string(format!("{out}/results.jsonl")).unwrap()
        };
        let (one, four) = (sweep("1", &["--recheck", "8"]), sweep("4", &["--recheck", "8"]));
        assert!(one == four && one.lines().count() == 40, "{}", strategy.name());
        assert_eq!(one, sweep("1", &["--recheck", "8", "--resume"]), "all of it is done");
    }
}

#[test]
fn forks_in_a_file_are_checked() {
    let folder = Folder::new("explore-file");
    let wrong = folder.write("wrong.toml", &format!("forks = \"7\"\n{PASSING}"));
    let printed = command(&registry(), &["check", &wrong]);
    assert_eq!(printed.exit, Exit::Usage);
    assert!(printed.err.contains("`7` is not a fork"), "{}", printed.err);
    let budget = command(&registry(), &["sweep", &wrong, "--events", "soon"]);
    assert!(budget.exit == Exit::Usage && budget.err.contains("invalid value 'soon'"), "{}", budget.err);
}
