//! Finds the conditions that decide a failure, by experiment.
//!
//! Each condition that the failing run evaluates is forced to hold, and not to, in a [twin](super::twin). Many of these
//! changes let that one run pass: they move its timing, or switch off something that the failure needs. So they compete on
//! similar runs, round by round. The change that mends the bug fails none of those, and alters little in the sound ones.

use super::model::Run;
use super::places::is_supervision;
use super::source::Sources;
use super::twin::{Lab, Trial, Twin, Variant};
use crate::parallel;
use contract::Duration;
use std::cmp::Reverse;
use std::path::Path;
use trail::{Condition, Line, Program};

/// The processor time for the trials on the run itself. Those on near runs get as much, and those on the origin's.
const TIME_MAX: Duration = Duration::from_secs(6);
/// How many suspects get the first of the later rounds, and how many the last ones. Each round has a quarter fewer.
const FIELD: (usize, usize) = (48, 8);
/// How many of the changes with which the run only stalls are kept, and what a stall adds to [`Similar::change`].
const STALLS: (usize, u64) = (100, 200);
/// What each run adds to the change of a condition in a client or in the framework.
const OUTSIDE: u64 = 50;
/// A variant with more events is of no use.
const EVENTS_MAX: u64 = 300_000;
/// How many similar runs of each kind are looked at, and how many failing and passing ones of them are kept.
const VARIANTS: (u64, usize, usize) = (64, 8, 4);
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
}

/// The suspects, the most likely first. Empty if the twin does not fail.
pub(super) fn suspects(run: &Run, twin: &Twin, program: &Program, sources: &mut Sources) -> Vec<Suspect> {
    let mut lab = twin.lab(program);
    let Some(plain) = lab.plain(Variant::Own, u64::MAX).filter(|own| own.signature.is_some()) else {
        return Vec::new();
    };
    let near = rounds(&mut lab, &plain, |nth| Variant::Near(nth + 1));
    let events_max = near.iter().map(|round| round.events_max).fold(allowance(plain.events), u64::max);
    let own = Round { variant: Variant::Own, plain, events_max };
    let mut all = Vec::new();
    // The latest first: if the budget ends, what remains is what every run does.
    for condition in twin.conditions(program).unwrap_or_default().into_iter().rev() {
        let Some(line) = condition.lines.iter().find(|line| sources.is_own(line)).cloned() else { continue };
        let (event, similar) = (condition.after.parse().unwrap_or_default(), Similar::default());
        let process = run.index(event).and_then(|index| run.events[index].process);
        let in_client = process.is_some_and(|process| run.processes[process].client);
        let is_outside = in_client || is_supervision(Path::new(&line.file));
        all.push(Suspect { line, event, similar, is_outside, holds: !condition.held, condition });
    }
    // To force a condition as it first went changes nothing, unless it goes both ways. So these come last.
    all.extend(all.clone().into_iter().map(|it| Suspect { holds: !it.holds, ..it }));
    own.play(twin, program, all.iter_mut().collect(), &mut Duration::default());
    all.retain(|it| it.similar.tried == 1 && it.similar.failed == 0);
    all.sort_by_key(|it| (it.similar.stalled, it.rank()));
    all.truncate(all.partition_point(|it| it.similar.stalled == 0) + STALLS.0);
    all.iter_mut().for_each(|it| it.similar = Similar { change: it.similar.change, ..Similar::default() });
    let origin = if all.is_empty() { Vec::new() } else { rounds(&mut lab, &own.plain, Variant::Origin) };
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

impl Suspect {
    /// Clients have a handicap, because one that asks for less finds nothing wrong. Among equals, the earlier condition comes
    /// first: the later one may only run because of it.
    fn rank(&self) -> impl Ord + use<> {
        let Similar { tried, failed, change, .. } = self.similar;
        (failed, Reverse(tried), change + OUTSIDE * (tried + 1) * u64::from(self.is_outside), self.event)
    }
}

impl Round {
    /// Tries the suspects in order and counts the results, until too much time is `spent`.
    fn play(&self, twin: &Twin, program: &Program, mut suspects: Vec<&mut Suspect>, spent: &mut Duration) {
        if *spent >= TIME_MAX {
            return;
        }
        let batch = |suspects: &[&mut Suspect]| {
            let mut lab = twin.lab(program);
            let trial =
                |it: &&mut Suspect| lab.forced((&it.condition, it.holds), self.variant, self.events_max, &self.plain);
            suspects.iter().map(trial).collect::<Vec<_>>()
        };
        let mut trials = Vec::new();
        parallel::in_order(
            parallel::threads(None),
            suspects.chunks((suspects.len() / 4).clamp(4, BATCH)),
            batch,
            |done| {
                let took =
                    |trial: &Option<Trial>| trial.as_ref().map_or(self.plain.slice_max() / 4, |trial| trial.took);
                *spent += done.iter().map(took).sum::<Duration>();
                trials.extend(done);
                *spent < TIME_MAX
            },
        );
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

/// Variants that fail like `own` and variants that pass, by turns.
fn rounds(lab: &mut Lab<'_>, own: &Trial, variant: fn(u64) -> Variant) -> Vec<Round> {
    let (looked_at, failing_max, passing_max) = VARIANTS;
    let (mut failing, mut passing, mut spent) = (Vec::new(), Vec::new(), Duration::ZERO);
    for variant in (0..looked_at).map(variant) {
        let Some(plain) = lab.plain(variant, EVENTS_MAX) else { continue };
        spent += plain.took;
        match &plain.signature {
            None => passing.push((variant, plain)),
            signature if *signature == own.signature => failing.push((variant, plain)),
            Some(_) => {}
        }
        if spent > TIME_MAX / 6 || (failing.len() >= failing_max && passing.len() >= passing_max) {
            break;
        }
    }
    // A failure ends a run early. Only those that pass show how long a mended one takes.
    let longest = passing.iter().map(|(_, plain)| plain.events).max().unwrap_or(10 * own.events + 10_000);
    // The short ones first: they sort out most suspects for little.
    failing.sort_by_key(|(_, plain)| plain.events);
    passing.sort_by_key(|(_, plain)| plain.events);
    let failing = failing.into_iter().take(failing_max).zip((0..).step_by(2));
    let mut kept: Vec<_> = failing.chain(passing.into_iter().take(passing_max).zip((1..).step_by(4))).collect();
    kept.sort_by_key(|(_, turn)| *turn);
    let round =
        |(variant, plain): (Variant, Trial)| Round { events_max: allowance(longest.max(plain.events)), variant, plain };
    kept.into_iter().map(|(it, _)| round(it)).collect()
}

/// How many thousandths of the marks of `plain` the `forced` run lacks, and the other way round unless `plain` has ended
/// early. Each kind of mark has the same weight.
fn change(plain: &Trial, forced: &Trial) -> u64 {
    let lost = |one: &Trial, other: &Trial| {
        let lacking =
            |(kind, count): (_, &u64)| 1000 * count.saturating_sub(*other.marks.get(kind).unwrap_or(&0)) / count;
        one.marks.iter().map(lacking).sum::<u64>() / one.marks.len().max(1) as u64
    };
    lost(plain, forced) + if plain.signature.is_none() { lost(forced, plain) } else { 0 }
}
