//! Recognises what a developer's own work has left in the project, so that nodes start without it: databases and secrets.
//!
//! A database that git tracks is a fixture. All others are missing in a fresh checkout, so a run must not depend on them.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "it reads real files, and asks git")]

use ignore::gitignore::GitignoreBuilder;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};

/// Packages and builds bring databases of their own.
const INSTALLED: [&str; 9] =
    [".next", "_build", "build", "deps", "dist", "node_modules", "site-packages", "target", "vendor"];
/// Redis and Celery write these into the folder in which they start.
const SERVER_FILES: [&str; 5] =
    ["appendonly.aof", "appendonlydir", "celerybeat-schedule", "celerybeat-schedule.db", "dump.rdb"];
const EXTENSIONS: [&str; 6] = ["aof", "db3", "duckdb", "rdb", "sqlite", "sqlite3"];
/// SQLite and DuckDB add these to the name of a database.
const COMPANIONS: [&str; 4] = ["-journal", "-shm", "-wal", ".wal"];
const SQLITE_MAGIC: &[u8] = b"SQLite format 3\0";
/// The entries that identify the folders of PostgreSQL, MySQL, MongoDB, etcd, and LevelDB or RocksDB.
const FOLDER_ENTRIES: [&[&str]; 5] =
    [&["PG_VERSION", "global"], &["ibdata1"], &["WiredTiger"], &["member/wal"], &["CURRENT", "LOCK"]];

pub(crate) struct Leftovers {
    project: PathBuf,
    /// Whether each path in the project is a database.
    databases: Mutex<BTreeMap<PathBuf, bool>>,
}

impl Leftovers {
    pub fn of(project: &Path) -> Leftovers {
        Leftovers { project: project.to_owned(), databases: Mutex::default() }
    }

    /// The old database that this path of the project belongs to, if there is one. Both count from the project.
    pub fn around<'p>(&self, path: &'p Path) -> Option<&'p Path> {
        if path.iter().any(|name| INSTALLED.iter().any(|folder| name == *folder)) {
            return None;
        }
        let mut databases = self.databases.lock().unwrap_or_else(PoisonError::into_inner);
        let mut parts = path.ancestors().filter(|part| part.file_name().is_some());
        let database = parts.find(|part| {
            *databases.entry((*part).to_owned()).or_insert_with(|| is_database(&self.project.join(part)))
        })?;
        // The answer depends on git.
        scenario::note_unrecorded_input();
        let is_old = match tracked_files(&self.project) {
            Some(tracked) => !tracked.range(path.to_owned()..).next().is_some_and(|file| file.starts_with(path)),
            None => self.is_old_without_git(database),
        };
        is_old.then_some(database)
    }

    /// Any other database may be a fixture.
    fn is_old_without_git(&self, database: &Path) -> bool {
        let rules = std::fs::read_to_string(self.project.join(".gitignore")).unwrap_or_default();
        let path = database.to_string_lossy();
        let path = without_companion(&path);
        SERVER_FILES.contains(&path)
            || self.project.join(path).join("postmaster.opts").exists()
            || ignores(&rules, path, self.project.join(path).is_dir())
    }
}

/// Whether this is a file of variables that git ignores, such as `.env`. `top` is the mounted folder that has it.
pub(crate) fn is_private_env(top: &Path, file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let is_named = name == ".envrc" || name.starts_with(".env.") || name.ends_with(".env");
    let Some(folder) = file.parent().filter(|_| is_named && file.is_file()) else { return false };
    // The answer depends on git.
    scenario::note_unrecorded_input();
    let asked = Command::new("git").args(["check-ignore", "-q", "--", &name]).current_dir(folder).output();
    if let Some(code @ (0 | 1)) = asked.inspect_err(crate::shortage::check).ok().and_then(|it| it.status.code()) {
        return code == 0;
    }
    folder.ancestors().take_while(|above| above.starts_with(top)).any(|above| {
        let rules = std::fs::read_to_string(above.join(".gitignore")).unwrap_or_default();
        ignores(&rules, &file.trim_prefix(above).to_string_lossy(), false)
    })
}

fn without_companion(name: &str) -> &str {
    COMPANIONS.iter().find_map(|ending| name.strip_suffix(ending)).unwrap_or(name)
}

fn is_database(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let main = without_companion(&name);
    let extension = main.rsplit_once('.').map_or("", |(_, extension)| extension);
    if SERVER_FILES.contains(&main) {
        path.exists()
    } else if path.is_dir() {
        FOLDER_ENTRIES.iter().any(|entries| entries.iter().all(|entry| path.join(entry).exists()))
    } else if extension == "db" && main == name {
        path.is_file() && may_be_sqlite(path)
    } else {
        (extension == "db" || EXTENSIONS.contains(&extension)) && path.is_file()
    }
}

/// SQLite leaves an empty file if nothing was written.
fn may_be_sqlite(path: &Path) -> bool {
    let mut start = Vec::new();
    let read = File::open(path).and_then(|file| file.take(SQLITE_MAGIC.len() as u64).read_to_end(&mut start));
    read.is_ok() && (start.is_empty() || start == SQLITE_MAGIC)
}

/// The files that git tracks; `None` if the project is not under its control. Git is asked once.
fn tracked_files(project: &Path) -> Option<Arc<BTreeSet<PathBuf>>> {
    type Tracked = Option<Arc<BTreeSet<PathBuf>>>;
    static ANSWERS: Mutex<BTreeMap<PathBuf, Tracked>> = Mutex::new(BTreeMap::new());
    let ask = || {
        let mut git = Command::new("git");
        let output = git.args(["ls-files", "-z", "--recurse-submodules"]).current_dir(project).output();
        let output = output.inspect_err(crate::shortage::check).ok().filter(|output| output.status.success())?;
        let files =
            BTreeSet::from_iter(String::from_utf8_lossy(&output.stdout).split_terminator('\0').map(PathBuf::from));
        (!files.is_empty() || project.join(".git").exists()).then(|| Arc::new(files))
    };
    ANSWERS.lock().unwrap_or_else(PoisonError::into_inner).entry(project.to_owned()).or_insert_with(ask).clone()
}

/// Whether the lines of a `.gitignore` cover a path. No other rules count, because those of the user or of a folder
/// above the project differ between machines.
fn ignores(rules: &str, path: &str, is_dir: bool) -> bool {
    let mut builder = GitignoreBuilder::new("");
    for rule in rules.trim_prefix('\u{feff}').lines() {
        // Git also skips an invalid pattern.
        _ = builder.add_line(None, rule);
    }
    builder.build().is_ok_and(|rules| rules.matched_path_or_any_parents(path, is_dir).is_ignore())
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_last_rule_that_covers_a_path_decides() {
        let rules = "# data\n*.db\n!fixtures/*.db\n/var/\n\ndb.sqlite3\n[z-a]\ndata/**/shard-[0-9]*.r*\n";
        for (path, is_ignored) in [
            ("a/ledger.db", true),
            ("fixtures/seed.db", false),
            ("var/a.rdb", true),
            ("a/var/a.rdb", false),
            ("a/db.sqlite3", true),
            ("a.sqlite3", false),
            ("data/a/b/shard-12.rdb", true),
            ("data/shard-a.rdb", false),
        ] {
            assert_eq!(super::ignores(rules, path, false), is_ignored, "{path}");
        }
    }
}
