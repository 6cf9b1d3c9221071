//! A fork: from some point on, all choices of a run are drawn from another seed.
//!
//! The path of a run consists of its seed and its forks. Forks are written as `MOMENT.SEED`, with the moment in
//! nanoseconds, and joined by `+`.

use contract::Time;
use serde::{Deserialize, Deserializer, Serializer, de::Error};

/// Maximum number of forks in a path.
pub const FORKS_MAX: usize = 64;

/// One fork.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fork {
    /// When the seed changes, in virtual time: after the last event up to then.
    pub at: Time,
    /// The seed from then on.
    pub seed: u64,
}

/// Parses a path; an error says what is wrong with it.
pub fn parse(text: &str) -> Result<Vec<Fork>, String> {
    let bad = |fork: &str| format!("`{fork}` is not a fork: write MOMENT.SEED, the moment in nanoseconds");
    let fork = |fork: &str| {
        let (at, seed) = fork.split_once('.').ok_or_else(|| bad(fork))?;
        Ok(Fork { at: Time(at.parse().map_err(|_| bad(fork))?), seed: seed.parse().map_err(|_| bad(fork))? })
    };
    let forks: Vec<Fork> = text.split('+').map(fork).collect::<Result<_, String>>()?;
    if forks.len() > FORKS_MAX {
        return Err(format!("{} forks are more than {FORKS_MAX}", forks.len()));
    }
    match forks.windows(2).find(|pair| pair[0].at > pair[1].at) {
        Some(pair) => Err(format!("fork {} comes after fork {}: write them in the order of time", pair[0], pair[1])),
        None => Ok(forks),
    }
}

/// Writes a path.
pub fn show(forks: &[Fork]) -> String {
    forks.iter().map(Fork::to_string).collect::<Vec<_>>().join("+")
}

/// Writes a path, for serde.
pub fn serialize<S: Serializer>(forks: &[Fork], to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&show(forks))
}

/// Reads a path, for serde.
pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Fork>, D::Error> {
    parse(&String::deserialize(from)?).map_err(D::Error::custom)
}

impl std::fmt::Display for Fork {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{}", self.at.0, self.seed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_reads_back() {
        let forks = vec![Fork { at: Time(0), seed: u64::MAX }, Fork { at: Time(u64::MAX), seed: 3 }];
        assert_eq!(parse(&show(&forks)), Ok(forks));
    }

    #[test]
    fn what_is_no_path_is_refused() {
        let long = vec!["1.1"; FORKS_MAX + 1].join("+");
        for (text, why) in
            [("", "not a fork"), ("7", "not a fork"), ("1.x", "`1.x`"), ("2.1+1.1", "order"), (&long, "more than")]
        {
            let error = parse(text).unwrap_err();
            assert!(error.contains(why), "{text}: {error}");
        }
    }
}
