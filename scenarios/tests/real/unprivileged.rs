//! Repeats the tests of commands as a user without privileges, because root never meets an error of permission.

use crate::program::{self, HOME_VARIABLE, PROGRAM};
use std::fs;
use std::os::unix::fs::{MetadataExt, chown};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

pub const NOBODY: u32 = 65_534;
/// These modules start, back up and restore nodes, and write to each store. They read nothing from the checkout.
const MODULES: [&str; 5] = ["identity::", "outcomes::", "snapshot::", "undelivered::", "workspace::"];

/// Makes a program available to a user who may be unable to enter the checkout.
pub fn install(program: &Path, to: &Path) {
    let is_public = program.metadata().unwrap().mode() & 0o005 == 0o005;
    if !is_public || fs::hard_link(program, to).is_err() {
        fs::copy(program, to).unwrap();
        chown(to, Some(NOBODY), Some(NOBODY)).unwrap();
    }
}

#[test]
fn the_commands_work_without_privileges() {
    let home = TempDir::new().unwrap();
    if home.path().metadata().unwrap().uid() != 0 {
        // All tests of this run have no privileges.
        return;
    }
    if chown(&home, Some(NOBODY), Some(NOBODY)).is_err() {
        return skip::because("no privilege to change the user: run as root");
    }
    let tests = home.path().join("tests");
    install(&std::env::current_exe().unwrap(), &tests);
    install(PROGRAM.as_ref(), &home.path().join("stormproof"));
    let mut command = Command::new(tests);
    // Without the variable `CI`, the tests that mount a disk may skip. Root runs them.
    command.env_clear().env("PATH", "/usr/bin:/bin").env(HOME_VARIABLE, home.path()).env("TMPDIR", home.path());
    // The tests mostly wait, so many can run at once.
    command.current_dir(&home).uid(NOBODY).gid(NOBODY).args(MODULES).arg("--test-threads=6");
    let output = command.output().unwrap();
    let said = program::printed(&output);
    assert!(output.status.success() && MODULES.iter().all(|module| said.contains(module)), "{said}");
}
