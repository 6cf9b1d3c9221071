//! A weighted directed graph in pages that copies share. A copy costs little, and nothing more until one of the two changes:
//! then a page at a time is written anew. So a territory is captured for a snapshot while it goes on.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A page with more edges is split.
pub(crate) const PAGE_EDGES: usize = 256;

/// An edge.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edge {
    /// The vertex where it begins.
    pub from: u32,
    /// The vertex where it ends.
    pub to: u32,
    /// Never 0.
    pub weight: u32,
}

impl Edge {
    /// Where it begins and ends.
    pub fn ends(&self) -> (u32, u32) {
        (self.from, self.to)
    }

    /// Its part in the digest of a graph.
    pub fn digest(&self) -> u64 {
        mix(mix((u64::from(self.from) << 32) | u64::from(self.to)) ^ u64::from(self.weight))
    }
}

/// A bijection that spreads its input over all bits (splitmix64).
pub fn mix(input: u64) -> u64 {
    let mixed = input.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// The subgraph that has the edges from a vertex, of so many.
pub fn subgraph_of(vertex: u32, subgraphs: u32) -> u32 {
    assert!(subgraphs > 0, "there are subgraphs");
    (mix(u64::from(vertex)) % u64::from(subgraphs)) as u32
}

/// A vertex for a random number. The first ones come much more often: their edges follow a power law, as in a brain.
pub fn hub(random: u64, vertices: u32) -> u32 {
    let square = (random >> 32).pow(2) >> 32;
    ((square * u64::from(vertices)) >> 32) as u32
}

/// Random edges, without end. They may repeat.
#[derive(Clone, Copy, Debug)]
pub struct Draw {
    vertices: u32,
    random: u64,
}

impl Draw {
    /// Edges between so many vertices. Equal seeds draw equal edges.
    pub fn new(vertices: u32, seed: u64) -> Draw {
        // Other seeds begin far away.
        Draw { vertices, random: mix(seed) }
    }

    /// So many different edges, sorted; fewer if there are hardly more.
    pub fn edges(self, count: usize) -> Vec<Edge> {
        let mut edges = BTreeMap::new();
        for edge in self.take(count.saturating_mul(8)) {
            if edges.len() == count {
                break;
            }
            edges.insert(edge.ends(), edge);
        }
        edges.into_values().collect()
    }
}

impl Iterator for Draw {
    type Item = Edge;

    fn next(&mut self) -> Option<Edge> {
        let [from, to, weight] = [1, 2, 3].map(|step| mix(self.random.wrapping_add(step)));
        self.random = self.random.wrapping_add(3);
        Some(Edge { from: hub(from, self.vertices), to: hub(to, self.vertices), weight: 1 + (weight % 100) as u32 })
    }
}

/// A graph.
#[derive(Clone, Debug, Default)]
pub struct Graph {
    /// Sorted edges, by the ends from which on they belong to that page. The first page begins with the least ends.
    pages: BTreeMap<(u32, u32), Arc<Vec<Edge>>>,
    digest: u64,
    count: usize,
}

impl PartialEq for Graph {
    fn eq(&self, other: &Graph) -> bool {
        self.digest == other.digest && self.edges().eq(other.edges())
    }
}

impl Eq for Graph {}

impl Graph {
    /// A number that two different graphs hardly share. It does not depend on the order of changes.
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// All edges, sorted by their ends.
    pub fn edges(&self) -> impl Iterator<Item = &Edge> {
        self.pages.values().flat_map(|page| page.iter())
    }

    /// How many edges there are.
    pub fn count(&self) -> usize {
        self.count
    }

    /// The weight between two vertices; 0 if there is no edge.
    pub fn weight(&self, from: u32, to: u32) -> u32 {
        self.from((from, to)).next().filter(|edge| edge.ends() == (from, to)).map_or(0, |edge| edge.weight)
    }

    /// The edges from these ends on.
    pub fn from(&self, first: (u32, u32)) -> impl Iterator<Item = &Edge> {
        let start = self.pages.range(..=first).next_back().map_or((0, 0), |(start, _)| *start);
        let pages = self.pages.range(start..);
        pages.flat_map(|(_, page)| page.iter()).skip_while(move |edge| edge.ends() < first)
    }

    /// The pages, for copies elsewhere.
    pub fn pages(&self) -> impl ExactSizeIterator<Item = &[Edge]> {
        self.pages.values().map(|page| &page[..])
    }

    /// The keys for [`Graph::page`], in order.
    pub(crate) fn page_starts(&self) -> impl Iterator<Item = (u32, u32)> {
        self.pages.keys().copied()
    }

    pub(crate) fn page(&self, start: (u32, u32)) -> &[Edge] {
        &self.pages[&start]
    }

    /// Changes the weight between two vertices; 0 means that there is no edge.
    pub fn change(&mut self, from: u32, to: u32, weight: impl FnOnce(u32) -> u32) {
        let ends = (from, to);
        let start = self.pages.range(..=ends).next_back().map_or((0, 0), |(start, _)| *start);
        let page = Arc::make_mut(self.pages.entry(start).or_default());
        let found = page.binary_search_by_key(&ends, Edge::ends);
        let before = found.map_or(0, |at| page[at].weight);
        let after = Edge { from, to, weight: weight(before) };
        if let Ok(at) = found {
            self.digest = self.digest.wrapping_sub(page[at].digest());
            self.count -= 1;
        }
        match (found, after.weight) {
            (Ok(at), 0) => _ = page.remove(at),
            (Ok(at), _) => page[at] = after,
            (Err(_), 0) => {}
            (Err(at), _) => page.insert(at, after),
        }
        if after.weight > 0 {
            self.digest = self.digest.wrapping_add(after.digest());
            self.count += 1;
        }
        if page.len() > PAGE_EDGES {
            let rest = page.split_off(PAGE_EDGES / 2);
            // Sorted input never returns to this page, which has room for four times its edges.
            page.shrink_to_fit();
            self.pages.insert(rest[0].ends(), Arc::new(rest));
        } else if page.is_empty() {
            self.pages.remove(&start);
        }
    }

    /// Changes all weights; edges whose weight becomes 0 are removed.
    pub fn change_all(&mut self, weight: impl Fn(u32) -> u32) {
        self.reweigh(|edge| weight(edge.weight));
    }

    /// Like [`Graph::change_all`], for weights that depend on the whole edge.
    pub(crate) fn reweigh(&mut self, weight: impl Fn(Edge) -> u32) {
        self.digest = 0;
        self.count = 0;
        self.pages.retain(|_, page| {
            let edges = Arc::make_mut(page);
            edges.retain_mut(|edge| {
                edge.weight = weight(*edge);
                edge.weight > 0
            });
            self.digest = edges.iter().fold(self.digest, |sum, edge| sum.wrapping_add(edge.digest()));
            self.count += edges.len();
            !edges.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::{Draw, Edge, Graph};
    use proptest::{prop_assert_eq, proptest};
    use std::collections::BTreeMap;

    #[test]
    fn a_random_graph_has_hubs_and_other_seeds_draw_another_one() {
        let edges = Draw::new(1_000, 7).edges(20_000);
        assert_eq!(edges.len(), 20_000);
        let first = edges.iter().filter(|edge| edge.from < 10).count();
        assert!((1_000..3_000).contains(&first), "a tenth begins at a hundredth of the vertices: {first}");
        let ends = |seed| Draw::new(1_000, seed).take(1_000).map(|edge: Edge| edge.ends()).collect::<Vec<_>>();
        let shared = ends(7).iter().filter(|it| ends(10).contains(it)).count();
        assert!(shared < 100, "{shared} of 1000 edges are the same");
        assert_eq!(Draw::new(1, 0).edges(5).len(), 1);
    }

    proptest! {
        #[test]
        fn it_is_a_map_and_its_digest_follows_from_its_edges(changes in proptest::collection::vec((0u32..40, 0u32..40, 0u32..4), 0..900)) {
            let (mut graph, mut model) = (Graph::default(), BTreeMap::new());
            let mut copy = None;
            for (at, (from, to, weight)) in changes.into_iter().enumerate() {
                graph.change(from, to, |_| weight);
                model.insert((from, to), weight);
                if at == 400 {
                    copy = Some((graph.clone(), graph.edges().copied().collect::<Vec<_>>()));
                }
            }
            model.retain(|_, weight| *weight > 0);
            let edges: Vec<_> = graph.edges().map(|edge| ((edge.from, edge.to), edge.weight)).collect();
            let later: Vec<_> = graph.from((20, 5)).map(|edge| (edge.ends(), edge.weight)).collect();
            prop_assert_eq!(later, model.range((20, 5)..).map(|(ends, weight)| (*ends, *weight)).collect::<Vec<_>>());
            prop_assert_eq!(graph.count(), model.len());
            prop_assert_eq!(edges, model.into_iter().collect::<Vec<_>>());
            let mut again = Graph::default();
            for edge in graph.edges() { again.change(edge.from, edge.to, |_| edge.weight); }
            prop_assert_eq!(again.digest(), graph.digest());
            graph.change_all(|weight| weight / 2);
            let mut half = Graph::default();
            for edge in again.edges() { half.change(edge.from, edge.to, |_| edge.weight / 2); }
            prop_assert_eq!(half.digest(), graph.digest());
            prop_assert_eq!(graph.count(), graph.edges().count());
            if let Some((copy, edges)) = copy {
                prop_assert_eq!(copy.edges().copied().collect::<Vec<_>>(), edges);
            }
        }
    }
}
