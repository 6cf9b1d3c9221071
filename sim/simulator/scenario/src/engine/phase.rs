//! How far a run has got, and how it has ended.

use crate::failure::panics;
use crate::finding::Finding;
use crate::judge::Judge;
use contract::{Duration, Observed, Time};
use kernel::World;

/// The phase of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The safety phase: faults occur until then.
    Storm(Time),
    /// The liveness phase: the system, or a core of it, is healed and must converge by then.
    Calm(Time),
    /// The run is over.
    Over(End),
}

/// How a run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// The healed system converged, and no invariant was broken.
    Converged,
    /// It did not converge, and need not: see [`crate::Scenario::hopeless`]. Or a knob was at a far end of its range.
    Hopeless,
    /// An invariant was broken: see [`Judge::violation`].
    Violated,
    /// Time ran out while some oracle was still waiting.
    NotConverged,
    /// The run used up its events; some actor probably loops.
    Exhausted,
    /// The alarm ended the run.
    Late,
    /// An actor panicked.
    Panicked(panics::Caught),
}

/// A finished run.
pub struct Ended {
    /// The final state of the world.
    pub world: World,
    /// The oracles and what they have seen.
    pub judge: Judge,
    /// How it ended.
    pub end: End,
    /// When the system was healed, if it was.
    pub healed_at: Option<Time>,
    /// What the run itself has found, besides its oracles.
    pub(crate) findings: Vec<Finding>,
    /// Which core was healed in a liveness check, and which processes wait for which.
    pub(crate) circumstances: Vec<Finding>,
    /// How long the watch took, if it has ended.
    pub(crate) watched_for: Option<Duration>,
    /// All facts, if they were recorded.
    pub history: Vec<Observed>,
}
