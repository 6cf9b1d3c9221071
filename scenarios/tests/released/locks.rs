//! A workspace respects the locks of a released program while that runs, and takes them over afterwards.
//!
//! The programs that wrote these files were killed. A test revives one by holding the `flock` on its ticket.

use super::sandbox::Sandbox;
use super::{THIRD, files};
use std::fs::{self, File};
use std::path::Path;
use std::time::Duration;
use stormproof_systems::workspace::real::{Options, Workspace};

fn assert_blocks_until_released(workspace: &Path, held: &str) {
    let holder = File::open(workspace.join("locks").join(held)).unwrap();
    holder.lock_shared().unwrap();
    let mut options = Options::default();
    options.limits.patience = Duration::from_millis(500);
    assert!(Workspace::open_with(workspace, options).unwrap().lock("job").is_err(), "{held} was ignored");
    holder.unlock().unwrap();
    options.limits.patience = super::TIMEOUT;
    Workspace::open_with(workspace, options).unwrap().lock("job").unwrap().release().unwrap();
}

#[test]
fn a_ticket_with_flock_is_understood() {
    let sandbox = Sandbox::copy_of(THIRD, "locks/flock");
    assert_blocks_until_released(&sandbox.folder, "job.lock");
}

#[test]
fn a_ticket_from_a_full_disk_is_understood() {
    let sandbox = Sandbox::copy_of(THIRD, "locks/full");
    // Git keeps no hard links, and only the ticket's name says whose lock this is.
    let tickets = sandbox.folder.join("tmp");
    let ticket = tickets.join(&files::names(&tickets).unwrap()[0]);
    fs::hard_link(ticket, sandbox.folder.join("locks/job.lock")).unwrap();
    assert_blocks_until_released(&sandbox.folder, "job.lock");
}

/// Nine programs in a row died while they took the lock over, so the name of the last guard ends in a hash.
#[test]
fn a_guard_with_a_hashed_name_is_respected() {
    let sandbox = Sandbox::copy_of(THIRD, "locks/guards");
    let last = fs::read_to_string(sandbox.folder.join("last-guard")).unwrap();
    assert_blocks_until_released(&sandbox.folder, last.trim());
}
