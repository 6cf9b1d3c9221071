//! The workspace's file protocols for `stormproof exhaust`: the real operations, each on a disk of its own.
//!
//! | protocol | code under test | promise |
//! |---|---|---|
//! | [`LedgerFiles`] | [`crate::ledger`]: append, take back, repair, read | appended events are found, once and in order; refused ones are not (G1, G2, G3) |
//! | [`SaveFiles`] | [`crate::atomic`]: save, load | a saved version is read back whole, and never an older one (A1, A2, A3) |
//! | [`LockFiles`] | [`mod@crate::lock`]: acquire, release, takeover, sweep | a dead holder's lock is taken over, and nothing is left behind (L3, A4) |
//! | [`RestoreFiles`] | [`crate::snapshot`]: take, verify, restore, sweep | a snapshot is complete or absent; a restore is finished or not started |
//! | [`MigrateFiles`] | [`mod@crate::format::migrate`] | no event is lost, and a migrated workspace stays migrated |
//!
//! Each restart is a new process on the same machine. The protocols never sync some files, because nothing depends on
//! their durability: watermarks, tickets, locks. These are treated as written back when the next operation, or the next
//! step of a restart, begins. Otherwise the possible states of all earlier ones would multiply.

/// Defines a protocol's name and description.
macro_rules! about {
    ($name:literal, $about:literal) => {
        fn name(&self) -> &'static str {
            $name
        }
        fn about(&self) -> &'static str {
            $about
        }
    };
}

/// For protocols whose restarts are told how often the machine has lost power.
macro_rules! tells_boots_apart {
    () => {
        fn tells_boots_apart(&self) -> bool {
            true
        }
        fn recover(&self, disk: &mut Disk<'_>) -> Result<(Self::State, Self::Found), String> {
            self.restart(0, disk)
        }
    };
}

mod ledger;
mod lock;
mod migrate;
mod restore;
mod save;

pub use ledger::LedgerFiles;
pub use lock::LockFiles;
pub use migrate::MigrateFiles;
pub use restore::RestoreFiles;
pub use save::SaveFiles;

use crate::lock::ticket::{self, Found};
use crate::lock::token::Token;
use crate::paths::Paths;
use crate::{Step, Turn};
use component::shared::Process;
use contract::{Disk, Open};
use std::fmt::Debug;

/// Payload sizes in bytes: one fits into a sector, one does not.
const SIZES: [usize; 2] = [8, 700];

/// The reply to a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ack {
    /// Done, with this number: the file's version, or the first event's number.
    Done(u64),
    /// Nothing was changed.
    Refused,
    /// The operation may or may not have taken effect.
    Unknown,
}

fn paths() -> Paths {
    Paths::of("workspace")
}

/// Starts a process unlike any that left something in the workspace, and creates the directories.
fn start(boot: u64, disk: &mut Disk<'_>) -> Result<Process, String> {
    let started = 1 + owners(disk).into_iter().map(|token| token.owner.started).max().unwrap_or(0);
    let mut process = Process::start(boot, started);
    run(&mut process, disk, |turn| paths().prepare(turn))?;
    Ok(process)
}

/// Runs an operation to completion; an error becomes a text.
fn run<T>(
    process: &mut Process,
    disk: &mut Disk<'_>,
    operation: impl FnOnce(&mut Turn<'_>) -> Step<T>,
) -> Result<T, String> {
    process.run(disk, operation).map_err(|error| error.to_string())
}

/// The tokens of all processes that left a ticket or a lock.
fn owners(disk: &mut Disk<'_>) -> Vec<Token> {
    let mut owners = Vec::new();
    for folder in [paths().temporaries, paths().locks] {
        for name in disk.list(&folder).unwrap_or_default() {
            owners.extend(Token::of_file(&name));
            let Ok(file) = disk.open(&format!("{folder}/{name}"), Open::Read) else { continue };
            if let Ok(Found::Taken(token)) = disk.read_all(file).map(|bytes| ticket::read(&bytes, 0)) {
                owners.push(token);
            }
            disk.close(file);
        }
    }
    owners
}

/// Writes back what no operation makes durable, as the operating system does after a while.
fn write_back(disk: &mut Disk<'_>) {
    let paths = paths();
    // If a file is missing, there is nothing to write back.
    for path in [paths.watermark, paths.telemetry] {
        if let Ok(file) = disk.open(&path, Open::Write) {
            let _ = disk.sync(file);
            disk.close(file);
        }
    }
    for path in [&paths.temporaries, &paths.locks, &paths.states, &paths.root] {
        let _ = disk.sync_dir(path);
    }
}

/// The state last found or acknowledged, and the states that an interrupted operation may have led to.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Expected<F> {
    sure: F,
    perhaps: Vec<F>,
}

impl<F: Clone + PartialEq + Debug> Expected<F> {
    /// Checks that `found` is an expected state; from now on it is the certain one.
    fn found(&mut self, found: &F) -> Result<(), String> {
        if *found != self.sure && !self.perhaps.contains(found) {
            return Err(format!("there was {:?}, or perhaps {:?}", self.sure, self.perhaps));
        }
        *self = Expected { sure: found.clone(), perhaps: Vec::new() };
        Ok(())
    }
}
