//! Lists a local folder. The library's own listing ends at the first name that is no key, such as one with a control character.

use super::foreign::is_path;
use object_store::Error;
use std::fs::{self, DirEntry, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// At the top of a file system, and readable only by root.
const LOST_AND_FOUND: &str = "lost+found";

#[derive(Default)]
struct Walk {
    keys: Vec<String>,
    /// The folders that are being read, to which a link may lead back.
    ancestors: Vec<Metadata>,
}

/// The keys of all objects below `root`.
pub(super) async fn keys(root: PathBuf) -> Result<Vec<String>, Error> {
    let walk = move || {
        let mut walk = Walk::default();
        walk.enter(&root, "", fs::metadata(&root)?).map(|()| walk.keys)
    };
    tokio::task::spawn_blocking(walk).await?.map_err(failed)
}

/// Checks that `root` may be listed.
pub(super) fn check(root: &Path) -> Result<(), Error> {
    entries(root).map(drop).map_err(failed)
}

impl Walk {
    fn enter(&mut self, folder: &Path, prefix: &str, metadata: Metadata) -> io::Result<()> {
        if self.ancestors.iter().any(|above| above.dev() == metadata.dev() && above.ino() == metadata.ino()) {
            return Ok(());
        }
        let entries = entries(folder)?;
        self.ancestors.push(metadata);
        let visited = entries.iter().try_for_each(|entry| match self.visit(entry, prefix) {
            // It was deleted meanwhile.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            visited => visited,
        });
        self.ancestors.pop();
        visited
    }

    fn visit(&mut self, entry: &DirEntry, prefix: &str) -> io::Result<()> {
        let Ok(name) = entry.file_name().into_string() else { return Ok(()) };
        let key = format!("{prefix}{name}");
        if !is_path(&name) || key == LOST_AND_FOUND {
            return Ok(());
        }
        let metadata = fs::metadata(entry.path()).map_err(|error| about(&entry.path(), &error))?;
        if metadata.is_dir() {
            self.enter(&entry.path(), &format!("{key}/"), metadata)?;
        } else if metadata.is_file() && !is_staged(&name) {
            self.keys.push(key);
        }
        Ok(())
    }
}

/// The library writes an object to `NAME#NUMBER` first.
fn is_staged(name: &str) -> bool {
    name.split_once('#').is_some_and(|(_, number)| !number.is_empty() && number.bytes().all(|c| c.is_ascii_digit()))
}

fn entries(folder: &Path) -> io::Result<Vec<DirEntry>> {
    fs::read_dir(folder).and_then(Iterator::collect).map_err(|error| about(folder, &error))
}

fn about(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

fn failed(source: io::Error) -> Error {
    Error::Generic { store: "folder", source: source.into() }
}
