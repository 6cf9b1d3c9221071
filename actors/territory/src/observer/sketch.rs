//! Which vertices are connected: in a subgraph, for the observer, and in all sketches together.

use crate::graph::{Graph, mix, subgraph_of};
use crate::observer::message::{Group, Sketch};
use std::collections::BTreeMap;

/// Vertices that a sketch may have.
const MOST: usize = 20_000;
/// If only some vertices are kept, smaller parts may only seem to be apart.
const LEAST: u64 = 32;

/// Sets of vertices that are connected (union by size).
#[derive(Clone, Debug)]
pub struct Parts {
    /// Sorted.
    vertices: Vec<u32>,
    /// For each vertex another one in its set, or itself.
    parents: Vec<u32>,
    sizes: Vec<u32>,
}

impl Parts {
    /// Each of these vertices alone.
    pub fn new(mut vertices: Vec<u32>) -> Parts {
        vertices.sort_unstable();
        vertices.dedup();
        let parents = (0..vertices.len() as u32).collect();
        Parts { sizes: vec![1; vertices.len()], vertices, parents }
    }

    /// Connects two vertices.
    pub fn join(&mut self, one: u32, other: u32) {
        let [mut one, mut other] = [one, other].map(|vertex| self.root(self.place(vertex)));
        if self.sizes[one] < self.sizes[other] {
            (one, other) = (other, one);
        }
        if one != other {
            self.parents[other] = one as u32;
            self.sizes[one] += self.sizes[other];
        }
    }

    /// Names the set of a vertex.
    pub fn of(&mut self, vertex: u32) -> usize {
        self.root(self.place(vertex))
    }

    /// How many vertices each set has, by its name.
    pub fn sizes(&self) -> BTreeMap<usize, u64> {
        let is_root = |(place, parent): &(usize, &u32)| *place == **parent as usize;
        self.parents
            .iter()
            .enumerate()
            .filter(is_root)
            .map(|(place, _)| (place, u64::from(self.sizes[place])))
            .collect()
    }

    fn place(&self, vertex: u32) -> usize {
        self.vertices.binary_search(&vertex).unwrap_or_else(|_| panic!("vertex {vertex} is one of them"))
    }

    fn root(&mut self, mut place: usize) -> usize {
        while self.parents[place] as usize != place {
            // Halves the way for the next time.
            self.parents[place] = self.parents[self.parents[place] as usize];
            place = self.parents[place] as usize;
        }
        place
    }
}

/// Whether a vertex is kept at this level.
pub fn is_kept(vertex: u32, level: u32) -> bool {
    mix(u64::from(vertex)).leading_zeros() >= level
}

/// The least number of vertices with which a part is seen at this level.
pub fn least(level: u32) -> u64 {
    if level == 0 { 1 } else { LEAST << level }
}

/// Sketches one of so many subgraphs.
pub fn sketch(graph: &Graph, subgraphs: u32) -> Sketch {
    sketch_within(graph, subgraphs, MOST)
}

/// Like [`sketch`], with at most so many vertices.
pub(crate) fn sketch_within(graph: &Graph, subgraphs: u32, vertices: usize) -> Sketch {
    let mut parts = Parts::new(graph.edges().flat_map(|edge| [edge.from, edge.to]).collect());
    let mut weights = BTreeMap::<u32, u64>::new();
    for edge in graph.edges() {
        parts.join(edge.from, edge.to);
        *weights.entry(subgraph_of(edge.to, subgraphs)).or_default() += u64::from(edge.weight);
    }
    let count = |level| parts.vertices.iter().filter(|vertex| is_kept(**vertex, level)).count();
    let level = (0..u64::BITS).find(|level| count(*level) <= MOST.min(vertices)).unwrap_or(0);
    let mut groups = BTreeMap::<usize, Group>::new();
    let mut sources = graph.edges().map(|edge| edge.from).peekable();
    for vertex in parts.vertices.clone() {
        // The edges are sorted, too.
        let is_source = sources.peek() == Some(&vertex);
        while sources.next_if_eq(&vertex).is_some() {}
        if is_kept(vertex, level) {
            let group = groups.entry(parts.of(vertex)).or_default();
            if is_source { &mut group.sources } else { &mut group.others }.push(vertex);
        }
    }
    let groups = groups.into_values().collect();
    let weights = weights.into_iter().collect();
    Sketch { edges: graph.count() as u64, level, groups, weights, ..Sketch::default() }
}
