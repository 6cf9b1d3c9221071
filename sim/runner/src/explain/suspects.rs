//! Finds the conditions that decide a failure, by experiment.
//!
//! Each condition that the failing run evaluates is forced to hold, and not to, in a [twin](super::twin). Many of these
//! changes let that one run pass: they move its timing, or switch off something that the failure needs. So they compete on
//! similar runs, round by round. The change that mends the bug fails none of those, and alters little in the sound ones.

use super::cohort::{Cohort, Runs};
use super::model::Run;
use super::places::is_supervision;
use super::source::Sources;
use super::twin::{Lab, Trial, Twin, Variant};
use crate::parallel;
use contract::Duration;
use std::cmp::Reverse;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use trail::{Condition, Line, Program};

/// The processor time for the trials on the run itself. Those on near runs get as much, and those on the origin's.
const TIME_MAX: Duration = Duration::from_secs(6);
/// How many suspects get the first of the later rounds, and how many the last ones. Each round has a quarter fewer.
const FIELD: (usize, usize) = (48, 8);
/// How many of the changes with which the run only stalls are kept, and what a stall adds to [`Similar::change`].
const STALLS: (usize, u64) = (100, 200);
/// What each run adds to the change of a condition in a client or in the framework.
const OUTSIDE: u64 = 50;
/// A greater change for each run is [much](Similar::changes_much).
const MUCH: u64 = 100;
/// How many failing and passing runs of each kind are rounds.
const ROUNDS: (usize, usize) = (8, 4);
/// A change drops out when this many runs have failed. One is not enough, because a bug can be in two places.
const FAILURES_MAX: u64 = 2;
/// The most trials in one twin. A forced condition may leave its memory damaged.
const BATCH: usize = 64;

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
    condition: Condition,
    holds: bool,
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
    /// Those among them that break no invariant with it, but do not converge: see [`Round::forgives`].
    stalled: u64,
    /// How much it changes the marks of all of them and of the run itself: see [`change`].
    change: u64,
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

/// The suspects, the most likely first.
pub(super) fn suspects(
    run: &Run,
    twin: &Twin,
    program: &Program,
    cohort: &Cohort,
    sources: &mut Sources,
) -> Vec<Suspect> {
    let (plain, near, origin) =
        (cohort.own.clone(), rounds(&cohort.own, &cohort.near), rounds(&cohort.own, &cohort.origin));
    let events_max = near.iter().map(|round| round.events_max).fold(allowance(plain.events), u64::max);
    let own = Round { variant: Variant::Own, events_max, slice_max: patience(plain.took), plain };
    let mut all = Vec::new();
    // The latest first: if the budget ends, what remains is what every run does.
    for (nth, condition) in twin.conditions(program).unwrap_or_default().into_iter().enumerate().rev() {
        let Some(line) = condition.lines.iter().find(|line| sources.is_own(line)).cloned() else { continue };
        let (event, similar) = (condition.after.parse().unwrap_or_default(), Similar::default());
        let is_outside = run.is_in_client(event) || is_supervision(Path::new(&line.file));
        all.push(Suspect { line, event, similar, is_outside, nth, holds: !condition.held, condition });
    }
    // To force a condition as it first went changes nothing, unless it goes both ways. So these come last.
    all.extend(all.clone().into_iter().map(|it| Suspect { holds: !it.holds, ..it }));
    own.play(twin, program, all.iter_mut().collect(), &mut Duration::default());
    all.retain(|it| it.similar.tried == 1 && it.similar.failed == 0);
    all.sort_by_key(|it| (it.similar.stalled, it.rank()));
    all.truncate(all.partition_point(|it| it.similar.stalled == 0) + STALLS.0);
    all.iter_mut().for_each(|it| it.similar = Similar { change: it.similar.change, ..Similar::default() });
    // Near runs are cheap, and sort out the changes that only move the timing. Those of the origin need more of the system,
    // and show what a change switches off, so the best suspects get as many of them as possible.
    let (first, last) = near.split_at(near.len().min(4));
    let fields = std::iter::successors(Some(FIELD.0), |field| Some((field * 3 / 4).max(FIELD.1)));
    let mut play = |rounds: &mut dyn Iterator<Item = (&Round, usize)>| {
        let mut spent = Duration::ZERO;
        for (round, field) in rounds {
            all.sort_by_key(Suspect::rank);
            let left = all.iter_mut().filter(|it| it.similar.failed < FAILURES_MAX);
            round.play(twin, program, left.take(field).collect(), &mut spent);
        }
    };
    play(&mut first.iter().map(|round| (round, usize::MAX)));
    play(&mut origin.iter().chain(last).zip(fields));
    all.sort_by_key(Suspect::rank);
    all
}

impl Similar {
    /// Whether the forced condition changes so much that it may only switch the faulty code off.
    pub fn changes_much(self) -> bool {
        self.change > MUCH * (self.tried + 1)
    }
}

impl Suspect {
    /// Clients have a handicap, because one that asks for less finds nothing wrong. Among equals, the later condition comes
    /// first: an earlier one also switches off what lies between them.
    fn rank(&self) -> impl Ord + use<> {
        let Similar { tried, failed, change, .. } = self.similar;
        (failed, Reverse(tried), change + OUTSIDE * (tried + 1) * u64::from(self.is_outside), Reverse(self.nth))
    }
}

impl Round {
    /// Tries the suspects in order and counts the results, until too much time is `spent`.
    fn play(&self, twin: &Twin, program: &Program, mut suspects: Vec<&mut Suspect>, spent: &mut Duration) {
        let total = Mutex::new(*spent);
        let spend = |took: Duration| {
            let mut total = total.lock().unwrap_or_else(PoisonError::into_inner);
            *total += took;
            *total
        };
        let batch = |suspects: &[&mut Suspect]| {
            let mut lab = twin.lab(program);
            let trial = |it: &&mut Suspect| {
                (spend(Duration::ZERO) < TIME_MAX).then(|| {
                    let trial = self.trial(&mut lab, it);
                    spend(trial.as_ref().map_or(self.slice_max / 4, |trial| trial.took));
                    trial
                })
            };
            suspects.iter().map(trial).collect::<Vec<_>>()
        };
        let (batches, mut trials) = (suspects.chunks((suspects.len() / 4).clamp(4, BATCH)), Vec::new());
        parallel::in_order(parallel::threads(None), batches, batch, |done| {
            trials.extend(done);
            trials.last().is_none_or(Option::is_some)
        });
        *spent = spend(Duration::ZERO);
        // A suspect that was tried must not pass a better one for which the time was up.
        let trials = trials.into_iter().map_while(|trial| trial);
        for (Suspect { similar, .. }, trial) in suspects.iter_mut().zip(trials) {
            similar.tried += 1;
            similar.failed_before += u64::from(self.plain.signature.is_some());
            match trial.filter(|trial| trial.signature.is_none() || trial.is_stalled && self.forgives()) {
                Some(trial) => {
                    similar.stalled += u64::from(trial.is_stalled);
                    similar.change += change(&self.plain, &trial) + STALLS.1 * u64::from(trial.is_stalled);
                }
                None => similar.failed += 1,
            }
        }
    }

    /// `None` if the twin crashes or loops.
    fn trial(&self, lab: &mut Lab<'_>, suspect: &Suspect) -> Option<Trial> {
        let mut trial =
            || lab.forced((&suspect.condition, suspect.holds), self.variant, self.events_max, self.slice_max);
        // A condition that has once mended a run gets a new twin: an earlier trial may have damaged this one.
        trial().or_else(|| (self.variant != Variant::Own).then(trial)?)
    }

    /// Whether a run may stall. Nobody knows how one that breaks an invariant would have gone on: it may need more events
    /// than we allow, or a client that shrinking has removed.
    fn forgives(&self) -> bool {
        self.plain.signature.is_some() && !self.plain.is_stalled
    }
}

/// The most events of a run that resembles one with so many.
fn allowance(events: u64) -> u64 {
    3 * events + 3_000
}

/// The most processor time for one slice of a run that resembles one that took so long as a whole.
fn patience(took: Duration) -> Duration {
    Duration::from_millis(10) + 2 * took
}

/// Runs that fail like `own` and runs that pass, by turns. The short ones come first: they sort out most suspects for little.
fn rounds(own: &Trial, Runs { failing, passing }: &Runs) -> Vec<Round> {
    // A failure ends a run early. Only those that pass show how long a mended one takes.
    let longest = passing.last().map(|(_, plain)| (plain.events, plain.took));
    let (events, took) = longest.unwrap_or((10 * own.events + 10_000, own.took));
    let failing = failing.iter().take(ROUNDS.0).zip((0..).step_by(2));
    let mut kept: Vec<_> = failing.chain(passing.iter().take(ROUNDS.1).zip((1..).step_by(4))).collect();
    kept.sort_by_key(|(_, turn)| *turn);
    let round = |(variant, plain): &(Variant, Trial)| Round {
        variant: *variant,
        plain: plain.clone(),
        events_max: allowance(events.max(plain.events)),
        slice_max: patience(took.max(plain.took)),
    };
    kept.into_iter().map(|(it, _)| round(it)).collect()
}

/// How many thousandths of the marks of `plain` the `forced` run lacks; each kind of mark has the same weight. If `plain`
/// passes, those that it lacks count too, and all count twice: a repair also removes what the bug caused in a failing run.
fn change(plain: &Trial, forced: &Trial) -> u64 {
    let lost = |one: &Trial, other: &Trial| {
        let lacking =
            |(kind, count): (_, &u64)| 1000 * count.saturating_sub(*other.marks.get(kind).unwrap_or(&0)) / count;
        one.marks.iter().map(lacking).sum::<u64>() / one.marks.len().max(1) as u64
    };
    if plain.signature.is_some() { lost(plain, forced) } else { 2 * (lost(plain, forced) + lost(forced, plain)) }
}
