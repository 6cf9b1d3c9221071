//! How to call this program again, for the commands that reports contain.

use std::path::PathBuf;
use std::sync::OnceLock;

/// The variable that tells a process that it is a twin: it repeats a run for the process that explains it.
pub const TWIN: &str = "STORMPROOF_TWIN";

static CALLED: OnceLock<String> = OnceLock::new();

/// The file of this program, if the command line is its `main`. A test that calls commands cannot be started with one.
pub static FILE: OnceLock<PathBuf> = OnceLock::new();

/// Remembers how this program was called. Only the first call counts: a process has one name.
pub fn is_called(name: &str) {
    let _ = CALLED.set(name.to_owned());
}

/// The command line that runs this program with `arguments`.
pub fn command(arguments: &str) -> String {
    format!("{} {arguments}", CALLED.get().map_or("stormproof", |name| name))
}

/// Whether this process is a twin.
pub fn is_twin() -> bool {
    std::env::var_os(TWIN).is_some()
}
