//! Liveness checks on copies of a run: failures that show only while a minority stays broken, and runs that could not
//! have recovered.

use crate::fixture::{Folder, Printed, command, planted, registry};
use crate::quorum::{QUORUM, needs_the_first, quorum_registry};
use contract::{NodeId, Observed, ProcessId};
use oracles::{DynOracle, OracleKind, Violation};
use runner::{Exit, Scenario};
use scenario::liveness::AT_THE_END;
use serde_json::Value;
use std::collections::BTreeSet;

fn run(args: &[&str]) -> Printed {
    command(&quorum_registry(), args)
}

fn scenario(text: &str) -> Scenario {
    Scenario::parse("a.toml", text, &quorum_registry()).expect("the scenario is right")
}

fn nodes(ids: &[u32]) -> BTreeSet<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

#[test]
fn a_system_that_needs_a_majority_converges_around_every_core() {
    let folder = Folder::new("majority");
    let file = folder.write("quorum.toml", QUORUM);
    let printed = run(&["sweep", &file, "--seeds", "0..150", "--recheck", "10"]);
    assert_eq!(printed.exit, Exit::Passed, "{}", printed.out);
}

#[test]
fn a_client_that_needs_one_node_is_found_on_a_copy_only_and_the_report_says_for_whom_it_waits() {
    let folder = Folder::new("minority");
    let file = folder.write("T06.toml", &needs_the_first());
    let blind = folder.write("blind.toml", &format!("{}[swarm]\nliveness = false\n", needs_the_first()));
    let hidden = run(&["sweep", &blind, "--seeds", "0..60"]);
    assert!(hidden.out.contains("was missed by convergence in 60 seeds"), "{}", hidden.out);
    let found = run(&["sweep", &file, "--seeds", "0..60"]);
    assert_eq!(found.exit, Exit::Passed, "{}", found.out);

    // Without a tempo, every seed may make copies.
    let file = folder.write("copies.toml", &format!("{}[swarm]\ntempo = false\n", needs_the_first()));
    let seeds = (0..120).map(|seed| run(&["run", &file, "--seed", &seed.to_string()]));
    let failures: Vec<Printed> = seeds.filter(|printed| printed.out.contains("NOT CONVERGED")).collect();
    assert!(failures.len() > 6, "{} of 120 seeds", failures.len());
    for printed in &failures {
        assert_eq!(printed.exit, Exit::NotConverged, "{}", printed.out);
        assert!(printed.out.contains("NOT CONVERGED  by convergence, invariant LIVE"), "{}", printed.out);
        assert!(printed.out.contains("judged on a copy of the run that was healed at "), "{}", printed.out);
        assert!(printed.out.contains("keeper-0 stays broken for good"), "{}", printed.out);
        assert!(printed.out.contains("writer-0/client sent "), "{}", printed.out);
        let token = printed.out.lines().last().unwrap().split(' ').next_back().unwrap();
        let replayed = run(&["replay", token]);
        assert_eq!(replayed.exit, Exit::NotConverged);
        assert!(replayed.out.contains("it still fails the same way\nthe fingerprint is equal"), "{}", replayed.out);
    }
    let seed = failures[0].out.lines().find_map(|line| line.strip_prefix("seed ")).unwrap().trim();
    let printed = run(&["run", &file, "--seed", seed, "--check-determinism"]);
    assert_eq!(printed.exit, Exit::NotConverged, "a second run and copied engines end alike: {}", printed.out);
    let all: String = failures.iter().map(|printed| &*printed.out).collect();
    for reason in ["lost (keeper-0/main is down), none answered", "lost (the link is cut by partition), none answered"]
    {
        assert!(all.contains(reason), "{reason}: {all}");
    }
}

/// Fails at rest if the first keeper was excused, and never stops waiting if the second one was.
#[derive(Clone, Default)]
struct Unforgiving(BTreeSet<ProcessId>);

impl DynOracle for Unforgiving {
    fn name(&self) -> &'static str {
        "unforgiving"
    }
    fn observe(&mut self, _: &Observed) -> Result<(), Violation> {
        Ok(())
    }
    fn finish(&mut self) -> Result<(), Violation> {
        if self.0.contains(&ProcessId(0)) { Err(Violation::new(self.name(), "U1", "excused")) } else { Ok(()) }
    }
    fn pending(&self) -> Option<String> {
        self.0.contains(&ProcessId(1)).then(|| "the second keeper".to_owned())
    }
    fn excuse(&mut self, process: ProcessId) {
        self.0.insert(process);
    }
    fn judged(&self) -> u64 {
        1
    }
    fn clone_box(&self) -> Box<dyn DynOracle> {
        Box::new(self.clone())
    }
}

#[test]
fn a_copy_with_nothing_broken_gets_the_same_verdict_whether_it_runs_or_reads_the_facts_of_the_original() {
    let mut registry = quorum_registry();
    let make = || -> Box<dyn DynOracle> { Box::new(Unforgiving::default()) };
    registry.oracles.push(OracleKind { name: "unforgiving", about: "needs two keepers", invariants: &["U1"], make });
    let (passing, _) = QUORUM.split_once("[[fault]]").expect("it has faults");
    let text = format!("{passing}[expect]\noracles = ['convergence', 'unforgiving']\n");
    let scenario = Scenario::parse("a.toml", &text, &registry).expect("the scenario is right");
    let mut exits = Vec::new();
    for seed in 0..40 {
        let drawn = scenario.draw(seed, 0, false).expect("it can be built");
        let mut reading = scenario.checked_engine(&registry, &drawn);
        reading.checks.retain(|check| check.at == AT_THE_END);
        // Only the last copy is checked by the run's own facts, so the first of two equal ones always runs.
        let mut running = reading.clone();
        if let (Some(at), Some(check)) = (reading.clone().ended().healed_at, reading.checks.back()) {
            running.checks = vec![scenario::liveness::Check { at, ..check.clone() }; 2].into();
        }
        let [read, ran] =
            [reading, running].map(|it| scenario.finish(seed, scenario::run::conclude(it).ended()).verdict);
        assert_eq!(read, ran, "seed {seed}");
        exits.push(read.exit());
    }
    assert!([Exit::Passed, Exit::Violated, Exit::NotConverged].iter().all(|exit| exits.contains(exit)), "{exits:?}");
}

#[test]
fn checks_are_drawn_by_the_seed_and_every_core_has_what_its_roles_need() {
    let scenario = scenario(&format!("{QUORUM}[swarm]\ntempo = false\n"));
    let everybody = scenario.all_nodes().len();
    let (mut counts, mut partial) = ([0; 3], 0);
    for seed in 0..400 {
        let drawn = scenario.draw(seed, 0, false).expect("it can be built");
        let checks = scenario.draw_checks(&drawn);
        assert_eq!(checks, scenario.draw_checks(&drawn), "seed {seed}");
        assert!(checks.is_sorted_by_key(|check| check.at));
        counts[checks.iter().filter(|check| check.at != AT_THE_END).count()] += 1;
        for check in &checks {
            let keepers = check.core.iter().filter(|node| node.0 < 3).count();
            assert!(keepers >= 2 && check.core.contains(&NodeId(3)), "seed {seed}: {check:?}");
            assert!(check.at != AT_THE_END || check.core.len() < everybody, "the run itself heals everybody");
            assert!(check.at == AT_THE_END || check.at.0 <= 1 + drawn.safety.as_nanos() as u64);
            partial += u32::from(keepers == 2);
        }
    }
    assert!(counts.iter().all(|count| *count > 100), "{counts:?}");
    assert!(partial > 200, "{partial}");
}

#[test]
fn with_a_tempo_only_some_seeds_pay_for_copies() {
    let scenario = scenario(QUORUM);
    let has_checks = |seed: &u64| !scenario.draw_checks(&scenario.draw(*seed, 0, false).unwrap()).is_empty();
    assert!((40..130).contains(&(0..400).filter(has_checks).count()));
}

#[test]
fn nothing_stays_broken_from_before_the_first_fault_on() {
    let late = "[[fault]]\nkind = \"process_crash\"\nevery = \"6s..9s\"\n";
    let (text, rest) = QUORUM.split_once("[[fault]]").expect("it has faults");
    let expect = rest.find("[expect]").map_or("", |at| &rest[at..]);
    let scenario = scenario(&format!("{text}{late}{expect}"));
    let checks = (0..400).flat_map(|seed| {
        let drawn = scenario.draw(seed, 0, false).expect("it can be built");
        scenario.draw_checks(&drawn)
    });
    let first = checks.map(|check| check.at).min().expect("some seeds check liveness");
    assert!((6_000_000_000..7_000_000_000).contains(&first.0), "{first:?}");
}

#[test]
fn a_core_leaves_out_what_is_broken_and_a_run_is_unrecoverable_only_beyond_the_budget_or_with_too_few_whole_nodes_in_its_core()
 {
    let mut scenario = scenario(QUORUM);
    let core = |stricken, damaged| scenario.leave_out(&nodes(&[0, 1, 3]), &nodes(stricken), &nodes(damaged));
    assert_eq!(core(&[1], &[]), nodes(&[0, 2, 3]), "what is broken stays so");
    assert_eq!(core(&[2, 3], &[]), nodes(&[0, 1, 3]), "2 is left out already");
    assert_eq!(core(&[0, 1, 2], &[]), nodes(&[0, 1, 3]), "nobody is better");
    assert_eq!(core(&[1], &[0]), nodes(&[1, 2, 3]), "without whole data no core converges");
    assert_eq!(core(&[1], &[1]), nodes(&[0, 2, 3]));
    let whole = scenario.all_nodes();
    assert_eq!(scenario.hopeless(&nodes(&[]), &whole), None);
    assert_eq!(scenario.hopeless(&nodes(&[]), &nodes(&[0, 1, 3])), None, "a majority is enough");
    let beyond = scenario.hopeless(&nodes(&[1]), &whole).expect("nothing may be damaged");
    assert_eq!(beyond, "faults destroyed data on keeper-1, more than the budget allows");
    scenario.budget.damage = vec![1, 0];
    assert_eq!(scenario.hopeless(&nodes(&[1]), &whole), None, "the copies of the others are left");
    assert_eq!(scenario.hopeless(&nodes(&[1]), &nodes(&[0, 2, 3])), None, "the core is whole");
    let lacks = scenario.hopeless(&nodes(&[1]), &nodes(&[0, 1, 3])).expect("one whole keeper is no majority");
    assert_eq!(lacks, "a core needs 2 of 3 keeper nodes, and has 1 with intact data");
    assert!(scenario.hopeless(&nodes(&[0, 1]), &whole).is_some());
}

/// A single node loses the only disk.
const SINGLE: &str = r#"
title  = "the only disk is lost"
nodes  = { single = 1 }
limits = { requests = 40, safety = "20s", liveness = "20s" }
[[workload]]
name = "writer"
[[fault]]
kind = "host_loss"
at   = "3s"
[budget]
unsurvivable = true
[swarm]
safety = false
[expect]
oracles = ["convergence"]
"#;

#[test]
fn a_run_that_nothing_could_repair_is_excused_and_counted_apart() {
    let folder = Folder::new("hopeless");
    let file = folder.write("single.toml", SINGLE);
    let printed = run(&["run", &file, "--json"]);
    assert_eq!(printed.exit, Exit::Passed, "{}", printed.out);
    let object: Value = serde_json::from_str(&printed.out).unwrap();
    let warning = object["warnings"][0].as_str().expect("a warning").to_owned();
    assert!(warning.starts_with("hopeless: not converged"), "{warning}");
    assert!(warning.ends_with("faults destroyed data on single-0, more than the budget allows"), "{warning}");
    let printed = run(&["run", &file]);
    assert!(printed.out.contains(&format!("EXCUSED\n  warning: {warning}")), "{}", printed.out);

    let printed = run(&["sweep", &file, "--seeds", "0..20"]);
    assert_eq!(printed.exit, Exit::Vacuous, "{}", printed.out);
    assert!(printed.out.starts_with("INCONCLUSIVE ") && !printed.out.contains("PASSED"), "{}", printed.out);
    let said = format!("no run was checked to its end; seed 0: {warning}");
    assert!(printed.out.contains(&said) && printed.out.contains(": 20 runs, 20 excused"), "{}", printed.out);
    let printed = run(&["sweep", &file, "--seeds", "0..20", "--json"]);
    let summary: Value = serde_json::from_str(printed.out.lines().last().unwrap()).unwrap();
    let scenario = &summary["scenarios"][0];
    assert_eq!((&scenario["warned"], &scenario["warning"]["seed"]), (&20.into(), &0.into()));
    assert_eq!((&scenario["excused"], &object["excused"]), (&20.into(), &true.into()));
}

#[test]
fn a_run_beyond_its_budget_is_given_up_when_nothing_moves() {
    let extended = scenario(&SINGLE.replace(r#"liveness = "20s""#, r#"liveness = "600s""#));
    let verdict = extended.run(&quorum_registry(), 0, scenario::run::Keep::LITTLE).unwrap().verdict;
    assert!(verdict.warnings()[0].starts_with("hopeless: not converged"), "{verdict:?}");
    assert!((50..90).contains(&(verdict.virtual_time / 1_000_000_000)), "{verdict:?}");
}

#[test]
fn what_an_oracle_could_not_decide_is_said() {
    let folder = Folder::new("undecided");
    let file = folder.write("unsure.toml", &QUORUM.replace("\"promise\"", "\"unsure\""));
    let printed = run(&["run", &file]);
    assert!(printed.out.contains("undecided: oracle unsure could not decide 3 facts"), "{}", printed.out);
    let object: Value = serde_json::from_str(&run(&["run", &file, "--json"]).out).unwrap();
    assert_eq!(object["undecided"]["unsure"], 3);
    assert!(printed.exit == Exit::Vacuous && printed.out.contains("3 facts undecided: make"), "{}", printed.out);
}

#[test]
fn an_undecided_run_makes_a_sweep_inconclusive_also_for_a_regression() {
    let folder = Folder::new("undecided-sweep");
    for expect in ["[expect]", "[expect]\nsignature = 'gone'"] {
        let text = QUORUM.replace("\"promise\"", "\"unsure\"").replace("[expect]", expect);
        let Printed { exit, out, .. } =
            run(&["sweep", &folder.write("a.toml", &format!("seed = 1\n{text}")), "--seeds=1..3"]);
        assert!(exit == Exit::Vacuous && out.contains("undecided in 2 runs, the first with seed 1: make"), "{out}");
    }
}

/// A teller keeps numbers, and its machine comes back with an empty disk.
const GONE: &str = r#"
title  = "what was kept is gone with its disk"
nodes  = { teller = 1 }
limits = { requests = 40, safety = "20s", liveness = "20s" }
[[workload]]
name = "burst"
[[fault]]
kind = "host_loss"
at   = "1s"
[swarm]
safety = false
knobs  = false
[expect]
oracles = ["promise"]
"#;

#[test]
fn a_loss_is_no_lie_where_faults_destroyed_more_than_the_budget_allows() {
    let judge = |budget: &str| {
        let text = format!("{GONE}[budget]\n{budget}\n");
        let scenario = Scenario::parse("gone.toml", &text, &registry()).expect("the file is sound");
        scenario.run(&registry(), 1, scenario::run::Keep::LITTLE).expect("it can be built").verdict
    };
    let within = judge("damage = { teller = 1 }");
    assert_eq!((within.exit(), within.invariant()), (Exit::Violated, Some("K1")));
    let beyond = judge("unsurvivable = true");
    assert_eq!((beyond.exit(), beyond.warnings().len()), (Exit::Passed, 1), "{:?}", beyond.lines());
    let warning = &beyond.warnings()[0];
    assert!(
        warning.starts_with("hopeless: promise/K1: a kept number is gone after a restart, faults destroyed"),
        "{warning}"
    );
}

#[test]
fn an_extreme_knob_excuses_a_stall_only_if_it_could_be_the_cause() {
    let folder = Folder::new("far-knob");
    let file = folder.write("T04.toml", &planted("T04", ""));
    let registry = registry();
    let scenario = Scenario::load(&file, &registry).unwrap();
    let run_with = |name: &str, knob: &str, value: u64| {
        let has_value = |seed: &u64| scenario.draw(*seed, 1, false).unwrap().knobs[0].get(knob) == value;
        let seed = (0..2_000).find(has_value).unwrap();
        let flag = if name == "run" { format!("--seed={seed}") } else { format!("--seeds={seed}..{}", seed + 1) };
        command(&registry, &[name, &file, &flag])
    };
    let Printed { exit, out, .. } = run_with("run", "page_bytes", 65_536);
    assert!(exit == Exit::Vacuous && out.contains("so this may be a bug"), "{out}");
    assert!(run_with("sweep", "page_bytes", 65_536).out.contains("1 of 1 run stalled, the first with seed"));
    assert!(run_with("run", "patience", 5_000_000_000).out.contains("EXCUSED"));
}

#[test]
fn a_run_waits_for_a_client_that_begins_after_the_others_are_done() {
    let mut registry = registry();
    registry.roles.push(contract::plan::Role { name: "late", ..registry.roles[1] });
    let folder = Folder::new("late");
    let run_for = |liveness: &str| {
        let text = format!(
            "title = 'one client begins after a second'
            nodes.teller = 1
            limits = {{ requests = 1, safety = '100ms', liveness = '{liveness}' }}
            swarm = {{ safety = false, liveness = false, knobs = false, tempo = false }}
            workload = [{{ name = 'burst', rate = 1000.0 }}, {{ name = 'late', rate = 1.0 }}]
            expect.oracles = ['promise', 'answered']"
        );
        command(&registry, &["run", &folder.write("late.toml", &text), "--seed", "0"]).out
    };
    let (patient, hasty) = (run_for("5s"), run_for("300ms"));
    assert!(patient.contains("fixture.kept 2") && !patient.contains("reported nothing"), "{patient}");
    assert!(hasty.contains("fixture.kept 1") && hasty.contains("a client reported nothing"), "{hasty}");
}
