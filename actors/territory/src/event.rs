//! The entries of a territory's log.

use crate::graph::{Edge, subgraph_of};
use crate::growth::{Growing, Step};
use crate::policy::Rules;
use contract::codec;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// The most edits of a change, so that it fits into an entry.
pub const EDITS_MAX: usize = 1_000;

/// The content of an [entry](crate::entry::Entry).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Event {
    /// A new, empty subgraph.
    Founded {
        /// The subgraph.
        subgraph: u32,
        /// How many of its last changes are remembered by their ids.
        window: u32,
    },
    /// A client's change of a subgraph.
    Changed(u32, Change),
    /// The territory has been without a host.
    Recovered(Outage),
    /// A part of a subgraph that is moving here.
    Arrived {
        /// The subgraph.
        subgraph: u32,
        /// The migration's epoch.
        epoch: u64,
        /// The part.
        part: Part,
    },
    /// The changes and outages of a subgraph at its source since it was copied.
    Followed {
        /// The subgraph.
        subgraph: u32,
        /// The migration's epoch.
        epoch: u64,
        /// The entry of the source's log up to which this is everything.
        until: u64,
        /// In order.
        news: Vec<News>,
    },
    /// The subgraph belongs to the migration's destination from here on.
    Left(u32, u64),
    /// The subgraph belongs to this territory from here on, because of that migration.
    Joined(u32, u64),
    /// This policy is in force from here on.
    Ruled(u64, Rules),
    /// A barrier, with its request's id: it marks the end of the log. It changes nothing.
    Passed(u64),
}

impl Event {
    /// Its bytes in the log, as an entry of version 1.
    pub fn encode(&self) -> Vec<u8> {
        // Numbers have an encoding, and an entry is far below the limit.
        codec::encode(self).unwrap_or_else(|why| unreachable!("an entry is encoded: {why}"))
    }
}

/// A change of a subgraph: all its edits are made, or none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The id by which a retry is recognised.
    pub id: u64,
    /// The version of the subgraph that the client knew when it first sent this. If so many changes have followed that the id
    /// may be forgotten, the change is not made.
    pub since: u64,
    /// At most [`EDITS_MAX`].
    pub edits: Vec<Edit>,
    /// The step of a growth that it makes, with the growth's id.
    pub step: Option<(u64, Step)>,
}

/// An edit of an edge.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edit {
    /// Where the edge begins.
    pub from: u32,
    /// Where it ends.
    pub to: u32,
    /// Its weight.
    pub weight: Weight,
}

/// Gives an edge its weight.
impl From<Edge> for Edit {
    fn from(Edge { from, to, weight }: Edge) -> Edit {
        Edit { from, to, weight: Weight::Set(weight) }
    }
}

/// Edits by the subgraphs that they change, of so many.
pub fn by_subgraph(edits: impl IntoIterator<Item = Edit>, subgraphs: u32) -> BTreeMap<u32, Vec<Edit>> {
    let mut all = BTreeMap::<u32, Vec<Edit>>::new();
    for edit in edits {
        all.entry(subgraph_of(edit.from, subgraphs)).or_default().push(edit);
    }
    all
}

/// The operation on an edge's weight. An edge without weight does not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Weight {
    /// It grows by so much.
    Add(u32),
    /// It is this one.
    Set(u32),
}

impl Weight {
    /// The weight that follows.
    pub fn after(self, before: u32) -> u32 {
        match self {
            Weight::Add(more) => before.saturating_add(more),
            Weight::Set(weight) => weight,
        }
    }
}

/// A time without a host, by the manager's clock, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outage {
    /// The epoch of the host that ended it.
    pub epoch: u64,
    /// `back_ms` minus the measured length of the outage.
    pub lost_ms: i64,
    /// When the territory was up again.
    pub back_ms: i64,
}

impl Outage {
    /// The decayed weight: half of it after a minute, a third after two. Rounds down, as entries of version 1 do;
    /// [`Rounding::decayed`](crate::decay::Rounding::decayed) covers all versions.
    pub fn decayed(&self, weight: u32) -> u32 {
        let lasted = u64::try_from(self.back_ms.saturating_sub(self.lost_ms)).unwrap_or(0).min(1 << 30);
        (u64::from(weight) * 60_000 / (60_000 + lasted)) as u32
    }
}

/// An event at a migration's source, which the destination repeats.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum News {
    /// A change.
    Change(Change),
    /// An outage of the territory.
    Outage(Outage),
}

/// A part of a copy of a subgraph. The first ones have the head, and the others the edges.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    /// Its number, from 0.
    pub number: u32,
    /// How many there are.
    pub of: u32,
    /// The entry of the source's log with which the copy was made.
    pub lsn: u64,
    /// The last outage that the source had had then, by its epoch.
    pub outage: u64,
    /// The subgraph's head, or its next slice.
    pub head: Option<Head>,
    /// Some edges.
    pub edges: Vec<Edge>,
}

/// A subgraph without its edges.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// How often it has changed, by clients or by outages.
    pub version: u64,
    /// How many changes of clients are remembered.
    pub window: u32,
    /// Their ids, the latest last.
    pub recent: VecDeque<u64>,
    /// Edges that grow.
    pub growing: Growing,
}
