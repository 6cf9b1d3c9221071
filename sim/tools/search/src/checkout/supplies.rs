//! Gives a clone the files that executables need and a commit lacks: what git ignores, such as a virtualenv,
//! `node_modules` or `.env`, submodules, and the files that the scenario names.
//!
//! They are hard links or copies. Behind a symbolic link, a workspace package in `node_modules` would lead back to the
//! user's code, and a build would write into the user's folder.

use super::git;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// A larger file is no script or setting, so no path in it is changed.
const TEXT_BYTES_MAX: u64 = 1 << 20;

/// What to add to each commit.
pub(super) struct Supplies {
    /// The user's working tree.
    top: PathBuf,
    clone: PathBuf,
    /// Files and folders, from the top.
    entries: Vec<PathBuf>,
    /// Those of them that git ignores.
    pub ignored: Vec<PathBuf>,
    /// A build may write into a file, so it must not get the user's.
    is_built: bool,
}

impl Supplies {
    /// `named` are absolute paths.
    pub fn of(top: &Path, clone: &Path, named: &[PathBuf], is_built: bool) -> Result<Supplies, String> {
        let list = |flags: &[&str]| -> Result<Vec<String>, String> {
            let printed = git(&[&["-C", &top.to_string_lossy(), "ls-files", "-z"], flags].concat())?.join("\n");
            Ok(printed.split_terminator('\0').map(str::to_owned).collect())
        };
        let named = Vec::from_iter(named.iter().filter_map(|path| path.strip_prefix(top).ok()));
        let has_named = |entry: &PathBuf| named.iter().any(|path| path.starts_with(entry));
        let others = |flags: &[&str]| {
            let others = list(&[&["--others", "--directory", "--exclude-standard"], flags].concat());
            // With its final slash, the name of a folder would follow a link.
            others.map(|entries| entries.into_iter().map(|entry| PathBuf::from(entry.trim_end_matches('/'))))
        };
        let is_needed = |entry: &PathBuf| !is_cache(&top.join(entry)) || has_named(entry) && !is_built;
        let mut ignored = Vec::from_iter(others(&["--ignored"])?.filter(is_needed));
        ignored.sort_by_key(|entry| !has_named(entry));
        let mut entries = ignored.clone();
        // Any other new file may belong to the change that is being tested.
        entries.extend(others(&[])?.filter(has_named));
        let stage = list(&["--stage"])?;
        entries
            .extend(stage.iter().filter_map(|it| Some(PathBuf::from(it.strip_prefix("160000 ")?.split_once('\t')?.1))));
        entries.extend(named.iter().filter(|path| top.join(path).is_file()).map(PathBuf::from));
        Ok(Supplies { top: top.to_owned(), clone: clone.to_owned(), entries, ignored, is_built })
    }

    /// Adds what the clone lacks. The files of its commit stay as they are.
    pub fn add(&self) -> Result<(), String> {
        for entry in &self.entries {
            let target = self.clone.join(entry);
            let folders = target.ancestors().skip(1).take_while(|folder| *folder != self.clone);
            // The commit may have a file or a link in the place of a folder.
            if folders.filter_map(|folder| folder.symlink_metadata().ok()).all(|it| it.is_dir()) {
                fs::create_dir_all(target.parent().unwrap_or(&target))
                    .and_then(|()| self.copy(&self.top.join(entry), &target, true))
                    .map_err(|error| {
                        format!("cannot copy {} into {}: {error}", entry.display(), self.clone.display())
                    })?;
            }
        }
        Ok(())
    }

    fn copy(&self, source: &Path, target: &Path, is_listed: bool) -> io::Result<()> {
        match self.copy_readable(source, target, is_listed) {
            // Nodes could not read it in the user's folder either.
            Err(error) if matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::NotFound) => Ok(()),
            done => done,
        }
    }

    fn copy_readable(&self, source: &Path, target: &Path, is_listed: bool) -> io::Result<()> {
        let (metadata, existing) = (source.symlink_metadata()?, target.symlink_metadata().ok());
        if metadata.is_dir() {
            if existing.is_some_and(|it| !it.is_dir())
                || Some(source) == self.clone.parent()
                || source.ends_with(".git")
            {
                return Ok(());
            }
            fs::create_dir_all(target)?;
            for entry in fs::read_dir(source)? {
                let name = entry?.file_name();
                self.copy(&source.join(&name), &target.join(&name), false)?;
            }
        } else if existing.is_none() && metadata.is_symlink() {
            self.copy_link(source, target)?;
        } else if existing.is_none() && metadata.is_file() && !source.ends_with(".git") {
            if self.is_built || fs::hard_link(source, target).is_err() {
                fs::copy(source, target)?;
                // A build must see that its old output is older than the commit's sources.
                File::open(target)?.set_modified(metadata.modified()?)?;
            }
            if is_listed || may_name_project(source) {
                self.relocate(target)?;
            }
        }
        Ok(())
    }

    #[cfg(unix)]
    fn copy_link(&self, source: &Path, target: &Path) -> io::Result<()> {
        let written = source.read_link()?;
        let whole = super::named::real(&source.with_file_name(&written));
        let leaves = whole.filter(|whole| written.is_relative() && !whole.starts_with(&self.top));
        std::os::unix::fs::symlink(leaves.unwrap_or_else(|| self.counterpart(&written)), target)
    }

    #[cfg(not(unix))]
    fn copy_link(&self, source: &Path, target: &Path) -> io::Result<()> {
        fs::copy(source, target).map(drop)
    }

    /// Where an absolute path of the working tree is in the clone. Any other path stays as it is.
    pub fn counterpart(&self, path: &Path) -> PathBuf {
        path.strip_prefix(&self.top).map_or_else(|_| path.to_owned(), |below| self.clone.join(below))
    }

    /// The variables through which an activated virtualenv is found, for the one in the clone.
    pub fn variables(&self) -> Vec<(&'static str, OsString)> {
        let moved = |name: &'static str| {
            let paths = std::env::var_os(name)?;
            Some((name, std::env::join_paths(std::env::split_paths(&paths).map(|it| self.counterpart(&it))).ok()?))
        };
        ["PATH", "VIRTUAL_ENV"].into_iter().filter_map(moved).collect()
    }

    /// Makes the absolute paths in a text file of the clone lead into the clone.
    pub fn relocate(&self, file: &Path) -> io::Result<()> {
        let Some(metadata) = file.symlink_metadata().ok().filter(|it| it.is_file() && it.len() <= TEXT_BYTES_MAX)
        else {
            return Ok(());
        };
        let Ok(text) = String::from_utf8(fs::read(file)?) else { return Ok(()) };
        let moved = relocated(&text, &self.top.to_string_lossy(), &self.clone.to_string_lossy());
        if moved != text {
            // It may be a hard link to the user's file, which may be private.
            fs::remove_file(file)?;
            let mut new = File::create_new(file)?;
            new.set_permissions(metadata.permissions())?;
            io::Write::write_all(&mut new, moved.as_bytes())?;
        }
        Ok(())
    }
}

/// Whether it only holds what a tool made from the code of the working tree. Some virtualenvs are tagged as caches too.
fn is_cache(path: &Path) -> bool {
    path.ends_with("__pycache__") || path.join("CACHEDIR.TAG").exists() && !path.join("pyvenv.cfg").exists()
}

/// Installers write the project's absolute path into commands, and into the files of an editable install.
fn may_name_project(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    file.parent().is_some_and(|folder| folder.ends_with("bin") || folder.ends_with(".bin"))
        || name.starts_with("__editable__")
        || [".pth", ".egg-link", ".toml"].iter().any(|ending| name.ends_with(ending))
}

/// Replaces the folder `top` by `clone`, which may lie inside it. Paths that only resemble it stay.
fn relocated(text: &str, top: &str, clone: &str) -> String {
    let is_in_name = |letter: char| letter.is_alphanumeric() || "._-".contains(letter);
    let (mut moved, mut done) = (String::new(), 0);
    for (at, _) in text.match_indices(top) {
        let end = at + top.len();
        if !text[..at].ends_with(is_in_name) && !text[end..].starts_with(is_in_name) && !text[at..].starts_with(clone) {
            moved.extend([&text[done..at], clone]);
            done = end;
        }
    }
    moved + &text[done..]
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_paths_into_the_working_tree_move_and_only_once() {
        let text = "#!/app/.venv/bin/python\nPATH='/app' /app2/a /srv/app/b /app";
        let moved = super::relocated(text, "/app", "/app/.git/c");
        assert_eq!(moved, "#!/app/.git/c/.venv/bin/python\nPATH='/app/.git/c' /app2/a /srv/app/b /app/.git/c");
        assert_eq!(super::relocated(&moved, "/app", "/app/.git/c"), moved);
    }
}
