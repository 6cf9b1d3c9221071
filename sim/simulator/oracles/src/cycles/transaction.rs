//! A transaction: its steps, what its reads returned, and whether it contradicts itself.

use super::levels::Level;
use contract::{ProcessId, Time, Value};
use std::collections::{BTreeMap, BTreeSet};

/// A transaction of the history.
#[derive(Clone, Debug)]
pub(super) struct Transaction {
    pub(super) op: u64,
    pub(super) client: ProcessId,
    pub(super) status: Status,
    /// Its steps, with the results of its reads if it committed.
    pub(super) micros: Vec<Micro>,
    pub(super) invoked: u64,
    /// The event of its completion; 0 for none.
    pub(super) ended: u64,
    /// The number of recoveries before its invocation.
    pub(super) recoveries: usize,
    pub(super) commit: Option<Commit>,
}

/// When a client learnt that its transaction had committed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Commit {
    /// The index of the first transaction that began afterwards.
    pub(super) precedes: usize,
    /// The number of recoveries until then.
    pub(super) recoveries: usize,
    pub(super) at: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    /// It may have committed, or may still do so.
    Open,
    Committed,
    Aborted,
}

/// One step of a transaction.
#[derive(Clone, Debug)]
pub(super) enum Micro {
    Append { key: Value, value: u64 },
    Read { key: Value, values: Vec<u64> },
}

impl Micro {
    /// Parses the steps in a history's input or output.
    pub(super) fn list(value: &Value) -> Result<Vec<Self>, &'static str> {
        let Value::List(micros) = value else { return Err("a transaction is a list of micro-operations") };
        micros.iter().map(Self::one).collect()
    }

    fn one(value: &Value) -> Result<Self, &'static str> {
        let Value::List(parts) = value else { return Err("a micro-operation is a list") };
        let [Value::Text(word), key, value] = &parts[..] else {
            return Err("a micro-operation is a word, a key and a value");
        };
        match (&**word, value) {
            ("append", Value::Number(value)) => Ok(Micro::Append { key: key.clone(), value: *value }),
            ("r", Value::List(values)) => {
                let number = |value: &Value| match value {
                    Value::Number(number) => Ok(*number),
                    _ => Err("a read sees a list of numbers"),
                };
                Ok(Micro::Read { key: key.clone(), values: values.iter().map(number).collect::<Result<_, _>>()? })
            }
            _ => Err("a micro-operation is an `append` of a number or an `r` of a list"),
        }
    }
}

/// Whether `output` has the same steps as `input`, whatever the reads returned.
pub(super) fn answers(input: &[Micro], output: &[Micro]) -> bool {
    let same = |(asked, done): (&Micro, &Micro)| match (asked, done) {
        (Micro::Append { key: a, value: x }, Micro::Append { key: b, value: y }) => a == b && x == y,
        (Micro::Read { key: a, .. }, Micro::Read { key: b, .. }) => a == b,
        _ => false,
    };
    input.len() == output.len() && input.iter().zip(output).all(same)
}

/// A value that occurs twice.
pub(super) fn repeated(values: &[u64]) -> Option<u64> {
    let mut once = BTreeSet::new();
    values.iter().copied().find(|value| !once.insert(*value))
}

impl Transaction {
    /// A key whose read contradicts the transaction's own earlier steps.
    pub(super) fn contradicts_itself(&self, level: Level) -> Option<&Value> {
        // What is known about a key: all of it after a read, before that only the end that was appended here.
        let mut known: BTreeMap<&Value, (bool, Vec<u64>)> = BTreeMap::new();
        for micro in &self.micros {
            match micro {
                Micro::Append { key, value } => known.entry(key).or_default().1.push(*value),
                Micro::Read { key, values } => {
                    let (whole, expected) = known.entry(key).or_default();
                    let agrees = if *whole { values == expected } else { values.ends_with(expected) };
                    if !agrees {
                        return Some(key);
                    }
                    if level > Level::ReadCommitted {
                        *whole = true;
                        expected.clone_from(values);
                    }
                }
            }
        }
        None
    }

    /// A key and a value that the transaction read before it appended that value itself.
    pub(super) fn future_read(&self) -> Option<(&Value, u64)> {
        let mut later: BTreeMap<&Value, BTreeSet<u64>> = BTreeMap::new();
        for micro in self.micros.iter().rev() {
            match micro {
                Micro::Append { key, value } => _ = later.entry(key).or_default().insert(*value),
                Micro::Read { key, values } => {
                    if let Some(value) = later.get(key).and_then(|own| values.iter().find(|value| own.contains(value)))
                    {
                        return Some((key, *value));
                    }
                }
            }
        }
        None
    }

    /// What each read found, without the transaction's own appends.
    pub(super) fn found(&self) -> Vec<(&Value, &[u64])> {
        let mut appended: BTreeMap<&Value, usize> = BTreeMap::new();
        let mut found = Vec::new();
        for micro in &self.micros {
            match micro {
                Micro::Append { key, .. } => *appended.entry(key).or_default() += 1,
                Micro::Read { key, values } => {
                    let own = appended.get(key).copied().unwrap_or(0);
                    assert!(own <= values.len(), "a transaction that agrees with itself sees its own appends");
                    found.push((key, &values[..values.len() - own]));
                }
            }
        }
        found
    }

    /// The key and the value of each append, in order.
    pub(super) fn appends(&self) -> impl Iterator<Item = (&Value, u64)> {
        self.micros.iter().filter_map(|micro| match micro {
            Micro::Append { key, value } => Some((key, *value)),
            Micro::Read { .. } => None,
        })
    }

    /// The last value that it appended to the key.
    pub(super) fn last_append(&self, to: &Value) -> Option<u64> {
        self.micros.iter().rev().find_map(|micro| match micro {
            Micro::Append { key, value } if key == to => Some(*value),
            _ => None,
        })
    }
}
