//! A migration: after any crash every event is still there, and a finished migration stays finished.

use super::ledger::alone;
use super::{Expected, paths, run, start, write_back};
use crate::Error;
use crate::format::{self, Status, migrate::migrate};
use crate::ledger::{self, Cursor, NewEvent, Wanted};
use component::shared::Process;
use contract::file_protocol::Event;
use contract::{Disk, FileProtocol};

/// A workspace of format 1 with two events and a torn third one, which was never acknowledged.
#[derive(Clone, Copy, Debug, Default)]
pub struct MigrateFiles;

/// Operations on the workspace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op {
    /// Migrates it.
    Migrate,
    /// Appends an event with that key, if the workspace is migrated.
    Append(u64),
}

/// The keys of the events, in order, and whether the workspace is migrated.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Found {
    keys: Vec<String>,
    ready: bool,
}

impl Default for Found {
    fn default() -> Self {
        Found { keys: ["old-1", "old-2"].map(str::to_owned).to_vec(), ready: false }
    }
}

const OLD: &str = "{\"eventId\":1,\"domain\":\"tx\",\"key\":\"old-1\",\"payload\":{\"sum\":3}}\n\
                   {\"eventId\":2,\"domain\":\"tx\",\"key\":\"old-2\"}\n{\"eventId\":3,\"dom";

fn old_keys(process: &mut Process, disk: &mut Disk<'_>) -> Result<Vec<String>, String> {
    let bytes = run(process, disk, |turn| Ok(turn.load(&paths().ledger, 4_096)?))?.unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let lines = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
    let key = |line: &str| Some(serde_json::from_str::<serde_json::Value>(line).ok()?["key"].as_str()?.to_owned());
    lines.map(|line| key(line).ok_or(format!("G1: {line:?} is no event"))).collect()
}

fn new_keys(process: &mut Process, disk: &mut Disk<'_>) -> Result<Vec<String>, String> {
    let tail = run(process, disk, |turn| ledger::catch_up(turn, &paths(), None))?;
    run(process, disk, |turn| Ok(ledger::forget(turn, &tail)?))?;
    let all = Wanted { cursor: Cursor::START, bytes: 1 << 16, known: None };
    let page = run(process, disk, |turn| ledger::read(turn, &paths(), all))?;
    Ok(page.events.iter().map(|event| event.key.clone()).collect())
}

impl FileProtocol for MigrateFiles {
    type Op = Op;
    type Ack = bool;
    type State = Process;
    type Found = Found;
    type Model = Expected<Found>;

    tells_boots_apart!();
    about!("workspace-migrate", "the workspace's migration from format 1 to 2, and appends after it");

    fn operations(&self, step: usize) -> Vec<Op> {
        vec![Op::Migrate, Op::Append(step as u64)]
    }

    fn restart(&self, boot: u64, disk: &mut Disk<'_>) -> Result<(Process, Found), String> {
        let mut process = start(boot, disk)?;
        let paths = paths();
        let mut status = run(&mut process, disk, |turn| format::status(turn, &paths))?;
        if status == Status::Missing {
            let old = OLD.as_bytes();
            run(&mut process, disk, |turn| Ok(turn.replace(&paths.root, &paths.ledger, &paths.draft, old)?))?;
            status = Status::NeedsMigration { from: 1 };
        }
        let keys = match status {
            Status::Ready => new_keys(&mut process, disk)?,
            Status::NeedsMigration { from: 1 } => old_keys(&mut process, disk)?,
            other => return Err(format!("nobody wrote a format that is {other:?}")),
        };
        Ok((process, Found { keys, ready: status == Status::Ready }))
    }

    /// Whether the operation was done; `false` if there was nothing to do, or it was not possible.
    fn apply(&self, process: &mut Process, op: &Op, disk: &mut Disk<'_>) -> Result<bool, String> {
        write_back(disk);
        match op {
            Op::Migrate => match process.run(disk, |turn| migrate(turn, &paths(), "test")) {
                Ok(_) => Ok(true),
                Err(Error::Format(Status::Ready)) => Ok(false),
                Err(error) => Err(error.to_string()),
            },
            Op::Append(key) => {
                if run(process, disk, |turn| format::status(turn, &paths()))? != Status::Ready {
                    return Ok(false);
                }
                let event = NewEvent { domain: "tx".to_owned(), key: key.to_string(), payload: "1".to_owned() };
                run(process, disk, |turn| {
                    let appended = ledger::append(turn, &paths(), &alone(), None, &[event])?;
                    Ok(ledger::forget(turn, &appended.tail)?)
                })?;
                Ok(true)
            }
        }
    }

    fn judge(&self, model: &mut Expected<Found>, event: Event<'_, Self>) -> Result<(), String> {
        match event {
            Event::Acknowledged(op, true) => model.sure = model.sure.after(*op),
            Event::Acknowledged(op, false) if (*op == Op::Migrate) == model.sure.ready => {}
            Event::Acknowledged(op, false) => return Err(format!("{op:?} was refused where it can be done")),
            Event::Cut(op) => model.perhaps = vec![model.sure.after(*op)],
            Event::Found(found) => model.found(found).map_err(|why| format!("G1: {why}"))?,
        }
        Ok(())
    }
}

impl Found {
    /// The state after an operation.
    fn after(&self, op: Op) -> Found {
        let mut next = self.clone();
        match op {
            Op::Migrate => next.ready = true,
            Op::Append(key) if self.ready => next.keys.push(key.to_string()),
            Op::Append(_) => {}
        }
        next
    }
}
