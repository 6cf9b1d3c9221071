//! The ledger's file: each applied record appears once and keeps its log sequence number.

use super::{SIZES, record};
use crate::ledger::{Config, Ledger, Readers};
use crate::message::{Rows, Scan, Submit, Submitted};
use crate::places::Places;
use component::alone::Alone;
use contract::file_protocol::Event;
use contract::{Disk, Duration, FileProtocol};

/// The primary's ledger, with one sync per submission.
#[derive(Clone, Copy, Debug, Default)]
pub struct LedgerFiles;

/// Record ids in the order of their log sequence numbers, which start at 1.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Model {
    applied: Vec<u64>,
    /// The record whose submission was cut short.
    cut: Option<u64>,
}

pub(crate) fn config() -> Config {
    Config {
        places: Places::of("primary"),
        record_bytes_max: 4_096,
        group_wait: Duration::ZERO,
        group_records: 4,
        scan_records: 64,
        scan_bytes: 65_536,
        skip_damage_at: 0,
        readers: Readers::default(),
        planted: crate::planted::Planted::default(),
        // The longer record fills a file.
        file_bytes: 300,
    }
}

impl FileProtocol for LedgerFiles {
    type Op = Submit;
    type Ack = Option<Submitted>;
    type State = Alone<Ledger>;
    type Found = Vec<u64>;
    type Model = Model;

    fn name(&self) -> &'static str {
        "edge-ledger"
    }

    fn about(&self) -> &'static str {
        "the primary's ledger: append, duplicates, repair at boot"
    }

    /// A new record, short or long, or the first one again.
    fn operations(&self, step: usize) -> Vec<Submit> {
        let again = (step > 0).then(|| record(1, SIZES[0]));
        SIZES.map(|bytes| record(step as u64 + 1, bytes)).into_iter().chain(again).map(Submit).collect()
    }

    fn recover(&self, disk: &mut Disk<'_>) -> Result<(Alone<Ledger>, Vec<u64>), String> {
        let mut ledger = Alone::<Ledger>::boot(config(), disk)?;
        match ledger.ask(Scan { from: 1, limit: 64 }, disk)? {
            Some(Rows { rows, next: None }) if rows.iter().zip(1..).all(|((lsn, _), nth)| *lsn == nth) => {
                Ok((ledger, rows.iter().map(|(_, record)| record.id).collect()))
            }
            other => Err(format!("a ledger that has just booted answers {other:?}")),
        }
    }

    fn apply(&self, ledger: &mut Alone<Ledger>, op: &Submit, disk: &mut Disk<'_>) -> Result<Self::Ack, String> {
        ledger.ask(op.clone(), disk)
    }

    fn judge(&self, model: &mut Model, event: Event<'_, Self>) -> Result<(), String> {
        match event {
            Event::Acknowledged(Submit(record), answer) => model.told(record.id, *answer),
            Event::Cut(Submit(record)) => {
                model.cut = (!model.applied.contains(&record.id)).then_some(record.id);
                Ok(())
            }
            Event::Found(found) => model.found(found),
        }
    }
}

impl Model {
    fn told(&mut self, id: u64, answer: Option<Submitted>) -> Result<(), String> {
        let known = self.applied.iter().zip(1..).find(|(applied, _)| **applied == id).map(|(_, lsn)| lsn);
        match (answer, known) {
            (Some(Submitted::Applied(lsn)), None) if lsn == self.applied.len() as u64 + 1 => self.applied.push(id),
            (Some(Submitted::Duplicate(lsn)), Some(known)) if lsn == known => {}
            // No answer: the disk refused the append.
            (None, _) => {}
            _ => return Err(format!("E2: record {id}, in the ledger at {known:?}, was answered {answer:?}")),
        }
        Ok(())
    }

    fn found(&mut self, found: &[u64]) -> Result<(), String> {
        let (sure, more) = found.split_at(found.len().min(self.applied.len()));
        if sure != self.applied {
            return Err(format!("E2: the ledger had {:?}", self.applied));
        }
        if !more.is_empty() && more != self.cut.as_slice() {
            return Err(format!("E2: {more:?} were never submitted, or were refused"));
        }
        *self = Model { applied: found.to_vec(), cut: None };
        Ok(())
    }
}
