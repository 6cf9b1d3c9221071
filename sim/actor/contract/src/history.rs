//! Client histories: invocations and completions, as facts, for oracles that check only what clients see.
//!
//! An operation without a completion, or with [`Outcome::Unknown`], is indeterminate: it may have
//! taken effect, may do so later, or never will. A timeout is such an outcome, never a failure.

use crate::fact::{Fact, Value};

/// The kind of an invocation's fact.
pub const INVOKE: &str = "history.invoke";
/// The kind of a completion's fact.
pub const COMPLETE: &str = "history.complete";

/// The start of a client operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Op {
    /// Unique within the run.
    pub id: u64,
    /// The kind of operation, for example `"append"` or `"cas"`.
    pub action: &'static str,
    /// Its argument.
    pub input: Value,
}

/// How an operation ended, as far as its client knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It took effect exactly as asked.
    Ok,
    /// It did not take effect and never will.
    Failed,
    /// It may or may not have taken effect.
    Unknown,
}

/// The end of a client operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Done {
    /// The [`Op::id`] of the operation.
    pub id: u64,
    /// How it ended.
    pub outcome: Outcome,
    /// What it returned.
    pub output: Value,
}

impl Outcome {
    /// The word for this outcome in a fact.
    pub const fn word(self) -> &'static str {
        match self {
            Outcome::Ok => "ok",
            Outcome::Failed => "fail",
            Outcome::Unknown => "info",
        }
    }
}

impl Op {
    /// The fact that records it.
    pub fn into_fact(self) -> Fact {
        Fact::new(INVOKE).with("id", self.id).with("action", self.action).with("input", self.input)
    }
}

impl Done {
    /// The fact that records it.
    pub fn into_fact(self) -> Fact {
        Fact::new(COMPLETE).with("id", self.id).with("outcome", self.outcome.word()).with("output", self.output)
    }
}
