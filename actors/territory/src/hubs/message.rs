//! The records of the stream, and the requests of egresses, proxies and their readers.

use crate::event::Outage;
use crate::graph::Edge;
use contract::Blob;
use serde::{Deserialize, Serialize};

/// The effects of an entry of a territory's log: a record of the stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The entry.
    pub lsn: u64,
    /// Each subgraph that has another version now, with that version.
    pub news: Vec<(u32, u64, What)>,
}

/// An event of a subgraph. Its versions have no gaps: a reader that lacks one has missed something.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum What {
    /// These edges have new weights; 0 if there is no edge any more.
    Changed(Vec<Edge>),
    /// All weights have decayed by [`Outage::decayed`]. Outages of [version 2](crate::entry) are published as [`What::Stands`].
    Decayed(Outage),
    /// The subgraph has this version. What led to it is published elsewhere, or was not.
    Stands,
}

/// Appends records to a partition of the stream, all or none, and once, however often and late this arrives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Publish {
    /// The partition: one for each territory.
    pub partition: u32,
    /// The number that the first one gets. If there is a record with this number, nothing is appended. Without it, they go to
    /// the end.
    pub first: Option<u64>,
    /// The records.
    pub records: Vec<Blob>,
}
// Whether these records are there; `false` if others have their numbers.
component::request!(Publish => bool = "territory.publish/1");

/// Reads a partition. If there is nothing new, the reply comes when there is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Consume {
    /// The partition.
    pub partition: u32,
    /// The number of the first record; without it, the last one is returned if there is one.
    pub from: Option<u64>,
}
component::request!(Consume => Batch = "territory.consume/1");

/// Consecutive records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The number of the first. It is higher than was asked for if older ones are gone.
    pub from: u64,
    /// The records.
    pub records: Vec<Blob>,
}

impl Batch {
    /// The number of the record after these.
    pub fn next(&self) -> u64 {
        self.from + self.records.len() as u64
    }
}

/// Asks a host for the end of its territory's log: the reply is an entry that was written after the request had come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Barrier {
    /// The territory.
    pub territory: u32,
}
// `None`: the host does not serve it.
component::request!(Barrier => Option<u64> = "territory.barrier/1");

/// Asks an egress which versions contain everything that clients were told before the request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pulse {
    /// Of these subgraphs.
    pub subgraphs: Vec<u32>,
}
// The subgraphs that belong to the territory, and their versions.
component::request!(Pulse => Vec<(u32, u64)> = "territory.pulse/1");

/// Asks a proxy for the edges from a vertex.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terminals {
    /// Its subgraph.
    pub subgraph: u32,
    /// The vertex.
    pub hub: u32,
    /// The version that the reader already knows: the reply is not older, whichever proxy gives it.
    pub known: u64,
    /// The end of the first edge.
    pub first: u32,
}
// A reply is at most as old as the proxy promises. If it cannot promise it, it does not answer: ask the host.
component::request!(Terminals => crate::message::Page = "territory.terminals/1");

/// Asks a proxy which vertices it keeps, for operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peek;
// Those that were asked for last come first. At most [`PEEKED`] are told.
component::request!(Peek => Vec<Kept> = "territory.peek/1");

/// The most vertices in a reply to [`Peek`].
pub const PEEKED: usize = 10;

/// A vertex that a proxy keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kept {
    /// The vertex.
    pub hub: u32,
    /// How many edges begin there.
    pub edges: u64,
    /// How old the proxy's copy may be, in milliseconds; `None` while it is fetched.
    pub age_ms: Option<u64>,
}
