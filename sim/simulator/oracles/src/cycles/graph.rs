//! The graph of dependencies, and the search for a shortest cycle of the worst kind.

use contract::Value;
use std::collections::VecDeque;

/// The search for a shortest cycle of one kind tries at most this many starting points.
pub(super) const STARTS_MAX: usize = 1_000;

/// Why one transaction comes after another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// ww: the later one appended the next version.
    Overwrites,
    /// wr: the later one read what the earlier one appended.
    Reads,
    /// rw, the anti-dependency: the earlier one did not see what the later one appended.
    Misses,
    /// ww, inferred: both appended to a key, and the earlier one read it without the later one's append.
    Conflicts,
    /// The earlier one committed before the later one began.
    Precedes,
    /// The edge leaves a junction, and continues the edge that led there.
    Continues,
}

/// A dependency.
#[derive(Clone, Debug)]
pub(super) struct Edge {
    pub(super) to: usize,
    pub(super) kind: Kind,
    /// The key and the value that show the dependency.
    pub(super) append: Option<(Value, u64)>,
}

impl Edge {
    pub(super) fn on(to: usize, kind: Kind, key: &Value, value: u64) -> Self {
        Edge { to, kind, append: Some((key.clone(), value)) }
    }

    pub(super) fn plain(to: usize, kind: Kind) -> Self {
        Edge { to, kind, append: None }
    }
}

/// A cycle: its first transaction, and the edges that lead back to it.
#[derive(Clone, Debug)]
pub(super) struct Cycle {
    pub(super) invariant: &'static str,
    pub(super) first: usize,
    pub(super) edges: Vec<Edge>,
}

impl Cycle {
    /// Makes a cycle of transactions from a closed path, which may begin at or pass through junctions.
    fn new(invariant: &'static str, mut path: Vec<Edge>) -> Option<Self> {
        let start = path.iter().position(|edge| edge.kind != Kind::Continues)?;
        path.rotate_left(start);
        let mut edges: Vec<Edge> = Vec::new();
        for edge in path {
            match edges.last_mut() {
                Some(last) if edge.kind == Kind::Continues => *last = Edge { kind: last.kind, ..edge },
                _ => edges.push(edge),
            }
        }
        Some(Cycle { invariant, first: edges.last()?.to, edges })
    }
}

/// Dependencies between transactions by number.
#[derive(Clone, Debug)]
pub(super) struct Graph {
    edges: Vec<Vec<Edge>>,
}

type Keep = fn(Kind) -> bool;

fn writes(kind: Kind) -> bool {
    kind == Kind::Overwrites
}

fn flow(kind: Kind) -> bool {
    kind != Kind::Misses
}

fn any(_: Kind) -> bool {
    true
}

impl Graph {
    pub(super) fn new(transactions: usize) -> Self {
        Graph { edges: vec![Vec::new(); transactions] }
    }

    /// Adds a dependency, unless it is of a transaction on itself.
    pub(super) fn add(&mut self, from: usize, edge: Edge) {
        assert!(from < self.edges.len() && edge.to < self.edges.len(), "an edge is between transactions");
        if from != edge.to {
            self.edges[from].push(edge);
        }
    }

    /// Adds a node that is no transaction. It connects many transactions to many others without an edge for each pair.
    pub(super) fn add_junction(&mut self) -> usize {
        self.edges.push(Vec::new());
        self.edges.len() - 1
    }

    /// A cycle of overwrites, or else one of overwrites and reads.
    pub(super) fn cycle_of_flow(&self) -> Option<Cycle> {
        match self.shortest(writes) {
            Some(path) => Cycle::new("G0", path),
            None => Cycle::new("G1c", self.shortest(flow)?),
        }
    }

    pub(super) fn cycle_with_one_miss(&self) -> Option<Cycle> {
        Cycle::new("G-single", self.shortest_single()?)
    }

    /// Snapshot isolation allows only cycles with two anti-dependencies in a row. To find the others, each node gets a
    /// twin at which anti-dependencies arrive, and from which none leaves.
    pub(super) fn cycle_without_adjacent_misses(&self) -> Option<Cycle> {
        let count = self.edges.len();
        let mut twins = Graph::new(2 * count);
        for (from, edges) in self.edges.iter().enumerate() {
            for edge in edges {
                let to_twin = || Edge { to: edge.to + count, ..edge.clone() };
                match edge.kind {
                    Kind::Misses => twins.add(from, to_twin()),
                    Kind::Continues => twins.add(from + count, to_twin()),
                    _ => {
                        twins.add(from, edge.clone());
                        twins.add(from + count, edge.clone());
                    }
                }
            }
        }
        let path = twins.shortest(any)?.into_iter().map(|edge| Edge { to: edge.to % count, ..edge });
        Cycle::new("G-nonadjacent", path.collect())
    }

    pub(super) fn any_cycle(&self, invariant: &'static str) -> Option<Cycle> {
        Cycle::new(invariant, self.shortest(any)?)
    }

    /// A shortest cycle over edges of these kinds.
    fn shortest(&self, keep: Keep) -> Option<Vec<Edge>> {
        let component = self.components(keep);
        let starts = (0..self.edges.len()).filter(|&start| component[start].is_some());
        let cycles = starts.take(STARTS_MAX).filter_map(|start| self.path(start, start, keep, &component));
        cycles.min_by_key(Vec::len)
    }

    /// A shortest cycle with one anti-dependency.
    fn shortest_single(&self) -> Option<Vec<Edge>> {
        let component = self.components(any);
        let inside = |from: usize, to: usize| component[from].is_some() && component[from] == component[to];
        let misses = self.edges.iter().enumerate().flat_map(|(from, edges)| edges.iter().map(move |edge| (from, edge)));
        let misses = misses.filter(|(from, edge)| edge.kind == Kind::Misses && inside(*from, edge.to));
        let cycles = misses.take(STARTS_MAX).filter_map(|(from, edge)| {
            let back = self.path(edge.to, from, flow, &component)?;
            Some([std::slice::from_ref(edge), &back[..]].concat())
        });
        cycles.min_by_key(Vec::len)
    }

    /// A shortest path of at least one edge, inside one component.
    fn path(&self, from: usize, to: usize, keep: Keep, component: &[Option<usize>]) -> Option<Vec<Edge>> {
        let mut came: Vec<Option<(usize, &Edge)>> = vec![None; self.edges.len()];
        let mut queue = VecDeque::from([from]);
        while let Some(at) = queue.pop_front() {
            for edge in self.edges[at].iter().filter(|edge| keep(edge.kind) && component[edge.to] == component[from]) {
                if edge.to == to {
                    let mut path = vec![edge.clone()];
                    let mut back = at;
                    while back != from {
                        let Some((before, edge)) = came[back] else { unreachable!("the search came by there") };
                        path.push(edge.clone());
                        back = before;
                    }
                    path.reverse();
                    return Some(path);
                }
                if came[edge.to].is_none() && edge.to != from {
                    came[edge.to] = Some((at, edge));
                    queue.push_back(edge.to);
                }
            }
        }
        None
    }

    /// The strongly connected component of each transaction, `None` for those alone in theirs
    /// (Tarjan 1972, with an explicit stack because histories are long).
    fn components(&self, keep: Keep) -> Vec<Option<usize>> {
        let count = self.edges.len();
        let mut walk = Walk { number: vec![usize::MAX; count], low: vec![0; count], stack: Vec::new(), next: 0 };
        let mut on_stack = vec![false; count];
        let mut component = vec![None; count];
        for root in 0..count {
            if walk.number[root] != usize::MAX {
                continue;
            }
            let mut frames = vec![(root, 0)];
            walk.enter(root, &mut on_stack);
            while let Some((at, edge)) = frames.last_mut() {
                let at = *at;
                if let Some(next) = self.edges[at].get(*edge) {
                    *edge += 1;
                    if !keep(next.kind) {
                        continue;
                    }
                    if walk.number[next.to] == usize::MAX {
                        walk.enter(next.to, &mut on_stack);
                        frames.push((next.to, 0));
                    } else if on_stack[next.to] {
                        walk.low[at] = walk.low[at].min(walk.number[next.to]);
                    }
                    continue;
                }
                frames.pop();
                if let Some((parent, _)) = frames.last() {
                    walk.low[*parent] = walk.low[*parent].min(walk.low[at]);
                }
                if walk.low[at] == walk.number[at] {
                    walk.leave(at, &mut on_stack, &mut component);
                }
            }
        }
        component
    }
}

/// The state of the search for components.
struct Walk {
    number: Vec<usize>,
    low: Vec<usize>,
    stack: Vec<usize>,
    next: usize,
}

impl Walk {
    fn enter(&mut self, at: usize, on_stack: &mut [bool]) {
        self.number[at] = self.next;
        self.low[at] = self.next;
        self.next += 1;
        self.stack.push(at);
        on_stack[at] = true;
    }

    /// Takes a component off the stack: `at` and everything above it.
    fn leave(&mut self, at: usize, on_stack: &mut [bool], component: &mut [Option<usize>]) {
        let start = self.stack.iter().rposition(|&other| other == at);
        let Some(start) = start else { unreachable!("the root of a component is on the stack") };
        let members = self.stack.split_off(start);
        for &member in &members {
            on_stack[member] = false;
            component[member] = (members.len() > 1).then_some(at);
        }
    }
}
