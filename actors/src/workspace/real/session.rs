//! Sessions: each thread that works in the workspace has its own open directory, random numbers and ticket.
//!
//! A ticket costs a sync, so idle sessions are kept for reuse. Their tickets are removed at the end.

use super::group::locked;
use super::machine::Machine;
use ::workspace::lock::{self, Limits, Locker};
use ::workspace::paths::Paths;
use ::workspace::{Error, Step, Turn};
use component::shared::{Failed, Tried};
use contract::DiskError;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

/// Runs an operation to completion.
fn run<T>(here: &mut Machine, operation: impl FnOnce(&mut Turn<'_>) -> Step<T>) -> Result<T, Error> {
    Turn::through(here, &std::thread::sleep, operation)
}

/// Access to this machine, and a ticket.
pub struct Session {
    here: Machine,
    locker: Locker,
    /// Its ticket was made on a full disk, and is not reused.
    pub is_blank: bool,
}

impl Session {
    /// Runs an operation to completion.
    pub fn run<T>(&mut self, operation: impl FnOnce(&mut Turn<'_>, &Locker) -> Step<T>) -> Result<T, Error> {
        run(&mut self.here, |turn| operation(turn, &self.locker))
    }
}

/// The idle sessions of one workspace.
pub struct Sessions {
    /// The directory that contains the workspace's directory.
    parent: PathBuf,
    /// The paths of the workspace.
    pub paths: Paths,
    pub(crate) limits: Limits,
    idle: Mutex<Vec<Session>>,
    /// The machine of the latest look. Opening one syncs every directory above the workspace, so it is used again.
    spare: Mutex<Option<Machine>>,
    /// Whether the directories exist and are durable.
    is_prepared: AtomicBool,
    is_swept: AtomicBool,
}

impl Sessions {
    /// Starts without any sessions.
    pub fn new(parent: &Path, paths: Paths, limits: Limits) -> Sessions {
        Sessions {
            parent: parent.to_owned(),
            paths,
            limits,
            idle: Mutex::default(),
            spare: Mutex::default(),
            is_prepared: AtomicBool::new(false),
            is_swept: AtomicBool::new(false),
        }
    }

    pub(crate) fn open(&self) -> Result<Machine, Error> {
        let spare = locked(&self.spare).take();
        if let Some(machine) = spare.filter(Machine::is_reusable) {
            return Ok(machine);
        }
        let opened = Machine::new(&self.parent, &self.paths.root);
        opened.map_err(|error| {
            Error::Directory(self.parent.join(&self.paths.root).display().to_string(), error.to_string())
        })
    }

    /// Runs an operation that takes no lock and so needs no ticket.
    pub fn look<T>(&self, operation: impl FnOnce(&mut Turn<'_>, &Paths) -> Step<T>) -> Result<T, Error> {
        let mut machine = self.open()?;
        let done = run(&mut machine, |turn| operation(turn, &self.paths));
        *locked(&self.spare) = Some(machine);
        done
    }

    /// Creates the directories and makes them durable, unless that has been done.
    pub fn prepare(&self) -> Result<(), Error> {
        if !self.is_prepared.load(Ordering::Acquire) {
            self.look(prepare)?;
            self.is_prepared.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Takes an idle session, or creates one.
    pub fn take(&self) -> Result<Session, Error> {
        let idle = locked(&self.idle).pop();
        if let Some(session) = idle {
            return Ok(session);
        }
        self.prepare()?;
        let mut here = self.open()?;
        let locker = run(&mut here, |turn| lock::locker(turn, &self.paths, self.limits))?;
        let is_blank = run(&mut here, |turn| locker.is_blank(turn))?;
        if !self.is_swept.swap(true, Ordering::Relaxed) {
            // Killed programs leave drafts and tickets. The next program removes what this one cannot.
            let _ = run(&mut here, |turn| lock::sweep::sweep(turn, &locker));
        }
        Ok(Session { here, locker, is_blank })
    }

    /// Keeps a session for reuse.
    pub fn give_back(&self, session: Session) {
        if !session.is_blank {
            locked(&self.idle).push(session);
        }
    }

    /// Runs an operation with a session.
    pub fn run<T>(&self, operation: impl FnOnce(&mut Turn<'_>, &Locker) -> Step<T>) -> Result<T, Error> {
        let mut session = self.take()?;
        let done = session.run(operation);
        self.give_back(session);
        done
    }

    /// Like [`Sessions::run`], for an operation that writes a draft of the saved file `name`.
    pub(crate) fn run_save<T>(
        &self,
        name: &str,
        operation: impl FnOnce(&mut Turn<'_>, &Locker) -> Step<T>,
    ) -> Result<T, Error> {
        let mut session = self.take()?;
        session.here.saving = Some(self.parent.join(self.paths.state(name)));
        let done = session.run(operation);
        session.here.saving = None;
        self.give_back(session);
        done
    }
}

/// Creates the directories, also if the one above the workspace cannot be changed.
fn prepare(turn: &mut Turn<'_>, paths: &Paths) -> Step<()> {
    let Err(error) = paths.prepare(turn).tried()? else { return Ok(()) };
    let is_outside = matches!(&error, Error::Disk(failed) if !Path::new(&failed.path).starts_with(&paths.root));
    let is_closed = |error: &Error| is_denied(error) || is_unwritable(error);
    if !(is_outside && is_closed(&error)) {
        return Err(error.into());
    }
    // Somebody else has made the workspace's directory, and a plain sync is all that this process can add.
    if let Err(error) = turn.sync_names(paths.parent()).tried()?.map_err(Error::Disk)
        && !is_closed(&error)
    {
        return Err(error.into());
    }
    // Once `tmp` exists, the directory above is left alone.
    turn.mkdir(&paths.temporaries)?;
    paths.prepare(turn)
}

impl Drop for Session {
    fn drop(&mut self) {
        // If the ticket stays, it is swept later.
        let _ = self.run(|turn, locker| Ok(turn.unlink(&locker.ticket.path)?));
    }
}

/// Whether the error says that the disk takes no writes, although it can be read.
pub fn is_unwritable(error: &Error) -> bool {
    matches!(error, Error::Disk(Failed { error: DiskError::NoSpace | DiskError::ReadOnly, .. }))
}

/// Whether the error says that this user lacks a permission. Other users may still be writing.
pub(crate) fn is_denied(error: &Error) -> bool {
    matches!(error, Error::Disk(failed) if failed.is_denied())
}
