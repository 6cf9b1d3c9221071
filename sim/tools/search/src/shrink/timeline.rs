//! Removes stretches of time: the steps in them together with the occurrences of faults.
//!
//! Neither goes well alone. Without its crash a workload gets further, and without its step a crash meets other work.

use super::search::Search;
use super::step_list::{LISTED_MAX, time, with_steps};
use super::trial::Failing;
use scenario::Scenario;

#[derive(Clone, Copy)]
struct Moment {
    at: u64,
    item: Item,
}

#[derive(Clone, Copy)]
enum Item {
    Step { index: usize },
    Occurrence { slot: usize, number: u32 },
}

impl Search<'_> {
    /// Delta debugging over time, down to pairs. The other dimensions remove single items.
    pub fn reduce_timeline(&mut self) -> bool {
        let all = moments(self);
        let steps = all.iter().filter(|moment| matches!(moment.item, Item::Step { .. })).count();
        if steps < 2 || all.len() - steps < 2 {
            return false;
        }
        let mut changed = false;
        let mut chunk = all.len() / 2;
        while chunk >= 2 {
            let mut from = 0;
            loop {
                let all = moments(self);
                let base = &self.current;
                let candidates = all[from.min(all.len())..].chunks(chunk).map(|gone| without(base, gone));
                let Some(found) = self.trials.first(candidates) else { break };
                from += found.index * chunk;
                self.adopt(found);
                changed = true;
            }
            chunk /= 2;
        }
        changed
    }

    /// Guesses that the failure needs only the steps up to the one that its verdict names, and one fault: a crash of a
    /// node that held that step, however late, or else a fault near it.
    /// Otherwise it keeps all earlier faults, which gives the same run up to there.
    pub fn cut_after_culprit(&mut self) -> bool {
        const TRIED_MAX: usize = 3;
        /// A worker may get to the step after this many nanoseconds.
        const AFTERMATH: u64 = 200_000_000;
        let steps = &self.failing.steps;
        let Some(culprit) = self.culprit() else { return false };
        let end = steps.get(culprit + 1).map_or(u64::MAX, |next| time(next) + AFTERMATH);
        let mut base = self.current.clone();
        base.swarm.liveness = false;
        base.set_steps(Some(steps));
        for (slot, fault) in base.faults.iter_mut().enumerate().filter(|(_, fault)| !fault.scripted) {
            let own = self.failing.injections.iter().filter(|it| it.slot() == slot && !it.decision.message);
            fault.occurrences = Some(own.map(|it| it.decision.key as u32).collect());
        }
        let all = moments_of(&base, &self.failing);
        let suspects = self.failing.injections.iter().rev().filter(|it| self.trials.failure.is_suspect(it));
        let alone = Vec::from_iter(suspects.take(TRIED_MAX).map(|suspect| {
            let is_gone = |it: &&Moment| match it.item {
                Item::Step { .. } => it.at > end,
                Item::Occurrence { slot, number } => (slot, number) != (suspect.slot(), suspect.decision.key as u32),
            };
            without(&base, &Vec::from_iter(all.iter().filter(is_gone).copied()))
        }));
        let (mut faults, tail): (Vec<Moment>, Vec<Moment>) = all.into_iter().partition(|it| it.at <= end);
        faults.retain(|moment| matches!(moment.item, Item::Occurrence { .. }));
        faults.sort_by_key(|fault| fault.at.abs_diff(time(&steps[culprit])));
        let only = |kept: usize| without(&base, &[&faults[..kept], &faults[kept + 1..], &tail].concat());
        let candidates =
            alone.into_iter().chain((0..faults.len().min(TRIED_MAX)).map(only)).chain([without(&base, &tail)]);
        self.adopt_first(u64::MAX, candidates)
    }

    /// Tries the step that the verdict names alone, and then with its neighbours.
    pub fn keep_culprit(&mut self) -> bool {
        let (Some(culprit), steps) = (self.culprit(), &self.failing.steps) else { return false };
        let choices =
            [0, 1].map(|around| &steps[culprit.saturating_sub(around)..steps.len().min(culprit + around + 1)]);
        let fewer = choices.into_iter().filter(|kept| kept.len() < steps.len());
        let candidates = Vec::from_iter(fewer.map(|kept| with_steps(&self.current, kept)));
        self.adopt_first(u64::MAX, candidates)
    }

    /// The step that the verdict names, or else the last one.
    fn culprit(&self) -> Option<usize> {
        let steps = &self.failing.steps;
        let named = steps.iter().position(|step| self.trials.failure.is_about(step));
        named.or(steps.len().checked_sub(1)).filter(|_| steps.len() <= LISTED_MAX)
    }

    /// The number of steps and occurrences that could be removed.
    pub fn timeline_len(&self) -> usize {
        moments(self).len()
    }
}

fn moments(search: &Search<'_>) -> Vec<Moment> {
    moments_of(&search.current, &search.failing)
}

fn moments_of(scenario: &Scenario, failing: &Failing) -> Vec<Moment> {
    let mut moments = Vec::new();
    for (index, step) in scenario.steps().unwrap_or_default().iter().enumerate() {
        moments.push(Moment { at: time(step), item: Item::Step { index } });
    }
    for injection in failing.injections.iter().filter(|it| !it.decision.message) {
        let slot = injection.slot();
        let fault = &scenario.faults[slot];
        if fault.scripted || fault.occurrences.is_some() {
            let item = Item::Occurrence { slot, number: injection.decision.key as u32 };
            moments.push(Moment { at: injection.decision.at, item });
        }
    }
    moments.sort_by_key(|moment| moment.at);
    moments
}

fn without(base: &Scenario, gone: &[Moment]) -> Scenario {
    let mut scenario = base.clone();
    let mut steps: Vec<_> = base.steps().unwrap_or_default().into_iter().map(Some).collect();
    for moment in gone {
        match moment.item {
            Item::Step { index } => steps[index] = None,
            Item::Occurrence { slot, number } => {
                scenario.faults[slot].occurrences.get_or_insert_default().remove(&number);
            }
        }
    }
    scenario.faults.retain(|fault| fault.occurrences.as_ref().is_none_or(|left| !left.is_empty()));
    scenario.set_steps(Some(&steps.into_iter().flatten().collect::<Vec<_>>()));
    scenario
}
