//! How an edge grows between two subgraphs, which may be in different territories: the synaptic handshake.
//!
//! ```text
//!   source's log:       Begin ----------------------> Grow, or Fail ------------------------> End
//!                          \                         /             \                         /
//!   destination's log:      Reserve: held, or refused               Confirm, or Cancel -----+
//! ```
//!
//! Each step is a [change](crate::event::Change) of one of the two subgraphs, so it is made once, and moves with the subgraph. The
//! steps themselves are what remains of a host that is lost: the next one goes on. The edge exists from `Grow` on. After
//! `Fail`, the destination releases its reservation, and rejects one that arrives late.

use crate::graph::{Edge, mix};
use crate::planted::{Defect, Planted};
use crate::slices::{NUMBER_BYTES, Slices};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// The highest sequence number of a [feed](crate::message::Feed).
pub(crate) const SEQUENCE_MAX: u64 = (1 << 62) - 1;
/// Added to a sequence number in `Growing::settled`. No subgraph reaches such a version, so it is never forgotten.
const FED: u64 = 1 << 63;

/// An edge that grows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(alias = "Saga")]
pub struct Growth {
    /// The edge. Its weight is added to what there is.
    pub edge: Edge,
    /// The subgraph of the vertex where it ends.
    pub peer: u32,
    /// The policy by which both sides decide.
    pub epoch: u64,
    /// The outcome, once it is decided.
    pub ended: Option<Result<(), Reason>>,
}

/// Why an edge has not grown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// The policy allows no such edge.
    Policy,
    /// The vertex where it would end has as many synapses as the policy allows.
    Peer,
    /// The other side has not decided in time.
    Timeout,
}

impl Reason {
    /// The code in `mandate.fulfillment.failed`, and what it means.
    pub fn code(self) -> (&'static str, &'static str) {
        match self {
            Reason::Policy => ("POLICY_REJECTION", "the policy allows no edge with such a weight"),
            Reason::Peer => ("PEER_REJECTION", "max_degree_policy_exceeded"),
            Reason::Timeout => ("TIMEOUT", "the other territory has not answered in time"),
        }
    }
}

/// A step of a saga, which a change carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// The source has been told to grow an edge.
    Begin(Growth),
    /// The edge has grown: it is an edit of the same change.
    Grow,
    /// The saga is aborted: the edge is not added.
    Fail(Reason),
    /// The destination has learned the outcome.
    End,
    /// The destination holds a synapse at this vertex, unless it has `most` of them.
    Reserve {
        /// The vertex.
        vertex: u32,
        /// The source's policy.
        epoch: u64,
        /// That policy's limit. It is logged, so that a replay under a later policy decides the same.
        most: u32,
    },
    /// The synapse stays.
    Confirm,
    /// The synapse goes, or never comes.
    Cancel,
}

impl Step {
    /// The id of the change that makes this step of a growth. If it came too late, it is made anew, with a later `since`.
    pub fn id(&self, growth: u64, since: u64) -> u64 {
        let kind = match self {
            Step::Grow => 0,
            Step::Begin(_) => 1,
            Step::Fail(_) => 2,
            Step::End => 3,
            Step::Reserve { .. } => 4,
            Step::Confirm => 5,
            Step::Cancel => 6,
        };
        mix(growth ^ mix(kind ^ mix(since)))
    }

    /// Its word in facts.
    pub fn word(&self) -> &'static str {
        match self {
            Step::Begin(_) => "begin",
            Step::Grow => "grow",
            Step::Fail(_) => "fail",
            Step::End => "end",
            Step::Reserve { .. } => "reserve",
            Step::Confirm => "confirm",
            Step::Cancel => "cancel",
        }
    }
}

/// A subgraph's state of the edges that grow from or to its vertices.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Growing {
    /// Edges that grow from here, by the growth's id.
    pub open: BTreeMap<u64, Growth>,
    /// How the last ones ended, the latest last.
    past: VecDeque<(u64, Result<(), Reason>)>,
    /// The vertices with a synapse that is held.
    pub held: BTreeMap<u64, u32>,
    /// Growths whose synapse stays or goes for good, and since which version. Their reservations may still be on the way.
    /// Also the highest sequence number of each feed's source, because the stored encoding has no room for another map.
    settled: BTreeMap<u64, u64>,
    /// How many synapses each vertex has from growths.
    pub synapses: BTreeMap<u32, u32>,
}

/// The place of a change among those of its source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position {
    pub source: u64,
    pub sequence: u64,
}

impl Growing {
    /// How a growth has ended, as far as this is remembered.
    pub fn outcome(&self, growth: u64) -> Option<Result<(), Reason>> {
        let past = || self.past.iter().find(|(id, _)| *id == growth).map(|(_, ended)| *ended);
        self.open.get(&growth).map_or_else(past, |it| it.ended)
    }

    /// Whether a growth is known here, at its source.
    pub fn knows(&self, growth: u64) -> bool {
        self.open.contains_key(&growth) || self.past.iter().any(|(id, _)| *id == growth)
    }

    /// Takes a step. `version` is the subgraph's before it, and so many changes are remembered.
    pub fn take(&mut self, growth: u64, step: &Step, (version, window): (u64, u32), planted: Planted) {
        match *step {
            Step::Begin(it) if !self.knows(growth) => _ = self.open.insert(growth, it),
            Step::Begin(_) => {}
            Step::Grow => self.end(growth, Ok(())),
            Step::Fail(reason) => self.end(growth, Err(reason)),
            Step::End => {
                if let Some(Growth { ended: Some(ended), .. }) = self.open.remove(&growth) {
                    self.past.push_back((growth, ended));
                    self.past.drain(..self.past.len().saturating_sub(window as usize));
                }
            }
            Step::Reserve { vertex, most, .. } => {
                let count = self.synapses.get(&vertex).copied().unwrap_or(0);
                if count < most && !self.settled.contains_key(&growth) && !self.held.contains_key(&growth) {
                    self.synapses.insert(vertex, count + 1);
                    self.held.insert(growth, vertex);
                }
            }
            Step::Confirm => {
                self.held.remove(&growth);
                self.settle(growth, version, window);
            }
            Step::Cancel => {
                if let Some(vertex) = self.held.remove(&growth) {
                    match self.synapses.remove(&vertex) {
                        Some(count) if count > 1 => _ = self.synapses.insert(vertex, count - 1),
                        count => assert!(count == Some(1), "what is held is counted"),
                    }
                }
                if planted.has(Defect::ReservesAfterCancel) {
                    return;
                }
                self.settle(growth, version, window);
            }
        }
    }

    /// Notes how far a source has come. Returns whether that is further than before.
    pub(crate) fn advance(&mut self, Position { source, sequence }: Position) -> bool {
        // Hashed, so that it meets no growth that a program numbers from 0.
        let highest = self.settled.entry(mix(source ^ FED)).or_default();
        let next = FED + sequence.min(SEQUENCE_MAX);
        std::mem::replace(highest, next.max(*highest)) < next
    }

    /// Distributes its items over slices.
    pub(crate) fn split(&self, slices: &mut Slices) {
        let Growing { open, past, held, settled, synapses } = self;
        for (id, growth) in open {
            slices.with_room(5 * NUMBER_BYTES).growing.open.insert(*id, *growth);
        }
        for ended in past {
            slices.with_room(2 * NUMBER_BYTES).growing.past.push_back(*ended);
        }
        for (id, vertex) in held {
            slices.with_room(2 * NUMBER_BYTES).growing.held.insert(*id, *vertex);
        }
        for (id, version) in settled {
            slices.with_room(2 * NUMBER_BYTES).growing.settled.insert(*id, *version);
        }
        for (vertex, count) in synapses {
            slices.with_room(NUMBER_BYTES + 1).growing.synapses.insert(*vertex, *count);
        }
    }

    /// Adds the items of the next slice.
    pub(crate) fn join(&mut self, Growing { open, past, held, settled, synapses }: Growing) {
        self.open.extend(open);
        self.past.extend(past);
        self.held.extend(held);
        self.settled.extend(settled);
        self.synapses.extend(synapses);
    }

    /// From now on, no reservation of this growth has an effect. Those that are on their way were sent before this version, and
    /// come too late once so many changes have followed.
    fn settle(&mut self, growth: u64, version: u64, window: u32) {
        self.settled.retain(|_, at| *at + u64::from(window) >= version);
        self.settled.insert(growth, version);
    }

    fn end(&mut self, growth: u64, ended: Result<(), Reason>) {
        if let Some(it) = self.open.get_mut(&growth) {
            assert!(it.ended.is_none_or(|before| before == ended), "a growth ends in one way");
            it.ended = Some(ended);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Growing, Growth, Reason, Step};
    use crate::graph::Edge;
    use crate::planted::Planted;
    use std::collections::BTreeSet;

    const RESERVE: Step = Step::Reserve { vertex: 2, epoch: 1, most: 2 };

    #[test]
    fn a_synapse_is_held_once_and_no_more_than_the_policy_allows() {
        let mut growing = Growing::default();
        for growth in [7, 7, 8, 9] {
            growing.take(growth, &RESERVE, (0, 9), Planted::default());
        }
        assert_eq!((growing.synapses[&2], growing.held.len()), (2, 2));
        growing.take(7, &Step::Confirm, (0, 9), Planted::default());
        growing.take(7, &Step::Cancel, (0, 9), Planted::default());
        growing.take(7, &RESERVE, (0, 9), Planted::default());
        assert_eq!(
            (growing.synapses[&2], growing.held.len()),
            (2, 1),
            "what was confirmed stays, and is not held again"
        );
        growing.take(8, &Step::Cancel, (0, 9), Planted::default());
        growing.take(9, &RESERVE, (0, 9), Planted::default());
        assert_eq!((growing.synapses[&2], growing.held.contains_key(&9)), (2, true));
    }

    #[test]
    fn a_reservation_that_arrives_after_its_cancellation_holds_nothing() {
        let mut growing = Growing::default();
        growing.take(7, &Step::Cancel, (5, 9), Planted::default());
        growing.take(7, &RESERVE, (6, 9), Planted::default());
        assert_eq!((growing.synapses.len(), growing.held.len()), (0, 0));
        growing.take(8, &Step::Cancel, (15, 9), Planted::default());
        assert_eq!(growing.settled.len(), 1, "what can no longer arrive is forgotten");
    }

    #[test]
    fn the_source_remembers_how_it_ended() {
        let mut growing = Growing::default();
        let growth = Growth { edge: Edge { from: 1, to: 2, weight: 3 }, peer: 4, epoch: 1, ended: None };
        growing.take(7, &Step::Begin(growth), (0, 1), Planted::default());
        assert_eq!((growing.knows(7), growing.outcome(7)), (true, None));
        growing.take(7, &Step::Fail(Reason::Peer), (1, 1), Planted::default());
        growing.take(7, &Step::End, (2, 1), Planted::default());
        growing.take(7, &Step::Begin(growth), (3, 1), Planted::default());
        assert_eq!((growing.outcome(7), growing.open.len()), (Some(Err(Reason::Peer)), 0), "it does not begin again");
        assert_eq!(growing.outcome(8), None);
    }

    #[test]
    fn each_step_has_its_own_id() {
        let growth = Growth { edge: Edge { from: 1, to: 2, weight: 3 }, peer: 4, epoch: 1, ended: None };
        let steps = [
            Step::Begin(growth),
            Step::Grow,
            Step::Fail(Reason::Timeout),
            Step::End,
            RESERVE,
            Step::Confirm,
            Step::Cancel,
        ];
        let ids: BTreeSet<u64> = steps
            .iter()
            .flat_map(|step| [(7, 1), (8, 1), (7, 2)].map(|(growth, since)| step.id(growth, since)))
            .collect();
        assert_eq!(ids.len(), 3 * steps.len());
        assert!(steps.iter().all(|step| !step.word().is_empty()));
    }
}
