//! Derives dependencies from reads: the version order of each key, and which transactions depend on each other.

use super::graph::{Cycle, Edge, Graph, Kind};
use super::levels::Level;
use super::report;
use super::transaction::{Micro, Status, Transaction};
use component::oracle::Violation;
use contract::Value;
use std::collections::BTreeMap;

type Writers = BTreeMap<Value, BTreeMap<u64, usize>>;

/// A committed read.
#[derive(Clone, Copy)]
pub(super) struct Read<'t> {
    pub(super) by: usize,
    pub(super) values: &'t [u64],
}

/// What the reads reveal about the order of each key's appends.
pub(super) struct Versions<'t> {
    transactions: &'t [Transaction],
    writers: &'t Writers,
    longest: BTreeMap<&'t Value, Read<'t>>,
    /// The transactions that took effect and whose append to a key nobody read, each with its first such value.
    unread: BTreeMap<&'t Value, BTreeMap<usize, u64>>,
}

impl<'t> Versions<'t> {
    /// Infers the order, or returns the first anomaly that shows without a cycle.
    pub(super) fn of(transactions: &'t [Transaction], writers: &'t Writers) -> Result<Self, Violation> {
        let mut longest: BTreeMap<&Value, Read<'_>> = BTreeMap::new();
        for (key, read) in reads(transactions) {
            let known = longest.entry(key).or_insert(read);
            if known.values.len() < read.values.len() {
                *known = read;
            }
        }
        for (key, read) in reads(transactions) {
            check_committed(key, read, transactions, writers)?;
        }
        for (key, read) in reads(transactions) {
            if !longest[key].values.starts_with(read.values) {
                return Err(report::disordered(&transactions[read.by], &transactions[longest[key].by], key));
            }
        }
        for (key, read) in reads(transactions) {
            check_final(key, read, transactions, writers)?;
        }
        let mut versions = Versions { transactions, writers, longest, unread: BTreeMap::new() };
        versions.place_appends()?;
        Ok(versions)
    }

    /// A shortest cycle of the worst kind that the level forbids.
    pub(super) fn worst_cycle(&self, level: Level) -> Option<Cycle> {
        let mut graph = Graph::new(self.transactions.len());
        self.add_overwrites_and_reads(&mut graph);
        let cycle = graph.cycle_of_flow();
        if cycle.is_some() || level == Level::ReadCommitted {
            return cycle;
        }
        self.add_anti_dependencies(&mut graph);
        graph.cycle_with_one_miss().or_else(|| match level {
            Level::SnapshotIsolation => graph.cycle_without_adjacent_misses(),
            Level::StrictSerializable => graph.any_cycle("G2-item").or_else(|| {
                self.add_real_time(&mut graph);
                graph.any_cycle("REALTIME")
            }),
            _ => graph.any_cycle("G2-item"),
        })
    }

    /// Collects the unread appends, and checks that the others were read in their transaction's order.
    fn place_appends(&mut self) -> Result<(), Violation> {
        const UNREAD: usize = usize::MAX;
        let mut places = BTreeMap::new();
        for (&key, read) in &self.longest {
            places.extend(read.values.iter().enumerate().map(|(place, &value)| ((key, value), place)));
        }
        for (by, writer) in self.transactions.iter().enumerate() {
            if writer.status != Status::Committed && !writer.appends().any(|append| places.contains_key(&append)) {
                continue;
            }
            let mut previous = BTreeMap::new();
            for (key, value) in writer.appends() {
                let place = places.get(&(key, value)).copied().unwrap_or(UNREAD);
                if previous.insert(key, place) > Some(place) {
                    let reader = &self.transactions[self.longest[key].by];
                    let shape = "appends of a transaction out of its order";
                    return Err(report::between("ORDER", shape, writer, reader, key, value));
                }
                if place == UNREAD {
                    self.unread.entry(key).or_default().entry(by).or_insert(value);
                }
            }
        }
        Ok(())
    }

    /// Each version overwrites the one before it, and a read follows the writer of the last value that it found.
    fn add_overwrites_and_reads(&self, graph: &mut Graph) {
        for (&key, read) in &self.longest {
            let Some(last) = read.values.last() else { continue };
            let writers = &self.writers[key];
            for pair in read.values.windows(2) {
                graph.add(writers[&pair[0]], Edge::on(writers[&pair[1]], Kind::Overwrites, key, pair[1]));
            }
            for (&to, &value) in self.unread.get(key).into_iter().flatten() {
                graph.add(writers[last], Edge::on(to, Kind::Overwrites, key, value));
            }
        }
        for (key, Read { by, values }) in self.found() {
            if let Some(last) = values.last() {
                graph.add(self.writers[key][last], Edge::on(by, Kind::Reads, key, *last));
            }
        }
    }

    /// A read precedes the next append to its key. After the longest read, that may be any of the unread ones.
    fn add_anti_dependencies(&self, graph: &mut Graph) {
        let mut last_readers: BTreeMap<&Value, Vec<usize>> = BTreeMap::new();
        for (key, Read { by, values }) in self.found() {
            match self.longest[key].values.get(values.len()) {
                Some(next) => graph.add(by, Edge::on(self.writers[key][next], Kind::Misses, key, *next)),
                None => last_readers.entry(key).or_default().push(by),
            }
        }
        for (key, readers) in last_readers {
            let Some(unread) = self.unread.get(key) else { continue };
            if let Some(&first) = readers.iter().find(|reader| unread.contains_key(reader)) {
                // A transaction that appends to what it read must be the next writer, or an update is lost.
                for (&to, &value) in unread {
                    graph.add(first, Edge::on(to, Kind::Conflicts, key, value));
                    graph.add(first, Edge::on(to, Kind::Misses, key, value));
                }
                for reader in readers {
                    graph.add(reader, Edge::on(first, Kind::Misses, key, unread[&first]));
                }
            } else {
                let junction = graph.add_junction();
                for (&to, &value) in unread {
                    graph.add(junction, Edge::on(to, Kind::Continues, key, value));
                }
                for reader in readers {
                    graph.add(reader, Edge::plain(junction, Kind::Misses));
                }
            }
        }
    }

    /// A commit precedes all transactions that begin later. A chain of junctions, one for each invocation, leads to them.
    fn add_real_time(&self, graph: &mut Graph) {
        let junctions: Vec<usize> = (0..=self.transactions.len()).map(|_| graph.add_junction()).collect();
        for (at, transaction) in self.transactions.iter().enumerate() {
            graph.add(junctions[at], Edge::plain(at, Kind::Continues));
            graph.add(junctions[at], Edge::plain(junctions[at + 1], Kind::Continues));
            if let Some(commit) = transaction.commit {
                graph.add(at, Edge::plain(junctions[commit.precedes], Kind::Precedes));
            }
        }
    }

    /// The committed reads, each without the appends of its own transaction.
    fn found(&self) -> Vec<(&'t Value, Read<'t>)> {
        let mut found = Vec::new();
        for (by, transaction) in self.transactions.iter().enumerate() {
            if transaction.status == Status::Committed {
                found.extend(transaction.found().into_iter().map(|(key, values)| (key, Read { by, values })));
            }
        }
        found
    }
}

/// The reads of all committed transactions, with their keys.
fn reads(transactions: &[Transaction]) -> impl Iterator<Item = (&Value, Read<'_>)> {
    let committed = transactions.iter().enumerate().filter(|(_, transaction)| transaction.status == Status::Committed);
    committed.flat_map(|(by, transaction)| {
        transaction.micros.iter().filter_map(move |micro| match micro {
            Micro::Read { key, values } => Some((key, Read { by, values })),
            Micro::Append { .. } => None,
        })
    })
}

/// Checks that a read shows no aborted appends.
fn check_committed(
    key: &Value,
    read: Read<'_>,
    transactions: &[Transaction],
    writers: &Writers,
) -> Result<(), Violation> {
    for value in read.values {
        let writer = &transactions[writers[key][value]];
        if writer.status == Status::Aborted {
            let reader = &transactions[read.by];
            return Err(report::between("G1a", "read of an aborted append", writer, reader, key, *value));
        }
    }
    Ok(())
}

/// Checks that a read does not end with an intermediate append.
fn check_final(key: &Value, read: Read<'_>, transactions: &[Transaction], writers: &Writers) -> Result<(), Violation> {
    let Some(last) = read.values.last() else { return Ok(()) };
    let by = writers[key][last];
    let writer = &transactions[by];
    if by == read.by || writer.last_append(key) == Some(*last) {
        return Ok(());
    }
    Err(report::between("G1b", "read of an intermediate append", writer, &transactions[read.by], key, *last))
}
