//! Lists a project's files, and keeps a copy of them up to date.

use anyhow::{Context, Result};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Larger files are data that no build needs.
const FILE_BYTES_MAX: u64 = 64 << 20;
/// The most files of a project.
const FILES_MAX: usize = 200_000;

/// The files below a folder, sorted, without version control and the output of builds. Links count as their targets.
pub fn files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    if folder.is_dir() {
        list(folder, &mut Vec::new(), &mut found).with_context(|| format!("cannot list {}", folder.display()))?;
    }
    found.sort();
    Ok(found)
}

/// `above` are the folders that are being listed. A link to one of them would never end.
fn list(folder: &Path, above: &mut Vec<PathBuf>, found: &mut Vec<PathBuf>) -> io::Result<()> {
    let real = folder.canonicalize()?;
    let is_foreign = [".git", "node_modules"].iter().any(|name| folder.ends_with(name));
    if is_foreign || above.iter().any(|it| it.starts_with(&real)) || folder.join("CACHEDIR.TAG").exists() {
        return Ok(());
    }
    above.push(real);
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        match fs::metadata(&path) {
            Ok(it) if it.is_dir() => list(&path, above, found)?,
            Ok(it) if it.is_file() && it.len() <= FILE_BYTES_MAX => found.push(path),
            _ => {}
        }
        if found.len() > FILES_MAX {
            return Err(io::Error::other(format!(
                "it has more than {FILES_MAX} files; move data out of the workspace"
            )));
        }
    }
    above.pop();
    Ok(())
}

/// Makes `copy` equal to `root` without `target`, except where `text` gives other contents for a file.
pub fn mirror(root: &Path, copy: &Path, target: &Path, text: &dyn Fn(&Path) -> Option<String>) -> Result<()> {
    let mut stale: BTreeSet<PathBuf> = files(copy)?.into_iter().collect();
    for file in files(root)?.into_iter().filter(|file| !file.starts_with(target)) {
        let to = copy.join(file.trim_prefix(root));
        let bytes = text(&file).map_or_else(|| fs::read(&file), |text| Ok(text.into_bytes()));
        let bytes = bytes.with_context(|| format!("cannot read {}", file.display()))?;
        if !stale.remove(&to) || fs::read(&to).ok().as_ref() != Some(&bytes) {
            let written = to.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(&to, bytes));
            written.with_context(|| format!("cannot write {}", to.display()))?;
        }
    }
    for file in stale {
        fs::remove_file(&file).with_context(|| format!("cannot remove {}", file.display()))?;
    }
    Ok(())
}
