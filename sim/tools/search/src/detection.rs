//! Measures how soon a planted defect is found, in several disjoint ranges of seeds.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "how long it takes is reported, never judged")]

use crate::shrink;
use crate::sweep::{Options, error::Error, recipe::Recipe};
use explain::tracer;
use scenario::draw::{Draws, below};
use scenario::file::Strategy;
use scenario::verdict::seconds;
use scenario::{DefectInfo, Exit, Registry, Scenario, Verdict, parallel};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A defect, and a scenario that plants it.
pub type Case = (DefectInfo, Scenario);

/// What is searched for, and how.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Search {
    /// The id of the planted defect.
    pub defect: String,
    /// A second defect that is switched on with it.
    pub partner: Option<String>,
    /// The name of the strategy that plans the runs.
    pub strategy: String,
    /// The path of the defect's scenario.
    pub scenario: String,
    /// The oracle that should catch it.
    pub caught_by: String,
    /// How many ranges of seeds are searched.
    pub ranges: u64,
    /// The most seeds of each range.
    pub budget: u64,
}

/// How one planted defect was found. The runner's `outputs.txt` describes its keys, which are part of the stable interface.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Detection {
    /// What was searched for.
    #[serde(flatten)]
    pub search: Search,
    /// The ranges without a failure.
    pub missed: u64,
    /// For each oracle, the ranges whose first failure it caught.
    pub first_by: BTreeMap<String, u64>,
    /// Runs in which the system panicked before any oracle found the defect. They say nothing about the oracle: the
    /// search goes on after them.
    pub asserted: u64,
    /// The median number of seeds up to the first failure of a range.
    pub seeds_median: Option<u64>,
    /// Their 90th percentile.
    pub seeds_p90: Option<u64>,
    /// The most of them.
    pub seeds_max: Option<u64>,
    /// The median processor time up to the first failure of a range, in seconds.
    pub processor_median: Option<f64>,
    /// Its 90th percentile.
    pub processor_p90: Option<f64>,
    /// If no seed failed, the upper bound of the chance that one does, with 95 % confidence.
    pub chance_max: Option<f64>,
    /// The events of the first failure, once it is shrunk.
    pub shrunk_events: Option<u64>,
    /// Its occurrences of faults.
    pub shrunk_faults: Option<u64>,
    /// Its nodes.
    pub shrunk_nodes: Option<u64>,
    /// Whether it is [minimal](shrink::Shrunk::minimal).
    pub shrunk_minimal: Option<bool>,
    /// How long shrinking took.
    pub shrink_seconds: Option<f64>,
    /// The median virtual time of the failing runs, in seconds.
    pub time_median: Option<f64>,
    /// The longest of those times.
    pub time_max: Option<f64>,
    /// The command that replays the first failure.
    pub replay: Option<String>,
}

/// The first failure of a range, and what it took to find it.
struct Hit {
    verdict: Verdict,
    seeds: u64,
    processor_time: Duration,
}

impl Search {
    /// A search for the defect that `scenario` plants, in so many ranges of `budget` seeds.
    pub fn of(scenario: &Scenario, strategy: Strategy, ranges: u64, budget: u64) -> Search {
        Search {
            defect: scenario.expect.defect.unwrap_or_default().to_owned(),
            partner: scenario.expect.partner.map(str::to_owned),
            strategy: strategy.name().to_owned(),
            scenario: scenario.path.clone(),
            caught_by: scenario.expect.caught_by.unwrap_or_default().to_owned(),
            ranges,
            budget,
        }
    }
}

impl Detection {
    /// Whether the stated oracle caught it in every range. Of a pair, either defect may be caught first.
    pub fn is_as_stated(&self) -> bool {
        self.missed == 0
            && (self.search.partner.is_some() || self.first_by.keys().all(|by| *by == self.search.caught_by))
    }
}

/// Up to `count` random cases with a second defect of the same roles, which could hide the first.
pub fn draw_pairs(cases: &[Case], count: usize) -> Vec<Case> {
    let mut pairs = Vec::new();
    for (defect, scenario) in cases {
        let has = |role: &str| scenario.groups.iter().any(|group| group.role.name == role);
        let fits = |other: &Scenario| other.groups.iter().all(|group| has(group.role.name));
        let partners = cases.iter().filter(|(partner, other)| partner.id != defect.id && fits(other));
        pairs.extend(partners.map(|(partner, _)| (defect, scenario, partner.id)));
    }
    let mut rng = Draws { seed: 0 }.stream("pairs");
    let count = count.min(pairs.len());
    let draw = |_| {
        let (defect, scenario, partner) = pairs.swap_remove(below(&mut rng, pairs.len() as u64) as usize);
        let mut both = scenario.clone();
        both.expect.partner = Some(partner);
        (*defect, both)
    };
    (0..count).map(draw).collect()
}

/// Searches on `jobs` threads. With `shrink`, also shrinks the first failure of uniform seeds for at most that long.
pub fn search_ranges(
    search: Search,
    scenario: &Scenario,
    strategy: Strategy,
    registry: &Registry,
    shrink: Option<Duration>,
    jobs: usize,
) -> Result<Detection, String> {
    let strategy = Some(strategy).filter(|it| *it != Strategy::Uniform);
    let options = Options { strategy, recheck: 0, run_limit: Duration::ZERO, ..Options::default() };
    let recipe = Recipe::new(scenario.clone(), registry, &options)?;
    let mut searched = Vec::new();
    let range = |range| first_failure(&recipe, range * search.budget, search.budget);
    parallel::in_order(jobs, 0..search.ranges, range, |found| {
        searched.push(found);
        true
    });
    let searched: Vec<Searched> = searched.into_iter().collect::<Result<_, _>>()?;
    let hits: Vec<&Hit> = searched.iter().filter_map(|range| range.hit.as_ref()).collect();
    let quantile = |percent: usize, value: fn(&Hit) -> u64| {
        let mut values: Vec<u64> = hits.iter().copied().map(value).collect();
        values.sort_unstable();
        values.get(values.len() * percent / 100).or(values.last()).copied()
    };
    let processor = |percent| quantile(percent, |hit| hit.processor_time.as_nanos() as u64).map(seconds::of);
    let mut found = Detection {
        missed: search.ranges - hits.len() as u64,
        asserted: searched.iter().map(|range| range.panics).sum(),
        seeds_median: quantile(50, |hit| hit.seeds),
        seeds_p90: quantile(90, |hit| hit.seeds),
        seeds_max: quantile(100, |hit| hit.seeds),
        processor_median: processor(50),
        processor_p90: processor(90),
        // The rule of three.
        chance_max: hits.is_empty().then(|| (3.0 / (search.ranges * search.budget) as f64).min(1.0)),
        time_median: quantile(50, |hit| hit.verdict.virtual_time).map(seconds::of),
        time_max: quantile(100, |hit| hit.verdict.virtual_time).map(seconds::of),
        // A token cannot name a partner.
        replay: hits.first().filter(|_| search.partner.is_none()).map(|hit| hit.verdict.replay()),
        search,
        ..Detection::default()
    };
    for Hit { verdict, .. } in &hits {
        let by = verdict.caught_by(Some(&found.search.caught_by));
        *found.first_by.entry(by.to_owned()).or_default() += 1;
    }
    if let (Some(hit), Some(_), None) = (hits.first(), shrink, strategy) {
        let begun = Instant::now();
        let options = shrink::Options::new(shrink, jobs);
        let shrunk =
            shrink::shrink(scenario, registry, hit.verdict.seed, &options, &mut |_| {}).map_err(|it| it.why)?;
        found.shrunk_events = Some(shrunk.after.events);
        found.shrunk_faults = Some(shrunk.after.occurrences);
        found.shrunk_nodes = Some(shrunk.after.nodes);
        found.shrunk_minimal = Some(shrunk.minimal);
        found.shrink_seconds = Some(begun.elapsed().as_secs_f64());
    }
    Ok(found)
}

/// The result of one range of seeds.
struct Searched {
    hit: Option<Hit>,
    /// Runs that panicked before the hit.
    panics: u64,
}

fn first_failure(recipe: &Recipe<'_>, start: u64, budget: u64) -> Result<Searched, Error> {
    let begun = Instant::now();
    let worked = tracer::processor_time();
    let mut panics = 0;
    for seeds in 1..=budget {
        let verdict = recipe.run_seed(start + seeds - 1)?;
        if verdict.exit() == Exit::Panicked {
            panics += 1;
        } else if verdict.failed() {
            // Where the system does not tell a thread's time, the clock stands in.
            let processor_time = Some(tracer::processor_time() - worked).filter(|it| !it.is_zero());
            let processor_time = processor_time.unwrap_or_else(|| begun.elapsed());
            return Ok(Searched { hit: Some(Hit { verdict, seeds, processor_time }), panics });
        }
    }
    Ok(Searched { hit: None, panics })
}
