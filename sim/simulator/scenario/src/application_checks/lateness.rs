//! Counts the jobs that took effect long after their acknowledgement.

use crate::units::{counted, show_roughly};
use contract::Duration;
use serde::{Deserialize, Serialize};

/// The jobs that took effect late.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Lateness {
    pub jobs: u64,
    /// The least and the most time that the slowest can have taken since its acknowledgement.
    slowest: (Duration, Duration),
}

impl Lateness {
    pub fn note(&mut self, least: Duration, most: Duration) {
        self.add(Lateness { jobs: 1, slowest: (least, most) });
    }

    pub fn add(&mut self, other: Lateness) {
        *self = Lateness { jobs: self.jobs.saturating_add(other.jobs), slowest: self.slowest.max(other.slowest) };
    }

    pub fn text(self) -> Option<String> {
        let [least, most] = <[Duration; 2]>::from(self.slowest).map(show_roughly);
        (self.jobs > 0).then(|| format!("{} came late, the slowest after {least} to {most}", counted(self.jobs, "job")))
    }
}
