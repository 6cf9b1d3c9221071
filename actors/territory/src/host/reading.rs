//! Serves readers and observers from memory.

use super::Seat;
use crate::graph::Edge;
use crate::limits::Limits;
use crate::message::{Duty, Page, Read};
use crate::observer::message::{Seen, Sketch, Survey};
use crate::observer::sketch::sketch_within;
use crate::state::Subgraph;

/// A reply to an observer ends with the sketch that reaches this many vertices.
const SURVEY_VERTICES: usize = 10_000;

impl Seat {
    /// Some edges of a subgraph; `None` if it is not here.
    pub(super) fn read(&mut self, Read { subgraph, version, first, last }: Read, limits: Limits) -> Option<Page> {
        let current = self.state.subgraphs.get(&subgraph)?;
        let kept = self.clients.reads.get(&subgraph).filter(|kept| version == Some(kept.head.version));
        let found = kept.unwrap_or(current);
        let mut rest = found.graph.from(first).take_while(|edge| edge.ends() <= last);
        let edges = rest.by_ref().take(self.config.page_edges.min(limits.page_edges())).copied().collect();
        let page = Page { version: found.head.version, edges, next: rest.next().map(Edge::ends) };
        drop(rest);
        if page.next.is_some() && kept.is_none() {
            self.clients.reads.insert(subgraph, current.clone());
        } else if page.next.is_none() && kept.is_some() {
            self.clients.reads.remove(&subgraph);
        }
        Some(page)
    }

    /// Sketches the next subgraphs that have changed since the observer saw them.
    pub(super) fn survey(&self, Survey { known, after }: &Survey, limits: Limits) -> Seen {
        let Duty { territory, epoch, subgraphs, .. } = self.duty;
        let is_known = |(subgraph, it): &(&u32, &Subgraph)| known.get(subgraph) == Some(&(territory, it.head.version));
        let (current, mut changed): (Vec<_>, Vec<_>) = self.state.subgraphs.iter().partition(is_known);
        // Round robin, so that busy subgraphs do not starve the others.
        changed.sort_by_key(|(subgraph, _)| (*subgraph <= after, *subgraph));
        let sketches = changed.into_iter().map(|(&subgraph, found)| {
            let sketch = sketch_within(&found.graph, subgraphs, limits.page_edges());
            Sketch { subgraph, territory, version: found.head.version, ..sketch }
        });
        let sketches = first_that_fit(sketches, limits.page_edges());
        let current = current.into_iter().map(|(subgraph, _)| *subgraph).collect();
        Seen { host: (territory, epoch), subgraphs, current, sketches }
    }
}

/// The sketches of one reply to an observer.
fn first_that_fit(sketches: impl Iterator<Item = Sketch>, page_edges: usize) -> Vec<Sketch> {
    let mut taken = Vec::new();
    let mut vertices = 0;
    for sketch in sketches {
        vertices += sketch.vertices();
        taken.push(sketch);
        if vertices >= SURVEY_VERTICES.min(page_edges / 2) {
            break;
        }
    }
    taken
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::Graph;

    #[test]
    fn a_reply_to_an_observer_ends_before_it_outgrows_a_message() {
        let mut graph = Graph::default();
        graph.change(1, 2, |_| 1);
        let sketches = std::iter::repeat_n(sketch_within(&graph, 1, 100), SURVEY_VERTICES);
        let counts = [0, 100, usize::MAX].map(|page_edges| first_that_fit(sketches.clone(), page_edges).len());
        assert_eq!(counts, [1, 25, SURVEY_VERTICES / 2]);
    }
}
