//! The specification of decay. It shares no code with the hosts, so that a mistake in their rule shows as a difference.

/// An outage, as a host has reported it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Decay {
    pub epoch: u64,
    pub lasted_ms: u64,
    /// False for entries of version 1, which round down.
    pub is_stochastic: bool,
    /// Entries of version 3 have their own time constant. Earlier ones use a minute, and limit the outage.
    pub decay_ms: Option<u64>,
    /// True for entries of version 4, after which every edge still exists.
    pub keeps_edges: bool,
}

impl Decay {
    /// The weight times `constant / (constant + outage)`. A fraction of `n / d` rounds up for `n` of the `d` possible draws.
    pub fn weight(self, (from, to): (u32, u32), before: u32) -> u32 {
        let lasted = if self.decay_ms.is_some() { self.lasted_ms } else { self.lasted_ms.min(1 << 30) };
        let constant = u128::from(self.decay_ms.unwrap_or(60_000).max(1));
        let numerator = u128::from(before) * constant;
        let denominator = constant + u128::from(lasted);
        let inputs = [self.epoch, lasted, (u64::from(from) << 32) + u64::from(to)];
        let draw = u128::from(inputs.iter().fold(0, |hash, input| splitmix64(hash ^ input))) % denominator;
        let rounds_up = self.is_stochastic && denominator - draw <= numerator % denominator;
        match (numerator / denominator) as u32 + u32::from(rounds_up) {
            0 if self.keeps_edges && before > 0 => 1,
            after => after,
        }
    }
}

pub(super) fn splitmix64(seed: u64) -> u64 {
    let mut bits = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
    for (shift, factor) in [(30, 0xbf58_476d_1ce4_e5b9), (27, 0x94d0_49bb_1331_11eb), (31, 1)] {
        bits = (bits ^ (bits >> shift)).wrapping_mul(factor);
    }
    bits
}
