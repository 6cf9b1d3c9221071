//! Finds the sources of the packages that `pip install -e` has put into a virtualenv.

#![allow(clippy::disallowed_methods, reason = "it finds the files that a scenario names")]

use percent_encoding::percent_decode_str;
use serde_json::Value;
use std::path::{Path, PathBuf};
use textio::input;

/// The folders outside the virtualenv that its packages are imported from. `bin` has its commands, if it is one.
pub(super) fn sources(bin: &Path) -> Vec<PathBuf> {
    let Some(home) = bin.parent().filter(|home| home.join("pyvenv.cfg").is_file()) else { return Vec::new() };
    let packages = entries(&home.join("lib")).flat_map(|version| entries(&version.join("site-packages")));
    let named = packages.flat_map(|entry| match entry.extension().and_then(|it| it.to_str()) {
        Some("pth") => input::read(&entry).unwrap_or_default().lines().map(PathBuf::from).collect(),
        // Some installers leave an import hook in place of a path.
        Some("dist-info") => Vec::from_iter(recorded_source(&entry.join("direct_url.json"))),
        _ => Vec::new(),
    });
    named.filter(|it| it.is_absolute() && it.parent().is_some() && it.is_dir()).collect()
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    folder.read_dir().into_iter().flatten().flatten().map(|entry| entry.path())
}

/// Reads the record of PEP 610.
fn recorded_source(file: &Path) -> Option<PathBuf> {
    let record: Value = serde_json::from_str(&input::read(file).ok()?).ok()?;
    let path = record["url"].as_str()?.strip_prefix("file://").filter(|_| record["dir_info"]["editable"] == true)?;
    Some(percent_decode_str(path).decode_utf8().ok()?.into_owned().into())
}
