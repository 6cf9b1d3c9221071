//! A workspace directory, opened by one program.

use super::TOOL;
use super::append::{Appender, Pace};
use super::session::{Session, Sessions, is_denied, is_unwritable};
use ::workspace::atomic::{self, Loaded, Saved};
use ::workspace::format::{self, CURRENT, Status};
use ::workspace::ledger::{self, Cursor, DOMAIN, NewEvent, Page, Wanted};
use ::workspace::lock::{self, Held, Limits, Locker};
use ::workspace::paths::Paths;
use ::workspace::snapshot::{self, restore};
use ::workspace::{Error, Step, Turn};
use contract::Duration;
use serde_json::Value;
use std::io::ErrorKind;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Instant;

/// How a program waits for locks and shares them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// How long to wait for locks, and how often to retry.
    pub limits: Limits,
    /// How processes take turns with the ledger's lock.
    pub pace: Pace,
}

impl Default for Options {
    /// Like the defaults of [`Limits`], but with more frequent retries: on a local disk each costs only microseconds.
    fn default() -> Self {
        let limits = Limits { backoff_longest: Duration::from_millis(25), ..Limits::default() };
        Options { limits, pace: Pace::default() }
    }
}

/// An open workspace. Threads can share it; each call blocks until it is done.
pub struct Workspace {
    path: PathBuf,
    pub(crate) sessions: Sessions,
    appender: Appender,
}

impl Workspace {
    /// Creates a workspace in the directory `path`, which is created if missing, and opens it.
    ///
    /// # Errors
    /// [`Error::AlreadyThere`], or when the directory cannot be used.
    pub fn init(path: &Path) -> Result<Workspace, Error> {
        let workspace = Workspace::at(path, Options::default())?;
        workspace.sessions.look(check_missing)?;
        // Two programs may get here at once; the second one to take the lock finds the workspace and fails.
        workspace.under_events(|turn, Locker { paths, .. }| {
            check_missing(turn, paths)?;
            format::write(turn, paths, CURRENT, CURRENT, TOOL)
        })?;
        Ok(workspace)
    }

    /// Opens the workspace in the directory `path`.
    ///
    /// # Errors
    /// [`Error::Format`] if there is no workspace, or none that this program can use without a migration.
    pub fn open(path: &Path) -> Result<Workspace, Error> {
        Workspace::open_with(path, Options::default())
    }

    /// Opens the workspace in the directory `path`, and finishes what a crash interrupted.
    ///
    /// # Errors
    /// As [`Workspace::open`].
    pub fn open_with(path: &Path, options: Options) -> Result<Workspace, Error> {
        let workspace = Workspace::unchecked(path, options)?;
        match workspace.format()? {
            Status::Ready => Ok(workspace),
            other => Err(Error::Format(other)),
        }
    }

    /// Opens a workspace that this program can use or migrate, and finishes what a crash interrupted.
    pub(crate) fn unchecked(path: &Path, options: Options) -> Result<Workspace, Error> {
        let workspace = Workspace::open_to_repair(path, options)?;
        match workspace.finish_restore() {
            Err(error) if is_denied(&error) => Err(Error::RestoreUnfinished),
            finished => finished.map(|_| workspace),
        }
    }

    /// Opens a workspace that this program can use or migrate, and leaves an interrupted restore as it is.
    pub(crate) fn open_to_repair(path: &Path, options: Options) -> Result<Workspace, Error> {
        Workspace::open_if(path, options, |_, _, status| {
            Ok(matches!(status, Status::Ready | Status::NeedsMigration { .. }))
        })
    }

    /// Opens a workspace in order to [restore](Workspace::restore) a snapshot: ledger and format may be damaged.
    ///
    /// # Errors
    /// When there is neither a workspace nor a snapshot, or a newer program wrote the workspace.
    pub fn open_to_restore(path: &Path, options: Options) -> Result<Workspace, Error> {
        Workspace::open_if(path, options, |turn, paths, status| match status {
            Status::Missing => Ok(!snapshot::list(turn, paths)?.is_empty()),
            _ => Ok(!matches!(status, Status::TooNew { .. })),
        })
    }

    /// Opens a workspace whose format is `usable`, or will be once an unfinished restore is finished. Writes nothing.
    fn open_if(
        path: &Path,
        options: Options,
        usable: impl FnOnce(&mut Turn<'_>, &Paths, Status) -> Step<bool>,
    ) -> Result<Workspace, Error> {
        match path.metadata() {
            Ok(found) if found.is_dir() => {}
            Err(error) if !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                return Err(Error::Directory(path.display().to_string(), error.to_string()));
            }
            _ => return Err(Error::Format(Status::Missing)),
        }
        let workspace = Workspace::at(path, options)?;
        workspace.sessions.look(|turn, paths| {
            let status = format::status(turn, paths)?;
            if !usable(turn, paths, status)? && !restore::is_unfinished(turn, paths)? {
                return Err(Error::Format(status).into());
            }
            Ok(())
        })?;
        Ok(workspace)
    }

    fn at(path: &Path, options: Options) -> Result<Workspace, Error> {
        let unusable = |why: String| Error::Directory(path.display().to_string(), why);
        let absolute = std::path::absolute(path).map_err(|error| unusable(error.to_string()))?;
        // The real path has a last component even if `path` is `a/..`.
        let path = std::fs::canonicalize(&absolute).unwrap_or(absolute);
        let name = path.file_name().and_then(|name| name.to_str());
        let (Some(name), Some(parent)) = (name, path.parent()) else {
            return Err(unusable("its name is missing or not UTF-8".to_owned()));
        };
        let sessions = Sessions::new(parent, Paths::of(name), options.limits);
        Ok(Workspace { path: path.clone(), sessions, appender: Appender::new(options.pace) })
    }

    /// Its directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Appends events, all or none, and returns their numbers once they are durable.
    /// Concurrent calls share a write and a sync.
    ///
    /// # Errors
    /// When nothing was acknowledged. Only after [`Error::Unsettled`] and [`Error::Abandoned`]
    /// the events may still be in the ledger.
    pub fn append(&self, events: &[NewEvent]) -> Result<Range<u64>, Error> {
        self.appender.append(&self.sessions, events)
    }

    /// Reads about `bytes` of events from `cursor` on; waits for no lock.
    ///
    /// # Errors
    /// When the ledger is damaged or cannot be read, or is not the one that `cursor` came from.
    pub fn read(&self, cursor: Cursor, bytes: usize) -> Result<Page, Error> {
        self.read_ledger(|turn, paths| ledger::read(turn, paths, Wanted { cursor, bytes, known: None }))
    }

    /// Runs a read of the ledger. If events were copied in and no writer is at work, settles them first.
    pub(crate) fn read_ledger<T>(&self, read: impl FnOnce(&mut Turn<'_>, &Paths) -> Step<T>) -> Result<T, Error> {
        self.sessions.look(|turn, paths| {
            if turn.stat(&paths.lock(DOMAIN))?.is_none() && ledger::is_unsettled(turn, paths)? {
                // If this fails, the read returns what is settled, and the next writer reports the error.
                let _ = self.sessions.run(|turn, locker| {
                    let limits = Limits { patience: Duration::ZERO, ..locker.limits };
                    let locker = Locker { limits, ..locker.clone() };
                    lock::under(turn, &locker, &[DOMAIN.to_owned()], |turn| settle_copied_events(turn, paths))
                });
            }
            read(turn, paths)
        })
    }

    /// Saves `data` as the next version of the file `name`: readers and restarts see either the old or the new version.
    ///
    /// # Errors
    /// When the save was not acknowledged.
    pub fn save(&self, name: &str, data: &Value) -> Result<Saved, Error> {
        self.sessions.run_save(name, |turn, locker| {
            restore::check_finished(turn, &locker.paths, false)?;
            atomic::save(turn, locker, name, data)
        })
    }

    /// Reads the file `name`; `None` if it was never saved.
    ///
    /// # Errors
    /// When it is damaged or cannot be read.
    pub fn load(&self, name: &str) -> Result<Option<Loaded>, Error> {
        match self.sessions.run(|turn, locker| atomic::load(turn, locker, name)) {
            Err(error) if is_unwritable(&error) => {
                self.sessions.look(|turn, paths| atomic::load_unlocked(turn, paths, name))?.ok_or(error)
            }
            Err(error) if is_denied(&error) => self.load_once_unlocked(name)?.ok_or(error),
            loaded => loaded,
        }
    }

    /// Reads a saved file for a user who cannot take its lock; `None` if others hold that until the timeout.
    fn load_once_unlocked(&self, name: &str) -> Result<Option<Option<Loaded>>, Error> {
        let Limits { patience, backoff_first, .. } = self.sessions.limits;
        let began = Instant::now();
        self.sessions.look(|turn, paths| {
            loop {
                let loaded = atomic::load_unlocked(turn, paths, name)?;
                if loaded.is_some() || began.elapsed() >= patience {
                    return Ok(loaded);
                }
                turn.wait(backoff_first)?;
            }
        })
    }

    /// Takes the lock `domain`; no other thread or process can have it until it is released. The domain `events` is the
    /// ledger's, and `state-<name>` that of a saved file.
    ///
    /// # Errors
    /// [`Error::Contention`], naming the holder, if live processes held the lock until the timeout.
    pub fn lock(&self, domain: &str) -> Result<Lock<'_>, Error> {
        atomic::check_name(domain)?;
        let mut session = self.sessions.take()?;
        match session.run(|turn, locker| lock::acquire(turn, locker, domain)) {
            Ok(held) => Ok(Lock { workspace: self, held: Some((session, held)) }),
            Err(error) => {
                self.sessions.give_back(session);
                Err(error)
            }
        }
    }

    /// Whether this program may use the workspace.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn format(&self) -> Result<Status, Error> {
        self.sessions.look(format::status)
    }

    /// Finishes a restore that a crash interrupted; returns its snapshot.
    pub(crate) fn finish_restore(&self) -> Result<Option<String>, Error> {
        if !self.sessions.look(restore::is_unfinished)? {
            return Ok(None);
        }
        self.under_all_locks(|turn, locker| restore::finish(turn, &locker.paths).inspect(|_| self.clear_projection()))
    }

    /// Runs an operation while holding every lock that a change to the workspace could need.
    pub(crate) fn under_all_locks<T>(
        &self,
        operation: impl FnOnce(&mut Turn<'_>, &Locker) -> Step<T>,
    ) -> Result<T, Error> {
        self.under_events(|turn, locker| {
            // Listed under the first lock: nobody takes several of them without it.
            let domains = snapshot::domains(turn, &locker.paths)?;
            lock::under(turn, locker, &domains[1..], |turn| operation(turn, locker))
        })
    }

    /// Runs an operation under the ledger's lock.
    pub(crate) fn under_events<T>(
        &self,
        operation: impl FnOnce(&mut Turn<'_>, &Locker) -> Step<T>,
    ) -> Result<T, Error> {
        self.sessions
            .run(|turn, locker| lock::under(turn, locker, &[DOMAIN.to_owned()], |turn| operation(turn, locker)))
    }
}

/// Settles the events of a longer ledger that was copied in. The caller holds the ledger's lock.
fn settle_copied_events(turn: &mut Turn<'_>, paths: &Paths) -> Step<()> {
    if ledger::is_unsettled(turn, paths)? {
        restore::check_finished(turn, paths, true)?;
        let tail = ledger::catch_up(turn, paths, None)?;
        ledger::forget(turn, &tail)?;
    }
    Ok(())
}

fn check_missing(turn: &mut Turn<'_>, paths: &Paths) -> Step<()> {
    match format::status(turn, paths)? {
        Status::Missing => Ok(()),
        Status::Ready => Err(Error::AlreadyThere.into()),
        other => Err(Error::Format(other).into()),
    }
}

impl Drop for Workspace {
    fn drop(&mut self) {
        self.appender.close(&self.sessions);
    }
}

/// A lock that is held; dropping it releases it.
#[must_use = "a lock that is dropped at once guards nothing"]
pub struct Lock<'w> {
    workspace: &'w Workspace,
    held: Option<(Session, Held)>,
}

impl Lock<'_> {
    /// Whether it was taken over from a dead holder, which may have left work half done.
    pub fn recovered(&self) -> bool {
        self.held.as_ref().is_some_and(|(_, held)| held.recovered)
    }

    /// Releases the lock.
    ///
    /// # Errors
    /// When this holder had already lost the lock, or may still hold it.
    pub fn release(mut self) -> Result<(), Error> {
        self.give_back()
    }

    fn give_back(&mut self) -> Result<(), Error> {
        let Some((mut session, held)) = self.held.take() else { return Ok(()) };
        if *held.path == self.workspace.sessions.paths.lock(DOMAIN) {
            // A writer of an older release would cut them off. After an error the next writer tries again.
            let _ = session.run(|turn, locker| settle_copied_events(turn, &locker.paths));
        }
        let released = session.run(|turn, locker| lock::release(turn, locker, &held));
        self.workspace.sessions.give_back(session);
        released
    }
}

impl Drop for Lock<'_> {
    fn drop(&mut self) {
        // A lock that cannot be released becomes free when this process ends.
        let _ = self.give_back();
    }
}
