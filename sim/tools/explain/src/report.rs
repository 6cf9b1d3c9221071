//! The content of a report, before it is rendered.

use crate::causes::{self, Slice};
use crate::course::{Course, Narration, quiet};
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
use scenario::engine::{Alarm, End, Ended, Phase};
use scenario::{Blame, Drawn, Exit, Registry, Scenario};
use std::sync::{Mutex, MutexGuard, PoisonError};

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
    /// The first pass over executables, which saves their story another one.
    course: Mutex<Option<Course>>,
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
    pub fn new(scenario: &Scenario, registry: &Registry, drawn: &Drawn, tick: impl FnMut(u64)) -> Report {
        Report::without_passing(scenario, registry, drawn).with_passing(scenario, registry, drawn, None, tick)
    }

    /// Adds the nearest run that passes, or why there is none. Calls `tick` for each try, and gives up at the alarm.
    pub fn with_passing(
        self,
        scenario: &Scenario,
        registry: &Registry,
        drawn: &Drawn,
        alarm: Option<&Alarm>,
        tick: impl FnMut(u64),
    ) -> Report {
        let mut report = self;
        let Report { failing, slice, alone, .. } = &report;
        if !failing.verdict.failed() || alone.is_some() {
            return report;
        }
        match nearest::search(scenario, registry, drawn, failing, slice, alarm, tick) {
            Ok(nearest) => {
                let mut run = record::along(&nearest.course, scenario, registry, &nearest.drawn);
                record::number_like(&mut run.windows, &failing.windows);
                // A run with another seed differs from the start, and runs without their beginnings cannot be aligned.
                let is_comparable = !matches!(nearest.change, Change::Seed(_)) && failing.left_out + run.left_out == 0;
                let difference = is_comparable.then(|| difference::most_relevant(failing, &run, slice)).flatten();
                let difference = difference.filter(|it| it.here.is_some() || failing.tail() == 0);
                report.passing = Some(Passing { run, words: nearest.words, difference });
            }
            Err(why) => report.alone = Some(why),
        }
        report
    }

    /// The end of the explained run, with its logs. For executables, call it before the story is made, which saves a run.
    pub fn ended(&self, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Ended {
        let kept = self.kept_course().as_ref().map(|course| course.end.clone());
        let mut engine = kept.unwrap_or_else(|| {
            let mut start = scenario.checked_engine(registry, &quiet(drawn)).keeping_logs();
            start.explains = false;
            scenario::run::conclude(start)
        });
        engine.explains = false;
        engine.ended()
    }

    /// The course of the explained run. The story changes its world, so a second call repeats the run.
    pub(crate) fn take_course(&self, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Course {
        self.kept_course().take().unwrap_or_else(|| Course::abridged(scenario, registry, drawn))
    }

    fn kept_course(&self) -> MutexGuard<'_, Option<Course>> {
        self.course.lock().unwrap_or_else(PoisonError::into_inner)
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
        let start = course.start(scenario, registry, &quiet(drawn));
        self.curve = Curve::along(&course, &start, drawn.seed);
        if let Some((event, ..)) = self.curve.as_ref().and_then(|curve| curve.deciding(&self.failing))
            && self.sites.iter().all(|site| site.event != event)
        {
            self.sites.extend(sites::of_event(start, &self.failing, event));
        }
        self
    }

    /// Runs `drawn` without searching for a run to compare with.
    pub fn without_passing(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Report {
        Report::along(Course::first(scenario, registry, drawn, true, None), scenario, registry, drawn)
    }

    /// The same, or `None` if the alarm ends the run.
    pub fn before_alarm(scenario: &Scenario, registry: &Registry, drawn: &Drawn, alarm: Alarm) -> Option<Report> {
        let whole = Course::first(scenario, registry, drawn, true, Some(alarm));
        (*whole.end.phase() != Phase::Over(End::Late)).then(|| Report::along(whole, scenario, registry, drawn))
    }

    /// The same for a run that has been made already.
    pub fn of_narration(narration: Narration, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Report {
        Report::along(narration.0, scenario, registry, drawn)
    }

    fn along(whole: Course, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Report {
        let course = Course::abridge(whole, scenario, registry, drawn);
        let failing = record::along(&course, scenario, registry, drawn);
        let blame = course.end.blame();
        let sentence = sentence(&failing, &drawn.plan, blame);
        // The next pass over functions needs the memory of this run's programs.
        let course = Some(course).filter(Course::has_logs);
        // A run that avoids a gap or a limit says nothing about the program, and reaching a limit again is slow.
        let alone = blame.filter(|blame| !blame.is_bug());
        let alone = alone.map(|_| "the failure is not the program's, so no other run was tried".to_owned());
        let slice = causes::slice(&failing);
        let sites = if failing.verdict.failed() {
            sites::of_evidence(scenario, registry, drawn, &failing, &slice)
        } else {
            Vec::new()
        };
        let oracle = registry.known_oracles().find(|kind| Some(kind.name) == failing.verdict.oracle());
        let title = scenario.title.clone();
        Report {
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
            alone,
            course: Mutex::new(course),
        }
    }
}

/// The verdict in one sentence.
fn sentence(run: &Run, plan: &Plan, blame: Option<Blame>) -> String {
    let verdict = &run.verdict;
    let oracle = verdict.oracle().unwrap_or("the run");
    let when = run.verdict.evidence().iter().filter_map(|number| run.index(*number)).max();
    let when = when.map_or_default(|index| format!(" at {}", Time(run.events[index].at)));
    let end = Time(verdict.virtual_time);
    if let Some(blame) = blame.filter(|blame| !blame.is_bug()) {
        return format!("Stopped at {end} by {}.", blame.culprit());
    }
    match verdict.exit() {
        Exit::Violated => {
            let shape = verdict.failure().and_then(|it| it.shape.as_deref()).unwrap_or("an invariant was broken");
            let invariant = verdict.invariant().map_or_else(|| oracle.to_owned(), |id| format!("{oracle}/{id}"));
            format!("Violated{when}: {shape} ({invariant}).")
        }
        Exit::NotConverged if verdict.oracle().is_none() => format!("Not converged: the run was stopped at {end}."),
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
