//! A night's sweeps: what they must reach, their page, and the issues that they become.

use crate::browser::{Browser, WIDE};
use crate::fixture::{Folder, PASSING, Printed, command, planted, registry};
use contract::Observed;
use oracles::{DynOracle, OracleKind, Violation};
use runner::{Exit, Registry};
use serde_json::json;
use std::fs::{read_to_string, remove_file};
use triage::{Action, Night, State, Tracker};

/// Objects to every run for one of three reasons, until it is fixed.
#[derive(Clone)]
struct Picky<const FIXED: bool>;

impl<const FIXED: bool> DynOracle for Picky<FIXED> {
    fn name(&self) -> &'static str {
        "picky"
    }
    fn observe(&mut self, seen: &Observed) -> Result<(), Violation> {
        if FIXED || seen.event < 10 {
            return Ok(());
        }
        let what = ["red", "green", "blue"][(seen.at.0 % 3) as usize];
        Err(Violation::new("picky", "Y1", what))
    }
    fn finish(&mut self) -> Result<(), Violation> {
        Ok(())
    }
    fn pending(&self) -> Option<String> {
        None
    }
    fn judged(&self) -> u64 {
        1
    }
    fn clone_box(&self) -> Box<dyn DynOracle> {
        Box::new(self.clone())
    }
}

fn picky<const FIXED: bool>() -> Registry {
    let mut registry = registry();
    registry.oracles.push(OracleKind {
        name: "picky",
        about: "",
        invariants: &["Y1"],
        make: || Box::new(Picky::<FIXED>),
    });
    registry
}

#[test]
fn ten_thousand_red_seeds_with_three_causes_and_a_broken_build_are_four_issues() {
    let folder = Folder::new("issues");
    let tracker = triage::Folder(folder.path("issues").into());
    let file = |night: &str, sweeps: &[&str], log| {
        let sweeps: Vec<_> = sweeps.iter().map(|name| folder.path(name).into()).collect();
        let changes = triage::file(&Night::read(night, &sweeps, log), &tracker, |_| Ok(())).unwrap();
        changes.iter().map(|change| change.action).collect::<Vec<_>>()
    };
    let sweep = |registry: Registry, out: &str, arguments: &[&str]| {
        command(&registry, &[&["sweep", "--shrink-time", "300ms", "--out", &folder.path(out)], arguments].concat()).exit
    };
    let red = folder.write("red.toml", &PASSING.replace("\"promise\"", "\"picky\""));
    let negative = folder.write("T01.toml", &planted("T01", ""));
    assert_eq!(sweep(picky::<false>(), "b", &[&red, &negative, "--seeds", "0..10000"]), Exit::Violated);
    let night = Night::read("1", &[folder.path("b").into()], None);
    assert_eq!(night.causes.values().map(|cause| cause.runs).sum::<u64>(), 10_000);
    assert_eq!(file("1", &["b", "never-built"], Some("error[E0308]: mismatched types")), [Action::File; 4]);

    // A green night closes only the build's issue. The others wait until their own scenarios pass.
    assert_eq!(sweep(picky::<true>(), "a", &[&red, "--seeds", "0..30"]), Exit::Passed);
    assert_eq!(file("2", &["a"], None), [Action::Close]);
    let open = tracker.issues().unwrap().into_iter().filter(|issue| issue.state == State::Open);
    let open: Vec<_> = open.map(|it| folder.write(&format!("{}.toml", it.record.key), &it.scenario.unwrap())).collect();
    let open: Vec<&str> = open.iter().map(String::as_str).collect();
    sweep(picky::<false>(), "a", &open[..1]);
    assert_eq!(file("3", &["a"], None), [Action::Update]);
    sweep(picky::<true>(), "a", &open);
    assert_eq!(file("4", &["a"], None), [Action::Close; 3]);

    // A sweep that was killed is an issue, and what it had found by then counts.
    remove_file(folder.path("b/summary.json")).unwrap();
    folder.write("b/results.jsonl", &read_to_string(folder.path("b/results.jsonl")).unwrap()[..100_000]);
    assert_eq!(file("5", &["a", "b"], None), [Action::Reopen, Action::Reopen, Action::Reopen, Action::File]);
}

#[test]
fn the_page_has_one_night_for_each_sweep_however_often_it_was_resumed() {
    let folder = Folder::new("nights");
    let (file, out) = (folder.write("<script>.toml", PASSING), folder.path("out"));
    for (more, nights) in [("--all", 1), ("--json", 2), ("--resume", 2)] {
        assert_eq!(command(&registry(), &["sweep", &file, "--seeds", "0..30", "--out", &out, more]).exit, Exit::Passed);
        let page = read_to_string(folder.path("out/index.html")).unwrap();
        assert_eq!((page.matches("\"began\"").count(), page.matches("<script>").count()), (nights, 1));
    }
}

#[test]
fn the_page_calls_a_check_passed_only_where_the_sweep_was_conclusive() {
    let Some(browser) = Browser::find() else { return };
    let folder = Folder::new("checks");
    let green = folder.write("green.toml", &format!("{PASSING}reached = 'system.exit'"));
    let vacuous = folder.write("vacuous.toml", &format!("{PASSING}reached = 'never.stated'"));
    let sweep = command(&registry(), &["sweep", &green, &vacuous, "--seeds", "0..30", "--out", &folder.path("out")]);
    assert_eq!(sweep.exit, Exit::Vacuous);
    let script =
        r##"return all("#checks tr").slice(1).map((row) => [0, 1, 3].map((at) => row.cells[at].textContent));"##;
    let expected = json!([
        ["untested", "reaches never.stated", vacuous],
        ["inconclusive", "answered", vacuous],
        ["inconclusive", "promise", vacuous],
        ["passed", "answered", green],
        ["passed", "promise", green],
        ["passed", "reaches system.exit", green],
    ]);
    assert_eq!(browser.ask(&folder.path("out/index.html"), "", WIDE, script), expected);
}

#[test]
fn a_fact_that_is_demanded_must_be_reached() {
    let folder = Folder::new("reached");
    let sweep = |facts: &str| {
        let file = folder.write("passing.toml", &format!("{PASSING}reached = {facts}"));
        command(&registry(), &["sweep", &file, "--seeds", "0..30"])
    };
    assert_eq!(sweep("\"system.exit\"").exit, Exit::Passed);
    let printed = sweep("[\"system.exit\", \"system.boots\"]");
    assert!(printed.exit == Exit::Vacuous && printed.out.contains("did you mean system.boot?"), "{}", printed.out);
    assert_eq!(sweep("[1]").exit, Exit::Usage);
}

#[test]
fn a_fact_that_falls_silent_is_missed_until_that_is_learned() {
    let folder = Folder::new("reach");
    let (file, out) = (folder.write("passing.toml", PASSING), folder.path("out"));
    let sweep = |more: &str| command(&registry(), &["sweep", &file, "--seeds", "0..100", more]);
    assert_eq!((sweep("--learn").exit, sweep("--all").exit), (Exit::Passed, Exit::Passed));
    folder.write("passing.toml", &PASSING.replace("power_loss", "pause"));
    let printed = sweep(&format!("--out={out}"));
    assert!(printed.exit == Exit::Vacuous && printed.out.contains("system.exit has fallen silent"), "{}", printed.out);
    let causes: Vec<_> = Night::read("1", &[out.into()], None).causes.into_values().collect();
    assert!(causes.len() == 1 && causes[0].details().contains("system.exit"), "{causes:?}");
    assert_eq!((sweep("--learn").exit, sweep("--all").exit), (Exit::Passed, Exit::Passed));
    folder.write("reach.txt", "# Merged.\n<<<<<<< HEAD\n");
    assert!(sweep("--all").err.contains("reach.txt:2: expected"));
}

#[test]
fn a_change_is_swept_where_its_facts_are_reached_and_its_aimed_runs_replay() {
    let folder = Folder::new("changed");
    let (near, far) = (folder.write("near.toml", &planted("T01", "")), folder.write("far.toml", PASSING));
    let source = folder.write("src.rs", "");
    let sweep = |source: &str| {
        let limits = ["--time", "60s", "--all", "--events", "60000", "--json"];
        command(&registry(), &[&["sweep", &near, &far][..], &limits, &["--changed", source]].concat())
    };
    assert!(sweep(&source).err.contains("--learn first"));
    folder.write("reach.txt", "near.toml fixture.kept 9/9\nfar.toml fixture.asked 9/9\n");
    assert!(sweep(&source).err.contains(" 50 % of the time for"), "what states no fact may matter everywhere");
    folder.write("Cargo.toml", "");
    std::fs::create_dir(folder.path("src")).unwrap();
    let Printed { out, err, .. } = sweep(&folder.write("src/teller.rs", "mark!(\"fixture.kept\")"));
    assert!(err.contains("near.toml, with faults after fixture.kept") && !err.contains("far.toml"), "{err}");
    let (teller, new) = (folder.path("src/teller.rs"), folder.write("new.toml", &format!("seed = 1\n{PASSING}")));
    std::fs::create_dir_all(folder.path("library/src")).unwrap();
    folder.write("library/Cargo.toml", "");
    let library = folder.write("library/src/lib.rs", "");
    let chosen = |other: &str| {
        command(
            &registry(),
            &["sweep", &near, &far, &new, "--time", "60s", "--events", "1", "--changed", &teller, other],
        )
        .err
    };
    assert!(chosen(&library).contains("far.toml") && !chosen(&library).contains("new.toml"), "a library counts too");
    assert!(chosen(&new).contains(&format!("50 % of the time for {new}")), "a new scenario is no old failure");
    let token = out.split([' ', '"', '\'']).find(|word| word.contains(":aim=fixture.kept:")).unwrap();
    assert!(command(&registry(), &["replay", token]).out.contains("the fingerprint is equal"));
}

#[test]
fn the_power_loss_decides_whether_a_missing_sync_loses_data() {
    let folder = Folder::new("deciding");
    let (file, small) = (folder.write("T01.toml", &planted("T01", "")), folder.path("small.toml"));
    let shrink = |seed: u64| {
        command(&registry(), &["shrink", &file, "--seed", &seed.to_string(), "--effort=2", "--out", &small])
    };
    assert!((0..50).any(|seed| shrink(seed).exit != Exit::Usage), "some seed fails");
    let Printed { out: text, err, .. } = command(&registry(), &["explain", &small, "--text"]);
    assert!(text.lines().any(|line| line.contains(" decides, at ") && line.contains("power_loss")), "{text}{err}");
    assert!(text.contains("just before it, 0 of 32 forks fail"), "{text}");
    // This one fails whatever happens.
    let text = command(
        &registry(),
        &["explain", &folder.write("T02.toml", &planted("T02", "caught_by = 'promise'")), "--text"],
    )
    .out;
    assert!(text.contains("No single event decides"), "{text}");
}
