//! Turns the operations of a run into a list of steps, and simplifies those that remain.
//!
//! A listed step keeps its draws and its time. So removing one changes no other, and a scripted fault still meets the same
//! step at the same point.

use super::dimension::STEPS;
use super::search::Search;
use super::step_list::{LISTED_MAX, is_same, is_same_process, time, with_steps};
use contract::Time;
use contract::time::{Duration, nanos};
use kernel::{Span, Step};

/// Draws and times are simplified only if at most so many steps remain. Each costs several runs.
const SIMPLIFIED_MAX: usize = 24;
const MILLISECOND: u64 = 1_000_000;

impl Search<'_> {
    /// Lists the steps of the failing run, if it has any and the list gives the same failure.
    pub fn list_steps(&mut self) {
        let taken = &self.failing.steps;
        if self.current.steps().is_some() || taken.is_empty() || taken.len() > LISTED_MAX {
            return;
        }
        let listed = with_steps(&self.current, taken);
        self.adopt_first(u64::MAX, [listed]);
    }

    /// Closes the gaps that removed steps have left, and lowers the draws. Returns whether anything changed.
    pub fn simplify_steps(&mut self) -> bool {
        if !(1..=SIMPLIFIED_MAX).contains(&(STEPS.count)(&self.current)) {
            return false;
        }
        let mut changed = edit(self, renumber);
        let mut index = 0;
        while index < (STEPS.count)(&self.current) {
            changed |= close_gap(self, index, self.least_gap);
            changed |= lower_draws(self, index);
            index += 1;
        }
        let taken = self.failing.steps.clone();
        edit(self, |steps| drop_unused_draws(steps, &taken));
        changed |= edit(self, round_times);
        changed
    }
}

/// Adopts a change of the list, if the failure remains and its run gets no longer.
fn edit(search: &mut Search<'_>, change: impl FnOnce(&mut [Step])) -> bool {
    let Some(before) = search.current.steps() else { return false };
    let mut steps = before.clone();
    change(&mut steps);
    steps != before && search.adopt_first(search.failing.events, [with_steps(&search.current, &steps)])
}

fn renumber(steps: &mut [Step]) {
    for index in 0..steps.len() {
        steps[index].id = steps[..index].iter().filter(|it| is_same_process(it, &steps[index])).count() as u64;
    }
}

fn round_times(steps: &mut [Step]) {
    for at in steps.iter_mut().filter_map(|step| step.at.as_mut()) {
        at.0 -= at.0 % MILLISECOND;
    }
}

fn drop_unused_draws(steps: &mut [Step], taken: &[Step]) {
    for step in steps {
        let used = taken.iter().find(|it| is_same(step, it)).map_or(0, |it| it.draws.len());
        step.draws.truncate(used);
        while step.draws.pop_if(|draw| *draw == 0).is_some() {}
    }
}

/// Moves a step closer to the one before it, together with all later steps and scripted faults.
fn close_gap(search: &mut Search<'_>, index: usize, least_gap: u64) -> bool {
    let Some(steps) = search.current.steps().filter(|steps| steps[index].at.is_some()) else { return false };
    let from = index.checked_sub(1).map_or(0, |before| time(&steps[before]));
    let gap = time(&steps[index]).saturating_sub(from);
    let base = search.current.clone();
    let gaps = [64, 8, 2].map(|part| (gap / part).max(least_gap));
    let savings = gaps.map(|shorter| gap.saturating_sub(shorter) / MILLISECOND * MILLISECOND);
    let candidates = savings.into_iter().filter(|saving| *saving > 0).map(move |saving| {
        let mut steps = steps.clone();
        for at in steps[index..].iter_mut().filter_map(|step| step.at.as_mut()) {
            *at = Time(at.0.saturating_sub(saving));
        }
        let mut scenario = with_steps(&base, &steps);
        for every in scenario.faults.iter_mut().filter(|it| it.scripted).filter_map(|it| it.every.as_mut()) {
            if nanos(every.least) > from + saving {
                *every = Span::exactly(every.least - Duration::from_nanos(saving));
            }
        }
        scenario
    });
    // Idle time that has no events costs a reader nothing.
    search.adopt_first(search.failing.events.saturating_sub(1), candidates)
}

/// Lowers each draw of a step as Hypothesis does: to zero, by halves, and then by bisection.
fn lower_draws(search: &mut Search<'_>, index: usize) -> bool {
    let draws = |search: &Search<'_>| search.current.steps().and_then(|it| Some(it.get(index)?.draws.clone()));
    if draws(search).is_some_and(|draws| !draws.is_empty()) && edit(search, |steps| steps[index].draws.clear()) {
        return true;
    }
    let mut changed = false;
    let mut nth = 0;
    while let Some(draw) = draws(search).and_then(|draws| draws.get(nth).copied()) {
        let least = lowest(draw, |lower| edit(search, |steps| steps[index].draws[nth] = lower));
        changed |= least < draw;
        nth += 1;
    }
    changed
}

/// The lowest number that `adopts` takes, if it takes all from some threshold on. Each one that it takes is lower than the last.
fn lowest(mut best: u64, mut adopts: impl FnMut(u64) -> bool) -> u64 {
    while let Some(lower) = [0, best / 16, best / 2].into_iter().filter(|lower| *lower < best).find(|it| adopts(*it)) {
        best = lower;
    }
    let mut refused = best / 2;
    // Most draws select something, and have no threshold. That shows after one run.
    if best - refused < 2 || !adopts(best - 1) {
        return best;
    }
    best -= 1;
    while best - refused > 1 {
        let middle = refused + (best - refused) / 2;
        *(if adopts(middle) { &mut best } else { &mut refused }) = middle;
    }
    best
}

#[cfg(test)]
mod tests {
    use super::lowest;

    #[test]
    fn a_draw_is_lowered_to_its_threshold_in_few_runs() {
        for threshold in [0, 1, 2, 3, 17, 4_097, 5_998, 5_999] {
            let mut runs = 0;
            let least = lowest(5_999, |draw| {
                runs += 1;
                draw >= threshold
            });
            assert!(least == threshold && runs <= 24, "{least} instead of {threshold}, after {runs} runs");
        }
    }
}
