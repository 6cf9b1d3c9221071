//! Executables as nodes. The programs are in C, and are built here.
//!
//! These tests need the Rust interface, a browser, or real Linux to compare with. A test that only gives the command
//! line a scenario is a case in `tests/verdicts`.

mod checkpoints;
mod costs;
mod gaps;
mod images;
mod ipc;
pub mod linux;
mod locks;
mod loops;
mod overlay;
mod pages;
mod stops;
mod tools;

use std::path::{Path, PathBuf};
use std::process::Command;

/// Builds a program of this folder. Rust itself needs `cc` to link.
pub fn build(name: &str, flags: &[&str]) -> PathBuf {
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join([name, &flags.concat()].concat());
    let source = format!("{}/tests/all/executables/{name}.c", env!("CARGO_MANIFEST_DIR"));
    // Another test process may be running it.
    let new = program.with_extension(std::process::id().to_string());
    let built = Command::new("cc").args(["-g", "-w", "-pthread", &source, "-o"]).arg(&new).args(flags).status();
    assert!(built.unwrap().success());
    if std::fs::read(&program).ok() == std::fs::read(&new).ok() {
        std::fs::remove_file(new).unwrap();
    } else {
        std::fs::rename(new, &program).unwrap();
    }
    program
}
