//! The durable state of an intake: the record that it sent last, and its position in the ledger.

use crate::facts::Fact;
use contract::{Actor, Context, Disk, DiskError, Halt, Open, limit, mark};
use edge::cursor::Cursor;
use log::{Failure, Log};
use serde::{Deserialize, Serialize};
use territory::graph::Edge;

const DIRECTORY: &str = ".";
const LOG: &str = "intake.log";
/// The name of the log that records `subgraphs`.
const SUBGRAPHS_LOG: &str = "subgraphs.log";
/// With a log sequence number, the name of an empty file: that note needs no further attempt.
const SETTLED: &str = "settled-";
const FILE_BYTES: u64 = 1 << 20;
/// The log is cut after so many entries.
const CUT_AFTER: u64 = 2_000;

/// A record on its way into the graph. It is stored before it is sent, so that the next start sends the same change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Note {
    /// The position behind the record.
    pub(crate) cursor: Cursor,
    pub(crate) subgraph: u32,
    /// The id of the change.
    pub(crate) change: u64,
    pub(crate) edge: Edge,
    pub(crate) dedup: Dedup,
}

/// How hosts recognize a repeated change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dedup {
    /// By the highest log sequence number in this timeline of the ledger, for good.
    Source(u64),
    /// As in 0.1.0: by its id, for a window of changes after this version of the subgraph.
    Since(u64),
}

/// An entry of the log. In format 1, that of 0.1.0, a note is one entry. Format 2 writes a header before it, in the same
/// append. A header has the `lsn` 0, the source as `record`, the digest as `change`, and the `subgraph` 1 if there is a digest.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Entry {
    lsn: u64,
    record: u64,
    subgraph: u32,
    change: u64,
    since: u64,
    edge: Edge,
}

impl Note {
    pub(crate) fn since(&self) -> u64 {
        match self.dedup {
            Dedup::Source(_) => 0,
            Dedup::Since(version) => version,
        }
    }

    pub(crate) fn sent(&self) -> Fact {
        Fact::Sent { record: self.cursor.record, subgraph: self.subgraph, change: self.change, since: self.since() }
    }

    pub(crate) fn settled_file(&self) -> String {
        format!("{SETTLED}{}", self.cursor.lsn)
    }

    /// Keeps the next start from sending a note with [`Dedup::Since`] again, when the hosts may have forgotten it.
    pub(crate) fn settle(&self, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        for name in disk.list(DIRECTORY)? {
            if name.starts_with(SETTLED) {
                disk.unlink(&name)?;
            }
        }
        let file = disk.open(&self.settled_file(), Open::Create)?;
        disk.close(file);
        disk.sync_dir(DIRECTORY)
    }

    fn entries(&self) -> Vec<Entry> {
        let Note { cursor: Cursor { lsn, record, digest, .. }, subgraph, change, edge, dedup } = *self;
        assert!(lsn > 0, "the ledger starts at 1");
        let entry = Entry { lsn, record, subgraph, change, since: self.since(), edge };
        let Dedup::Source(source) = dedup else { return vec![entry] };
        let header =
            Entry { lsn: 0, record: source, subgraph: digest.is_some().into(), change: digest.unwrap_or(0), ..entry };
        vec![header, entry]
    }

    fn from_entries(header: Option<Entry>, entry: Entry) -> Note {
        let Entry { lsn, record, subgraph, change, since, edge } = entry;
        let digest = header.filter(|header| header.subgraph == 1).map(|header| header.change);
        let dedup = header.map_or(Dedup::Since(since), |header| Dedup::Source(header.record));
        Note { cursor: Cursor::new(lsn, record, digest), subgraph, change, edge, dedup }
    }
}

/// The log of notes. Only the last one is needed.
#[derive(Clone, Debug)]
pub(crate) struct Notes {
    log: Log<Entry>,
    /// The number of the last note's first entry.
    needed_from: u64,
}

impl Notes {
    /// Also returns the last note.
    pub(crate) fn open<A: Actor>(ctx: &mut Context<'_, A>) -> Result<(Notes, Option<Note>), Failure> {
        let mut header = None;
        let mut last = None;
        let mut needed_from = 1;
        let random = ctx.random();
        let file_bytes = limit!(ctx, FILE_BYTES, 512);
        let log = Log::reopen((LOG, file_bytes), random, &mut ctx.disk(), |number, entry: Entry| {
            if entry.lsn == 0 {
                header = Some(entry);
            } else {
                needed_from = number - u64::from(header.is_some());
                last = Some(Note::from_entries(header.take(), entry));
            }
        })?;
        Ok((Notes { log, needed_from }, last))
    }

    /// Makes the note durable. Returns false if the disk refuses for now.
    pub(crate) fn write<A: Actor>(&mut self, note: &Note, ctx: &mut Context<'_, A>) -> Result<bool, Failure> {
        match self.log.append_all(&note.entries(), &mut ctx.disk()) {
            Ok(number) => self.needed_from = number,
            Err(Failure::Refused(DiskError::NoSpace)) => {
                ctx.mark(mark!("intake.disk_full"));
                if self.log.start() < self.needed_from {
                    self.cut(&mut ctx.disk())?;
                }
                return Ok(false);
            }
            Err(Failure::Refused(_)) => return Ok(false),
            Err(failure) => return Err(failure),
        }
        self.log.guard(&mut ctx.disk());
        if self.needed_from - self.log.start() >= limit!(ctx, CUT_AFTER, 2) || ctx.choose("intake.cut_soon") {
            self.cut(&mut ctx.disk())?;
        }
        Ok(true)
    }

    fn cut(&mut self, disk: &mut Disk<'_>) -> Result<(), Failure> {
        match self.log.cut_before(self.needed_from, disk) {
            Ok(()) | Err(Failure::Refused(_)) => Ok(()),
            Err(failure) => Err(failure),
        }
    }
}

/// Records the setting, and refuses to change it once an edge was sent: readers would look for later edges in other subgraphs.
pub(crate) fn check_subgraphs<A: Actor>(wanted: u32, has_sent: bool, ctx: &mut Context<'_, A>) -> Result<(), Halt> {
    let mut stored = None;
    let random = ctx.random();
    let mut log = Log::reopen((SUBGRAPHS_LOG, FILE_BYTES), random, &mut ctx.disk(), |_, it: u32| stored = Some(it))?;
    match stored {
        Some(stored) if stored == wanted => {}
        Some(stored) if has_sent => {
            return Err(Halt::new(format!(
                "`subgraphs` is {wanted}, but edges were sent to a graph of {stored}: set it back to {stored}, \
                 or remove {SUBGRAPHS_LOG}* if that was wrong"
            )));
        }
        _ => {
            log.append(&wanted, ctx)?;
            log.guard(&mut ctx.disk());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_formats_are_pinned_and_read_back() {
        let cases: [(_, _, &[u8]); 3] = [
            (Dedup::Since(9), None, &[1, 1, 2, 3, 4, 9, 5, 6, 7]),
            (Dedup::Source(9), None, &[2, 0, 9, 0, 0, 0, 5, 6, 7, 1, 2, 3, 4, 0, 5, 6, 7]),
            (Dedup::Source(9), Some(8), &[2, 0, 9, 1, 8, 0, 5, 6, 7, 1, 2, 3, 4, 0, 5, 6, 7]),
        ];
        for (dedup, digest, bytes) in cases {
            let edge = Edge { from: 5, to: 6, weight: 7 };
            let note = Note { cursor: Cursor::new(1, 2, digest), subgraph: 3, change: 4, edge, dedup };
            let mut entries = note.entries();
            assert_eq!(contract::codec::encode(&entries).unwrap(), bytes);
            let entry = entries.pop().unwrap();
            assert_eq!(Note::from_entries(entries.pop(), entry), note);
        }
    }
}
