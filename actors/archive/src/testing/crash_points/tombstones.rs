//! The tombstones' log as a file protocol.

use crate::tombstones::{Config, PlainEpochs, Tombstones};
use contract::file_protocol::Event;
use contract::{Disk, FileProtocol};
use log::Failure;
use std::collections::BTreeSet;
use std::ops::Range;

/// Tombstones with a log so short that it often starts a new file.
#[derive(Clone, Copy, Debug, Default)]
pub struct TombstoneFiles;

/// An operation on the tombstones.
#[derive(Clone, Debug)]
pub enum Op {
    /// Hide these records.
    Hide(Range<u64>),
    /// Copy what is hidden, or cut off what has been copied.
    Checkpoint,
}

/// The records that must be hidden, and those that may be.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Model {
    sure: BTreeSet<u64>,
    perhaps: BTreeSet<u64>,
}

/// The highest record number that the operations use, and one.
const RECORDS: u64 = 40_000;

impl FileProtocol for TombstoneFiles {
    type Op = Op;
    type Ack = Result<(), Failure>;
    type State = Tombstones<PlainEpochs>;
    type Found = BTreeSet<u64>;
    type Model = Model;

    fn name(&self) -> &'static str {
        "archive-tombstones"
    }

    fn about(&self) -> &'static str {
        "the archive's tombstones: hide records, checkpoints, cuts"
    }

    /// Records in one word; or in two epochs and two pages.
    fn operations(&self, step: usize) -> Vec<Op> {
        let step = step as u64;
        vec![Op::Hide(step..step + 1), Op::Hide(32_700 + 60 * step..32_770 + 60 * step), Op::Checkpoint]
    }

    fn recover(&self, disk: &mut Disk<'_>) -> Result<(Self::State, BTreeSet<u64>), String> {
        let config = Config { log: "tombstones", file_bytes: 300, spare_entries: 1 };
        let tombstones = Tombstones::open(config, 0, PlainEpochs::new(512), disk);
        let tombstones = tombstones.map_err(|failure| failure.to_string())?;
        let words = (0..RECORDS).step_by(64).map(|first| first..first + 64).filter(|word| tombstones.any(word.clone()));
        let found = words.flatten().filter(|record| tombstones.is_hidden(*record)).collect();
        Ok((tombstones, found))
    }

    fn apply(&self, tombstones: &mut Self::State, op: &Op, disk: &mut Disk<'_>) -> Result<Self::Ack, String> {
        let Op::Hide(records) = op else { return Ok(tombstones.checkpoint(disk).map(drop)) };
        let hidden = tombstones.hide(records.clone(), disk);
        match records.clone().find(|record| hidden.is_ok() && !tombstones.is_hidden(*record)) {
            Some(record) => Err(format!("record {record} was deleted and is still visible")),
            None => Ok(hidden),
        }
    }

    fn judge(&self, model: &mut Model, event: Event<'_, Self>) -> Result<(), String> {
        match event {
            Event::Acknowledged(Op::Hide(records), Ok(())) => model.sure.extend(records.clone()),
            Event::Acknowledged(Op::Hide(records), Err(Failure::Unknown(_))) | Event::Cut(Op::Hide(records)) => {
                model.perhaps.extend(records.clone());
            }
            Event::Acknowledged(_, Ok(()) | Err(Failure::Refused(_) | Failure::Unknown(_)))
            | Event::Cut(Op::Checkpoint) => {}
            Event::Acknowledged(op, Err(failure)) => return Err(format!("{op:?} was answered {failure:?}")),
            Event::Found(found) => model.found(found)?,
        }
        Ok(())
    }
}

impl Model {
    fn found(&mut self, found: &BTreeSet<u64>) -> Result<(), String> {
        if let Some(record) = self.sure.difference(found).next() {
            return Err(format!("B1: record {record} was deleted and is visible"));
        }
        if let Some(record) = found.iter().find(|record| !self.sure.contains(record) && !self.perhaps.contains(record))
        {
            return Err(format!("B2: record {record} was not deleted and is hidden"));
        }
        *self = Model { sure: found.clone(), perhaps: BTreeSet::new() };
        Ok(())
    }
}
