//! Restoring a snapshot. Until the restore is finished, nobody may use the workspace.
//!
//! An intent (`restore.json`) is written before the first file is changed and removed after the last. While it exists
//! the workspace is a mixture of old and new: nobody may append or save, and the next process to find it finishes the
//! restore first ([`finish`]). Repeating a restore is harmless: each file is replaced as a whole by its copy.

use super::manifest::{Entry, Manifest};
use super::{sources, take, verify};
use crate::format::{self, Status};
use crate::paths::Paths;
use crate::{Error, Step, Turn, atomic, ledger};
use component::shared::Tried;
use contract::DiskError;
use serde_json::{Value, json};

/// Begins the names of the snapshots that keep what a restore has replaced.
const REPLACED: &str = "replaced-";
/// The longest valid intent, in bytes.
const INTENT_BYTES_MAX: u64 = 4_096;

/// Puts the workspace back to snapshot `id`. The caller holds the locks of [`super::domains`].
///
/// Versions of saved files and event ids go back as well. No other operation may do that.
///
/// # Errors
/// If the snapshot is missing, damaged or does not fit, nothing was changed. If the disk fails, the restore may be
/// unfinished, and [`finish`] continues it.
pub fn restore(turn: &mut Turn<'_>, paths: &Paths, id: &str) -> Step<Manifest> {
    let manifest = verify(turn, paths, id)?;
    let copies = copies(turn, paths, id, &manifest)?;
    // A file that cannot be examined must stop the restore before the intent exists.
    newer_files(turn, paths, &manifest)?;
    keep_manifest(turn, paths, id)?;
    let follows_attempt = is_unfinished(turn, paths)?;
    let intent = json!({ "snapshot": id }).to_string();
    // All space is taken before the intent exists, so a full disk cannot leave the workspace half restored.
    let begun = stage(turn, paths, id, &copies)
        .and_then(|()| Ok(turn.replace(&paths.root, &paths.restoring, &paths.draft, intent.as_bytes())?));
    if let Err(error) = begun.tried()? {
        let _ = remove_drafts(turn, paths).tried()?;
        return Err(error.into());
    }
    put_back(turn, paths, &manifest, &copies, follows_attempt)?;
    Ok(manifest)
}

/// Takes the snapshot `replaced-N` of all that a restore of `id` would replace, and returns its name. The files are copied
/// as they are, even if they are damaged. The caller holds the locks of [`super::domains`].
///
/// `None` during an unfinished restore, which has kept them already.
///
/// # Errors
/// If snapshot `id` is missing or damaged, or the disk refuses. Nothing was changed.
pub fn keep_replaced(turn: &mut Turn<'_>, paths: &Paths, id: &str, tool: &str) -> Step<Option<String>> {
    if is_unfinished(turn, paths)? {
        return Ok(None);
    }
    verify(turn, paths, id)?;
    // An interrupted repair may have the last batch in a file that no snapshot copies. A missing ledger must stay so, or
    // the restored one would get the permissions of a new file.
    if turn.stat(&paths.ledger)?.is_some()
        && format::status(turn, paths).tried()? == Ok(Status::Ready)
        && let Ok(tail) = ledger::catch_up(turn, paths, None).tried()?
    {
        ledger::forget(turn, &tail)?;
    }
    let taken = turn.list(&paths.snapshots)?;
    let last = taken.iter().filter_map(|name| name.strip_prefix(REPLACED)?.parse::<u32>().ok()).max();
    let name = format!("{REPLACED}{}", last.map_or(1, |last| u64::from(last) + 1));
    take(turn, paths, &name, tool)?;
    Ok(Some(name))
}

/// Makes sure that [`finish`] finds the snapshot after a power loss. Its creator may have died before the manifest's name
/// was durable, and a sync of that name may have failed since.
fn keep_manifest(turn: &mut Turn<'_>, paths: &Paths, id: &str) -> Step<()> {
    match turn.keep_names(&paths.snapshot(id)).tried()? {
        // A write-protected snapshot can still be restored.
        Err(failed) if failed.is_denied() || failed.error == DiskError::ReadOnly => Ok(()),
        kept => Ok(kept.map(drop).map_err(Error::Disk)?),
    }
}

/// Whether a restore is unfinished.
///
/// # Errors
/// When the disk refuses.
pub fn is_unfinished(turn: &mut Turn<'_>, paths: &Paths) -> Step<bool> {
    Ok(turn.stat(&paths.restoring)?.is_some())
}

/// Checks that no restore is unfinished. Call this after taking a lock, before changing anything.
///
/// If the lock was `recovered` from a dead holder, that process may have finished a restore without making the end
/// durable. A power loss would then bring the intent back, and the snapshot would overwrite everything since.
///
/// # Errors
/// [`Error::RestoreUnfinished`], or when the disk refuses.
pub fn check_finished(turn: &mut Turn<'_>, paths: &Paths, recovered: bool) -> Step<()> {
    if is_unfinished(turn, paths)? {
        return Err(Error::RestoreUnfinished.into());
    }
    if recovered {
        turn.keep_names(&paths.root)?;
    }
    Ok(())
}

/// Finishes a restore that a crash interrupted, if there is one, and returns its snapshot. The caller holds the locks.
///
/// Call this at every open and after taking over a lock from a dead holder. Even without an intent, the end of the last
/// restore may not be durable: a power loss would bring the intent back and undo later changes.
///
/// # Errors
/// When the snapshot has been damaged since then (restore another one), or the disk refuses.
pub fn finish(turn: &mut Turn<'_>, paths: &Paths) -> Step<Option<String>> {
    let Some(snapshot) = intent(turn, paths)? else {
        turn.keep_names(&paths.root)?;
        return Ok(None);
    };
    let manifest = verify(turn, paths, &snapshot)?;
    let copies = copies(turn, paths, &snapshot, &manifest)?;
    stage(turn, paths, &snapshot, &copies)?;
    put_back(turn, paths, &manifest, &copies, true)?;
    Ok(Some(snapshot))
}

/// The snapshot that is being restored, if any.
pub(super) fn intent(turn: &mut Turn<'_>, paths: &Paths) -> Step<Option<String>> {
    let Some(bytes) = turn.load(&paths.restoring, INTENT_BYTES_MAX)? else { return Ok(None) };
    let intent: Value = serde_json::from_slice(&bytes).unwrap_or_default();
    let Some(snapshot) = intent["snapshot"].as_str() else {
        let problem = "restore.json does not say which snapshot was being restored".to_owned();
        return Err(Error::SnapshotDamaged("?".to_owned(), vec![problem]).into());
    };
    Ok(Some(snapshot.to_owned()))
}

fn staged(paths: &Paths, nth: usize) -> String {
    format!("{}.{nth}", paths.draft)
}

/// The snapshot's files that are put back. Somebody else's file in `state` stays as it is, even if the snapshot has a copy.
fn copies(turn: &mut Turn<'_>, paths: &Paths, id: &str, manifest: &Manifest) -> Step<Vec<String>> {
    let mut copies = Vec::new();
    for Entry { path, .. } in &manifest.files {
        if !(is_foreign(turn, &paths.snapshot(id), path)? && is_foreign(turn, &paths.root, path)?) {
            copies.push(path.clone());
        }
    }
    Ok(copies)
}

/// The workspace's own files that the snapshot does not have.
fn newer_files(turn: &mut Turn<'_>, paths: &Paths, manifest: &Manifest) -> Step<Vec<String>> {
    let mut newer = Vec::new();
    for path in sources(turn, paths)? {
        if manifest.files.iter().all(|entry| entry.path != path) && !is_foreign(turn, &paths.root, &path)? {
            newer.push(path);
        }
    }
    Ok(newer)
}

fn is_foreign(turn: &mut Turn<'_>, directory: &str, path: &str) -> Step<bool> {
    Ok(path.starts_with("state/") && atomic::is_foreign(turn, &format!("{directory}/{path}"))?)
}

/// Copies the snapshot's files to `tmp`.
fn stage(turn: &mut Turn<'_>, paths: &Paths, id: &str, copies: &[String]) -> Step<()> {
    for (nth, path) in copies.iter().enumerate() {
        turn.copy(&format!("{}/{path}", paths.snapshot(id)), &staged(paths, nth))?;
    }
    turn.sync_names(&paths.temporaries)?;
    Ok(())
}

/// Removes the drafts that an interrupted restore, snapshot or salvage left. The caller holds the lock `events`.
pub(super) fn remove_drafts(turn: &mut Turn<'_>, paths: &Paths) -> Step<()> {
    for name in turn.list(&paths.temporaries)?.iter() {
        let path = paths.temporary(name);
        let nth = name.rsplit_once('.').and_then(|(_, nth)| nth.parse().ok());
        if path == paths.draft || nth.is_some_and(|nth| path == staged(paths, nth)) {
            turn.unlink(&path)?;
        }
    }
    Ok(())
}

/// Replaces each file with its copy, removes the newer files, and then removes the intent.
fn put_back(
    turn: &mut Turn<'_>,
    paths: &Paths,
    manifest: &Manifest,
    copies: &[String],
    follows_attempt: bool,
) -> Step<()> {
    let root = &paths.root;
    // These describe the old ledger and must not be applied to the new one.
    turn.unlink(&paths.watermark)?;
    turn.unlink(&paths.redo())?;
    for (nth, path) in copies.iter().enumerate() {
        turn.rename(&staged(paths, nth), &format!("{root}/{path}"))?;
    }
    // Once the restore is reported as done, no power loss may bring the temporary files back.
    turn.sync_names(&paths.temporaries)?;
    for path in newer_files(turn, paths, manifest)? {
        turn.unlink(&format!("{root}/{path}"))?;
    }
    for directory in [&paths.states, root] {
        if follows_attempt {
            // The earlier attempt may have removed the newer files, and then failed to sync that.
            turn.keep_names(directory)?;
        } else {
            turn.sync_names(directory)?;
        }
    }
    // The workspace is now equal to the snapshot, durably. Only now may the intent go.
    turn.unlink(&paths.restoring)?;
    turn.sync_names(root)?;
    Ok(())
}
