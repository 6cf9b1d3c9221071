//! The log files that a node had when it last stopped, and where they ended.
//!
//! A log cannot tell by itself that its newest file is gone or short: a crash may leave the same.

use super::logs;
use crate::node::backup::files::{self, At};
use crate::node::{Store, folder};
use anyhow::Result;
use contract::admission::is_data;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// One exists from a clean stop until the next start. The digit is the version of its format, of which the first has only
/// the names of the files.
pub(crate) const INVENTORIES: [&str; 2] = ["inventory2.json", "inventory1.json"];

/// The files of each log, by their numbers.
type Inventory = BTreeMap<String, BTreeMap<u64, Listed>>;

#[derive(Serialize, Deserialize)]
struct Listed {
    file: String,
    /// The length of an older file.
    bytes: Option<u64>,
    /// The number after the last entry of the newest file. Its length says less, since it may be padded.
    next: Option<u64>,
}

/// What a log has lost since the node stopped.
pub(super) struct Loss {
    pub log: String,
    /// A sentence that begins with the file's name.
    pub what: String,
    pub is_file_missing: bool,
}

/// Call this once the processes of the node in `folder` have ended.
pub(super) fn take(folder: &Path, store: &Store) -> Result<()> {
    let disk = folder.join("disk");
    // Otherwise a power loss could take a name that the list has.
    files::sync(&disk)?;
    let mut inventory = Inventory::new();
    for (log, files) in logs::find(&disk)?.into_iter().filter(|(log, _)| is_data(log)) {
        let newest = files.keys().next_back().copied();
        for (number, file) in files {
            let mut listed = Listed { file, bytes: None, next: None };
            // The role's own check notices a short file of its logs, which can have very many.
            if !store.checked_logs.contains(&&*log) {
                let path = disk.join(&listed.file);
                files::sync(&path)?;
                if Some(number) == newest {
                    listed.next = logs::next_entry(&disk, &log, number);
                } else {
                    listed.bytes = Some(path.metadata().at(&path)?.len());
                }
            }
            inventory.entry(log.clone()).or_default().insert(number, listed);
        }
    }
    let path = folder.join(INVENTORIES[0]);
    folder::replace(&path, &serde_json::to_vec(&inventory)?, true).at(&path)
}

/// The file that has the inventory, if there is one.
pub(super) fn path(folder: &Path) -> Option<PathBuf> {
    INVENTORIES.iter().map(|name| folder.join(name)).find(|path| path.exists())
}

fn read(folder: &Path) -> Inventory {
    let only_names = |(log, files): (String, BTreeMap<u64, String>)| {
        (log, files.into_iter().map(|(number, file)| (number, Listed { file, bytes: None, next: None })).collect())
    };
    let first = || super::read_json::<logs::LogFiles>(&folder.join(INVENTORIES[1]));
    let inventory = super::read_json(&folder.join(INVENTORIES[0]));
    inventory.or_else(|| Some(first()?.into_iter().map(only_names).collect())).unwrap_or_default()
}

/// The number of the next entry of each log, when the node stopped.
pub(crate) fn ends(folder: &Path) -> BTreeMap<String, u64> {
    read(folder).into_iter().filter_map(|(log, mut files)| Some((log, files.pop_last()?.1.next?))).collect()
}

/// The oldest loss of each log. A short file goes first, because no role starts with one.
pub(super) fn losses(folder: &Path) -> Result<Vec<Loss>> {
    let (inventory, disk) = (read(folder), folder.join("disk"));
    let mut present = if inventory.is_empty() { logs::LogFiles::new() } else { logs::find(&disk)? };
    let mut losses = Vec::new();
    for (log, files) in inventory {
        let present = present.remove(&log).unwrap_or_default();
        // Another program has written the log since, such as `archive compact`.
        if present.keys().next_back() > files.keys().next_back() {
            continue;
        }
        let (there, gone): (Vec<_>, Vec<_>) = files.iter().partition(|(number, _)| present.contains_key(number));
        let short = there.into_iter().find_map(|(number, listed)| listed.shortage(&disk, &log, *number));
        let is_file_missing = short.is_none();
        let what = short.or_else(|| Some(format!("{} is missing", gone.first()?.1.file)));
        losses.extend(what.map(|what| Loss { log, what, is_file_missing }));
    }
    Ok(losses)
}

impl Listed {
    fn shortage(&self, disk: &Path, log: &str, number: u64) -> Option<String> {
        let (had, has, unit) = match (self.next, self.bytes) {
            (Some(next), _) => {
                (next.saturating_sub(1), logs::next_entry(disk, log, number)?.saturating_sub(1), "entry")
            }
            (_, bytes) => (bytes?, disk.join(&self.file).metadata().ok()?.len(), "byte"),
        };
        (has < had).then(|| format!("{} ends at {unit} {has}, but went up to {had} when the node stopped", self.file))
    }
}

/// Call this before the processes start, because they remove files.
pub(crate) fn discard(folder: &Path) -> Result<()> {
    INVENTORIES.iter().try_for_each(|name| files::remove(&folder.join(name)))
}
