//! Finds the condition that decides a failure, by experiment. This is known as predicate switching.
//!
//! Each condition that the failing run evaluates is forced to hold, and not to, in a [tracee](super::tracee). Many of these
//! changes let that one run pass: they move its timing, or switch off something that the failure needs. So they compete on
//! similar runs, round by round. The change that mends the bug fails none of those, and alters little in the sound ones.
//! Some change always ranks first, so the best one is named only if it acts like a repair and has no rival.
//!
//! If none is named, the same is tried with the repairs of common slips: a reversed comparison, a boundary, a small constant.
//!
//! A change acts like a repair if the run and all similar runs (up to 24) pass with it, at least three of those fail
//! without it, and the counts of their facts change by at most about a tenth. A rival is such a change in another
//! function that alters the counts at most twice as much. The jumps of `.await` and the conditions inside the macros of
//! `tracing` are never forced.

use super::cohort::Runs;
use super::source::Sources;
use super::tracee::{Lab, Tracee, Trial, Variant};
use super::{Case, Inconclusive};
use crate::tracer::{Condition, Edit, Line, Program};
use contract::Duration;
use scenario::parallel;
use scenario::places::is_supervision;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// The processor time for the trials on the run itself. Those on near runs get as much, and those on the origin's.
const TIME_MAX: Duration = Duration::from_secs(6);
/// How many suspects get the first of the later rounds. Each round has a quarter fewer.
const FIELD_MAX: usize = 48;
/// How many suspects get the last rounds.
const FIELD_MIN: usize = 8;
/// How many other failing runs a suspect must cure. Any change of timing can cure one or two.
const CURES_MIN: u64 = super::cohort::FAILING_MIN;
/// A suspect is a rival of the best one unless it changes the same runs more than so many times as much.
const MARGIN: u64 = 2;
/// What each run adds to the change of a condition in a client or in the framework.
const OUTSIDE: u64 = 50;
/// A greater change for each run is [much](Similar::changes_much).
const MUCH: u64 = 100;
/// How many failing and passing runs of each kind are rounds.
const FAILING_ROUNDS: usize = 8;
const PASSING_ROUNDS: usize = 4;
/// The most trials in one tracee. A forced condition may leave its memory damaged.
const BATCH: usize = 64;

/// Which edits to try.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Edits {
    /// Each condition always holds, or never.
    Forcing,
    /// Each condition is negated, and each boundary and small constant moves by one.
    Repairs,
}

impl Edits {
    /// The edits of each instruction, in the order in which they are tried.
    fn of(self, condition: &Condition) -> Vec<Edit> {
        match self {
            // To force a condition as it first went changes nothing, unless it goes both ways.
            Edits::Forcing => vec![Edit::Holds(!condition.held), Edit::Holds(condition.held)],
            Edits::Repairs => REPAIRS.to_vec(),
        }
    }
}

const REPAIRS: [Edit; 4] = [Edit::Boundary, Edit::Negated, Edit::Decreased, Edit::Increased];

/// Why the best edit is not named.
#[derive(Debug, PartialEq, thiserror::Error)]
pub(crate) enum NoRepair {
    #[error("No forced condition made this run pass.")]
    NonePasses,
    #[error("Each forced condition that made this run pass fails a similar run.")]
    Refuted,
    #[error("Time ran out before any forced condition was confirmed on similar runs.")]
    Unconfirmed,
    #[error("Forced conditions in {0} places remove the failure about equally well.")]
    Tie(usize),
    #[error("The best forced condition removes the failure, but changes much else.")]
    SideEffects,
}

/// A condition that lets the run pass if it is forced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suspect {
    /// Its line.
    pub line: Line,
    /// The number of the event in which it first ran.
    pub event: u64,
    /// What forcing it did to similar runs.
    pub similar: Similar,
    /// Whether it is in a client or in the framework.
    is_outside: bool,
    /// Its place in the order in which the conditions first ran.
    nth: usize,
    /// What it changed in each run that passed with it, including the handicap.
    costs: BTreeMap<Variant, u64>,
    condition: Condition,
    edit: Edit,
}

/// Counts of similar runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Similar {
    /// Those that were tried with the forced condition.
    pub tried: u64,
    /// Those among them that fail with it.
    pub failed: u64,
    /// Those among them that fail without it.
    pub failed_before: u64,
    coverage: Coverage,
    /// What was changed, unless a condition was forced.
    repair: Option<Edit>,
    /// How much it changes the facts of all of them and of the run itself: see [`change`].
    change: u64,
}

/// How many ways to force a condition there are, and how many were tried on the run itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Coverage {
    tried: usize,
    all: usize,
}

impl Coverage {
    /// A sentence to append, if the search is incomplete.
    fn caveat(self) -> String {
        let Coverage { tried, all } = self;
        if tried == all { String::new() } else { format!(" Time ran out after {tried} of {all} trials.") }
    }
}

/// A run on which suspects are tried.
struct Round {
    variant: Variant,
    /// How it ends as the program is.
    plain: Trial,
    /// With more events, it counts as a run that does not end.
    events_max: u64,
    /// If a slice of its virtual time takes longer, it counts as a run in a loop.
    slice_max: Duration,
}

/// The suspect that stands out among the lines that are `wanted`.
pub(crate) fn suspect(
    case: &Case<'_>,
    edits: Edits,
    wanted: &dyn Fn(&Line, &mut Sources) -> bool,
    sources: &mut Sources,
) -> Result<Suspect, Inconclusive> {
    let &Case { run, tracee, program, cohort } = case;
    let failing = cohort.near.failing.len() + cohort.origin.failing.len();
    if (failing as u64) < CURES_MIN {
        return Err(Inconclusive::FewFailures { needed: CURES_MIN, found: failing });
    }
    let plain = cohort.own.clone();
    let near = rounds(&cohort.own, &cohort.near);
    let origin = rounds(&cohort.own, &cohort.origin);
    let events_max =
        near.iter().map(|round| round.events_max).fold(allowance(run.verdict.events - run.tail()), u64::max);
    let own = Round { variant: Variant::Own, events_max, slice_max: timeout(plain.took), plain };
    let mut all = candidates(case, edits, sources)?;
    all.retain(|it| wanted(&it.line, sources));
    own.play(tracee, program, all.iter_mut().collect(), &mut Duration::default());
    let coverage = Coverage { tried: all.iter().filter(|it| it.similar.tried == 1).count(), all: all.len() };
    all.retain(|it| it.similar.tried == 1 && it.similar.failed == 0);
    for it in &mut all {
        let repair = (edits == Edits::Repairs).then_some(it.edit);
        it.similar = Similar { change: it.similar.change, coverage, repair, ..Similar::default() };
    }
    // Near runs are cheap, and sort out the changes that only move the timing. Those of the origin need more of the system,
    // and show what a change switches off, so the best suspects get as many of them as possible.
    let (first, last) = near.split_at(near.len().min(4));
    let fields = std::iter::successors(Some(FIELD_MAX), |field| Some((field * 3 / 4).max(FIELD_MIN)));
    let mut play = |rounds: &mut dyn Iterator<Item = (&Round, usize)>| {
        let mut spent = Duration::ZERO;
        for (round, field) in rounds {
            all.sort_by_key(Suspect::rank);
            let Some(best) = all.first().cloned() else { return };
            let left = all.iter_mut().enumerate().filter(|(_, it)| it.similar.failed == 0);
            let left = left.filter(|(nth, it)| *nth < field || it.rivals(&best));
            round.play(tracee, program, left.map(|(_, it)| it).collect(), &mut spent);
        }
    };
    play(&mut first.iter().map(|round| (round, usize::MAX)));
    play(&mut origin.iter().chain(last).zip(fields));
    standing_out(all, sources).map_err(|why| Inconclusive::NoRepair { why, caveat: coverage.caveat() })
}

/// All edits of the code that ran, in the order in which to try them.
fn candidates(case: &Case<'_>, edits: Edits, sources: &mut Sources) -> Result<Vec<Suspect>, Inconclusive> {
    let Case { run, tracee, program, .. } = case;
    let conditions =
        if edits == Edits::Forcing { tracee.conditions(program) } else { tracee.editable(program, &REPAIRS) };
    let conditions = conditions.map_err(|error| Inconclusive::Untraced { what: "conditions", error })?;
    let mut all = Vec::new();
    // The latest first: if the budget ends, what remains is what every run does.
    for (nth, condition) in conditions.into_iter().enumerate().rev() {
        let innermost = condition.lines.first().zip(program.column(&condition));
        if innermost.is_some_and(|(line, column)| sources.is_generated(line, column)) {
            continue;
        }
        let Some(line) = condition.lines.iter().find(|line| sources.is_own(line)) else { continue };
        let event = condition.after.parse().unwrap_or_default();
        let similar = Similar::default();
        let is_outside = run.is_in_client(event) || is_supervision(Path::new(&line.file));
        let allowed = edits.of(&condition).into_iter().filter(|edit| program.allows(condition.at, *edit));
        for (turn, edit) in allowed.enumerate() {
            let condition = condition.clone();
            let costs = BTreeMap::new();
            all.push((turn, Suspect { line: line.clone(), event, similar, is_outside, nth, costs, condition, edit }));
        }
    }
    all.sort_by_key(|(turn, _)| *turn);
    Ok(all.into_iter().map(|(_, suspect)| suspect).collect())
}

/// The best suspect, if it acts like a repair and none in another place comes close.
fn standing_out(mut all: Vec<Suspect>, sources: &mut Sources) -> Result<Suspect, NoRepair> {
    all.sort_by_key(Suspect::rank);
    let best = all.first().ok_or(NoRepair::NonePasses)?;
    let places = sources.places(all.iter().filter(|it| it.rivals(best)).map(|it| &it.line));
    if best.similar.failed > 0 {
        Err(NoRepair::Refuted)
    } else if best.similar.failed_before < CURES_MIN {
        Err(NoRepair::Unconfirmed)
    } else if places > 1 {
        Err(NoRepair::Tie(places))
    } else if best.similar.changes_much() {
        Err(NoRepair::SideEffects)
    } else {
        Ok(best.clone())
    }
}

impl Similar {
    /// The evidence for a suspect that stands out.
    pub(crate) fn words(self) -> String {
        let Similar { tried, failed, failed_before, coverage, repair, .. } = self;
        let (edit, thing) = match repair {
            None => ("this condition forced", "condition"),
            Some(Edit::Negated) => ("a comparison here reversed", "change"),
            Some(Edit::Boundary) => ("a comparison here deciding the other way for equal values", "change"),
            Some(_) => ("a constant here changed by one", "change"),
        };
        format!(
            "With {edit}, the run passes, and so do {} of {tried} similar runs, of which {failed_before} fail \
             otherwise. No {thing} tried elsewhere does that with so few side effects.{} It may be wrong itself, or only \
             lead to the wrong code.",
            tried.saturating_sub(failed),
            coverage.caveat()
        )
    }

    /// Whether the forced condition changes so much that it may only switch the faulty code off.
    pub fn changes_much(self) -> bool {
        self.change > MUCH * (self.tried + 1)
    }
}

impl Suspect {
    /// Whether the runs that both were tried on fail to set `best` apart from this one.
    fn rivals(&self, best: &Suspect) -> bool {
        let shared = |one: &Suspect, other: &Suspect| -> u64 {
            one.costs.iter().filter(|(run, _)| other.costs.contains_key(run)).map(|(_, cost)| cost).sum()
        };
        self.similar.failed == 0 && shared(self, best) <= MARGIN * shared(best, self)
    }

    /// Clients have a handicap, because one that asks for less finds nothing wrong. Among equals, the later condition comes
    /// first: an earlier one also switches off what lies between them.
    fn rank(&self) -> impl Ord + use<> {
        (self.similar.failed, Reverse(self.similar.tried), self.costs.values().sum::<u64>(), Reverse(self.nth))
    }
}

impl Round {
    /// Tries the suspects in order and counts the results, until too much time is `spent`.
    fn play(&self, tracee: &Tracee, program: &Program, mut suspects: Vec<&mut Suspect>, spent: &mut Duration) {
        let total = Mutex::new(*spent);
        let spend = |took: Duration| {
            let mut total = total.lock().unwrap_or_else(PoisonError::into_inner);
            *total += took;
            *total
        };
        let batch = |suspects: &[&mut Suspect]| {
            let mut lab = tracee.lab(program);
            let trial = |it: &&mut Suspect| {
                (!tracee.is_out_of_time(spend(Duration::ZERO), TIME_MAX)).then(|| {
                    let trial = self.trial(&mut lab, it);
                    spend(trial.as_ref().map_or(self.slice_max / 4, |trial| trial.took));
                    trial
                })
            };
            suspects.iter().map(trial).collect::<Vec<_>>()
        };
        let batches = suspects.chunks((suspects.len() / 4).clamp(4, BATCH));
        let mut trials = Vec::new();
        parallel::in_order(parallel::threads(None), batches, batch, |done| {
            trials.extend(done);
            trials.last().is_none_or(Option::is_some)
        });
        *spent = spend(Duration::ZERO);
        // A suspect that was tried must not pass a better one for which the time was up.
        let trials = trials.into_iter().map_while(|trial| trial);
        for (Suspect { similar, costs, is_outside, .. }, trial) in suspects.iter_mut().zip(trials) {
            similar.tried += 1;
            similar.failed_before += u64::from(self.plain.signature.is_some());
            match trial.filter(|trial| trial.signature.is_none()) {
                Some(trial) => {
                    let change = change(&self.plain, &trial);
                    similar.change += change;
                    costs.insert(self.variant, change + OUTSIDE * u64::from(*is_outside));
                }
                None => similar.failed += 1,
            }
        }
    }

    /// `None` if the tracee crashes or loops.
    fn trial(&self, lab: &mut Lab<'_>, suspect: &Suspect) -> Option<Trial> {
        let mut trial =
            || lab.edited((&suspect.condition, suspect.edit), self.variant, self.events_max, self.slice_max);
        // A condition that has once mended a run gets a new tracee: an earlier trial may have damaged this one.
        trial().or_else(|| (self.variant != Variant::Own).then(trial)?)
    }
}

/// The most events of a run that resembles one with so many.
fn allowance(events: u64) -> u64 {
    3 * events + 3_000
}

/// The most processor time for one slice of a run that resembles one that took so long as a whole.
fn timeout(took: Duration) -> Duration {
    Duration::from_millis(10) + 2 * took
}

/// Runs that fail like `own` and runs that pass, by turns. The short ones come first: they sort out most suspects for little.
fn rounds(own: &Trial, Runs { failing, passing }: &Runs) -> Vec<Round> {
    // A violation ends a run early, and a stall late. Only those that pass show how long a mended one takes.
    let longest = passing.last().map(|(_, plain)| (plain.events, plain.took));
    let (events, took) = longest.unwrap_or((10 * own.events + 10_000, own.took));
    let failing = failing.iter().take(FAILING_ROUNDS).zip((0..).step_by(2));
    let mut kept: Vec<_> = failing.chain(passing.iter().take(PASSING_ROUNDS).zip((1..).step_by(4))).collect();
    kept.sort_by_key(|(_, turn)| *turn);
    let round = |(variant, plain): &(Variant, Trial)| Round {
        variant: *variant,
        plain: plain.clone(),
        events_max: allowance(if plain.is_stalled { events } else { events.max(plain.events) }),
        slice_max: timeout(took.max(plain.took)),
    };
    kept.into_iter().map(|(it, _)| round(it)).collect()
}

/// How many thousandths of the facts of `plain` the `forced` run lacks; each kind of fact has the same weight. If `plain`
/// passes, those that it lacks count too, and all count twice: a repair also removes what the bug caused in a failing run.
fn change(plain: &Trial, forced: &Trial) -> u64 {
    // A stall repeats its facts until the time limit, so their numbers say nothing.
    let expected = |count: u64| if plain.is_stalled { 1 } else { count };
    let lost = |one: &Trial, other: &Trial| {
        let lacking = |(kind, count): (_, &u64)| {
            1000 * expected(*count).saturating_sub(*other.facts.get(kind).unwrap_or(&0)) / expected(*count)
        };
        one.facts.iter().map(lacking).sum::<u64>() / one.facts.len().max(1) as u64
    };
    if plain.signature.is_some() { lost(plain, forced) } else { 2 * (lost(plain, forced) + lost(forced, plain)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A condition that has cured so many runs, and changed each by `cost`.
    fn curing(line: u32, runs: u64, cost: u64) -> Suspect {
        Suspect {
            line: Line { file: String::new(), line, function: String::new() },
            event: 0,
            similar: Similar { tried: runs, failed_before: runs, change: runs * cost, ..Similar::default() },
            is_outside: false,
            nth: 0,
            costs: (0..runs).map(|nth| (Variant::Near(nth), cost)).collect(),
            condition: Condition { at: 0, lines: Vec::new(), after: String::new(), held: false },
            edit: Edit::Holds(true),
        }
    }

    #[test]
    fn a_condition_is_named_only_if_it_acts_like_a_repair_and_has_no_rival() {
        let named = |all: &[Suspect]| standing_out(all.to_vec(), &mut Sources::default()).map(|it| it.line.line);
        let mut refuted = curing(90, 8, 0);
        refuted.similar.failed = 1;
        assert_eq!(named(&[refuted.clone(), curing(50, 8, 30), curing(10, 8, 10), curing(12, 8, 11)]), Ok(10));
        for (all, why) in [
            (vec![], NoRepair::NonePasses),
            (vec![refuted], NoRepair::Refuted),
            (vec![curing(10, 2, 0)], NoRepair::Unconfirmed),
            (vec![curing(10, 8, 0), curing(50, 8, 0)], NoRepair::Tie(2)),
            (vec![curing(10, 8, 10), curing(50, 1, 15)], NoRepair::Tie(2)),
            (vec![curing(10, 8, 500)], NoRepair::SideEffects),
        ] {
            assert_eq!(named(&all), Err(why));
        }
    }
}
