//! The file protocol of this crate for `stormproof crash-points`: the real append process on a disk of its own.
//!
//! Saved writes must survive, plus at most the interrupted one, and a crash must not look like corruption.

use crate::raft::{Configuration, Entry, Hard, Payload, Position, SnapshotMeta};
use crate::wal::message::{Answer, Ask, Held, Request, Task, Write};
use crate::wal::{Config, Log};
use component::alone::Alone;
use contract::file_protocol::Event;
use contract::{Blob, Disk, FileProtocol};

/// The file protocol of a node's append process.
#[derive(Clone, Copy, Debug, Default)]
pub struct WalFiles;

/// A member's write, each in a term of its own.
#[derive(Clone, Debug)]
pub struct Op {
    term: u64,
    kind: Kind,
}

#[derive(Clone, Copy, Debug)]
enum Kind {
    /// Appends an entry of this many bytes; the larger size crosses a sector boundary.
    Append(usize),
    /// Replaces the last entry and appends one more.
    Overwrite,
    /// Only a new term, no entries.
    Vote,
    /// A snapshot of the whole log; only the last entry is kept.
    Snapshot,
    /// Writes nothing for a while.
    Wait,
}

/// The part of the disk's contents that operations change.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct State {
    term: u64,
    snapshot: Option<Position>,
    /// The positions of the entries, which determine their contents.
    log: Vec<Position>,
}

/// The state that must be found, and one that may be.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Model {
    saved: State,
    /// The state if the interrupted operation took effect.
    cut: Option<State>,
}

/// The running process, and its member's state.
#[derive(Clone)]
pub struct Running {
    log: Alone<Log>,
    seq: u64,
    session: u64,
    state: State,
}

impl Op {
    /// The state after this operation.
    fn after(&self, before: &State) -> State {
        let mut after = before.clone();
        let last = before.last();
        let new = |index| Position { term: self.term, index };
        match self.kind {
            Kind::Wait => return after,
            Kind::Append(_) => after.log.push(new(last.index + 1)),
            Kind::Overwrite => {
                let covered = before.snapshot.map_or(0, |at| at.index);
                after.log.retain(|at| at.index <= covered || at.index < last.index);
                let first = last.index.max(covered + 1);
                after.log.extend([new(first), new(first + 1)]);
            }
            Kind::Snapshot if last.index > 0 => {
                after.snapshot = Some(last);
                after.log.retain(|at| *at == last);
            }
            Kind::Vote | Kind::Snapshot => {}
        }
        after.term = self.term;
        after
    }

    /// The write that turns `before` into `after`.
    fn write(&self, before: &State, after: &State) -> Write {
        let bytes = if let Kind::Append(bytes) = self.kind { bytes } else { 8 };
        let new = after.log.iter().filter(|at| !before.log.contains(at));
        let snapshot = after.snapshot.filter(|_| after.snapshot != before.snapshot);
        Write {
            hard: Hard { term: after.term, ..Hard::default() },
            entries: new.map(|at| entry(*at, bytes)).collect(),
            snapshot: snapshot.map(|at| (SnapshotMeta { at, configuration: Configuration::default() }, 1)),
            keep_from: after.snapshot.map_or(0, |at| at.index),
        }
    }
}

impl State {
    fn last(&self) -> Position {
        self.log.last().copied().or(self.snapshot).unwrap_or_default()
    }
}

fn entry(at: Position, bytes: usize) -> Entry {
    let mut command = vec![at.term as u8; bytes];
    command[0] = at.index as u8;
    Entry { at, payload: Payload::Command(command.into()) }
}

fn page(at: Position) -> Blob {
    command(&entry(at, 16))
}

fn command(entry: &Entry) -> Blob {
    match &entry.payload {
        Payload::Command(command) => command.clone(),
        Payload::Noop | Payload::Configure(_) => Blob::from(Vec::new()),
    }
}

impl Running {
    fn ask(&mut self, ask: Ask, disk: &mut Disk<'_>) -> Result<Answer, String> {
        let answer = self.log.ask(Request { session: self.session, ask }, disk)?;
        answer.ok_or_else(|| "a member was not answered, and nothing will be tried again".to_owned())
    }

    fn write(&mut self, write: Write, disk: &mut Disk<'_>) -> Result<(), String> {
        self.seq += 1;
        let seq = self.seq;
        if let Some((meta, _)) = &write.snapshot {
            self.ask(Ask::Stage { seq, page: 0, data: page(meta.at) }, disk)?;
        }
        match self.ask(Ask::Save { seq, task: Task::Write(write) }, disk)? {
            Answer::Saved => Ok(()),
            other => Err(format!("a write was answered {other:?}")),
        }
    }

    /// Reads everything back and checks it.
    fn read(&mut self, held: &Held, disk: &mut Disk<'_>) -> Result<State, String> {
        if held.hard.claim.is_some() || held.disk != 1 {
            return Err("Q1: a crash was taken for rot".to_owned());
        }
        let mut log = Vec::new();
        while held.first + log.len() as u64 <= held.last {
            let from = held.first + log.len() as u64;
            let Answer::Entries(entries) = self.ask(Ask::Entries { from }, disk)? else {
                return Err(format!("a member that asks for entries from {from} on is answered something else"));
            };
            if entries.iter().any(|found| *found != entry(found.at, command(found).len())) {
                return Err("Q1: an entry is not what was written".to_owned());
            }
            log.extend(entries.iter().map(|entry| entry.at));
        }
        let snapshot = held.snapshot.as_ref().map(|(meta, _)| meta.at);
        if let Some(at) = snapshot
            && self.ask(Ask::Page { page: 0 }, disk)? != Answer::Page(page(at))
        {
            return Err("Q1: a snapshot is not what was written".to_owned());
        }
        Ok(State { term: held.hard.term, snapshot, log })
    }
}

impl FileProtocol for WalFiles {
    type Op = Op;
    type Ack = ();
    type State = Running;
    type Found = State;
    type Model = Model;

    fn name(&self) -> &'static str {
        "consensus-wal"
    }

    fn about(&self) -> &'static str {
        "the append process: entries, votes, snapshots, seals, repair at boot"
    }

    fn operations(&self, step: usize) -> Vec<Op> {
        let kinds = [Kind::Append(8), Kind::Append(300), Kind::Overwrite, Kind::Vote, Kind::Snapshot, Kind::Wait];
        kinds.map(|kind| Op { term: step as u64 + 1, kind }).into()
    }

    fn recover(&self, disk: &mut Disk<'_>) -> Result<(Running, State), String> {
        // Corruption is not tested here. A seal right after the last write leaves fewer states to explore.
        let log = Alone::boot(Config { sector_bytes: 0, ..Config::default() }, disk)?;
        let mut running = Running { log, seq: 0, session: 0, state: State::default() };
        let Answer::Opened { session, held } = running.ask(Ask::Open, disk)? else {
            return Err("a member that opens a session is answered something else".to_owned());
        };
        running.session = session;
        running.state = running.read(&held, disk)?;
        let found = running.state.clone();
        Ok((running, found))
    }

    fn apply(&self, running: &mut Running, op: &Op, disk: &mut Disk<'_>) -> Result<(), String> {
        let after = op.after(&running.state);
        if let Kind::Wait = op.kind {
            running.log.wait(disk)?;
        } else {
            running.write(op.write(&running.state, &after), disk)?;
        }
        running.state = after;
        Ok(())
    }

    fn judge(&self, model: &mut Model, event: Event<'_, Self>) -> Result<(), String> {
        match event {
            Event::Acknowledged(op, ()) => *model = Model { saved: op.after(&model.saved), cut: None },
            Event::Cut(op) => model.cut = Some(op.after(&model.saved)),
            Event::Found(found) => {
                if *found != model.saved && Some(found) != model.cut.as_ref() {
                    return Err(format!("Q1: {:?} was saved, with {:?} under way", model.saved, model.cut));
                }
                *model = Model { saved: found.clone(), cut: None };
            }
        }
        Ok(())
    }
}
