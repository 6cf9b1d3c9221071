//! Looks at the files of a test template as a program on the node would, so that it may lie in an image.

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

    /// Such files often get their mode only from a Dockerfile, so all of them may be executed.
    pub(super) fn is_in_test_template(&self, path: &[u8]) -> bool {
        let template = self.setup.application().and_then(|it| it.test_template.as_ref());
        template.and_then(|it| path.strip_prefix(it.folder.as_bytes())).is_some_and(|rest| rest.starts_with(b"/"))
    }
}
