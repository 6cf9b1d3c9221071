//! Locks between the processes of a node, compared with Linux.

use super::linux::passes_here_and_on_linux;
use std::path::PathBuf;
use std::sync::LazyLock;

static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| super::build("locks", &[]));

#[test]
fn one_process_in_a_cycle_of_record_locks_gets_edeadlk() {
    passes_here_and_on_linux(&PROGRAM, "cycles");
    passes_here_and_on_linux(&PROGRAM, "interrupted");
}

#[test]
fn pipes_sockets_and_devices_can_be_locked() {
    passes_here_and_on_linux(&PROGRAM, "streams");
}
