//! Carries the data of which a node has the only copy across a restore, as its role's [`Store`](crate::node::Store) says.
//!
//! An interrupted restore may have moved the present disk aside already. It marks that folder first, so that the next
//! attempt reads it too.

use super::files::{self, At};
use crate::node::damage::{self, Damage, DryDisk};
use crate::node::folder::RESTORING;
use crate::node::store::{Carry, OPEN_FILES_MAX, Store};
use anyhow::Result;
use contract::Disk;
use host::storage::DirStorage;
use std::path::{Path, PathBuf};

/// Marks a folder `replaced-N` until the restore that made it is complete.
const SOURCE: &str = "carry-source";

/// What a restore did with the data that a node got after the backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Carried {
    /// The restored disk got this many items. The text says what it could not get.
    Kept(u64, Option<String>),
    /// The node has no present data from this cluster.
    Lost,
}

/// Adds the present data of the node in `folder` to the backup in `staged`.
pub(super) fn carry(
    store: Store,
    (items, carry): (&str, Carry),
    folder: &Path,
    staged: &Path,
    is_foreign: bool,
) -> Result<Carried> {
    release(folder)?;
    let mut sources = marked(folder)?;
    // An interrupted attempt has shown that the data is ours, and may have moved the proof aside.
    if !is_foreign || !sources.is_empty() {
        sources.push(folder.to_owned());
    }
    let target = staged.join("disk");
    sources.retain(|source| crate::node::identity::stored::holds_data(&source.join("disk")));
    if sources.is_empty() {
        return store.roll_back(&target).map(|()| Carried::Lost);
    }
    let (mut kept, mut loss) = (0, None);
    for source in &sources {
        let mut restored = DirStorage::open_dir(&target, OPEN_FILES_MAX).at(&target)?;
        let (random, mut present) = (host::random_id().at(&target)?, DryDisk::new(&source.join("disk")));
        let (added, lost) =
            carry(&mut Disk::new(&mut present), &mut Disk::new(&mut restored), random, &damage::ends(source))?;
        kept += added;
        loss = loss.or_else(|| match lost {
            Some(lost) => {
                (lost > 0).then(|| format!("the restore could not keep {lost} {items}, which are unreadable"))
            }
            None => {
                let why = damage::verify_stopped(&store, source).err()?;
                Some(format!("the restore may have lost {items}, because {why:#}"))
            }
        });
    }
    loss.clone().map_or(Ok(()), |what| Damage::of(staged, store).note_loss(what))?;
    Ok(Carried::Kept(kept, loss))
}

/// Call this before data that was carried moves to the folder `kept`.
pub(super) fn mark(kept: &Path) -> Result<()> {
    files::make_folder(kept)?;
    files::write(&kept.join(SOURCE), b"")
}

/// Removes the marks, unless an unfinished restore still needs them.
pub(super) fn release(folder: &Path) -> Result<()> {
    if folder.join(RESTORING).exists() {
        return Ok(());
    }
    marked(folder)?.iter().try_for_each(|kept| files::remove(&kept.join(SOURCE)))
}

/// Oldest first.
fn marked(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut marked = Vec::new();
    for entry in folder.read_dir().at(folder)? {
        marked.extend(Some(entry.at(folder)?.path()).filter(|path| path.join(SOURCE).exists()));
    }
    // The names differ only in their numbers.
    marked.sort_by_key(|path| (path.as_os_str().len(), path.clone()));
    Ok(marked)
}
