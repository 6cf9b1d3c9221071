//! Replies that a client fetches in parts.
//!
//! One revision can have millions of changes, and encoding them at once would delay heartbeats. So each fetch encodes a
//! slice, and gets an empty part until all are done. The number of changes comes first, so nothing can be sent earlier.

use crate::rcs::Store;
use crate::rcs::bulk::{Part, Reply};
use crate::rcs::message::{Answer, Change, Row, Watch};
use contract::{Blob, codec};
use serde::Serialize;

/// Room for what precedes the changes in a reply.
const HEAD_BYTES: usize = 64;

/// An encoded [`Reply`].
#[derive(Clone, Debug)]
pub(super) struct Outgoing {
    bytes: Vec<u8>,
    /// Where the reply starts in `bytes`.
    start: usize,
    unfinished: Option<Cursor>,
}

/// How far the changes of a revision are encoded.
#[derive(Clone, Debug)]
struct Cursor {
    watch: Watch,
    revision: u64,
    last: Option<Blob>,
    count: u64,
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    let Ok(bytes) = codec::encode_large(value) else { unreachable!("every reply can be encoded") };
    bytes
}

impl Outgoing {
    pub(super) fn of(reply: &Reply) -> Outgoing {
        Outgoing { bytes: encode(reply), start: 0, unfinished: None }
    }

    /// The reply to a watch whose first changes are in `revision`.
    pub(super) fn of_revision(watch: Watch, revision: u64) -> Outgoing {
        let unfinished = Some(Cursor { watch, revision, last: None, count: 0 });
        Outgoing { bytes: vec![0; HEAD_BYTES], start: 0, unfinished }
    }

    /// Its size so far, in bytes.
    pub(super) fn size(&self) -> usize {
        self.bytes.len()
    }

    pub(super) fn is_finished(&self) -> bool {
        self.unfinished.is_none()
    }

    /// Whether changes that it still needs were compacted.
    pub(super) fn is_lost(&self, store: &Store) -> bool {
        self.unfinished.as_ref().is_some_and(|cursor| cursor.revision < store.compacted())
    }

    /// Encodes about `bytes` more, if any are missing.
    pub(super) fn advance(&mut self, store: &Store, bytes: usize) {
        let Some(Cursor { watch, revision, last, count }) = &mut self.unfinished else { return };
        let enough = self.bytes.len() + bytes;
        for change in store.changes_in(&watch.keys, *revision, last.take()) {
            self.bytes.extend(encode(&change));
            *count += 1;
            if self.bytes.len() >= enough {
                let (Change::Put(Row { key, .. }) | Change::Deleted { key, .. }) = change;
                *last = Some(key);
                return;
            }
        }
        let empty = Answer::Changes { from: watch.from, until: *revision, changes: Vec::new() };
        let mut head = encode(&Reply::Plain(empty));
        let length = head.pop();
        assert!(length == Some(0), "an empty reply ends with the number of its changes");
        head.extend(encode(count));
        self.start = HEAD_BYTES - head.len();
        self.bytes[self.start..HEAD_BYTES].copy_from_slice(&head);
        self.unfinished = None;
    }

    pub(super) fn part(&self, offset: usize, bytes: usize) -> Part {
        match self.unfinished {
            Some(_) => Part { offset: 0, total: u64::MAX, bytes: Vec::new().into() },
            None => Part::of(&self.bytes[self.start..], offset, bytes),
        }
    }
}
