//! A lock whose holder may die at any point: taking it, holding it, releasing it or taking it over.

use super::{paths, run, start, write_back};
use crate::lock::{self, Held, Limits, Locker, sweep};
use component::shared::Process;
use contract::file_protocol::Event;
use contract::{Disk, FileProtocol};

/// One lock, used by one process after another.
#[derive(Clone, Copy, Debug, Default)]
pub struct LockFiles;

/// An operation on the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op {
    /// Takes the lock, unless the process holds it already.
    Acquire,
    /// Releases the lock, if the process holds it.
    Release,
}

/// A process with a ticket, which may hold the lock.
#[derive(Clone, Debug)]
pub struct Running {
    process: Process,
    locker: Locker,
    held: Option<Held>,
}

/// Files left after the next process has taken the lock, released it and swept. Its own ticket does not count.
pub type Found = Vec<String>;

fn acquire(process: &mut Process, locker: &Locker, disk: &mut Disk<'_>) -> Result<Held, String> {
    run(process, disk, |turn| lock::acquire(turn, locker, "lock"))
}

impl FileProtocol for LockFiles {
    type Op = Op;
    type Ack = bool;
    type State = Running;
    type Found = Found;
    type Model = ();

    tells_boots_apart!();
    about!("workspace-lock", "a lock of the workspace: acquire, release, takeover from a dead holder, sweep");

    fn operations(&self, _: usize) -> Vec<Op> {
        vec![Op::Acquire, Op::Release]
    }

    fn restart(&self, boot: u64, disk: &mut Disk<'_>) -> Result<(Running, Found), String> {
        let mut process = start(boot, disk)?;
        let locker = run(&mut process, disk, |turn| lock::locker(turn, &paths(), Limits::default()))?;
        write_back(disk);
        let taken = acquire(&mut process, &locker, disk)?;
        write_back(disk);
        let inode = disk.stat(&taken.path).map_err(|error| error.to_string())?.inode;
        if inode != locker.ticket.inode {
            return Err("L1: the lock that was taken is somebody else's".to_owned());
        }
        run(&mut process, disk, |turn| lock::release(turn, &locker, &taken))?;
        write_back(disk);
        run(&mut process, disk, |turn| sweep::sweep(turn, &locker))?;
        let mut found = Vec::new();
        for folder in [paths().temporaries, paths().locks] {
            let names = disk.list(&folder).map_err(|error| error.to_string())?;
            found.extend(names.iter().map(|name| format!("{folder}/{name}")));
        }
        found.retain(|path| *path != locker.ticket.path);
        Ok((Running { process, locker, held: None }, found))
    }

    /// Returns whether the process now holds the lock.
    fn apply(&self, running: &mut Running, op: &Op, disk: &mut Disk<'_>) -> Result<bool, String> {
        write_back(disk);
        let Running { process, locker, held: mine } = running;
        match (op, mine.take()) {
            (Op::Acquire, None) => *mine = acquire(process, locker, disk).ok(),
            (Op::Acquire, taken) => *mine = taken,
            (Op::Release, Some(taken)) => run(process, disk, |turn| lock::release(turn, locker, &taken))?,
            (Op::Release, None) => {}
        }
        Ok(mine.is_some())
    }

    fn judge(&self, _: &mut (), event: Event<'_, Self>) -> Result<(), String> {
        match event {
            Event::Found(found) if !found.is_empty() => Err(format!("A4: {found:?} belong to nobody")),
            _ => Ok(()),
        }
    }
}
