//! Checks that a periodic job runs once for each tick, from the Unix times that `finally.ticks` prints.
//!
//! A scheduler need not make up for a tick at which it was down or asleep, so only the others must have a run.

use contract::Duration;
use contract::program::Ticks;
use std::collections::BTreeMap;
use std::ops::Range;

/// After a leap, a scheduler takes this long to make up for what it has missed.
pub(crate) const CATCHING_UP: Duration = Duration::from_secs(15);

/// Why the runs of a periodic job are wrong.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Mistake {
    /// Without the times, for the signature.
    pub shape: &'static str,
    pub details: String,
}

/// The times since 1970 in which a healed system was awake, and how long a job may take.
#[derive(Clone, Default)]
pub(super) struct WakingTimes {
    pub spans: Vec<Range<Duration>>,
    pub liveness: Duration,
}

impl WakingTimes {
    /// The ticks that must have a run, in seconds since 1970.
    pub fn due(&self, Ticks { every, offset }: Ticks) -> impl Iterator<Item = u64> {
        let (every, offset) = (every.as_secs(), offset.as_secs());
        self.spans.iter().flat_map(move |span| {
            let from = (span.start + CATCHING_UP).as_nanos().div_ceil(1_000_000_000) as u64;
            let first = from.saturating_sub(offset).next_multiple_of(every) + offset;
            (first..=span.end.saturating_sub(self.liveness).as_secs()).step_by(every as usize)
        })
    }

    /// The first thing that is wrong with the printed times.
    pub fn check<'a>(&self, ticks: Ticks, lines: impl Iterator<Item = &'a str>) -> Result<(), Mistake> {
        let (every, offset) = (ticks.every.as_secs(), ticks.offset.as_secs());
        let mut runs = BTreeMap::<u64, u32>::new();
        for line in lines {
            let Some(time) = line.parse().ok().and_then(|it| Duration::try_from_secs_f64(it).ok()) else {
                let details = format!("it must print seconds since 1970, as `date +%s` does, but prints {line:?}");
                return Err(Mistake { shape: "a line is no time", details });
            };
            // Such a run stands for an earlier tick.
            let catches_up = |span: &Range<Duration>| {
                (span.start.as_secs()..(span.start + CATCHING_UP).as_secs()).contains(&time.as_secs())
            };
            if !self.spans.iter().skip(1).any(catches_up) {
                *runs.entry(time.as_secs().saturating_sub(offset) / every * every + offset).or_default() += 1;
            }
        }
        if let Some((tick, count)) = runs.iter().find(|(_, count)| **count > 1) {
            let details = format!("it ran {count} times for the tick at {}", date(*tick));
            return Err(Mistake { shape: "a tick has several runs", details });
        }
        self.due(ticks).find(|tick| !runs.contains_key(tick)).map_or(Ok(()), |tick| {
            let details = format!("it did not run for the tick at {}, which came after the faults", date(tick));
            Err(Mistake { shape: "a tick has no run", details })
        })
    }
}

fn date(seconds: u64) -> String {
    jiff::Timestamp::from_second(seconds.cast_signed())
        .map_or(seconds.to_string(), |date| format!("{date} ({seconds})"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_tick_of_a_waking_time_needs_one_run_and_no_tick_may_have_two() {
        let seconds = Duration::from_secs;
        let times =
            WakingTimes { spans: vec![seconds(0)..seconds(200), seconds(975)..seconds(1_030)], liveness: seconds(30) };
        let ticks = Ticks { every: seconds(60), offset: seconds(30) };
        assert_eq!(Vec::from_iter(times.due(ticks)), [30, 90, 150, 990]);
        let shape = |lines: &str| times.check(ticks, lines.split(' ')).map_err(|mistake| mistake.shape);
        assert_eq!(shape("30 91.5 150 980 985 990"), Ok(()));
        assert_eq!(shape("30 90 150 510 511 990"), Err("a tick has several runs"));
        assert_eq!(shape("30 90 150 980"), Err("a tick has no run"));
        assert_eq!(shape("30 -1"), Err("a line is no time"));
    }
}
