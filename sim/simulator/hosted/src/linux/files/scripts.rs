//! Looks at files for the observer as a program on the node would, so that they may lie in an image.

use super::encoding::to_bytes;
use super::mounted::Contents;
use super::paths::{Location, Lookup};
use crate::linux::Os;
use std::io::Read;

impl Os {
    /// `None` if there is no such folder.
    pub(in crate::linux) fn names_in(&mut self, folder: &str) -> Option<Vec<String>> {
        let target = self.resolve(libc::AT_FDCWD, &to_bytes(folder), Lookup::Follow).ok()?;
        target.stat().ok().filter(|stat| stat.directory)?;
        let entries = self.list_directory(Location { path: target.path, is_removed: false }).ok()?;
        Some(entries.into_iter().map(|entry| entry.name).filter(|name| name != "." && name != "..").collect())
    }

    /// Whether a file is readable, and neither a compiled program nor a script with `#!`.
    pub(in crate::linux) fn lacks_interpreter(&mut self, path: &str) -> bool {
        let start = match self.find_executable(&to_bytes(path)).map(|found| found.contents) {
            Ok(Contents::Stored(bytes)) => bytes,
            Ok(Contents::Mounted(file)) => {
                let mut start = Vec::new();
                #[allow(clippy::disallowed_types, reason = "it has been opened, so it is an input of the run")]
                if std::fs::File::open(&file.source).and_then(|it| it.take(4).read_to_end(&mut start)).is_err() {
                    return false;
                }
                start
            }
            Err(_) => return false,
        };
        !start.starts_with(b"#!") && !start.starts_with(b"\x7fELF")
    }

    /// See [`Setup::folder_of_scripts`](crate::setup::Setup::folder_of_scripts).
    pub(super) fn is_always_executable(&self, path: &[u8]) -> bool {
        let rest = self.setup.folder_of_scripts().and_then(|folder| path.strip_prefix(folder.as_bytes()));
        rest.is_some_and(|rest| rest.starts_with(b"/"))
    }
}
