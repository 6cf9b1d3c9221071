//! Chooses which second crashes are tried: all of them, or an evenly spread sample drawn from the seed.

use super::boundary::CrashKind;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// How many second crashes to try.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Second {
    All,
    /// At most this many.
    Sample(u64),
}

impl Second {
    /// Reads `all` or a number.
    pub fn parse(text: &str) -> Result<Second, &'static str> {
        let remedy = "write a number of second crashes, or all";
        if text == "all" { Ok(Second::All) } else { text.parse().map(Second::Sample).map_err(|_| remedy) }
    }

    /// The numbers below `total` that are selected, in ascending order.
    pub fn of(self, total: u64, seed: u64) -> Vec<u64> {
        let count = match self {
            Second::Sample(most) if most < total => most,
            _ => return (0..total).collect(),
        };
        let edge = |stratum: u64| (u128::from(stratum) * u128::from(total) / u128::from(count)) as u64;
        let draw = |stratum: u64| {
            let first = edge(stratum);
            let end = edge(stratum + 1);
            first + xxh3_64_with_seed(&stratum.to_le_bytes(), seed) % (end - first)
        };
        (0..count).map(draw).collect()
    }
}

/// The recovery from a first crash, during which a second one can happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// The boundary of the first crash.
    pub boundary: usize,
    pub kind: CrashKind,
    pub places: u32,
}

/// A second crash to try.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pick {
    pub first: CrashKind,
    pub place: usize,
    pub second: CrashKind,
}

/// Both kinds of crash are tried at every boundary of a recovery.
const KINDS: [CrashKind; 2] = [CrashKind::Process, CrashKind::PowerLoss(0)];

/// The number of possible second crashes.
pub fn possible(recoveries: &[Recovery]) -> u64 {
    recoveries.iter().map(|recovery| u64::from(recovery.places) * KINDS.len() as u64).sum()
}

/// The second crashes with these numbers, grouped by the boundary of the first crash.
pub fn picks(recoveries: &[Recovery], numbers: &[u64]) -> Vec<(usize, Vec<Pick>)> {
    let second = |it: &Recovery, place| {
        let boundary = it.boundary;
        let first = it.kind;
        KINDS.map(|second| (boundary, Pick { first, place, second }))
    };
    let all = recoveries.iter().flat_map(|it| (0..it.places as usize).flat_map(move |place| second(it, place)));
    let mut wanted = numbers.iter().peekable();
    let mut picks: BTreeMap<usize, Vec<Pick>> = BTreeMap::new();
    for (number, (boundary, pick)) in (0..).zip(all) {
        if wanted.next_if_eq(&&number).is_some() {
            picks.entry(boundary).or_default().push(pick);
        }
    }
    picks.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_is_in_order_without_repetition_and_reaches_every_part() {
        let drawn = Second::Sample(100).of(12_345, 7);
        assert_eq!(drawn.len(), 100);
        assert!(drawn.windows(2).all(|pair| pair[0] < pair[1]) && drawn[99] < 12_345);
        assert!(drawn.windows(2).all(|pair| pair[1] - pair[0] < 250), "a gap of two strata at most");
        assert_ne!(drawn, Second::Sample(100).of(12_345, 8), "another seed draws others");
        assert_eq!(Second::Sample(9).of(5, 0), Second::All.of(5, 0));
        assert_eq!(Second::Sample(0).of(5, 0), Vec::<u64>::new());
    }

    #[test]
    fn every_number_is_one_pick_and_all_numbers_are_the_whole_square() {
        let power = CrashKind::PowerLoss(1);
        let recoveries = [
            Recovery { boundary: 3, kind: CrashKind::Process, places: 2 },
            Recovery { boundary: 3, kind: power, places: 1 },
            Recovery { boundary: 4, kind: CrashKind::Process, places: 0 },
            Recovery { boundary: 6, kind: power, places: 1 },
        ];
        assert_eq!(possible(&recoveries), 8);
        let pick = |first, place, second| Pick { first, place, second };
        let whole = picks(&recoveries, &Second::All.of(8, 0));
        assert_eq!(
            whole.iter().map(|(boundary, picks)| (*boundary, picks.len())).collect::<Vec<_>>(),
            [(3, 6), (6, 2)]
        );
        assert_eq!(whole[0].1[3], pick(CrashKind::Process, 1, CrashKind::PowerLoss(0)));
        assert_eq!(whole[0].1[4], pick(power, 0, CrashKind::Process));
        assert_eq!(
            picks(&recoveries, &[3, 7]),
            [
                (3, vec![pick(CrashKind::Process, 1, CrashKind::PowerLoss(0))]),
                (6, vec![pick(power, 0, CrashKind::PowerLoss(0))]),
            ]
        );
    }
}
