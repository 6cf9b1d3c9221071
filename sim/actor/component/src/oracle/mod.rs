//! The interface of oracles, and the violations that they report.

mod actors;
mod names;
mod promises;
mod typed;

pub use names::{ProcessName, ProcessNames, client_name_of, name_of, with_names};
pub use promises::{Promise, Promises, Report};
pub use typed::{Oracle, oracle};

use contract::{Observed, ProcessId, Value};
use std::fmt;

/// An oracle as a run holds it: it reads facts of any type. [`oracle`] makes one of an [`Oracle`].
///
/// Facts arrive in time order. After a violation the oracle's state is undefined, and it gets no more facts.
pub trait DynOracle: Send {
    /// The name in scenario files, for example `"custody"`.
    fn name(&self) -> &'static str;
    /// Checks the next fact, in time order. Ignores facts that are meant for other oracles.
    fn observe(&mut self, seen: &Observed) -> Result<(), Violation>;
    /// `false` promises that [`DynOracle::observe`] ignores every fact of this kind, so that it need not be called.
    #[doc(hidden)]
    fn reads_kind(&self, kind: &str) -> bool {
        let _ = kind;
        true
    }
    /// Checks what must hold at quiescence. Called once, when the healed run has converged.
    fn finish(&mut self) -> Result<(), Violation> {
        Ok(())
    }
    /// What a healed system still has to do, as a sentence ("record 17 is still in edge-0/staging");
    /// `None` when this oracle waits for nothing.
    fn pending(&self) -> Option<String> {
        None
    }
    /// What names a stall: see [`Oracle::first_wait`].
    fn first_wait(&self) -> Option<String> {
        self.pending().map(typed::first_clause)
    }
    /// The subject of [`DynOracle::pending`]: see [`Oracle::awaited`].
    fn awaited(&self) -> Option<(&'static str, Value)> {
        None
    }
    /// Whether [`DynOracle::pending`] has something to say.
    fn is_waiting(&self) -> bool {
        self.pending().is_some()
    }
    /// Whether it needs to see the disks to decide that a healed system is at rest. It then receives the `system.files`
    /// fact of each healed node once no other oracle is waiting, and again until it is no longer waiting either.
    fn wants_files(&self) -> bool {
        false
    }
    /// Called for a process that stays broken for good: [`DynOracle::pending`] and [`DynOracle::finish`] must no longer
    /// require what only that process could do. Its facts, and promises made to others, are checked as before.
    fn excuse(&mut self, process: ProcessId) {
        let _ = process;
    }
    /// How many facts it has judged. An oracle that judged none proves nothing.
    fn judged(&self) -> u64;
    /// How many facts it could not decide, because that would have taken too long. They are neither violations nor part
    /// of [`DynOracle::judged`].
    fn undecided(&self) -> u64 {
        0
    }
    /// Counts what was promised, and how much of that was tested. By default, each judged fact counts as a test.
    fn promises(&self) -> Option<Promises> {
        None
    }
    /// An observation that may still come, as a sentence. A healed run waits for it, but only warns if it never comes.
    #[doc(hidden)]
    fn outstanding(&self) -> Option<String> {
        None
    }
    /// Clones the oracle, for copies of a run.
    fn clone_box(&self) -> Box<dyn DynOracle>;
}

impl Clone for Box<dyn DynOracle> {
    fn clone(&self) -> Self {
        (**self).clone_box()
    }
}

/// A broken invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The oracle that found it.
    pub oracle: &'static str,
    /// The invariant's id, for example `"E1"`; [`Violation::MARKS`] if the facts themselves are invalid.
    pub invariant: &'static str,
    /// Identifies failures of the same kind, without ids and times:
    /// `"accepted record in no place after removal of staging"`.
    pub shape: String,
    /// What has happened, as a sentence with ids.
    pub description: String,
    /// The events that carried the facts, oldest first; unknown ones are left out.
    pub events: Vec<u64>,
    /// Whether durable data was lost. That is excused if faults destroyed more data than the budget allows.
    pub loss: bool,
    /// See [`Violation::about`]. The box keeps the `Result` of each fact small.
    pub subject: Option<Box<(&'static str, Value)>>,
}

impl Violation {
    /// The invariant that facts and histories are well formed. A component or workload that breaks it cannot be judged,
    /// and ignoring an invalid fact could hide a loss.
    pub const MARKS: &'static str = "MARKS";

    /// A violation that still lacks its sentence and its events.
    pub fn new(oracle: &'static str, invariant: &'static str, shape: impl Into<String>) -> Self {
        let shape = shape.into();
        Violation {
            oracle,
            invariant,
            shape,
            description: String::new(),
            events: Vec::new(),
            loss: false,
            subject: None,
        }
    }

    /// Reports a fact that is invalid at this point.
    pub fn invalid_fact(oracle: &'static str, seen: &Observed, why: &str) -> Self {
        Violation::new(oracle, Violation::MARKS, format!("{}: {why}", seen.mark.kind))
            .because(format!("{} stated `{}` at {}: {why}", name_of(seen.process), seen.mark, seen.at))
            .seen_in(&[seen.event])
    }

    /// Adds the sentence with ids.
    pub fn because(mut self, description: impl Into<String>) -> Self {
        self.description = description.into();
        self
    }

    /// Adds the events that carried the facts, in any order; 0 stands for an unknown one.
    pub fn seen_in(mut self, events: &[u64]) -> Self {
        self.events.extend(events.iter().filter(|&&event| event != 0));
        self.events.sort_unstable();
        self.events.dedup();
        self
    }

    /// Names the subject, which the story follows: a field of the facts and its value, as in `about("job", 7_u64)`.
    pub fn about(mut self, field: &'static str, value: impl Into<Value>) -> Self {
        self.subject = Some(Box::new((field, value.into())));
        self
    }

    /// Marks the violation as a loss of durable data, which a recovery or a reader did not find.
    pub fn of_loss(mut self) -> Self {
        self.loss = true;
        self
    }

    /// The signature. Failures with the same signature are reported as one.
    pub fn signature(&self) -> String {
        format!("{}/{}: {}", self.oracle, self.invariant, self.shape)
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} broke {}: {}", self.oracle, self.invariant, self.description)
    }
}

impl std::error::Error for Violation {}

/// How to create an oracle. The program collects these in its registry.
#[derive(Clone, Copy)]
pub struct OracleKind {
    /// The name in scenario files.
    pub name: &'static str,
    /// One sentence for `stormproof list`.
    pub about: &'static str,
    /// The invariants it may report.
    pub invariants: &'static [&'static str],
    /// Creates a new oracle.
    pub make: fn() -> Box<dyn DynOracle>,
}
