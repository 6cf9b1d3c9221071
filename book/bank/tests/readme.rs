//! `make run`, which the README begins with, and the guide's chapter on production use this example.

#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "the tests start programs and write files")]

#[path = "../../../scenarios/tests/reader/mod.rs"]
mod reader;

use std::path::Path;
use std::process::Command;

/// The lines by which a newcomer follows the demonstration.
const KEY_LINES: &str = "\
== 1. Find the bug: sweep
  money/M2: a transfer was booked twice
== 2. Make the failing run small: shrink
                   before      after
events                355         13
== 3. Find its cause: explain
         ! lost: sends to account-0: () (reply to bank.credit)
     10  0.222s account-0 repeats a request
         ~ balance: 10001 -> 10002
== 4. Run it again: replay
it still fails the same way";

#[test]
fn the_chapter_on_production_prints_what_the_guide_shows() {
    let checkout = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("bank-{}", std::process::id()));
    reader::Reader::new(&checkout, &folder, &[("bank", env!("CARGO_BIN_EXE_bank").as_ref())]).follow("bank");
    std::fs::remove_dir_all(folder).unwrap();
}

#[test]
#[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), ignore = "`explain` names no lines on this machine")]
fn make_run_prints_the_key_lines_in_order() {
    let output = Command::new("make")
        .arg("run")
        .arg(concat!("BANK='", env!("CARGO_BIN_EXE_bank"), "'"))
        .arg(concat!("TARGET='", env!("CARGO_TARGET_TMPDIR"), "'"))
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
        .env_remove("MAKEFLAGS")
        .output()
        .unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "{printed}{}", String::from_utf8_lossy(&output.stderr));
    let mut lines = printed.lines();
    for quoted in KEY_LINES.lines() {
        assert!(lines.any(|line| line == quoted), "`{quoted}` is missing or out of order:\n{printed}");
    }
    assert_eq!(printed.matches("\nreplay: ").count(), 1, "{printed}");
    for noise in ["PASSED", " 1 runs", " 1 seeds", " 1 items", "  0\n"] {
        assert!(!printed.contains(noise), "{noise:?} in:\n{printed}");
    }
}
