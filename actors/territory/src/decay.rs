//! How an outage reduces weights. Logs are replayed with these rules, so a change needs a new [entry version](crate::entry).

use crate::event::Outage;
use crate::graph::{Edge, mix};

/// An outage of this length halves the weights.
const HALVING_MS: u64 = 60_000;
/// Longer outages count as this long: about twelve days.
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
}

impl Rounding {
    /// The weight of an edge after an outage; 0 if the edge is removed.
    pub fn decayed(self, edge: Edge, outage: &Outage) -> u32 {
        let lasted = lasted_ms(outage);
        let divisor = HALVING_MS + lasted;
        let dither = match self {
            Rounding::Down => 0,
            Rounding::Stochastic => {
                let ends = (u64::from(edge.from) << 32) | u64::from(edge.to);
                mix(mix(mix(outage.epoch) ^ lasted) ^ ends) % divisor
            }
        };
        ((u64::from(edge.weight) * HALVING_MS + dither) / divisor) as u32
    }
}

fn lasted_ms(outage: &Outage) -> u64 {
    u64::try_from(outage.back_ms.saturating_sub(outage.lost_ms)).unwrap_or(0).min(OUTAGE_MAX_MS)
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

    proptest! {
        #[test]
        fn a_weight_never_grows_and_is_within_one_of_the_old_rule(from: u32, weight: u32, back_ms: i64, shift in 0..64) {
            let (edge, outage) = (Edge { from, to: 0, weight }, Outage { epoch: 2, lost_ms: 0, back_ms: back_ms >> shift });
            let (down, left) = (outage.decayed(weight), Rounding::Stochastic.decayed(edge, &outage));
            prop_assert_eq!(Rounding::Down.decayed(edge, &outage), down);
            prop_assert!((down..=weight).contains(&left) && left - down <= 1);
        }
    }
}
