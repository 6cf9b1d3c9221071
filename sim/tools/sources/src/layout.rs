//! Where the framework's crates are on disk.

use crate::{FACADE_FOLDER, failed};
use std::io;
use std::path::{Path, PathBuf};

/// The package that applications depend on. The others are named `stormproof-FOLDER`.
pub const FACADE: &str = "stormproof";

/// The inner crates by their folders. Unpacked packages do not say where they were. The public crates are in no group.
const GROUPS: [(&str, &[&str]); 4] = [
    ("actor", &["component", "contract", "log", "macros"]),
    ("real", &["host", "net"]),
    ("simulator", &["hosted", "kernel", "kit", "oracles", "scenario"]),
    ("tools", &["explain", "probe", "runner", "search", "sources", "textio"]),
];

pub enum Layout {
    /// The repository, or a copy in a project.
    Tree { top: PathBuf },
    /// Packages side by side, as Cargo unpacks them. `cargo vendor` leaves the version out of a folder's name.
    Packages { parent: PathBuf, suffix: &'static str },
}

impl Layout {
    pub fn around(near: &Path) -> io::Result<Layout> {
        let has_crate = |folder: PathBuf| folder.join("Cargo.toml").exists();
        let parent = near.parent().unwrap_or(near);
        if let Some(top) = parent.ancestors().take(3).find(|top| has_crate(top.join(FACADE_FOLDER))) {
            return Ok(Layout::Tree { top: top.to_owned() });
        }
        [concat!("-", env!("CARGO_PKG_VERSION")), ""]
            .into_iter()
            .map(|suffix| Layout::Packages { parent: parent.to_owned(), suffix })
            .find(|layout| has_crate(layout.source(FACADE)))
            .ok_or_else(|| failed(parent, "this folder does not have the sources of the crate `stormproof`"))
    }

    pub fn top(&self) -> Option<&Path> {
        match self {
            Layout::Tree { top } => Some(top),
            Layout::Packages { .. } => None,
        }
    }

    /// The folder that holds a package.
    pub fn source(&self, package: &str) -> PathBuf {
        match self {
            Layout::Tree { top } => top.join(folder(package)),
            Layout::Packages { parent, suffix } => parent.join(format!("{package}{suffix}")),
        }
    }
}

/// A package's folder in the repository and in a copy.
pub fn folder(package: &str) -> String {
    let Some(name) = package.strip_prefix("stormproof-") else { return FACADE_FOLDER.to_owned() };
    match GROUPS.iter().find(|(_, crates)| crates.contains(&name)) {
        Some((group, _)) => format!("{FACADE_FOLDER}/{group}/{name}"),
        None => format!("{FACADE_FOLDER}/{name}"),
    }
}
