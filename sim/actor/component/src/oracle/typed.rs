//! Oracles that read typed facts.

use super::actors::Actors;
use super::names::with_actors;
use crate::facts::{Facts, read};
use crate::oracle::{DynOracle, OracleKind, Promises, Violation};
use contract::{Observed, ProcessId, Value};
use std::collections::BTreeMap;

/// An oracle that checks the typed facts of one run.
#[doc(alias = "Checker")]
pub trait Oracle: Clone + Default + Send + 'static {
    /// The facts that it reads.
    type Fact: Facts;
    /// The name in scenario files.
    const NAME: &'static str;
    /// One sentence for `stormproof list`.
    const ABOUT: &'static str;
    /// The ids of the invariants that it may report.
    const INVARIANTS: &'static [&'static str];
    /// Whether each child and entity counts as a process of its own, with its own id, incarnations and ends.
    const BY_ACTOR: bool = false;

    /// Checks the next fact, in time order. The event that carried it is added to the evidence automatically.
    #[doc(alias = "observe")]
    fn see(&mut self, fact: Self::Fact, seen: &Observed) -> Result<(), Violation>;

    /// Whether the fact could have broken an invariant. A run without any such fact proves nothing, and is reported.
    fn counts(&self, fact: &Self::Fact) -> bool {
        let _ = fact;
        true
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

    /// Called when a process has ended, as its host reports or its next start implies. May be called twice for one end.
    fn ended(&mut self, process: ProcessId) {
        let _ = process;
    }

    /// Checks what must hold once the healed system has converged.
    #[doc(alias = "finish")]
    fn at_rest(&mut self) -> Result<(), Violation> {
        Ok(())
    }

    /// What the healed system still has to do, as a sentence. Put ids that contain letters after a `"; "`, because
    /// the text before it, without its numbers, is the signature of the stall.
    #[doc(alias = "pending")]
    fn waits_for(&self) -> Option<String> {
        None
    }

    /// The first thing that it waits for. Without its numbers, that is the signature of the stall. By default, it is
    /// the text of [`Oracle::waits_for`] before a `"; "`.
    fn first_wait(&self) -> Option<String> {
        self.waits_for().map(first_clause)
    }

    /// The subject of [`Oracle::waits_for`], which the story of a stall follows: a field of the facts and its value,
    /// as in `("job", job.into())`.
    fn awaited(&self) -> Option<(&'static str, Value)> {
        None
    }

    /// Whether [`Oracle::waits_for`] has something to say. It is asked often, so an oracle may have a faster way to tell.
    fn is_waiting(&self) -> bool {
        self.waits_for().is_some()
    }

    /// Called for a process that stays broken for good: see [`DynOracle::excuse`].
    fn excuse(&mut self, process: ProcessId) {
        let _ = process;
    }

    /// Whether it needs to see the disks to decide that the system is at rest: see [`DynOracle::wants_files`].
    fn wants_files(&self) -> bool {
        false
    }

    /// Reports a broken invariant. `shape` identifies failures of the same kind and contains no ids; `facts` is the
    /// sentence with ids.
    fn broken(invariant: &'static str, shape: &str, facts: impl Into<String>) -> Violation {
        Violation::new(Self::NAME, invariant, shape).because(facts)
    }

    /// Reports a fact that is invalid at this point.
    fn invalid_fact(seen: &Observed, why: &str) -> Violation {
        Violation::invalid_fact(Self::NAME, seen, why)
    }
}

/// Makes the oracle available to scenario files.
pub fn oracle<O: Oracle>() -> OracleKind {
    OracleKind { name: O::NAME, about: O::ABOUT, invariants: O::INVARIANTS, make: || Box::new(Typed::<O>::default()) }
}

#[derive(Clone, Default)]
struct Typed<O> {
    oracle: O,
    /// The latest known incarnation of each process that emitted a fact for this oracle.
    incarnations: BTreeMap<ProcessId, u32>,
    actors: Actors,
    judged: u64,
}

/// The kind of the fact that a child has ended.
const CHILD_ENDED: &str = "actor.ended";

impl<O: Oracle> Typed<O> {
    fn end_actors(&mut self, process: ProcessId, only: Option<&str>) {
        for actor in self.actors.end(process, only) {
            self.oracle.ended(actor);
        }
    }
}

impl<O: Oracle> DynOracle for Typed<O> {
    fn name(&self) -> &'static str {
        O::NAME
    }

    fn observe(&mut self, seen: &Observed) -> Result<(), Violation> {
        let fact = read::<O::Fact>(O::NAME, seen)?;
        debug_assert!(fact.is_none() || self.reads_kind(&seen.mark.kind), "{} denies a kind that it reads", O::NAME);
        if O::BY_ACTOR && seen.mark.kind == CHILD_ENDED {
            self.end_actors(seen.process, Some(seen.mark.text("path").unwrap_or_default()));
        }
        let exits = seen.mark.kind == "system.exit";
        if fact.is_none() && !exits && seen.mark.kind != "system.boot" {
            return Ok(());
        }
        let known = self.incarnations.entry(seen.process).or_insert(seen.incarnation);
        if exits || *known < seen.incarnation {
            *known = seen.incarnation.max(*known);
            self.oracle.ended(seen.process);
            self.end_actors(seen.process, None);
        }
        let Some(fact) = fact else { return Ok(()) };
        self.judged += u64::from(self.oracle.counts(&fact));
        let own = if O::BY_ACTOR { self.actors.own_fact(seen) } else { None };
        let verdict = with_actors(&self.actors.names, || self.oracle.see(fact, own.as_ref().unwrap_or(seen)));
        verdict.map_err(|violation| violation.seen_in(&[seen.event]))
    }

    fn reads_kind(&self, kind: &str) -> bool {
        O::Fact::may_have_kind(kind)
            || matches!(kind, "system.exit" | "system.boot")
            || O::BY_ACTOR && kind == CHILD_ENDED
    }

    fn finish(&mut self) -> Result<(), Violation> {
        with_actors(&self.actors.names, || self.oracle.at_rest())
    }

    fn pending(&self) -> Option<String> {
        with_actors(&self.actors.names, || self.oracle.waits_for())
    }

    fn first_wait(&self) -> Option<String> {
        self.oracle.first_wait()
    }

    fn awaited(&self) -> Option<(&'static str, Value)> {
        self.oracle.awaited()
    }

    fn is_waiting(&self) -> bool {
        let is_waiting = self.oracle.is_waiting();
        debug_assert_eq!(
            is_waiting,
            self.oracle.waits_for().is_some(),
            "`is_waiting` of {} must agree with `waits_for`",
            O::NAME
        );
        is_waiting
    }

    fn wants_files(&self) -> bool {
        self.oracle.wants_files()
    }

    fn excuse(&mut self, process: ProcessId) {
        for actor in self.actors.of(process).chain([process]) {
            self.oracle.excuse(actor);
        }
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn promises(&self) -> Option<Promises> {
        self.oracle.promises()
    }

    fn outstanding(&self) -> Option<String> {
        self.oracle.outstanding()
    }

    fn clone_box(&self) -> Box<dyn DynOracle> {
        Box::new(self.clone())
    }
}

pub(super) fn first_clause(mut sentence: String) -> String {
    sentence.truncate(sentence.find("; ").unwrap_or(sentence.len()));
    sentence
}
