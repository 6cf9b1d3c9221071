//! Decides which scenarios get the extra runs that measure growth, and spreads them over threads.

use super::Options;
use super::amounts::rest;
use super::recipe::{RUNS_A_SEED, Recipe};
use super::tally::Tally;
use scenario::parallel;
use std::sync::atomic::Ordering::Relaxed;

/// The extra runs usually have the requests of 24 to 42 runs. Shorter sweeps skip them.
const RUNS_MIN: u64 = 1_000;

/// Looks for growth in the scenarios whose sweep was long enough and had no failure, or is to be learned.
pub(super) fn look_for_growth(recipes: &[Recipe<'_>], tallies: &mut [Tally], options: &Options) {
    // A sweep that asks for no second runs gets no extra ones, and one with a strategy has not read `reach.txt`.
    let allows_extra_runs = options.recheck != 0 && options.strategy.is_none();
    let mut due = Vec::new();
    for (recipe, tally) in recipes.iter().zip(tallies) {
        if tally.is_typical() && (options.learn || allows_extra_runs && tally.counts.runs >= RUNS_MIN) {
            due.push((recipe, tally));
        }
    }
    let look = |(recipe, tally): (&Recipe<'_>, &mut Tally)| {
        if options.interrupted.load(Relaxed) {
            tally.cut_short = true;
            return;
        }
        let measure = |load: rest::Load| {
            let rest::Load { seed, percent } = load;
            let path = &recipe.scenario.path;
            let description = format!("seed {seed} of {path}, with {percent} % of its requests and no faults");
            let guard = recipe.watchdog.watch(&recipe.scenario, RUNS_A_SEED, description);
            rest::measure(&recipe.scenario, recipe.registry, recipe.alarm(&guard).as_ref(), load)
        };
        tally.amounts.growth.look(measure, options.learn);
    };
    parallel::in_order(options.threads().min(due.len()), due, look, |()| true);
}
