//! Finds what grows with the number of requests.
//!
//! A series runs one seed with N, 4 N and 16 N requests. What grows in proportion gains four times as much in the second
//! step as in the first; a bound that fills up gains less. A log that is cut now and then may look like either, so
//! further series with other seeds and sizes must agree.
//!
//! The series run after the sweep's own runs, and their seeds are fixed. So the result depends only on the program and
//! the scenario, and a sweep of unchanged code always agrees with what was learned from it.
//!
//! An amount counts as growing if it gains at least 8 in the second step, and at least twice what it gained in the
//! first. Two series must agree for a warning, and four to contradict what was learned. That takes as many requests as
//! 24 to 42 ordinary runs, or 91 to confirm new growth.

use super::Baseline;
use super::rest::{Load, Measured, Unmeasured};
use std::collections::{BTreeMap, BTreeSet};

/// The first run of each series.
const SERIES: [Load; 4] = [
    Load { seed: 0, percent: 100 },
    Load { seed: 1, percent: 70 },
    Load { seed: 2, percent: 85 },
    Load { seed: 3, percent: 120 },
];
/// How many series must agree for a warning, and how many `--learn` reads. To fail a sweep, all must agree.
const SERIES_TO_WARN: usize = 2;
/// A smaller gain may be requests and timers of periodic work.
const GAIN_MIN: u64 = 8;

/// What grows in one scenario.
#[derive(Clone, Debug, Default)]
pub(in crate::sweep) struct Growth {
    /// What `reach.txt` lists; `None` if it says nothing about growth.
    known: Option<BTreeSet<String>>,
    /// `None` if the sweep did not look for growth.
    found: Option<Result<Found, Unmeasured>>,
}

#[derive(Clone, Debug)]
struct Found {
    /// The requests of the first series.
    requests: [u64; 3],
    /// What grew in every series and is not known, with its amounts in the first.
    growing: BTreeMap<String, Sizes>,
    /// What grew at least a little in some series. All of it is learned, so that a borderline case is not new later.
    suspected: BTreeSet<String>,
}

/// How much of one thing the runs of a series held.
#[derive(Clone, Copy, Debug)]
struct Sizes([u64; 3]);

/// The runs of a series.
struct Series([Measured; 3]);

impl Growth {
    pub fn new(learned: &Baseline) -> Growth {
        Growth { known: learned.growth.clone(), found: None }
    }

    /// Looks for growth with the runs that `measure` does.
    pub fn look(&mut self, measure: impl Fn(Load) -> Result<Measured, Unmeasured>, learns: bool) {
        self.found = Some(self.find(|first| Series::run(&measure, first), learns));
    }

    /// Runs series until nothing new is left that grew in all of them, or enough of them agree.
    fn find(&self, run: impl Fn(Load) -> Result<Series, Unmeasured>, learns: bool) -> Result<Found, Unmeasured> {
        let first = run(SERIES[0])?;
        let mut suspected = first.suspected();
        let mut growing = BTreeMap::new();
        for (name, amounts) in first.amounts() {
            if amounts.grows() && !self.known.as_ref().is_some_and(|known| is_covered(name, known)) {
                growing.insert(name.clone(), amounts);
            }
        }
        let needed = if self.known.is_some() { SERIES.len() } else { SERIES_TO_WARN };
        for load in &SERIES[1..needed] {
            if growing.is_empty() && !learns {
                break;
            }
            let series = run(*load)?;
            growing.retain(|name, _| series.amounts_of(name).grows());
            suspected.extend(series.suspected());
        }
        let reported = outermost(&growing.keys().cloned().collect());
        growing.retain(|name, _| reported.contains(name));
        Ok(Found { requests: first.0.each_ref().map(|run| run.requests), growing, suspected })
    }

    /// What `--learn` records; `None` if growth could not be measured.
    pub fn to_learn(&self) -> Option<BTreeSet<String>> {
        let found = self.found.as_ref()?.as_ref().ok()?;
        Some(outermost(&found.suspected))
    }

    /// Growth that `reach.txt` does not list, if it lists growth at all.
    pub fn complaints(&self) -> Vec<String> {
        match &self.found {
            Some(Ok(found)) if self.known.is_some() => found.lines("now grows"),
            _ => Vec::new(),
        }
    }

    pub fn warnings(&self) -> Vec<String> {
        match &self.found {
            Some(Ok(found)) if self.known.is_none() => found.lines("grows"),
            Some(Err(why)) => vec![format!("growth was not measured: {why}")],
            _ => Vec::new(),
        }
    }
}

impl Found {
    fn lines(&self, grows: &str) -> Vec<String> {
        let listed = |[small, medium, large]: [u64; 3]| format!("{small}, {medium} and {large}");
        let mut lines = Vec::new();
        for (name, amounts) in &self.growing {
            let sizes = format!("{} at rest after {} requests", listed(amounts.0), listed(self.requests));
            lines.push(format!("`{name}` {grows} with the requests: {sizes}; if that is intended, sweep with --learn"));
        }
        lines
    }
}

impl Series {
    fn run(measure: impl Fn(Load) -> Result<Measured, Unmeasured>, first: Load) -> Result<Series, Unmeasured> {
        let run = |times: u32| measure(Load { percent: first.percent * times, ..first });
        Ok(Series([run(1)?, run(4)?, run(16)?]))
    }

    /// Everything that the largest run held.
    fn amounts(&self) -> impl Iterator<Item = (&String, Sizes)> {
        self.0[2].holdings.keys().map(|name| (name, self.amounts_of(name)))
    }

    fn amounts_of(&self, name: &str) -> Sizes {
        Sizes(self.0.each_ref().map(|run| run.holdings.get(name).copied().unwrap_or(0)))
    }

    fn suspected(&self) -> BTreeSet<String> {
        self.amounts().filter(|(_, amounts)| amounts.may_grow()).map(|(name, _)| name.clone()).collect()
    }
}

impl Sizes {
    /// Whether it gained at least half as much per request in the second step as in the first.
    fn grows(self) -> bool {
        let [small, medium, large] = self.0;
        small <= medium && large.saturating_sub(medium) >= GAIN_MIN.max((medium - small).saturating_mul(2))
    }

    /// The same with half the demands.
    fn may_grow(self) -> bool {
        let [small, medium, large] = self.0;
        large.saturating_sub(medium) >= (GAIN_MIN / 2).max(medium.saturating_sub(small))
    }
}

/// Whether it is among the names, or lies within a field that is.
fn is_covered(name: &str, names: &BTreeSet<String>) -> bool {
    names.contains(name) || is_nested(name, names)
}

fn is_nested(name: &str, names: &BTreeSet<String>) -> bool {
    name.match_indices('.').any(|(at, _)| names.contains(&name[..at]))
}

/// Leaves out the fields of a collection's entries, which grow with that collection.
fn outermost(names: &BTreeSet<String>) -> BTreeSet<String> {
    names.iter().filter(|name| !is_nested(name, names)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether an amount is new growth, given its size after a number of requests. The scenario has 100.
    fn is_reported(size: impl Fn(u64) -> u64) -> bool {
        let run = |first: Load| {
            let requests = [1, 4, 16].map(|times| u64::from(first.percent) * times);
            Ok(Series(
                requests.map(|requests| Measured { requests, holdings: [("a".to_owned(), size(requests))].into() }),
            ))
        };
        let growth = Growth { known: Some(BTreeSet::new()), found: None };
        !growth.find(run, false).unwrap().growing.is_empty()
    }

    #[test]
    fn proportional_growth_is_reported_even_if_it_is_slow_or_starts_high() {
        assert!(is_reported(|requests| requests));
        assert!(is_reported(|requests| requests / 100));
        assert!(is_reported(|requests| 1_000_000 + requests));
    }

    #[test]
    fn no_bound_and_no_periodic_cleanup_within_reach_is_reported() {
        for bound in 1..=600 {
            assert!(!is_reported(|requests| requests.min(bound)), "a cache of {bound}");
            assert!(!is_reported(|requests| requests % bound), "a log that is cut at {bound}");
        }
        assert!(!is_reported(|requests| 10 * u64::from(requests.ilog2())));
    }

    #[test]
    fn a_cache_that_has_filled_up_is_not_learned_as_growth() {
        assert!(!Sizes([100, 256, 256]).may_grow());
    }
}
