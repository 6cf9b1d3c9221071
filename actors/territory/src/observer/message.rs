//! The requests from and to the observer.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Asks a host for sketches of subgraphs that have changed. What is lost on the way comes with a later answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survey {
    /// The observer's knowledge of each subgraph: its territory and its version.
    pub known: BTreeMap<u32, (u32, u64)>,
    /// The last subgraph that this host has sketched: the others have their turn.
    pub after: u32,
}
// `None`: the host serves no territory.
component::request!(Survey => Option<Seen> = "territory.survey/1");

/// The reply to [`Survey`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seen {
    /// The host's territory, and how many hosts that has had. The replies of earlier ones are out of date.
    pub host: (u32, u64),
    /// How many subgraphs there are.
    pub subgraphs: u32,
    /// The host's subgraphs that are still as the observer knows them.
    pub current: Vec<u32>,
    /// The subgraphs that have changed, as far as there is room.
    pub sketches: Vec<Sketch>,
}

/// A subgraph's contribution to the picture of the whole graph. It replaces the one before, so it does not matter how many were
/// lost, and those of all subgraphs together show which vertices are connected.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sketch {
    /// The subgraph.
    pub subgraph: u32,
    /// The territory that has it.
    pub territory: u32,
    /// Its version.
    pub version: u64,
    /// How many edges it has.
    pub edges: u64,
    /// If it has too many vertices, only those are kept whose hash begins with so many zero bits.
    pub level: u32,
    /// Vertices that its edges connect.
    pub groups: Vec<Group>,
    /// The weight of the edges to each subgraph.
    pub weights: Vec<(u32, u64)>,
}

impl Sketch {
    /// How many vertices it names.
    pub fn vertices(&self) -> usize {
        self.groups.iter().map(|group| group.sources.len() + group.others.len()).sum()
    }
}

/// Vertices that are connected by the edges of a subgraph.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// The vertices where its edges begin.
    pub sources: Vec<u32>,
    /// The others.
    pub others: Vec<u32>,
}

/// Asks an observer for its picture of the graph.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Look;
component::request!(Look => Overview = "territory.overview/1");

/// The graph as an observer sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overview {
    /// How many vertices each connected part has, the largest first. At most [`Overview::PARTS`] are told.
    pub components: Vec<u64>,
    /// How many connected parts there are.
    pub count: u64,
    /// Parts with fewer vertices are not seen.
    pub least: u64,
    /// For each subgraph its territory and its edges.
    pub subgraphs: BTreeMap<u32, (u32, u64)>,
    /// The weight of the edges from one subgraph to another.
    pub weights: Vec<(u32, u32, u64)>,
    /// When the subgraph that was heard of least recently was heard of, in milliseconds before now. It includes a
    /// margin for a slow clock.
    pub age_ms: u64,
}

impl Overview {
    /// The most parts whose sizes are told.
    pub const PARTS: usize = 10;

    /// The weight of the edges that lead from one territory to another, if the subgraphs were where `place` says.
    pub fn crossing(&self, place: impl Fn(u32) -> Option<u32>) -> u64 {
        let crosses = |(from, to, _): &&(u32, u32, u64)| place(*from) != place(*to);
        self.weights.iter().filter(crosses).map(|(.., weight)| weight).sum()
    }
}
