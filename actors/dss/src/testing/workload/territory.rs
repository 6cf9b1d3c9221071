//! The state of a territory: the fold of its log. Each entry changes one weight, in a way that depends on all earlier
//! changes of that weight.

use crate::upload::Source;
use component::Ctx;
use component::Service;
use contract::{codec, mark};

/// A state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Territory {
    name: String,
    /// The last log entry that it contains.
    pub lsn: u64,
    weights: Vec<u64>,
}

impl Territory {
    /// The state before the first log entry.
    pub fn new(name: &str, weights: usize) -> Self {
        assert!(weights > 0, "a territory has a weight");
        Territory { name: name.to_owned(), lsn: 0, weights: vec![0; weights] }
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Applies the log up to and including `end`.
    pub fn apply(&mut self, end: u64) {
        assert!(end >= self.lsn, "a log does not shrink");
        for lsn in self.lsn + 1..=end {
            let at = mix(lsn) % self.weights.len() as u64;
            let weight = &mut self.weights[at as usize];
            *weight = mix(*weight ^ lsn);
        }
        self.lsn = end;
    }

    /// Takes in a part of a snapshot. Part 0 replaces the state. A part that is not one is ignored: it makes the checksum
    /// of the snapshot wrong.
    pub fn load(&mut self, number: u32, bytes: &[u8]) {
        let Ok((lsn, weights)) = codec::decode::<(u64, Vec<u64>)>(bytes) else { return };
        if number == 0 {
            self.weights.clear();
        }
        self.lsn = lsn;
        self.weights.extend(weights);
    }

    /// States the digest of the state, for the oracle `fold`.
    pub fn tell<S: Service>(&self, loaded: bool, ctx: &mut Ctx<'_, S>) {
        let digest = self.weights.iter().fold(self.weights.len() as u64, |digest, weight| mix(digest ^ weight));
        let fact = if loaded { mark!("fold.loaded") } else { mark!("fold.applied") };
        ctx.mark(fact.with("machine", self.name.as_str()).with("lsn", self.lsn).with("digest", digest));
    }
}

/// A bijection that spreads its input over all bits (splitmix64).
fn mix(input: u64) -> u64 {
    let mixed = input.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// A copy of the state, as the source of a snapshot.
#[derive(Clone, Debug)]
pub struct Capture {
    /// The state.
    pub state: Territory,
    /// How many weights a part has.
    pub part_weights: usize,
}

impl Source for Capture {
    fn territory(&self) -> &str {
        &self.state.name
    }

    fn lsn(&self) -> u64 {
        self.state.lsn
    }

    fn part(&self, number: u32) -> Option<Vec<u8>> {
        let weights = self.state.weights.chunks(self.part_weights).nth(number as usize)?;
        // Numbers have an encoding, and a part is far below the limit.
        Some(codec::encode(&(self.state.lsn, weights)).unwrap_or_else(|why| unreachable!("a part is encoded: {why}")))
    }
}

#[cfg(test)]
mod tests {
    use super::{Capture, Territory};
    use crate::upload::Source;

    #[test]
    fn a_state_is_the_same_after_a_snapshot_and_the_rest_of_the_log() {
        let mut state = Territory::new("T", 10);
        state.apply(40);
        let capture = Capture { state: state.clone(), part_weights: 3 };
        let mut loaded = Territory::new("T", 1);
        for number in 0..4 {
            loaded.load(number, &capture.part(number).unwrap());
        }
        assert_eq!((capture.part(4), &loaded), (None, &state));
        loaded.apply(70);
        state.apply(70);
        assert_eq!(loaded, state);
    }
}
