//! The table of identities in a folder: `identities-1`, and the next number each time it grows.

use super::mapped::Mapped;
use archive::identities::{Full, Identities, Identity, Name, Outdated, Reader};
use contract::Wall;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const PREFIX: &str = "identities-";

type Table = Identities<Arc<Mapped>>;
type Shared = Mutex<Reader<Arc<Mapped>>>;

/// The identities in a folder, with the right to change them.
#[derive(Debug)]
pub struct IdentityFiles {
    table: Table,
    folder: PathBuf,
    /// The number of the newest file.
    number: u64,
    /// For readers that the table has outgrown. Locked while the table changes from one file to another.
    newest: Arc<Shared>,
}

/// Finds identities in another thread. Each thread has its own.
#[derive(Clone, Debug)]
pub struct IdentityReader {
    reader: Reader<Arc<Mapped>>,
    newest: Arc<Shared>,
}

impl IdentityFiles {
    /// Opens the identities in a folder, or creates the folder with room for `identities`. Reads the whole table.
    ///
    /// A new table gets the `seed`, which should be random, so that nobody can slow it down.
    ///
    /// # Errors
    /// When the system refuses, or another process uses the folder.
    pub fn open(folder: &Path, identities: usize, seed: u64) -> io::Result<IdentityFiles> {
        fs::create_dir_all(folder)?;
        let mut numbers = numbers(folder)?;
        while let Some(number) = numbers.pop() {
            let older = numbers.last().map(|older| Mapped::open(&path(folder, *older)).map(Arc::new)).transpose()?;
            let newest = Arc::new(Mapped::open(&path(folder, number))?);
            if let Ok(table) = Table::open(newest, older) {
                return Ok(Self::over(table, folder, number));
            }
            // A crash has left it incomplete. What it held is asked of the directory again.
            fs::remove_file(path(folder, number))?;
        }
        let table = Table::create(create(folder, 1, identities)?, seed);
        let created = Self::over(table, folder, 1);
        created.flush()?;
        Ok(created)
    }

    fn over(table: Table, folder: &Path, number: u64) -> IdentityFiles {
        let newest = Arc::new(Mutex::new(table.reader()));
        IdentityFiles { table, folder: folder.to_owned(), number, newest }
    }

    /// An account's identity, unless it has expired.
    pub fn get(&self, name: Name, now: Wall) -> Option<Identity> {
        self.table.get(name, now)
    }

    /// Stores an account's identity. Every search that starts later finds it. A full table grows.
    ///
    /// # Errors
    /// When the table has to grow, and the system refuses.
    pub fn put(&mut self, name: Name, identity: &Identity, now: Wall) -> io::Result<()> {
        if !self.table.is_growing() && self.table.put(name, identity, now).is_ok() {
            return Ok(());
        }
        // From here on, readers may be outgrown. They wait for the lock and find the new reader.
        let newest = Arc::clone(&self.newest);
        let mut reader = lock(&newest);
        let mut stored = self.table.put(name, identity, now);
        if let Err(Full) = stored {
            self.grow(now)?;
            stored = self.table.put(name, identity, now);
        }
        *reader = self.table.reader();
        stored.map_err(io::Error::other)
    }

    fn grow(&mut self, now: Wall) -> io::Result<()> {
        if self.table.is_growing() {
            self.table.tidy(usize::MAX, now);
        }
        let memory = create(&self.folder, self.number + 1, self.table.most().saturating_mul(2))?;
        self.table.grow(memory).map_err(io::Error::other)?;
        self.number += 1;
        Ok(())
    }

    /// Forgets an account.
    pub fn remove(&mut self, name: Name) {
        self.table.remove(name);
    }

    /// Makes all changes durable, and removes files that the table has outgrown. Call it before you make durable how
    /// far the stream has been read: a power loss may take back any change since the last call.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn flush(&self) -> io::Result<()> {
        for memory in self.table.memories() {
            memory.flush()?;
        }
        if !self.table.is_growing() {
            for number in numbers(&self.folder)?.into_iter().filter(|number| *number < self.number) {
                fs::remove_file(path(&self.folder, number))?;
            }
        }
        File::open(&self.folder)?.sync_all()
    }

    /// A reader for another thread.
    pub fn reader(&self) -> IdentityReader {
        IdentityReader { reader: self.table.reader(), newest: Arc::clone(&self.newest) }
    }
}

impl IdentityReader {
    /// An account's identity, unless it has expired. Takes no lock, except when the table has just grown.
    pub fn get(&mut self, name: Name, now: Wall) -> Option<Identity> {
        loop {
            match self.reader.get(name, now) {
                Ok(found) => return found,
                Err(Outdated) => self.renew(),
            }
        }
    }

    /// Like [`IdentityReader::get`], for many accounts: replaces `found` by the answers, in order. Much faster than one
    /// after the other.
    pub fn get_many(&mut self, names: &[Name], now: Wall, found: &mut Vec<Option<Identity>>) {
        while let Err(Outdated) = self.reader.get_many(names, now, found) {
            self.renew();
        }
    }

    fn renew(&mut self) {
        self.reader = lock(&self.newest).clone();
    }
}

/// A writer that panics leaves a complete reader behind.
fn lock(newest: &Shared) -> MutexGuard<'_, Reader<Arc<Mapped>>> {
    newest.lock().unwrap_or_else(PoisonError::into_inner)
}

fn create(folder: &Path, number: u64, identities: usize) -> io::Result<Arc<Mapped>> {
    Mapped::create(&path(folder, number), Table::words_for(identities)).map(Arc::new)
}

fn path(folder: &Path, number: u64) -> PathBuf {
    folder.join(format!("{PREFIX}{number}"))
}

/// The numbers of the folder's files, in order.
fn numbers(folder: &Path) -> io::Result<Vec<u64>> {
    let mut numbers = Vec::new();
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name();
        numbers.extend(name.to_str().and_then(|name| name.strip_prefix(PREFIX)?.parse::<u64>().ok()));
    }
    numbers.sort_unstable();
    Ok(numbers)
}
