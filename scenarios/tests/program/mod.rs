//! Starts the `stormproof` program, and gives tests scratch folders.
#![allow(dead_code, reason = "each test binary uses a part")]

use std::path::Path;
use std::process::{Child, Command, Output};
use tempfile::TempDir;

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_stormproof");
/// This variable names a folder with a copy of the program, for tests that run as a user without access to the checkout.
pub const HOME_VARIABLE: &str = "STORMPROOF_TEST_HOME";

/// The path by which this user starts the program.
pub fn path() -> String {
    std::env::var(HOME_VARIABLE).map_or(PROGRAM.to_owned(), |home| format!("{home}/stormproof"))
}

/// The project's root. Scenario paths are relative to it.
pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

/// The program in `folder`, without the developer's own settings.
pub fn command(folder: impl AsRef<Path>, args: &[&str]) -> Command {
    let mut command = Command::new(path());
    command.current_dir(folder).args(args);
    for variable in ["RUST_LOG", "STORMPROOF_CLUSTER", "STORMPROOF_SEED", "STORMPROOF_WORKSPACE"] {
        command.env_remove(variable);
    }
    command
}

/// Runs the program in the project's root, and returns its standard output. It must exit with one of `codes`.
#[track_caller]
pub fn run(args: &[&str], codes: &[i32]) -> String {
    let output = command(root(), args).output().unwrap();
    let is_expected = output.status.code().is_some_and(|code| codes.contains(&code));
    assert!(is_expected, "{args:?}: {}\n{}", output.status, printed(&output));
    String::from_utf8(output.stdout).unwrap()
}

/// The standard output, followed by the standard error.
pub fn printed(output: &Output) -> String {
    [&*output.stdout, &*output.stderr].map(String::from_utf8_lossy).concat()
}

/// A new folder below `target/`, or in the folder of [`HOME_VARIABLE`].
pub fn scratch(prefix: &str) -> TempDir {
    TempDir::with_prefix_in(prefix, std::env::var_os(HOME_VARIABLE).unwrap_or(env!("CARGO_TARGET_TMPDIR").into()))
        .unwrap()
}

/// A new folder for the data of nodes. `STORMPROOF_RUN_IN` selects another disk.
pub fn data_folder(prefix: &str) -> TempDir {
    let Some(parent) = std::env::var_os("STORMPROOF_RUN_IN") else { return scratch(prefix) };
    std::fs::create_dir_all(&parent).unwrap();
    TempDir::with_prefix_in(prefix, parent).unwrap()
}

/// A process that is killed when this is dropped.
pub struct Background(pub Child);

impl Drop for Background {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
