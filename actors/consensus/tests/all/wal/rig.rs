//! One append process on one disk, and the member that talks to it.

use component::{ReplyMessage, RequestMessage, Serving};
use consensus::raft::{Configuration, Entry, Hard, MemberId, Payload as Says, Position, SnapshotMeta};
use consensus::wal::message::{Answer, Ask, Held, Request, Task, Write};
use consensus::wal::{Config, Log};
use contract::cell::{Cell, Stop, blueprint};
use contract::plan::Directory;
use contract::{Blob, Duration, Halt, ProcessId};
use kit::FakeHost;
use std::sync::Arc;

/// An append process and a member.
pub struct Rig {
    pub world: FakeHost,
    pub config: Config,
    pub session: u64,
    opened: u64,
    cell: Option<Box<dyn Cell>>,
}

/// The entry at that index, of that term.
pub fn entry(term: u64, index: u64) -> Entry {
    let command = format!("command {index} of term {term}").into_bytes();
    Entry { at: Position { term, index }, payload: Says::Command(command.into()) }
}

/// Entries of one term.
pub fn entries(term: u64, indexes: std::ops::RangeInclusive<u64>) -> Vec<Entry> {
    indexes.map(|index| entry(term, index)).collect()
}

/// A write of entries of one term.
pub fn append(term: u64, indexes: std::ops::RangeInclusive<u64>) -> Write {
    Write { hard: hard(term), entries: entries(term, indexes), ..Write::default() }
}

/// The durable state of a member that has voted in this term.
pub fn hard(term: u64) -> Hard {
    Hard { term, vote: Some(MemberId { slot: 0, disk: 7 }), claim: None }
}

/// The metadata of a snapshot up to this position.
pub fn meta(term: u64, index: u64) -> SnapshotMeta {
    let voters = [MemberId { slot: 0, disk: 7 }].into();
    SnapshotMeta { at: Position { term, index }, configuration: Configuration { voters, ..Configuration::default() } }
}

/// The pages of a snapshot up to `index`.
pub fn pages(index: u64) -> Vec<Blob> {
    vec![vec![index as u8; 600].into(), vec![0xff; 3].into()]
}

impl Rig {
    /// A booted process on an empty disk, with a session.
    pub fn new() -> Rig {
        Rig::with(Config::default())
    }

    /// Like [`Rig::new`], with this configuration.
    pub fn with(config: Config) -> Rig {
        let mut rig = Rig { world: FakeHost::default(), config, session: 0, opened: 0, cell: None };
        rig.start().unwrap();
        rig.open();
        rig
    }

    /// Restarts the process.
    pub fn start(&mut self) -> Result<(), Halt> {
        self.cell = None;
        self.world.alarms.clear();
        let cell = blueprint::<Serving<Log>>(Arc::new(self.config)).boot(&mut self.world)?;
        self.cell = Some(cell);
        Ok(())
    }

    /// Restarts the process and opens a session.
    pub fn restart(&mut self) -> Held {
        self.start().unwrap();
        self.open()
    }

    /// Loses what is not durable, restarts the process and opens a session.
    pub fn power_loss(&mut self) -> Held {
        self.world.disk.power_loss();
        self.restart()
    }

    /// Opens a session; returns what the disk holds.
    pub fn open(&mut self) -> Held {
        self.opened += 1;
        let mut answers = self.ask_as(self.opened, Ask::Open).unwrap();
        let Some((_, Answer::Opened { session, held })) = answers.pop() else { panic!("a session opens") };
        self.session = session;
        *held
    }

    /// Sends a request in the session, a task under its own number. Returns the replies with their requests' numbers.
    pub fn ask(&mut self, ask: Ask) -> Result<Vec<(u64, Answer)>, Halt> {
        self.ask_as(if let Ask::Save { seq, .. } = ask { seq } else { 0 }, ask)
    }

    /// Sends a request under that number.
    pub fn ask_as(&mut self, id: u64, ask: Ask) -> Result<Vec<(u64, Answer)>, Halt> {
        let question = Request { session: self.session, ask };
        let request = RequestMessage { id, reply_to: Directory::known(ProcessId(1)), question };
        let cell = self.cell.as_mut().expect("the process runs");
        match cell.deliver(ProcessId(1), Box::new(request), &mut self.world) {
            Ok(()) => Ok(self.answers()),
            Err(Stop::Halt(halt)) => {
                self.cell = None;
                Err(halt)
            }
            Err(Stop::Refused(why)) => panic!("refused: {why:?}"),
        }
    }

    /// Sends a write; returns the numbers of the writes that are confirmed.
    pub fn write(&mut self, seq: u64, write: Write) -> Vec<u64> {
        saved(self.ask(Ask::Save { seq, task: Task::Write(write) }).unwrap())
    }

    /// Writes a snapshot with its pages.
    pub fn snapshot(&mut self, seq: u64, write: Write) -> Vec<u64> {
        let (at, _) = write.snapshot.clone().expect("it has a snapshot");
        for (page, data) in (0..).zip(pages(at.at.index)) {
            assert_eq!(self.ask(Ask::Stage { seq, page, data }).unwrap(), [(0, Answer::Staged)]);
        }
        self.write(seq, write)
    }

    /// Lets time pass; returns the replies sent meanwhile.
    pub fn wait(&mut self, span: Duration) -> Vec<(u64, Answer)> {
        let end = self.world.now + span;
        while let Some(alarm) = self.world.next_alarm(end) {
            self.cell.as_mut().expect("the process runs").fire(alarm, &mut self.world).unwrap();
        }
        self.answers()
    }

    /// Every kept entry, loaded page by page.
    pub fn log(&mut self) -> Vec<Entry> {
        let mut log = Vec::new();
        let mut from = self.open().first;
        loop {
            let answer = self.ask(Ask::Entries { from }).unwrap().pop();
            let Some((_, Answer::Entries(entries))) = answer else { panic!("entries are given") };
            let Some(last) = entries.last() else { return log };
            from = last.at.index + 1;
            log.extend(entries);
        }
    }

    /// The name of the log file.
    pub fn file(&self) -> String {
        self.world.disk.file("wal")
    }

    /// How often a fact of that kind was seen.
    pub fn count(&self, kind: &str) -> usize {
        self.world.count(kind)
    }

    fn answers(&mut self) -> Vec<(u64, Answer)> {
        self.world.take::<ReplyMessage<Request>>().into_iter().map(|(_, it)| (it.id, it.answer)).collect()
    }
}

/// The numbers of the writes that are confirmed.
pub fn saved(answers: Vec<(u64, Answer)>) -> Vec<u64> {
    let seqs = answers.into_iter().filter_map(|(seq, answer)| match answer {
        Answer::Saved => Some(seq),
        Answer::Staged => None,
        other => panic!("not about a write: {other:?}"),
    });
    seqs.collect()
}
