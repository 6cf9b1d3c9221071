//! Taking and restoring snapshots: after any crash the workspace is either as it was or as in the
//! snapshot, and never anything in between.

use super::{Expected, paths, run, start, write_back};
use crate::snapshot::{self, restore};
use crate::{atomic, sealed};
use component::shared::Process;
use contract::file_protocol::Event;
use contract::{Disk, FileProtocol};
use std::collections::BTreeMap;

/// A workspace whose ledger and only saved file are always written together.
#[derive(Clone, Copy, Debug, Default)]
pub struct RestoreFiles;

/// Operations on the workspace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op {
    /// Writes the number to both files, one after the other.
    Write(u8),
    /// Takes a snapshot with the number as its name.
    Take(u8),
    /// Restores the newest snapshot, if there is one.
    Restore,
}

/// The numbers in the two files; 0 if a file is missing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Content {
    ledger: u8,
    saved: u8,
}

/// The state that a recovery reads back.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Found {
    now: Content,
    snapshots: BTreeMap<u8, Content>,
}

const BYTES_MAX: u64 = 64;

/// Reads the two files of the workspace or of a snapshot.
fn content(process: &mut Process, disk: &mut Disk<'_>, root: &str) -> Result<Content, String> {
    let mut read = |name: &str| {
        let bytes = run(process, disk, |turn| Ok(turn.load(&format!("{root}/{name}"), BYTES_MAX)?))?;
        let number = bytes.map_or(Some(0), |bytes| atomic::parse(&bytes)?.version.try_into().ok());
        number.ok_or(format!("A1: {root}/{name} is not what anybody wrote"))
    };
    Ok(Content { ledger: read("events.jsonl")?, saved: read("state/a.json")? })
}

impl FileProtocol for RestoreFiles {
    type Op = Op;
    type Ack = ();
    type State = Process;
    type Found = Found;
    type Model = Expected<Found>;

    about!("workspace-restore", "the workspace's snapshots: taken, verified, restored, swept");

    fn operations(&self, step: usize) -> Vec<Op> {
        let number = step as u8 + 1;
        vec![Op::Write(number), Op::Take(number), Op::Restore]
    }

    fn recover(&self, disk: &mut Disk<'_>) -> Result<(Process, Found), String> {
        let mut process = start(0, disk)?;
        // It does not matter which unfinished files a power loss would bring back, but they would multiply the states.
        disk.sync_dir(&paths().temporaries).map_err(|error| error.to_string())?;
        let ids = run(&mut process, disk, |turn| {
            restore::finish(turn, &paths())?;
            // What is reported as found must be durable first.
            turn.sync_names(&paths().states)?;
            snapshot::sweep(turn, &paths())?;
            snapshot::list(turn, &paths())
        })?;
        let mut found = Found { now: content(&mut process, disk, &paths().root)?, snapshots: BTreeMap::new() };
        for id in disk.list(&paths().snapshots).unwrap_or_default().iter().filter(|id| !ids.contains(id)) {
            if content(&mut process, disk, &paths().snapshot(id))? != Content::default() {
                return Err(format!("A4: the sweep left files of the unfinished snapshot {id}"));
            }
        }
        for id in ids {
            // No crash may damage a complete snapshot.
            let files = run(&mut process, disk, |turn| snapshot::verify(turn, &paths(), &id))?.files;
            let copied = content(&mut process, disk, &paths().snapshot(&id))?;
            if files.len() > 2 {
                return Err(format!("snapshot {id} names files that nobody wrote: {files:?}"));
            }
            found.snapshots.insert(id.parse().map_err(|_| format!("nobody took a snapshot {id}"))?, copied);
        }
        Ok((process, found))
    }

    fn apply(&self, process: &mut Process, op: &Op, disk: &mut Disk<'_>) -> Result<(), String> {
        write_back(disk);
        let paths = paths();
        run(process, disk, |turn| {
            match op {
                Op::Write(number) => {
                    let bytes = sealed::seal(&format!("{{\"version\":{number},\"data\":0"));
                    turn.replace(&paths.root, &paths.ledger, &paths.draft, &bytes)?;
                    turn.replace(&paths.states, &paths.state("a"), &paths.draft, &bytes)?;
                }
                Op::Take(number) => drop(snapshot::take(turn, &paths, &number.to_string(), "test")?),
                Op::Restore => {
                    if let Some(newest) = snapshot::list(turn, &paths)?.pop() {
                        restore::restore(turn, &paths, &newest)?;
                    }
                }
            }
            Ok(())
        })
    }

    fn judge(&self, model: &mut Expected<Found>, event: Event<'_, Self>) -> Result<(), String> {
        match event {
            Event::Acknowledged(op, ()) => model.sure = model.sure.after(*op),
            Event::Cut(op) => {
                model.perhaps = vec![model.sure.after(*op)];
                if let Op::Write(number) = op {
                    let half = Content { ledger: *number, ..model.sure.now };
                    model.perhaps.push(Found { now: half, ..model.sure.clone() });
                }
            }
            Event::Found(found) => model.found(found).map_err(|why| format!("A2: {why}"))?,
        }
        Ok(())
    }
}

impl Found {
    /// The state after an operation.
    fn after(&self, op: Op) -> Found {
        let mut next = self.clone();
        match op {
            Op::Write(number) => next.now = Content { ledger: number, saved: number },
            Op::Take(number) => _ = next.snapshots.insert(number, self.now),
            Op::Restore => next.now = self.snapshots.values().next_back().copied().unwrap_or(self.now),
        }
        next
    }
}
