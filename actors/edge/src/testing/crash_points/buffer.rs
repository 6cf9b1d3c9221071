//! The buffer's files: accepted records stay until the primary has them.

use super::{SIZES, record};
use crate::buffer::{Buffer, Config};
use crate::message::{Commit, Drain, Ingest, Ingested, Locate, PassId, Record};
use crate::places::Places;
use crate::planted::Planted;
use component::alone::Alone;
use contract::file_protocol::Event;
use contract::{Disk, Duration, FileProtocol};
use std::collections::BTreeSet;

/// The ingest buffer of one edge node. Its worker acts only through operations.
#[derive(Clone, Copy, Debug, Default)]
pub struct BufferFiles;

/// An ingest buffer whose segment is so small that every record passes through the backlog.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct BacklogFiles;

/// A request of a client or a worker.
#[derive(Clone, Debug)]
pub enum Op {
    /// A client hands a record in.
    Ingest(Record),
    /// A worker opens a pass and reads all of its pages.
    Drain,
    /// The worker commits the pass.
    Commit {
        /// Whether all records of the pass were delivered, or none.
        delivered: bool,
    },
}

/// The running buffer, and the pass that its worker has open.
#[derive(Clone)]
pub struct Running {
    buffer: Alone<Buffer>,
    pass: Option<(PassId, Vec<u64>)>,
}

/// Which records recovery must find, and which ones it may find.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Model {
    /// Accepted and not delivered: the buffer must have these.
    owed: BTreeSet<u64>,
    /// Every record ever handed in: the buffer may hold no others.
    known: BTreeSet<u64>,
    /// The records of the open pass.
    pass: Vec<u64>,
}

pub(crate) fn config() -> Config {
    Config {
        places: Places::of("edge"),
        workers: Vec::new(),
        segment_bytes: 65_536,
        record_bytes_max: 4_096,
        records_max: 64,
        volatile_max: 4,
        batch_records: 1,
        batch_bytes: 1_024,
        gate_timeout: Duration::from_secs(1),
        cordon_for: Duration::from_secs(60),
        planted: Planted::default(),
    }
}

impl Running {
    /// Opens a pass and reads all of its pages; returns the record ids, or none if there is nothing to drain.
    fn drain(&mut self, disk: &mut Disk<'_>) -> Result<Vec<u64>, String> {
        let mut ids = Vec::new();
        let mut question = Drain::Open;
        loop {
            let answer = self.buffer.ask(question, disk)?.ok_or("a worker was not answered")?;
            let Some(page) = answer else { return Ok(Vec::new()) };
            ids.extend(page.records.iter().map(|record| record.id));
            let Some(from) = page.next else {
                self.pass = Some((page.pass, ids.clone()));
                return Ok(ids);
            };
            question = Drain::Turn { pass: page.pass, from };
        }
    }

    fn commit(&mut self, delivered: bool, disk: &mut Disk<'_>) -> Result<Vec<u64>, String> {
        // Without an open pass, the worker commits one that the buffer does not know.
        let unknown = (PassId { epoch: u64::MAX, number: 0 }, Vec::new());
        let (pass, ids) = self.pass.take().unwrap_or(unknown);
        let (delivered, failed) = if delivered { (ids, Vec::new()) } else { (Vec::new(), ids) };
        self.buffer.ask(Commit { pass, delivered, failed }, disk)?.ok_or("a worker was not answered")?;
        Ok(Vec::new())
    }
}

impl FileProtocol for BufferFiles {
    type Op = Op;
    /// The accepted record, or the records of the pass.
    type Ack = Vec<u64>;
    type State = Running;
    type Found = BTreeSet<u64>;
    type Model = Model;

    fn name(&self) -> &'static str {
        "edge-buffer"
    }

    fn about(&self) -> &'static str {
        "the edge's ingest buffer: append, rotate, drain, quarantine, commit"
    }

    fn operations(&self, step: usize) -> Vec<Op> {
        let [short, long] = SIZES.map(|bytes| Op::Ingest(record(step as u64 + 1, bytes)));
        vec![short, long, Op::Drain, Op::Commit { delivered: true }, Op::Commit { delivered: false }]
    }

    fn recover(&self, disk: &mut Disk<'_>) -> Result<(Running, BTreeSet<u64>), String> {
        let running = Running { buffer: Alone::boot(config(), disk)?, pass: None };
        // Drains a clone, so that the running buffer has no open pass.
        let found = running.clone().drain(disk)?.into_iter().collect();
        Ok((running, found))
    }

    fn apply(&self, running: &mut Running, op: &Op, disk: &mut Disk<'_>) -> Result<Vec<u64>, String> {
        match op {
            Op::Ingest(record) => {
                let answer = running.buffer.ask(Ingest(record.clone()), disk)?;
                Ok(if answer == Some(Ingested::Accepted) { vec![record.id] } else { Vec::new() })
            }
            Op::Drain => running.drain(disk),
            Op::Commit { delivered } => running.commit(*delivered, disk),
        }
    }

    fn judge(&self, model: &mut Model, event: Event<'_, Self>) -> Result<(), String> {
        match event {
            Event::Acknowledged(op, ack) => model.told(op, ack),
            Event::Cut(op) => model.asked(op),
            Event::Found(found) => {
                if let Some(id) = model.owed.difference(found).next() {
                    return Err(format!("E1: record {id} was accepted, the primary does not have it, and it is gone"));
                }
                if let Some(id) = found.difference(&model.known).next() {
                    return Err(format!("E2: record {id} was never handed in"));
                }
                // Everything that a boot reports is durable.
                model.owed.clone_from(found);
                model.pass.clear();
            }
        }
        Ok(())
    }
}

impl FileProtocol for BacklogFiles {
    type Op = Op;
    type Ack = Vec<u64>;
    type State = Running;
    type Found = BTreeSet<u64>;
    type Model = Model;

    fn name(&self) -> &'static str {
        "edge-backlog"
    }

    fn about(&self) -> &'static str {
        "the backlog of an offline edge: spill, drain, commit"
    }

    fn operations(&self, step: usize) -> Vec<Op> {
        vec![Op::Ingest(record(step as u64 + 1, SIZES[0])), Op::Drain, Op::Commit { delivered: true }]
    }

    fn recover(&self, disk: &mut Disk<'_>) -> Result<(Running, BTreeSet<u64>), String> {
        let mut buffer = Alone::<Buffer>::boot(Config { segment_bytes: 1, ..config() }, disk)?;
        // A pass would yield only one file, and would change the disk.
        let ids = 1..=config().records_max as u64;
        let located = buffer.ask(Locate(ids.clone().collect()), disk)?.ok_or("a client was not answered")?;
        let found = ids.zip(located.records).filter_map(|(id, place)| place.and(Some(id))).collect();
        Ok((Running { buffer, pass: None }, found))
    }

    fn apply(&self, running: &mut Running, op: &Op, disk: &mut Disk<'_>) -> Result<Vec<u64>, String> {
        BufferFiles.apply(running, op, disk)
    }

    fn judge(&self, model: &mut Model, event: Event<'_, Self>) -> Result<(), String> {
        let event = match event {
            Event::Acknowledged(op, ack) => Event::Acknowledged(op, ack),
            Event::Cut(op) => Event::Cut(op),
            Event::Found(found) => Event::Found(found),
        };
        BufferFiles.judge(model, event)
    }
}

impl Model {
    /// An operation has started: everything that it can change may have changed.
    fn asked(&mut self, op: &Op) {
        match op {
            Op::Ingest(record) => _ = self.known.insert(record.id),
            // The primary has the records before the worker commits.
            Op::Commit { delivered: true } => {
                for id in self.pass.drain(..) {
                    self.owed.remove(&id);
                }
            }
            Op::Commit { delivered: false } => self.pass.clear(),
            Op::Drain => {}
        }
    }

    fn told(&mut self, op: &Op, ids: &[u64]) {
        self.asked(op);
        match op {
            Op::Ingest(_) => self.owed.extend(ids),
            Op::Drain if !ids.is_empty() => self.pass = ids.to_vec(),
            _ => {}
        }
    }
}
