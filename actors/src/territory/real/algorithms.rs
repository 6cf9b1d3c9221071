//! How a graph is connected.

use super::Edge;
use petgraph::algo;
use petgraph::graphmap::DiGraphMap;

/// The most that a step along an edge can cost: see [`strongest_path`].
const COST: u64 = 1 << 32;

/// A graph in numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Vertices with an edge.
    pub vertices: usize,
    /// Edges.
    pub edges: usize,
    /// The sum of their weights.
    pub weight: u64,
    /// Parts without an edge between them.
    pub components: usize,
    /// Parts in which every vertex can be reached from every other one.
    pub strong_components: usize,
    /// The vertices with the most edges, with the number of these, which counts an edge to itself twice.
    pub hubs: Vec<(u32, usize)>,
}

/// A graph for the algorithms of `petgraph`.
pub fn graph(edges: &[Edge]) -> DiGraphMap<u32, u32> {
    DiGraphMap::from_edges(edges.iter().map(|edge| (edge.from, edge.to, edge.weight)))
}

/// Describes a graph; with so many of its hubs.
pub fn summary(edges: &[Edge], hubs: usize) -> Summary {
    let graph = graph(edges);
    let mut degrees: Vec<(u32, usize)> = graph
        .nodes()
        .map(|vertex| {
            let count = |direction| graph.neighbors_directed(vertex, direction).count();
            (vertex, count(petgraph::Direction::Outgoing) + count(petgraph::Direction::Incoming))
        })
        .collect();
    degrees.sort_unstable_by_key(|(vertex, degree)| (usize::MAX - degree, *vertex));
    degrees.truncate(hubs);
    Summary {
        vertices: graph.node_count(),
        edges: edges.len(),
        weight: edges.iter().map(|edge| u64::from(edge.weight)).sum(),
        components: algo::connected_components(&graph),
        strong_components: algo::kosaraju_scc(&graph).len(),
        hubs: degrees,
    }
}

/// The path on which the edges are strongest: the sum of the inverses of its weights is the least.
pub fn strongest_path(edges: &[Edge], from: u32, to: u32) -> Option<Vec<u32>> {
    let graph = graph(edges);
    if !graph.contains_node(from) || !graph.contains_node(to) {
        return None;
    }
    let cost = |(_, _, weight): (u32, u32, &u32)| COST / u64::from(*weight);
    algo::astar(&graph, from, |vertex| vertex == to, cost, |_| 0).map(|(_, path)| path)
}

#[cfg(test)]
mod tests {
    use super::{strongest_path, summary};
    use crate::territory::real::Edge;

    #[test]
    fn a_graph_is_described() {
        let edges = [(1, 2, 9), (2, 3, 9), (1, 3, 2), (3, 3, 1), (7, 8, 5)];
        let edges = edges.map(|(from, to, weight)| Edge { from, to, weight });
        let summary = summary(&edges, 1);
        assert_eq!((summary.vertices, summary.edges, summary.weight), (5, 5, 26));
        assert_eq!((summary.components, summary.strong_components, &summary.hubs[..]), (2, 5, &[(3, 4)][..]));
        assert_eq!(strongest_path(&edges, 1, 3), Some(vec![1, 2, 3]));
        assert_eq!((strongest_path(&edges, 3, 1), strongest_path(&edges, 1, 99)), (None, None));
    }
}
