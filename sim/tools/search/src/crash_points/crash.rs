//! One crash on a copy of a run, the recovery after it, and the rest of the run.

use super::base::{BaseRun, CrashTarget};
use super::boundary::{Boundaries, Boundary, CrashKind, CrashPoint};
use contract::Time;
use contract::plan::PlanError;
use contract::time::{Duration, nanos};
use scenario::engine::Engine;
use scenario::{Finished, run, run::Keep};
use xxhash_rust::xxh3::xxh3_64;

/// A recovery is over when its processes have had no effect for this long.
const QUIET: Duration = Duration::from_millis(50);
/// A recovery is over at the latest this long after the restart. The run goes on at least until then.
const RECOVERY: Duration = Duration::from_secs(1);

impl BaseRun<'_> {
    /// Injects a crash into a run that has reached its time. The victims restart after a time drawn from the seed.
    pub fn hit(&self, engine: &mut Engine, point: CrashPoint) {
        assert_eq!(engine.world().now(), point.moment, "the copy stands at the moment of the crash");
        let down_for = self.down_for(point);
        let world = engine.world_mut();
        match point.kind {
            CrashKind::Process => world.crash(point.process, down_for),
            CrashKind::PowerLoss(variant) => {
                let node = self.drawn.plan.processes[point.process.0 as usize].node;
                world.power_loss(node, down_for, self.bits(point, 1 + u64::from(variant)) as u32);
            }
        }
    }

    /// Runs until the victims of a crash have recovered. Returns the boundaries within their recovery.
    pub fn recover(&self, engine: &mut Engine, point: CrashPoint) -> Vec<Boundary> {
        let plan = &self.drawn.plan;
        let back = point.moment + self.down_for(point);
        let end = back + RECOVERY;
        let mut effects = Vec::new();
        // Lists effects from here on, without those that the interrupted handlers were about to have.
        engine.world_mut().list_effects();
        let _ = engine.run_to(end);
        engine.world_mut().take_effects(&mut effects);
        let node = plan.processes[point.process.0 as usize].node;
        effects.retain(|effect| match point.kind {
            CrashKind::Process => effect.process == point.process,
            CrashKind::PowerLoss(_) => plan.processes[effect.process.0 as usize].node == node,
        });
        effects.sort_by_key(|effect| (effect.at, effect.process));
        let pause = effects.windows(2).position(|pair| pair[1].at.since(pair[0].at) >= QUIET);
        effects.truncate(pause.map_or(effects.len(), |last| last + 1));
        let mut found = Boundaries::of(effects, plan, end.min(engine.world().now())).list;
        // A boundary before the restart would repeat the first crash.
        found.retain(|boundary| boundary.moment >= back);
        found
    }

    /// Runs to the end and returns the result.
    pub fn end(&self, engine: Engine) -> Finished {
        let (scenario, seed) = (self.subject.scenario, self.drawn.seed);
        let start = || scenario.engine(&self.drawn, self.subject.registry);
        scenario.finish(seed, run::memoizing(seed, || run::conclude_begun(engine, &start).ended()))
    }

    /// How many variants of a power loss to try: one is enough if nothing is unsynced.
    pub fn variants(&self, engine: &Engine, boundary: &Boundary, wanted: u32) -> u32 {
        let node = self.drawn.plan.processes[boundary.effect.process.0 as usize].node;
        if engine.world().is_settled(node) { wanted.min(1) } else { wanted }
    }

    fn down_for(&self, point: CrashPoint) -> Duration {
        let span = self.drawn.settings.restart;
        let width = nanos(span.most).saturating_sub(nanos(span.least)).saturating_add(1);
        span.least + Duration::from_nanos(self.bits(point, 0) % width)
    }

    /// Random bits for a decision about a crash. They depend only on the seed and on the crash's process and time.
    fn bits(&self, point: CrashPoint, purpose: u64) -> u64 {
        let words = [self.drawn.seed, u64::from(point.process.0), point.moment.0, purpose];
        let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
        xxh3_64(&bytes)
    }
}

/// A narrated run with crashes.
#[non_exhaustive]
pub struct ReplayedRun {
    pub finished: Finished,
    /// The boundary of each crash; `None` if there is none at that point any more.
    pub met: Vec<Option<Boundary>>,
    /// The number of the last event before each crash.
    pub events: Vec<u64>,
}

impl CrashTarget<'_> {
    /// Runs a scenario with these crashes, which must be in time order. For the replay command of a certificate.
    pub fn replay(self, points: &[CrashPoint]) -> Result<ReplayedRun, PlanError> {
        let base = BaseRun::new(self, Keep::ALL)?;
        let mut met = Vec::new();
        let mut events = Vec::new();
        let mut places = base.boundaries.list.clone();
        let first = points.first().map_or(Time::ZERO, |point| point.moment);
        // A walk yields a copy for every moment, even for one after the end of the run.
        let mut engine = base.walk(std::iter::once(first)).next().expect("a walk has a copy for each moment");
        for (left, &point) in (0..points.len()).rev().zip(points) {
            let _ = engine.run_to(point.moment);
            let is_here = |place: &&Boundary| place.moment == point.moment && place.effect.process == point.process;
            met.push(places.iter().find(is_here).cloned());
            events.push(engine.world().events());
            if engine.world().now() == point.moment {
                base.hit(&mut engine, point);
            }
            let mut ahead = engine.clone();
            places = base.recover(&mut ahead, point);
            if left == 0 {
                engine = ahead;
            }
        }
        Ok(ReplayedRun { finished: base.end(engine), met, events })
    }
}
