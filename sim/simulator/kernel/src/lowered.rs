//! Lowers some of the limits that actors declare with `limit!`.

use crate::draw::{Draw, Identity, Purpose, fold, name_hash, within};

/// A lowered limit is at most `2^n` times its least value.
const OCTAVES: u64 = 6;

/// The limits of one run.
#[derive(Clone, Debug)]
pub(crate) struct Lowered {
    /// Apart from the world's own, because a fork changes that and a limit must keep its value.
    draw: Draw,
    /// The keys of the lowered limits that a fact has reported.
    reported: Vec<u64>,
    /// The answers so far. Hot paths ask on every event, and hashing the name each time would show.
    known: Vec<Known>,
}

#[derive(Clone, Debug)]
struct Known {
    name: &'static str,
    least: u64,
    usual: u64,
    value: Option<u64>,
}

/// A limit that is lower than in production.
pub(crate) struct Lowering {
    pub value: u64,
    pub is_first_use: bool,
}

impl Lowered {
    pub fn new(draw: Draw) -> Lowered {
        Lowered { draw, reported: Vec::new(), known: Vec::new() }
    }

    /// The lowered value of a limit; `None` if it keeps its usual one.
    pub fn lower(&mut self, name: &'static str, least: u64, usual: u64) -> Option<Lowering> {
        if let Some(known) = self.known.iter().find(|it| it.usual == usual && it.least == least && it.name == name) {
            return known.value.map(|value| Lowering { value, is_first_use: false });
        }
        let lowering = self.draw_value(name, least, usual);
        self.known.push(Known { name, least, usual, value: lowering.as_ref().map(|lowering| lowering.value) });
        lowering
    }

    /// Lowers half of the limits. All octaves above `least` are equally likely, and one of them is `least` itself.
    fn draw_value(&mut self, name: &str, least: u64, usual: u64) -> Option<Lowering> {
        let key = fold(u64::from(name_hash(constant(name))) | 1 << 32, usual | 1 << 63);
        let bits = self.draw.bits(Identity(key), Purpose::Limit);
        if least >= usual || bits.is_multiple_of(2) {
            return None;
        }
        let most = least.max(1).saturating_mul(1 << ((bits >> 1) % (OCTAVES + 1))).min(usual - 1);
        let value = if most <= least.max(1) { least } else { within(bits, (most / 2).max(least), most) };
        let is_first_use = !self.reported.contains(&key);
        if is_first_use {
            self.reported.push(key);
        }
        Some(Lowering { value, is_first_use })
    }
}

/// The name of a constant without its path, which differs from one user to the next.
pub(crate) fn constant(path: &str) -> &str {
    path.rsplit(':').next().unwrap_or(path).trim()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(seed: u64, name: &'static str, least: u64, usual: u64) -> u64 {
        let mut lowered = Lowered::new(Draw::new(seed));
        lowered.lower(name, least, usual).map_or(usual, |lowering| lowering.value)
    }

    #[test]
    fn a_limit_stays_in_its_range_and_reaches_both_ends() {
        for (least, usual) in [(0, 1), (0, 1_000), (1, 2), (2, 10_000), (7, 7), (1 << 62, u64::MAX)] {
            let values: Vec<u64> = (0..500).map(|seed| value(seed, "BATCH", least, usual)).collect();
            assert!(values.iter().all(|value| (least..=usual).contains(value)), "{least}..={usual}");
            assert!(values.contains(&least) && values.contains(&usual), "{least}..={usual}");
        }
    }

    #[test]
    fn a_limit_does_not_depend_on_its_path_or_on_other_limits() {
        let values = |name| (0..50).map(|seed| value(seed, name, 1, 1_000)).collect::<Vec<_>>();
        assert_eq!(values("BATCH"), values("crate::log::BATCH"));
        assert_ne!(values("BATCH"), values("PAGE"));
    }
}
