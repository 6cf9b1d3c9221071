//! Violations that describe an anomaly: which transactions, which key, which value.

use super::Cycles;
use super::graph::{Cycle, Edge, Kind};
use super::transaction::Transaction;
use component::Oracle;
use component::oracle::Violation;
use contract::Value;

/// An anomaly of one transaction.
pub(super) fn alone(
    invariant: &'static str,
    shape: &str,
    transaction: &Transaction,
    key: &Value,
    value: Option<u64>,
) -> Violation {
    let value = value.map_or_default(|value| format!(", with {value}"));
    Violation::new(Cycles::NAME, invariant, shape)
        .because(format!("{} read {key}{value}: {shape}", name(transaction)))
        .about("key", key.clone())
        .seen_in(&[transaction.invoked, transaction.ended])
}

/// A read that comes before any append of its value. Elle accepts that if a later transaction appends it.
pub(super) fn phantom(reader: &Transaction, key: &Value, value: u64) -> Violation {
    Violation::new(Cycles::NAME, "PHANTOM", "read of a value that nobody appended")
        .because(format!("{} read {value} of {key}, and ended before any append of that value began", name(reader)))
        .about("value", value)
        .seen_in(&[reader.invoked, reader.ended])
}

/// An anomaly between a writer and a reader.
pub(super) fn between(
    invariant: &'static str,
    shape: &str,
    writer: &Transaction,
    reader: &Transaction,
    key: &Value,
    value: u64,
) -> Violation {
    Violation::new(Cycles::NAME, invariant, shape)
        .because(format!("{} read {value} of {key}, which {} appended: {shape}", name(reader), name(writer)))
        .about("value", value)
        .seen_in(&[writer.invoked, writer.ended, reader.invoked, reader.ended])
}

/// Two reads of a key that no single order explains.
pub(super) fn disordered(one: &Transaction, other: &Transaction, key: &Value) -> Violation {
    Violation::new(Cycles::NAME, "ORDER", "reads of incompatible orders")
        .because(format!("{} and {} read {key}, and neither read is a prefix of the other", name(one), name(other)))
        .about("key", key.clone())
        .seen_in(&[one.invoked, one.ended, other.invoked, other.ended])
}

/// A commit that a final read lacks.
pub(super) fn lost(writer: &Transaction, reader: &Transaction, key: &Value, value: u64) -> Violation {
    Violation::new(Cycles::NAME, "LOST", "committed append lost")
        .because(format!(
            "{} appended {value} to {key} and committed, but after recovery the final read, {}, lacks it",
            name(writer),
            name(reader)
        ))
        .of_loss()
        .about("value", value)
        .seen_in(&[writer.invoked, writer.ended, reader.invoked, reader.ended])
}

/// A cycle, edge by edge.
pub(super) fn cycle(cycle: &Cycle, transactions: &[Transaction]) -> Violation {
    let shape = match cycle.invariant {
        "G0" => "cycle of overwrites",
        "G1c" => "cycle of overwrites and reads",
        "G-single" => "cycle with one anti-dependency",
        "REALTIME" => "cycle with the order in real time",
        _ => "cycle with several anti-dependencies",
    };
    let mut from = cycle.first;
    let mut steps = Vec::new();
    let mut violation = Violation::new(Cycles::NAME, cycle.invariant, shape);
    for edge in &cycle.edges {
        steps.push(step(&transactions[from], &transactions[edge.to], edge));
        violation = violation.seen_in(&[transactions[from].invoked, transactions[from].ended]);
        from = edge.to;
    }
    assert!(from == cycle.first, "a cycle ends where it begins");
    let appended = cycle.edges.iter().filter_map(|edge| Some(edge.append.as_ref()?.1));
    violation.because(steps.join("; ")).about("value", Value::from_iter(appended))
}

fn step(from: &Transaction, to: &Transaction, Edge { kind, append, .. }: &Edge) -> String {
    let from = name(from);
    let to = name(to);
    let Some((key, value)) = append else { return format!("{from} committed before {to} began") };
    match kind {
        Kind::Overwrites => format!("{to} appended {value} to {key} after {from} had appended"),
        Kind::Reads => format!("{to} read {value} of {key}, which {from} appended"),
        Kind::Misses => format!("{from} did not see {value} of {key}, which {to} appended"),
        Kind::Conflicts => format!("{from} appended to {key} without seeing {value}, which {to} appended"),
        Kind::Precedes | Kind::Continues => unreachable!("real time has no key, and a cycle has no junctions"),
    }
}

fn name(transaction: &Transaction) -> String {
    format!("transaction {} of client {}", transaction.op, transaction.client.0)
}
