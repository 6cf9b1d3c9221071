//! How an outage reduces weights. Logs are replayed with these rules, so a change needs a new [entry version](crate::entry).

use crate::event::Outage;
use crate::graph::{Edge, mix};
use std::num::NonZeroU64;

/// An outage of this length halves the weights, in entries of versions 1 and 2.
const HALVING_MS: u64 = 60_000;
/// There, longer outages count as this long: about twelve days.
const OUTAGE_MAX_MS: u64 = 1 << 30;

/// How a decayed weight becomes an integer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Rounding {
    /// Always down, so even the shortest outage removes every edge of weight 1. For entries of version 1.
    Down,
    /// Up with a probability equal to the fraction, so the expected weight is exact after any number of outages. A hash of the
    /// edge and the outage decides, so that all readers of the log agree.
    Stochastic,
    /// Like [`Rounding::Stochastic`], with the manager's `decay_time` in place of one minute. For entries of version 3.
    Timed {
        /// An outage of so many milliseconds halves the weights.
        decay_ms: NonZeroU64,
    },
    /// Like [`Rounding::Timed`], but no weight falls below 1, so an outage removes no edge. For entries of version 4.
    KeepingEdges {
        /// An outage of so many milliseconds halves the weights.
        decay_ms: NonZeroU64,
    },
}

impl Rounding {
    /// The weight of an edge after an outage; 0 if the edge is removed.
    pub fn decayed(self, edge: Edge, outage: &Outage) -> u32 {
        let (halving, lasted) = match self {
            Rounding::Down | Rounding::Stochastic => (HALVING_MS, lasted_ms(outage).min(OUTAGE_MAX_MS)),
            Rounding::Timed { decay_ms } | Rounding::KeepingEdges { decay_ms } => (decay_ms.get(), lasted_ms(outage)),
        };
        let divisor = halving.saturating_add(lasted);
        let dither = match self {
            Rounding::Down => 0,
            Rounding::Stochastic | Rounding::Timed { .. } | Rounding::KeepingEdges { .. } => {
                let ends = (u64::from(edge.from) << 32) | u64::from(edge.to);
                mix(mix(mix(outage.epoch) ^ lasted) ^ ends) % divisor
            }
        };
        let weight =
            ((u128::from(edge.weight) * u128::from(halving) + u128::from(dither)) / u128::from(divisor)) as u32;
        if matches!(self, Rounding::KeepingEdges { .. }) { weight.max(edge.weight.min(1)) } else { weight }
    }
}

fn lasted_ms(outage: &Outage) -> u64 {
    u64::try_from(outage.back_ms.saturating_sub(outage.lost_ms)).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::Rounding;
    use crate::event::Outage;
    use crate::graph::Edge;
    use proptest::{prop_assert, prop_assert_eq, proptest};

    /// The share of its weight that a ring of 4,000 edges keeps.
    fn kept(weight: u32, outages: u64, back_ms: i64) -> f64 {
        let left = |from| {
            (0..outages).fold(weight, |weight, epoch| {
                let edge = Edge { from, to: from + 1, weight };
                Rounding::Stochastic.decayed(edge, &Outage { epoch, lost_ms: 0, back_ms })
            })
        };
        f64::from((0..4_000).map(left).sum::<u32>()) / f64::from(4_000 * weight)
    }

    #[test]
    fn three_seconds_cost_five_percent_of_any_weight() {
        for weight in [1, 2, 10, 1_000] {
            let kept = kept(weight, 1, 3_000);
            assert!((0.94..0.965).contains(&kept), "weight {weight}: {kept}");
        }
    }

    #[test]
    fn many_short_outages_add_no_bias() {
        // (60 / 60.3) ^ 100 = 0.607. Rounding down would leave nothing, and rounding to the nearest everything.
        for weight in [1, 5, 50] {
            let kept = kept(weight, 100, 300);
            assert!((0.58..0.635).contains(&kept), "weight {weight}: {kept}");
        }
    }

    #[test]
    fn with_thirty_days_a_night_costs_one_percent_and_a_restart_next_to_nothing() {
        const HOUR: i64 = 3_600_000;
        let rule = Rounding::Timed { decay_ms: (720 * HOUR as u64).try_into().unwrap() };
        let left = |from, weight, back_ms| {
            rule.decayed(Edge { from, to: 0, weight }, &Outage { epoch: 2, lost_ms: 0, back_ms })
        };
        assert_eq!(left(0, 91_000, 8 * HOUR), 90_000);
        assert_eq!(left(0, 4_000_000_000, 720 * HOUR), 2_000_000_000);
        assert!((0..10_000).all(|from| left(from, 1, 3_000) == 1));
    }

    proptest! {
        #[test]
        fn no_outage_removes_an_edge(from: u32, weight in 1..=u32::MAX, back_ms: i64, shift in 0..32_u32, decay_ms in 1..1_u64 << 40) {
            let edge = Edge { from, to: 0, weight: (weight >> shift).max(1) };
            let outage = Outage { epoch: 2, lost_ms: 0, back_ms: back_ms >> shift };
            let decay_ms = decay_ms.try_into().unwrap();
            let before = Rounding::Timed { decay_ms }.decayed(edge, &outage);
            prop_assert_eq!(Rounding::KeepingEdges { decay_ms }.decayed(edge, &outage), before.max(1));
            prop_assert_eq!(Rounding::Timed { decay_ms: std::num::NonZeroU64::MAX }.decayed(edge, &outage), edge.weight);
        }

        #[test]
        fn a_weight_never_grows_and_is_within_one_of_the_old_rule(from: u32, weight: u32, back_ms: i64, shift in 0..64) {
            let (edge, outage) = (Edge { from, to: 0, weight }, Outage { epoch: 2, lost_ms: 0, back_ms: back_ms >> shift });
            let (down, left) = (outage.decayed(weight), Rounding::Stochastic.decayed(edge, &outage));
            prop_assert_eq!(Rounding::Down.decayed(edge, &outage), down);
            prop_assert!((down..=weight).contains(&left) && left - down <= 1);
        }
    }
}
