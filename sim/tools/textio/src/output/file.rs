//! Output files: checked before the work, and replaced atomically after it.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Component, Path, PathBuf};
use tempfile::{Builder, NamedTempFile};

/// The longest chain of symbolic links that Linux follows.
const LINKS_MAX: usize = 40;

/// The new contents of a regular file, in a temporary file beside it. Dropping it leaves the old file as it was.
#[derive(Debug)]
pub struct Replacement {
    file: NamedTempFile,
    target: PathBuf,
}

impl Replacement {
    /// Starts to replace or create `target`. Its folder must exist.
    pub fn begin(target: &Path) -> io::Result<Replacement> {
        // `tempfile_in` would let only the owner read the file, and add the temporary name to errors.
        let file = Builder::new().suffix(".part").make_in(target.with_file_name(""), |path| File::create_new(path))?;
        Ok(Replacement { file, target: target.to_owned() })
    }

    /// Syncs the contents and moves them into place.
    pub fn commit(self) -> io::Result<()> {
        self.file.as_file().sync_all()?;
        self.file.persist(self.target)?;
        Ok(())
    }
}

impl Write for Replacement {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.as_file().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.as_file().flush()
    }
}

/// Fails if [`replace`] could not write to `path` now. Leaves nothing behind.
pub fn check(path: &Path) -> io::Result<()> {
    if path.is_dir() || path.file_name().is_none() || path.to_string_lossy().ends_with(std::path::is_separator) {
        return Err(ErrorKind::IsADirectory.into());
    }
    // Opening a pipe would block, and closing it would end its reader's input.
    let Some(target) = regular_file(path) else { return Ok(()) };
    match File::options().append(true).open(&target) {
        Err(error) if error.kind() == ErrorKind::NotFound => target.parent().map_or(Err(error), check_folder),
        opened => opened.map(drop),
    }
}

/// Fails if no file could be written in `folder`, which need not exist yet. Leaves nothing behind.
pub fn check_folder(folder: &Path) -> io::Result<()> {
    let existing = folder.ancestors().find(|it| it.symlink_metadata().is_ok()).unwrap_or(Path::new("."));
    // An empty file would fit on a full disk.
    Replacement::begin(&existing.join("probe"))?.write_all(b"\n")
}

/// Writes a file so that a failure or a kill leaves either the old contents or the new ones. Creates missing folders,
/// follows symbolic links and keeps permissions.
///
/// What cannot be replaced is written in place: a device, a pipe, a mount point, or a file in a read-only folder.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    use ErrorKind::{PermissionDenied, ReadOnlyFilesystem, ResourceBusy};
    let Some(target) = regular_file(path) else { return File::options().append(true).open(path)?.write_all(bytes) };
    target.parent().map_or(Ok(()), fs::create_dir_all)?;
    // A rename alone would ignore that the old file is write-protected.
    let permissions = match File::options().append(true).open(&target) {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        old => Some(old?.metadata()?.permissions()),
    };
    let replaced = Replacement::begin(&target).and_then(|mut new| {
        permissions.map_or(Ok(()), |permissions| new.file.as_file().set_permissions(permissions))?;
        new.write_all(bytes)?;
        new.commit()
    });
    match replaced.as_ref().map_err(io::Error::kind) {
        Err(PermissionDenied | ReadOnlyFilesystem | ResourceBusy) => fs::write(&target, bytes),
        _ => replaced,
    }
}

/// Whether writing to `output` would replace `other`, however the paths are spelled. Neither needs to exist.
pub fn overwrites(output: &Path, other: &Path) -> bool {
    regular_file(output).is_some_and(|target| Some(target) == regular_file(other))
}

/// The real path of a regular file, present or future. `None` for anything else, including an open descriptor such as
/// `/dev/stdout`: replacing the file behind it would cut off its other writers.
fn regular_file(path: &Path) -> Option<PathBuf> {
    let mut path = std::path::absolute(path).ok()?;
    for _ in 0..LINKS_MAX {
        let folder = real_folder(path.parent()?);
        if folder.starts_with("/proc") || folder.starts_with("/dev/fd") {
            return None;
        }
        path = folder.join(path.file_name()?);
        let Ok(link) = path.read_link() else { break };
        path = folder.join(link);
    }
    path.metadata().ok().is_none_or(|it| it.is_file()).then_some(path)
}

/// Like [`Path::canonicalize`], for an absolute path of which parts may be missing.
fn real_folder(folder: &Path) -> PathBuf {
    folder.components().fold(PathBuf::new(), |real, part| match part {
        Component::ParentDir => real.parent().unwrap_or(&real).to_owned(),
        _ => real.join(part).canonicalize().unwrap_or_else(|_| real.join(part)),
    })
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;
    use std::os::fd::AsRawFd;
    use std::os::unix::fs::{PermissionsExt, symlink};

    /// Runs `test` with a folder and the only file in it, which holds `old`.
    fn with_file(test: impl FnOnce(&Path, &Path)) {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("new-folder/file");
        replace(&file, b"old").unwrap();
        test(file.parent().unwrap(), &file);
    }

    #[test]
    fn checks_and_abandoned_replacements_change_nothing() {
        with_file(|folder, file| {
            Replacement::begin(file).unwrap().write_all(b"half").unwrap();
            for good in ["file", "new/folder/file", &"n".repeat(255)] {
                check(&folder.join(good)).unwrap();
            }
            for bad in [".", "new/", "file/below", &"n".repeat(256)] {
                assert!(check(&folder.join(bad)).is_err(), "{bad}");
            }
            assert_eq!(fs::read(file).unwrap(), b"old");
            assert_eq!(folder.read_dir().unwrap().count(), 1);
        });
    }

    #[test]
    fn replacing_is_atomic_and_keeps_links_and_permissions() {
        with_file(|folder, file| {
            let (link, reader) = (folder.join("link"), File::open(file).unwrap());
            symlink("file", &link).unwrap();
            fs::set_permissions(file, fs::Permissions::from_mode(0o600)).unwrap();
            replace(&link, b"new").unwrap();
            assert_eq!(io::read_to_string(reader).unwrap(), "old");
            assert_eq!(fs::read(file).unwrap(), b"new");
            assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
            assert!(overwrites(&link, file) && overwrites(&folder.join("missing/../file"), &link));
            assert!(!overwrites(&folder.join("other"), file));
        });
    }

    #[test]
    fn an_open_descriptor_is_appended_to() {
        with_file(|_, file| {
            let open = File::options().append(true).open(file).unwrap();
            replace(Path::new(&format!("/dev/fd/{}", open.as_raw_fd())), b", new").unwrap();
            assert_eq!(fs::read(file).unwrap(), b"old, new");
        });
    }
}
