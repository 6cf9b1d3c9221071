//! Runs the same scenarios on three engines: our own replicas in the simulator, our own replicas over TCP, and a real
//! etcd with three servers whose leader is killed during the run.
//!
//! Needs the feature `etcd`. Without the program `etcd`, the tests that need it are skipped with a message.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    reason = "the tests start and kill processes of this machine; a helper that fails fails its test"
)]

#[path = "../../sim/real/host/tests/common/etcd_servers.rs"]
mod etcd_servers;

use etcd_servers::Servers;
use host::gateway::etcd::{Etcd, Keys, Read};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

const EXAM: &str = "scenarios/fast/rcs_engines.toml";
const REGISTERS: &str = "scenarios/fast/rcs_registers.toml";
/// No step should take this long, even on a busy machine.
const DEADLINE: Duration = Duration::from_secs(300);
/// How many revisions a run creates before it counts as under way. Each run creates more than a hundred.
const UNDER_WAY: u64 = 30;

fn stormproof(args: &[&str]) -> Command {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_stormproof"));
    command.current_dir(root).args(args).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn start(args: &[&str]) -> Child {
    stormproof(args).spawn().unwrap()
}

/// Checks that a run passed, and returns its verdict.
fn passed(output: &Output) -> Value {
    let said = String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{said}");
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {said}"))
}

fn folder(test: &str) -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("engines-{test}-{}", std::process::id()))
}

fn eventually<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(start.elapsed() < DEADLINE, "{what} does not come");
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// Three new servers, a connection to them, and the option that selects them as the engine.
fn servers(test: &str) -> Option<(Servers, std::sync::Arc<Etcd>, String)> {
    let servers = Servers::start(&folder(test), 3, &[])?;
    let etcd = Etcd::connect(&servers.addresses(), 0).unwrap();
    eventually("a leader", || etcd.leader());
    let engine = format!("--engine=rcs=etcd://{}/{test}", servers.addresses().join(","));
    Some((servers, etcd, engine))
}

/// The newest revision among the keys of a test.
fn revision(etcd: &Etcd, test: &str) -> Option<u64> {
    let keys = Keys::beginning_with(format!("{test}/"));
    let page = etcd.range(&Read { keys, revision: 0, limit: 0, linearizable: true }).ok()?;
    page.rows.iter().map(|row| row.modified).max()
}

#[test]
fn our_own_replicas_pass_in_the_simulator() {
    for seed in ["0", "1", "2"] {
        passed(&stormproof(&["run", EXAM, "--json", "--seed", seed]).output().unwrap());
    }
}

#[test]
fn our_own_replicas_pass_on_tcp() {
    passed(&stormproof(&["run", EXAM, "--json", "--real"]).output().unwrap());
}

#[test]
fn an_etcd_whose_leader_is_killed_on_the_way_passes() {
    passes_although_the_leader_dies(EXAM, "exam");
}

#[test]
fn registers_and_locks_on_an_etcd_whose_leader_is_killed_are_judged_like_ours() {
    passed(&stormproof(&["run", REGISTERS, "--json"]).output().unwrap());
    passes_although_the_leader_dies(REGISTERS, "registers");
}

/// Runs a scenario on three etcd servers and kills the leader while the run is under way.
fn passes_although_the_leader_dies(scenario: &str, name: &str) {
    let Some((mut servers, etcd, engine)) = servers(name) else { return };
    let mut run = start(&["run", scenario, "--json", "--real", &engine]);
    let first = eventually("a beginning", || revision(&etcd, name));
    eventually("the middle", || revision(&etcd, name).filter(|&now| now >= first + UNDER_WAY));
    let leader = eventually("a leader", || etcd.leader());
    servers.kill(leader);
    let killed = eventually("an answer after the kill", || revision(&etcd, name));
    eventually("another leader", || etcd.leader().filter(|&now| now != leader));
    servers.restart(leader);
    assert!(run.try_wait().unwrap().is_none(), "the run was not over at revision {killed}");
    passed(&run.wait_with_output().unwrap());
    assert!(eventually("an answer", || revision(&etcd, name)) > killed, "it went on after the kill");
}

#[test]
fn without_its_servers_a_run_does_not_begin_and_says_why() {
    let output = stormproof(&["run", EXAM, "--real", "--engine", "rcs=etcd://127.0.0.1:1"]).output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(7) && said.contains("is it running?"), "{said}");
    for (engine, remedy) in
        [("rcs", "write ROLE=SCHEME"), ("edge=etcd://a:1", "no role `edge`"), ("rcs=x://a", "write etcd://")]
    {
        let output = stormproof(&["run", EXAM, "--real", "--engine", engine]).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && said.contains(remedy), "{said}");
    }
}
