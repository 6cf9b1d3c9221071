//! Snapshots: copies of a whole workspace at one moment, each with a manifest that proves it complete.
//!
//! A snapshot is the directory `snapshots/<id>/` with copies under the workspace's own paths and `manifest.json`, which
//! is written last and atomically. Taking or restoring one requires the lock `events` and the lock of every saved file
//! ([`domains`]). So the copied ledger consists of whole batches, and every saved file is the version that was current
//! at its end. A file that is saved for the first time meanwhile may be missing.
//!
//! While a snapshot is being taken or removed, its manifest is named `manifest.draft`. Only that name shows that a
//! directory is unfinished work of the workspace. A directory with neither name belongs to somebody else.
//!
//! | to | call |
//! |---|---|
//! | take one | [`take`] |
//! | list them | [`list`] |
//! | check that one is complete | [`verify`] |
//! | restore one | [`restore::restore`], and [`restore::finish`] after a crash |
//! | remove one, or what an unfinished one left | [`remove`], [`sweep`] |

pub mod manifest;
pub mod restore;

use crate::paths::Paths;
use crate::{Error, Step, Turn, atomic, date};
use component::shared::{Failed, Tried};
use contract::{DiskError, Open, mark};
use manifest::{Entry, MANIFEST_BYTES_MAX, Manifest};

/// The longest snapshot name, in bytes.
pub const ID_BYTES_MAX: usize = 64;

/// The lock domains that must be held, in the order in which every process takes them.
///
/// # Errors
/// When the saved files cannot be listed.
pub fn domains(turn: &mut Turn<'_>, paths: &Paths) -> Step<Vec<String>> {
    let saved = saved(turn, paths)?;
    let domains = saved.iter().map(|name| format!("state-{name}"));
    Ok(["events".to_owned()].into_iter().chain(domains).collect())
}

/// Takes a snapshot. The caller holds the locks of [`domains`].
///
/// # Errors
/// When the name is invalid or taken, or the disk refuses; then no incomplete snapshot is listed.
pub fn take(turn: &mut Turn<'_>, paths: &Paths, id: &str, tool: &str) -> Step<Manifest> {
    check_name(id)?;
    turn.mkdir(&paths.snapshots)?;
    let is_reused = turn.stat(&paths.snapshot(id))?.is_some();
    turn.mkdir(&paths.snapshot(id))?;
    if is_unfinished(turn, paths, id)? {
        empty_unfinished(turn, paths, id)?;
    }
    if !is_vacant(turn, &paths.snapshot(id))? {
        return Err(Error::SnapshotExists(id.to_owned()).into());
    }
    if is_reused {
        // Whoever created the directory may have failed to sync its name.
        turn.keep_names(&paths.snapshots)?;
    }
    let taken = write(turn, paths, id, tool).tried()?;
    if taken.is_err() {
        // If this fails too, what remains is either a whole snapshot or swept later.
        let _ = empty(turn, paths, id).tried()?;
    }
    Ok(taken?)
}

fn write(turn: &mut Turn<'_>, paths: &Paths, id: &str, tool: &str) -> Step<Manifest> {
    let root = &paths.root;
    let directory = paths.snapshot(id);
    let draft = paths.manifest_draft(id);
    turn.create(&draft, &[], false)?;
    turn.sync_names(&directory)?;
    turn.mkdir(&format!("{directory}/state"))?;
    let mut files = Vec::new();
    for path in sources(turn, paths)? {
        let sum = turn.copy(&format!("{root}/{path}"), &format!("{directory}/{path}"))?;
        files.push(Entry { path, size: sum.size, blake3: sum.blake3 });
    }
    let manifest = Manifest::of(date::iso(turn.wall()?), tool.to_owned(), files);
    // The manifest makes the snapshot count, so all other names are durable before it.
    for parent in [&*format!("{directory}/state"), &directory, &paths.snapshots, root] {
        turn.sync_names(parent)?;
    }
    let file = turn.open(&draft, Open::Write)?;
    turn.with(&file, |turn| turn.append(&file, &manifest.encode()).and_then(|()| turn.sync(&file)))?;
    turn.rename(&draft, &paths.manifest(id))?;
    turn.sync_names(&directory)?;
    Ok(manifest)
}

/// The names of the complete snapshots.
///
/// # Errors
/// When the disk refuses.
pub fn list(turn: &mut Turn<'_>, paths: &Paths) -> Step<Vec<String>> {
    let mut complete = Vec::new();
    for id in turn.list(&paths.snapshots)?.iter() {
        if is_visible(turn, &paths.manifest(id))? {
            complete.push(id.clone());
        }
    }
    Ok(complete)
}

/// Reads every byte of a snapshot and compares it with the manifest.
///
/// # Errors
/// [`Error::SnapshotDamaged`] with all problems, not only the first, or a disk error.
pub fn verify(turn: &mut Turn<'_>, paths: &Paths, id: &str) -> Step<Manifest> {
    check_name(id)?;
    let damaged = |problems| Error::SnapshotDamaged(id.to_owned(), problems);
    let Some(bytes) = turn.load(&paths.manifest(id), MANIFEST_BYTES_MAX)? else {
        return Err(Error::SnapshotUnknown(id.to_owned()).into());
    };
    let manifest = Manifest::decode(&bytes).map_err(|why| damaged(vec![format!("manifest.json: {why}")]))?;
    // Its creator may have died before the name was durable.
    turn.sync_names(&paths.snapshot(id))?;
    let mut problems = Vec::new();
    for Entry { path, size, blake3 } in &manifest.files {
        match turn.sum(&format!("{}/{path}", paths.snapshot(id))).tried()? {
            Ok(sum) if sum.size != *size => problems.push(format!("{path}: {} bytes, not {size}", sum.size)),
            Ok(sum) if sum.blake3 != *blake3 => problems.push(format!("{path}: the hash does not match")),
            Ok(_) => {}
            Err(Failed { error: DiskError::NotFound, .. }) => problems.push(format!("{path}: missing")),
            Err(refused) => return Err(Error::Disk(refused).into()),
        }
    }
    if problems.is_empty() { Ok(manifest) } else { Err(damaged(problems).into()) }
}

/// Removes a snapshot. A partly removed one no longer counts, unless the disk was full. Its directory stays, with
/// any files that others have put there. The caller holds the lock `events`.
///
/// # Errors
/// When there is no such snapshot, an unfinished restore needs it, or the disk refuses.
pub fn remove(turn: &mut Turn<'_>, paths: &Paths, id: &str) -> Step<()> {
    check_name(id)?;
    if turn.stat(&paths.manifest(id))?.is_none() {
        return Err(Error::SnapshotUnknown(id.to_owned()).into());
    }
    if restore::intent(turn, paths)?.as_deref() == Some(id) {
        return Err(Error::SnapshotInUse(id.to_owned()).into());
    }
    if !is_directory(turn, &paths.snapshot(id))? {
        return Err(Error::Directory(paths.snapshot(id), "it is a symbolic link; remove it with rm".to_owned()).into());
    }
    let emptied = empty(turn, paths, id).tried()?;
    let is_full = matches!(emptied, Err(Error::Disk(Failed { error: DiskError::NoSpace, .. })));
    if is_full && turn.stat(&paths.manifest(id))?.is_some() {
        // A removal must still free space. If it is interrupted, the snapshot stays listed, so it can be removed again.
        turn.mark(mark!("workspace.removing_in_place"))?;
        return remove_listed(turn, paths, id, &paths.manifest(id)).map(drop);
    }
    Ok(emptied.map(drop)?)
}

/// Removes the remains of unfinished snapshots; returns the number of files. The caller holds the lock
/// `events`, so no snapshot is being taken.
///
/// # Errors
/// When the disk refuses.
pub fn sweep(turn: &mut Turn<'_>, paths: &Paths) -> Step<u64> {
    restore::remove_drafts(turn, paths)?;
    let mut removed = 0;
    for id in turn.list(&paths.snapshots)?.iter() {
        if is_unfinished(turn, paths, id)? {
            removed += empty_unfinished(turn, paths, id)?;
        }
    }
    Ok(removed)
}

fn is_unfinished(turn: &mut Turn<'_>, paths: &Paths, id: &str) -> Step<bool> {
    Ok(is_directory(turn, &paths.snapshot(id))?
        && is_visible(turn, &paths.manifest_draft(id))?
        && turn.stat(&paths.manifest(id))?.is_none())
}

/// Whether `directory` is new, or as a removal leaves it.
fn is_vacant(turn: &mut Turn<'_>, directory: &str) -> Step<bool> {
    // An interrupted `keep_names` leaves its file behind, which has another name on real disks.
    let is_leftover = |name: &String| [".touched", ".stormproof-touched"].contains(&name.as_str());
    Ok(is_directory(turn, directory)?
        && turn.list(directory)?.iter().all(|name| name == "state" || is_leftover(name))
        && turn.list(&format!("{directory}/state"))?.iter().all(is_leftover))
}

fn is_directory(turn: &mut Turn<'_>, path: &str) -> Step<bool> {
    Ok(turn.stat(path)?.is_some_and(|stat| stat.directory))
}

/// Whether `path` exists in a directory that this user may enter. A mounted disk has a `lost+found` that only root may.
fn is_visible(turn: &mut Turn<'_>, path: &str) -> Step<bool> {
    match turn.stat(path).tried()? {
        Err(failed) if failed.is_denied() => Ok(false),
        found => Ok(found.map_err(Error::Disk)?.is_some()),
    }
}

/// Like [`empty`], for what an earlier attempt has left. That may have renamed the manifest, and then failed to sync it.
fn empty_unfinished(turn: &mut Turn<'_>, paths: &Paths, id: &str) -> Step<u64> {
    turn.keep_names(&paths.snapshot(id))?;
    remove_listed(turn, paths, id, &paths.manifest_draft(id))
}

/// Removes the files that the workspace wrote for a snapshot; returns the number of copies among them.
fn empty(turn: &mut Turn<'_>, paths: &Paths, id: &str) -> Step<u64> {
    let draft = paths.manifest_draft(id);
    // The manifest is renamed first: otherwise a crash would leave a snapshot with missing files.
    if turn.stat(&paths.manifest(id))?.is_some() {
        turn.rename(&paths.manifest(id), &draft)?;
        // A rename does nothing if a power loss has left the file with both names.
        turn.unlink(&paths.manifest(id))?;
    }
    turn.sync_names(&paths.snapshot(id))?;
    remove_listed(turn, paths, id, &draft)
}

/// Removes a snapshot's copies and then its `manifest`, which may be a draft; returns the number of copies.
fn remove_listed(turn: &mut Turn<'_>, paths: &Paths, id: &str, manifest: &str) -> Step<u64> {
    let directory = paths.snapshot(id);
    let listing = turn.load(manifest, MANIFEST_BYTES_MAX).tried()?;
    let listed = listing.ok().flatten().and_then(|bytes| Manifest::decode(&bytes).ok());
    let expected = listed.as_ref().map(|listed| listed.files.len() as u64);
    let copies: Vec<String> = match listed {
        Some(listed) => listed.files.into_iter().map(|entry| entry.path).collect(),
        None => sources(turn, &Paths::of(&directory))?,
    };
    let mut removed = 0;
    for path in copies {
        removed += u64::from(turn.unlink(&format!("{directory}/{path}"))?);
    }
    // The manifest goes last, because a sweep leaves copies alone that a power loss brings back without it.
    for folder in [format!("{directory}/state"), directory.clone()] {
        if !is_directory(turn, &folder)? {
            continue;
        }
        if expected == Some(removed) {
            turn.sync_names(&folder)?;
        } else {
            // An earlier attempt may have removed the others, and then failed to sync that.
            turn.keep_names(&folder)?;
        }
    }
    turn.unlink(manifest)?;
    turn.sync_names(&directory)?;
    Ok(removed)
}

/// The paths that a snapshot copies, relative to the workspace.
fn sources(turn: &mut Turn<'_>, paths: &Paths) -> Step<Vec<String>> {
    let mut found = Vec::new();
    for name in ["events.jsonl", "format.json"] {
        if turn.stat(&format!("{}/{name}", paths.root))?.is_some() {
            found.push(name.to_owned());
        }
    }
    found.extend(saved(turn, paths)?.iter().map(|name| format!("state/{name}.json")));
    Ok(found)
}

/// The names of the saved files.
///
/// # Errors
/// When the disk refuses.
pub fn saved(turn: &mut Turn<'_>, paths: &Paths) -> Step<Vec<String>> {
    let mut saved = Vec::new();
    for name in turn.list(&paths.states)?.iter().filter_map(|name| name.strip_suffix(".json")) {
        if atomic::check_name(name).is_ok() && !is_directory(turn, &paths.state(name))? {
            saved.push(name.to_owned());
        }
    }
    Ok(saved)
}

/// Checks that `id` is a valid name: it becomes part of a path.
fn check_name(id: &str) -> Result<(), Error> {
    let fine = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    let named = !id.is_empty() && id.len() <= ID_BYTES_MAX && !id.starts_with('.') && id.bytes().all(fine);
    if named { Ok(()) } else { Err(Error::SnapshotName(id.to_owned())) }
}
