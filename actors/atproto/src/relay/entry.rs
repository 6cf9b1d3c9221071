//! The entries of the relay's log, and how events of any size get into them.

use crate::stream::intake::{OldProgress, Progress, Recalled, StatusChange, What};
use contract::codec::{self, BODY_MAX};
use contract::{Blob, Disk};
use log::{Failure, Log};
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// An append is one record of the log, and needs room for its own header.
const APPEND_BYTES: usize = BODY_MAX - 1_024;

/// New variants go at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Entry {
    /// An event, as 0.1.0 wrote it.
    OldEvent(Event),
    /// The state of servers and accounts, as 0.1.0 wrote it.
    Recalled(Recalled),
    /// The front of the next message. A crash may leave parts without their end.
    Part { offset: u64, bytes: Blob },
    /// An event, as 0.1.1 and 0.1.2 wrote it.
    EventWithoutAnchor { event: Event, offset: u64, progress: OldProgress },
    /// Replaces the message of an earlier event, so that its file can be removed.
    Copy { seq: u64, offset: u64, bytes: Blob },
    /// Precedes each cut, and follows each restore.
    Base(Base),
    /// Belongs to the next event and its server. It is void if a base comes first.
    Status(StatusChange),
    /// An event, with its message from `offset` on.
    Event { event: Event, offset: u64, progress: Progress },
}

/// An event, and what must become durable with it.
#[derive(Clone, Debug)]
pub(super) struct Unwritten {
    pub(super) event: Event,
    pub(super) progress: Progress,
    pub(super) statuses: Vec<StatusChange>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Event {
    pub(super) seq: u64,
    /// The address of the server, and the event's number there.
    pub(super) server: (String, u64),
    pub(super) did: String,
    pub(super) what: What,
    /// The event with the relay's own number.
    pub(super) message: Blob,
}

/// The state that the entries after a cut cannot rebuild.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Base {
    /// Events up to this one have left the window.
    pub(super) gone: u64,
    /// Records that events up to this one have deleted are in no file.
    pub(super) erased: u64,
    /// The time of the last restore that was handled.
    pub(super) restored: Option<i64>,
    /// Sequence numbers that consumers may have seen before a restore.
    pub(super) undone: Vec<Range<u64>>,
    /// Whether an archive follows the relay, so that a restart must not outrun it.
    pub(super) has_archive: bool,
}

/// Adds the parts of a message to `entries`, and then the entry that `last` makes of the final offset and bytes.
pub(super) fn split(message: Blob, part_bytes: usize, entries: &mut Vec<Entry>, last: impl FnOnce(u64, Blob) -> Entry) {
    let end = message.len().saturating_sub(1) / part_bytes * part_bytes;
    let parts = (0..).step_by(part_bytes).zip(message[..end].chunks(part_bytes));
    entries.extend(parts.map(|(offset, bytes)| Entry::Part { offset, bytes: bytes.into() }));
    entries.push(last(end as u64, if end == 0 { message } else { message[end..].into() }));
}

/// Makes entries durable, with as few appends as they fit into.
pub(super) fn append(log: &mut Log<Entry>, entries: &[Entry], disk: &mut Disk<'_>) -> Result<(), Failure> {
    let mut first = 0;
    let mut encoded = Vec::new();
    for (index, entry) in entries.iter().enumerate() {
        let before = encoded.len();
        // The log reports an entry that cannot be encoded.
        if codec::encode_into(entry, &mut encoded).is_ok() && encoded.len() > APPEND_BYTES && index > first {
            log.append_all(&entries[first..index], disk)?;
            encoded.drain(..before);
            first = index;
        }
    }
    if first < entries.len() {
        log.append_all(&entries[first..], disk)?;
    }
    Ok(())
}

/// The parts that recovery has read.
#[derive(Default)]
pub(super) struct Parts(Vec<u8>);

impl Parts {
    pub(super) fn add(&mut self, offset: u64, bytes: &[u8]) {
        self.0.truncate(offset as usize);
        self.0.extend_from_slice(bytes);
    }

    pub(super) fn finish(&mut self, offset: u64, bytes: Blob) -> Blob {
        if offset == 0 {
            return bytes;
        }
        self.add(offset, &bytes);
        std::mem::take(&mut self.0).into()
    }
}
