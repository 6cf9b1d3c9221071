//! What a host tells readers and observers.

use super::Seat;
use crate::graph::Edge;
use crate::limits::Limits;
use crate::message::{Duty, Page, Read};
use crate::observer::message::{Seen, Sketch, Survey};
use crate::observer::sketch::sketch_within;
use crate::state::Subgraph;

/// An answer to an observer has no further sketch after so many vertices.
const SURVEY_VERTICES: usize = 10_000;

impl Seat {
    /// Some edges of a subgraph; `None` if it is not here.
    pub(super) fn read(&mut self, Read { subgraph, version, first, last }: Read, limits: Limits) -> Option<Page> {
        let now = self.state.subgraphs.get(&subgraph)?;
        let kept = self.reads.get(&subgraph).filter(|kept| version == Some(kept.head.version));
        let (found, is_kept) = (kept.unwrap_or(now), kept.is_some());
        let mut rest = found.graph.from(first).take_while(|edge| edge.ends() <= last);
        let edges = rest.by_ref().take(self.config.page_edges.min(limits.page_edges())).copied().collect();
        let page = Page { version: found.head.version, edges, next: rest.next().map(Edge::ends) };
        drop(rest);
        match page.next {
            Some(_) if !is_kept => _ = self.reads.insert(subgraph, now.clone()),
            None if is_kept => _ = self.reads.remove(&subgraph),
            _ => {}
        }
        Some(page)
    }

    /// Sketches the next subgraphs that are not as the observer knows them.
    pub(super) fn survey(&self, Survey { known, after }: &Survey, limits: Limits) -> Seen {
        let Duty { territory, epoch, subgraphs, .. } = self.duty;
        let is_known = |(subgraph, it): &(&u32, &Subgraph)| known.get(subgraph) == Some(&(territory, it.head.version));
        let (current, mut changed): (Vec<_>, Vec<_>) = self.state.subgraphs.iter().partition(is_known);
        changed.sort_by_key(|(subgraph, _)| (*subgraph <= after, *subgraph));
        let (mut sketches, mut vertices) = (Vec::new(), 0);
        for (subgraph, it) in changed {
            let version = it.head.version;
            sketches.push(Sketch {
                subgraph: *subgraph,
                territory,
                version,
                ..sketch_within(&it.graph, subgraphs, limits.page_edges())
            });
            vertices += sketches.last().map_or(0, Sketch::vertices);
            if vertices >= SURVEY_VERTICES.min(limits.page_edges() / 2) {
                break;
            }
        }
        let current = current.into_iter().map(|(subgraph, _)| *subgraph).collect();
        Seen { host: (territory, epoch), subgraphs, current, sketches }
    }
}
