//! Replaces and removes the files of a sweep, and never the user's own.

use super::first_failure::{FACTS, MINIMAL, REPORT, TOKEN};
use super::journal::{FAILURES, HEADER, INDEX, RESULTS, SUMMARY, ignore_missing};
use super::nodes::{self, INPUTS, NODES};
use super::record::{RECORD, Record};
use scenario::token::Token;
use std::path::{Path, PathBuf};
use std::{fs, io};
use textio::output;

/// Refuses a folder in which a sweep would replace something that no sweep wrote there.
pub fn check(folder: &Path) -> Result<(), String> {
    let has_keys = |name: &str, keys: [&str; 2]| {
        let text = fs::read_to_string(folder.join(name)).unwrap_or_default();
        keys.iter().all(|key| text.contains(&format!("\"{key}\":")))
    };
    let was_swept = has_keys(HEADER, ["scenarios", "run_limit_nanos"]);
    let is_ours = |name: &str| match name {
        // The page embeds the summary.
        SUMMARY | INDEX => has_keys(name, ["sweep", "wall_time"]),
        _ => was_swept,
    };
    let mut files =
        [HEADER, RESULTS, SUMMARY, INDEX].into_iter().filter(|name| !is_ours(name)).map(|name| folder.join(name));
    match files.find(|path| path.symlink_metadata().is_ok()) {
        Some(path) => Err(format!(
            "{} is not from an earlier sweep in this folder, and would be lost: move it, or name another folder with --out",
            path.display()
        )),
        None => Ok(()),
    }
}

/// Whether a new sweep in `folder` could replace or remove this scenario file.
pub fn would_remove(folder: &Path, scenario: &Path) -> bool {
    failures(folder).iter().any(|failure| output::overwrites(&failure.join(MINIMAL), scenario))
}

/// Deletes what sweeps wrote about a failure. Files that the user added or changed stay.
pub(super) fn remove_failure(failure: &Path) -> io::Result<()> {
    keep_edited_scenario(failure)?;
    nodes::clear(failure)?;
    // The token identifies the folder, so it goes last in case this process is killed.
    for name in [NODES, INPUTS, MINIMAL, REPORT, RECORD, FACTS, TOKEN] {
        ignore_missing(fs::remove_file(failure.join(name)))?;
    }
    remove_if_empty(failure)?;
    failure.parent().map_or(Ok(()), remove_if_empty)
}

/// The folders that sweeps made for failures, in order: their names end with a digest, and they hold a token.
pub(super) fn failures(folder: &Path) -> Vec<PathBuf> {
    let is_digest = |text: &str| text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_ours = |name: &str| !name.starts_with('.') && name.rsplit('-').next().is_some_and(is_digest);
    let entries = fs::read_dir(folder.join(FAILURES)).into_iter().flatten().flatten();
    let named = entries.filter(|it| is_ours(&it.file_name().to_string_lossy())).map(|entry| entry.path());
    let mut failures = Vec::from_iter(named.filter(|path| !path.is_symlink() && path.join(TOKEN).is_file()));
    failures.sort();
    failures
}

/// Copies a shrunk scenario that is newer than its facts. A sweep writes it before them, so the user has edited it.
fn keep_edited_scenario(failure: &Path) -> io::Result<()> {
    let modified = |name: &str| fs::metadata(failure.join(name)).and_then(|it| it.modified()).ok();
    if modified(MINIMAL).zip(modified(FACTS)).is_none_or(|(scenario, facts)| scenario <= facts) {
        return Ok(());
    }
    let free = (1..u32::MAX).map(|number| failure.join(format!("edited-{number}.toml"))).find(|path| !path.exists());
    fs::copy(failure.join(MINIMAL), free.ok_or(io::ErrorKind::AlreadyExists)?).map(drop)
}

pub(super) fn remove_if_empty(folder: &Path) -> io::Result<()> {
    let is_empty = !folder.is_symlink() && fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_none());
    if is_empty { fs::remove_dir(folder) } else { Ok(()) }
}

/// What becomes of a folder's shrunk file if a draft brings none.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Minimal {
    Stays,
    /// The draft's token replaces it, because it no longer shows the failure.
    IsOutdated,
}

/// New files for the folder of a failure. They replace the old ones only when all are written.
pub(super) struct Draft {
    path: PathBuf,
    folder: PathBuf,
}

impl Draft {
    pub fn begin(folder: &Path) -> io::Result<Draft> {
        let path = folder.with_file_name(format!(".{}", folder.file_name().unwrap_or_default().display()));
        ignore_missing(fs::remove_dir_all(&path))?;
        fs::create_dir_all(&path)?;
        Ok(Draft { path, folder: folder.to_owned() })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Adds the token and the facts, and moves all files into the folder.
    pub fn publish(self, token: Option<&Token>, record: &Record, minimal: Minimal) -> io::Result<()> {
        let Draft { path, folder } = &self;
        token.map_or(Ok(()), |token| fs::write(path.join(TOKEN), format!("{token}\n")))?;
        let Record { signature, facts, replay, .. } = record;
        fs::write(path.join(FACTS), format!("{signature}\n{}\n{replay}\n", facts.join("\n")))?;
        fs::write(path.join(RECORD), format!("{:#}\n", serde_json::json!(record)))?;
        if !folder.exists() {
            return fs::rename(path, folder);
        }
        keep_edited_scenario(folder)?;
        if path.join(NODES).exists() {
            nodes::clear(folder)?;
        }
        for name in nodes::names(path) {
            ignore_missing(nodes::set_aside(folder, &name))?;
            fs::rename(path.join(&name), folder.join(name))?;
        }
        let drops_minimal = minimal == Minimal::IsOutdated && !path.join(MINIMAL).exists();
        for name in [TOKEN, NODES, INPUTS, MINIMAL, REPORT, FACTS] {
            ignore_missing(fs::rename(path.join(name), folder.join(name)))?;
        }
        if drops_minimal {
            ignore_missing(fs::remove_file(folder.join(MINIMAL)))?;
        }
        // The record says whether the folder is finished, so it goes last.
        fs::rename(path.join(RECORD), folder.join(RECORD))
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // Nothing is left of a published draft, and the next one removes what this cannot.
        let _ = fs::remove_dir_all(&self.path);
    }
}
