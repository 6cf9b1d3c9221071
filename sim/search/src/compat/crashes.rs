//! The released forms of `crash_points`.

use crate::crash_points::boundary::Boundaries;
use crate::crash_points::{Background, Boundary, Certificate, CrashPoint, Options};
use crate::internal::{BaseRun, CrashTarget};
use contract::Time;
use contract::plan::PlanError;
use scenario::draw::Drawn;
use scenario::engine::Engine;
use scenario::internal::Model;
use scenario::run::{Finished, Keep};
use scenario::verdict::Verdict;
use scenario::{Registry, Scenario};

#[derive(Clone, Copy)]
pub struct Subject<'a> {
    pub scenario: &'a Scenario,
    pub registry: &'a Registry,
    pub seed: u64,
    pub background: Background,
}

pub struct Base<'a> {
    pub subject: Subject<'a>,
    pub drawn: Drawn,
    pub boundaries: Boundaries,
    pub verdict: Verdict,
}

pub struct Replayed {
    pub finished: Finished,
    pub met: Vec<Option<Boundary>>,
    pub events: Vec<u64>,
}

impl<'a> Subject<'a> {
    fn typed(self, model: &'a Model) -> CrashTarget<'a> {
        CrashTarget::new(model, self.registry, self.seed, self.background)
    }
}

impl<'a> Base<'a> {
    pub fn new(subject: Subject<'a>, keep: Keep) -> Result<Base<'a>, PlanError> {
        let model = Model::from(subject.scenario);
        let BaseRun { drawn, boundaries, verdict, .. } = BaseRun::new(subject.typed(&model), keep)?;
        Ok(Base { subject, drawn: drawn.to_released(&model), boundaries, verdict: verdict.into() })
    }

    pub fn seen_at(&self) -> Option<Boundary> {
        self.typed(|base| base.seen_at())
    }

    pub fn walk(&self, moments: impl Iterator<Item = Time>) -> impl Iterator<Item = Engine> {
        self.typed(|base| base.walk(moments))
    }

    pub fn hit(&self, engine: &mut Engine, point: CrashPoint) {
        self.typed(|base| base.hit(engine, point));
    }

    pub fn recover(&self, engine: &mut Engine, point: CrashPoint) -> Vec<Boundary> {
        self.typed(|base| base.recover(engine, point))
    }

    pub fn end(&self, engine: Engine) -> Finished {
        self.typed(|base| base.end(engine).into())
    }

    pub fn variants(&self, engine: &Engine, boundary: &Boundary, wanted: u32) -> u32 {
        self.typed(|base| base.variants(engine, boundary, wanted))
    }

    /// The typed form lacks the boundaries, which are many, and which only [`certify`] reads.
    fn typed<T>(&self, then: impl FnOnce(BaseRun<'_>) -> T) -> T {
        then(BaseRun {
            subject: self.subject.typed(&self.subject.scenario.into()),
            drawn: (&self.drawn).into(),
            boundaries: Boundaries::default(),
            verdict: (&self.verdict).into(),
        })
    }
}

pub fn certify(base: &Base<'_>, options: &Options, tick: &mut dyn FnMut(&str, u64, u64)) -> Certificate {
    base.typed(|typed| BaseRun { boundaries: base.boundaries.clone(), ..typed }.certify(options, tick))
}

pub fn command(points: &[CrashPoint], base: &Base<'_>) -> String {
    base.typed(|base| base.command(points))
}

pub fn replay(subject: Subject<'_>, points: &[CrashPoint]) -> Result<Replayed, PlanError> {
    let replayed = subject.typed(&subject.scenario.into()).replay(points)?;
    Ok(Replayed { finished: replayed.finished.into(), met: replayed.met, events: replayed.events })
}

impl Background {
    pub fn usual(scenario: &Scenario) -> Background {
        Background::default_for(&scenario.into())
    }
}
