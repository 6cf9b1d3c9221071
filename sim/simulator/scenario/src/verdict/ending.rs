//! Turns the end of a run, and what its oracles found, into a verdict.

use super::{LIVE, TOO_LONG, Verdict};
use crate::engine::{End, Engine, Phase};
use crate::failure::blame::Blame;
use crate::failure::exit::Exit;
use crate::failure::panics::{Caught, Interruption, without_numbers};
use crate::failure::undecided::how_to_decide;
use crate::file::{Scenario, Strategy};
use crate::judge::Judge;
use crate::judge::tested::Tested;
use crate::programs::host_files;
use crate::programs::system_calls::Unsimulated;
use crate::units::{counted, show_roughly};
use contract::Time;
use contract::fact::Name;
use kernel::FaultKind;

impl Verdict {
    /// Completes the measurements of a run with how it ended and what its oracles found.
    pub fn judged(measured: Verdict, scenario: &Scenario, seed: u64, end: &End, judge: &Judge) -> Verdict {
        let (mut tested, warnings) = judge.tested();
        if *end == End::Hopeless {
            tested.excuse();
        }
        let mut verdict = measured.completed(scenario, seed, end, judge, &tested);
        if *end == End::Converged && judge.risk.doubt.is_none() {
            verdict.warnings.extend(warnings.into_iter().chain(judge.outstanding()));
        }
        let unexplained_stall = judge.unexplained_stall.clone().filter(|_| !verdict.failed());
        if let Some(stall) = &unexplained_stall {
            verdict.exit = Exit::Vacuous;
            verdict.facts.push(stall.clone());
        }
        let host_files = verdict.coverage.remove(host_files::KIND).map(|_| judge.host_files.digests());
        let pending = if verdict.invariant.as_deref() == Some(LIVE) { judge.panel.pending() } else { Vec::new() };
        Verdict {
            also_waiting: pending.iter().skip(1).map(|(oracle, _)| (*oracle).to_owned()).collect(),
            host_files,
            stamp: scenario.migration.by_token,
            tested,
            blame: blame(end, judge),
            excused: *end == End::Hopeless && unexplained_stall.is_none(),
            unexplained_stall,
            error_exits: judge.error_exits.clone(),
            unsimulated: judge.calls.unsimulated.clone(),
            ..verdict
        }
    }

    /// Names the run, and describes its end.
    fn completed(self, scenario: &Scenario, seed: u64, end: &End, judge: &Judge, tested: &Tested) -> Verdict {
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
                verdict.vacuous(scenario, judge, (!is_exempt).then_some(tested));
                verdict.warnings.extend(judge.warning().map(str::to_owned));
            }
        }
        verdict
    }

    fn violated(&mut self, judge: &Judge) {
        if let Some(doubts) = judge.doubts() {
            (self.exit, self.facts) = (Exit::Vacuous, doubts);
            return;
        }
        self.exit = Exit::Violated;
        let Some(violation) = judge.violation() else { return };
        self.signature = Some(violation.signature());
        self.oracle = Some(violation.oracle.to_owned());
        self.invariant = Some(violation.invariant.to_owned());
        self.facts = vec![violation.facts.clone()];
        self.facts.extend(judge.misnamed().map(|slip| format!("the client may be the cause, because {slip}")));
        if let Some(time) = judge.watched_for.map(show_roughly) {
            self.facts.push(match violation.loss && judge.final_checks.has_listed() {
                true => format!("{}, even {time} after the faults and the last step", judge.final_checks.absence()),
                false => format!("that was seen {time} after the faults and the last step"),
            });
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
            let stall = judge.stall.clone().map(|sentence| ("convergence", sentence));
            pending.extend(stall.or_else(|| judge.final_checks.pending().map(|sentence| ("finally", sentence))));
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
    fn vacuous(&mut self, scenario: &Scenario, judge: &Judge, tested: Option<&Tested>) {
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
        let Phase::Over(end) = self.phase() else { return None };
        blame(end, &self.judge)
    }
}

fn blame(end: &End, judge: &Judge) -> Option<Blame> {
    match (end, judge.interruption) {
        (End::Converged | End::Hopeless, _) => None,
        (End::Violated, _) if judge.doubts().is_some() => None,
        (End::Exhausted | End::Late, _) => Some(Blame::Limit),
        (End::NotConverged, _) if judge.is_cut_short => Some(Blame::Limit),
        (End::Panicked(_), Some(Interruption::Failed(blame))) => Some(blame),
        (End::Panicked(_), Some(Interruption::Diverged)) => Some(Blame::Simulator),
        (End::Violated | End::NotConverged | End::Panicked(_), _) => Some(Blame::Program),
    }
}
