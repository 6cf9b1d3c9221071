//! Finds the framework that a program was built from, so that a new project can depend on it on any machine.
//!
//! A build script calls [`Framework::find`] and embeds [`Framework::pack`] in the program. A program that embeds
//! nothing calls `find` when it runs, which works as long as its sources are still there.

#![allow(clippy::disallowed_methods, reason = "it reads the sources of a build")]

mod embed;
mod git;
mod layout;
mod manifest;

pub use embed::{embed_commit, embed_framework};
pub use git::Git;

use layout::{FACADE, Layout};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};
use toml::{Table, Value};

/// The folder of the crate `stormproof` among [`Framework::files`].
pub const FACADE_FOLDER: &str = "sim";

const CLIENT: &str = "stormproof-client";

/// What a crate needs to build, apart from its manifest, and its licences.
const KEPT: [&str; 5] = ["src", "build.rs", "README.md", "LICENSE-APACHE", "LICENSE-MIT"];

/// The crate `stormproof` with the crates that it depends on, and `stormproof-client`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Framework {
    /// Where other machines can fetch it, if that is known.
    pub git: Option<Git>,
    /// A copy that builds in any folder: texts by relative path. It has the repository's layout, by which `explain`
    /// tells the framework's code from the user's.
    pub files: BTreeMap<String, String>,
    /// The files and folders that the copy was read from, for `cargo::rerun-if-changed`. They are not packed.
    pub inputs: Vec<PathBuf>,
}

impl Framework {
    /// Reads the framework around `near`: the folder of a crate in a checkout, in a copy, or among unpacked packages.
    pub fn find(near: &Path) -> io::Result<Framework> {
        let layout = Layout::around(near)?;
        let mut framework = Framework { git: layout.top().and_then(Git::of_checkout), ..Framework::default() };
        let mut workspace = Table::new();
        if let Some(root) = layout.top().map(|top| top.join("Cargo.toml")).filter(|root| root.exists()) {
            workspace = framework.read_table(root)?;
        }
        let mut open = vec![FACADE.to_owned()];
        // A project needs it for a front end. Cargo unpacks it only for a program that depends on it.
        open.extend(layout.source(CLIENT).exists().then(|| CLIENT.to_owned()));
        while let Some(package) = open.pop() {
            let from = layout.source(&package);
            let to = layout::folder(&package);
            let path = format!("{to}/Cargo.toml");
            if framework.files.contains_key(&path) {
                continue;
            }
            let mut manifest = framework.read_table(from.join("Cargo.toml"))?;
            open.extend(manifest::detach(&mut manifest, &workspace, &to).map_err(|why| failed(&from, why))?);
            framework.files.insert(path, manifest.to_string());
            for name in KEPT.into_iter().filter(|name| from.join(name).exists()) {
                read_tree(&from.join(name), format!("{to}/{name}"), &mut framework.files)?;
                framework.inputs.push(from.join(name));
            }
        }
        Ok(framework)
    }

    /// One text that [`Framework::unpack`] of the same build reads.
    pub fn pack(&self) -> String {
        let mut table = Table::from_iter([("files".to_owned(), Value::from(self.files.clone()))]);
        if let Some(Git { url, rev }) = self.git.clone() {
            table.extend([("url".to_owned(), url.into()), ("rev".to_owned(), rev.into())]);
        }
        table.to_string()
    }

    /// `None` if `pack` did not write the text.
    pub fn unpack(text: &str) -> Option<Framework> {
        let mut table: Table = text.parse().ok()?;
        let mut string = |key| table.remove(key)?.try_into().ok();
        let git = string("url").zip(string("rev")).map(|(url, rev)| Git { url, rev });
        Some(Framework { git, files: table.remove("files")?.try_into().ok()?, inputs: Vec::new() })
    }

    fn read_table(&mut self, path: PathBuf) -> io::Result<Table> {
        let text = fs::read_to_string(&path).map_err(|error| failed(&path, error))?;
        let table = text.parse().map_err(|error| failed(&path, error))?;
        self.inputs.push(path);
        Ok(table)
    }
}

/// Adds the text file `from`, or all below the folder `from`, under the path `to`. Skips hidden files, such as editors'.
pub fn read_tree(from: &Path, to: String, files: &mut BTreeMap<String, String>) -> io::Result<()> {
    if !from.is_dir() {
        files.insert(to, fs::read_to_string(from).map_err(|error| failed(from, error))?);
        return Ok(());
    }
    for entry in fs::read_dir(from).map_err(|error| failed(from, error))? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if !name.starts_with('.') {
            read_tree(&from.join(&name), format!("{to}/{name}"), files)?;
        }
    }
    Ok(())
}

fn failed(path: &Path, why: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!("{}: {why}", path.display()))
}
