//! Records all that reaches one process, from its start, and runs it again from that, without network, disk or clock.
//!
//! A recording is [`MAGIC`] and then log records: a label and, for each event, the event, the host's answer to each call, and a
//! fingerprint of all that the actor has done so far. What it read from its disk is among the answers, so no copy of the disk
//! is needed. A recording that cannot be written ends; its process goes on.

mod calls;
mod tape;
#[cfg(test)]
mod tests;

use calls::Taped;
use contract::cell::{Blueprint, Cell, Stop};
use contract::host::Host;
use contract::message::Description;
use contract::timer::Alarm;
use contract::{Halt, Payload, ProcessId, Protocol, Time};
use serde::{Deserialize, Serialize};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use tape::{Reader, Writer};

/// How a recording begins.
pub const MAGIC: &[u8] = b"stormproof inputs 1\n";

/// An input that makes an actor run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Event {
    /// Its start, as this process.
    Boot(ProcessId),
    /// A message from this process.
    Message(ProcessId, Protocol),
    /// An alarm, by slot and generation.
    Timer(u32, u32),
}

/// The same process, which records one start of itself in a new `file` of about `limit` bytes at most. `label` is for whoever
/// has to find the blueprint again.
pub fn recorded(blueprint: Arc<dyn Blueprint>, file: PathBuf, label: String, limit: u64) -> Arc<dyn Blueprint> {
    Arc::new(Recorded { blueprint, file, label, limit })
}

struct Recorded {
    blueprint: Arc<dyn Blueprint>,
    file: PathBuf,
    label: String,
    limit: u64,
}

struct Recording {
    cell: Box<dyn Cell>,
    tape: Writer,
}

/// Runs one event and records it, also if it panics.
fn record<T>(
    tape: &mut Writer,
    event: Event,
    body: &[u8],
    host: &mut dyn Host,
    run: impl FnOnce(&mut dyn Host) -> T,
) -> T {
    if tape.has_ended() {
        return run(host);
    }
    tape.put(&(event, host.now()));
    tape.put_bytes(body);
    let result = catch_unwind(AssertUnwindSafe(|| run(&mut Taped::recording(host, tape))));
    tape.end_event(result.is_err());
    result.unwrap_or_else(|panic| resume_unwind(panic))
}

impl Blueprint for Recorded {
    fn boot(&self, host: &mut dyn Host) -> Result<Box<dyn Cell>, Halt> {
        let mut tape = Writer::create(&self.file, self.limit);
        tape.put(&self.label);
        let cell = record(&mut tape, Event::Boot(host.me()), &[], host, |host| self.blueprint.boot(host))?;
        Ok(Box::new(Recording { cell, tape }))
    }
    fn accepts(&self, protocol: Protocol) -> bool {
        self.blueprint.accepts(protocol)
    }
}

impl Cell for Recording {
    fn deliver(&mut self, from: ProcessId, payload: Box<dyn Payload>, host: &mut dyn Host) -> Result<(), Stop> {
        let mut body = Vec::new();
        if !self.tape.has_ended() {
            payload.encode(&mut body).unwrap_or_else(|error| self.tape.end(&error));
        }
        let event = Event::Message(from, payload.protocol());
        record(&mut self.tape, event, &body, host, |host| self.cell.deliver(from, payload, host))
    }
    fn deliver_bytes(
        &mut self,
        from: ProcessId,
        protocol: Protocol,
        body: &[u8],
        host: &mut dyn Host,
    ) -> Result<(), Stop> {
        let event = Event::Message(from, protocol);
        record(&mut self.tape, event, body, host, |host| self.cell.deliver_bytes(from, protocol, body, host))
    }
    fn describe(&self, child: u64, protocol: Protocol) -> Option<Description> {
        self.cell.describe(child, protocol)
    }
    fn fire(&mut self, alarm: Alarm, host: &mut dyn Host) -> Result<bool, Stop> {
        record(&mut self.tape, Event::Timer(alarm.slot, alarm.generation), &[], host, |host| {
            self.cell.fire(alarm, host)
        })
    }
    fn is_live(&self, alarm: Alarm) -> bool {
        self.cell.is_live(alarm)
    }
    fn clone_cell(&self) -> Box<dyn Cell> {
        self.cell.clone_cell()
    }
    fn inspect(&self) -> String {
        self.cell.inspect()
    }
}

/// Runs a recording again, event by event.
pub struct Replay {
    /// The label that was given to [`recorded`].
    pub label: String,
    tape: Reader,
    me: ProcessId,
    cell: Option<Box<dyn Cell>>,
}

/// One event of a replay.
#[derive(Debug)]
pub struct Step {
    /// The input.
    pub event: Event,
    /// When, by the process's clock.
    pub at: Time,
    /// The actor's effects.
    pub effects: Vec<String>,
    /// Why this is the last step, if that is not just the end of the recording.
    pub end: Option<Ending>,
}

/// Why a replay cannot go on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The actor halted.
    Halted(Halt),
    /// The actor panicked, as in the recording.
    Panicked(String),
    /// The actor's effects differ from the recording.
    Diverged,
}

impl Replay {
    /// Reads a recording. A last event that was cut off by the end of its process is left out.
    ///
    /// # Errors
    /// If it is none, or damaged.
    pub fn of(bytes: Vec<u8>) -> Result<Replay, String> {
        let mut tape = Reader::new(bytes).map_err(|error| error.to_string())?;
        let label =
            tape.take().ok_or("the recording is empty: its process ended before the first event was written")?;
        Ok(Replay { label, tape, me: ProcessId(0), cell: None })
    }

    /// Runs the next event, if there is one. Stop after a step that has an [`Step::end`].
    pub fn step(&mut self, blueprint: &dyn Blueprint) -> Option<Step> {
        let ((event, at), body) = (self.tape.take()?, self.tape.take_bytes()?);
        if let Event::Boot(me) = event {
            self.me = me;
        }
        let mut effects = Vec::new();
        let host = &mut Taped::replaying(self.me, &mut self.tape, &mut effects);
        let result = catch_unwind(AssertUnwindSafe(|| match (event, &mut self.cell) {
            (Event::Message(from, protocol), Some(cell)) => cell.deliver_bytes(from, protocol, &body, host),
            (Event::Timer(slot, generation), Some(cell)) => cell.fire(Alarm { slot, generation }, host).map(drop),
            (_, cell) => blueprint.boot(host).map(|booted| *cell = Some(booted)).map_err(Stop::Halt),
        }));
        let end = match result {
            _ if !self.tape.ends_event(result.is_err()) => Some(Ending::Diverged),
            Err(panic) => Some(Ending::Panicked(crate::process::panic_text(&*panic))),
            Ok(Err(Stop::Halt(_))) if !self.tape.is_used_up() => Some(Ending::Diverged),
            Ok(Err(Stop::Halt(halt))) => Some(Ending::Halted(halt)),
            Ok(_) => None,
        };
        Some(Step { event, at, effects, end })
    }

    /// The fingerprint of all that the actor has done so far.
    pub fn fingerprint(&self) -> u64 {
        self.tape.fingerprint
    }

    /// The actor's state.
    pub fn inspect(&self) -> String {
        self.cell.as_ref().map_or_default(|cell| cell.inspect())
    }
}
