//! A consistent view of a folder that another program may be writing.
//!
//! Logs only grow and segments never change, so the names of the files and the lengths of the logs describe a state that a
//! crash could have left. The store recovers from it as usual, and what recovery writes stays in memory.

use contract::disk::{Stat, Storage};
use contract::{DiskError, File, Open};
use std::collections::BTreeMap;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

pub(crate) struct Snapshot {
    dir: PathBuf,
    /// The contents of each file; none for those that are opened on demand.
    names: BTreeMap<String, Option<u32>>,
    contents: BTreeMap<u32, Contents>,
    /// Whether the writer has since removed a file that was needed.
    pub is_outdated: bool,
}

enum Contents {
    Real { file: fs::File, len: u64, is_pinned: bool },
    Memory(Vec<u8>),
}

pub(crate) fn list(dir: &Path) -> io::Result<Vec<String>> {
    let names = fs::read_dir(dir)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let mut names = names.collect::<io::Result<Vec<String>>>()?;
    names.sort();
    Ok(names)
}

impl Snapshot {
    /// None if the writer has added or removed a file meanwhile.
    pub fn take(dir: &Path) -> io::Result<Option<Snapshot>> {
        let listed = list(dir)?;
        let names = listed.iter().map(|name| (name.clone(), None)).collect();
        let mut snapshot = Snapshot { dir: dir.to_owned(), names, contents: BTreeMap::new(), is_outdated: false };
        // Tombstones first, so that the snapshot has the message behind each of them.
        for log in ["tombstones.log", "archive.log"] {
            for name in listed.iter().filter(|name| name.starts_with(log)) {
                match snapshot.open_real(name, true) {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
                    opened => snapshot.names.insert(name.clone(), Some(opened?)),
                };
            }
        }
        Ok((list(dir)? == listed).then_some(snapshot))
    }

    fn open_real(&mut self, name: &str, is_pinned: bool) -> io::Result<u32> {
        let file = fs::File::open(self.dir.join(name))?;
        Ok(self.insert(Contents::Real { len: file.metadata()?.len(), file, is_pinned }))
    }

    fn insert(&mut self, contents: Contents) -> u32 {
        let handle = self.contents.last_key_value().map_or(0, |(last, _)| last + 1);
        self.contents.insert(handle, contents);
        handle
    }
}

impl Storage for Snapshot {
    fn open(&mut self, path: &str, mode: Open) -> Result<File, DiskError> {
        match (self.names.get(path), mode) {
            (Some(_), Open::CreateNew) => Err(DiskError::Exists),
            (Some(Some(handle)), _) => Ok(File(*handle)),
            (Some(None), _) => {
                let opened = self.open_real(path, false).map(File).map_err(|error| convert(&error));
                self.is_outdated |= opened == Err(DiskError::NotFound);
                opened
            }
            (None, Open::Read | Open::Write) => Err(DiskError::NotFound),
            (None, Open::Create | Open::CreateNew) => {
                let handle = self.insert(Contents::Memory(Vec::new()));
                self.names.insert(path.to_owned(), Some(handle));
                Ok(File(handle))
            }
        }
    }

    fn close(&mut self, file: File) {
        if let Some(Contents::Real { is_pinned: false, .. }) = self.contents.get(&file.0) {
            self.contents.remove(&file.0);
        }
    }

    fn append(&mut self, file: File, bytes: &[u8]) -> Result<usize, DiskError> {
        let Some(Contents::Memory(contents)) = self.contents.get_mut(&file.0) else { return Err(DiskError::ReadOnly) };
        contents.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn read_at(&mut self, file: File, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        let len = into.len().min(self.len(file)?.saturating_sub(offset) as usize);
        match &self.contents[&file.0] {
            _ if len == 0 => Ok(0),
            Contents::Real { file, .. } => file.read_at(&mut into[..len], offset).map_err(|error| convert(&error)),
            Contents::Memory(contents) => {
                into[..len].copy_from_slice(&contents[offset as usize..][..len]);
                Ok(len)
            }
        }
    }

    fn write_at(&mut self, _: File, _: u64, _: &[u8]) -> Result<usize, DiskError> {
        Err(DiskError::ReadOnly)
    }

    fn truncate(&mut self, _: File, _: u64) -> Result<(), DiskError> {
        Err(DiskError::ReadOnly)
    }

    fn len(&mut self, file: File) -> Result<u64, DiskError> {
        match self.contents.get(&file.0).ok_or(DiskError::BadHandle)? {
            Contents::Real { len, .. } => Ok(*len),
            Contents::Memory(contents) => Ok(contents.len() as u64),
        }
    }

    fn sync(&mut self, _: File) -> Result<(), DiskError> {
        Ok(())
    }

    fn sync_dir(&mut self, _: &str) -> Result<(), DiskError> {
        Ok(())
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        let handle = self.names.get(from).ok_or(DiskError::NotFound)?.ok_or(DiskError::ReadOnly)?;
        self.names.remove(from);
        self.names.insert(to.to_owned(), Some(handle));
        Ok(())
    }

    fn link(&mut self, _: &str, _: &str) -> Result<(), DiskError> {
        Err(DiskError::ReadOnly)
    }

    fn unlink(&mut self, path: &str) -> Result<(), DiskError> {
        self.names.remove(path).map(drop).ok_or(DiskError::NotFound)
    }

    fn mkdir(&mut self, _: &str) -> Result<(), DiskError> {
        Err(DiskError::ReadOnly)
    }

    fn list(&mut self, _: &str) -> Result<Vec<String>, DiskError> {
        Ok(self.names.keys().cloned().collect())
    }

    fn stat(&mut self, path: &str) -> Result<Stat, DiskError> {
        let file = self.open(path, Open::Read)?;
        let len = self.len(file);
        self.close(file);
        Ok(Stat { len: len?, directory: false, inode: 0 })
    }
}

fn convert(error: &io::Error) -> DiskError {
    const EIO: i32 = 5;
    match error.raw_os_error() {
        _ if error.kind() == io::ErrorKind::NotFound => DiskError::NotFound,
        None | Some(EIO) => DiskError::Io,
        Some(code) => DiskError::Other(code),
    }
}
