//! Carries an [edge's](crate::node::edges) undelivered records across a restore.
//!
//! A restored edge gets the record files of both its present disk and the backup. It needs the backup's too, because
//! it may have delivered those to a ledger that is now lost.

use super::files::{self, At, Listing};
use crate::node::edges::is_record_file;
use crate::node::folder::RESTORING;
use anyhow::Result;
use std::fs;
use std::path::Path;

/// This folder keeps the present record files until the restore is complete. An interrupted restore may have moved the
/// present disk aside already, so the next attempt takes them from here.
const SAVED: &str = "undelivered";
/// A copy has this name until it is durable.
const DRAFT: &str = "undelivered-new";

/// What a restore did with the undelivered records of an edge. The numbers are the sizes of their files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Undelivered {
    /// The records of the present disk stay in use.
    Kept(u64),
    /// The present disk is from another cluster, so its records were moved aside with it.
    Foreign(u64),
    /// The edge had joined the restore by itself, and only got the records of the backup.
    Added(u64),
}

/// Adds the present record files of the edge in `folder` to the backup in `staged`.
pub(super) fn carry(folder: &Path, staged: &Path, is_foreign: bool) -> Result<Undelivered> {
    let disk = folder.join("disk");
    let saved = folder.join(SAVED);
    release(folder)?;
    // An interrupted attempt that saved the records has shown that they are ours, and may have moved the proof aside.
    if is_foreign && !saved.exists() {
        return Ok(Undelivered::Foreign(size(&disk)?));
    }
    files::make_folder(&saved)?;
    merge(&disk, &saved, Tie::Keep)?;
    merge(&saved, &staged.join("disk"), Tie::Keep)?;
    Ok(Undelivered::Kept(size(&saved)?))
}

/// Adds the record files of the backup in `staged` to the present disk of the edge in `folder`.
pub(super) fn add(staged: &Path, folder: &Path) -> Result<Undelivered> {
    // The backup was verified, while a present file may have rotted.
    merge(&staged.join("disk"), &folder.join("disk"), Tie::Replace)?;
    Ok(Undelivered::Added(size(&staged.join("disk"))?))
}

/// Removes the saved files, unless an unfinished restore still needs them.
pub(super) fn release(folder: &Path) -> Result<()> {
    let saved = folder.join(SAVED);
    if saved.exists() && !folder.join(RESTORING).exists() {
        fs::remove_dir_all(&saved).at(&saved)?;
    }
    Ok(())
}

/// What [`merge`] does with a target that is as long as its source.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Tie {
    Keep,
    Replace,
}

/// Durably adds the record files of `from` to `to`. Files only grow, so the longer of two with one name has all records.
fn merge(from: &Path, to: &Path, tie: Tie) -> Result<()> {
    let draft = to.join(DRAFT);
    for (name, bytes) in record_files(from)? {
        let source = from.join(&name);
        let target = to.join(&name);
        if target.metadata().is_ok_and(|found| found.len() > bytes || (found.len() == bytes && tie == Tie::Keep)) {
            continue;
        }
        files::remove(&draft)?;
        // A link needs no space, and is safe because an edge never writes to a file that it finds at its start.
        if fs::hard_link(&source, &draft).is_err() {
            files::copy(&source, &draft, &name, &mut Listing::new())?;
        }
        fs::rename(&draft, &target).at(&target)?;
    }
    files::sync(to)
}

/// The total size of the record files on a disk.
pub(crate) fn size(disk: &Path) -> Result<u64> {
    Ok(record_files(disk)?.iter().map(|(_, bytes)| bytes).sum())
}

/// The names and sizes of the record files on a disk, which may be missing.
fn record_files(disk: &Path) -> Result<Vec<(String, u64)>> {
    let mut found = Vec::new();
    if !disk.try_exists().at(disk)? {
        return Ok(found);
    }
    for entry in disk.read_dir().at(disk)? {
        let entry = entry.at(disk)?;
        if let Some(name) = entry.file_name().to_str().filter(|name| is_record_file(name)) {
            found.push((name.to_owned(), entry.metadata().at(&entry.path())?.len()));
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fill(folder: &Path, contents: &[(&str, &str)]) {
        fs::create_dir_all(folder.join("disk")).unwrap();
        for (name, text) in contents {
            fs::write(folder.join("disk").join(name), text).unwrap();
        }
    }

    #[test]
    fn records_survive_a_restore_that_is_interrupted_after_it_moved_the_disk() {
        let root = tempfile::TempDir::new().unwrap();
        let folder = root.path();
        fill(folder, &[("active.log-2-a", "grown"), ("staging.log-3-a", "new"), ("active.log-new", "draft")]);
        for attempt in ["first", "second"] {
            let staged = folder.join(attempt);
            fill(&staged, &[("staging.log-1-a", "saved"), ("active.log-2-a", "gr")]);
            assert_eq!(carry(folder, &staged, attempt == "second").unwrap(), Undelivered::Kept(8));
            assert_eq!(size(&staged.join("disk")).unwrap(), 13);
            fs::write(folder.join(RESTORING), "").unwrap();
            let _ = fs::remove_dir_all(folder.join("disk"));
        }
    }

    #[test]
    fn a_verified_backup_replaces_a_rotted_file_of_the_same_length() {
        let root = tempfile::TempDir::new().unwrap();
        let staged = root.path().join("staged");
        fill(root.path(), &[("staging.log-1-a", "r#cord")]);
        fill(&staged, &[("staging.log-1-a", "record")]);
        add(&staged, root.path()).unwrap();
        assert_eq!(fs::read_to_string(root.path().join("disk/staging.log-1-a")).unwrap(), "record");
    }

    #[test]
    fn records_of_another_cluster_are_not_carried() {
        let root = tempfile::TempDir::new().unwrap();
        let staged = root.path().join("staged");
        fill(root.path(), &[("active.log-2-a", "other")]);
        fill(&staged, &[]);
        assert_eq!(carry(root.path(), &staged, true).unwrap(), Undelivered::Foreign(5));
        assert_eq!(size(&staged.join("disk")).unwrap(), 0);
    }
}
