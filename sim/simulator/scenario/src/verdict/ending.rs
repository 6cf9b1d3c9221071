//! Turns the end of a run, and what its oracles found, into findings.

use super::{LIVE, TOO_LONG, Verdict};
use crate::engine::{End, Engine};
use crate::failure::blame::Blame;
use crate::failure::panics::{Caught, Interruption};
use crate::failure::undecided::how_to_decide;
use crate::file::{Scenario, Strategy};
use crate::finding::{Effect, Finding, FindingKind, Outcome};
use crate::judge::Judge;
use crate::judge::tested::Tested;
use crate::programs::host_files;
use crate::programs::system_calls::Unsimulated;
use crate::units::counted;
use contract::Time;
use contract::fact::Name;
use kernel::FaultKind;

impl Verdict {
    /// Completes the measurements of a run of real processes with how it ended and what its oracles found.
    pub fn of_real_run(measured: Verdict, scenario: &Scenario, seed: u64, end: &End, judge: &Judge) -> Verdict {
        let own = match end {
            End::NotConverged => judge.stall(FindingKind::Stall, None),
            End::Panicked(caught) => vec![Finding::of_interruption(Interruption::Failed(Blame::Program), caught)],
            _ => Vec::new(),
        };
        let mut verdict = Verdict::judged(measured, scenario, seed, end, judge, &own);
        verdict.hide(&scenario.mask());
        verdict
    }

    /// Completes the measurements of a run. `own` is what the run itself has found, besides its oracles.
    pub(crate) fn judged(
        measured: Verdict,
        scenario: &Scenario,
        seed: u64,
        end: &End,
        judge: &Judge,
        own: &[Finding],
    ) -> Verdict {
        let (mut tested, warnings) = judge.tested();
        if *end == End::Hopeless {
            tested.excuse();
        }
        let mut coverage = judge.coverage();
        let mut verdict = Verdict {
            scenario: scenario.path.clone(),
            hash: scenario.hash,
            seed,
            strategy: scenario.strategy,
            aim: scenario.aim.clone(),
            forks: scenario.forks.clone(),
            undecided: judge.panel.undecided().into_iter().map(|(oracle, count)| (oracle.into(), count)).collect(),
            host_files: coverage.remove(host_files::KIND).map(|_| judge.host_files.digests()),
            coverage,
            stamp: scenario.migration.by_token,
            error_exits: judge.error_exits.clone(),
            unsimulated: judge.calls.unsimulated.clone(),
            ..measured
        };
        let of_effect = |is_wanted: fn(FindingKind) -> bool| own.iter().filter(move |it| is_wanted(it.kind)).cloned();
        verdict.extend(of_effect(|kind| kind.is_excuse() || matches!(kind.effect(), Effect::Fails(..))));
        verdict.describe_end(scenario, end, judge, &tested);
        if *end == End::Converged && judge.risk.doubt.is_none() {
            verdict.extend(Finding::each(FindingKind::Warning, warnings));
            verdict.extend(of_effect(|kind| kind == FindingKind::Warning));
            verdict.extend(Finding::each(FindingKind::Warning, judge.outstanding()));
        }
        verdict.extend(match verdict.failed() {
            true => of_effect(|kind| kind == FindingKind::Detail),
            false => of_effect(|kind| kind.effect() == Effect::Doubts),
        });
        Verdict { tested, ..verdict }
    }

    fn describe_end(&mut self, scenario: &Scenario, end: &End, judge: &Judge, tested: &Tested) {
        match end {
            End::Violated => {
                self.extend(judge.violation_findings());
                if let Some(violation) = judge.violation().filter(|_| self.failed()) {
                    self.name_failure(violation.signature(), Some(violation.invariant));
                }
            }
            End::NotConverged => {
                let oracle = self.oracle().unwrap_or_default();
                let shape = self.failure().and_then(|stall| stall.shape.as_deref()).unwrap_or_default();
                self.name_failure(format!("{oracle}/{LIVE}: {shape}"), Some(LIVE));
            }
            End::Exhausted => {
                let message = format!(
                    "{} and the run has not ended: an actor is probably in a loop (see `--trace`; `limits.events` sets the limit)",
                    counted(self.events, "event")
                );
                self.extend([Finding::new(FindingKind::EventLimit, message)]);
                self.name_failure("livelock: the run used up its events".to_owned(), None);
            }
            End::Late => {
                let message = format!(
                    "given up after {}, at {} of virtual time (`--run-limit` sets how long a run may take)",
                    counted(self.events, "event"),
                    Time(self.virtual_time)
                );
                self.extend([Finding::new(FindingKind::TimeLimit, message)]);
                self.name_failure(TOO_LONG.to_owned(), None);
                // Where the run stopped depends on the machine, so two such runs may differ.
                self.fingerprint = None;
            }
            End::Panicked(caught) => {
                let masked = Caught { message: judge.mask.applied_to(caught.message.clone()), ..caught.clone() };
                self.name_failure(self.signature_of(&masked), None);
            }
            End::Converged | End::Hopeless => {
                // A regression test keeps only what its bug needs, and an unrecoverable run ends early.
                let is_exempt = scenario.is_saved_run(self.seed) || *end == End::Hopeless;
                self.add_doubts(scenario, judge, (!is_exempt).then_some(tested));
                self.extend(judge.warning().map(|warning| Finding::new(FindingKind::Warning, warning)));
            }
        }
    }

    /// Signatures name the blame, so that shrinking cannot turn a bug into a gap of the simulator.
    fn signature_of(&self, caught: &Caught) -> String {
        let label = match self.failure().map(|failure| failure.kind) {
            Some(FindingKind::Divergence) => Some("a replay differs"),
            _ => self.blame().and_then(Blame::label),
        };
        label.map_or_else(|| caught.signature(), |label| format!("{label}: {}", caught.shape()))
    }

    /// A run proves nothing if none of its faults took effect, a scripted fault missed, an oracle tested nothing or
    /// left something undecided, or no operation succeeded although nothing was in its way.
    fn add_doubts(&mut self, scenario: &Scenario, judge: &Judge, tested: Option<&Tested>) {
        // A saved run has scripted all of its faults.
        let needs_all = self.is_undisturbed() || scenario.is_saved_run(self.seed);
        let is_needed = |kind| needs_all || scenario.scripted_faults().any(|(_, scripted)| scripted == kind);
        let unmet = self.faults.iter().filter(|(kind, count)| count.asked > 0 && count.fired == 0 && is_needed(*kind));
        let unmet = unmet.map(|(kind, count)| {
            format!("fault {} was requested {} and never took effect", kind.name(), counted(count.asked, "time"))
        });
        let mut doubts = Vec::from_iter(Finding::each(FindingKind::MissedFault, unmet));
        let idle = judge.idle_oracles();
        for oracle in idle.iter().filter(|oracle| !tested.is_some_and(|tested| tested.explains(oracle))) {
            doubts.push(Finding::new(FindingKind::Untested, format!("oracle {oracle} judged nothing")).by(oracle));
        }
        doubts.extend(Finding::each(FindingKind::Untested, tested.into_iter().flat_map(Tested::run_gaps)));
        // Even a saved run has not passed if its watch could not decide.
        doubts.extend(Finding::each(FindingKind::Untested, judge.risk.doubt.clone().filter(|_| tested.is_none())));
        for (oracle, count) in &self.undecided {
            let message =
                format!("oracle {oracle} left {} undecided: {}", counted(count, "fact"), how_to_decide(oracle));
            doubts.push(Finding::new(FindingKind::Undecided, message).by(oracle));
        }
        if self.is_undisturbed() {
            doubts.extend(Finding::each(FindingKind::Untested, judge.work().never_done()));
        }
        self.extend(doubts);
        self.idle = idle.into_iter().map(Name::from).collect();
    }
}

impl Scenario {
    /// Whether the file keeps the run of this seed as a failure or a regression test.
    pub fn is_saved_run(&self, seed: u64) -> bool {
        self.seed == Some(seed) && self.stores_a_run()
    }

    /// The slot and the kind of each fault that has `at`. A strategy scripts faults of its own, which may well miss.
    pub(crate) fn scripted_faults(&self) -> impl Iterator<Item = (usize, FaultKind)> {
        let is_own = matches!(self.strategy, Strategy::Uniform | Strategy::Nearby(_));
        let faults = self.faults.iter().enumerate().filter(move |_| is_own);
        let scripted = faults.filter(|(_, fault)| fault.scripted && !fault.is_disabled());
        scripted.filter_map(|(slot, fault)| Some((slot, fault.fault_kind()?)))
    }
}

impl Engine {
    /// What its programs have asked for that is not simulated.
    pub fn unsimulated(&self) -> &[Unsimulated] {
        &self.judge.calls.unsimulated
    }

    /// Prints the system calls of this node to the error output.
    pub fn trace_calls(&mut self, node: &str) {
        self.judge.calls.traced_node = Some(node.to_owned());
    }

    /// Whose fault it is that the run has failed, if it has.
    pub fn blame(&self) -> Option<Blame> {
        match self.end()? {
            End::Violated => Outcome::of(&self.judge.violation_findings()).blame,
            End::Exhausted | End::Late => Some(Blame::Limit),
            _ => Outcome::of(&self.findings).blame,
        }
    }
}
