//! The system calls. Each error says which call failed, and on which file.

use crate::shared::stop::{Failed, Over, Step, Stop, Tried};
use crate::shared::turn::{Access, Answer, Call, Turn, With};
use contract::disk::Stat;
use contract::host::{Host, Identity, Liveness};
use contract::{Disk, DiskError, File, Open, Pid, Time, Wall};
use std::borrow::Cow;
use std::sync::Arc;

/// An open file and its path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Opened {
    file: File,
    /// The path that it was opened by.
    pub path: Arc<str>,
}

impl<P> Turn<'_, P> {
    fn disk<T: Answer + Clone>(
        &mut self,
        what: &'static str,
        path: &str,
        with: With<'_>,
        act: impl FnOnce(&mut Disk<'_>) -> Result<T, DiskError>,
    ) -> Step<T> {
        let reads =
            matches!((what, &with), ("read" | "list" | "look at" | "probe", _) | ("open", With::Mode(Open::Read)));
        let access = if reads { Access::Reads } else { Access::Changes };
        let answer = self.ask(access, Call::of(what, path, with), |host| act(&mut Disk::new(host.storage())))?;
        answer.map_err(|error| Stop::Failed(Failed { what, path: path.to_owned(), error }))
    }

    fn host<T: Answer + Clone>(
        &mut self,
        what: &'static str,
        with: With<'_>,
        act: impl FnOnce(&mut dyn Host) -> T,
    ) -> Result<T, Over> {
        self.ask(Access::Nothing, Call::of(what, "", with), act)
    }
}

/// Each returns the disk's error.
#[allow(clippy::missing_errors_doc, reason = "said once, above")]
impl<P> Turn<'_, P> {
    /// `open(2)`.
    pub fn open(&mut self, path: &str, mode: Open) -> Step<Opened> {
        self.disk("open", path, With::Mode(mode), |disk| Ok(Opened { file: disk.open(path, mode)?, path: path.into() }))
    }

    /// Opens a file for reading; `None` if it does not exist.
    pub fn find(&mut self, path: &str) -> Step<Option<Opened>> {
        found(self.open(path, Open::Read))
    }

    /// `write(2)` at the end, repeated until all bytes are written. After an error a prefix may have been written.
    pub fn append(&mut self, file: &Opened, mut bytes: &[u8]) -> Step<()> {
        while !bytes.is_empty() {
            let with = With::Bytes(0, Cow::Borrowed(bytes));
            let count = self.disk("write", &file.path, with, |disk| some(disk.append(file.file, bytes)))?;
            bytes = &bytes[count..];
        }
        Ok(())
    }

    /// `pwrite(2)`, repeated like [`Turn::append`].
    pub fn write(&mut self, file: &Opened, mut offset: u64, mut bytes: &[u8]) -> Step<()> {
        while !bytes.is_empty() {
            let with = With::Bytes(offset, Cow::Borrowed(bytes));
            let count = self.disk("write", &file.path, with, |disk| some(disk.write_at(file.file, offset, bytes)))?;
            offset += count as u64;
            bytes = &bytes[count..];
        }
        Ok(())
    }

    /// Reads up to `len` bytes at `offset`; fewer only at the end of the file.
    pub fn read(&mut self, file: &Opened, offset: u64, len: usize) -> Step<Arc<Vec<u8>>> {
        let with = With::Range(offset, len);
        self.disk("read", &file.path, with, |disk| disk.read_range(file.file, offset, len).map(Arc::new))
    }

    /// Reads the whole file. Fails with [`DiskError::Invalid`] if it has more than `most` bytes.
    pub fn read_all(&mut self, file: &Opened, most: u64) -> Step<Arc<Vec<u8>>> {
        self.disk("read", &file.path, With::Number(most), |disk| match disk.len(file.file)? {
            len if len > most => Err(DiskError::Invalid),
            len => disk.read_range(file.file, 0, len as usize).map(Arc::new),
        })
    }

    /// `ftruncate(2)`.
    pub fn truncate(&mut self, file: &Opened, len: u64) -> Step<()> {
        self.disk("shorten", &file.path, With::Number(len), |disk| disk.truncate(file.file, len))
    }

    /// Makes the file a hole of `len` bytes, which needs no data block.
    pub fn make_hole(&mut self, file: &Opened, len: u64) -> Step<()> {
        self.truncate(file, 0)?;
        self.disk("extend", &file.path, With::Number(len), |disk| {
            disk.set_sparse(file.file, true)?;
            disk.truncate(file.file, len)
        })
    }

    /// Takes a shared `flock(2)` lock until the file is closed; `false` if the host has no such locks.
    pub fn lock_shared(&mut self, file: &Opened) -> Step<bool> {
        unless(DiskError::Invalid, self.disk("lock", &file.path, With::Nothing, |disk| disk.lock_shared(file.file)))
    }

    /// Whether another handle holds a `flock(2)` lock on the file.
    pub fn is_locked(&mut self, file: &Opened) -> Step<bool> {
        self.disk("probe", &file.path, With::Nothing, |disk| disk.is_locked(file.file))
    }

    /// `fsync(2)` on a file.
    pub fn sync(&mut self, file: &Opened) -> Step<()> {
        self.disk("sync", &file.path, With::Nothing, |disk| disk.sync(file.file))
    }

    /// `fsync(2)` on a directory.
    pub fn sync_dir(&mut self, path: &str) -> Step<()> {
        self.disk("sync", path, With::Nothing, |disk| disk.sync_dir(path))
    }

    /// `rename(2)`: replaces the target if it exists.
    ///
    /// After an error the file still has its old name, unless checking that failed too.
    pub fn rename(&mut self, from: &str, to: &str) -> Step<()> {
        let with = With::Path(Cow::Borrowed(to));
        let Err(refused) = self.disk("rename", from, with, |disk| disk.rename(from, to)).tried()? else {
            return Ok(());
        };
        // The call may have taken effect despite the error. Then the old name is gone.
        match self.stat(from).tried()? {
            Ok(None) => Ok(()),
            _ => Err(Stop::Failed(refused)),
        }
    }

    /// `link(2)`; `false` if the name is taken.
    pub fn link(&mut self, existing: &str, to: &str) -> Step<bool> {
        let with = With::Path(Cow::Borrowed(to));
        unless(DiskError::Exists, self.disk("link", existing, with, |disk| disk.link(existing, to)))
    }

    /// `unlink(2)`; `false` if the name does not exist.
    pub fn unlink(&mut self, path: &str) -> Step<bool> {
        unless(DiskError::NotFound, self.disk("remove", path, With::Nothing, |disk| disk.unlink(path)))
    }

    /// `mkdir(2)`, unless the directory exists.
    pub fn mkdir(&mut self, path: &str) -> Step<()> {
        unless(DiskError::Exists, self.disk("make", path, With::Nothing, |disk| disk.mkdir(path))).map(drop)
    }

    /// The names in a directory, sorted; empty if it does not exist.
    pub fn list(&mut self, path: &str) -> Step<Arc<Vec<String>>> {
        let names = self.disk("list", path, With::Nothing, |disk| disk.list(path).map(Arc::new));
        found(names).map(Option::unwrap_or_default)
    }

    /// `stat(2)`; `None` if the name does not exist.
    pub fn stat(&mut self, path: &str) -> Step<Option<Stat>> {
        self.disk("look at", path, With::Nothing, |disk| match disk.stat(path) {
            Ok(stat) => Ok(Some(stat)),
            Err(DiskError::NotFound | DiskError::NotDirectory) => Ok(None),
            Err(error) => Err(error),
        })
    }
}

/// Calls that cannot fail.
#[allow(clippy::missing_errors_doc, reason = "each ends with the turn only")]
impl<P> Turn<'_, P> {
    /// `close(2)`.
    pub fn close(&mut self, file: &Opened) -> Result<(), Over> {
        self.ask(Access::Nothing, Call::of("close", &file.path, With::Nothing), |host| {
            host.storage().close(file.file);
        })
    }

    /// This process's identity, which no other run of it shares.
    pub fn identity(&mut self) -> Result<Identity, Over> {
        self.host("identity", With::Nothing, |host| host.identity())
    }

    /// Whether a process of this machine is running.
    pub fn liveness(&mut self, pid: Pid) -> Result<Liveness, Over> {
        self.host("liveness", With::Number(pid.0.into()), |host| host.liveness(pid))
    }

    /// The monotonic clock.
    pub fn now(&mut self) -> Result<Time, Over> {
        self.host("now", With::Nothing, |host| host.now())
    }

    /// The wall clock.
    pub fn wall(&mut self) -> Result<Wall, Over> {
        self.host("wall", With::Nothing, |host| host.wall())
    }

    /// Whether to take a rare but legal path at `site`; always `false` in production.
    pub fn choose(&mut self, site: &'static str) -> Result<bool, Over> {
        self.host("choose", With::Path(Cow::Borrowed(site)), |host| host.choose(site))
    }

    /// Sixty-four random bits.
    pub fn random(&mut self) -> Result<u64, Over> {
        self.host("random", With::Nothing, |host| host.random())
    }
}

/// Turns a write of zero bytes into an error.
fn some(written: Result<usize, DiskError>) -> Result<usize, DiskError> {
    written.and_then(|count| if count == 0 { Err(DiskError::Io) } else { Ok(count) })
}

/// Whether the call succeeded; `false` if it failed with the error `expected`.
fn unless(expected: DiskError, done: Step<()>) -> Step<bool> {
    match done {
        Ok(()) => Ok(true),
        Err(Stop::Failed(Failed { error, .. })) if error == expected => Ok(false),
        Err(stop) => Err(stop),
    }
}

fn found<T>(step: Step<T>) -> Step<Option<T>> {
    match step {
        Ok(value) => Ok(Some(value)),
        Err(Stop::Failed(Failed { error: DiskError::NotFound, .. })) => Ok(None),
        Err(stop) => Err(stop),
    }
}
