//! A shadow's measurements, and its verdict.

use crate::shadow::message::{Flaw, Spread};
use contract::Duration;
use std::collections::VecDeque;

/// The last durations of a kind.
#[derive(Clone, Debug, Default)]
pub struct Sample(VecDeque<u64>);

/// All durations of the last writes and reads.
#[derive(Clone, Debug, Default)]
pub struct Figures {
    /// Writes: now, and on the other log.
    pub write: (Sample, Sample),
    /// Reads: now, and on the other log.
    pub read: (Sample, Sample),
    /// Writes on the other log: alone, and with others at once.
    pub crowd: (Sample, Sample),
}

/// The latency limits for a candidate log, in percent.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The median and p99 of writes, and the median of reads, compared to those on the current log.
    pub slower: u64,
    /// The median of writes that come with others, compared to that of those that come alone.
    pub crowded: u64,
}

impl Sample {
    /// Adds a duration. Only the last `most` count.
    pub fn add(&mut self, took: Duration, most: usize) {
        self.0.push_back(u64::try_from(took.as_micros()).unwrap_or(u64::MAX));
        self.0.drain(..self.0.len().saturating_sub(most));
    }

    /// How many there are.
    pub fn count(&self) -> u64 {
        self.0.len() as u64
    }

    /// Their median and 99th percentile; 0 if there are none.
    pub fn spread(&self) -> Spread {
        let mut sorted: Vec<u64> = self.0.iter().copied().collect();
        sorted.sort_unstable();
        let at = |percent: usize| sorted.get((sorted.len() * percent / 100).min(sorted.len().max(1) - 1)).copied();
        Spread { median: at(50).unwrap_or(0), p99: at(99).unwrap_or(0) }
    }
}

impl Figures {
    /// Judges the other log, where so many writes have not ended.
    pub fn verdict(&self, limits: Limits, waiting: u64) -> Result<(), Flaw> {
        // Without a duration from here, there is nothing to compare with.
        let exceeds = |(here, there): (u64, u64), percent: u64| here > 0 && there * 100 > here * percent;
        let both = |pair: &(Sample, Sample), of: fn(Spread) -> u64| (of(pair.0.spread()), of(pair.1.spread()));
        // Three outliers here set the p99 of 300 writes, and would excuse a log that is slower throughout.
        let is_slow = exceeds(both(&self.write, |it| it.p99), limits.slower)
            || exceeds(both(&self.write, |it| it.median), limits.slower);
        // Writes that wait for each other are slow, too.
        if exceeds(both(&self.crowd, |it| it.median), limits.crowded) {
            Err(Flaw::Contended)
        } else if is_slow {
            Err(Flaw::Slow)
        } else if waiting * 10 > self.write.1.count() {
            Err(Flaw::Behind)
        } else if exceeds(both(&self.read, |it| it.median), limits.slower) {
            Err(Flaw::SlowReads)
        } else {
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Figures, Limits, Sample};
    use crate::shadow::message::Flaw;
    use contract::Duration;

    fn sample(millis: impl IntoIterator<Item = u64>) -> Sample {
        let mut sample = Sample::default();
        for ms in millis {
            sample.add(Duration::from_millis(ms), 200);
        }
        sample
    }

    #[test]
    fn each_flaw_is_named() {
        let figures = |writes: u64, reads, crowd| Figures {
            write: (sample(1..=200), sample((1..=200).map(|it| it * writes / 10))),
            read: (sample([4; 50]), sample([reads; 50])),
            crowd: (sample([10; 50]), sample([crowd; 50])),
        };
        let verdict = |figures: Figures, waiting| figures.verdict(Limits { slower: 150, crowded: 200 }, waiting);
        assert_eq!(verdict(figures(14, 5, 19), 20), Ok(()));
        assert_eq!(verdict(figures(30, 5, 19), 20), Err(Flaw::Slow));
        assert_eq!(verdict(figures(30, 5, 21), 20), Err(Flaw::Contended));
        assert_eq!(verdict(figures(14, 5, 19), 21), Err(Flaw::Behind));
        assert_eq!(verdict(figures(14, 7, 19), 20), Err(Flaw::SlowReads));
        let outliers = (sample([3; 197].into_iter().chain([10; 3])), sample([7; 200]));
        assert_eq!(verdict(Figures { write: outliers, ..figures(14, 5, 19) }, 20), Err(Flaw::Slow));
        let unread = Figures { read: (Sample::default(), sample([7])), ..figures(14, 7, 19) };
        assert_eq!(verdict(unread, 20), Ok(()), "the first read has failed here");
    }

    #[test]
    fn only_the_last_durations_count() {
        let spread = sample((1..=1_000).rev()).spread();
        assert_eq!((spread.median, spread.p99), (101_000, 199_000));
        assert_eq!(Sample::default().spread().p99, 0);
    }
}
