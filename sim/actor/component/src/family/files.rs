//! The files of children. A process may have only a few open, so the others are closed, and opened again by name.

use super::is_name;
use super::table::Table;
use contract::disk::Storage;
use contract::{DiskError, File, Open};
use std::collections::VecDeque;
use xxhash_rust::xxh3::xxh3_128;

/// Half of what a process may have open.
const OPEN_MAX: usize = 128;
/// A longer name of a directory ends with a hash.
const NAME_BYTES_MAX: usize = 128;

#[derive(Clone, Default)]
pub(super) struct Files {
    /// By the numbers that children know.
    all: Table<Opened>,
    last: u32,
    /// Those that may be closed, oldest first.
    open: VecDeque<File>,
}

#[derive(Clone)]
struct Opened {
    /// `None` if it must stay open, because it has a lock or may have lost its name.
    path: Option<String>,
    is_writable: bool,
    /// The host's number, while it is open.
    real: Option<File>,
    has_changes: bool,
    /// The error of the sync before it was closed. The child's next sync must report that.
    failure: Option<DiskError>,
}

impl Files {
    pub(super) fn open(&mut self, path: String, mode: Open, disk: &mut dyn Storage) -> Result<File, DiskError> {
        self.make_room(disk);
        let real = Some(disk.open(&path, mode)?);
        self.last = self.last.wrapping_add(1);
        while self.all.get(self.last.into()).is_some() {
            self.last = self.last.wrapping_add(1);
        }
        let opened =
            Opened { path: Some(path), is_writable: mode != Open::Read, real, has_changes: false, failure: None };
        self.all.insert(self.last.into(), opened);
        self.open.push_back(File(self.last));
        Ok(File(self.last))
    }

    pub(super) fn close(&mut self, file: File, disk: &mut dyn Storage) {
        if let Some(real) = self.all.remove(file.0.into()).and_then(|it| it.real) {
            self.open.retain(|other| *other != file);
            disk.close(real);
        }
    }

    /// The host's number for a file.
    pub(super) fn real(&mut self, file: File, changes: bool, disk: &mut dyn Storage) -> Result<File, DiskError> {
        if self.get(file)?.real.is_none() {
            self.make_room(disk);
            let Opened { path, is_writable, real, .. } = self.get(file)?;
            let Some(path) = path else { unreachable!("a file without a name stays open") };
            *real = Some(disk.open(path, if *is_writable { Open::Write } else { Open::Read })?);
            self.open.push_back(file);
        }
        let opened = self.get(file)?;
        opened.has_changes |= changes;
        opened.real.ok_or(DiskError::BadHandle)
    }

    pub(super) fn sync(&mut self, file: File, disk: &mut dyn Storage) -> Result<(), DiskError> {
        let real = self.real(file, false, disk)?;
        let opened = self.get(file)?;
        opened.has_changes = false;
        opened.failure.take().map_or_else(|| disk.sync(real), Err)
    }

    /// Keeps a file open from now on, and returns its path if it still had one.
    pub(super) fn pin(&mut self, file: File, disk: &mut dyn Storage) -> Result<Option<String>, DiskError> {
        self.real(file, false, disk)?;
        self.open.retain(|other| *other != file);
        Ok(self.get(file)?.path.take())
    }

    /// Pins those of a child's files that are at or below a path which is about to change. Returns each with the rest of
    /// its path.
    pub(super) fn pin_below(
        &mut self,
        own: &[File],
        top: &str,
        disk: &mut dyn Storage,
    ) -> Result<Vec<(File, String)>, DiskError> {
        let mut pinned = Vec::new();
        for &file in own {
            let rest = self.get(file)?.path.as_ref().and_then(|path| path.strip_prefix(top));
            if let Some(rest) = rest.filter(|rest| rest.is_empty() || rest.starts_with('/')).map(str::to_owned) {
                self.pin(file, disk)?;
                pinned.push((file, rest));
            }
        }
        Ok(pinned)
    }

    /// Lets a pinned file be closed again, now that it has this path.
    pub(super) fn unpin(&mut self, file: File, path: String) {
        if let Ok(opened) = self.get(file) {
            opened.path = Some(path);
            self.open.push_back(file);
        }
    }

    fn get(&mut self, file: File) -> Result<&mut Opened, DiskError> {
        self.all.get(file.0.into()).ok_or(DiskError::BadHandle)
    }

    /// Linux may forget a failed write once nobody has the file open, so its changes are synced first.
    fn make_room(&mut self, disk: &mut dyn Storage) {
        while self.open.len() >= OPEN_MAX
            && let Some(opened) = self.open.pop_front().and_then(|file| self.all.get(file.0.into()))
            && let Some(real) = opened.real.take()
        {
            if std::mem::take(&mut opened.has_changes) {
                opened.failure = opened.failure.or(disk.sync(real).err());
            }
            disk.close(real);
        }
    }
}

/// The directory of the member with this path, without a leading slash.
pub(super) fn directory_of(path: &str) -> String {
    Vec::from_iter(path.split('/').filter(|name| !name.is_empty()).map(directory_name)).join("/")
}

fn directory_name(name: &str) -> String {
    if is_name(name) {
        return name.to_owned();
    }
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_:@".contains(&byte);
    let piece = |byte| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02x}") };
    let escaped = String::from_iter(name.bytes().map(piece));
    if escaped.len() <= NAME_BYTES_MAX {
        return escaped;
    }
    format!("{}%%{:032x}", &escaped[..NAME_BYTES_MAX / 2], xxh3_128(name.as_bytes()))
}
