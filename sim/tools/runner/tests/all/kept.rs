//! A failure stays in the folder of a sweep until it is fixed, and nothing there goes before it is replaced.

#![allow(clippy::disallowed_methods, reason = "the tests read and edit a sweep's files")]

use crate::fixture::{Folder, PASSING, Printed, command, planted, registry, teller_without_defects};
use contract::Observed;
use oracles::{DynOracle, OracleKind, Violation};
use runner::{Exit, Registry};
use serde_json::Value;
use std::assert_matches;
use std::fs;
use std::path::{Path, PathBuf};
use triage::Night;

/// Objects to every run with a power loss, until it is fixed.
#[derive(Clone)]
struct Fragile<const FIXED: bool>;

impl<const FIXED: bool> DynOracle for Fragile<FIXED> {
    fn name(&self) -> &'static str {
        "fragile"
    }
    fn observe(&mut self, seen: &Observed) -> Result<(), Violation> {
        if FIXED || seen.mark.kind != "system.exit" { Ok(()) } else { Err(Violation::new("fragile", "F1", "broke")) }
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

/// A scenario with seeds that fail and seeds that pass, and the folder of its sweeps.
struct Project {
    folder: Folder,
    file: String,
    bad: u64,
    good: u64,
}

impl Project {
    fn new(name: &str) -> Project {
        let folder = Folder::new(name);
        // Each seed has the fault, and passes only if that comes too late.
        let text = PASSING.replace("\"promise\"", "\"fragile\"").replace("200ms..2s", "200ms..8s");
        let file = folder.write("a.toml", &format!("swarm.faults = false{text}"));
        let exit = |seed: &u64| command(&fragile::<false>(), &["run", &file, "--seed", &seed.to_string()]).exit;
        let first = |wanted| (0..200).find(|seed| exit(seed) == wanted).unwrap();
        let (bad, good) = (first(Exit::Violated), first(Exit::Passed));
        Project { folder, file, bad, good }
    }

    fn sweep(&self, registry: &Registry, seed: u64, more: &[&str]) -> Printed {
        let (seeds, out) = (format!("{seed}..{}", seed + 1), self.folder.path("out"));
        command(registry, &[&["sweep", &self.file, "--seeds", &seeds, "--out", &out], more].concat())
    }

    fn failures(&self) -> Vec<PathBuf> {
        fs::read_dir(self.folder.path("out/failures")).into_iter().flatten().map(|it| it.unwrap().path()).collect()
    }
}

fn fragile<const FIXED: bool>() -> Registry {
    let mut registry = registry();
    let make = || Box::new(Fragile::<FIXED>) as Box<dyn DynOracle>;
    registry.oracles.push(OracleKind { name: "fragile", about: "", invariants: &["F1"], make });
    registry
}

fn seeds(out: &str) -> Vec<u64> {
    let results = fs::read_to_string(format!("{out}/results.jsonl")).unwrap();
    results.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["seed"].as_u64().unwrap()).collect()
}

#[test]
fn a_stored_failure_fails_every_sweep_until_it_is_fixed() {
    for shrink_time in ["--shrink-time=0", "--shrink-time=1s"] {
        let project = Project::new("unfixed");
        assert_eq!(project.sweep(&fragile::<false>(), project.bad, &[shrink_time]).exit, Exit::Violated);
        let [failure] = &project.failures()[..] else { panic!("{:?}", project.failures()) };
        let stored = || ["token", "minimal.toml"].map(|name| fs::read_to_string(failure.join(name)).ok());
        let before = stored();
        assert_eq!(before[1].is_some(), shrink_time.ends_with('s'));
        // Earlier releases wrote no such file.
        fs::remove_file(failure.join("failure.json")).unwrap();

        for more in [&[shrink_time][..], &[shrink_time, "--resume"]] {
            let Printed { exit, out, err } = project.sweep(&fragile::<false>(), project.good, more);
            assert!(exit == Exit::Violated && out.contains("2 runs, 1 passed, 1 failed"), "{out}{err}");
            assert!(out.contains("an earlier sweep stored this run in") && stored() == before, "{out}{err}");
        }
        let causes = Night::read("1", &[project.folder.path("out").into()], None).causes;
        assert_eq!(Vec::from_iter(causes.values().map(|cause| &cause.title)), ["fragile/F1: broke"]);

        let other = project.folder.write("b.toml", PASSING);
        let printed =
            command(&fragile::<true>(), &["sweep", &other, "--seeds=0..30", "--out", &project.folder.path("out")]);
        assert!(printed.exit == Exit::Passed && printed.err.contains("stays as it is") && stored() == before);

        let Printed { out, err, .. } = project.sweep(&fragile::<true>(), project.bad, &[]);
        assert!(out.contains("1 run, 1 passed") && err.contains("it no longer fails, neither in"), "{out}{err}");
        assert!(project.failures().is_empty() && !Path::new(&project.folder.path("out/.previous")).exists());
    }
}

#[test]
fn a_stored_failure_stays_if_only_its_timing_has_moved() {
    let project = Project::new("moved");
    project.sweep(&fragile::<false>(), project.bad, &["--shrink-time=0"]);
    let token = project.failures()[0].join("token");
    let moved = fs::read_to_string(&token)
        .unwrap()
        .replace(&format!(":seed={}:", project.bad), &format!(":seed={}:", project.good));
    fs::write(&token, moved).unwrap();
    let Printed { exit, err, .. } = project.sweep(&fragile::<false>(), project.good, &["--shrink-time=0"]);
    assert!(exit == Exit::Violated && err.contains("the saved run passes, but"), "{err}");
    for name in ["replay", "explain", "shrink"] {
        let flags: &[&str] = if name == "shrink" { &["--effort=0"] } else { &["--json"] };
        let Printed { out, err, .. } =
            command(&fragile::<false>(), &[&[name, token.to_str().unwrap()], flags].concat());
        assert!(out.contains("fragile/F1: broke"), "{name}: {out}{err}");
    }
}

#[test]
fn the_folder_of_a_planted_defect_goes_when_the_defect_is_no_longer_found() {
    let folder = Folder::new("planted");
    let (file, out) = (folder.write("T01.toml", &planted("T01", "")), folder.path("out"));
    let sweep = |registry| command(&registry, &["sweep", &file, "--seeds=0..50", "--shrink-time=0", "--out", &out]);
    for _ in 0..2 {
        let Printed { exit, err, .. } = sweep(registry());
        assert!(
            exit == Exit::Passed && !err.contains("retrying") && Path::new(&out).join("failures").exists(),
            "{err}"
        );
    }
    let mut roles = registry().roles;
    roles[0] = teller_without_defects();
    sweep(Registry { roles, ..registry() });
    assert!(!Path::new(&out).join("failures").exists());
}

#[test]
fn a_timed_sweep_goes_on_with_new_seeds() {
    let folder = Folder::new("timed");
    let (file, out) = (folder.write("passing.toml", PASSING), folder.path("out"));
    let sweep = |more: &[&str]| {
        let printed = command(&registry(), &[&["sweep", &file, "--out", &out], more].concat());
        assert_matches!(printed.exit, Exit::Passed | Exit::Vacuous, "{}", printed.err);
        seeds(&out)
    };
    let timed = ["--time=1h", "--events=2000"];
    let first = sweep(&timed);
    let second = sweep(&timed);
    assert_eq!((first[0], second[0]), (0, first.len() as u64));
    assert_eq!(sweep(&[&timed[..], &["--resume"]].concat()), second);
    assert_eq!(sweep(&[&timed[..], &["--seeds=1..2"]].concat())[0], 1);
    assert_eq!(sweep(&timed)[0], second.last().unwrap() + 1);
}

#[test]
fn a_sweep_that_cannot_start_changes_nothing() {
    let project = Project::new("refused");
    project.sweep(&fragile::<false>(), project.bad, &["--shrink-time=0"]);
    let files = ["index.html", "summary.json", "results.jsonl", "sweep.json"];
    let read = || files.map(|name| fs::read(project.folder.path(&format!("out/{name}"))).unwrap());
    let before = read();
    project.folder.write("reach.txt", "<<<<<<< HEAD\n");
    for more in [&[][..], &["--resume"]] {
        assert!(project.sweep(&fragile::<false>(), project.bad, more).err.contains("reach.txt:1: expected"));
        assert!(read() == before && project.failures().len() == 1);
    }
}
