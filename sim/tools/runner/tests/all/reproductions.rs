//! A shrunk file fails with the bug and passes with the fix. Most tests here offer the search a smaller file that
//! correct code would fail too.

use crate::fixture::{planted, registry};
use crate::quorum::{needs_the_first, quorum_registry};
use contract::Observed;
use explain::debug::Debugger;
use oracles::{DynOracle, OracleKind, Violation};
use runner::{Registry, Scenario};
use scenario::Verdict;
use scenario::run::Keep;
use search::shrink;
use search::shrink::{Options, Shrunk};
use std::time::Duration;

fn parse(text: &str, registry: &Registry) -> Scenario {
    Scenario::parse("a.toml", text, registry).map_err(|errors| errors.render(false)).unwrap()
}

fn verdict(scenario: &Scenario, registry: &Registry, seed: u64) -> Verdict {
    scenario.run(registry, seed, Keep::LITTLE).unwrap().verdict
}

fn failures(scenario: &Scenario, registry: &Registry, count: usize) -> Vec<Verdict> {
    let all = (0..500).map(|seed| verdict(scenario, registry, seed));
    let failures: Vec<Verdict> = all.filter(Verdict::failed).take(count).collect();
    assert_eq!(failures.len(), count);
    failures
}

fn shrunk(scenario: &Scenario, registry: &Registry, seed: u64) -> Shrunk {
    shrink::shrink(scenario, registry, seed, &Options { time: None, jobs: 1, effort: 1 }, &mut |_| {}).unwrap()
}

/// Shrinks three failures, and checks that each file is red with the defect and green without it.
fn reproductions(text: &str, registry: &Registry) -> Vec<Shrunk> {
    let scenario = parse(text, registry);
    let reproduce = |failure: &Verdict| {
        let shrunk = shrunk(&scenario, registry, failure.seed);
        let mut small = parse(&shrunk.text, registry);
        let seed = small.seed.unwrap();
        assert_eq!(verdict(&small, registry, seed).signature(), failure.signature(), "{}", shrunk.text);
        small.expect.defect = None;
        assert_eq!(verdict(&small, registry, seed).signature(), None, "{}", shrunk.text);
        assert_eq!(small.limits.liveness, scenario.limits.liveness);
        assert_eq!(small.system_nodes(), scenario.system_nodes());
        shrunk
    };
    failures(&scenario, registry, 3).iter().map(reproduce).collect()
}

/// Waits for some facts of one kind, and rejects too many.
#[derive(Clone)]
struct Quota {
    kind: &'static str,
    least: u64,
    most: u64,
    seen: u64,
}

impl DynOracle for Quota {
    fn name(&self) -> &'static str {
        "quota"
    }
    fn observe(&mut self, seen: &Observed) -> Result<(), Violation> {
        self.seen += u64::from(seen.mark.kind == self.kind);
        if self.seen > self.most { Err(Violation::new("quota", "Q1", "too many,\nin two lines")) } else { Ok(()) }
    }
    fn pending(&self) -> Option<String> {
        (self.seen < self.least).then(|| "more facts".to_owned())
    }
    fn judged(&self) -> u64 {
        self.seen
    }
    fn clone_box(&self) -> Box<dyn DynOracle> {
        Box::new(self.clone())
    }
}

fn with_quota(make: fn() -> Box<dyn DynOracle>) -> Registry {
    let mut registry = registry();
    registry.oracles.push(OracleKind { name: "quota", about: "counts facts", invariants: &["Q1"], make });
    registry
}

#[test]
fn what_the_file_states_is_kept() {
    let stated = "[knobs.teller]\npad = \"20..30\"\n[disk]\nprofile = \"strict\"\ncapacity = \"1MiB\"\n";
    let text = planted("T04", stated).replace("\"power_loss\"", "\"power_loss\"\ntarget = \"teller-1\"");
    let origin = parse(&text, &registry());
    for Shrunk { scenario, text, .. } in reproductions(&text, &registry()) {
        // A process crash would do as well, and so would an earlier and shorter one.
        let [fault] = &scenario.faults[..] else { panic!("{text}") };
        assert_eq!((fault.name(), &fault.targets), (origin.faults[0].name(), &origin.faults[0].targets));
        assert!(fault.every.unwrap().least >= Duration::from_millis(200), "{text}");
        assert!(fault.lasts.unwrap().least >= Duration::from_millis(50), "{text}");
        assert!((20..=30).contains(&scenario.groups[0].set["pad"].least), "{text}");
        assert!(scenario.groups[1].set.is_empty(), "no seed changes a workload's knobs: {text}");
        assert_eq!(scenario.hardware.disk.profile, origin.hardware.disk.profile);
        assert_eq!(scenario.hardware.capacity, origin.hardware.capacity);
        assert!(text.contains("# Stuck, not slow: it also fails with 300s to converge."), "{text}");
    }
}

#[test]
fn enough_work_is_left_for_correct_code_to_converge() {
    let registry = with_quota(|| Box::new(Quota { kind: "fixture.kept", least: 14, most: u64::MAX, seen: 0 }));
    for shrunk in reproductions(&planted("T01", "").replace("\"answered\"", "\"quota\""), &registry) {
        assert!(shrunk.after.requests < shrunk.before.requests, "{}", shrunk.text);
    }
}

#[test]
fn enough_time_is_left_for_correct_code_to_converge() {
    let registry = with_quota(|| Box::new(Quota { kind: "fixture.kept", least: 70, most: u64::MAX, seen: 0 }));
    let text = planted("T02", "caught_by = \"promise\"").replace("\"answered\"", "\"quota\"");
    reproductions(&text.replace("\"30s\"", "\"1s\"").replace("[swarm]", "[swarm]\nliveness = false"), &registry);
}

#[test]
fn occurrences_of_one_fault_keep_their_distance() {
    let registry = with_quota(|| Box::new(Quota { kind: "fixture.found", least: 0, most: 3, seen: 0 }));
    let text = planted("T06", "").replace("\"answered\"", "\"answered\", \"quota\"");
    let scenario = parse(&text, &registry);
    for failure in failures(&scenario, &registry, 3) {
        let Shrunk { scenario, text, .. } = shrunk(&scenario, &registry, failure.seed);
        let world = scenario.run(&registry, scenario.seed.unwrap(), Keep::LITTLE).unwrap().world;
        let [first, second] = world.decisions() else { panic!("{text}") };
        let apart = Duration::from_nanos(second.at - first.at);
        assert!(apart >= world.lasting(first) + Duration::from_millis(200), "{text}");
    }
}

#[test]
fn a_run_that_is_only_slow_is_called_so() {
    let registry = with_quota(|| Box::new(Quota { kind: "fixture.kept", least: 80, most: u64::MAX, seen: 0 }));
    let text = planted("T06", "").replace("\"answered\"", "\"quota\"");
    let scenario = parse(&text.replace("\"20s\"", "\"100ms\"").replace("\"30s\"", "\"1s\""), &registry);
    let Shrunk { mut scenario, text, .. } = shrunk(&scenario, &registry, 0);
    assert!(text.contains("# Slow, not stuck: the original run converges within 10s."), "{text}");
    scenario.limits.liveness *= 10;
    assert!(!verdict(&scenario, &registry, scenario.seed.unwrap()).failed(), "{text}");
}

/// Waits for all numbers, and for ever once a teller has restarted. Its reason does not show the progress.
#[derive(Clone, Default)]
struct Grudge {
    kept: u64,
    starts: u64,
}

impl DynOracle for Grudge {
    fn name(&self) -> &'static str {
        "quota"
    }
    fn observe(&mut self, seen: &Observed) -> Result<(), Violation> {
        self.kept += u64::from(seen.mark.kind == "fixture.kept");
        self.starts += u64::from(seen.mark.kind == "fixture.found");
        Ok(())
    }
    fn pending(&self) -> Option<String> {
        (self.kept < 80 || self.starts > 2).then(|| "more facts".to_owned())
    }
    fn judged(&self) -> u64 {
        self.kept
    }
    fn clone_box(&self) -> Box<dyn DynOracle> {
        Box::new(self.clone())
    }
}

#[test]
fn a_candidate_that_works_for_long_without_showing_progress_is_not_taken_for_the_stall() {
    let registry = with_quota(|| Box::<Grudge>::default());
    let text = planted("T06", "").replace("\"answered\"", "\"quota\"").replace("count = 2", "count = 2\nrate = 1");
    let text = text.replace("\"20s\"", "\"3s\"").replace("\"30s\"", "\"200s\"");
    let scenario = parse(&text.replace("[swarm]", "[swarm]\nliveness = false"), &registry);
    let Shrunk { after, text, .. } = shrunk(&scenario, &registry, 0);
    assert!(after.occurrences == 1 && text.contains("# Stuck, not slow"), "{text}");
}

#[test]
fn a_stalled_run_with_patience_ends_soon_after_its_last_progress() {
    let registry = registry();
    let text = planted("T04", "").replace("\"30s\"", "\"300s\"");
    let seed = failures(&parse(&text, &registry), &registry, 1)[0].seed;
    let scenario = scenario::Scenario::parse("a.toml", &text, &registry).ok().unwrap();
    let waits = [None, Some(Duration::from_secs(20))].map(|patience| {
        let mut engine = scenario.engine(&scenario.draw(seed, 1, false).unwrap(), &registry);
        engine.set_patience(patience);
        let ended = scenario::run::conclude(engine).ended();
        assert_eq!(ended.end, scenario::engine::End::NotConverged);
        ended.world.now().since(ended.healed_at.unwrap()).as_secs()
    });
    assert!(waits[0] == 300 && (20..30).contains(&waits[1]), "{waits:?}");
}

#[test]
fn a_failure_in_a_healed_copy_is_shrunk() {
    let open = needs_the_first().replace("every = \"200ms..2s\"\n", "");
    for text in [needs_the_first(), open] {
        for shrunk in reproductions(&text, &quorum_registry()) {
            assert!(shrunk.text.contains("judged on a copy") && shrunk.after.occurrences == 1, "{}", shrunk.text);
        }
    }
}

#[test]
fn the_debugger_steps_through_the_copy_that_fails() {
    let registry = quorum_registry();
    let scenario = parse(&needs_the_first(), &registry);
    for failure in failures(&scenario, &registry, 6) {
        let mut debugger = Debugger::new(&scenario, &registry, failure.seed).unwrap();
        for command in ["run", "back 50", "next 50"] {
            let said = debugger.execute(command).unwrap().lines.join("\n");
            let fingerprint = debugger.timeline.here.engine.world().fingerprint();
            match command {
                "back 50" => assert!(said.contains("healed copy, must converge"), "{said}"),
                _ => assert_eq!((debugger.exit(), Some(fingerprint)), (failure.exit(), failure.fingerprint)),
            }
        }
    }
}
