//! Finds the event that decides a failure.
//!
//! The run is forked after an event. In each fork the faults end there, and all further timing is drawn anew. The share
//! of forks that still fail that way says how much harm is done already, and the deciding event is the one at which it rises
//! most. Short runs are probed after every event; in long ones, the steepest stretch is halved until one event is left.
//! The forks of a stall are cut short during the search, and the result is confirmed with the full time limit.

use crate::course::{Course, is_over};
use crate::difference::phrase;
use crate::model::{Run, is_program};
use crate::significance::Share;
use contract::Time;
use kernel::What;
use scenario::engine::{End, Engine, Phase};
use scenario::liveness::Check;
use scenario::parallel;
use std::mem::{Discriminant, discriminant};

/// Events that all forks together should handle. After a tenth of them, only the deciding event is narrowed down.
const BUDGET: u64 = 500_000;
const PROBES_MAX: usize = 200;
/// The forks of a probe: as many as the budget allows.
const FORKS_MIN: u64 = 4;
const FORKS_MAX: u64 = 32;
/// Each fork of a run with hosted programs has to rebuild their state, which costs far more than its events.
const FORKS_OF_PROGRAMS: u64 = 8;

/// How the chance to fail grows during a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Curve {
    /// How many forks each point stands for.
    pub forks: u64,
    /// The number of an event, and how many forks after it failed; in order, from 0 for the start.
    pub points: Vec<(u64, u64)>,
}

/// How a run ended, and which invariant it broke.
type Ending = Option<(Discriminant<End>, Option<&'static str>)>;

fn ending(engine: &Engine) -> Ending {
    let Phase::Over(end) = engine.phase() else { return None };
    Some((discriminant(end), engine.judge.violation().map(|violation| violation.invariant)))
}

/// Forks a run.
#[derive(Clone, Copy)]
struct Prober<'c> {
    check: Option<&'c Check>,
    failure: Ending,
    safety_end: Time,
    /// How many events the run has.
    events: u64,
    seed: u64,
    /// A fork that reaches this event counts as stalled.
    horizon: u64,
    /// Such a run gets only the probes that narrow the deciding event down.
    has_programs: bool,
}

/// The result of some forks.
#[derive(Default)]
struct Probe {
    failed: u64,
    events: u64,
}

impl Prober<'_> {
    fn fork(&self, mut fork: Engine, nth: u64) -> Probe {
        let before = fork.world().events();
        fork.calm(!self.seed ^ nth, self.check);
        // A healed run ends as soon as no oracle waits, which may be before its clients got as far as in the failure.
        if fork.world().now() < self.safety_end {
            fork.run_to(self.safety_end);
        }
        while !is_over(&fork) && fork.world().events() < self.horizon {
            fork.advance();
        }
        let fails = !is_over(&fork) || ending(&fork) == self.failure;
        Probe { failed: fails.into(), events: fork.world().events() - before }
    }

    fn probe(&self, engine: &Engine, forks: u64) -> Probe {
        let mut sum = Probe::default();
        let copies = (0..forks).map(|nth| (engine.clone(), nth)).collect::<Vec<_>>();
        let fork = |(fork, nth)| self.fork(fork, nth);
        parallel::in_order(parallel::threads(None), copies, fork, |Probe { failed, events }| {
            sum = Probe { failed: sum.failed + failed, events: sum.events + events };
            true
        });
        sum
    }

    /// The curve up to event `last`, if a fork takes about `cost` events.
    fn search(&self, start: &Engine, last: u64, cost: u64) -> Option<Curve> {
        let search = (cost * u64::from(last.checked_ilog2()? + 1)).max(self.events);
        if search * FORKS_MIN > 20 * BUDGET {
            return None;
        }
        let forks = (BUDGET / search).clamp(FORKS_MIN, if self.has_programs { FORKS_OF_PROGRAMS } else { FORKS_MAX });
        let Probe { failed, events: mut spent } = self.probe(start, forks);
        let mut curve = Curve { forks, points: vec![(0, failed), (last, forks)] };
        let mut engines = vec![start.clone()];
        while let Some(index) = curve.next(spent < BUDGET / 10 && !self.has_programs).filter(|_| spent < 20 * BUDGET) {
            let middle = curve.points[index].0.midpoint(curve.points[index + 1].0);
            let mut engine = engines[index].clone();
            engine.step_to(middle);
            let probe = self.probe(&engine, forks);
            spent += probe.events;
            curve.points.insert(index + 1, (middle, probe.failed));
            engines.insert(index + 1, engine);
        }
        Some(curve)
    }

    /// Whether it gets the same counts at the points that a report quotes.
    fn confirms(&self, start: &Engine, curve: &Curve) -> bool {
        let mut engine = start.clone();
        curve.points[curve.step().map_or(0..=0, |index| index..=index + 1)].iter().all(|&(event, failed)| {
            engine.step_to(event);
            self.probe(&engine, curve.forks).failed == failed
        })
    }
}

impl Curve {
    /// Measures it for a run that fails; `None` if its forks take far too long. `start` is the run before its first event.
    pub(crate) fn along(course: &Course, start: &Engine, seed: u64) -> Option<Curve> {
        let end = &course.end;
        let all = course.end.world().events();
        let safety_end = end.healed_at().unwrap_or(end.world().now());
        let full = Prober {
            check: course.check(),
            failure: ending(end),
            safety_end,
            events: all,
            seed,
            horizon: u64::MAX,
            has_programs: end.world().plan().processes.iter().any(is_program),
        };
        let first = full.fork(start.clone(), 0);
        // A fork that converges has at most the work of a whole run left.
        let horizon = 2 * (course.last + if first.failed == 0 { first.events } else { 0 });
        let quick = (horizon < all).then(|| Prober { horizon, ..full }.search(start, course.last, horizon)).flatten();
        quick.filter(|curve| full.confirms(start, curve)).or_else(|| full.search(start, all, all.max(first.events)))
    }

    /// For each stretch between two points: its rise, its length and its index.
    fn stretches(&self) -> impl Iterator<Item = (u64, u64, usize)> {
        self.points.windows(2).zip(0..).map(|(it, index)| (it[1].1.saturating_sub(it[0].1), it[1].0 - it[0].0, index))
    }

    /// The stretch to halve next.
    fn next(&self, has_budget: bool) -> Option<usize> {
        let (rise, length, index) = self.stretches().filter(|(_, length, _)| !has_budget || *length > 1).max()?;
        (length > 1 && (has_budget || rise > 0) && self.points.len() < PROBES_MAX).then_some(index)
    }

    /// The index of the point just before the deciding event.
    fn step(&self) -> Option<usize> {
        let (rise, _, index) = self.stretches().filter(|(_, length, _)| *length == 1).max()?;
        let share = |index: usize| Share { hits: self.points[index].1, runs: self.forks };
        (rise * 4 > self.forks && share(index + 1).exceeds(share(index), 1)).then_some(index)
    }

    /// The deciding event as an index into the run, and how many forks failed before and after it. `None` if no event
    /// adds more than a quarter, and more than chance explains.
    pub fn deciding(&self, run: &Run) -> Option<(usize, u64, u64)> {
        let index = self.step()?;
        let (event, after) = self.points[index + 1];
        Some((run.index(event)?, self.points[index].1, after))
    }

    /// The result in words: what decides, and the evidence.
    pub fn words(&self, run: &Run) -> [String; 2] {
        let forks = self.forks;
        let Some(step) = self.step() else {
            let evidence = format!("If the run is healed at its start, {} of {forks} forks fail.", self.points[0].1);
            return ["No single event decides.".to_owned(), evidence];
        };
        let (_, before) = self.points[step];
        let (number, after) = self.points[step + 1];
        let evidence =
            format!("If the faults end just before it, {before} of {forks} forks fail; just after it, {after} do.");
        let Some(index) = run.index(number) else {
            return [format!("Event {number} decides, which is not among the recorded ones."), evidence];
        };
        let event = &run.events[index];
        let deed = event.effects.iter().find(|effect| !effect.taken_back && crate::model::matters(effect));
        let deed = deed
            .filter(|_| event.what != What::Crash)
            .map_or_default(|effect| format!(" ({:.100})", effect.words(run)));
        let at = Time(event.at);
        let process = run.place(event);
        [format!("Event {number} decides, at {at}: {process} {}{deed}.", phrase(run, event)), evidence]
    }
}
