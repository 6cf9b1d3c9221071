//! Checks that the same seed gives the same run: when repeated, on one and on eight threads, in every build profile, on
//! every machine type, and whatever else the registry contains.
//!
//! The fingerprints in `golden/` hold for all builds. A release build writes them, and the debug build of `make test` must
//! match them; so must the release build of `make sweep`, and those for other machines (`make portable`). After a change that
//! is meant to change runs, `make fingerprints` writes them anew.

#![allow(clippy::disallowed_methods)] // a test reads its golden file and its environment

use crate::isolation::known_verdict;
use crate::sweeps::{FIRST_SEEDS, Sweep, files, root, stormproof};
use contract::cell::{Blueprint, blueprint};
use contract::plan::{Core, Plan, PlanError, Role, RoleKind, Site};
use contract::{Actor, Context, Halt, NodeId, ProcessId, Time, inbox, message};
use kernel::{FaultKind, FaultSpec, Settings, Span, World};
use runner::{Registry, Scenario};
use scenario::run::Keep;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use support::bench::{growth, pingpong, quorum, steady};
use support::faults::neighbour;

const SEEDS: u64 = 3;

fn fingerprint(registry: &Registry, file: &str, seed: u64) -> String {
    let path = root().join(file);
    let (seed, path) = (seed.to_string(), path.to_string_lossy());
    let (out, _) = stormproof(registry, &["run", &path, "--seed", &seed, "--json"]);
    let run: serde_json::Value = serde_json::from_str(out.trim()).expect("`run --json` prints one object");
    run["fingerprint"].as_str().expect("every run has a fingerprint").to_owned()
}

/// Like [`fingerprint`], without the reruns in which `run` diagnoses a failure.
fn fingerprint_of_one_run(registry: &Registry, file: &str, seed: u64) -> String {
    let scenario = Scenario::load(&root().join(file).to_string_lossy(), registry).expect("the scenario is sound");
    let finished = scenario.run(registry, seed, Keep::LITTLE).expect("the plan can be built");
    format!("{:016x}", finished.verdict.fingerprint.expect("every run has a fingerprint"))
}

/// Compares lines with a golden file, or rewrites the file on request. Reports only the lines that differ.
fn agrees_with(name: &str, lines: &str) {
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("all/golden").join(name);
    let is_new = std::env::var_os("STORMPROOF_REWRITE").is_some();
    assert!(!is_new || !cfg!(debug_assertions), "only a release build writes them, so that this one compares both");
    if is_new {
        std::fs::write(&golden, lines).expect("the golden file can be written");
    }
    let pinned = std::fs::read_to_string(&golden).unwrap_or_default();
    let others = |these: &str, those: &str| -> Vec<String> {
        let those: BTreeSet<&str> = those.lines().collect();
        these.lines().filter(|line| !those.contains(line)).map(str::to_owned).collect()
    };
    let (changed, were) = (others(lines, &pinned), others(&pinned, lines));
    assert!(
        changed.is_empty() && were.is_empty(),
        "runs differ from golden/{name}; if they should, rewrite it (see the top of this test)\nnow: {changed:#?}\npinned: {were:#?}"
    );
}

#[test]
fn fingerprints_are_those_of_other_builds_and_machines() {
    let registry = scenarios::registry();
    let mut lines = String::new();
    for file in files("scenarios/fast").into_iter().chain(files("scenarios/negative")) {
        for seed in 0..SEEDS {
            let fingerprint = FIRST_SEEDS
                .fingerprint(&file, seed)
                .or_else(|| Some(format!("{:016x}", known_verdict(&file, seed)?.fingerprint?)))
                .unwrap_or_else(|| scenario::run::memoizing(seed, || fingerprint_of_one_run(&registry, &file, seed)));
            lines.push_str(&format!("{file} {seed} {fingerprint}\n"));
        }
    }
    agrees_with("fingerprints.txt", &lines);
}

/// Runs ten virtual seconds with frequent faults.
fn stormy_run(plan: Arc<Plan>, faults: Vec<FaultSpec>, seed: u64) -> World {
    let often = |mut spec: FaultSpec| {
        let fault = spec.fault_mut().expect("it is no action");
        fault.chance_ppm = (4 * fault.chance_ppm).min(200_000);
        FaultSpec { every: Span::millis(200, 1_000), lasts: Span::millis(200, 600), ..spec }
    };
    let faults = faults.into_iter().map(often).collect();
    let mut world = World::new(plan, &Settings { faults, ..Settings::default() }, seed);
    world.run_until(Time(10_000_000_000));
    world
}

/// Faults that affect one of several processes on a machine.
const AMONG_NEIGHBOURS: [FaultKind; 2] = [FaultKind::ProcessLoss, FaultKind::OtherUsers];

#[test]
fn the_kernel_alone_has_the_pinned_fingerprints_under_every_fault() {
    let mut lines = String::new();
    // The kernel only tells an outside service what to do, and there is none without hosted programs.
    let kinds = FaultKind::ALL.into_iter().filter(|kind| *kind != FaultKind::OutsideError);
    let mut unmet = BTreeSet::from_iter(kinds.clone());
    let mut pin = |name: &str, seed: u64, world: &World| {
        lines.push_str(&format!("{name} {seed} {:016x}\n", world.fingerprint()));
        let fired = world.fault_counts().into_iter().filter(|(_, count)| count.fired > 0);
        for (kind, _) in fired {
            unmet.remove(&kind);
        }
    };
    let every = kinds.map(|kind| (kind.name(), vec![kind]));
    for (name, kinds) in every.chain([("quiet", vec![]), ("all", steady::kinds())]) {
        for seed in 1..=2 {
            pin(&format!("steady/{name}"), seed, &stormy_run(steady::plan(true), steady::faults(&kinds), seed));
        }
    }
    // On both sides of the sizes at which an actor's tables change their layout.
    for (many, count) in [(growth::Many::Timers, 1_500), (growth::Many::Questions, 50), (growth::Many::Questions, 500)]
    {
        pin(&format!("growth/{many:?}/{count}"), 1, &stormy_run(Arc::new(growth::plan(many, count)), Vec::new(), 1));
    }
    for kind in AMONG_NEIGHBOURS {
        for seed in 1..=2 {
            let faults = vec![kind.usual(vec![NodeId(0)])];
            pin(&format!("neighbours/{}", kind.name()), seed, &stormy_run(neighbour::plan(), faults, seed));
        }
    }
    pin(
        "family/child_crash",
        1,
        &stormy_run(support::faults::parent::plan(), vec![FaultKind::ChildCrash.usual(vec![NodeId(0)])], 1),
    );
    assert!(unmet.is_empty(), "runs in which a fault never fires pin nothing of it: {unmet:?}");
    for seed in 1..=4 {
        let mut pings = World::new(Arc::new(pingpong::plan(16, 2)), &Settings::default(), seed);
        pings.run_deliveries(10_000);
        let mut appends = World::new(Arc::new(quorum::plan(500)), &Settings::default(), seed);
        appends.run_until(Time(60_000_000_000));
        lines.push_str(&format!("pingpong {seed} {:016x}\n", pings.fingerprint()));
        lines.push_str(&format!("quorum-log {seed} {:016x}\n", appends.fingerprint()));
    }
    agrees_with("kernel.txt", &lines);
}

#[test]
fn sweeps_on_one_and_on_eight_threads_are_equal_to_the_byte() {
    // The sweep on eight threads has already run seed 0 twice.
    let on_one = Sweep::of(&files("scenarios/fast"), 0..2, 1, &["--recheck=0"]).results;
    let on_eight: Vec<_> = FIRST_SEEDS.results.iter().filter(|result| result.seed < 2).cloned().collect();
    assert!(on_one.len() >= 64);
    assert_eq!(on_one, on_eight);
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Nothing;
message!(Nothing = "test.unrelated/1");
inbox! { enum Inbox { Nothing(Nothing) } }

/// An actor that no scenario uses.
#[derive(Clone, Debug)]
struct Unrelated;

impl Actor for Unrelated {
    type Config = ();
    type Inbox = Inbox;
    type Timer = ();
    fn boot((): &(), _: &mut Context<'_, Self>) -> Result<Self, Halt> {
        Ok(Unrelated)
    }
    fn on_message(&mut self, _: ProcessId, _: Inbox, _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
    fn on_timer(&mut self, (): (), _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}

fn unrelated(name: &'static str) -> Role {
    fn build(_: &Site<'_>) -> Result<Arc<dyn Blueprint>, PlanError> {
        Ok(blueprint::<Unrelated>(()))
    }
    Role {
        name,
        about: "does nothing",
        kind: RoleKind::System,
        core: Core::All,
        knobs: &[],
        processes: |_| vec!["unrelated".into()],
        build,
        other_build: None,
    }
}

#[test]
fn an_unrelated_actor_in_the_registry_changes_nothing() {
    let mut crowded = scenarios::registry();
    crowded.roles.insert(0, unrelated("aardvark"));
    crowded.roles.push(unrelated("zebra"));
    for file in files("scenarios/fast").into_iter().step_by(3) {
        assert_eq!(FIRST_SEEDS.fingerprint(&file, 0), Some(fingerprint(&crowded, &file, 0)), "{file}");
    }
}

/// An actor that memoizes a function that is not pure. Its runs repeat, but differ when results are remembered.
#[derive(Clone, Debug)]
struct Impure;

impl Actor for Impure {
    type Config = ();
    type Inbox = Inbox;
    type Timer = ();
    fn boot((): &(), ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        static CALLS: AtomicU64 = AtomicU64::new(0);
        let call = || component::memo::memoized([], |[]| CALLS.fetch_add(10, Relaxed));
        ctx.mark(contract::mark!("impure.called", difference = call().abs_diff(call())));
        Ok(Impure)
    }
    fn on_message(&mut self, _: ProcessId, _: Inbox, _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
    fn on_timer(&mut self, (): (), _: &mut Context<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}

#[test]
fn a_sweep_memoizes_and_reports_a_function_that_is_not_pure() {
    let mut registry = scenarios::registry();
    registry.roles.push(Role { build: |_| Ok(blueprint::<Impure>(())), ..unrelated("impure") });
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("impure.toml");
    std::fs::write(&file, include_str!("../million.toml").replace("edge = 1", "impure = 1, edge = 1")).unwrap();
    let (out, exit) = stormproof(&registry, &["sweep", &file.to_string_lossy(), "--seeds", "0..1", "--recheck", "1"]);
    assert_eq!(exit, runner::Exit::NotDeterministic.into(), "{out}");
    assert!(out.contains("is each memoized function pure?"), "{out}");
}

#[test]
fn seeds_run_in_another_order_are_the_same_runs() {
    let registry = scenarios::registry();
    let file = &files("scenarios/fast")[0];
    let forward: Vec<String> = (0..20).map(|seed| fingerprint(&registry, file, seed)).collect();
    for seed in (0..20).rev() {
        assert_eq!(forward[seed as usize], fingerprint(&registry, file, seed), "seed {seed} after others than before");
    }
}
