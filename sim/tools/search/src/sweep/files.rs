//! Writes the files of a sweep.

use std::path::Path;
use textio::output;

/// Replaces a file, so that a kill leaves the old text or the new one.
pub fn replace(path: &Path, text: &str) -> Result<(), String> {
    output::replace(path, text.as_bytes()).map_err(|error| format!("cannot write {}: {error}", path.display()))
}
