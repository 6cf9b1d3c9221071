//! What can happen to a process, and the host that it sees meanwhile.

use crate::FakeDisk;
use crate::process_table::ProcessTable;
use contract::cell::{Cell, Stop};
use contract::disk::Storage;
use contract::host::{Host, Identity, Liveness};
use contract::plan::Plan;
use contract::timer::Alarm;
use contract::{Duration, Fact, Payload, Pid, ProcessId, Time, Wall};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;

/// What can happen to a process.
#[derive(Clone)]
pub enum Event {
    /// It starts.
    Boot(ProcessId),
    /// Its timer fires.
    Timer(Timer),
    /// It gets a message.
    Message {
        /// The sender.
        from: ProcessId,
        /// The process.
        to: ProcessId,
        /// The message.
        payload: Rc<dyn Payload>,
        /// Identifies all of this.
        key: u64,
    },
}

/// A timer that is set.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Timer {
    /// When it fires.
    pub due: Time,
    /// Whose it is.
    pub process: ProcessId,
    /// How that process knows it.
    pub alarm: Alarm,
}

impl Timer {
    /// Identifies it, however often it was set before.
    pub fn key(&self) -> u64 {
        hash(&(self.due, self.process, self.alarm.slot))
    }
}

impl Event {
    /// The process.
    pub fn process(&self) -> ProcessId {
        match self {
            Event::Boot(process) | Event::Message { to: process, .. } => *process,
            Event::Timer(timer) => timer.process,
        }
    }

    /// Identifies the event.
    pub fn key(&self) -> u64 {
        match self {
            Event::Boot(process) => hash(process),
            Event::Timer(timer) => timer.key(),
            Event::Message { key, .. } => *key,
        }
    }

    /// Runs the handler. Returns the process, or `None` if it has halted.
    pub(crate) fn happen(&self, plan: &Plan, cell: Option<Rc<dyn Cell>>, desk: &mut Desk<'_>) -> Option<Box<dyn Cell>> {
        let blueprint = |process: ProcessId| &plan.processes[process.0 as usize].blueprint;
        let mut cell = match (self, cell) {
            (Event::Boot(_), _) | (_, None) => return blueprint(self.process()).boot(desk).ok(),
            (_, Some(cell)) => cell.clone_cell(),
        };
        let done = match self {
            Event::Message { from, payload, .. } => cell.deliver(*from, payload.clone_box(), desk),
            Event::Timer(timer) => cell.fire(timer.alarm, desk).map(drop),
            Event::Boot(_) => Ok(()),
        };
        // A test's processes understand each other.
        assert!(!matches!(done, Err(Stop::Refused(_))), "{done:?}");
        done.is_ok().then_some(cell)
    }
}

/// The host of a process for one event.
pub(crate) struct Desk<'d> {
    /// The process.
    pub me: ProcessId,
    /// The time.
    pub now: Time,
    /// Random numbers that the process has drawn.
    pub draws: &'d mut u64,
    /// The processes of its node.
    pub table: &'d ProcessTable,
    /// The disk of its node.
    pub disk: &'d mut FakeDisk,
    /// Messages that it sent, each with the number of disk calls before it.
    pub sent: Vec<(usize, Event)>,
    /// Timers that it set.
    pub set: Vec<Timer>,
    /// What it reported.
    pub facts: Vec<Fact>,
}

impl Host for Desk<'_> {
    fn me(&self) -> ProcessId {
        self.me
    }
    fn identity(&self) -> Identity {
        self.table.identity()
    }
    fn liveness(&self, pid: Pid) -> Liveness {
        self.table.liveness(pid)
    }
    fn now(&self) -> Time {
        self.now
    }
    fn wall(&self) -> Wall {
        Wall::default()
    }
    fn random(&mut self) -> u64 {
        *self.draws += 1;
        hash(&(self.me, *self.draws))
    }
    fn send(&mut self, to: ProcessId, payload: Box<dyn Payload>) {
        let mut bytes = Vec::new();
        // A test's messages are short.
        payload.encode(&mut bytes).unwrap();
        let key = hash(&(self.me, to, payload.protocol().0, bytes));
        let message = Event::Message { from: self.me, to, payload: payload.into(), key };
        self.sent.push((self.disk.calls.len(), message));
    }
    fn arm(&mut self, alarm: Alarm, after: Duration) {
        self.set.push(Timer { due: self.now + after, process: self.me, alarm });
    }
    fn storage(&mut self) -> &mut dyn Storage {
        self.disk
    }
    fn mark(&mut self, fact: Fact) {
        self.facts.push(fact);
    }
    fn choose(&mut self, _: &'static str) -> bool {
        false
    }
}

/// A hash that is the same in every run.
pub fn hash(of: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    of.hash(&mut hasher);
    hasher.finish()
}
