//! What is stored in a stream. The test of released data includes this file, so that it needs no client of S2.

use rls::message::Record;
use rls::producers::Producers;
use serde::{Deserialize, Serialize};

/// An item of a stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Item {
    /// The epoch, which is also the number of epochs that have begun.
    pub(super) epoch: u64,
    /// Where the epoch began.
    pub(super) begun: u64,
    pub(super) content: Content,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Content {
    Opened {
        owner: u64,
        /// The first epoch of that owner since another one had the log.
        since: u64,
        /// As of the end of the epoch before. In the stream of epochs it is empty, or a checkpoint.
        producers: Producers,
    },
    Record(Record),
}
