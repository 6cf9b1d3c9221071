//! The project's README quotes this example's real output and one of its tests.

use std::process::Command;

/// The README's first code block in that language.
fn block(language: &str) -> &'static str {
    let readme = include_str!("../../../README.md");
    let (_, rest) = readme.split_once(&format!("```{language}\n")).expect("the README has such a block");
    rest.split_once("```").expect("the block ends").0
}

#[test]
fn the_quoted_test_is_a_real_one() {
    assert!(block("rust").contains("#[test]"));
    assert!(include_str!("storm.rs").contains(block("rust")));
}

#[test]
#[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), ignore = "`explain` names no lines on this machine")]
fn make_run_prints_the_quoted_lines_in_order() {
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
    for quoted in block("text").lines() {
        assert!(lines.any(|line| line == quoted), "`{quoted}` is missing or out of order:\n{printed}");
    }
    assert_eq!(printed.matches("\nreplay: ").count(), 1, "{printed}");
    for noise in ["PASSED", " 1 runs", " 1 seeds", " 1 items", "  0\n"] {
        assert!(!printed.contains(noise), "{noise:?} in:\n{printed}");
    }
}
