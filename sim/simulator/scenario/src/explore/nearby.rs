//! Runs near a stored one, to tell a fix from a change that only moves the timing.
//!
//! One more pause in the code makes a crash at an exact time miss, and one more call renames a crash point. Most nearby
//! runs therefore aim: a [`Survey`] lists what the victim of a fault does today, and the fault comes right after one of
//! those effects, or at one of those points. The others shift faults or steps blindly, under another schedule.
//!
//! Correct code may fail outside of what the user's scenario asks for. So a fault whose time that scenario states stays
//! where it is, and no fault moves closer to the one before it.

use super::nearby_points::Points;
use crate::draw::{Draws, below, between};
use crate::file::{FaultEntry, Fork, Scenario, Strategy};
use crate::registry::Registry;
use crate::run::Keep;
use crate::units::Bounds;
use contract::plan::PlanError;
use contract::time::{Duration, Time, nanos};
use kernel::{FaultKind, Scope, Span};

/// How long after a fault's stored time, or after the last success of a client, effects still count.
const HORIZON: Duration = Duration::from_secs(3);
/// A survey waits this long for the clients.
const PATIENCE: Duration = Duration::from_secs(60);
/// If no step succeeds, a slower start may be the cause. Then the steps are tried this much later.
const DELAYS: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(15)];
/// The most faults of a file that are aimed. Each costs a run.
const AIMED_MAX: usize = 3;
/// The keys of faults change by multiples of this, so that they stay apart.
const KEY_STEP: u32 = 1 << 12;

/// Where the faults of a stored run could come in today's code. It depends only on the scenario and its seed, so a token
/// names the same run again.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// How much later the steps must begin to succeed.
    delay: Duration,
    /// When the faults begin to count, if they wait for the first success.
    held_until: Option<Time>,
    /// A slot and a time for its fault, the most promising first.
    aims: Vec<(usize, Time)>,
    /// Where an application's faults could meet its steps.
    pub points: Points,
    /// The runs that it took.
    pub runs: u64,
}

/// What happened before a fault.
struct Timeline {
    /// The times of the effects of its targets, in order.
    effects: Vec<Time>,
    first_success: Option<Time>,
}

impl Scenario {
    /// Runs the seed up to each scripted fault and a little further, without that fault.
    pub fn survey(&self, registry: &Registry, seed: u64) -> Result<Survey, PlanError> {
        let scenario = self.sized(seed);
        let points = scenario.survey_points(registry, seed)?;
        let mut survey = Survey { runs: points.runs, points, ..Survey::default() };
        let mut ranked = Vec::new();
        for slot in scenario.movable_faults().into_iter().take(AIMED_MAX) {
            let mut timeline = scenario.timeline(registry, seed, slot, survey.delay)?;
            survey.runs += 1;
            let may_delay = ranked.is_empty() && scenario.steps.is_some() && scenario.kind.has_executables();
            for delay in DELAYS.into_iter().filter(|_| may_delay) {
                if timeline.first_success.is_none() {
                    let later = scenario.timeline(registry, seed, slot, delay)?;
                    survey.runs += 1;
                    if later.first_success.is_some() {
                        (timeline, survey.delay) = (later, delay);
                    }
                }
            }
            if ranked.is_empty() {
                survey.held_until = timeline.first_success.filter(|_| scenario.holds_faults(seed));
            }
            ranked.push((slot, scenario.rank(slot, &timeline, &survey)));
        }
        let longest = ranked.iter().map(|(_, times)| times.len()).max().unwrap_or(0);
        for place in 0..longest {
            survey.aims.extend(ranked.iter().filter_map(|(slot, times)| Some((*slot, *times.get(place)?))));
        }
        Ok(survey)
    }

    /// The `nth` run near that of `seed`, counted from 0.
    pub fn nearby(&self, seed: u64, nth: u16, survey: &Survey) -> Scenario {
        let mut near = Scenario { strategy: Strategy::Nearby(nth), ..self.sized(seed).into_owned() };
        // The points take every other run while they last.
        let (turn, points) = (usize::from(nth), survey.points.len());
        if turn % 2 == 0 && turn / 2 < points {
            survey.points.aim(&mut near, turn / 2);
            return near;
        }
        near.delay(survey.delay);
        // Executables get few runs, and their bugs depend more on the moment of a crash than on the schedule.
        let (nth, period) = (turn - turn.div_ceil(2).min(points), if self.kind.has_executables() { 4 } else { 2 });
        let aimed = nth - nth / period;
        if nth % period == period - 1 || aimed >= 2 * survey.aims.len() {
            near.shift_blindly(Draws { seed: nth as u64 });
        } else {
            let (slot, at) = survey.aims[aimed % survey.aims.len()];
            near.aim_fault(slot, at, survey.held_until);
            // The key decides what a power loss discards.
            near.rekey((aimed / survey.aims.len()) as u32);
        }
        near
    }

    /// The scripted faults that may come at another time, earliest first.
    fn movable_faults(&self) -> Vec<usize> {
        let is_movable = |it: &FaultEntry| due(it).is_some() && it.awaited().is_none() && !self.has_stated_time(it);
        let mut slots = Vec::from_iter((0..self.faults.len()).filter(|slot| is_movable(&self.faults[*slot])));
        slots.sort_by_key(|slot| due(&self.faults[*slot]));
        slots
    }

    /// The faults of the user's scenario that this one may come from; `None` if that scenario is not known.
    fn sources<'s>(&'s self, fault: &'s FaultEntry) -> Option<impl Iterator<Item = &'s FaultEntry>> {
        Some(self.origin.as_ref()?.faults.iter().filter(|it| it.name() == fault.name() && !it.is_disabled()))
    }

    pub(super) fn has_stated_time(&self, fault: &FaultEntry) -> bool {
        self.sources(fault).is_some_and(|mut sources| sources.all(|it| it.scripted))
    }

    /// The earliest time to which a fault may move.
    fn floor(&self, slot: usize, stored: Time) -> Time {
        let fault = &self.faults[slot];
        let is_first = self.faults.iter().filter(|it| due(it).is_some()).all(|it| due(it) >= due(fault));
        let earliest = |it: &FaultEntry| Time::ZERO + it.every.map_or(Duration::ZERO, |every| every.least);
        let stated = self.sources(fault).and_then(|sources| sources.map(earliest).min());
        stated.filter(|_| is_first).map_or(stored, |earliest| earliest.min(stored))
    }

    fn timeline(&self, registry: &Registry, seed: u64, slot: usize, delay: Duration) -> Result<Timeline, PlanError> {
        let mut spared = self.clone();
        spared.delay(delay);
        let stored = due(&spared.faults[slot]).unwrap_or(Time::ZERO);
        // Without the fault, the safety phase would end early.
        spared.move_faults_from(stored, stored + PATIENCE + HORIZON);
        let drawn = spared.draw(seed, Keep::LITTLE.trace, false)?;
        let mut engine = spared.engine(&drawn, registry);
        engine.explains = false;
        engine.world_mut().list_effects();
        while let Some(next) = engine.next_at() {
            let judge = &engine.judge;
            let is_quiet = next > stored.max(judge.activity.latest) + HORIZON;
            if next > stored + PATIENCE || is_quiet && (judge.are_clients_done() || !self.kind.has_executables()) {
                break;
            }
            engine.advance();
        }
        let mut listed = Vec::new();
        engine.world_mut().take_effects(&mut listed);
        listed.retain(|it| self.faults[slot].targets.contains(&drawn.plan.processes[it.process.0 as usize].node));
        let mut effects = Vec::from_iter(listed.into_iter().map(|it| it.at));
        effects.sort();
        effects.dedup();
        Ok(Timeline { effects, first_success: engine.judge.activity.first_success })
    }

    /// Orders the moments after the effects. Those nearest to the stored time suit a small change, and alternate with ones
    /// that are spread over the work, wherever that has moved.
    fn rank(&self, slot: usize, timeline: &Timeline, survey: &Survey) -> Vec<Time> {
        let stored = begin(due(&self.faults[slot]).unwrap_or(Time::ZERO) + survey.delay, survey.held_until);
        let floor = self.floor(slot, stored).max(survey.held_until.unwrap_or(Time::ZERO));
        let moments = Vec::from_iter(timeline.effects.iter().map(|at| Time(at.0 + 1)).filter(|at| *at >= floor));
        let mut nearest = moments.clone();
        nearest.sort_by_key(|at| at.0.abs_diff(stored.0));
        // The effect before the first success is usually the reply that it waited for.
        let work = moments.partition_point(|at| Some(*at) < timeline.first_success).saturating_sub(1);
        let mut spread = Vec::from_iter(moments[work..].iter().copied().enumerate());
        spread.sort_by_key(|(index, _)| index.reverse_bits());
        let mut seen = std::collections::BTreeSet::new();
        let turns = spread.iter().map(|(_, at)| Some(*at)).chain(std::iter::repeat(None)).zip(nearest);
        turns.flat_map(|(spread, near)| [spread, Some(near)]).flatten().filter(|at| seen.insert(*at)).collect()
    }

    /// Lets a fault come at this very moment. The later ones keep their distance.
    fn aim_fault(&mut self, slot: usize, at: Time, held_until: Option<Time>) {
        for movable in self.movable_faults() {
            let fault = &mut self.faults[movable];
            fault.every = due(fault).map(|due| exactly(begin(due, held_until)));
        }
        self.move_faults_from(due(&self.faults[slot]).unwrap_or(at), at);
        let fault = &mut self.faults[slot];
        if fault.targets.len() == 1 && fault.is(|kind| matches!(kind, FaultKind::ProcessCrash | FaultKind::PowerLoss)) {
            // Otherwise it may wait for a further effect.
            (fault.scope, fault.options.before) = (Scope::All, None);
        }
    }

    fn shift_blindly(&mut self, draws: Draws) {
        let mut rng = draws.stream("nearby");
        let shift = Duration::from_micros(between(&mut rng, Bounds { least: 100, most: 2_000_000 }));
        *self = self.loosened();
        self.forks = vec![Fork { at: Time::ZERO, seed: draws.seed }];
        self.rekey(draws.seed as u32 + 1);
        let movable = self.movable_faults();
        match (below(&mut rng, 4), movable.get(below(&mut rng, movable.len().max(1) as u64) as usize)) {
            (0, _) => self.delay_steps(shift),
            (1, _) => self.delay(shift),
            (2, Some(slot)) => {
                let stored = due(&self.faults[*slot]).unwrap_or(Time::ZERO);
                self.move_faults_from(stored, stored + shift);
            }
            _ => {}
        }
        // These lists suit one schedule.
        let drops_occurrences = below(&mut rng, 2) == 0;
        for fault in &mut self.faults {
            fault.messages = None;
            fault.occurrences.take_if(|_| drops_occurrences);
        }
    }

    /// Begins the steps and the faults later.
    fn delay(&mut self, delay: Duration) {
        self.delay_steps(delay);
        self.move_faults_from(Time::ZERO, Time::ZERO + delay);
    }

    fn delay_steps(&mut self, delay: Duration) {
        let Some(mut steps) = self.steps().filter(|_| !delay.is_zero()) else { return };
        for step in &mut steps {
            step.at = Some(step.at.unwrap_or(Time::ZERO) + delay);
        }
        self.set_steps(Some(&steps));
    }

    /// Moves the time `from` to `to`, and with it all later faults and the end of the safety phase.
    fn move_faults_from(&mut self, from: Time, to: Time) {
        for slot in self.movable_faults() {
            let fault = &mut self.faults[slot];
            if let Some(due) = due(fault).filter(|due| *due >= from) {
                fault.every = Some(exactly(to + due.since(from)));
            }
        }
        self.limits.safety = self.limits.safety.saturating_add(Duration::from_nanos(to.0.saturating_sub(from.0)));
    }

    fn rekey(&mut self, round: u32) {
        for (slot, fault) in self.faults.iter_mut().enumerate().filter(|_| round > 0) {
            fault.key = Some(fault.key.unwrap_or(slot as u32).wrapping_add(round.wrapping_mul(KEY_STEP)));
        }
    }
}

/// The time of a scripted fault.
fn due(fault: &FaultEntry) -> Option<Time> {
    fault.every.filter(|_| fault.scripted && !fault.is_disabled()).map(|at| Time(nanos(at.least)))
}

/// A fault that is due before the first success counts its time anew from there.
fn begin(due: Time, held_until: Option<Time>) -> Time {
    held_until.filter(|success| due < *success).map_or(due, |success| Time(success.0.saturating_add(due.0)))
}

fn exactly(at: Time) -> Span {
    Span::exactly(Duration::from_nanos(at.0))
}
