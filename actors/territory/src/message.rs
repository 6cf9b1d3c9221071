//! The requests between clients, hosts, managers and operators.

use crate::event::{Change, Outage, Part};
use crate::graph::Edge;
use crate::growth::Reason;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU64;

/// A client's request to the host of a subgraph.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The subgraph.
    pub subgraph: u32,
    /// The change; without it, only the version is returned.
    pub change: Option<Change>,
}
component::request!(Request => Reply = "territory.request/1");

/// A change from a source that numbers its changes, and sends the next only after the reply to this one.
///
/// The subgraph remembers each source's highest number for good, so the reply is never [`Reply::TooLate`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Feed {
    /// The subgraph.
    pub subgraph: u32,
    /// Identifies the source, also across its restarts.
    pub source: u64,
    /// Rises with each change, and stays below 2⁶². A change without a new highest number counts as made.
    pub sequence: u64,
    /// Its `since` is ignored. One with a `step` is [`Reply::Refused`].
    pub change: Change,
}
component::request!(Feed => Reply = "territory.feed/1");

impl Feed {
    /// A feed with these fields.
    pub fn new(subgraph: u32, source: u64, sequence: u64, change: Change) -> Feed {
        Feed { subgraph, source, sequence, change }
    }
}

/// Replies to a [`Request`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The change is in the log. The subgraph has this version.
    Done(u64),
    /// The request came too late to know whether its change was made before. It was not made now.
    TooLate(u64),
    /// The change has more than [`EDITS_MAX`](crate::event::EDITS_MAX) edits, or does not fit into a log entry. It was not made.
    TooLong,
    /// The policy allows no further synapse at that vertex.
    Refused,
    /// This host does not have the subgraph.
    Elsewhere,
}

/// Wants an edge to grow between two vertices, which may be in different territories. The reply comes when it has, or will not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mandate {
    /// The id by which a retry is recognised.
    pub id: u64,
    /// The subgraph where the edge begins.
    pub subgraph: u32,
    /// The one where it ends.
    pub peer: u32,
    /// The edge. Its weight is added to what there is.
    pub edge: Edge,
    /// The version of `subgraph` that was known when this was first sent; without it, only the version is returned.
    pub since: Option<u64>,
}
component::request!(Mandate => Mandated = "territory.mandate/1");

/// Replies to [`Mandate`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mandated {
    /// The edge has grown.
    Fulfilled,
    /// It has not, and will not.
    Failed(Reason),
    /// It does not begin to grow. If so many changes have followed since the version that was named, it may have grown before.
    TooLate(u64),
    /// This host does not have the subgraph.
    Elsewhere,
}

impl From<Result<(), Reason>> for Mandated {
    fn from(ended: Result<(), Reason>) -> Self {
        ended.map_or_else(Mandated::Failed, |()| Mandated::Fulfilled)
    }
}

/// Reads some edges of a subgraph, in the order of their ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Read {
    /// The subgraph.
    pub subgraph: u32,
    /// The version of the page before this one. The host keeps it for the last reader, so that changes do not disturb.
    pub version: Option<u64>,
    /// The first edge's ends.
    pub first: (u32, u32),
    /// The last edge's ends.
    pub last: (u32, u32),
}
// `None`: this host does not have the subgraph.
component::request!(Read => Option<Page> = "territory.read/1");

/// The reply to [`Read`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// The subgraph's version. If it is not that of the page before, they do not fit together: read from the start.
    pub version: u64,
    /// The edges.
    pub edges: Vec<Edge>,
    /// The ends of the next edge, if there are more.
    pub next: Option<(u32, u32)>,
}

/// Asks a host what it does, for operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inspect;
component::request!(Inspect => Status = "territory.inspect/1");

/// The reply to [`Inspect`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// The host's current report for the manager.
    pub report: Report,
    /// The host's phase.
    pub phase: Phase,
    /// How many milliseconds it took to take the log over, to read the snapshot, and to read the log after it.
    pub steps_ms: Vec<u64>,
    /// The last log entry that it has applied, and the last one that a snapshot contains.
    pub lsn: (u64, u64),
    /// The subgraphs: number, version and edges.
    pub subgraphs: Vec<(u32, u64, u64)>,
}

/// The phase of a host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// It has no territory.
    #[default]
    Idle,
    /// It takes the log over.
    Fencing,
    /// It reads the snapshot.
    Loading,
    /// It reads the log after the snapshot.
    Replaying,
    /// It serves clients.
    Up,
}

/// A host asks for a part of a subgraph that moves to it. If the other host does not answer, it asks a manager to pass the
/// request on: the managers can often reach both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fetch {
    /// The host that has the subgraph.
    pub host: u32,
    /// The subgraph.
    pub subgraph: u32,
    /// The migration's epoch.
    pub epoch: u64,
    /// The part's number, from 0.
    pub number: u32,
    /// The order by which the destination knows of the migration: the election, and the order's number. The source may not
    /// have heard it yet, and must keep the copy until then.
    pub order: (u64, u64),
}
// `None`: the host has no such copy.
component::request!(Fetch => Option<Part> = "territory.fetch/1");

/// The manager tells a host what it is to do. It says so again and again, and each time the host answers how far it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// The manager's election. Orders of former managers are ignored.
    pub token: u64,
    /// Rises with each order of this manager: they may overtake each other.
    pub number: u64,
    /// The territory that the host serves, if it is to serve one.
    pub duty: Option<Duty>,
}
component::request!(Order => Report = "territory.order/1");

/// An [`Order`], and the setting that a host needs to log its outage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FullOrder {
    /// The order.
    pub order: Order,
    /// The manager's `decay_time`.
    pub decay_ms: NonZeroU64,
}
component::request!(FullOrder => Report = "territory.order/3");

/// An order while some readers of the logs may be of 0.1.2. An upgraded host logs its outage without decay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpgradeOrder(pub FullOrder);
component::request!(UpgradeOrder => Report = "territory.order/2");

/// Asks a node for the newest [entry version](crate::entry) that it reads.
///
/// A manager that finds the format of 0.1.2 on record sends [`UpgradeOrder`]s until every reader of the logs has replied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Format;
component::request!(Format => u8 = "territory.format/1");

/// The reply to [`Format`].
pub(crate) const FORMAT: u8 = 4;

/// The assignment of a territory to a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Duty {
    /// The territory.
    pub territory: u32,
    /// Rises each time that the territory gets a host.
    pub epoch: u64,
    /// The incarnation of the host that is meant. After a restart, it no longer has the territory.
    pub incarnation: u64,
    /// The outage that this host has ended.
    pub outage: Option<Outage>,
    /// How many subgraphs there are.
    pub subgraphs: u32,
    /// The subgraphs that this territory creates.
    pub founds: Vec<u32>,
    /// Migrations from and to this territory.
    pub moves: Vec<Move>,
    /// The newest policies, with their numbers. The host takes over the last one that it can read.
    pub policies: Vec<(u64, String)>,
}

/// A migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    /// The subgraph.
    pub subgraph: u32,
    /// The migration's epoch.
    pub epoch: u64,
    /// The source.
    pub from: u32,
    /// The host that serves it.
    pub host: Option<u32>,
    /// The destination.
    pub to: u32,
    /// Whether the route leads to the destination.
    pub flipped: bool,
    /// The entry of the source's log up to which the destination has everything, as far as the manager has heard.
    pub acknowledged: u64,
}

/// A host's reply to an order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The election of the last manager that it has heard.
    pub token: u64,
    /// Which start of the host this is.
    pub incarnation: u64,
    /// The territory and its epoch.
    pub serves: Option<(u32, u64)>,
    /// Whether it has read the whole log.
    pub is_up: bool,
    /// The epoch of the last outage in the log.
    pub outage: u64,
    /// The policy in force.
    pub policy: u64,
    /// Policies that it cannot read.
    pub refused: Vec<u64>,
    /// The migrations.
    pub moves: Vec<Progress>,
}

/// How far a migration is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The subgraph.
    pub subgraph: u32,
    /// The migration's epoch.
    pub epoch: u64,
    /// How far it is.
    pub stage: Stage,
}

/// How far a migration is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// The source has a copy, as of this entry of its log.
    Copied(u64),
    /// The subgraph no longer belongs to the source.
    Left,
    /// The destination lacks a part of the copy, and the source does not have it any more.
    Lost,
    /// The destination has the copy, and everything up to this entry of the source's log.
    Follows(u64),
    /// The subgraph belongs to the destination.
    Joined,
}

/// An operator wants a subgraph to be in a territory. The reply comes when it is there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relocate {
    /// The subgraph.
    pub subgraph: u32,
    /// The territory.
    pub to: u32,
}
component::request!(Relocate => Relocated = "territory.relocate/1");

/// Replies to [`Relocate`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Relocated {
    /// It is there.
    Done,
    /// Another operator is moving it elsewhere, or there is no such territory.
    Taken,
    /// Another manager is the elected one.
    NotElected,
}

/// An operator wants a policy to be in force: see [`crate::policy`]. The reply comes when all
/// territories follow it, and says which number it has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ordain {
    /// The id by which a retry is recognised.
    pub id: u64,
    /// Its text.
    pub rules: String,
}
// `None`: another manager is the elected one.
component::request!(Ordain => Option<u64> = "territory.ordain/1");
