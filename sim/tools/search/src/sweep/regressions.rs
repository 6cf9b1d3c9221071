//! Tries each saved failure that has passed with other timing, so that a regression test passes only if its bug is gone.

use super::Options;
use super::recipe::Recipe;
use super::schedule::Schedule;
use super::tally::Tally;
use crate::{Retry, RunLimit};
use scenario::stored_run::StoredRun;

pub(super) fn retry(recipes: &[Recipe<'_>], schedule: &Schedule, tallies: &mut [Tally], options: &Options) {
    let mut limit = None;
    for (index, (recipe, tally)) in recipes.iter().zip(tallies).enumerate() {
        let scenario = &recipe.scenario;
        let is_swept = scenario.saved_seed().is_some_and(|seed| schedule.begins_with(index, seed));
        let has_passed = tally.counts.runs > 0 && tally.groups.is_empty() && !tally.cut_short;
        if is_swept && has_passed && !tally.is_over() {
            let limit = limit.get_or_insert_with(|| RunLimit::new(options.run_limit));
            let (stored, stop) = (StoredRun::of_file(scenario), &options.interrupted);
            tally.add_retry(&Retry::after_pass(scenario, recipe.registry, &stored, limit, options.threads(), stop));
        }
    }
}
