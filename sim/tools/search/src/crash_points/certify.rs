//! Crashes a run at every boundary, then a second time in a sample of the recoveries.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a certificate may be limited by the machine's time"
)]

use super::base::BaseRun;
use super::boundary::{Boundary, CrashKind, CrashPoint};
use super::sample::{self, Pick, Recovery, Second};
use super::tally::Tally;
use clap::Args;
use contract::time::Duration;
use scenario::engine::Engine;
use scenario::{Verdict, parallel, units};
use std::time::Instant;

const USUAL_SECOND: Second = Second::Sample(20_000);

/// How thorough the certificate is.
#[derive(Args, Clone, Copy, Debug)]
pub struct Options {
    /// Number of second crashes to try during recoveries, spread evenly and drawn from the seed, or `all`; by default
    /// 20000, or fewer in a proof with executables.
    #[arg(long, value_name = "SAMPLE", value_parser = Second::parse)]
    #[arg(help_heading = "Crash points")]
    second: Option<Second>,
    /// Power losses to try at each boundary. Each draws anew which unsynced changes survive.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=1000))]
    #[arg(help_heading = "Crash points")]
    pub variants: u32,
    /// Worker threads; by default one per core. Results do not depend on it.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub jobs: Option<u16>,
    /// Stops after this long; an incomplete certificate exits 6.
    #[arg(long, value_name = "TIME", value_parser = units::duration)]
    #[arg(help_heading = "Crash points")]
    limit_time: Option<Duration>,
}

/// A run that did not recover.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The crashes, in order: one, or a second one during the recovery from the first.
    pub struck: Vec<(Boundary, CrashPoint)>,
    /// How the run ended.
    pub verdict: Verdict,
}

/// What was tried, and the results.
#[derive(Debug, Default)]
pub struct Certificate {
    /// Counts, up to the first failure.
    pub tally: Tally,
    /// Boundaries of the base run that were tested.
    pub struck: u64,
    /// Boundaries that no longer exist because a drawn crash undid their effects.
    pub gone: u64,
    /// Second crashes that were tried, and how many are possible.
    pub second: (u64, u64),
    /// How many runs were made.
    pub runs: u64,
    /// The first failure in boundary order; second crashes come after all first ones.
    pub failure: Option<Failure>,
    /// Whether time ran out before everything was tested.
    pub cut_short: bool,
}

/// Called with what is counted (boundaries or second crashes), how many are done, and how many there are.
pub type Tick<'t> = &'t mut dyn FnMut(&str, u64, u64);

/// The results of crashes at one boundary, or of second crashes after them.
#[derive(Default)]
struct BoundaryResult {
    boundary: usize,
    runs: u64,
    recoveries: Vec<Recovery>,
    seconds: u64,
    failure: Option<Failure>,
}

impl BaseRun<'_> {
    /// Keeps at most `count` boundaries, spread evenly. Returns the options with as many second crashes by default.
    pub(crate) fn sample(&mut self, count: u64, options: Options) -> Options {
        let list = &mut self.boundaries.list;
        let numbers = Second::Sample(count).of(list.len() as u64, self.drawn.seed);
        *list = numbers.into_iter().map(|number| list[number as usize].clone()).collect();
        Options { second: options.second.or(Some(Second::Sample(count))), ..options }
    }

    /// Certifies a base run that has passed.
    pub fn certify(&self, options: &Options, tick: Tick<'_>) -> Certificate {
        let deadline = options.limit_time.and_then(|limit| Instant::now().checked_add(limit));
        let run = Run { base: self, options, deadline };
        let mut certificate = Certificate::default();
        let recoveries = run.first_crashes(&mut certificate, tick);
        if certificate.failure.is_none() && !certificate.cut_short {
            run.second_crashes(&recoveries, &mut certificate, tick);
        }
        certificate
    }
}

struct Run<'a> {
    base: &'a BaseRun<'a>,
    options: &'a Options,
    deadline: Option<Instant>,
}

impl Run<'_> {
    fn time_is_up(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// Crashes at every boundary; returns the recoveries, in which a second crash can happen.
    fn first_crashes(&self, certificate: &mut Certificate, tick: Tick<'_>) -> Vec<Recovery> {
        let list = &self.base.boundaries.list;
        let plan = &self.base.drawn.plan;
        let mut recoveries = Vec::new();
        parallel::in_order(
            parallel::threads(self.options.jobs),
            self.base.walk(list.iter().map(|it| it.moment)).take_while(|_| !self.time_is_up()).zip(0..),
            |(copy, index)| self.crash_at(index, &copy),
            |result| {
                tick("boundaries", result.boundary as u64 + 1, list.len() as u64);
                if result.runs == 0 {
                    certificate.gone += 1;
                    return true;
                }
                certificate.struck += 1;
                certificate.runs += result.runs;
                recoveries.extend(result.recoveries);
                let boundary = &list[result.boundary];
                let failure = &result.failure;
                let failed_by = failure.as_ref().map(|failure| failure.struck[0].1.kind);
                certificate.tally.first(boundary, plan, CrashKind::Process, failed_by != Some(CrashKind::Process));
                if boundary.first_on_node && failed_by != Some(CrashKind::Process) {
                    certificate.tally.first(boundary, plan, CrashKind::PowerLoss(0), failed_by.is_none());
                }
                certificate.failure = result.failure;
                certificate.failure.is_none()
            },
        );
        let reached = certificate.struck + certificate.gone;
        certificate.cut_short = certificate.failure.is_none() && reached < list.len() as u64;
        recoveries
    }

    /// Tries every kind of crash at one boundary, on copies of `copy`, which has reached it.
    fn crash_at(&self, index: usize, copy: &Engine) -> BoundaryResult {
        let boundary = &self.base.boundaries.list[index];
        let mut result = BoundaryResult { boundary: index, ..BoundaryResult::default() };
        if !copy.world().is_running(boundary.effect.process) {
            return result; // A drawn crash or a halt undid this effect.
        }
        let wanted = if boundary.first_on_node { self.options.variants } else { 0 };
        let powers = (0..self.base.variants(copy, boundary, wanted)).map(CrashKind::PowerLoss);
        for kind in std::iter::once(CrashKind::Process).chain(powers) {
            let point = boundary.crash(kind);
            let mut engine = copy.clone();
            self.base.hit(&mut engine, point);
            let places = self.base.recover(&mut engine, point).len() as u32;
            let verdict = self.base.end(engine).verdict;
            result.runs += 1;
            if verdict.failed() {
                result.failure = Some(Failure { struck: vec![(boundary.clone(), point)], verdict });
                break;
            }
            result.recoveries.push(Recovery { boundary: index, kind, places });
        }
        result
    }

    /// Tries a sample of the possible second crashes.
    fn second_crashes(&self, recoveries: &[Recovery], certificate: &mut Certificate, tick: Tick<'_>) {
        let list = &self.base.boundaries.list;
        let plan = &self.base.drawn.plan;
        let total = sample::possible(recoveries);
        let numbers = self.options.second.unwrap_or(USUAL_SECOND).of(total, self.base.drawn.seed);
        let picks = sample::picks(recoveries, &numbers);
        let moments = picks.iter().map(|(index, _)| list[*index].moment);
        certificate.second = (0, total);
        parallel::in_order(
            parallel::threads(self.options.jobs),
            self.base.walk(moments).take_while(|_| !self.time_is_up()).zip(&picks),
            |(copy, (index, picks))| self.crash_recoveries(*index, picks, &copy),
            |result| {
                certificate.second.0 += result.seconds;
                certificate.runs += result.runs;
                let boundary = &list[result.boundary];
                let failed = u64::from(result.failure.is_some());
                for number in 0..result.seconds {
                    certificate.tally.second(boundary, plan, number + failed < result.seconds);
                }
                certificate.failure = result.failure;
                tick("second crashes", certificate.second.0, numbers.len() as u64);
                certificate.failure.is_none()
            },
        );
        certificate.cut_short = certificate.failure.is_none() && certificate.second.0 < numbers.len() as u64;
    }

    /// Tries second crashes after crashes at one boundary.
    fn crash_recoveries(&self, index: usize, picks: &[Pick], copy: &Engine) -> BoundaryResult {
        let first = &self.base.boundaries.list[index];
        let mut result = BoundaryResult { boundary: index, ..BoundaryResult::default() };
        for alike in picks.chunk_by(|one, other| one.first == other.first) {
            let point = first.crash(alike[0].first);
            let mut engine = copy.clone();
            self.base.hit(&mut engine, point);
            let recovery = self.base.recover(&mut engine.clone(), point);
            for pick in alike {
                let second = &recovery[pick.place];
                let _ = engine.run_to(second.moment);
                let again = second.crash(pick.second);
                let mut engine = engine.clone();
                self.base.hit(&mut engine, again);
                self.base.recover(&mut engine, again);
                let verdict = self.base.end(engine).verdict;
                result.runs += 1;
                result.seconds += 1;
                if verdict.failed() {
                    let points = vec![(first.clone(), point), (second.clone(), again)];
                    result.failure = Some(Failure { struck: points, verdict });
                    return result;
                }
            }
        }
        result
    }
}
