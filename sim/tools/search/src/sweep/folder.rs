//! Tells the files of an earlier sweep from the user's own, so that a new sweep deletes only the former.

use super::findings::{FACTS, MINIMAL, REPORT, TOKEN};
use super::journal::{FAILURES, HEADER, INDEX, RESULTS, SUMMARY, ignore_missing};
use super::nodes::{self, INPUTS, NODES};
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
    let files =
        [HEADER, RESULTS, SUMMARY, INDEX].into_iter().filter(|name| !is_ours(name)).map(|name| folder.join(name));
    let copied = failures(folder).filter(|_| !was_swept);
    match files.chain(copied).find(|path| path.symlink_metadata().is_ok()) {
        Some(path) => Err(format!(
            "{} is not from an earlier sweep in this folder, and would be lost: move it, or name another folder with --out",
            path.display()
        )),
        None => Ok(()),
    }
}

/// Whether a new sweep in `folder` would remove this scenario file.
pub fn would_remove(folder: &Path, scenario: &Path) -> bool {
    failures(folder).any(|failure| output::overwrites(&failure.join(MINIMAL), scenario))
}

/// Deletes what an earlier sweep wrote about its failures. Files that the user added stay where they are.
pub fn clear_failures(folder: &Path) -> io::Result<()> {
    for failure in failures(folder) {
        keep_edited_scenario(&failure)?;
        nodes::clear(&failure)?;
        // The token identifies the folder, so it goes last in case this process is killed.
        for name in [NODES, INPUTS, MINIMAL, REPORT, FACTS, TOKEN] {
            ignore_missing(fs::remove_file(failure.join(name)))?;
        }
        remove_if_empty(&failure)?;
    }
    remove_if_empty(&folder.join(FAILURES))
}

/// The folders that sweeps made for failures: their names end with a digest, and they hold a token.
fn failures(folder: &Path) -> impl Iterator<Item = PathBuf> {
    let is_digest = |text: &str| text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let entries = fs::read_dir(folder.join(FAILURES)).into_iter().flatten().flatten();
    let named = entries.filter(move |it| it.file_name().to_string_lossy().rsplit('-').next().is_some_and(is_digest));
    named.map(|entry| entry.path()).filter(|path| !path.is_symlink() && path.join(TOKEN).is_file())
}

/// Renames a shrunk scenario that is newer than its facts. A sweep writes it before them, so the user has edited it.
fn keep_edited_scenario(failure: &Path) -> io::Result<()> {
    let modified = |name: &str| fs::metadata(failure.join(name)).and_then(|it| it.modified()).ok();
    if modified(MINIMAL).zip(modified(FACTS)).is_none_or(|(scenario, facts)| scenario <= facts) {
        return Ok(());
    }
    let free = (1..u32::MAX).map(|number| failure.join(format!("edited-{number}.toml"))).find(|path| !path.exists());
    fs::rename(failure.join(MINIMAL), free.ok_or(io::ErrorKind::AlreadyExists)?)
}

fn remove_if_empty(folder: &Path) -> io::Result<()> {
    let is_empty = !folder.is_symlink() && fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_none());
    if is_empty { fs::remove_dir(folder) } else { Ok(()) }
}

/// Moves a failure's files from `temporary` to `path`, which exists already if the user keeps files there.
pub fn publish(temporary: &Path, path: &Path) -> io::Result<()> {
    if !path.exists() {
        return fs::rename(temporary, path);
    }
    for name in nodes::names(temporary) {
        ignore_missing(nodes::set_aside(path, &name))?;
        fs::rename(temporary.join(&name), path.join(name))?;
    }
    // The facts mark the folder as complete, so they go last.
    for name in [TOKEN, NODES, INPUTS, MINIMAL, REPORT, FACTS] {
        ignore_missing(fs::rename(temporary.join(name), path.join(name)))?;
    }
    fs::remove_dir(temporary)
}
