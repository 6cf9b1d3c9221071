//! What `--version` prints. The program supplies its commit, so that a new commit does not rebuild the framework.

use std::sync::OnceLock;

static VERSION: OnceLock<&str> = OnceLock::new();

/// Replaces the framework's version number in `--version`.
pub fn set_version(version: &'static str) {
    let _ = VERSION.set(version);
}

pub(super) fn get() -> &'static str {
    VERSION.get().unwrap_or(&env!("CARGO_PKG_VERSION"))
}
