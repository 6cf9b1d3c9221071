//! Lets an incarnation begin as it does in other runs, so that a sweep can take its start from a checkpoint.
//!
//! Its clocks stay true. But its disk calls take no time, nothing preempts its threads, and its random numbers follow from
//! its node and the time of its start. A fast machine could do all that. Once it talks to anybody, its seed takes over.

use super::Os;
use super::pauses::Pauses;
use super::preemption::Preemption;
use crate::outside::Random;
use contract::machine::{Conditions, DiskTiming};
use contract::{Duration, Time};
use std::mem::replace;

/// A program that has not talked after this time has begun to work by itself.
const LONGEST: Duration = Duration::from_secs(1);

/// What the seed has drawn for the incarnation, until its start is over.
pub(super) struct SharedStart {
    random: Random,
    entropy: Random,
    preemption: Preemption,
    pauses: Pauses,
    conditions: Conditions,
    has_priorities: bool,
    ends_at: Option<Time>,
}

impl Os {
    /// Call it before the first turn.
    pub(super) fn begin_shared_start(&mut self, mut seeds: Random) {
        let conditions = self.outside.conditions;
        (self.outside.conditions.has_quirks, self.outside.timing) = (false, DiskTiming::Prepaid);
        self.shared_start = Some(Box::new(SharedStart {
            random: replace(&mut self.outside.random, Random(seeds.bits())),
            entropy: replace(&mut self.entropy, Random(seeds.bits())),
            preemption: replace(&mut self.preemption, Preemption::new(Random(0), 0, &self.setup)),
            pauses: replace(&mut self.pauses, Pauses::new(Random(0), 0)),
            conditions,
            has_priorities: replace(&mut self.threads.has_priorities, false),
            ends_at: None,
        }));
    }

    #[inline]
    pub fn is_in_shared_start(&self) -> bool {
        self.shared_start.is_some()
    }

    /// Ends the start if the program has just heard or sent something, or has had its time.
    #[inline]
    pub(super) fn follow_shared_start(&mut self, has_talked: bool) {
        let now = self.outside.now;
        let Some(start) = &mut self.shared_start else { return };
        if has_talked || now >= *start.ends_at.get_or_insert(now + LONGEST) {
            self.end_shared_start();
        }
    }

    pub(super) fn end_shared_start(&mut self) {
        let Some(start) = self.shared_start.take() else { return };
        let SharedStart { random, entropy, preemption, pauses, conditions, has_priorities, .. } = *start;
        (self.outside.random, self.entropy, self.outside.conditions) = (random, entropy, conditions);
        (self.preemption, self.pauses, self.threads.has_priorities) = (preemption, pauses, has_priorities);
        self.threads.draw_priorities(Random(self.outside.random.bits()));
        self.outside.timing = self.disk_timing();
    }
}
