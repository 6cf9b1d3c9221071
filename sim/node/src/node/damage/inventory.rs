//! The log files that a node had when it last stopped. A log cannot tell by itself that its newest or only file is gone.

use super::logs::{self, LogFiles};
use crate::node::backup::files::{self, At};
use crate::node::folder;
use anyhow::Result;
use contract::admission::is_data;
use std::path::Path;

/// It exists from a clean stop until the next start. The digit is the version of its format.
pub(crate) const INVENTORY: &str = "inventory1.json";

/// Call this once the processes of the node in `folder` have ended.
pub(super) fn take(folder: &Path) -> Result<()> {
    let disk = folder.join("disk");
    // Otherwise a power loss could take a name that the list has.
    files::sync(&disk)?;
    let mut found = logs::find(&disk)?;
    found.retain(|log, _| is_data(log));
    let path = folder.join(INVENTORY);
    folder::replace(&path, &serde_json::to_vec(&found)?, true).at(&path)
}

/// The oldest missing file of each log, after the name of that log.
pub(super) fn missing(folder: &Path) -> Result<Vec<(String, String)>> {
    let Some(listed) = super::read_json::<LogFiles>(&folder.join(INVENTORY)) else { return Ok(Vec::new()) };
    let mut present = logs::find(&folder.join("disk"))?;
    let mut missing = Vec::new();
    for (log, files) in listed {
        let present = present.remove(&log).unwrap_or_default();
        // Another program has written the log since, such as `archive compact`.
        if present.keys().next_back() > files.keys().next_back() {
            continue;
        }
        let gone = files.into_iter().find(|(number, _)| !present.contains_key(number));
        missing.extend(gone.map(|(_, file)| (log, file)));
    }
    Ok(missing)
}

/// Call this before the processes start, because they remove files.
pub(super) fn discard(folder: &Path) -> Result<()> {
    files::remove(&folder.join(INVENTORY))
}
