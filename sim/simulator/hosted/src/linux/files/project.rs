//! What a node knows about the project, beyond the overlay that lets it change those files.

use super::paths::parent;
use crate::linux::Os;
use crate::linux::call::{Stop, errno};

impl Os {
    /// See [`Mounts::relocate`](crate::mounts::Mounts::relocate).
    pub fn relocate(&self, path: &str) -> Option<String> {
        self.setup.mounts().filter(|_| self.setup.capabilities.has_loader)?.relocate(path)
    }

    pub(super) fn note_if_hidden(&mut self, path: &str) {
        if let Some(database) = self.setup.mounts().and_then(|mounts| mounts.old_database(path)) {
            let what = format!("the project's old database {}", database.display());
            self.note_difference(&what, "hidden; to show it, commit it or add it to `mounts`");
        } else if self.setup.mounts().is_some_and(|mounts| mounts.is_private(path)) {
            let what = format!("the file /{path}, which git ignores and which may hold secrets");
            self.note_difference(&what, "hidden; write invented values as `dotenv.NAME`, or add it to `mounts`");
        }
    }

    /// Refuses to cache the bytecode of mounted code. Python does not sync it, and cannot start once a power loss has torn it.
    /// The set-up of an image may cache it for all runs, because the usual images of Python come without any.
    pub(super) fn check_not_bytecode(&mut self, path: &str) -> Result<(), Stop> {
        let folder = path.strip_suffix("/__pycache__").or_else(|| parent(path).strip_suffix("/__pycache__"));
        let is_mounted =
            folder.is_some_and(|folder| self.setup.capabilities.has_loader && self.has_lower_directory(folder));
        if is_mounted && !(self.setup.container().is_some() && self.setup.is_set_up()) {
            errno(libc::EROFS)
        } else {
            Ok(())
        }
    }
}
