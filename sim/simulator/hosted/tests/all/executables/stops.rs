//! Which processes of a node get `SIGTERM` at a planned stop.

use crate::harness::said;
use facade::hosted::Sim;
use std::sync::LazyLock;

static SERVER: LazyLock<Vec<u8>> = LazyLock::new(|| std::fs::read(super::build("stops", &[])).unwrap());

/// What the servers say that a shell starts as `$SERVER`.
#[track_caller]
fn check(script: &str, expected: &[&str]) {
    let keys = "swarm.faults = false
        fault = [{ kind = 'process_crash', variant = 'sigterm', at = '1s', lasts = '100ms', target = 'server' }]
        workload = [{ name = 'client' }]
        program.client = { path = '/bin/sleep', args = ['4'] }";
    let sim = Sim::new().executable("server", 1, "/bin/sh").args("server", ["-c", script]);
    let sim = sim.env("server", "SERVER", "/stops").file("server", "stops", SERVER.clone()).with(keys);
    for seed in 0..2 {
        assert_eq!(said(&sim, seed), expected, "{script}");
    }
}

#[test]
fn a_server_behind_a_shell_gets_sigterm_once_and_may_finish() {
    for script in [
        "MODE=live $SERVER a; exit",
        "true && sh -c '$SERVER a; exit'; exit",
        "$SERVER a | cat",
        "$SERVER a & exec sleep 99",
        "$SERVER a &",
        "trap 'echo bye' TERM; $SERVER a; exit",
    ] {
        check(script, &["a 1"]);
    }
}

#[test]
fn a_launcher_that_passes_sigterm_on_is_left_to_do_so() {
    for script in [
        "trap 'kill $!' TERM; $SERVER a & wait; wait",
        "trap 'kill $!; exit' TERM; $SERVER a & wait",
        "trap 'sleep 1; kill $!' TERM; $SERVER a & wait; wait",
        "trap 'trap \"\" TERM; kill 0' TERM; sh -c '$SERVER a; exit' & wait",
    ] {
        check(script, &["a 1"]);
    }
}

#[test]
fn a_server_stops_its_own_workers_and_outlives_no_daemon() {
    check("$SERVER master worker; exit", &["master 1", "worker 1"]);
    check("($SERVER daemon &); exec $SERVER first", &["first 1", "daemon 1"]);
}
