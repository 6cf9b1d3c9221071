//! Writes batches of entries to a log, each whole or not at all, and replaces them with a snapshot from time to time.

use super::books::Entry;
use contract::codec;
use contract::{Actor, Blob, Context, Disk, limit};
use log::{Failure, Log, Reserve};
use serde::{Deserialize, Serialize};

/// The most of a batch that one record holds.
const PIECE_BYTES: usize = 1_000_000;
/// A snapshot is due once the batches since the last one are as long as that, and have at least so many bytes.
const SNAPSHOT_AFTER: u64 = 4 << 20;
const FILE_BYTES: u64 = 16 << 20;

/// A batch whose last piece is missing was never acknowledged.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Piece {
    is_first: bool,
    is_last: bool,
    bytes: Blob,
}

#[derive(Clone, Debug)]
pub(super) struct Journal {
    log: Log<Piece>,
    reserve: Reserve,
    snapshot_bytes: u64,
    /// Those of the batches since then, or since the last snapshot that the disk has refused.
    later_bytes: u64,
}

impl Journal {
    /// Passes each batch to `each`, oldest first, until that fails.
    pub fn open(
        name: &'static str,
        random: u64,
        disk: &mut Disk<'_>,
        each: &mut dyn FnMut(Vec<Entry>) -> Result<(), String>,
    ) -> Result<Journal, Failure> {
        let (mut batch, mut outcome, mut sizes) = (None::<Vec<u8>>, Ok(()), (0, 0));
        let log = Log::reopen((name, FILE_BYTES), random, disk, |_, Piece { is_first, is_last, bytes }| {
            if is_first {
                batch = Some(Vec::new());
            }
            batch.iter_mut().for_each(|batch| batch.extend_from_slice(&bytes));
            let Some(bytes) = batch.take_if(|_| is_last).filter(|_| outcome.is_ok()) else { return };
            outcome = decode(&bytes).and_then(|entries| {
                let is_snapshot = matches!(entries.first(), Some(Entry::Begin { .. }));
                sizes = if is_snapshot { (bytes.len() as u64, 0) } else { (sizes.0, sizes.1 + bytes.len() as u64) };
                each(entries)
            });
        })?;
        outcome.map_err(|why| Failure::OtherVersion { file: name.to_owned(), why })?;
        Ok(Journal { log, reserve: Reserve::default(), snapshot_bytes: sizes.0, later_bytes: sizes.1 })
    }

    /// A disk that has filled up gets one early, because that frees space.
    pub fn wants_snapshot<A: Actor>(&self, ctx: &mut Context<'_, A>) -> bool {
        let least = if self.reserve.is_full() { 0 } else { limit!(ctx, SNAPSHOT_AFTER, 1) };
        self.later_bytes >= least.max(self.snapshot_bytes)
    }

    /// Makes a batch durable.
    ///
    /// # Errors
    /// After [`Failure::Refused`] it is not in the journal.
    pub fn append<A: Actor>(&mut self, batch: &[Entry], ctx: &mut Context<'_, A>) -> Result<(), Failure> {
        let bytes = encode(batch);
        if !self.reserve.admits(bytes.len() as u64, ctx) {
            return Err(Failure::Refused(contract::DiskError::NoSpace));
        }
        self.write(&bytes, ctx)?;
        self.later_bytes += bytes.len() as u64;
        Ok(())
    }

    /// The same for a batch that replaces all earlier ones. It may use the disk's reserve.
    pub fn replace<A: Actor>(&mut self, snapshot: &[Entry], ctx: &mut Context<'_, A>) -> Result<(), Failure> {
        let (bytes, first) = (encode(snapshot), self.log.next());
        self.later_bytes = 0;
        // A part of one would only fill the disk further.
        if ctx.disk().space().is_ok_and(|space| space.free < bytes.len() as u64) {
            return Err(Failure::Refused(contract::DiskError::NoSpace));
        }
        self.write(&bytes, ctx)?;
        self.snapshot_bytes = bytes.len() as u64;
        // If the cut fails, the next snapshot makes up for it.
        if first > self.log.start() {
            _ = self.log.cut_before(first, &mut ctx.disk());
        }
        Ok(())
    }

    fn write<A: Actor>(&mut self, bytes: &[u8], ctx: &mut Context<'_, A>) -> Result<(), Failure> {
        let pieces = bytes.chunks(limit!(ctx, PIECE_BYTES, 200));
        let last = pieces.len() - 1;
        for (nth, bytes) in pieces.enumerate() {
            self.log.append(&Piece { is_first: nth == 0, is_last: nth == last, bytes: bytes.into() }, ctx)?;
        }
        self.log.guard(&mut ctx.disk());
        Ok(())
    }
}

fn encode(batch: &[Entry]) -> Vec<u8> {
    codec::encode_large(&batch).unwrap_or_else(|_| unreachable!("entries have only numbers, texts and bytes"))
}

pub(super) fn decode(bytes: &[u8]) -> Result<Vec<Entry>, String> {
    codec::decode_large(bytes).map_err(|error| format!("a batch does not decode ({error})"))
}
