//! Puts many edges into a graph: changes of different subgraphs at the same time, each with as many edits as fit.

use super::{EDITS_MAX, Edge, Edit, Error, Graph, too_long};
use territory::event::by_subgraph;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// Subgraphs that are changed at the same time.
const AT_ONCE: usize = 16;

/// How much has been imported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loaded {
    /// The edges that are in the graph.
    pub edges: usize,
    /// All edges.
    pub of: usize,
}

impl Graph {
    /// Gives edges their weights, and calls `progress` now and then. If this fails, it can be done again: what is there
    /// already stays the same.
    ///
    /// # Errors
    /// See [`Error`]. Some of the edges are there.
    pub async fn import(&self, edges: Vec<Edge>, progress: impl FnMut(Loaded)) -> Result<(), Error> {
        self.for_edges(&edges, |edge| [edge.from, edge.to]).await?.load(edges, progress).await
    }

    pub(super) async fn load(&self, edges: Vec<Edge>, mut progress: impl FnMut(Loaded)) -> Result<(), Error> {
        let subgraphs = self.subgraphs().await?;
        let of = edges.len();
        let (done, mut imported) = mpsc::unbounded_channel();
        let mut waiting = by_subgraph(edges.into_iter().map(Edit::from), subgraphs).into_iter();
        let mut tasks = JoinSet::new();
        let mut loaded = 0;
        let mut has_sent = false;
        loop {
            for (subgraph, edits) in waiting.by_ref().take(AT_ONCE - tasks.len()) {
                let graph = self.clone();
                let done = done.clone();
                tasks.spawn(async move { graph.fill(subgraph, &edits, &done).await });
            }
            tokio::select! {
                biased;
                Some(more) = imported.recv() => {
                    has_sent = true;
                    if more > 0 {
                        loaded += more;
                        progress(Loaded { edges: loaded, of });
                    }
                }
                ended = tasks.join_next() => match ended {
                    Some(Ok(Err(error))) if has_sent => return Err(error.after_sending()),
                    Some(Ok(result)) => result?,
                    // The tasks are never cancelled, so one has panicked.
                    Some(Err(error)) => std::panic::resume_unwind(error.into_panic()),
                    None => return Ok(()),
                },
            }
        }
    }

    async fn fill(&self, subgraph: u32, edits: &[Edit], done: &mpsc::UnboundedSender<usize>) -> Result<(), Error> {
        let mut since = self.version(subgraph).await?;
        // From here on, the failure of another subgraph no longer means that nothing was changed.
        let _ = done.send(0);
        let mut rest = edits;
        let mut most = EDITS_MAX;
        while !rest.is_empty() {
            let (edits, later) = rest.split_at(most.min(rest.len()));
            let Some(version) = self.send(subgraph, since, edits.to_vec()).await? else {
                // Only the log knows its `record_bytes`.
                most = edits.len() / 2;
                if most == 0 {
                    return Err(too_long());
                }
                continue;
            };
            since = version;
            rest = later;
            // The receiver is gone after a failure.
            let _ = done.send(edits.len());
        }
        Ok(())
    }
}
