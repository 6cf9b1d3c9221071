//! Clusters of OS processes: killed, stopped, filled up, restarted, and never left behind.
//!
//! This test binary is also the program that is spawned: with [`CHILD`] set, the test [`ENTRY`] reads its
//! assignment and becomes one process of the plan. What libtest itself prints then are foreign lines.

use crate::common::{Client, ClientPlan, Ledger, LedgerRules, eventually, in_system, of_kind};
use contract::cell::{Blueprint, blueprint};
use contract::host::Liveness;
use contract::{Duration, NodeId, Observed, Pid, ProcessId};
use host::cluster::{How, RunLog};
use host::{
    Assignment, Cluster, ClusterConfig, Injection, Limits, LinkFault, Outage, Planned, ProcessConfig, Seat, drive,
    identity, run_process,
};
use kit::conformance;
use kit::conformance::{Case, Next, PATIENCE as TIMEOUT};
use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use tempfile::TempDir;

/// Names the role of a spawned copy of this binary.
const CHILD: &str = "STORMPROOF_HOST_TEST_CHILD";
/// The test through which a spawned copy enters.
const ENTRY: &str = "cluster::a_quiet_cluster_does_its_work_and_stops_when_asked";
/// Begins the names of the roles that run a case of [`kit::conformance::cases`], whose number follows.
const CASE: &str = "case ";
const LEDGER: ProcessId = ProcessId(0);
const CLIENT: ProcessId = ProcessId(1);
const LEDGER_NODE: NodeId = NodeId(0);
const LIMIT: Duration = Duration::from_secs(60);

/// What the spawned program runs: the plan that a scenario would give.
fn plan(role: &str, process: ProcessId) -> Arc<dyn Blueprint> {
    if let Some(case) = role.strip_prefix(CASE) {
        let cases = conformance::cases();
        let (_, _, blueprint) = cases[case.parse::<usize>().unwrap()].processes().nth(process.0 as usize).unwrap();
        return Arc::clone(blueprint);
    }
    let halt_at = if role == "halting" { Some(20) } else { None };
    let panic_at = if role == "panicking" { Some(20) } else { None };
    let (count, body) = match role {
        "filling" => (400, 2_000),
        "endless" => (1_000_000, 100),
        _ => (400, 100),
    };
    match process {
        LEDGER => blueprint::<Ledger>(LedgerRules { halt_at, panic_at, slow: Duration::from_millis(1) }),
        _ => blueprint::<Client>(ClientPlan { server: LEDGER, first: 1, count, body, window: 4 }),
    }
}

fn run_child(role: &str) {
    if role == "parent" {
        return doomed_parent();
    }
    // Ends the line that libtest has begun, so that the first fact stands on its own.
    println!();
    let assignment = Assignment::receive().unwrap();
    let blueprint = plan(role, assignment.process);
    let status = run_process(ProcessConfig {
        assignment,
        blueprint,
        limits: Limits::default(),
        seed: None,
        stop_at_stdin_end: true,
        door: None,
    });
    std::process::exit(i32::from(status.code()));
}

fn command(role: impl Into<String>) -> impl FnMut(ProcessId) -> Command + 'static {
    let role = role.into();
    move |_| {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args([ENTRY, "--exact", "--nocapture", "--test-threads=1"]).env(CHILD, &role);
        command
    }
}

fn config(dir: &TempDir) -> ClusterConfig {
    let seat = |name: &str, node| Seat { name: name.to_owned(), node: NodeId(node) };
    ClusterConfig {
        cluster: 5,
        seats: vec![seat("ledger-0/ledger", 0), seat("client-0/client", 1)],
        run_dir: dir.path().to_owned(),
        small_disks: BTreeMap::new(),
        restart_after: Duration::from_millis(20),
        facts_max: 1_000_000,
    }
}

fn start(config: ClusterConfig, role: &'static str) -> Cluster {
    Cluster::start(config, command(role)).unwrap()
}

/// Drives until the client has `count` answers.
fn drive_to(cluster: &mut Cluster, planned: Vec<Planned>, count: usize) {
    drive_on(cluster, planned, 0, count);
}

/// Drives until the client has `count` answers after the first `known` facts.
fn drive_on(cluster: &mut Cluster, mut planned: Vec<Planned>, mut known: usize, count: usize) {
    let mut answered = 0;
    let reached = cluster.drive(&mut planned, LIMIT, &mut known, |seen| {
        answered += of_kind(seen, "test.answered").len();
        answered >= count
    });
    assert_eq!(reached, Ok(true), "only {answered} answers");
}

fn crash_at(millis: u64, process: ProcessId) -> Planned {
    let down = Duration::from_millis(30);
    Planned { at: Duration::from_millis(millis), strike: Injection::Crash { process, down } }
}

/// Every answered id was stored before, once; each recovery finds exactly what was stored before it.
fn judge(log: &RunLog) {
    assert_eq!(log.facts_lost, 0);
    let (mut stored, mut answered) = (BTreeSet::new(), BTreeSet::new());
    let mut maybe = 0;
    for seen in &log.facts {
        let id = seen.mark.number("id").unwrap_or(0);
        match &*seen.mark.kind {
            "test.stored" => assert!(stored.insert(id), "{id} was stored twice"),
            "test.answered" => {
                assert!(answered.insert(id), "{id} was answered twice");
            }
            "test.recovered" => {
                // One record may have been stored without having been marked when the process was killed.
                let count = seen.mark.number("count").unwrap() as usize;
                assert!(
                    count >= stored.len() + maybe && count <= stored.len() + maybe + 1,
                    "{count} of {}",
                    stored.len()
                );
                maybe = count - stored.len();
            }
            _ => {}
        }
    }
    assert!(answered.len() <= stored.len() + maybe);
    assert!(answered.difference(&stored).count() <= maybe, "an answer to something that was never stored");
}

fn boots(log: &RunLog, process: ProcessId) -> Vec<u32> {
    let boots = of_kind(&log.facts, "system.boot").into_iter().filter(|seen| seen.process == process);
    boots.map(|seen| seen.incarnation).collect()
}

fn exits(log: &RunLog, process: ProcessId) -> Vec<&Observed> {
    of_kind(&log.facts, "system.exit").into_iter().filter(|seen| seen.process == process).collect()
}

fn tally(log: &RunLog, kind: &str) -> (u64, u64) {
    log.faults.iter().find(|tally| tally.kind == kind).map(|tally| (tally.asked, tally.fired)).unwrap()
}

#[test]
fn a_quiet_cluster_does_its_work_and_stops_when_asked() {
    if let Ok(role) = std::env::var(CHILD) {
        return run_child(&role);
    }
    let dir = TempDir::new().unwrap();
    let mut cluster = start(config(&dir), "plain");
    drive_to(&mut cluster, Vec::new(), 400);
    cluster.state_files().unwrap();
    let log = cluster.finish().unwrap();
    judge(&log);
    let files = of_kind(&log.facts, "system.files").into_iter().map(|seen| seen.mark.to_string());
    let expected = ["system.files node=0 names=[\"ledger.log\"]", "system.files node=1 names=[]"];
    assert_eq!(files.collect::<Vec<_>>(), expected);
    assert_eq!(of_kind(&log.facts, "test.stored").len(), 400);
    assert!(log.exits.iter().all(|exit| exit.how == How::Code(0) && exit.asked), "{:?}", log.exits);
    assert_eq!((boots(&log, LEDGER), boots(&log, CLIENT)), (vec![1], vec![1]));
    let stats = of_kind(&log.facts, "system.stats");
    assert_eq!(stats.len(), 2);
    assert!(stats.iter().all(|stats| stats.mark.number("frames_sent") >= Some(400)), "{stats:?}");
    assert!(log.foreign_lines > 0, "libtest's own lines were told apart");
    assert!(log.facts.is_sorted_by_key(|seen| seen.at));
    assert_eq!((log.faults.len(), log.skipped.len()), (0, 0));
}

#[test]
fn killed_processes_come_back_and_lose_nothing() {
    let dir = TempDir::new().unwrap();
    let mut cluster = start(config(&dir), "endless");
    let (mut known, mut planned) = (0, Vec::new());
    // Each incarnation is killed in the middle of its work, however long it takes to boot.
    for incarnation in 1..=5 {
        let mut stored = 0;
        let has_worked = cluster.drive(&mut planned, LIMIT, &mut known, |seen| {
            stored += of_kind(seen, "test.stored").iter().filter(|it| it.incarnation == incarnation).count();
            stored >= 80
        });
        assert_eq!(has_worked, Ok(true), "incarnation {incarnation}");
        planned.push(crash_at(0, LEDGER));
    }
    // This includes the requests that the kills interrupted.
    let sent = of_kind(&cluster.facts_after(0), "test.stored").len();
    let mut answered = 0;
    let is_complete = cluster.drive(&mut Vec::new(), LIMIT, &mut 0, |seen| {
        answered +=
            of_kind(seen, "test.answered").iter().filter(|it| it.mark.number("id") <= Some(sent as u64)).count();
        answered == sent
    });
    assert_eq!(is_complete, Ok(true), "{answered} of {sent} answers");
    let log = cluster.finish().unwrap();
    judge(&log);
    let (asked, fired) = tally(&log, "process_crash");
    assert_eq!((asked, fired), (4, 4));
    let killed = log.exits.iter().filter(|exit| exit.how == How::Signal(9));
    assert_eq!(killed.count() as u64, fired);
    assert_eq!(exits(&log, LEDGER).len() as u64, fired);
    assert_eq!(boots(&log, LEDGER), (1..=fired as u32 + 1).collect::<Vec<u32>>());
    for exit in exits(&log, LEDGER) {
        assert_eq!(exit.mark.text("reason"), Some("crash"));
        let mut own = log.facts.iter().filter(|seen| (seen.process, seen.incarnation) == (LEDGER, exit.incarnation));
        assert_eq!(own.next_back(), Some(exit), "nothing is heard of an incarnation after its exit");
    }
}

#[test]
fn a_paused_node_states_nothing_meanwhile_and_goes_on_afterwards() {
    let dir = TempDir::new().unwrap();
    let mut cluster = start(config(&dir), "plain");
    drive_to(&mut cluster, Vec::new(), 20);
    let lasts = Duration::from_millis(700);
    assert_eq!(cluster.pause(LEDGER_NODE, lasts).unwrap(), 1);
    let from = cluster.started() + cluster.elapsed();
    // A kill during the pause must not bring the machine back early.
    cluster.inject(Injection::Crash { process: LEDGER, down: Duration::ZERO }).unwrap();
    drive_to(&mut cluster, Vec::new(), 400);
    let log = cluster.finish().unwrap();
    judge(&log);
    assert_eq!(tally(&log, "pause"), (1, 1));
    // A stop needs a moment to reach every thread; the pause is much longer than that.
    let margin = Duration::from_millis(200);
    let quiet = |seen: &&Observed| seen.at > from + margin && seen.at < from + (lasts - margin);
    let broken: Vec<String> = log
        .facts
        .iter()
        .filter(|seen| seen.process == LEDGER)
        .filter(quiet)
        .map(|seen| seen.mark.to_string())
        .collect();
    assert_eq!(broken, Vec::<String>::new());
    assert_eq!(boots(&log, LEDGER), [1, 2]);
}

fn outage(kind: &'static str, fault: LinkFault) -> Outage {
    let lasts = Duration::from_millis(600);
    Outage { kind, node: LEDGER_NODE, peers: vec![NodeId(1)], outward: true, inward: true, fault, lasts }
}

#[test]
fn every_fault_of_links_has_its_effect_and_work_goes_on_after_it() {
    let dir = TempDir::new().unwrap();
    let mut cluster = start(config(&dir), "endless");
    let spans = (Duration::from_millis(20), Duration::from_millis(60));
    let outages = [
        outage("partition", LinkFault::Cut),
        outage("loss", LinkFault::Lose { chance: 0.3 }),
        outage("clog", LinkFault::Hold),
        outage("delay_tail", LinkFault::Late { chance: 0.3, by: spans }),
        outage("duplication", LinkFault::Repeat { chance: 0.3, after: spans }),
        outage("half_open", LinkFault::HalfOpen),
        outage("reset", LinkFault::Reset),
        outage("slow_receiver", LinkFault::SlowReader { by: spans.0 }),
    ];
    drive_to(&mut cluster, Vec::new(), 20);
    for outage in &outages {
        cluster.inject(Injection::Outage(outage.clone())).unwrap();
        let over = cluster.elapsed() + outage.lasts;
        assert_eq!(cluster.drive(&mut Vec::new(), over, &mut 0, |_| false), Ok(false));
        let known = cluster.facts_after(0).len();
        drive_on(&mut cluster, Vec::new(), known, 20);
    }
    let log = cluster.finish().unwrap();
    judge(&log);
    for outage in outages {
        let (asked, fired) = tally(&log, outage.kind);
        assert!(asked == 1 && fired > 0, "{}: {asked} asked, {fired} fired", outage.kind);
    }
    assert!(log.exits.iter().all(|exit| exit.asked), "{:?}", log.exits);
    let torn = of_kind(&log.facts, "system.stats").into_iter().filter_map(|stats| stats.mark.number("end_torn"));
    assert!(torn.sum::<u64>() > 0, "a reset breaks a frame");
}

#[test]
fn injected_disk_errors_meet_recoveries_too_and_are_marked_as_injected() {
    let dir = TempDir::new().unwrap();
    let mut cluster = start(config(&dir), "endless");
    drive_to(&mut cluster, Vec::new(), 20);
    let (faults, lasts) = (vec![host::MachineFault::ReadOnly], Duration::from_secs(600));
    cluster
        .disturb_node(&host::NodeFault { kind: "read_only", node: LEDGER_NODE, faults, links: None, lasts })
        .unwrap();
    let before = cluster.incarnation(LEDGER);
    cluster.crash(LEDGER, Duration::ZERO).unwrap();
    let met = |seen: &Observed| seen.incarnation > before && seen.mark.flag("injected") == Some(true);
    assert_eq!(
        cluster.drive(&mut Vec::new(), Duration::from_secs(60), &mut 0, |facts| facts.iter().any(met)),
        Ok(true)
    );
    cluster.heal().unwrap();
    let known = cluster.facts_after(0).len();
    drive_on(&mut cluster, Vec::new(), known, 20);
    let log = cluster.finish().unwrap();
    judge(&log);
    assert_matches!(tally(&log, "read_only"), (1, 1..));
}

#[test]
fn nothing_passes_a_cut_not_even_after_a_restart() {
    let dir = TempDir::new().unwrap();
    let mut cluster = start(config(&dir), "endless");
    drive_to(&mut cluster, Vec::new(), 20);
    cluster.disturb(&outage("partition", LinkFault::Cut)).unwrap();
    let from = cluster.started() + cluster.elapsed();
    cluster.crash(CLIENT, Duration::ZERO).unwrap();
    let known = cluster.facts_after(0).len();
    drive_on(&mut cluster, Vec::new(), known, 1);
    let log = cluster.finish().unwrap();
    let margin = Duration::from_millis(100);
    let inside = |seen: &&Observed| seen.at > from + margin && seen.at < from + Duration::from_millis(600);
    let passed = log.facts.iter().filter(inside).filter(|seen| seen.mark.kind.starts_with("test.a"));
    assert_eq!(passed.map(|seen| seen.mark.to_string()).collect::<Vec<_>>(), Vec::<String>::new());
}

#[test]
fn a_disk_is_filled_for_real_and_healed() {
    let dir = TempDir::new().unwrap();
    let config = ClusterConfig { small_disks: BTreeMap::from([(LEDGER_NODE, 4 << 20)]), ..config(&dir) };
    let mut cluster = start(config, "filling");
    let full = |at| {
        let injection = Injection::DiskFull { node: LEDGER_NODE, lasts: Duration::from_millis(300) };
        Planned { at: Duration::from_millis(at), strike: injection }
    };
    drive_to(&mut cluster, vec![full(50), full(700), crash_at(150, LEDGER), crash_at(800, LEDGER)], 400);
    let log = cluster.finish().unwrap();
    judge(&log);
    assert_eq!(of_kind(&log.facts, "test.answered").len(), 400, "all of it went on after the healing");
    if let Some(skipped) = log.skipped.first() {
        assert!(skipped.0.contains("no privilege") || skipped.0.contains("cannot mount a tmpfs"), "{skipped}");
        return skip::because(skipped);
    }
    let (asked, fired) = tally(&log, "disk_full");
    assert!(asked >= 1 && fired >= 1, "{asked} asked, {fired} fired");
    assert!(boots(&log, LEDGER).len() > 1, "the small disk survived the kill");
}

#[test]
fn a_halt_and_a_panic_are_told_apart_and_restarted() {
    for (role, code, reason) in [("halting", 20, "halt"), ("panicking", 21, "crash")] {
        let dir = TempDir::new().unwrap();
        let mut cluster = start(config(&dir), role);
        let mut known = 0;
        let mut exits_seen = 0;
        let again = cluster.drive(&mut Vec::new(), LIMIT, &mut known, |seen| {
            exits_seen += of_kind(seen, "system.exit").len();
            exits_seen >= 3
        });
        assert_eq!(again, Ok(true));
        let error_log = std::fs::read_to_string(cluster.error_log(LEDGER)).unwrap();
        let log = cluster.finish().unwrap();
        let ledger: Vec<_> = log.exits.iter().filter(|exit| exit.process == LEDGER && !exit.asked).collect();
        assert!(ledger.len() >= 2 && ledger.iter().all(|exit| exit.how == How::Code(code)), "{ledger:?}");
        assert!(exits(&log, LEDGER).iter().all(|exit| exit.mark.text("reason") == Some(reason)), "{role}");
        assert!(!exits(&log, LEDGER)[0].mark.text("why").unwrap().is_empty());
        assert_eq!(error_log.contains("asked to panic"), role == "panicking", "a panic is in the error log");
    }
}

#[test]
fn a_process_that_cannot_start_is_an_error_that_names_the_log() {
    let dir = TempDir::new().unwrap();
    std::fs::write(dir.path().join("node-0"), b"a file where the data directory should be").unwrap();
    let mut cluster = start(config(&dir), "plain");
    let error = cluster.drive(&mut Vec::new(), LIMIT, &mut 0, |_| false).unwrap_err();
    assert!(error.0.contains("process 0 could not start") && error.0.contains("ledger-0-ledger.stderr"), "{error}");
    let why = std::fs::read_to_string(cluster.error_log(LEDGER)).unwrap();
    assert!(why.contains("data directory") && error.0.contains("data directory"), "{why}\n{error}");
}

#[test]
fn what_this_host_cannot_do_is_said() {
    assert_eq!(drive::supports("pause"), Ok(()));
    let no = drive::supports("power_loss").unwrap_err();
    assert_eq!(no.to_string(), "power_loss: the real host cannot inject this fault");
    let dir = TempDir::new().unwrap();
    let mut cluster = start(config(&dir), "plain");
    assert_eq!(cluster.fill_disk(LEDGER_NODE, Duration::ZERO), Ok(false));
    let log = cluster.finish().unwrap();
    assert_eq!(log.skipped[0].0, "disk_full on node 0: it has no small disk");
}

fn pids(facts: &[Observed]) -> Vec<Pid> {
    let pids = of_kind(facts, "system.boot").into_iter().filter_map(|seen| seen.mark.number("pid"));
    pids.map(|pid| Pid(pid as u32)).collect()
}

/// What a case asks for, as the cluster does it.
fn injections(case: &Case, injection: conformance::Strike) -> Vec<Injection> {
    match injection {
        conformance::Strike::Kill { node } => {
            let down = Duration::from_millis(30);
            let victims = case.processes().filter(|(_, on, _)| *on == node);
            victims.map(|(process, _, _)| Injection::Crash { process, down }).collect()
        }
        conformance::Strike::Cut { node, lasts } => {
            let peers = (0..case.nodes.len()).filter(|other| *other != node).map(|other| NodeId(other as u32));
            let (node, peers) = (NodeId(node as u32), peers.collect());
            let cut = LinkFault::Cut;
            vec![Injection::Outage(Outage {
                kind: "partition",
                node,
                peers,
                outward: true,
                inward: true,
                fault: cut,
                lasts,
            })]
        }
    }
}

/// Shows the facts one at a time, so that steps which precede a late strike do not count as recovery from it.
fn run_case(case: &Case, cluster: &mut Cluster) {
    let (mut run, mut known, mut unseen) = (conformance::Run::of(case), 0, VecDeque::new());
    let mut read_facts = |cluster: &mut Cluster, unseen: &mut VecDeque<_>| {
        cluster.poll().unwrap();
        let facts = cluster.facts_after(known);
        known += facts.len();
        unseen.extend(facts);
    };
    loop {
        match run.see(unseen.pop_front().as_slice()).unwrap() {
            Next::Passed => break,
            Next::Strike(strike) => {
                for injection in injections(case, strike) {
                    cluster.inject(injection).unwrap();
                }
                read_facts(cluster, &mut unseen);
                unseen.retain(|seen| seen.mark.kind != "conformance.step");
            }
            Next::Wait if unseen.is_empty() => {
                assert!(cluster.elapsed() < TIMEOUT, "not within {:?}: {}", TIMEOUT, case.promise);
                std::thread::sleep(Duration::from_millis(2));
                read_facts(cluster, &mut unseen);
            }
            Next::Wait => {}
        }
    }
    assert_eq!(run.see(unseen.make_contiguous()), Ok(Next::Passed));
}

#[test]
fn this_host_keeps_what_every_host_promises() {
    for (number, case) in conformance::cases().iter().enumerate() {
        let dir = TempDir::new().unwrap();
        let seat = |(process, node, _): (ProcessId, usize, _)| Seat {
            name: format!("process-{}", process.0),
            node: NodeId(node as u32),
        };
        let config = ClusterConfig { seats: case.processes().map(seat).collect(), ..config(&dir) };
        let mut cluster = Cluster::start(config, command(format!("{CASE}{number}"))).unwrap();
        run_case(case, &mut cluster);
        let log = cluster.finish().unwrap();
        assert!(log.faults.iter().all(|tally| tally.fired > 0), "{:?}: {}", log.faults, case.promise);
    }
}

#[test]
fn a_dropped_cluster_leaves_no_process() {
    let dir = TempDir::new().unwrap();
    let mut cluster = start(config(&dir), "plain");
    drive_to(&mut cluster, Vec::new(), 5);
    cluster.pause(LEDGER_NODE, LIMIT).unwrap();
    let pids = pids(&cluster.facts_after(0));
    assert_eq!(pids.len(), 2);
    drop(cluster);
    assert!(pids.iter().all(|&pid| identity::liveness(pid) == Liveness::Dead));
}

/// Starts a cluster, pauses a part of it, tells who runs, and waits to be killed.
fn doomed_parent() {
    let run_dir = PathBuf::from(std::env::var_os("STORMPROOF_HOST_TEST_DIR").unwrap());
    let dir = TempDir::new_in(&run_dir).unwrap();
    let mut cluster = start(config(&dir), "plain");
    drive_to(&mut cluster, Vec::new(), 5);
    cluster.pause(LEDGER_NODE, LIMIT).unwrap();
    let pids: Vec<String> = pids(&cluster.facts_after(0)).iter().map(|pid| pid.0.to_string()).collect();
    std::fs::write(run_dir.join("pids.part"), pids.join(" ")).unwrap();
    std::fs::rename(run_dir.join("pids.part"), run_dir.join("pids")).unwrap();
    std::thread::sleep(LIMIT);
}

#[test]
fn a_killed_parent_leaves_no_process_not_even_a_stopped_one() {
    in_system(async {
        let dir = TempDir::new().unwrap();
        let mut parent = command("parent")(LEDGER);
        let mut parent =
            parent.env("STORMPROOF_HOST_TEST_DIR", dir.path()).stdout(std::process::Stdio::null()).spawn().unwrap();
        let list = dir.path().join("pids");
        eventually("the cluster of the doomed parent", || list.exists()).await;
        parent.kill().unwrap();
        parent.wait().unwrap();
        let pids = std::fs::read_to_string(list).unwrap();
        let pids: Vec<Pid> = pids.split(' ').map(|pid| Pid(pid.parse().unwrap())).collect();
        assert_eq!(pids.len(), 2);
        eventually("the end of the orphans", || pids.iter().all(|&pid| identity::liveness(pid) == Liveness::Dead))
            .await;
    });
}
