//! Compares the models of ext4, XFS and btrfs with the real ones: a model must be able to leave whatever they leave.
//!
//! `outcomes.txt` has what real power losses left, so every machine checks those. Root also makes new ones:
//!
//! | variable | effect |
//! |---|---|
//! | `STORMPROOF_SCRIPTS=1000..1300` | the seeds of the scripts; some of them wait for over a minute |
//! | `STORMPROOF_SCRIPTS='put a 10; fsync .'` | runs that script twenty times |
//! | `STORMPROOF_REWRITE=1` | adds the outcomes to `outcomes.txt` |
#![allow(clippy::disallowed_methods, reason = "reads its variables, keeps a fixture and waits for real disks")]

mod images;
mod model;
mod outcome;
mod script;

use contract::machine::LinuxFs;
use images::Images;
use kernel::{DiskExperiment, Weakness, Weaknesses};
use model::Model;
pub use model::PRIVATE;
use outcome::Outcome;
use script::Script;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Mutex;

/// For each script, its outcomes and the file systems that left each.
type Outcomes = BTreeMap<String, BTreeMap<Outcome, BTreeSet<LinuxFs>>>;

/// An outcome that is rarer than this is as good as missing from a sweep.
const DRAWS_MAX: usize = 20_000;
/// Trials mostly wait, for the disk or for a timer.
const TRIALS_AT_ONCE: usize = 4;
const SLOW_TRIALS_AT_ONCE: usize = 48;

#[test]
fn the_models_have_every_recorded_outcome() {
    let recorded = recorded();
    assert!(recorded.len() >= 300, "the fixture has only {} scripts", recorded.len());
    check(&recorded);
}

/// A weakness that no real disk has shown could accuse a correct program, so the book gives a source for each.
#[test]
fn nearly_every_weakness_is_needed_by_a_recorded_outcome() {
    let recorded = recorded();
    let mut unseen = Vec::new();
    for &weakness in Weakness::ALL {
        let without = DiskExperiment { ruled_out: Weaknesses::default().with(weakness), ..DiskExperiment::default() };
        for &linux in weakness.file_systems() {
            // An outcome that is merely rare would seem to need every weakness.
            let needs_it = |script: &Script, outcome| {
                Model::after(linux, script, DiskExperiment::default()).can_leave(outcome, 100)
                    && !Model::after(linux, script, without).can_leave(outcome, 3_000)
            };
            if !each(&recorded).any(|(script, outcome, on)| on == linux && needs_it(&script, outcome)) {
                unseen.push(format!("{} on {}", weakness.name(), linux.name()));
            }
        }
    }
    assert_eq!(unseen, ["torn-page on ext4", "torn-page on xfs"]);
}

#[test]
fn the_models_have_every_outcome_of_this_kernel() {
    const INSIDE: &str = "HAS_OWN_MOUNTS";
    let unshare = || {
        let mut command = Command::new("unshare");
        command.arg("--mount");
        command
    };
    // In a namespace of its own, no mount outlives the test.
    if std::env::var_os(INSIDE).is_none() {
        if !unshare().arg("true").output().is_ok_and(|it| it.status.success()) {
            return skip::optional("only root may mount the images of real file systems");
        }
        let mut again = unshare();
        again.arg(std::env::current_exe().unwrap()).args(["--nocapture", "every_outcome_of_this_kernel"]);
        let output = again.env(INSIDE, "1").output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        eprint!("{said}");
        return assert!(output.status.success());
    }
    if LinuxFs::ALL.iter().any(|linux| skip::lacks(&format!("mkfs.{}", linux.name()))) {
        return;
    }
    let images = match Images::new() {
        Ok(images) => images,
        Err(error) => return skip::optional(format_args!("this machine cannot mount a loop image: {error}")),
    };
    let seen = try_all(&images, &scripts());
    if std::env::var_os("STORMPROOF_REWRITE").is_some() {
        record(&seen);
    }
    check(&seen);
}

fn scripts() -> Vec<Script> {
    // The default has no long wait.
    let wanted = std::env::var("STORMPROOF_SCRIPTS").unwrap_or_else(|_| "1..8".to_owned());
    match wanted.split_once("..") {
        Some((first, end)) => (first.parse().unwrap()..end.parse().unwrap()).map(Script::generate).collect(),
        None => vec![Script(wanted); 20],
    }
}

fn try_all(images: &Images, scripts: &[Script]) -> Outcomes {
    let trials = scripts.iter().flat_map(|script| LinuxFs::ALL.map(|linux| (script, linux)));
    let (slow, quick): (Vec<_>, Vec<_>) = trials.partition(|(script, _)| script.waits_long());
    let (slow, quick, seen) = (Mutex::new(slow), Mutex::new(quick), Mutex::new(Outcomes::new()));
    std::thread::scope(|scope| {
        for queue in [&slow; SLOW_TRIALS_AT_ONCE].into_iter().chain([&quick; TRIALS_AT_ONCE]) {
            let (next, seen) = (|| queue.lock().unwrap().pop(), &seen);
            scope.spawn(move || {
                while let Some((script, linux)) = next() {
                    let outcome = images.outcome(linux, script);
                    let outcome = outcome.unwrap_or_else(|error| panic!("{linux:?}, {}: {error}", script.0));
                    add(&mut seen.lock().unwrap(), &script.0, outcome, linux);
                }
            });
        }
    });
    seen.into_inner().unwrap()
}

fn add(outcomes: &mut Outcomes, script: &str, outcome: Outcome, linux: LinuxFs) {
    outcomes.entry(script.to_owned()).or_default().entry(outcome).or_default().insert(linux);
}

fn each(outcomes: &Outcomes) -> impl Iterator<Item = (Script, &Outcome, LinuxFs)> {
    outcomes.iter().flat_map(|(script, left)| {
        left.iter().flat_map(move |(outcome, on)| on.iter().map(move |linux| (Script(script.clone()), outcome, *linux)))
    })
}

fn check(real: &Outcomes) {
    let mut lacking = String::new();
    for (script, outcome, linux) in each(real) {
        if !Model::after(linux, &script, DiskExperiment::default()).can_leave(outcome, DRAWS_MAX) {
            writeln!(lacking, "{}\n  {}: {outcome}", script.0, linux.name()).unwrap();
        }
    }
    let (missed, all) = (lacking.lines().count() / 2, each(real).count());
    eprintln!("the models lack {missed} of {all} outcomes of {} scripts", real.len());
    assert!(lacking.is_empty(), "after `{}`:\n{lacking}", script::SETUP);
}

fn fixture() -> PathBuf {
    // `tests/unoptimised` builds this file too.
    let mut folders = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let top = folders.find(|it| it.join("Cargo.lock").exists()).unwrap();
    top.join("sim/simulator/kernel/tests/all/real_disks/outcomes.txt")
}

fn recorded() -> Outcomes {
    let (mut outcomes, mut script) = (Outcomes::new(), "");
    let text = std::fs::read_to_string(fixture()).unwrap();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let Some((names, outcome)) = line.split_once(':') else {
            script = line;
            continue;
        };
        for linux in LinuxFs::ALL.into_iter().filter(|it| names.contains(it.name())) {
            add(&mut outcomes, script, Outcome::parse(outcome), linux);
        }
    }
    outcomes
}

fn record(seen: &Outcomes) {
    let mut all = recorded();
    for (script, outcome, linux) in each(seen) {
        add(&mut all, &script.0, outcome.clone(), linux);
    }
    let old = std::fs::read_to_string(fixture()).unwrap();
    let mut text: String = old.split_inclusive('\n').take_while(|line| line.starts_with('#')).collect();
    for (script, left) in &all {
        writeln!(text, "{script}").unwrap();
        for (outcome, on) in left {
            writeln!(text, "  {}: {outcome}", Vec::from_iter(on.iter().map(|it| it.name())).join(" ")).unwrap();
        }
    }
    std::fs::write(fixture(), text).unwrap();
}
