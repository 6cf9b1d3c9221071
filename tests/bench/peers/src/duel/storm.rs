//! When faults begin and end, for the simulators that leave this to the test's author.
//!
//! The times are those of Stormproof's scenario, and as there, each seed leaves out about half of the kinds.

use std::time::Duration;

use super::STORM;
use crate::quorum::REPLICAS;
use crate::random::Stream;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The node is killed, and later started again.
    Crash,
    /// The node reaches nobody.
    Cut,
    /// The node stands still, or its messages are held back.
    Hold,
    /// Some messages are lost.
    Loss,
}

/// The time, the fault, the replica, and whether the fault begins or ends; the latest first.
pub struct Storm(Vec<(Duration, Fault, usize, bool)>);

impl Storm {
    pub fn draw(seed: u64) -> Storm {
        let mut changes = Vec::new();
        // The scenario has two kinds of crashes.
        for (fault, nth) in [Fault::Crash, Fault::Crash, Fault::Cut, Fault::Hold, Fault::Loss].into_iter().zip(0..) {
            let mut random = Stream::new(seed, nth);
            let (is_active, mut now) = (random.below(2) == 0, Duration::ZERO);
            while is_active && now < STORM {
                let begin = now + Duration::from_micros(50_000 + random.below(350_000) as u64);
                now = begin + Duration::from_micros(20_000 + random.below(280_000) as u64);
                let node = random.below(REPLICAS);
                changes.extend([(begin, fault, node, true), (now, fault, node, false)]);
            }
        }
        changes.sort_by_key(|change| std::cmp::Reverse(change.0));
        Storm(changes)
    }

    /// The time of the next change.
    pub fn next(&self) -> Option<Duration> {
        self.0.last().map(|change| change.0)
    }

    /// Takes a change that is due.
    pub fn due(&mut self, now: Duration) -> Option<(Fault, usize, bool)> {
        self.0.pop_if(|change| change.0 <= now).map(|(_, fault, node, begins)| (fault, node, begins))
    }
}
