//! Changes settings, and takes back those that a process refuses.

use super::step::{Step, outage};
use super::{Job, Operator};
use crate::draw::setup::Drawn;
use crate::draw::{Draws, below, between};
use crate::file::slot::Setting;
use contract::knobs::Knobs;
use contract::mark;
use contract::plan::{Plan, PlanError};
use kernel::World;
use rand_core::Rng;
use std::sync::Arc;

/// The most knobs that one occurrence changes.
const CHANGES_MAX: u64 = 3;

/// The knobs of each group, and the processes that are built from them.
#[derive(Clone)]
pub struct Configuration {
    knobs: Arc<[Knobs]>,
    pub plan: Arc<Plan>,
}

struct Change {
    group: usize,
    knob: &'static str,
    value: u64,
}

impl Configuration {
    pub fn new(drawn: &Drawn) -> Configuration {
        Configuration { knobs: drawn.knobs.clone().into(), plan: Arc::clone(&drawn.plan) }
    }

    fn changes(&self, before: &Configuration) -> impl Iterator<Item = Change> {
        let groups = self.knobs.iter().enumerate();
        let all =
            groups.flat_map(|(group, knobs)| knobs.iter().map(move |(knob, value)| Change { group, knob, value }));
        all.filter(|change| before.knobs[change.group].get(change.knob) != change.value)
    }
}

impl Operator {
    pub(super) fn reconfigure(&mut self, job: &mut Job, world: &mut World) {
        let knobs = self.draw_knobs(job);
        let names = |plan: &Plan| plan.processes.iter().map(|process| process.name.clone()).collect::<Vec<_>>();
        let why = match self.scenario.build(&knobs) {
            Ok(plan) if names(&plan) == names(world.plan()) => {
                self.monitor.halts.clear();
                let next = Configuration { knobs: knobs.into(), plan: Arc::new(plan) };
                self.previous = Some(self.switch_to(next, job, world));
                return;
            }
            Ok(_) => "the number of processes cannot change within a run".to_owned(),
            Err(PlanError(why)) => why,
        };
        job.report(world, mark!("operator.refused", why = why));
    }

    /// Each knob draws its rank and its value by its name, so that `shrink` can remove the others.
    fn draw_knobs(&self, job: &mut Job) -> Vec<Knobs> {
        let draws = Draws { seed: job.task.rng.next_u64() };
        let stream =
            |what: &str, setting: &Setting| draws.stream(&format!("{what}/{}", setting.name_in(&self.scenario)));
        let mut settings = job.action.settings.clone();
        settings.sort_by_cached_key(|setting| stream("rank", setting).next_u64());
        settings.truncate(1 + below(&mut job.task.rng, CHANGES_MAX) as usize);
        let mut knobs = self.configuration.knobs.to_vec();
        for setting in settings {
            let value = between(&mut stream("value", &setting), setting.values);
            knobs[setting.group].set(setting.knob_in(&self.scenario), value);
        }
        knobs
    }

    /// Returns the configuration that was in use.
    fn switch_to(&mut self, next: Configuration, job: &Job, world: &mut World) -> Configuration {
        for Change { group, knob, value } in next.changes(&self.configuration) {
            let nodes = self.scenario.members().nth(group).map_or_default(|(_, nodes)| nodes);
            job.report_each(world, &nodes, &mark!("operator.reconfigured", knob = knob, value = value));
        }
        std::mem::replace(&mut self.configuration, next)
    }

    pub(super) fn take_back_if_refused(&mut self, job: &mut Job, world: &mut World) {
        let Some(previous) = &self.previous else { return };
        // Halt reasons are users' texts. By convention, a process that refuses a knob names it in backquotes.
        let names_a_change =
            |why: &&String| self.configuration.changes(previous).any(|it| why.contains(&format!("`{}`", it.knob)));
        let Some(why) = self.monitor.halts.values().find(names_a_change) else { return };
        if !job.steps.iter().any(|step| matches!(step, Step::TakeBack)) {
            job.report(world, mark!("operator.refused", why = why.as_str()));
            let first = outage(&job.task.nodes, Some(Step::TakeBack)).into_iter().chain([Step::AwaitReady]);
            job.steps = first.chain(job.steps.drain(..)).collect();
        }
    }

    pub(super) fn take_back(&mut self, job: &Job, world: &mut World) {
        if let Some(previous) = self.previous.take() {
            self.switch_to(previous, job, world);
        }
    }
}
