//! Finds the places in the code to look at first, by repeating the failure and tracing it line by line.
//!
//! There are three signals. The [suspects](super::suspects) are conditions that decide the failure. The
//! [spectrum](super::spectrum) finds a line that only failing runs reach. And code that ran right before the facts were stated,
//! or before the files they name were changed, is close to the cause; of those functions, the last ones that decide something
//! are reported. All are experiments on the run: none knows what is correct.

use super::causes::Slice;
use super::cohort::Cohort;
use super::model::{Deed, Run};
use super::places::{Place, plain, shown};
use super::sites::{names, telling};
use super::source::Sources;
use super::spectrum::{Spectrum, telltale};
use super::suspects::{Similar, suspects};
use super::twin::{Trails, Twin};
use crate::exit::Exit;
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use trail::Line;

/// Maximum number of places reported.
const SPOTS_MAX: usize = 3;
/// Two places at most this many lines apart are reported as one.
pub const NEAR: u32 = 5;
/// Maximum number of moments whose lines are examined.
const MOMENTS_MAX: usize = 7;
/// Functions with fewer lines are mostly helpers that decide little.
const SHORT: u32 = 10;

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
    /// The run passes when this condition is forced the other way.
    Decides(Similar),
    /// It runs in the similar runs that fail, and hardly in those that pass.
    Tells(Spectrum),
    /// It ran before this one of the event's effects.
    Precedes(usize),
}

impl Spot {
    /// Why to look there, in words.
    pub fn why(&self, run: &Run) -> String {
        const PASSES: &str = "With this condition forced the other way, the failure is gone";
        let event = &run.events[self.event];
        match self.reason {
            Reason::Decides(Similar { tried: 0, .. }) => format!("{PASSES}."),
            Reason::Decides(similar @ Similar { tried, failed: 0, failed_before, .. }) => {
                let doubt = if similar.changes_much() { " But it changes much else in them." } else { "" };
                format!("{PASSES}, also from {tried} similar runs, of which {failed_before} fail now.{doubt}")
            }
            Reason::Decides(Similar { tried, failed, .. }) => {
                format!("{PASSES}, but {failed} of {tried} similar runs fail.")
            }
            Reason::Tells(Spectrum { failing: (failing, all_failing), passing: (passing, all_passing) }) => format!(
                "This line runs in {failing} of {all_failing} similar runs that fail, and in {passing} of {all_passing} that pass."
            ),
            Reason::Precedes(effect) => {
                let then = event.effects.get(effect).map_or("it broke off".to_owned(), |effect| effect.words(run));
                format!("Ran in event {}, shortly before {}: {then}", event.number, run.place(event))
            }
        }
    }
}

/// An event and the index of one of its effects; an index past the last effect is the end of the handler.
type Moment = (usize, usize);

/// A function that ran before a moment.
struct Ran<'t> {
    /// The index of the moment.
    moment: usize,
    /// How many functions ran between it and the moment.
    since: usize,
    /// Its line that ran last.
    last: &'t Line,
    /// The lines it spans in the file.
    span: Range<u32>,
}

/// The places to look at first. Empty if the run passed. Fails if the program cannot be traced.
pub fn spots(run: &Run, slice: &Slice, twin: &Twin) -> std::io::Result<Vec<Spot>> {
    if !run.verdict.failed() {
        return Ok(Vec::new());
    }
    let program = twin.program()?;
    let mut sources = Sources::default();
    let (suspects, telltale) = match Cohort::of(&mut twin.lab(&program)) {
        Some(cohort) => {
            (suspects(run, twin, &program, &cohort, &mut sources), telltale(run, twin, &program, &cohort, &mut sources))
        }
        None => (Vec::new(), None),
    };
    let index = |event| run.index(event).unwrap_or(0);
    let mut leads = apart(suspects.iter().map(|it| (&it.line, index(it.event), Reason::Decides(it.similar))));
    if let Some(it) = &telltale {
        // A third suspect is seldom right, and this is another kind of evidence.
        leads.insert(leads.len().min(SPOTS_MAX - 1), (&it.line, index(it.event), Reason::Tells(it.spectrum)));
    }
    let moments = moments(run, slice);
    let events = moments.iter().map(|(event, _)| event).chain(leads.iter().map(|(_, event, _)| event));
    let trails = twin.follow(&program, &events.map(|event| run.events[*event].number).collect()).unwrap_or_default();
    let mut ran: Vec<Ran<'_>> = Vec::new();
    for (nth, &moment) in moments.iter().enumerate() {
        ran.extend(functions(run, &trails, nth, moment, &mut sources));
    }
    let near = nearest(&ran).into_iter().map(|ran| {
        let (event, effect) = moments[ran.moment];
        (ran.last, event, Reason::Precedes(effect))
    });
    let spot = |(line, event, reason): Found<'_>| {
        let place = Place { file: shown(Path::new(&line.file)), line: line.line, function: plain(&line.function) };
        let lines = trails.get(&run.events[event].number).into_iter().flatten().flatten();
        Spot { place, ran: lines.filter(|it| it.file == line.file).map(|it| it.line).collect(), event, reason }
    };
    Ok(apart(leads.into_iter().chain(near)).into_iter().map(spot).collect())
}

/// A line, the event in which it ran, and why to look at it.
type Found<'t> = (&'t Line, usize, Reason);

/// The first places that are not near an earlier one.
fn apart<'t>(places: impl Iterator<Item = Found<'t>>) -> Vec<Found<'t>> {
    let mut found: Vec<Found<'_>> = Vec::new();
    for place in places {
        let is_near = |(line, ..): &Found<'_>| line.file == place.0.file && line.line.abs_diff(place.0.line) <= NEAR;
        if found.len() < SPOTS_MAX && !found.iter().any(is_near) {
            found.push(place);
        }
    }
    found
}

/// The moments to examine: where the facts were stated, latest first, and then the changes to the files that they name.
fn moments(run: &Run, slice: &Slice) -> Vec<Moment> {
    let mut evidence = slice.evidence.clone();
    evidence.sort_unstable_by(|a, b| b.cmp(a));
    let mut found: Vec<Moment> = Vec::new();
    if run.verdict.exit == Exit::Panicked {
        found.extend(evidence.iter().map(|event| (*event, run.events[*event].effects.len())));
    }
    found.extend(evidence.iter().filter_map(|event| telling(run, *event)));
    let facts = run.verdict.facts.join(" ");
    let files: Vec<&str> = names(&facts).into_iter().filter(|name| name.contains('/')).collect();
    for event in (0..=evidence.first().copied().unwrap_or_default()).rev() {
        let changes = run.events[event].effects.iter().enumerate().rev().filter(|(_, effect)| match &effect.deed {
            Deed::Disk(call) if call.is_change() && call.outcome.is_ok() => {
                files.iter().any(|file| call.path.contains(file) || call.detail.contains(file))
            }
            _ => false,
        });
        found.extend(changes.map(|(nth, _)| (event, nth)));
    }
    let mut seen = BTreeSet::new();
    let is_client = |event: usize| run.events[event].process.is_none_or(|process| run.processes[process].client);
    found.retain(|moment| !is_client(moment.0) && seen.insert(*moment));
    found.truncate(MOMENTS_MAX);
    found
}

/// The functions that ran in an event before a moment, last one first.
fn functions<'t>(
    run: &Run,
    trails: &'t Trails,
    nth: usize,
    (event, effect): Moment,
    sources: &mut Sources,
) -> Vec<Ran<'t>> {
    let event = &run.events[event];
    // The twin reports one list of lines for each effect, and one for the end of the handler.
    let Some(trail) = trails.get(&event.number).filter(|trail| trail.len() == event.effects.len() + 1) else {
        return Vec::new();
    };
    let mut found: Vec<Ran<'_>> = Vec::new();
    for line in trail[..=effect].iter().flatten().rev() {
        let Some(span) = sources.function(&line.file, line.line).filter(|_| sources.is_own(line)) else { continue };
        if !found.iter().any(|ran| ran.last.file == line.file && ran.span == span) {
            found.push(Ran { moment: nth, since: found.len(), last: line, span });
        }
    }
    found.retain(|ran| ran.span.clone().any(|line| sources.decides(&ran.last.file, line)));
    found
}

/// The functions that ran last: first the best one for each moment, then the others.
fn nearest<'r, 't>(ran: &'r [Ran<'t>]) -> Vec<&'r Ran<'t>> {
    let weight = |ran: &Ran<'_>| {
        let helper = if ran.span.len() < SHORT as usize { 0.5 } else { 1.0 };
        helper * 0.95_f64.powi(ran.moment as i32) / (1.0 + 0.4 * ran.since as f64)
    };
    let mut all: Vec<&Ran<'_>> = ran.iter().collect();
    all.sort_by(|a, b| weight(b).total_cmp(&weight(a)));
    let mut seen = BTreeSet::new();
    let (mut first, rest): (Vec<_>, Vec<_>) = all.into_iter().partition(|ran| seen.insert(ran.moment));
    first.extend(rest);
    first
}
