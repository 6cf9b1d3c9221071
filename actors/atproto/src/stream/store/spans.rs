//! A bounded set of numbers, kept as ranges.

use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;

/// With more ranges, the lowest two are merged.
const SPANS_MAX: usize = 32;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spans {
    /// Ascending and disjoint.
    ranges: Vec<RangeInclusive<u64>>,
    /// Below this number, the ranges also cover numbers that were never added.
    exact_from: u64,
}

impl Spans {
    /// `None` if that is no longer known.
    pub fn contains(&self, number: u64) -> Option<bool> {
        let is_covered = self.ranges.iter().any(|range| range.contains(&number));
        (!is_covered || number >= self.exact_from).then_some(is_covered)
    }

    pub fn last(&self) -> Option<u64> {
        self.ranges.last().map(|range| *range.end())
    }

    pub fn add(&mut self, range: RangeInclusive<u64>) {
        let (mut first, mut last) = range.into_inner();
        let from = self.ranges.partition_point(|it| it.end().saturating_add(1) < first);
        let touched = self.ranges[from..].iter().take_while(|it| *it.start() <= last.saturating_add(1)).count();
        for it in self.ranges.drain(from..from + touched) {
            first = first.min(*it.start());
            last = last.max(*it.end());
        }
        self.ranges.insert(from, first..=last);
        if self.ranges.len() > SPANS_MAX {
            let lowest = self.ranges.remove(0);
            self.exact_from = self.exact_from.max(*self.ranges[0].start());
            self.ranges[0] = *lowest.start()..=*self.ranges[0].end();
        }
    }

    /// Returns whether any of these numbers was covered.
    pub fn remove(&mut self, range: RangeInclusive<u64>) -> bool {
        let (first, last) = range.into_inner();
        let from = self.ranges.partition_point(|it| *it.end() < first);
        let touched = self.ranges[from..].iter().take_while(|it| *it.start() <= last).count();
        if touched == 0 || first > last {
            return false;
        }
        let start = *self.ranges[from].start();
        let end = *self.ranges[from + touched - 1].end();
        self.ranges.drain(from..from + touched);
        if start < first {
            self.add(start..=first - 1);
        }
        if last < end {
            self.add(last + 1..=end);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use std::collections::BTreeSet;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

        #[test]
        fn answers_are_true_or_unknown(steps in prop::collection::vec((0..400_u64, 0..4_u64, 0..50_u8), 0..120)) {
            let (mut spans, mut model) = (Spans::default(), BTreeSet::new());
            for (first, more, kind) in steps.iter().copied() {
                if kind < 5 {
                    let range = first..=first + more * u64::from(kind);
                    spans.remove(range.clone());
                    model.retain(|number| !range.contains(number));
                } else {
                    spans.add(first..=first + more);
                    model.extend(first..=first + more);
                }
                prop_assert!(spans.ranges.len() <= SPANS_MAX);
                prop_assert!(!spans.ranges.iter().any(RangeInclusive::is_empty));
            }
            for number in 0..410 {
                match spans.contains(number) {
                    Some(answer) => prop_assert_eq!(answer, model.contains(&number)),
                    None => prop_assert!(steps.len() > SPANS_MAX),
                }
            }
        }
    }
}
