//! The log as a file protocol for `stormproof exhaust`, which tries every crash of every short sequence of operations.

use crate::{Failure, Log};
use contract::file_protocol::Event;
use contract::{Disk, FileProtocol};

/// A log with files so short that it often starts a new one.
#[derive(Clone, Copy, Debug)]
pub enum LogFiles {
    /// All operations.
    Log,
    /// Only appends, each followed by a [`Log::guard`], after which a power loss leaves many more states.
    Guarded,
}

/// An operation on the log. Its number fills the entries that it writes.
#[derive(Clone, Copy, Debug)]
pub enum Op {
    /// Append an entry of this many bytes.
    Append(u8, usize),
    /// Replace the last entry.
    Replace(u8),
    /// Discard all entries but the last.
    Cut,
}

/// The number of the first entry, and the first byte of each entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Found {
    start: u64,
    entries: Vec<u8>,
}

/// The state that recovery must find, and the one it may find instead.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Model {
    known: Found,
    perhaps: Option<Found>,
}

impl Default for Found {
    fn default() -> Self {
        Found { start: 1, entries: Vec::new() }
    }
}

impl Found {
    fn last(&self) -> u64 {
        (self.start + self.entries.len() as u64).saturating_sub(1).max(self.start)
    }

    fn after(&self, op: Op) -> Found {
        let mut after = self.clone();
        match op {
            Op::Append(id, _) => after.entries.push(id),
            Op::Replace(id) => {
                after.entries.pop();
                after.entries.push(id);
            }
            Op::Cut => {
                after.start = self.last();
                after.entries.drain(..self.entries.len().saturating_sub(1));
            }
        }
        after
    }
}

impl FileProtocol for LogFiles {
    type Op = Op;
    type Ack = Result<(), Failure>;
    type State = Log<Vec<u8>>;
    type Found = Found;
    type Model = Model;

    fn name(&self) -> &'static str {
        match self {
            LogFiles::Log => "log",
            LogFiles::Guarded => "log-guarded",
        }
    }

    fn about(&self) -> &'static str {
        match self {
            LogFiles::Log => "the log that stores are built on: append, new files, cuts at both ends, repair at boot",
            LogFiles::Guarded => "the same log, which protects its last entry after each append",
        }
    }

    fn operations(&self, step: usize) -> Vec<Op> {
        let id = step as u8 + 1;
        // The longer entry fills a file.
        let all = [Op::Append(id, 8), Op::Append(id, 300), Op::Replace(id), Op::Cut];
        match self {
            LogFiles::Log => all.to_vec(),
            LogFiles::Guarded => all[..1].to_vec(),
        }
    }

    fn recover(&self, disk: &mut Disk<'_>) -> Result<(Log<Vec<u8>>, Found), String> {
        let mut entries = Vec::new();
        let log = Log::recover(("log", 300), 0, disk, |_, entry: Vec<u8>| entries.push(entry));
        let log = log.map_err(|failure| failure.to_string())?;
        let mut read = Vec::new();
        while log.start() + (read.len() as u64) < log.next() {
            let more = log.read(log.start() + read.len() as u64, disk).map_err(|failure| failure.to_string())?;
            read.extend(more.into_iter().map(|(_, entry)| entry));
        }
        if read != entries {
            return Err(format!("the start handed over {entries:?}, and the log reads {read:?}"));
        }
        let found = Found { start: log.start(), entries: entries.iter().map(|entry| entry[0]).collect() };
        Ok((log, found))
    }

    fn apply(&self, log: &mut Log<Vec<u8>>, op: &Op, disk: &mut Disk<'_>) -> Result<Self::Ack, String> {
        let last = log.next().saturating_sub(1).max(log.start());
        Ok(match *op {
            Op::Append(id, len) => {
                let appended = log.append_all(&[vec![id; len]], disk);
                if matches!(self, LogFiles::Guarded) {
                    log.guard(disk);
                }
                appended.map(drop)
            }
            Op::Replace(id) => log.replace_from(last, &[vec![id; 8]], disk),
            Op::Cut => log.cut_before(last, disk),
        })
    }

    fn judge(&self, model: &mut Model, event: Event<'_, Self>) -> Result<(), String> {
        match event {
            Event::Acknowledged(op, Ok(())) => *model = Model { known: model.known.after(*op), perhaps: None },
            Event::Acknowledged(_, Err(Failure::Refused(_))) => {}
            Event::Acknowledged(op, Err(Failure::Unknown(_))) | Event::Cut(op) => {
                model.perhaps = Some(model.known.after(*op));
            }
            Event::Acknowledged(op, Err(failure)) => return Err(format!("{op:?} was answered {failure:?}")),
            Event::Found(found) => {
                if *found != model.known && Some(found) != model.perhaps.as_ref() {
                    return Err(format!("the log held {:?}, or {:?}", model.known, model.perhaps));
                }
                *model = Model { known: found.clone(), perhaps: None };
            }
        }
        Ok(())
    }
}
