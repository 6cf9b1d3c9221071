//! What a run or a sweep has found, as data, and the one rule that turns findings into a result.
//!
//! To report something new, add a [`FindingKind`] and give it its [`Effect`]. No code reads a finding's message.

use crate::failure::blame::Blame;
use crate::failure::exit::Exit;
use crate::failure::panics::{Caught, Interruption};
use serde::{Deserialize, Serialize};

/// One thing that a run or a sweep has found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// What it is, which alone decides what it means for the result.
    pub kind: FindingKind,
    /// The sentence for people.
    pub message: String,
    /// The oracle that has found it, or that is waiting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oracle: Option<String>,
    /// What violations of the same kind have in common, without ids and times.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shape: Option<String>,
    /// The nodes that it is about.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// The ids that it is about, such as those of lost steps.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ids: Vec<String>,
    /// The events that show it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<u64>,
    /// Lines of a program's own, as it wrote them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub quote: Vec<String>,
}

/// The kinds of findings. JSON has their names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FindingKind {
    /// An invariant was broken.
    Violation,
    /// That invariant is broken because a database has lost what it had confirmed.
    StoreLoss,
    /// No run has shown a planted defect, or another oracle than the expected one has.
    MissedDefect,
    /// The healed system has not converged.
    Stall,
    /// The time was up while all clients were still making progress.
    SlowProgress,
    /// The run has used up its events.
    EventLimit,
    /// The run has taken too much processor time.
    TimeLimit,
    /// An actor or a program has panicked, crashed or failed as a client.
    Panic,
    /// The simulator does not support what a program did, or one of its own assertions has failed.
    SimulatorGap,
    /// A program has exceeded a limit of the simulator.
    ResourceLimit,
    /// This machine lacks a resource.
    MachineFailure,
    /// Actors have acted differently in two runs of one seed.
    Nondeterminism,
    /// A program has acted differently on the same inputs, which the simulator should have prevented.
    Divergence,

    /// A fault or an action that the scenario asks for has not taken effect.
    MissedFault,
    /// An oracle, a promise or a fact that the scenario relies on was not exercised.
    Untested,
    /// An oracle has left facts undecided.
    Undecided,
    /// An oracle does not know some operations, so its violation proves nothing.
    UnknownOperation,
    /// A stall may be a bug, or the effect of a knob at a far end of its range.
    UnexplainedStall,
    /// A faster machine might have another run with this seed.
    Unrepeatable,
    /// A sweep has made too few runs to decide.
    TooFewRuns,

    /// The run has lost data or has not finished, and no system could have recovered.
    Excuse,
    /// The same holds for one of its liveness checks.
    ExcusedCheck,
    /// Something deserves a look.
    Warning,
    /// The circumstances of the other findings.
    Detail,
}

/// What a kind of finding means for the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The result is this failure.
    Fails(Exit, Blame),
    /// The result is inconclusive, unless it is a failure.
    Doubts,
    /// It is shown beside the result.
    Warns,
    /// It explains the result.
    Explains,
}

impl FindingKind {
    /// What it means for the result.
    pub const fn effect(self) -> Effect {
        use FindingKind as Kind;
        match self {
            Kind::Violation | Kind::MissedDefect => Effect::Fails(Exit::Violated, Blame::Program),
            Kind::StoreLoss => Effect::Fails(Exit::Violated, Blame::Store),
            Kind::Stall => Effect::Fails(Exit::NotConverged, Blame::Program),
            Kind::SlowProgress | Kind::EventLimit | Kind::TimeLimit => Effect::Fails(Exit::NotConverged, Blame::Limit),
            Kind::Panic => Effect::Fails(Exit::Panicked, Blame::Program),
            Kind::SimulatorGap => Effect::Fails(Exit::Panicked, Blame::Simulator),
            Kind::ResourceLimit => Effect::Fails(Exit::Panicked, Blame::Limit),
            Kind::MachineFailure => Effect::Fails(Exit::Infrastructure, Blame::Machine),
            Kind::Nondeterminism => Effect::Fails(Exit::NotDeterministic, Blame::Program),
            Kind::Divergence => Effect::Fails(Exit::NotDeterministic, Blame::Simulator),
            Kind::MissedFault
            | Kind::Untested
            | Kind::Undecided
            | Kind::UnknownOperation
            | Kind::UnexplainedStall
            | Kind::Unrepeatable
            | Kind::TooFewRuns => Effect::Doubts,
            Kind::Excuse | Kind::ExcusedCheck | Kind::Warning => Effect::Warns,
            Kind::Detail => Effect::Explains,
        }
    }

    /// Whether it says why a run, or one of its liveness checks, need not have passed.
    pub fn is_excuse(self) -> bool {
        matches!(self, FindingKind::Excuse | FindingKind::ExcusedCheck)
    }
}

/// The result of a run or a sweep.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The exit code.
    pub exit: Exit,
    /// Whose fault the failure is; `None` if there is none.
    pub blame: Option<Blame>,
    /// Whether the run lost data or did not finish, and no system could have recovered.
    pub is_excused: bool,
}

impl Outcome {
    /// The gravest failure decides. Without one, any doubt makes the result inconclusive.
    pub fn of<'f>(findings: impl IntoIterator<Item = &'f Finding>) -> Outcome {
        let mut outcome = Outcome::default();
        let (mut has_excuse, mut may_be_bug) = (false, false);
        for Finding { kind, .. } in findings {
            let (exit, blame) = match kind.effect() {
                Effect::Fails(exit, blame) => (exit, Some(blame)),
                Effect::Doubts => (Exit::Vacuous, None),
                Effect::Warns | Effect::Explains => (Exit::Passed, None),
            };
            if outcome.exit.or_graver(exit) != outcome.exit {
                (outcome.exit, outcome.blame) = (exit, blame);
            }
            has_excuse |= *kind == FindingKind::Excuse;
            may_be_bug |= *kind == FindingKind::UnexplainedStall;
        }
        Outcome { is_excused: has_excuse && !may_be_bug && outcome.blame.is_none(), ..outcome }
    }
}

impl Finding {
    /// A finding that is not yet about anything.
    pub fn new(kind: FindingKind, message: impl Into<String>) -> Finding {
        Finding {
            kind,
            message: message.into(),
            oracle: None,
            shape: None,
            nodes: Vec::new(),
            ids: Vec::new(),
            events: Vec::new(),
            quote: Vec::new(),
        }
    }

    /// A [`FindingKind::Detail`].
    pub fn detail(message: impl Into<String>) -> Finding {
        Finding::new(FindingKind::Detail, message)
    }

    /// One finding of this kind for each message.
    pub fn each(kind: FindingKind, messages: impl IntoIterator<Item = String>) -> impl Iterator<Item = Finding> {
        messages.into_iter().map(move |message| Finding::new(kind, message))
    }

    /// Why a handler was unwound.
    pub(crate) fn of_interruption(reason: Interruption, caught: &Caught) -> Finding {
        let kind = match reason {
            Interruption::Failed(Blame::Program | Blame::Store) => FindingKind::Panic,
            Interruption::Failed(Blame::Simulator) => FindingKind::SimulatorGap,
            Interruption::Failed(Blame::Limit) => FindingKind::ResourceLimit,
            Interruption::Failed(Blame::Machine) => FindingKind::MachineFailure,
            Interruption::Diverged => FindingKind::Divergence,
            Interruption::Late => FindingKind::TimeLimit,
        };
        let message = Caught { quote: Vec::new(), ..caught.clone() }.to_string();
        // The message has the error, so a quote with nothing else would only repeat it.
        let quote = if caught.quote == caught.error.as_slice() { Vec::new() } else { caught.quote.clone() };
        let ids = [&caught.message].into_iter().chain(&caught.quote).flat_map(|text| step_ids_in(text)).collect();
        Finding { ids, quote, ..Finding::new(kind, message) }
    }

    /// Names the oracle.
    #[must_use]
    pub fn by(self, oracle: &str) -> Finding {
        Finding { oracle: Some(oracle.to_owned()), ..self }
    }

    /// Adds a node that it is about.
    #[must_use]
    pub fn on(mut self, node: &str) -> Finding {
        self.nodes.push(node.to_owned());
        self
    }

    /// The finding as every report prints it: its message, and then what it quotes.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        std::iter::once(self.message.clone()).chain(self.quote.iter().map(|line| format!("| {line}")))
    }
}

/// The ids of steps in a program's or an oracle's own text.
pub(crate) fn step_ids_in(text: &str) -> Vec<String> {
    crate::application_readers::handovers::step_ids(text.as_bytes()).map(|id| id.to_string()).collect()
}

#[cfg(test)]
mod tests {
    use super::FindingKind::*;
    use super::*;

    #[test]
    fn the_gravest_finding_decides_in_any_order() {
        for (kinds, exit, blame, is_excused) in [
            (&[][..], Exit::Passed, None, false),
            (&[Warning, Detail, ExcusedCheck], Exit::Passed, None, false),
            (&[Excuse], Exit::Passed, None, true),
            (&[Excuse, Unrepeatable], Exit::Vacuous, None, true),
            (&[Excuse, UnexplainedStall], Exit::Vacuous, None, false),
            (&[Excuse, Stall], Exit::NotConverged, Some(Blame::Program), false),
            (&[Untested, TimeLimit], Exit::NotConverged, Some(Blame::Limit), false),
            (&[SimulatorGap, Violation, Stall], Exit::Violated, Some(Blame::Program), false),
            (&[Violation, MachineFailure], Exit::Infrastructure, Some(Blame::Machine), false),
        ] {
            let findings = Vec::from_iter(kinds.iter().map(|kind| Finding::new(*kind, "PASSED")));
            for outcome in [Outcome::of(&findings), Outcome::of(findings.iter().rev())] {
                assert_eq!(outcome, Outcome { exit, blame, is_excused }, "{kinds:?}");
            }
        }
    }
}
