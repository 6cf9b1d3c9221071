//! Vertices by name. Hosts know only numbers, so clients translate: they store names before edges, and read them after.

mod index;
mod protocol;
mod rules;
#[cfg(test)]
mod tests;

use super::{Edge, Error, Graph, Loaded, Reason, table};
use crate::consensus::real as routing;
use crate::consensus::real::{Keys, Row, Transaction};
use protocol::Backend;
pub(crate) use protocol::confirm;
pub(crate) use rules::NAMED;
use rules::Purpose;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use territory::directory::Directory;

/// Edges between named vertices.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NamedEdges {
    /// The name of each vertex, once: any text of 1 to [`NAME_BYTES_MAX`](super::NAME_BYTES_MAX) bytes.
    pub names: Vec<String>,
    /// The edges, each once. Their `from` and `to` are indices into `names`.
    pub edges: Vec<Edge>,
}

/// The names of a graph's vertices, from [`Graph::names`].
#[derive(Clone, Debug)]
pub struct Names {
    directory: Directory,
    hints: BTreeMap<u32, String>,
}

impl Names {
    fn new(directory: Directory, hints: &[String]) -> Names {
        let unstored = hints.iter().filter(|name| directory.vertex(name).is_none());
        let hints = unstored.map(|name| (table::vertex(name), name.clone()));
        Names { hints: hints.filter(|(vertex, _)| *vertex >= NAMED).collect(), directory }
    }

    /// The name of a vertex. One without a name gets its number, after a `#` if that is the name of another vertex.
    pub fn of(&self, vertex: u32) -> String {
        if let Some(name) = self.directory.name(vertex).or_else(|| self.hints.get(&vertex).map(String::as_str)) {
            return name.to_owned();
        }
        let mut name = vertex.to_string();
        while self.directory.vertex(&name).is_some() || self.hints.get(&table::vertex(&name)) == Some(&name) {
            name.insert(0, '#');
        }
        name
    }
}

impl Graph {
    /// The graph for a write to these edges, unless one of their `ends` has a number that is reserved for a future name.
    pub(super) async fn for_edges<T>(&self, edges: &[T], ends: fn(&T) -> [u32; 2]) -> Result<Cow<'_, Graph>, Error> {
        let high = BTreeSet::from_iter(edges.iter().flat_map(ends).filter(|vertex| *vertex >= NAMED));
        if high.is_empty() {
            return Ok(Cow::Borrowed(self));
        }
        Ok(Cow::Owned(Graph { names: protocol::require_names(self, high).await?, ..self.clone() }))
    }

    /// Like [`Graph::import`], for named vertices. It can be repeated too, and run beside other imports.
    ///
    /// # Errors
    /// See [`Error`]. Some of the names and edges may be there.
    pub async fn import_named(&self, named: NamedEdges, progress: impl FnMut(Loaded)) -> Result<(), Error> {
        let NamedEdges { names, mut edges } = named;
        if let Some(edge) = edges.iter().find(|edge| edge.from.max(edge.to) as usize >= names.len()) {
            return Err(Error::Invalid(format!("{edge:?} has an index beyond the {} names", names.len())));
        }
        let assigned = protocol::assign(self, &names, Purpose::Import).await?;
        for edge in &mut edges {
            [edge.from, edge.to] = [edge.from, edge.to].map(|index| assigned.vertices[index as usize]);
        }
        // In this order, each change touches few of a host's pages.
        edges.sort_unstable_by_key(Edge::ends);
        let imported = Graph { names: assigned.end, ..self.clone() }.load(edges, progress).await;
        imported.and(assigned.settle(self, &names, Purpose::Import).await)
    }

    /// Like [`Graph::grow`], for named vertices. A 32-bit number that is no vertex's name means the vertex with that number.
    ///
    /// # Errors
    /// See [`Graph::grow`]. The number of a vertex that has another name is [`Error::Invalid`].
    pub async fn grow_named(&self, from: &str, to: &str, weight: u32) -> Result<Result<(), Reason>, Error> {
        self.grow_named_once(from, to, weight, &mut None).await
    }

    /// Like [`Graph::grow_once`], for named vertices.
    pub(crate) async fn grow_named_once(
        &self,
        from: &str,
        to: &str,
        weight: u32,
        sent: &mut Option<(u64, u64)>,
    ) -> Result<Result<(), Reason>, Error> {
        let mut names = vec![from.to_owned(), to.to_owned()];
        names.dedup();
        let assigned = protocol::assign(self, &names, Purpose::Grow).await?;
        let edge = Edge { from: assigned.vertices[0], to: assigned.vertices[names.len() - 1], weight };
        let ended = Graph { names: assigned.end, ..self.clone() }.grow_once(edge, sent).await;
        assigned.settle(self, &names, Purpose::Grow).await?;
        ended
    }

    /// Like [`Graph::all`], with the names that [`Graph::names`] gives.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn all_named(&self, hints: &[String]) -> Result<NamedEdges, Error> {
        let mut edges = self.all().await?;
        let known = self.names(hints).await?;
        let mut names = Vec::new();
        let mut indices = BTreeMap::new();
        for vertex in edges.iter_mut().flat_map(|edge| [&mut edge.from, &mut edge.to]) {
            *vertex = *indices.entry(*vertex).or_insert_with(|| {
                names.push(known.of(*vertex));
                names.len() as u32 - 1
            });
        }
        Ok(NamedEdges { names, edges })
    }

    /// The names for all edges that were read before this call. `hints` supplies names that were never stored, because
    /// 0.1.0 or [`table::read`] only hashed them.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn names(&self, hints: &[String]) -> Result<Names, Error> {
        Ok(Names::new(protocol::directory(self).await?, hints))
    }

    /// Like [`Graph::names`], but the result is valid only for `vertices`. For a few vertices, it reads only a few names.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn names_of(&self, vertices: &[u32], hints: &[String]) -> Result<Names, Error> {
        if !hints.is_empty() {
            return self.names(hints).await;
        }
        Ok(Names::new(protocol::directory_of(self, vertices).await?, hints))
    }

    /// The number under which to read a named vertex. An unknown name gives `None`, or a number without edges.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn find(&self, name: &str) -> Result<Option<u32>, Error> {
        protocol::find(self, name).await
    }
}

impl Backend for Graph {
    async fn list(&self, keys: Keys) -> Result<Vec<Row>, Error> {
        // Until the manager has created the graph, it would look like one of 0.1.0.
        self.subgraphs().await?;
        let expires = tokio::time::Instant::now() + self.deadline;
        loop {
            match self.service.list(keys.clone()).await {
                // With a short `history`, another import can outrun the listing.
                Err(routing::Error::Compacted(_)) if tokio::time::Instant::now() < expires => {}
                listed => return Ok(listed?.rows),
            }
        }
    }

    async fn transact(&self, transaction: Transaction) -> Result<Option<u64>, Error> {
        let done = self.service.transact(transaction).await?;
        Ok(done.held.then_some(done.revision))
    }

    async fn scan(&self) -> Result<BTreeSet<u32>, Error> {
        let mut vertices = BTreeSet::new();
        for subgraph in 0..self.subgraphs().await? {
            for edge in self.edges(subgraph, (0, 0), (u32::MAX, u32::MAX)).await? {
                vertices.extend([edge.from, edge.to]);
            }
        }
        Ok(vertices)
    }
}
