//! How the processes of a node talk to each other, and what a crash leaves of that.

use super::linux::passes_here_and_on_linux;
use crate::harness::said;
use facade::hosted::Sim;
use std::path::PathBuf;
use std::sync::LazyLock;

static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| super::build("ipc", &[]));

/// What a server says that meets one fault.
#[track_caller]
fn said_under(fault: &str, args: &[&str]) -> Vec<String> {
    let chance = if fault == "disk_error" { ", chance = 1.0" } else { "" };
    let keys = format!(
        "swarm.faults = false
        disk.sync = '1ms'
        fault = [{{ kind = '{fault}', at = '100ms', lasts = '100ms'{chance} }}]
        workload = [{{ name = 'client' }}]
        program.client = {{ path = '/bin/sleep', args = ['2'] }}"
    );
    let sim = Sim::new().executable("server", 1, PROGRAM.to_str().unwrap());
    said(&sim.args("server", args.iter().copied()).with(&keys), 0)
}

#[test]
fn dev_shm_is_a_file_system_of_its_own() {
    passes_here_and_on_linux(&PROGRAM, "memory");
}

#[test]
fn dev_shm_outlasts_a_crash_and_disk_faults_but_no_reboot() {
    assert_eq!(said_under("process_crash", &["counting"]), ["empty", "kept"]);
    assert_eq!(said_under("power_loss", &["counting"]), ["empty", "empty"]);
    assert_eq!(said_under("disk_error", &["counting"]), ["empty"]);
}

#[test]
fn a_robust_mutex_reports_the_end_of_its_owner() {
    passes_here_and_on_linux(&PROGRAM, "robust");
}

#[test]
fn so_it_does_after_a_crash_but_not_after_a_reboot() {
    for path in ["/mutex", "/dev/shm/mutex"] {
        assert_eq!(said_under("process_crash", &["holding", path]), ["free", "abandoned"]);
    }
    assert_eq!(said_under("power_loss", &["holding", "/mutex"]), ["free", "locked"]);
}

#[test]
fn named_pipes_work_and_are_empty_after_a_crash() {
    passes_here_and_on_linux(&PROGRAM, "fifo");
    assert_eq!(said_under("process_crash", &["piping"]), ["new", "old"]);
}

#[test]
fn descriptors_pass_through_unix_sockets() {
    passes_here_and_on_linux(&PROGRAM, "passing");
}

#[test]
fn a_futex_in_a_segment_is_the_same_at_any_address() {
    passes_here_and_on_linux(&PROGRAM, "attached");
}
