//! The result of one run, for reports and JSON.

use crate::blame::Blame;
use crate::engine::End;
use crate::exit::Exit;
use crate::file::{Fork, Model, Strategy, fork};
use crate::judge::Judge;
use crate::legible;
use crate::panics::{Caught, Interruption, without_numbers};
use crate::stamp::Stamp;
use crate::tested::Tested;
use crate::token::Token;
use crate::undecided::how_to_decide;
use crate::units::counted;
use contract::Time;
use contract::mark::Name;
use contract::plan::Plan;
use kernel::{FaultCount, FaultKind};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;

/// The invariant that is reported when a run fails to converge.
pub const LIVE: &str = "LIVE";

/// The signature of a run that took too much processor time.
pub const TOO_LONG: &str = "time limit: the run took longer than it may";

/// The result of one run. Its JSON keys are part of the command line's stable interface.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    /// The scenario's path.
    pub scenario: String,
    /// The hash of the scenario's text.
    #[serde(skip)]
    pub hash: u64,
    /// The seed.
    pub seed: u64,
    /// The strategy that planned the run.
    #[serde(default, skip_serializing_if = "is_usual")]
    pub strategy: Strategy,
    /// The kind of mark that its faults were aimed at.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub aim: Option<String>,
    /// When other seeds took over.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "fork")]
    pub forks: Vec<Fork>,
    /// What the strategy found with this seed, if one chose the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub explored: Option<Explored>,
    /// How it ended.
    #[serde(rename = "verdict")]
    pub exit: Exit,
    /// Identifies failures of the same kind.
    pub signature: Option<String>,
    /// The oracle that found the failure, or that was still waiting.
    pub oracle: Option<String>,
    /// The invariant that is broken.
    pub invariant: Option<String>,
    /// The facts, one sentence per line.
    pub facts: Vec<String>,
    /// The events that carried the facts.
    pub evidence: Vec<u64>,
    /// The oracles that judged nothing in a run that passed.
    pub idle: Vec<Name>,
    /// The number of facts that each oracle could not decide, where there were any.
    pub undecided: BTreeMap<Name, u64>,
    /// Warnings: for example, a run that did not converge and could not have.
    pub warnings: Vec<String>,
    /// How much time passed in the run, in nanoseconds; seconds in JSON, exact up to a hundred days.
    #[serde(with = "seconds")]
    pub virtual_time: u64,
    /// For how much of it at least one fault was active; not known of a real run.
    #[serde(with = "seconds", default)]
    pub time_under_faults: u64,
    /// How many events were handled; in a real run how many marks were seen.
    pub events: u64,
    /// The fingerprint over all events; a real run has none.
    #[serde(with = "fingerprint")]
    pub fingerprint: Option<u64>,
    /// How often each kind of fault was asked for and fired.
    #[serde(with = "faults")]
    pub faults: Vec<(FaultKind, FaultCount)>,
    /// How often each kind of mark was seen.
    pub coverage: BTreeMap<Name, u64>,
}

/// What a strategy found with one seed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explored {
    /// New states, which the lessons had not reached, in the order in which the runs reached them.
    pub states: Vec<u64>,
}

impl Verdict {
    /// Completes a measured verdict with how the run ended and what its oracles found.
    pub(crate) fn completed(self, scenario: &Model, seed: u64, end: &End, judge: &Judge, tested: &Tested) -> Verdict {
        let mut verdict = Verdict {
            scenario: scenario.path.clone(),
            hash: scenario.hash,
            seed,
            strategy: scenario.strategy,
            aim: scenario.aim.clone(),
            forks: scenario.forks.clone(),
            undecided: judge.panel.undecided().into_iter().map(|(oracle, count)| (oracle.into(), count)).collect(),
            coverage: judge.coverage(),
            ..self
        };
        match end {
            End::Violated => verdict.violated(judge),
            End::NotConverged => verdict.not_converged(judge),
            End::Exhausted => {
                verdict.exit = Exit::NotConverged;
                verdict.signature = Some("livelock: the run used up its events".to_owned());
                verdict.facts = vec![format!(
                    "{} and the run has not ended: an actor is probably in a loop (see `--trace`; `limits.events` sets the limit)",
                    counted(verdict.events, "event")
                )];
            }
            End::Late => {
                verdict.exit = Exit::NotConverged;
                verdict.signature = Some(TOO_LONG.to_owned());
                // Where the run stopped depends on the machine, so two such runs may differ.
                verdict.fingerprint = None;
                verdict.facts = vec![format!(
                    "given up after {}, at {} of virtual time (`--run-limit` sets how long a run may take)",
                    counted(verdict.events, "event"),
                    Time(verdict.virtual_time)
                )];
            }
            End::Panicked(caught) => verdict.unwound(caught, judge.interruption),
            End::Converged | End::Hopeless => {
                // A regression test keeps only what its bug needs, and an unrecoverable run ends early.
                let is_exempt = scenario.is_saved_run(seed) || *end == End::Hopeless;
                verdict.vacuous(scenario, judge, Some(tested).filter(|_| !is_exempt));
                verdict.warnings.extend(judge.warning().map(str::to_owned));
            }
        }
        verdict
    }

    /// The same verdict with readable facts: see `legible`.
    pub fn named(mut self, plan: &Plan) -> Verdict {
        if matches!(self.exit, Exit::Violated | Exit::NotConverged) {
            for fact in &mut self.facts {
                if fact.starts_with("convergence waits: ") {
                    *fact = legible::with_named_clients(fact, plan);
                }
                *fact = legible::named(fact, plan);
            }
        }
        self
    }

    /// The verdict of a run that differed when it was repeated.
    pub fn not_deterministic(mut self, difference: Vec<String>) -> Verdict {
        self.exit = Exit::NotDeterministic;
        self.signature = Some("two runs of one seed differ".to_owned());
        self.oracle = None;
        self.invariant = None;
        self.facts = difference;
        self
    }

    /// Whether the run was ended because it took too much real time. Such a result is not reproducible.
    pub fn is_late(&self) -> bool {
        self.signature.as_deref() == Some(TOO_LONG)
    }

    /// Whether no fault took effect, and no operator acted.
    #[doc(hidden)]
    pub fn is_undisturbed(&self) -> bool {
        let has_acted = self.coverage.keys().any(|kind| kind.starts_with("operator."));
        !has_acted && self.faults.iter().all(|(_, count)| count.fired == 0)
    }

    /// Whether something is wrong with the system under test, or with the simulator.
    pub fn failed(&self) -> bool {
        !matches!(self.exit, Exit::Passed | Exit::Vacuous)
    }

    /// The token that replays this run.
    pub fn token(&self) -> Token {
        Token {
            path: self.scenario.clone(),
            hash: self.hash as u32,
            seed: self.seed,
            strategy: self.strategy,
            aim: self.aim.clone(),
            forks: self.forks.clone(),
            signature: self.signature.as_deref().map(Token::digest),
            fingerprint: self.fingerprint.unwrap_or(0),
            stamp: Stamp::CURRENT,
            host_files: None,
            inputs: None,
        }
    }

    fn violated(&mut self, judge: &Judge) {
        self.exit = Exit::Violated;
        let Some(violation) = judge.violation() else { return };
        self.signature = Some(violation.signature());
        self.oracle = Some(violation.oracle.to_owned());
        self.invariant = Some(violation.invariant.to_owned());
        self.facts = vec![violation.facts.clone()];
        self.facts.extend(judge.misnamed().map(|slip| format!("the client may be the cause, because {slip}")));
        if violation.loss && judge.final_checks.has_listed {
            let advice = "raise `limits.liveness` if the application is only slow";
            self.facts.push(format!("that is, `finally.received` never printed it; {advice}"));
        }
        self.evidence.clone_from(&violation.events);
    }

    fn unwound(&mut self, caught: &Caught, reason: Option<Interruption>) {
        let (exit, label) = match reason {
            Some(Interruption::Diverged) => (Exit::NotDeterministic, Some("a replay differs")),
            Some(Interruption::Failed(Blame::Machine)) => (Exit::Infrastructure, Blame::Machine.label()),
            Some(Interruption::Failed(blame)) => (Exit::Panicked, blame.label()),
            Some(Interruption::Late) | None => (Exit::Panicked, None),
        };
        self.exit = exit;
        self.signature = Some(label.map_or_else(|| caught.signature(), |label| format!("{label}: {}", caught.shape())));
        self.facts = vec![caught.to_string()];
    }

    fn not_converged(&mut self, judge: &Judge) {
        self.exit = Exit::NotConverged;
        let mut pending = judge.panel.pending();
        if pending.is_empty() {
            pending.extend(judge.final_checks.pending().map(|sentence| ("finally", sentence)));
        }
        if let Some((oracle, sentence)) = pending.first() {
            // One stall makes one client wait, or many. So only the first thing that is waited for names it.
            let first = sentence.split("; ").next().unwrap_or_default();
            self.signature = Some(format!("{oracle}/{LIVE}: {}", without_numbers(first)));
            self.oracle = Some((*oracle).to_owned());
        }
        self.invariant = Some(LIVE.to_owned());
        self.facts = pending.into_iter().map(|(oracle, sentence)| format!("{oracle} waits: {sentence}")).collect();
    }

    /// Marks a run that passed as vacuous if none of its faults took effect, a scripted fault missed, an oracle tested
    /// nothing or left something undecided, or no operation succeeded although nothing was in its way.
    fn vacuous(&mut self, scenario: &Model, judge: &Judge, tested: Option<&Tested>) {
        // A saved run has scripted all of its faults.
        let needs_all = self.is_undisturbed() || scenario.is_saved_run(self.seed);
        let is_needed = |kind| needs_all || scenario.scripted_faults().any(|(_, scripted)| scripted == kind);
        let unmet = self.faults.iter().filter(|(kind, count)| count.asked > 0 && count.fired == 0 && is_needed(*kind));
        let unmet = unmet.map(|(kind, count)| {
            format!("fault {} was requested {} and never took effect", kind.name(), counted(count.asked, "time"))
        });
        let idle = judge.idle_oracles();
        let unexplained = idle.iter().filter(|oracle| !tested.is_some_and(|tested| tested.explains(oracle)));
        self.facts = unmet.chain(unexplained.map(|oracle| format!("oracle {oracle} judged nothing"))).collect();
        self.facts.extend(tested.into_iter().flat_map(Tested::run_gaps));
        for (oracle, count) in &self.undecided {
            self.facts.push(format!(
                "oracle {oracle} left {} undecided: {}",
                counted(count, "fact"),
                how_to_decide(oracle)
            ));
        }
        if self.is_undisturbed() {
            self.facts.extend(judge.work().never_done());
        }
        self.idle = idle.into_iter().map(Name::from).collect();
        if !self.facts.is_empty() {
            self.exit = Exit::Vacuous;
        }
    }
}

impl Model {
    /// Whether the file keeps the run of this seed as a failure or a regression test.
    pub fn is_saved_run(&self, seed: u64) -> bool {
        self.seed == Some(seed) && self.stores_a_run()
    }

    /// The slot and the kind of each fault that has `at`. A strategy scripts faults of its own, which may well miss.
    pub(crate) fn scripted_faults(&self) -> impl Iterator<Item = (usize, FaultKind)> {
        let faults = self.faults.iter().enumerate().filter(|_| is_usual(&self.strategy));
        let scripted = faults.filter(|(_, fault)| fault.scripted && !fault.is_disabled());
        scripted.filter_map(|(slot, fault)| Some((slot, fault.fault_kind()?)))
    }
}

fn is_usual(strategy: &Strategy) -> bool {
    *strategy == Strategy::default()
}

/// A fingerprint as text: JSON numbers are not exact beyond 53 bits.
pub fn hex(fingerprint: u64) -> String {
    format!("{fingerprint:016x}")
}

mod fingerprint {
    use super::{Deserialize, Deserializer, Error, Serialize, Serializer, hex};

    pub fn serialize<S: Serializer>(fingerprint: &Option<u64>, to: S) -> Result<S::Ok, S::Error> {
        fingerprint.map(hex).serialize(to)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
        let text = Option::<String>::deserialize(from)?;
        text.map(|text| u64::from_str_radix(&text, 16)).transpose().map_err(D::Error::custom)
    }
}

/// Nanoseconds as seconds.
pub mod seconds {
    use super::{Deserialize, Deserializer, Serializer};

    /// Writes them.
    pub fn serialize<S: Serializer>(nanos: &u64, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_f64(of(*nanos))
    }

    /// Reads them.
    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
        f64::deserialize(from).map(|seconds| (seconds * 1e9).round() as u64)
    }

    /// The number of seconds.
    pub fn of(nanos: u64) -> f64 {
        nanos as f64 / 1e9
    }
}

/// Counts of faults, by the name of their kind.
mod faults {
    use super::{BTreeMap, Deserialize, Deserializer, Error, FaultCount, FaultKind, Serialize, Serializer};

    #[derive(Serialize, Deserialize)]
    struct Count {
        asked: u64,
        fired: u64,
    }

    pub fn serialize<S: Serializer>(faults: &[(FaultKind, FaultCount)], to: S) -> Result<S::Ok, S::Error> {
        to.collect_map(faults.iter().map(|(kind, it)| (kind.name(), Count { asked: it.asked, fired: it.fired })))
    }

    /// Reads them, in the order of the kinds.
    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<(FaultKind, FaultCount)>, D::Error> {
        let kind = |name: &str| {
            FaultKind::from_name(name).ok_or_else(|| D::Error::custom(format!("there is no fault `{name}`")))
        };
        let read = BTreeMap::<String, Count>::deserialize(from)?.into_iter();
        let counts = read.map(|(name, Count { asked, fired })| Ok((kind(&name)?, FaultCount { asked, fired })));
        counts.collect::<Result<BTreeMap<_, _>, _>>().map(|counts| counts.into_iter().collect())
    }
}
