//! Where the framework's crates are on disk.

use crate::{FACADE_FOLDER, failed};
use std::io;
use std::path::{Path, PathBuf};

/// The package that applications depend on. The others are named `stormproof-FOLDER`.
pub const FACADE: &str = "stormproof";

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
        if let Some(top) = parent.ancestors().take(2).find(|top| has_crate(top.join(FACADE_FOLDER))) {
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
    package.replacen(FACADE, FACADE_FOLDER, 1).replacen('-', "/", 1)
}
