//! The ledger's file and its watermark. The lock is left out: only one process runs, and locks have their own protocol.

use super::{Ack, SIZES, paths, run, start, write_back};
use crate::Error;
use crate::ledger::{self, Cursor, NewEvent, Tail, Wanted};
use crate::lock::Held;
use component::shared::Process;
use contract::file_protocol::Event;
use contract::{Disk, FileProtocol};

/// A ledger, with one batch per append.
#[derive(Clone, Copy, Debug, Default)]
pub struct LedgerFiles;

/// An append of one batch.
#[derive(Clone, Debug)]
pub struct Append {
    /// Identifies the batch.
    pub batch: u64,
    /// The payload size of each event, in bytes.
    pub sizes: Vec<usize>,
}

/// A process with the ledger open.
#[derive(Clone, Debug)]
pub struct Running {
    process: Process,
    tail: Option<Tail>,
}

/// The batches in order: which one, how many events, and whether it must be there.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Model(Vec<(u64, usize, bool)>);

/// The key of each event, in ledger order. It names the event's batch.
pub type Found = Vec<String>;

/// The lock, as a process without competitors holds it.
pub(super) fn alone() -> Held {
    Held { path: paths().lock(ledger::DOMAIN).into(), inode: 0, recovered: false }
}

fn key(batch: u64, nth: usize) -> String {
    format!("{batch}-{nth}")
}

fn events(Append { batch, sizes }: &Append) -> Vec<NewEvent> {
    let event = |(nth, size): (usize, &usize)| NewEvent {
        domain: "tx".to_owned(),
        key: key(*batch, nth),
        payload: format!("\"{}\"", "x".repeat(*size)),
    };
    sizes.iter().enumerate().map(event).collect()
}

/// Reads everything that is settled, in pages of one sector.
fn read(process: &mut Process, disk: &mut Disk<'_>) -> Result<Found, String> {
    let mut keys = Vec::new();
    let mut cursor = Cursor::START;
    loop {
        let page = run(process, disk, |turn| ledger::read(turn, &paths(), Wanted { cursor, bytes: 512, known: None }))?;
        keys.extend(page.events.iter().map(|event| event.key.clone()));
        cursor = page.cursor;
        if !page.more {
            return Ok(keys);
        }
    }
}

impl FileProtocol for LedgerFiles {
    type Op = Append;
    type Ack = Ack;
    type State = Running;
    type Found = Found;
    type Model = Model;

    tells_boots_apart!();
    about!("workspace-ledger", "the workspace's ledger: append in batches, take back, repair, read");

    /// One event that fits into a sector, or three of which the middle one does not.
    fn operations(&self, step: usize) -> Vec<Append> {
        let [short, long] = SIZES;
        let batch = step as u64 + 1;
        vec![Append { batch, sizes: vec![short] }, Append { batch, sizes: vec![short, long, short] }]
    }

    fn restart(&self, boot: u64, disk: &mut Disk<'_>) -> Result<(Running, Found), String> {
        let mut process = start(boot, disk)?;
        let tail = run(&mut process, disk, |turn| ledger::catch_up(turn, &paths(), None))?;
        let found = read(&mut process, disk)?;
        Ok((Running { process, tail: Some(tail) }, found))
    }

    fn apply(&self, running: &mut Running, op: &Append, disk: &mut Disk<'_>) -> Result<Ack, String> {
        write_back(disk);
        let Running { process, tail } = running;
        let known = tail.take();
        match process.run(disk, |turn| ledger::append(turn, &paths(), &alone(), known, &events(op))) {
            Ok(appended) => {
                *tail = Some(appended.tail);
                Ok(Ack::Done(appended.first))
            }
            Err(Error::Unsettled(_)) => Ok(Ack::Unknown),
            Err(_) => Ok(Ack::Refused),
        }
    }

    fn judge(&self, model: &mut Model, event: Event<'_, Self>) -> Result<(), String> {
        match event {
            Event::Acknowledged(op, ack) => model.told(op, *ack),
            Event::Cut(op) => {
                model.0.push((op.batch, op.sizes.len(), false));
                Ok(())
            }
            Event::Found(found) => model.found(found),
        }
    }
}

impl Model {
    fn told(&mut self, op: &Append, ack: Ack) -> Result<(), String> {
        let before: usize = self.0.iter().map(|(_, count, _)| count).sum();
        match ack {
            Ack::Refused => return Ok(()),
            Ack::Done(first) if first == 0 || first > before as u64 + 1 => {
                return Err(format!("G2: at most {before} events came before number {first}"));
            }
            _ => self.0.push((op.batch, op.sizes.len(), ack != Ack::Unknown)),
        }
        Ok(())
    }

    fn found(&mut self, found: &Found) -> Result<(), String> {
        let mut rest = &found[..];
        let mut kept = Vec::new();
        for &(batch, count, sure) in &self.0 {
            let keys: Vec<String> = (0..count).map(|nth| key(batch, nth)).collect();
            match rest.strip_prefix(&keys[..]) {
                Some(behind) => {
                    rest = behind;
                    kept.push((batch, count, true));
                }
                None if sure => return Err(format!("G1: batch {batch} was appended, and is not there in its order")),
                None => {}
            }
        }
        match rest.first() {
            None => {
                self.0 = kept;
                Ok(())
            }
            Some(key) => {
                Err(format!("G2: event {key} was never appended, was refused, or is one of a part of a batch"))
            }
        }
    }
}
