//! The facts that hosts and managers emit for the oracles.

use crate::event::{Change, Edit, Event, Outage, Weight};
use component::facts::Field;
use contract::Value;

/// Written as a list: from, to, the weight, and 1 if it is added to the one before.
impl Field for Edit {
    fn into_value(self) -> Option<Value> {
        let (weight, is_added) = match self.weight {
            Weight::Add(weight) => (weight, 1),
            Weight::Set(weight) => (weight, 0),
        };
        vec![self.from, self.to, weight, is_added].into_value()
    }
    fn from_value(value: Option<&Value>) -> Option<Self> {
        let [from, to, weight, is_added] = Vec::from_value(value)?.try_into().ok()?;
        let weight = if is_added == 0 { Weight::Set(weight) } else { Weight::Add(weight) };
        Some(Edit { from, to, weight })
    }
}

component::facts! {
    /// Facts about territories. Hosts state each entry of a log, in order, whenever they read it.
    pub enum Fact {
        /// The log's entry founds a subgraph.
        Founded { territory: u32, lsn: u64, subgraph: u32, window: u32 } = "territory.founded",
        /// The log's entry changes a subgraph.
        Changed { territory: u32, lsn: u64, subgraph: u32, id: u64, since: u64, edits: Vec<Edit> } = "territory.changed",
        /// The log's entry is about an outage.
        Recovered { territory: u32, lsn: u64, epoch: u64, lasted: u64 } = "territory.recovered",
        /// The log's entry hands a subgraph over.
        Left { territory: u32, lsn: u64, subgraph: u32, epoch: u64 } = "territory.left",
        /// The log's entry takes a subgraph over.
        Joined { territory: u32, lsn: u64, subgraph: u32, epoch: u64 } = "territory.joined",
        /// The log's entry changes no subgraph that belongs to the territory.
        Other { territory: u32, lsn: u64 } = "territory.other",
        /// With this entry, the subgraph has this version and digest.
        Holds { territory: u32, lsn: u64, subgraph: u32, version: u64, digest: u64 } = "territory.holds",
        /// A host has the log. The next record gets this LSN.
        Opened { territory: u32, epoch: u64, next: u64 } = "territory.opened",
        /// The host serves its territory. It knows the log up to this entry.
        Up { territory: u32, epoch: u64, lsn: u64 } = "territory.up",
        /// How long the steps of the recovery took: taking the log over, reading the snapshot, and reading the log after it.
        Recovery { territory: u32, fence_ms: u64, load_ms: u64, replay_ms: u64 } = "territory.recovery",
        /// A client has read all edges. They have this digest.
        Seen { subgraph: u32, version: u64, digest: u64 } = "territory.seen",
        /// A client was told that its change was made.
        Told { subgraph: u32, id: u64 } = "territory.told",
        /// With this entry, the territory has this policy.
        Ruled { territory: u32, lsn: u64, epoch: u64 } = "territory.ruled",
        /// An elected manager has numbered a policy.
        Ordained { epoch: u64, rules: String } = "territory.ordained",
        /// With this version, a subgraph has taken a step of a growth. The epoch is that of the policy by which it was decided. All
        /// its vertices together have so many synapses from growths.
        Step { subgraph: u32, version: u64, growth: u64, step: String, epoch: u64, held: bool, synapses: u64 } = "territory.step",
        /// The saga for an edge has failed.
        Unfulfilled {
            event_id: String, source_territory: String, mandate_id: String, reason_code: String, details: String,
        } = "mandate.fulfillment.failed",
        /// An egress knows that the stream has everything up to this entry.
        Published { territory: u32, lsn: u64 } = "territory.published",
        /// An egress lets the log forget everything up to this entry.
        Checkpoint { territory: u32, lsn: u64 } = "territory.checkpoint",
        /// A proxy has read from the stream that a subgraph has a version; `stands` if not what led to it.
        Streamed { territory: u32, subgraph: u32, version: u64, stands: bool } = "territory.streamed",
        /// The stream no longer has what a proxy wanted to read next. It forgets everything.
        Missed {} = "territory.missed",
        /// A proxy tells the edges from a vertex, which have this digest. It promises that they are not older than the bound.
        Terminals { subgraph: u32, hub: u32, version: u64, digest: u64, bound_ms: u64, age_ms: u64 } = "territory.terminals",
        /// A shadow's copy of a subgraph is so, as of this entry, whatever it has tried.
        Shadowed { territory: u32, lsn: u64, subgraph: u32, version: u64, digest: u64 } = "territory.shadowed",
        /// This is what a shadow says of the other log, and what is right.
        Appraised { territory: u32, verdict: String, right: String } = "territory.appraised",
        /// An observer sees the graph in so many parts, and this weight between territories, as of a time that is no longer ago. So
        /// many of the edges that it has proposed are still wanted. The age is the greatest number if it does not know all subgraphs.
        Surveyed { components: u64, crossing: u64, age_ms: u64, growing: u64 } = "territory.surveyed",
        /// An observer proposes an edge, because a part with so many vertices is apart from the rest.
        Proposed { growth: u64, from: u32, to: u32, size: u64 } = "territory.proposed",
        /// The manager's record says this about a migration; `before` is the state from which this manager has led it on.
        Moving { subgraph: u32, epoch: u64, state: String, before: Option<String>, revision: u64 } = "territory.moving",
        /// A manager has written in this revision.
        Managed { token: u64, revision: u64 } = "territory.managed",
    }
}

impl Fact {
    /// The territory and the entry, if the fact is about an entry of a log.
    pub fn entry(&self) -> Option<(u32, u64)> {
        match *self {
            Fact::Founded { territory, lsn, .. }
            | Fact::Changed { territory, lsn, .. }
            | Fact::Recovered { territory, lsn, .. }
            | Fact::Left { territory, lsn, .. }
            | Fact::Joined { territory, lsn, .. }
            | Fact::Other { territory, lsn } => Some((territory, lsn)),
            _ => None,
        }
    }

    /// Says what an entry of a log does.
    pub fn of(territory: u32, lsn: u64, event: &Event) -> Fact {
        match event {
            &Event::Founded { subgraph, window } => Fact::Founded { territory, lsn, subgraph, window },
            Event::Changed(subgraph, change) => {
                let Change { id, since, edits, .. } = change;
                Fact::Changed { territory, lsn, subgraph: *subgraph, id: *id, since: *since, edits: edits.clone() }
            }
            &Event::Recovered(Outage { epoch, lost_ms, back_ms }) => {
                let lasted = u64::try_from(back_ms.saturating_sub(lost_ms)).unwrap_or(0);
                Fact::Recovered { territory, lsn, epoch, lasted }
            }
            &Event::Left(subgraph, epoch) => Fact::Left { territory, lsn, subgraph, epoch },
            &Event::Joined(subgraph, epoch) => Fact::Joined { territory, lsn, subgraph, epoch },
            Event::Arrived { .. } | Event::Followed { .. } | Event::Ruled(..) | Event::Passed(_) => {
                Fact::Other { territory, lsn }
            }
        }
    }
}

component::facts! {
    /// The facts from which an oracle checks the length of outages.
    pub(crate) enum OutageFact {
        /// A manager has read the records, and leads.
        Leads { token: u64 } = "territory.manager",
        /// Since its last statement, it has heard no serving host of the `silent` territories. The `settled` ones had a host,
        /// and no outage left to log.
        Watched { token: u64, silent: Vec<u32>, settled: Vec<u32> } = "territory.watched",
        /// It has given a territory to a host.
        Appointed { token: u64, territory: u32, epoch: u64 } = "territory.appointed",
        /// A log has an outage of so many milliseconds.
        Recovered { territory: u32, epoch: u64, lasted: u64 } = "territory.recovered",
    }
}
