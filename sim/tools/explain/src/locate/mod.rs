//! Fault localisation: finds the lines that probably hold the bug, by repeating the failure in a [`tracee`].
//!
//! Two experiments compare the failure with a `cohort` of similar runs, and each names at most one [`Spot`].
//! [`switching`] finds a condition or constant that removes the failure when it is changed. [`spectrum`] finds a line
//! that only failing runs reach. Neither knows what is correct. `recent` changes, if known, are examined first.

mod cohort;
mod recent;
mod source;
pub mod spectrum;
pub mod switching;
pub mod tracee;

pub use source::NEAR;

use crate::causes::Slice;
use crate::model::Run;
use crate::tracer::{Line, Program};
use cohort::Cohort;
use scenario::places::{Place, named, shown};
use source::Sources;
use spectrum::{Spectrum, Telltale, telltale};
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use switching::{Edits, Similar, Suspect, suspect};
use tracee::Tracee;

/// Whether `STORMPROOF_GUESS=1` asks every report for places in the code.
#[allow(clippy::disallowed_methods, reason = "it changes what a report shows, and no event of a run")]
pub fn is_requested() -> bool {
    std::env::var("STORMPROOF_GUESS").is_ok_and(|value| value == "1")
}

/// A place to look at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spot {
    /// The file, line and function.
    pub place: Place,
    /// Lines of the same file that ran in the event.
    pub ran: BTreeSet<u32>,
    /// The event in which it ran.
    pub event: usize,
    /// Why to look there.
    pub reason: Reason,
}

/// Why to look at a place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The run passes when this condition is forced the other way, or a comparison or constant here is changed.
    Decides(Similar),
    /// It runs in the similar runs that fail, and hardly in those that pass.
    Tells(Spectrum),
    /// It ran before this one of the event's effects. That sets no place apart, so reports do not use it.
    Precedes(usize),
}

impl Spot {
    /// Why to look there, in words.
    pub fn why(&self, run: &Run) -> String {
        let event = &run.events[self.event];
        match self.reason {
            Reason::Decides(similar) => similar.words(),
            Reason::Tells(Spectrum { failing: (failing, all_failing), passing: (passing, all_passing) }) => format!(
                "This line runs in {failing} of {all_failing} similar runs that fail, and in {passing} of {all_passing} that pass. \
                 No other suspect separates them better. It may be a cause of the failure, or a consequence."
            ),
            Reason::Precedes(effect) => {
                let then = event.effects.get(effect).map_or("it broke off".to_owned(), |effect| effect.words(run));
                format!("Ran in event {}, shortly before {}: {then}", event.number, run.place(event))
            }
        }
    }
}

/// The failure that is examined.
pub(crate) struct Case<'a> {
    run: &'a Run,
    tracee: &'a Tracee,
    program: &'a Program,
    cohort: &'a Cohort,
}

/// The result of the experiments.
pub(crate) enum Search {
    Found(Vec<Spot>),
    /// Why no place stands out, in sentences.
    Nothing(String),
}

/// Why an experiment names no line.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Inconclusive {
    #[error("The {what} could not be traced: {error}.")]
    Untraced { what: &'static str, error: io::Error },
    #[error("Testing a condition takes {needed} other runs that fail like this one; {found} turned up.")]
    FewFailures { needed: u64, found: usize },
    #[error("{why}{caveat}")]
    NoRepair { why: switching::NoRepair, caveat: String },
    #[error("There are too few similar runs to compare their lines: {failing} failing, {passing} passing.")]
    FewRuns { failing: u64, passing: u64 },
    #[error("No line tells the failing runs from the passing ones.")]
    NoLine,
    #[error("Lines in {0} places are equally typical of the failing runs.")]
    Tie(usize),
}

/// A line that an experiment has set apart.
struct Lead {
    line: Line,
    /// The number of the event in which it first ran.
    event: u64,
    reason: Reason,
}

/// The places to look at first. Empty if the run passed or no place stands out. Fails if the program cannot be traced.
pub fn spots(run: &Run, _slice: &Slice, tracee: &Tracee) -> io::Result<Vec<Spot>> {
    if run.verdict.failed()
        && let Search::Found(spots) = search(run, tracee)?
    {
        return Ok(spots);
    }
    Ok(Vec::new())
}

/// Runs both experiments on a failure.
pub(crate) fn search(run: &Run, tracee: &Tracee) -> io::Result<Search> {
    let program = tracee.program()?;
    let Some(cohort) = Cohort::of(&mut tracee.lab(&program)) else {
        let why = "The failure did not recur in a second process, which allows at least a minute to converge.";
        return Ok(Search::Nothing(why.to_owned()));
    };
    let case = Case { run, tracee, program: &program, cohort: &cohort };
    let mut sources = Sources::default();
    let mut leads = among_changes(&case, &mut sources);
    if leads.is_empty() {
        match (edited(&case, &|_, _| true, &mut sources), telltale(&case, &mut sources)) {
            (Err(first), Err(second)) => {
                sources.check()?;
                let mut why = format!("{first} {second}");
                if let Some(left_out) = scenario::places::guessed_equipment(program.unwanted()) {
                    why = format!("{why} {left_out}");
                }
                return Ok(Search::Nothing(why));
            }
            (edited, typical) => {
                leads.extend(edited.map(Lead::from));
                leads.extend(typical.map(Lead::from));
            }
        }
    }
    // Forcing an assertion removes any failure that it reports.
    leads.retain(|lead| !sources.is_assertion(&lead.line));
    leads.dedup_by(|one, other| one.line.file == other.line.file && one.line.line.abs_diff(other.line.line) <= NEAR);
    if leads.is_empty() {
        return Ok(Search::Nothing("Only the assertion that reports the failure stands out.".to_owned()));
    }
    let trails = tracee.follow(&program, &leads.iter().map(|lead| lead.event).collect()).unwrap_or_default();
    let spot = |Lead { line, event, reason }| {
        let file = Path::new(&line.file);
        let place = Place { file: shown(file), line: line.line, function: named(&line.function, file, line.line) };
        let lines = trails.get(&event).into_iter().flatten().flatten();
        let ran = lines.filter(|it| it.file == line.file).map(|it| it.line).collect();
        Spot { place, ran, event: run.index(event).unwrap_or(0), reason }
    };
    Ok(Search::Found(leads.into_iter().map(spot).collect()))
}

/// The recent change that an edit repairs, or else those that go best with the failure.
fn among_changes(case: &Case<'_>, sources: &mut Sources) -> Vec<Lead> {
    let changes = &case.tracee.changes;
    let mut typical = if changes.is_empty() { Vec::new() } else { recent::suspects(case, sources) };
    if typical.len() > 1
        && let Ok(repaired) = edited(case, &|line, sources| recent::is_changed(changes, line, sources), sources)
    {
        typical.retain(separates);
        return [repaired.into()].into_iter().chain(typical.into_iter().take(1).map(Lead::from)).collect();
    }
    typical.retain(separates);
    typical.into_iter().take(2).map(Lead::from).collect()
}

/// Whether some passing run does not reach the line. Otherwise nothing but the change speaks against it.
fn separates(telltale: &Telltale) -> bool {
    let (hits, runs) = telltale.spectrum.passing;
    hits < runs
}

fn edited(
    case: &Case<'_>,
    wanted: &dyn Fn(&Line, &mut Sources) -> bool,
    sources: &mut Sources,
) -> Result<Suspect, Inconclusive> {
    suspect(case, Edits::Forcing, wanted, sources)
        .or_else(|why| suspect(case, Edits::Repairs, wanted, sources).or(Err(why)))
}

impl From<Suspect> for Lead {
    fn from(it: Suspect) -> Lead {
        Lead { line: it.line, event: it.event, reason: Reason::Decides(it.similar) }
    }
}

impl From<Telltale> for Lead {
    fn from(it: Telltale) -> Lead {
        Lead { line: it.line, event: it.event, reason: Reason::Tells(it.spectrum) }
    }
}
