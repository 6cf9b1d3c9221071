//! The protocol between clients, buffers, workers, uplinks and the ledger.
//!
//! Every request is safe to repeat. A process that cannot serve one now does not answer, and the sender retries.

use component::request;
use contract::{Blob, Duration, Wall, message};
use serde::{Deserialize, Serialize};

/// Upper bound on an encoded request or reply without its records.
pub const ENVELOPE_BYTES: usize = 64;
/// Upper bound on an encoded record and its log sequence number, without the payload.
pub const ROW_BYTES: usize = 32;

/// One record. Custody of it moves from place to place; its id never changes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Record {
    /// Unique in the cluster: clients choose it, so no disk has a counter that could go back.
    pub id: u64,
    /// When an edge took custody, by that edge's wall clock. For people only: the clock may be wrong, and no logic
    /// depends on it. Clients send zero.
    pub taken_at: Wall,
    /// The client's data.
    pub payload: Blob,
}

/// A client asks a buffer to take custody of a record.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Ingest(pub Record);
request!(Ingest => Ingested = "edge.ingest/1");

/// The buffer's reply to [`Ingest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ingested {
    /// The record is durable; the client may drop it.
    Accepted,
    /// The record is longer than this buffer accepts.
    TooLong,
}

/// The buffer wakes a worker. Losing this message does no harm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Nudge;
message!(Nudge = "edge.nudge/1");

/// A worker asks the buffer for the next page of records to deliver. It gets none if there is nothing to drain, another
/// worker is draining, or its pass has lost the gate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Drain {
    /// Open a pass and return its first page.
    Open,
    /// Return the page that starts at `from`, as given by the last page's [`Page::next`].
    Turn {
        /// The pass.
        pass: PassId,
        /// The index of the page's first record.
        from: u64,
    },
}
request!(Drain => Option<Page> = "edge.drain/1");

/// A worker ends a pass.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commit {
    /// The pass.
    pub pass: PassId,
    /// Records that the primary has.
    pub delivered: Vec<u64>,
    /// Records to retry later.
    pub failed: Vec<u64>,
}
request!(Commit => Ended = "edge.commit/1");

/// The id of a recovery pass. A restarted buffer has another epoch, so old ids never match new passes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PassId {
    /// Random, drawn when the buffer boots.
    pub epoch: u64,
    /// The number of the pass within its epoch.
    pub number: u64,
}

/// Part of a pass.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// The pass.
    pub pass: PassId,
    /// Records to deliver.
    pub records: Vec<Record>,
    /// Where the next page starts; `None` on the last page.
    pub next: Option<u64>,
}

/// How a pass ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ended {
    /// Staging was removed; all its records are elsewhere.
    Committed,
    /// Staging stays, and a later pass drains it again.
    Aborted,
    /// The pass had already lost the gate.
    Stale,
}

/// A worker submits a record to the primary's ledger, through the uplink.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Submit(pub Record);
request!(Submit => Submitted = "edge.submit/1");

/// The ledger's reply to [`Submit`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Submitted {
    /// The record is now durable at this log sequence number.
    Applied(u64),
    /// The record was already durable at this log sequence number.
    Duplicate(u64),
    /// The record is longer than this ledger accepts.
    TooLong,
}

/// A client reads the ledger in order. A reader of several pages uses [`Follow`](crate::cursor::Follow) instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scan {
    /// The first log sequence number to return; the ledger starts at 1.
    pub from: u64,
    /// The maximum number of rows.
    pub limit: u64,
}
request!(Scan => Rows = "edge.scan/1");

/// A program reads the record with this id from the ledger, and its log sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fetch(pub u64);
request!(Fetch => Option<(u64, Record)> = "edge.fetch/1");

/// Part of the ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rows {
    /// Records with their log sequence numbers.
    pub rows: Vec<(u64, Record)>,
    /// Where to continue; `None` at the end of the ledger.
    pub next: Option<u64>,
}

/// A program asks a buffer or the ledger how many records it holds, and which of these it has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Locate(pub Vec<u64>);
request!(Locate => Located = "edge.locate/1");

/// The reply to [`Locate`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Located {
    /// How many records there are in each of its places.
    pub held: Vec<(Place, u64)>,
    /// Where each of the given records is; `None` if it is not here.
    pub records: Vec<Option<Place>>,
}

/// An operator prepares to take an edge's disk away. For a while, the buffer confirms only records that the primary has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Cordon {
    /// The cordon begins only if the buffer is empty, and `cluster up` ends it.
    pub is_provisional: bool,
}
request!(Cordon => Cordoned = "edge.cordon/1");

impl Cordon {
    /// For an operator who may only be asking.
    pub const PROVISIONAL: Cordon = Cordon { is_provisional: true };
}

/// The buffer's reply to [`Cordon`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Cordoned {
    /// For this long, losing the disk loses no confirmed record, even if the edge restarts.
    Empty(Duration),
    /// It still has to deliver this many records.
    Holds(u64),
    /// It is empty, but could not write the cordon to its disk, so a restart would end it.
    NotDurable,
}

/// Asks about a cordon, or ends it early. The reply says how long it still lasts; `None` if there is none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum CordonControl {
    /// Changes nothing.
    Query,
    /// Ends the cordon after this time, unless the buffer has told somebody that it is empty.
    Limit(Duration),
    /// Ends any cordon, so the edge's disk is needed again.
    Lift,
}
request!(CordonControl => Option<Duration> = "edge.cordon_control/1");

/// Where a record can be, in the order of its way to the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Place {
    /// Not accepted yet: no file has taken it, and only the edge's memory holds it.
    Memory,
    /// Accepted, in the edge's log.
    Buffered,
    /// Accepted, in the edge's second log, because the first one refused it.
    Quarantined,
    /// Accepted, and about to be delivered.
    Staged,
    /// In the primary's ledger.
    Delivered,
}

impl Located {
    /// The number of records in all places. A record in two places counts twice.
    pub fn total(&self) -> u64 {
        self.held.iter().map(|(_, count)| count).sum()
    }

    /// Answers `question` for a process that has `places`, given with their sizes, and finds a record with `find`.
    pub fn answer(question: &Locate, places: &[(Place, usize)], find: impl Fn(u64) -> Option<Place>) -> Located {
        let held = places.iter().map(|&(place, count)| (place, count as u64)).collect();
        Located { held, records: question.0.iter().map(|&id| find(id)).collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cursor::{Cursor, Follow, Followed};
    use component::{ReplyMessage, RequestMessage};
    use contract::ProcessId;
    use contract::codec::encode;
    use contract::plan::Directory;

    #[test]
    fn the_bounds_hold_for_the_longest_encodings() {
        let (id, bytes) = (u64::MAX, 1 << 16);
        let record = Record { id, taken_at: Wall(i64::MAX), payload: vec![0; bytes].into() };
        assert!(encode(&(id, &record)).unwrap().len() <= ROW_BYTES + bytes);
        let reply = ReplyMessage::<Scan> { id, answer: Rows { rows: vec![(id, record.clone())], next: Some(id) } };
        let request = RequestMessage { id, reply_to: Directory::known(ProcessId(u32::MAX)), question: Submit(record) };
        let answer = Followed::Rows { cursor: Cursor::new(id, id, Some(id)), page: reply.answer.clone(), timeline: id };
        for message in [encode(&reply), encode(&ReplyMessage::<Follow> { id, answer }), encode(&request)] {
            assert!(message.unwrap().len() <= ENVELOPE_BYTES + ROW_BYTES + bytes);
        }
    }
}
