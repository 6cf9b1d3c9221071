//! The messages in the queue: a range of seeds, and its result with its runs, both as JSON objects.

use contract::time::Duration;
use scenario::{Scenario, Verdict};
use serde::{Deserialize, Serialize};

/// Why a message in the queue cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum BadMessage {
    #[error("the queue holds a malformed range of seeds: {0}")]
    Range(serde_json::Error),
    #[error("the queue holds a malformed result: {0}")]
    Outcome(serde_json::Error),
    #[error("{worker} says: {why}")]
    Worker { worker: String, why: String },
}

/// Seeds of one scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Range {
    /// Its number in the sweep.
    pub number: u64,
    pub scenario: String,
    /// The hash of the scenario's text.
    pub hash: String,
    pub first: u64,
    /// From one seed to the next: more than 1 in a shard.
    pub step: u64,
    pub count: u64,
}

impl Range {
    /// The range of these seeds, which are evenly spaced.
    pub fn new(number: u64, scenario: &Scenario, seeds: &[u64]) -> Range {
        let step = if let [first, second, ..] = seeds { second - first } else { 1 };
        Range {
            number,
            scenario: scenario.path.clone(),
            hash: super::hash::of(scenario),
            first: seeds.first().copied().unwrap_or(0),
            step,
            count: seeds.len() as u64,
        }
    }

    /// Its seeds, in order. Ends early if a seed would overflow.
    pub fn seeds(&self) -> impl Iterator<Item = u64> {
        let seed = |index: u64| self.first.checked_add(index.checked_mul(self.step)?);
        (0..self.count).map_while(seed)
    }

    pub fn write(&self) -> Vec<u8> {
        serde_json::json!(self).to_string().into_bytes()
    }

    /// Reads what [`Range::write`] wrote.
    pub fn read(body: &[u8]) -> Result<Range, BadMessage> {
        serde_json::from_slice(body).map_err(BadMessage::Range)
    }
}

/// A worker's result for a range.
#[derive(Serialize, Deserialize)]
pub(super) struct Outcome {
    pub worker: String,
    pub wall_nanos: u64,
    /// Its runs, in the order of the seeds, or why there are none.
    pub runs: Result<Vec<Verdict>, String>,
}

impl Outcome {
    pub fn write(&self) -> serde_json::Result<Vec<u8>> {
        serde_json::to_vec(self)
    }

    /// Reads the runs of exactly these seeds of the scenario, and the time that they took.
    pub fn read(body: &[u8], scenario: &Scenario, seeds: &[u64]) -> Result<(Vec<Verdict>, Duration), BadMessage> {
        let Outcome { worker, wall_nanos, runs } = serde_json::from_slice(body).map_err(BadMessage::Outcome)?;
        let checked = runs.and_then(|runs| {
            if runs.len() != seeds.len() {
                return Err(format!("it returned {} runs for {} seeds", runs.len(), seeds.len()));
            }
            runs.into_iter().zip(seeds).map(|(run, seed)| run.checked(scenario, *seed)).collect()
        });
        let runs = checked.map_err(|why| BadMessage::Worker { worker, why })?;
        Ok((runs, Duration::from_nanos(wall_nanos)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use scenario::verdict::hex;

    fn range(first: u64, step: u64, count: u64) -> Range {
        Range { number: 3, scenario: "a.toml".to_owned(), hash: hex(7), first, step, count }
    }

    #[test]
    fn a_range_is_read_as_it_was_written() {
        let range = range(5, 3, 4);
        assert_eq!(Range::read(&range.write()).unwrap(), range);
        assert_eq!(range.seeds().collect::<Vec<_>>(), [5, 8, 11, 14]);
    }

    #[test]
    fn no_bytes_make_a_range_panic() {
        let whole = range(u64::MAX - 1, u64::MAX, u64::MAX).write();
        for length in 0..whole.len() {
            assert!(Range::read(&whole[..length]).is_err(), "{length} of {} bytes", whole.len());
        }
        let range = Range::read(&whole).unwrap();
        assert_eq!(range.seeds().collect::<Vec<_>>(), [u64::MAX - 1]);
    }
}
