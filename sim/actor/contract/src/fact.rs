//! Facts in their untyped form: what a process reports about itself, for oracles, coverage and run reports.
//!
//! In the simulator, a fact carries the virtual time at which it was made. Like any other effect
//! it is undone if the process crashes before that time. On a real host a fact is a line of JSON.

use crate::address::ProcessId;
use crate::time::Time;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::fmt;

/// A field's name or a fact's kind: static in code, owned when read from a log.
pub type Name = Cow<'static, str>;

/// A field's value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Value {
    /// Yes or no.
    Flag(bool),
    /// A whole number below zero. `From<i64>` makes all others a [`Value::Number`], so that equal numbers are equal values.
    Negative(#[serde(deserialize_with = "negative")] i64),
    /// A count, an identity, an LSN, nanoseconds.
    Number(u64),
    /// A word or a sentence.
    Text(String),
    /// Several values.
    List(Vec<Value>),
}

impl Value {
    /// The whole number that it holds, with its sign.
    pub fn integer(&self) -> Option<i128> {
        match *self {
            Value::Negative(number) => Some(number.into()),
            Value::Number(number) => Some(number.into()),
            _ => None,
        }
    }

    /// Reads a whole number in decimal digits, with or without a sign.
    #[doc(hidden)]
    pub fn parse_integer(text: &str) -> Option<Value> {
        text.parse().map(Value::Number).or_else(|_| text.parse::<i64>().map(Value::from)).ok()
    }
}

fn negative<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<i64, D::Error> {
    let number = i64::deserialize(deserializer)?;
    if number < 0 { Ok(number) } else { Err(serde::de::Error::custom("not below zero")) }
}

/// A fact as [`mark!`](crate::mark!) makes it: a kind such as `"edge.acked"`, and named values.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Fact {
    /// What happened, as `component.event`.
    pub kind: Name,
    /// The values that oracles and reports need.
    #[serde(rename = "facts")]
    pub fields: Vec<(Name, Value)>,
}

impl Fact {
    /// A fact without fields; enough for coverage.
    pub fn new(kind: &'static str) -> Self {
        Fact { kind: Cow::Borrowed(kind), fields: Vec::new() }
    }

    /// Adds a field.
    #[inline]
    pub fn with(mut self, name: &'static str, value: impl Into<Value>) -> Self {
        self.fields.push((Cow::Borrowed(name), value.into()));
        self
    }

    /// Declares what the fact means to logs and reports, so that they do not guess it from its kind.
    pub fn with_meaning(self, meaning: Meaning) -> Self {
        self.with(Meaning::FIELD, meaning.name())
    }

    /// The meaning that the fact declares.
    pub fn meaning(&self) -> Option<Meaning> {
        let name = self.text(Meaning::FIELD)?;
        Meaning::ALL.into_iter().find(|meaning| meaning.name() == name)
    }

    /// The field with that name.
    #[inline]
    pub fn get(&self, name: &str) -> Option<&Value> {
        self.fields.iter().find(|(key, _)| key == name).map(|(_, value)| value)
    }

    /// The field with that name, if it is a number.
    pub fn number(&self, name: &str) -> Option<u64> {
        match self.get(name) {
            Some(Value::Number(number)) => Some(*number),
            _ => None,
        }
    }

    /// The field with that name, if it is a text.
    pub fn text(&self, name: &str) -> Option<&str> {
        match self.get(name) {
            Some(Value::Text(text)) => Some(text),
            _ => None,
        }
    }

    /// The field with that name, if it is a flag.
    pub fn flag(&self, name: &str) -> Option<bool> {
        match self.get(name) {
            Some(Value::Flag(flag)) => Some(*flag),
            _ => None,
        }
    }

    /// The numbers in the list with that name; skips values of other types.
    pub fn numbers(&self, name: &str) -> Vec<u64> {
        match self.get(name) {
            Some(Value::List(values)) => values
                .iter()
                .filter_map(|value| match value {
                    Value::Number(number) => Some(*number),
                    _ => None,
                })
                .collect(),
            _ => Vec::new(),
        }
    }
}

/// How a node's log and the comparison of runs treat a fact, and which cause the oracle `alarms` demands for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Meaning {
    /// Normal work. Logged at the debug level.
    Ordinary,
    /// A request was repeated. Logged at the debug level, and counted by `compare`.
    Retry,
    /// A change that operators want to see. Logged at the info level.
    Notice,
    /// Something failed, and an operator may have to act. Logged as a warning.
    Failure,
    /// Requests are refused for lack of capacity. Logged as a warning, at intervals.
    BackPressure,
    /// Recovery dropped an incomplete last write. Logged as a warning.
    TornWrite,
    /// Stored data is damaged. Logged as an error.
    Damage,
}

impl Meaning {
    /// The field that carries a meaning. It is no identifier, so it cannot clash with a declared field.
    const FIELD: &'static str = "mark.meaning";
    const ALL: [Meaning; 7] =
        [Self::Ordinary, Self::Retry, Self::Notice, Self::Failure, Self::BackPressure, Self::TornWrite, Self::Damage];

    fn name(self) -> &'static str {
        match self {
            Meaning::Ordinary => "ordinary",
            Meaning::Retry => "retry",
            Meaning::Notice => "notice",
            Meaning::Failure => "failure",
            Meaning::BackPressure => "back_pressure",
            Meaning::TornWrite => "torn_write",
            Meaning::Damage => "damage",
        }
    }
}

/// A fact with its time and origin. Hosts pass these to oracles in the order of `at`.
///
/// Hosts add facts of their own, with kinds under `system.`, so that oracles need no help from a component:
/// `system.boot` and `system.exit` (with a `reason` such as crash, halt or power) for each process, and `system.files`
/// (with `node` and the `names` of all files in its data directory) for each node, attributed to its first process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// The time by the observer's clock: true virtual time, or the machine's monotonic clock.
    pub at: Time,
    /// The process that made the fact.
    pub process: ProcessId,
    /// The incarnation of that process, from 1.
    pub incarnation: u32,
    /// The event whose handler made it, to find it in the trace; 0 if unknown.
    pub event: u64,
    /// The fact itself.
    pub mark: Fact,
}

impl Observed {
    /// The child's path or the entity's name, if one of those has stated the fact.
    pub fn actor(&self) -> Option<&str> {
        self.mark.text("actor")
    }
}

impl fmt::Display for Fact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.kind)?;
        for (name, value) in &self.fields {
            write!(f, " {name}={value}")?;
        }
        Ok(())
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Flag(flag) => write!(f, "{flag}"),
            Value::Negative(number) => write!(f, "{number}"),
            Value::Number(number) => write!(f, "{number}"),
            Value::Text(text) => write!(f, "{text:?}"),
            Value::List(values) => {
                f.write_str("[")?;
                for (index, value) in values.iter().enumerate() {
                    write!(f, "{}{value}", if index == 0 { "" } else { " " })?;
                }
                f.write_str("]")
            }
        }
    }
}

/// Implements `From` for plain types.
macro_rules! from {
    ($($type:ty: $value:ident => $made:expr;)*) => {
        $(impl From<$type> for Value {
            #[inline]
            fn from($value: $type) -> Self {
                $made
            }
        })*
    };
}

from! {
    u64: number => Value::Number(number);
    u32: number => Value::Number(u64::from(number));
    usize: number => Value::Number(number as u64);
    i64: number => u64::try_from(number).map_or(Value::Negative(number), Value::Number);
    i32: number => Value::from(i64::from(number));
    bool: flag => Value::Flag(flag);
    &str: text => Value::Text(text.to_owned());
    String: text => Value::Text(text);
}

impl<T: Into<Value>> From<Vec<T>> for Value {
    fn from(values: Vec<T>) -> Self {
        Value::List(values.into_iter().map(Into::into).collect())
    }
}
impl<T: Into<Value>> FromIterator<T> for Value {
    fn from_iter<I: IntoIterator<Item = T>>(values: I) -> Self {
        Value::List(values.into_iter().map(Into::into).collect())
    }
}

/// Creates a fact with its fields: `mark!("edge.acked", id = record.id, place = "active")`.
#[macro_export]
macro_rules! mark {
    ($kind:literal $(, $name:ident = $value:expr)* $(,)?) => {
        $crate::Fact { kind: $kind.into(), fields: vec![$((stringify!($name).into(), $crate::Value::from($value))),*] }
    };
}
