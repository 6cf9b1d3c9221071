//! A view of a folder on which a store can run its recovery without changing anything.

use contract::disk::{Stat, Storage};
use contract::{DiskError, File, Open};
use rustix::io::Errno;
use std::collections::BTreeMap;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Reads come from the folder. Writes succeed, and have no effect.
pub(crate) struct DryDisk {
    folder: PathBuf,
    /// `None` for a file that was created, and so is empty.
    open: BTreeMap<u32, Option<fs::File>>,
    last: u32,
}

impl DryDisk {
    pub(crate) fn new(folder: &Path) -> DryDisk {
        DryDisk { folder: folder.to_owned(), open: BTreeMap::new(), last: 0 }
    }

    fn file(&self, file: File) -> Result<Option<&fs::File>, DiskError> {
        self.open.get(&file.0).map(Option::as_ref).ok_or(DiskError::BadHandle)
    }
}

impl Storage for DryDisk {
    fn open(&mut self, path: &str, mode: Open) -> Result<File, DiskError> {
        let file = match (fs::File::open(self.folder.join(path)), mode) {
            (_, Open::CreateNew) | (Err(_), Open::Create) => None,
            (opened, _) => Some(opened.map_err(|error| convert(&error))?),
        };
        self.last += 1;
        self.open.insert(self.last, file);
        Ok(File(self.last))
    }

    fn close(&mut self, file: File) {
        self.open.remove(&file.0);
    }

    fn read_at(&mut self, file: File, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        self.file(file)?.map_or(Ok(0), |file| file.read_at(into, offset).map_err(|error| convert(&error)))
    }

    fn len(&mut self, file: File) -> Result<u64, DiskError> {
        self.file(file)?.map_or(Ok(0), |file| Ok(file.metadata().map_err(|error| convert(&error))?.len()))
    }

    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        let entries = self.folder.join(path).read_dir().map_err(|error| convert(&error))?;
        let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
        let mut names = names.collect::<io::Result<Vec<String>>>().map_err(|error| convert(&error))?;
        names.sort_unstable();
        Ok(names)
    }

    fn stat(&mut self, path: &str) -> Result<Stat, DiskError> {
        let found = self.folder.join(path).metadata().map_err(|error| convert(&error))?;
        Ok(Stat { len: found.len(), directory: found.is_dir(), inode: found.ino() })
    }

    fn append(&mut self, _: File, bytes: &[u8]) -> Result<usize, DiskError> {
        Ok(bytes.len())
    }

    fn write_at(&mut self, _: File, _: u64, bytes: &[u8]) -> Result<usize, DiskError> {
        Ok(bytes.len())
    }

    fn truncate(&mut self, _: File, _: u64) -> Result<(), DiskError> {
        Ok(())
    }

    fn sync(&mut self, _: File) -> Result<(), DiskError> {
        Ok(())
    }

    fn sync_dir(&mut self, _: &str) -> Result<(), DiskError> {
        Ok(())
    }

    fn rename(&mut self, _: &str, _: &str) -> Result<(), DiskError> {
        Ok(())
    }

    fn link(&mut self, _: &str, _: &str) -> Result<(), DiskError> {
        Ok(())
    }

    fn unlink(&mut self, _: &str) -> Result<(), DiskError> {
        Ok(())
    }

    fn mkdir(&mut self, _: &str) -> Result<(), DiskError> {
        Ok(())
    }
}

fn convert(error: &io::Error) -> DiskError {
    match Errno::from_io_error(error) {
        Some(Errno::NOENT) => DiskError::NotFound,
        None | Some(Errno::IO) => DiskError::Io,
        Some(other) => DiskError::Other(other.raw_os_error()),
    }
}
