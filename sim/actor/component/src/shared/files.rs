//! Operations on whole files: write, copy, hash, and make durable.

use crate::shared::calls::Opened;
use crate::shared::stop::{Step, Stop, Tried};
use crate::shared::turn::{Call, Turn, With};
use contract::{DiskError, Open};
use std::borrow::Cow;
use std::sync::Arc;

/// Files are copied and hashed in pieces of this many bytes.
const PIECE: usize = 1 << 20;

/// The parts of a file that would survive a power loss now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// The content and the name.
    Full,
    /// Only the content. The file system cannot sync directories, so the file's previous version may come back.
    NameWeak,
}

/// The size and BLAKE3 hash of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sum {
    /// In bytes.
    pub size: u64,
    /// In hexadecimal.
    pub blake3: String,
}

/// Each returns the disk's error. Most take a single journal entry once they are done.
#[allow(clippy::missing_errors_doc, reason = "said once, above")]
impl<P> Turn<'_, P> {
    /// Runs `work` on an open file and closes the file, whatever the outcome.
    pub fn with<T, E>(&mut self, file: &Opened, work: impl FnOnce(&mut Self) -> Step<T, E>) -> Step<T, E> {
        let done = work(self).tried()?;
        self.close(file)?;
        done.map_err(Stop::Failed)
    }

    /// Reads a file; `None` if it does not exist. Fails with [`DiskError::Invalid`] if it has more than `most` bytes.
    pub fn load(&mut self, path: &str, most: u64) -> Step<Option<Arc<Vec<u8>>>> {
        self.as_one(Call::of("load", path, With::Number(most)), |turn| {
            let Some(file) = turn.find(path)? else { return Ok(None) };
            turn.with(&file, |turn| turn.read_all(&file, most)).map(Some)
        })
    }

    /// Writes a new file, which must not exist yet. With `safe` its bytes are synced, but not its name.
    pub fn create(&mut self, path: &str, bytes: &[u8], safe: bool) -> Step<()> {
        self.as_one(Call::of("create", path, With::Bytes(safe.into(), Cow::Borrowed(bytes))), |turn| {
            let file = turn.open(path, Open::CreateNew)?;
            turn.with(&file, |turn| {
                turn.append(&file, bytes)?;
                if safe { turn.sync(&file) } else { Ok(()) }
            })
        })
    }

    /// Atomically replaces the file at `path`, in the directory `parent`, with `bytes`. Readers see the old or the new
    /// content, also after a crash. `draft` is a temporary path that no other process uses.
    ///
    /// After an error the new file may be in place only if the rename or the sync of the directory failed.
    pub fn replace(&mut self, parent: &str, path: &str, draft: &str, bytes: &[u8]) -> Step<()> {
        self.unlink(draft)?;
        self.create(draft, bytes, true)?;
        self.rename(draft, path)?;
        self.sync_names(parent).map(drop)
    }

    /// Hashes a file.
    pub fn sum(&mut self, path: &str) -> Step<Sum> {
        self.as_one(Call::of("sum", path, With::Nothing), |turn| {
            let file = turn.open(path, Open::Read)?;
            turn.with(&file, |turn| turn.pieces(&file, |_, _| Ok(())))
        })
    }

    /// Copies `from` to `to`, replacing it. The copy's bytes are synced, but not its name.
    pub fn copy(&mut self, from: &str, to: &str) -> Step<Sum> {
        self.as_one(Call::of("copy", from, With::Path(Cow::Borrowed(to))), |turn| {
            let source = turn.open(from, Open::Read)?;
            turn.with(&source, |turn| {
                let target = turn.fresh(to)?;
                turn.with(&target, |turn| {
                    let sum = turn.pieces(&source, |turn, piece| turn.append(&target, piece))?;
                    turn.sync(&target)?;
                    Ok(sum)
                })
            })
        })
    }

    /// Creates an empty file and opens it for writing. An existing file is removed first, since others may have it
    /// open.
    pub fn fresh(&mut self, path: &str) -> Step<Opened> {
        self.unlink(path)?;
        self.open(path, Open::CreateNew)
    }

    /// Reads a file to its end, passes each piece to `take`, and returns the size and hash.
    fn pieces(&mut self, file: &Opened, mut take: impl FnMut(&mut Self, &[u8]) -> Step<()>) -> Step<Sum> {
        let mut hasher = blake3::Hasher::new();
        let mut size = 0;
        loop {
            let piece = self.read(file, size, PIECE)?;
            if piece.is_empty() {
                return Ok(Sum { size, blake3: hasher.finalize().to_hex().to_string() });
            }
            hasher.update(&piece);
            size += piece.len() as u64;
            take(self, &piece)?;
        }
    }

    /// Syncs names that this process has just created, as far as the file system can. After an error only
    /// [`Turn::keep_names`] can make them durable.
    pub fn sync_names(&mut self, directory: &str) -> Step<Durability> {
        match self.sync_dir(directory) {
            Ok(()) => Ok(Durability::Full),
            // These errors mean only that the file system cannot sync directories.
            Err(Stop::Failed(failed)) if matches!(failed.error, DiskError::Invalid | DiskError::IsDirectory) => {
                Ok(Durability::NameWeak)
            }
            Err(stop) => Err(stop),
        }
    }

    /// Makes names durable that any process may have created, as far as the file system can. Retrying after an error
    /// may help.
    ///
    /// An earlier sync may have failed, in any process, and left the directory marked as clean. The next sync would
    /// then report success without writing it. Changing the directory first forces all of its names to be written.
    pub fn keep_names(&mut self, directory: &str) -> Step<Durability> {
        self.as_one(Call::of("keep names", directory, With::Nothing), |turn| {
            let touched = format!("{directory}/.touched");
            loop {
                let file = turn.open(&touched, Open::Create)?;
                turn.close(&file)?;
                // If the file is gone, another process is doing the same and may have synced in between. Only a change
                // of our own counts.
                if turn.unlink(&touched)? {
                    return turn.sync_names(directory);
                }
            }
        })
    }
}
