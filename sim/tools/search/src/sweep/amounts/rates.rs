//! Finds facts whose count per operation has shifted far from what was learned.
//!
//! The facts of one run depend on each other, but runs do not. So the test counts runs, and assumes no distribution.
//! At most a quarter of the learned runs lie on each side of a fact's [`Band`]. A shift is reported if most runs now lie
//! twice as far out, and more of them than both samples' errors explain. The errors are bounded by the inequalities of
//! Dvoretzky, Kiefer and Wolfowitz for the learned runs, from which the band was chosen, and of Hoeffding for the new.

use super::{Baseline, LUCK};
use contract::fact::Name;
use contract::history::INVOKE;
use scenario::units::counted;
use std::collections::BTreeMap;
use std::fmt;

/// The share of the learned runs that may lie on each side of a band.
const TAIL: f64 = 0.25;
/// How far beyond its band a count must lie.
const FACTOR: f64 = 2.0;

/// The counts per operation between which the middle half of the runs lie. Each end is zero or a power of two.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(in crate::sweep) struct Band {
    low: f64,
    high: f64,
}

/// The counts per operation in one scenario's runs.
#[derive(Clone, Debug, Default)]
pub(in crate::sweep) struct Rates {
    runs: u64,
    /// For each kind of fact, how many runs had a count per operation in each [`octave`].
    octaves: BTreeMap<Name, BTreeMap<i32, u64>>,
    usual: BTreeMap<String, Usual>,
}

#[derive(Clone, Copy, Debug)]
struct Usual {
    band: Band,
    /// The runs from which it was learned.
    runs: u64,
}

impl Band {
    /// Reads what `Display` writes.
    pub fn parse(text: &str) -> Option<Band> {
        let (low, high) = text.split_once("..")?;
        let band = Band { low: low.parse().ok()?, high: high.parse().ok()? };
        (0.0 <= band.low && band.low <= band.high).then_some(band)
    }
}

impl fmt::Display for Band {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}..{}", self.low, self.high)
    }
}

impl Rates {
    pub fn new(learned: &Baseline) -> Rates {
        let mut usual = BTreeMap::new();
        for (fact, &runs) in &learned.runs {
            if let Some(&band) = learned.bands.get(fact) {
                usual.insert(fact.clone(), Usual { band, runs });
            }
        }
        Rates { usual, ..Rates::default() }
    }

    /// Adds the facts of a run. One without a history counts as one operation.
    pub fn add(&mut self, coverage: &BTreeMap<Name, u64>) {
        self.runs += 1;
        let operations = coverage.get(INVOKE).copied().unwrap_or(1);
        for (fact, &count) in coverage {
            *self.octaves.entry(fact.clone()).or_default().entry(octave(count, operations)).or_default() += 1;
        }
    }

    /// The band of each fact that some run had.
    pub fn bands(&self) -> BTreeMap<String, Band> {
        self.octaves.iter().map(|(fact, octaves)| (fact.to_string(), self.band(octaves))).collect()
    }

    fn band(&self, octaves: &BTreeMap<i32, u64>) -> Band {
        let tail = (self.runs as f64 * TAIL) as u64;
        let low = self.octave_of_rank(octaves, tail).map_or(0.0, start);
        let high = self.octave_of_rank(octaves, self.runs - 1 - tail).map_or(0.0, |octave| start(octave + 1));
        Band { low, high }
    }

    /// The octave of the run that has `rank` runs below it; `None` if that run lacks the fact.
    fn octave_of_rank(&self, octaves: &BTreeMap<i32, u64>, rank: u64) -> Option<i32> {
        let mut at_or_above = 0;
        for (&octave, runs) in octaves.iter().rev() {
            at_or_above += runs;
            if self.runs - at_or_above <= rank {
                return Some(octave);
            }
        }
        None
    }

    /// Names the facts that have shifted. Those that no run had are left to the check for silent facts.
    pub fn complaints(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (fact, usual) in &self.usual {
            let Some(octaves) = self.octaves.get(fact.as_str()) else { continue };
            let runs_from = |rate: f64| -> u64 {
                octaves.iter().filter(|(octave, _)| start(**octave) >= rate).map(|(_, runs)| runs).sum()
            };
            let Band { low, high } = usual.band;
            let below = if low > 0.0 { self.runs - runs_from(low / FACTOR) } else { 0 };
            let direction = if self.is_shift(below, usual) {
                "rarer"
            } else if self.is_shift(runs_from(high * FACTOR), usual) {
                "more common"
            } else {
                continue;
            };
            let now = format!("{} in {} now", self.band(octaves), counted(self.runs, "run"));
            let rates = format!("{} per operation before, {now}", usual.band);
            lines.push(format!(
                "fact {fact} has become much {direction}: {rates}; if that is intended, sweep with --learn"
            ));
        }
        lines
    }

    /// Whether this many runs far out on one side are most runs, and more than bad luck.
    fn is_shift(&self, outside: u64, usual: &Usual) -> bool {
        // Two sides and two samples share the luck.
        let error = |runs: u64| ((4.0 / LUCK).ln() / (2.0 * runs as f64)).sqrt();
        let share = outside as f64 / self.runs as f64;
        share > 0.5 && share > TAIL + error(usual.runs) + error(self.runs)
    }
}

/// The exponent of the greatest power of two that is at most `count / operations`. Integers make it the same on
/// every machine.
fn octave(count: u64, operations: u64) -> i32 {
    let scaled = (u128::from(count) << 64) / u128::from(operations.max(1));
    scaled.max(1).ilog2() as i32 - 64
}

/// The least count per operation in an octave.
fn start(octave: i32) -> f64 {
    let power = (1_u128 << octave.unsigned_abs()) as f64;
    if octave < 0 { 1.0 / power } else { power }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs of 100 operations each, with these counts of one fact.
    fn rates(counts: impl IntoIterator<Item = u64>) -> Rates {
        let mut rates = Rates::default();
        for count in counts {
            let mut coverage = BTreeMap::from([(INVOKE.into(), 100)]);
            coverage.extend((count > 0).then(|| ("a.b".into(), count)));
            rates.add(&coverage);
        }
        rates
    }

    fn check(before: &Rates, mut now: Rates) -> String {
        now.usual = before.bands().into_iter().map(|(fact, band)| (fact, Usual { band, runs: before.runs })).collect();
        now.complaints().concat()
    }

    #[test]
    fn a_band_holds_the_middle_half() {
        assert_eq!(rates([1, 30, 100, 9_000]).bands()["a.b"].to_string(), "0.25..2");
        assert_eq!(rates([0, 0, 100, 100]).bands()["a.b"].to_string(), "0..2");
        assert_eq!(rates([0, 0, 0, 100]).bands()["a.b"].to_string(), "0..0");
    }

    #[test]
    fn a_shift_must_be_large_and_seen_in_enough_runs() {
        let before = rates([100; 160]);
        assert!(check(&before, rates([400; 50])).contains("much more common: 1..2 per operation before, 4..8 in 50"));
        assert!(check(&before, rates([49; 50])).contains("much rarer"));
        for now in [rates([399; 1_000]), rates([50; 1_000]), rates([9_000; 40])] {
            assert_eq!(check(&before, now), "");
        }
        assert_eq!(check(&rates([100; 16]), rates([9_000; 1_000])), "", "too little was learned");
    }

    #[test]
    fn a_rare_fact_that_most_runs_now_have_is_reported() {
        let before = rates((0..1_000).map(|run| u64::from(run % 10 == 0)));
        assert!(check(&before, rates([1; 100])).contains("much more common"));
    }

    #[test]
    fn samples_of_one_wide_distribution_never_differ() {
        let draw = |run: u64| (1_u64 << (xxhash_rust::xxh3::xxh3_64(&run.to_le_bytes()) % 16)) / 16;
        for sample in 0..100 {
            let first = sample * 1_000;
            let before = rates((first..first + 160).map(draw));
            assert_eq!(check(&before, rates((first + 160..first + 500).map(draw))), "");
        }
    }
}
