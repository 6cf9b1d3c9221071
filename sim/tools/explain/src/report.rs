//! The content of a report, before it is rendered.

use crate::causes::{self, Slice};
use crate::course::Course;
use crate::deciding::Curve;
use crate::difference::{self, Difference};
use crate::faults::{self, Fault};
use crate::locate::tracee::Tracee;
use crate::locate::{self, Search, Spot};
use crate::model::{Run, is_hosted};
use crate::nearest::{self, Change};
use crate::record;
use crate::sites::{self, Site};
use contract::Time;
use contract::plan::Plan;
use scenario::engine::Engine;
use scenario::{Blame, DiskNeeds, Drawn, Exit, Registry, Scenario};

/// An explained run.
pub struct Report {
    /// The scenario's title.
    pub title: String,
    /// The verdict in one sentence.
    pub sentence: String,
    /// What the oracle that reported the failure checks.
    pub about: Option<&'static str>,
    /// The explained run, which may also have passed.
    pub failing: Run,
    /// Its causal slice.
    pub slice: Slice,
    /// The faults that may have mattered, with what they did.
    pub faults: Vec<Fault>,
    /// The places in the code that evidence sets apart; often none.
    pub spots: Vec<Spot>,
    /// Why the failure could not be traced to a place, if that was tried.
    pub untraced: Option<String>,
    /// How the chance to fail grew, if that was measured.
    pub curve: Option<Curve>,
    /// The events behind the verdict, latest first, and then the deciding one, with their code and changes of state.
    pub sites: Vec<Site>,
    /// The nearest run that passes.
    pub passing: Option<Passing>,
    /// Why no passing run was found, if one was searched for.
    pub alone: Option<String>,
}

/// A passing run to compare with.
pub struct Passing {
    /// The run.
    pub run: Run,
    /// Which run it is: "the same seed without ...".
    pub words: String,
    /// Where the two runs diverge.
    pub difference: Option<Difference>,
}

impl Report {
    /// Runs `drawn` and, if it fails, searches for the nearest run that passes. Calls `tick` for each try.
    pub fn new(scenario: &Scenario, registry: &Registry, drawn: &Drawn, mut tick: impl FnMut(u64)) -> Report {
        let (mut report, blame) = Report::with_blame(scenario, registry, drawn);
        let Report { failing, slice, .. } = &report;
        if !failing.verdict.failed() {
            return report;
        }
        // A run that avoids a gap or a limit says nothing about the program, and reaching a limit again is slow.
        if blame.is_some_and(|blame| blame != Blame::Program) {
            report.alone = Some("the failure is not the program's, so no other run was tried".to_owned());
            return report;
        }
        match nearest::search(scenario, registry, drawn, failing, slice, &mut tick) {
            Ok(nearest) => {
                let course = Course { last: nearest.end.world().events(), end: nearest.end };
                let mut run = record::along(&course, scenario, registry, &nearest.drawn);
                record::number_like(&mut run.windows, &failing.windows);
                // A run with another seed differs from the start, and runs without their beginnings cannot be aligned.
                let is_comparable = !matches!(nearest.change, Change::Seed(_)) && failing.left_out + run.left_out == 0;
                let difference = is_comparable.then(|| difference::telling(failing, &run, slice)).flatten();
                let difference = difference.filter(|it| it.here.is_some() || failing.tail() == 0);
                report.passing = Some(Passing { run, words: nearest.words, difference });
            }
            Err(why) => report.alone = Some(why),
        }
        report
    }

    /// Adds to the facts what the failure needs from its disk. Call it after the story is made, which ranks its steps
    /// by the oracle's facts.
    pub fn diagnose_disk(&mut self, scenario: &Scenario, registry: &Registry) -> Option<DiskNeeds> {
        scenario.diagnose_disk(registry, &mut self.failing.verdict, None, &Engine::run);
        self.failing.verdict.disk.clone()
    }

    /// Adds the places in the code that experiments on `tracee` set apart, or why there are none.
    pub fn with_spots(self, tracee: Option<&Tracee>) -> Report {
        if !self.failing.verdict.failed() {
            return self;
        }
        let tracee = tracee.ok_or_else(|| std::io::Error::other("the path of this executable is unknown"));
        let why = match tracee.and_then(|tracee| locate::search(&self.failing, tracee)) {
            Ok(Search::Found(spots)) => return Report { spots, ..self },
            Ok(Search::Nothing(why)) => why,
            Err(why) => format!("The code could not be traced line by line: {why}."),
        };
        Report { untraced: Some(why), ..self }
    }

    /// Adds the event that decides a failure, and what it changed.
    pub fn with_deciding_event(mut self, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Report {
        if !self.failing.verdict.failed() {
            return self;
        }
        let course = Course::abridged(scenario, registry, drawn);
        let start = scenario.checked_engine(registry, &nearest::quiet(drawn));
        self.curve = Curve::along(scenario, &course, &start, drawn.seed);
        if let Some((event, ..)) = self.curve.as_ref().and_then(|curve| curve.deciding(&self.failing))
            && self.sites.iter().all(|site| site.event != event)
        {
            self.sites.extend(sites::of_event(&course, start, &self.failing, event));
        }
        self
    }

    /// Runs `drawn` without searching for a run to compare with.
    pub fn without_passing(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Report {
        Report::with_blame(scenario, registry, drawn).0
    }

    fn with_blame(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> (Report, Option<Blame>) {
        let course = Course::abridged(scenario, registry, drawn);
        let failing = record::along(&course, scenario, registry, drawn);
        let blame = course.end.blame();
        let sentence = sentence(&failing, &drawn.plan, blame);
        // The next pass needs the memory and the processes of this run's programs.
        drop(course);
        let slice = causes::slice(&failing);
        let sites = if failing.verdict.failed() {
            sites::of_evidence(scenario, registry, drawn, &failing, &slice)
        } else {
            Vec::new()
        };
        let oracle = registry.known_oracles().find(|kind| Some(kind.name) == failing.verdict.oracle.as_deref());
        let title = scenario.title.clone();
        let report = Report {
            title,
            sentence,
            about: oracle.map(|kind| kind.about),
            faults: faults::faults(&failing, &slice),
            failing,
            slice,
            spots: Vec::new(),
            untraced: None,
            curve: None,
            sites,
            passing: None,
            alone: None,
        };
        (report, blame)
    }
}

/// The verdict in one sentence.
fn sentence(run: &Run, plan: &Plan, blame: Option<Blame>) -> String {
    let verdict = &run.verdict;
    let oracle = verdict.oracle.as_deref().unwrap_or("the run");
    let when = run.verdict.evidence.iter().filter_map(|number| run.index(*number)).max();
    let when = when.map_or(String::new(), |index| format!(" at {}", Time(run.events[index].at)));
    let end = Time(verdict.virtual_time);
    if let Some(blame) = blame.filter(|blame| *blame != Blame::Program) {
        return format!("Stopped at {end} by {}.", blame.culprit());
    }
    match verdict.exit {
        Exit::Violated => {
            let signature = verdict.signature.as_deref().and_then(|signature| signature.split_once(": "));
            let (invariant, shape) = signature.unwrap_or((oracle, "an invariant was broken"));
            format!("Violated{when}: {shape} ({invariant}).")
        }
        Exit::NotConverged if verdict.oracle.is_none() => format!("Not converged: the run was stopped at {end}."),
        Exit::NotConverged => {
            format!("Not converged: the healed system still had work to do at {end}; {oracle} waits.")
        }
        // A program also ends a run with an error or a deadlock.
        Exit::Panicked => match run.events.last().filter(|last| is_hosted(plan, last)) {
            Some(last) => format!("Panicked: the program of {} failed at {end}.", run.place(last)),
            None => format!("Panicked: an assertion of an actor failed at {end}."),
        },
        Exit::Passed => format!("Passed: every invariant held until {end}."),
        Exit::Vacuous => {
            format!("Inconclusive: every invariant held until {end}, but a requested fault or check never took effect.")
        }
        other => format!("Ended as {} at {end}.", other.label()),
    }
}
