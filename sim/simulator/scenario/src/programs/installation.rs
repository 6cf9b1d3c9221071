//! Where a node finds its executable, and which files of this machine come along with it.

#![allow(clippy::disallowed_methods, reason = "it finds the files that a scenario names")]

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

/// The shell that runs the commands of a scenario.
pub const SHELL: &str = "/bin/sh";
/// The end of every node's `PATH`.
pub(crate) const SYSTEM_PATH: &str = "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/// What belongs to an executable in a folder `bin` or `sbin`, beside that folder.
const INSTALLATION: [&str; 7] = ["bin", "lib", "lib64", "libexec", "pyvenv.cfg", "sbin", "share"];

/// An executable as its nodes see it.
#[non_exhaustive]
pub struct Installation {
    /// The path of the executable on a node.
    pub path: String,
    /// Absolute paths of this machine, by their paths on a node.
    pub mounts: BTreeMap<String, PathBuf>,
}

impl Installation {
    /// An executable with a relative path goes to `/opt/ROLE`, so that a run does not depend on where the project is.
    pub fn of(path: &Path, role: &str) -> io::Result<Installation> {
        let source = std::path::absolute(path)?;
        let root = installation(&source).or(source.parent()).unwrap_or(&source);
        let home = if path.is_absolute() { root.to_owned() } else { Path::new("/opt").join(role) };
        let target = home.join(source.strip_prefix(root).unwrap_or(&source));
        let mut mounts = BTreeMap::from([(on_node(&target), source.clone())]);
        if installation(&source).is_some() {
            mounts.extend(INSTALLATION.map(|name| (on_node(&home.join(name)), root.join(name))));
        }
        // A link may lead to another installation, as in a virtual environment of Python.
        let real = source.canonicalize()?;
        if !real.starts_with(root.canonicalize()?) && installation(&real).is_some() {
            mounts.extend(Installation::of(&real, role)?.mounts);
        }
        Ok(Installation { path: target.to_string_lossy().into_owned(), mounts })
    }
}

/// The variable `PATH` of a node whose executable has this path.
pub fn search_path(executable: &str) -> String {
    let folder = executable.rsplit_once('/').map_or("", |(folder, _)| folder);
    format!("{folder}:{SYSTEM_PATH}")
}

/// Our folder in the user's cache, which need not exist.
pub(crate) fn user_cache() -> Option<PathBuf> {
    let absolute = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    Some(absolute("XDG_CACHE_HOME").or_else(|| Some(absolute("HOME")?.join(".cache")))?.join("stormproof"))
}

fn on_node(path: &Path) -> String {
    path.to_string_lossy().trim_start_matches('/').to_owned()
}

/// The folder above `bin` or `sbin`, if the executable is in one.
fn installation(executable: &Path) -> Option<&Path> {
    executable.parent().filter(|folder| folder.ends_with("bin") || folder.ends_with("sbin"))?.parent()
}

/// Looks a name up in this machine's `PATH`.
pub(crate) fn search(name: &str) -> Option<PathBuf> {
    let folders = std::env::var_os("PATH")?;
    let found = std::env::split_paths(&folders).map(|folder| folder.join(name)).find(|path| path.is_file())?;
    with_real_folder(&found)
}

/// The last name stays, because a link may be called differently from its target on purpose.
pub(crate) fn with_real_folder(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    match path.file_name() {
        Some(name) => Some(path.parent()?.canonicalize().ok()?.join(name)),
        None => path.canonicalize().ok(),
    }
}
