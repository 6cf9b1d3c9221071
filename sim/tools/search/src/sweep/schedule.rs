//! Maps the number of a chunk to its seeds. This is a pure function, so threads share only a counter.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a sweep may be limited by the machine's time")]

use crate::sweep::{Options, changed};
use scenario::Scenario;
use std::ops::Range;
use std::sync::OnceLock;
use std::time::Instant;

/// Seeds of one shard in a chunk: enough to make handing out cheap, few enough that threads finish together.
pub const CHUNK: u64 = 16;

/// The default seeds, for a scenario that names none.
const USUAL_SEEDS: Range<u64> = 0..1_000;

/// One of several parts of a range of seeds, for instance one per machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    /// The number of this part, from 0.
    pub index: u64,
    /// How many parts there are.
    pub count: u64,
}

impl Shard {
    /// All seeds.
    pub const WHOLE: Shard = Shard { index: 0, count: 1 };

    /// Reads `I/N` with I from 1 to N.
    pub fn parse(text: &str) -> Result<Shard, String> {
        let bad = || format!("`{text}` is not a shard: write I/N with I from 1 to N, as in 2/8");
        let (index, count) = text.split_once('/').ok_or_else(bad)?;
        let (index, count): (u64, u64) = (index.parse().map_err(|_| bad())?, count.parse().map_err(|_| bad())?);
        if index >= 1 && index <= count { Ok(Shard { index: index - 1, count }) } else { Err(bad()) }
    }

    /// The seeds of a range that belong to it.
    pub fn of(self, range: Range<u64>) -> impl Iterator<Item = u64> {
        let offset = (self.index + self.count - range.start % self.count) % self.count;
        let first = range.start.saturating_add(offset);
        (first..range.end.max(first)).step_by(usize::try_from(self.count).unwrap_or(usize::MAX))
    }
}

/// Hands out chunks.
pub struct Schedule {
    ranges: Vec<Range<u64>>,
    shard: Shard,
    /// Seeds of the shard in a chunk.
    chunk: u64,
    /// The order in which the scenarios take turns, again and again; empty if they run one after the other.
    round: Vec<usize>,
    /// When to stop, once the clock has started.
    deadline: OnceLock<Instant>,
    /// The number of chunks that run even after the deadline. A sweep for a change proves nothing without its saved
    /// failures and one turn of the search.
    owed: u64,
}

/// The `nth` chunk of the scenario with this index.
struct Turn {
    scenario: usize,
    nth: u64,
}

impl Schedule {
    /// The chunks of a sweep.
    pub fn new(scenarios: &[Scenario], options: &Options) -> Schedule {
        let endless = options.time.is_some()
            || options.events.is_some()
            || (options.until_quiet.is_some() && options.seeds.is_none());
        let range = |scenario: &Scenario| {
            if options.runs_once(scenario)
                && let Some(seed) = scenario.seed
            {
                return seed..seed + 1;
            }
            let of_file = || scenario.seeds.clone().or_else(|| scenario.saved_seed().map(|seed| seed..seed + 1));
            let range = options.seeds.clone().or_else(of_file).unwrap_or(USUAL_SEEDS);
            if endless { range.start.max(options.next_seed(scenario).unwrap_or(0))..u64::MAX } else { range }
        };
        Schedule {
            ranges: scenarios.iter().map(range).collect(),
            shard: options.shard,
            chunk: options.chunk(scenarios),
            round: match options.changed {
                Some(_) => changed::round(&options.portions),
                None if options.is_round_robin() => (0..scenarios.len()).collect(),
                None => Vec::new(),
            },
            deadline: OnceLock::new(),
            owed: match options.changed {
                Some(_) => scenarios.iter().filter(|scenario| options.runs_once(scenario)).count() as u64 + 1,
                None => 0,
            },
        }
    }

    /// Starts the time of the sweep, if that is limited.
    pub fn start_clock(&self, options: &Options) {
        if let Some(time) = options.time {
            self.deadline.get_or_init(|| Instant::now() + time);
        }
    }

    /// The scenario and the seeds of a chunk; `None` when there is nothing left to do.
    pub fn chunk(&self, number: u64) -> Option<(usize, impl Iterator<Item = u64> + use<>)> {
        let Turn { scenario, nth } = if self.round.is_empty() { self.in_order(number)? } else { self.round(number)? };
        let range = &self.ranges[scenario];
        let start = range.start.checked_add(nth.checked_mul(self.width())?)?;
        let end = start.saturating_add(self.width()).min(range.end);
        Some((scenario, self.shard.of(start..end)))
    }

    /// Whether the sweep's time limit has passed. Checked before a chunk's number is taken, so that every number that
    /// was taken has a chunk.
    pub fn is_too_late_for(&self, chunk: u64) -> bool {
        chunk >= self.owed && self.deadline.get().is_some_and(|deadline| Instant::now() >= *deadline)
    }

    /// Whether this shard has any seed of the scenario with this index.
    pub fn has_seeds(&self, index: usize) -> bool {
        self.shard.of(self.ranges[index].clone()).next().is_some()
    }

    /// Whether this is the first seed of the scenario with this index, in this shard.
    pub fn begins_with(&self, index: usize, seed: u64) -> bool {
        self.shard.of(self.ranges[index].clone()).next() == Some(seed)
    }

    /// How many runs there will be, where that is known.
    pub fn planned(&self) -> Option<u64> {
        let count = |range: &Range<u64>| self.shard.of(range.clone()).size_hint().0 as u64;
        self.round.is_empty().then(|| self.ranges.iter().map(count).sum())
    }

    fn round(&self, number: u64) -> Option<Turn> {
        let rounds = number / self.round.len() as u64;
        let place = (number % self.round.len() as u64) as usize;
        let scenario = self.round[place];
        let turns = |part: &[usize]| part.iter().filter(|other| **other == scenario).count() as u64;
        let nth = rounds * turns(&self.round) + turns(&self.round[..place]);
        let has_seeds_left = |range: &Range<u64>| rounds < (range.end - range.start).div_ceil(self.width());
        self.ranges.iter().any(has_seeds_left).then_some(Turn { scenario, nth })
    }

    fn in_order(&self, number: u64) -> Option<Turn> {
        let mut rest = number;
        for (scenario, range) in self.ranges.iter().enumerate() {
            let chunks = (range.end - range.start).div_ceil(self.width());
            if rest < chunks {
                return Some(Turn { scenario, nth: rest });
            }
            rest -= chunks;
        }
        None
    }

    /// The seeds that a chunk spans, including those of other shards.
    fn width(&self) -> u64 {
        self.chunk.saturating_mul(self.shard.count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_partition_any_range() {
        for (start, end) in [(0, 100), (7, 8), (13, 217), (u64::MAX - 40, u64::MAX)] {
            for count in [1, 2, 3, 7, 64] {
                let shards = (0..count).map(|index| Shard { index, count });
                let mut seeds: Vec<u64> = shards.flat_map(|shard| shard.of(start..end)).collect();
                seeds.sort_unstable();
                assert_eq!(seeds, (start..end).collect::<Vec<_>>(), "{start}..{end} in {count} shards");
            }
        }
    }

    #[test]
    fn the_chunks_of_a_shard_are_its_seeds_in_order() {
        let schedule = Schedule {
            ranges: vec![3..1_000, 0..5],
            shard: Shard { index: 1, count: 3 },
            chunk: CHUNK,
            round: Vec::new(),
            deadline: OnceLock::new(),
            owed: 0,
        };
        let mut seen = [Vec::new(), Vec::new()];
        for (file, seeds) in (0..).map_while(|number| schedule.chunk(number)) {
            seen[file].extend(seeds);
        }
        assert_eq!(seen[0], (3..1_000).filter(|seed| seed % 3 == 1).collect::<Vec<_>>());
        assert_eq!(seen[1], [1, 4]);
        assert_eq!(schedule.planned(), Some((seen[0].len() + seen[1].len()) as u64));
    }

    #[test]
    fn going_round_ends_with_the_longest_range() {
        let schedule = Schedule {
            ranges: vec![0..40, 0..5],
            shard: Shard::WHOLE,
            chunk: CHUNK,
            round: vec![0, 1],
            deadline: OnceLock::new(),
            owed: 0,
        };
        let chunks: Vec<(usize, Vec<u64>)> =
            (0..).map_while(|number| schedule.chunk(number)).map(|(file, seeds)| (file, seeds.collect())).collect();
        assert_eq!(chunks.iter().map(|(file, _)| *file).collect::<Vec<_>>(), [0, 1, 0, 1, 0, 1]);
        let of = |file| chunks.iter().filter(move |chunk| chunk.0 == file).flat_map(|chunk| chunk.1.clone());
        assert!(of(0).eq(0..40) && of(1).eq(0..5));
    }

    #[test]
    fn a_shard_is_written_from_one() {
        assert_eq!(Shard::parse("2/8"), Ok(Shard { index: 1, count: 8 }));
        for bad in ["0/8", "9/8", "1", "a/b", "1/0"] {
            assert!(Shard::parse(bad).unwrap_err().contains("as in 2/8"), "{bad}");
        }
    }
}
