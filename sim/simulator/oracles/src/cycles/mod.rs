//! Isolation of list-append transactions: their dependencies have no cycle that the level forbids.
//!
//! A transaction is an operation `txn` of a history. Its input is a list of micro-operations
//! `[append key value]` and `[r key []]`. If it committed, its output is the same list with the result of
//! each read, for example `[r key [1 2 3]]`. Values appended to one key are unique numbers, so a read shows
//! the whole order of its key's versions and who wrote each. The dependencies follow from the reads alone.
//!
//! | invariant | anomaly |
//! |---|---|
//! | `PHANTOM` | a read of a value that nobody appended, or only a transaction that began later |
//! | `DUPLICATE` | a read of one value twice |
//! | `INTERNAL` | a transaction that does not see its own earlier reads and appends, or sees its later ones |
//! | `ORDER` | two reads of a key, neither a prefix of the other, or appends out of their transaction's order |
//! | `LOST` | a commit that a key's final read lacks, after healing or a crash of the only server |
//! | `G1a` | a read of what an aborted transaction appended |
//! | `G1b` | a read of what a transaction appended before its last append to that key |
//! | `G0` | a cycle of overwrites (ww) |
//! | `G1c` | a cycle of overwrites and reads (ww, wr) |
//! | `G-single` | a cycle with one anti-dependency (rw): lost update, read skew |
//! | `G-nonadjacent` | a cycle with several anti-dependencies, no two of them in a row: long fork |
//! | `G2-item` | a cycle with several anti-dependencies: write skew |
//! | `REALTIME` | a cycle in which a transaction began after another had committed: stale read |
//!
//! `read_committed` forbids the anomalies up to `G1c`, but lets a repeated read differ. `snapshot_isolation` forbids
//! those up to `G-nonadjacent`, `serializable` and `cycles` those up to `G2-item`, and `strict_serializable` all.
//!
//! A transaction whose outcome is unknown is part of the graph if one of its appends was
//! read. Appends that nobody read come after the longest read of their key, in an unknown order. Only
//! `snapshot_isolation` can miss an anomaly that depends on that order, and a final read of each key prevents that.
//!
//! Adya, "Weak Consistency" (1999), for the anomalies; Kingsbury and Alvaro, "Elle" (VLDB 2020,
//! arXiv 2003.10554), for the inference. The first three anomalies are reported at once and the
//! others at the end, in time roughly linear in the length of all reads. The cycle that is
//! reported is a shortest one, as far as a thousand tries (`graph::STARTS_MAX`) find it.

mod graph;
mod infer;
pub(crate) mod levels;
mod lost;
mod promises;
mod report;
mod transaction;

use component::Oracle;
use component::history::{History, Operations};
use component::oracle::{Promises, Violation};
use contract::history::Outcome;
use contract::{Observed, ProcessId, Value};
use levels::Level;
use lost::Recovery;
use std::collections::{BTreeMap, BTreeSet};
use transaction::{Commit, Micro, Status, Transaction};

/// The oracle for serializability; see the module documentation.
#[derive(Clone, Debug, Default)]
pub struct Cycles {
    level: Level,
    /// The transactions, in the order of their invocations.
    transactions: Vec<Transaction>,
    /// The transaction that appended each value, by key.
    writers: BTreeMap<Value, BTreeMap<u64, usize>>,
    /// Each open operation's transaction, if it is one.
    operations: Operations<Option<usize>>,
    recoveries: Vec<Recovery>,
    /// The processes that have started or ended, and those of them that are known to be workloads.
    processes: BTreeSet<ProcessId>,
    workloads: BTreeSet<ProcessId>,
    done: BTreeSet<ProcessId>,
    excused: BTreeSet<ProcessId>,
}

impl Cycles {
    /// The key, the transaction and the result of every committed read.
    fn reads(&self) -> impl Iterator<Item = (&Value, usize, &[u64])> {
        let committed = self.transactions.iter().enumerate().filter(|(_, it)| it.status == Status::Committed);
        committed.flat_map(|(by, transaction)| {
            transaction.micros.iter().filter_map(move |micro| match micro {
                Micro::Read { key, values } => Some((key, by, &values[..])),
                Micro::Append { .. } => None,
            })
        })
    }

    fn invoked(&mut self, op: u64, action: &str, input: &Value, seen: &Observed) -> Result<(), Violation> {
        if action != "txn" {
            return self.operations.invoke(Self::NAME, op, None, seen);
        }
        let micros = Micro::list(input).map_err(|why| Self::invalid_fact(seen, why))?;
        self.done.remove(&seen.process);
        let index = self.transactions.len();
        self.operations.invoke(Self::NAME, op, Some(index), seen)?;
        for micro in &micros {
            let Micro::Append { key, value } = micro else { continue };
            if self.writers.entry(key.clone()).or_default().insert(*value, index).is_some() {
                return Err(Self::invalid_fact(seen, "a value is appended to a key once only"));
            }
        }
        self.transactions.push(Transaction {
            op,
            client: seen.process,
            status: Status::Open,
            micros,
            invoked: seen.event,
            ended: 0,
            recoveries: self.recoveries.len(),
            commit: None,
        });
        Ok(())
    }

    fn completed(&mut self, op: u64, outcome: Outcome, output: &Value, seen: &Observed) -> Result<(), Violation> {
        let Some(index) = self.operations.complete(Self::NAME, op, seen)?.note else { return Ok(()) };
        let commit = Commit { precedes: self.transactions.len(), recoveries: self.recoveries.len(), at: seen.at };
        let transaction = &mut self.transactions[index];
        transaction.ended = seen.event;
        match outcome {
            Outcome::Failed => transaction.status = Status::Aborted,
            Outcome::Unknown => {}
            Outcome::Ok => {
                let micros = Micro::list(output).map_err(|why| Self::invalid_fact(seen, why))?;
                if !transaction::answers(&transaction.micros, &micros) {
                    return Err(Self::invalid_fact(seen, "the output is not that of the transaction's input"));
                }
                transaction.micros = micros;
                transaction.status = Status::Committed;
                transaction.commit = Some(commit);
                return self.judge_alone(index);
            }
        }
        Ok(())
    }

    /// Reports the anomalies that a committed transaction shows by itself.
    fn judge_alone(&self, index: usize) -> Result<(), Violation> {
        let transaction = &self.transactions[index];
        for micro in &transaction.micros {
            let Micro::Read { key, values } = micro else { continue };
            let writers = self.writers.get(key);
            let unknown = values.iter().find(|value| !writers.is_some_and(|writers| writers.contains_key(value)));
            if let Some(value) = unknown {
                return Err(report::phantom(transaction, key, *value));
            }
            if let Some(value) = transaction::repeated(values) {
                return Err(report::alone("DUPLICATE", "read of one value twice", transaction, key, Some(value)));
            }
        }
        match transaction.contradicts_itself(self.level) {
            Some(key) => {
                Err(report::alone("INTERNAL", "transaction does not see what it did before", transaction, key, None))
            }
            None => transaction.future_read().map_or(Ok(()), |(key, value)| {
                Err(report::alone("INTERNAL", "transaction sees its own later append", transaction, key, Some(value)))
            }),
        }
    }
}

impl Oracle for Cycles {
    type Fact = History;
    const NAME: &'static str = "cycles";
    const ABOUT: &'static str = "list-append transactions are serializable: their dependencies have no cycle";
    const INVARIANTS: &'static [&'static str] = levels::SERIALIZABLE;

    fn see(&mut self, fact: History, seen: &Observed) -> Result<(), Violation> {
        match fact {
            History::Invoke { id, action, input } => self.invoked(id, &action, &input, seen),
            History::Complete { id, outcome, output } => self.completed(id, outcome, &output, seen),
            History::Done {} => {
                self.done.insert(seen.process);
                Ok(())
            }
        }
    }

    fn counts(&self, fact: &History) -> bool {
        let History::Complete { id, outcome: Outcome::Ok, .. } = fact else { return false };
        self.operations.get(*id).is_some_and(|operation| operation.note.is_some())
    }

    fn ended(&mut self, process: ProcessId) {
        self.operations.abandon(process);
        if !self.done.contains(&process) {
            self.processes.insert(process);
            self.recoveries.push(Recovery::Crash(process));
        }
    }

    fn excuse(&mut self, process: ProcessId) {
        self.excused.insert(process);
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        let versions = infer::Versions::of(&self.transactions, &self.writers)?;
        lost::check(self)?;
        versions.worst_cycle(self.level).map_or(Ok(()), |cycle| Err(report::cycle(&cycle, &self.transactions)))
    }

    fn promises(&self) -> Option<Promises> {
        Some(promises::count(self))
    }
}
