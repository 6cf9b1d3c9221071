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
        let mut sketches = Vec::new();
        let mut vertices = 0;
        for (&subgraph, found) in changed {
            let sketch = sketch_within(&found.graph, subgraphs, limits.page_edges());
            vertices += sketch.vertices();
            sketches.push(Sketch { subgraph, territory, version: found.head.version, ..sketch });
            if vertices >= SURVEY_VERTICES.min(limits.page_edges() / 2) {
                break;
            }
        }
        let current = current.into_iter().map(|(subgraph, _)| *subgraph).collect();
        Seen { host: (territory, epoch), subgraphs, current, sketches }
    }
}
