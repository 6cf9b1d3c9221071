//! Varies the pace and the mix of an executable's steps from seed to seed.
//!
//! Some bugs need a moment of rest, and others need a long time without some kind of operation that would tidy up.
//! A uniform mix at full speed has neither ("Swarm Testing", Groce and others, 2012).

use crate::outside::{Digest, Random};
use contract::machine::Conditions;
use contract::{Duration, Time};
use std::hash::{Hash, Hasher};

/// The longest rest of a run is one of these, in microseconds.
const RESTS: [usize; 6] = [0, 0, 0, 1_000, 4_000, 16_000];
/// A draw with more values is taken for a size or an id, and not for a choice.
const CHOICES_MAX: u64 = 32;
/// With one value left, a client might only read, or write the same again and again.
const KEPT_MIN: u32 = 2;

pub(super) struct StepMix {
    random: Random,
    /// In microseconds.
    longest_rest: usize,
    /// When the next step is due, from the moment at which some process asks for it.
    due: Option<Time>,
    /// Selects the omitted values, which are the same on all nodes and after each restart.
    omissions: Option<u64>,
}

impl StepMix {
    pub fn new(conditions: Conditions, random: Random) -> StepMix {
        let mut of_run = Random(!conditions.seed);
        let longest_rest = RESTS[of_run.below(RESTS.len())];
        let omissions = (of_run.one_in(2) && conditions.omits_values).then(|| of_run.bits());
        StepMix { random, longest_rest: if conditions.has_rests { longest_rest } else { 0 }, due: None, omissions }
    }

    pub fn has_rests(&self) -> bool {
        self.longest_rest > 0
    }

    /// The time until the next step. All processes of a node wait for the same one, as they do for a listed step.
    pub fn rest(&mut self, now: Time) -> Duration {
        let drawn = || now + Duration::from_micros(self.random.below(self.longest_rest) as u64);
        (*self.due.get_or_insert_with(drawn)).max(now).since(now)
    }

    pub fn begin_step(&mut self) {
        self.due = None;
    }

    /// Draws a number below `bound`, apart from the values that this run leaves out.
    pub fn draw(&self, name: &str, bound: u64, entropy: &mut Random) -> u64 {
        let Some(kept) = self.kept_values(name, bound) else { return entropy.below(bound as usize) as u64 };
        let nth = entropy.below(kept.count_ones() as usize);
        (0..bound).filter(|value| kept >> value & 1 == 1).nth(nth).expect("that many bits are set")
    }

    /// One bit for each value; `None` if this run keeps all of them.
    fn kept_values(&self, name: &str, bound: u64) -> Option<u64> {
        let mut digest = Digest::default();
        (self.omissions.filter(|_| bound <= CHOICES_MAX)?, name).hash(&mut digest);
        Some(Random(digest.finish()).bits() & ((1 << bound) - 1)).filter(|kept| kept.count_ones() >= KEPT_MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn values(seed: u64, omits_values: bool, bound: u64) -> BTreeSet<u64> {
        let mut conditions = Conditions::default();
        (conditions.seed, conditions.omits_values) = (seed, omits_values);
        let (mix, mut entropy) = (StepMix::new(conditions, Random(0)), Random(seed));
        (0..1_000).map(|_| mix.draw("action", bound, &mut entropy)).collect()
    }

    #[test]
    fn some_seeds_omit_choices_but_keep_at_least_two() {
        let counts = BTreeSet::from_iter((0..64).map(|seed| values(seed, true, 4).len()));
        assert_eq!(counts, [2, 3, 4].into());
        for seed in 0..16 {
            assert_eq!((values(seed, false, 4).len(), values(seed, true, 33).len()), (4, 33));
        }
    }
}
