//! Removes stretches of time: the steps in them together with the occurrences of faults.
//!
//! Neither goes well alone. Without its crash a workload gets further, and without its step a crash meets other work.

use super::search::Search;
use super::step_list::time;
use scenario::internal::Model;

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

    /// The number of steps and occurrences that could be removed.
    pub fn timeline_len(&self) -> usize {
        moments(self).len()
    }
}

fn moments(search: &Search<'_>) -> Vec<Moment> {
    let mut moments = Vec::new();
    for (index, step) in search.current.steps().unwrap_or_default().iter().enumerate() {
        moments.push(Moment { at: time(step), item: Item::Step { index } });
    }
    for injection in search.failing.injections.iter().filter(|it| !it.decision.message) {
        let slot = injection.slot();
        let fault = &search.current.faults[slot];
        if fault.scripted || fault.occurrences.is_some() {
            let item = Item::Occurrence { slot, number: injection.decision.key as u32 };
            moments.push(Moment { at: injection.decision.at, item });
        }
    }
    moments.sort_by_key(|moment| moment.at);
    moments
}

fn without(base: &Model, gone: &[Moment]) -> Model {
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
