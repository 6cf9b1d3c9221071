//! What the five programs in `bin/` share. Each is Stormproof's command line for one crate.

pub mod quic;

/// Defines the roles `replica` and `proposer` for a guest, and `main`.
#[macro_export]
macro_rules! program {
    ($guest:ty) => {
        stormproof::actor::roles! {
            system "replica": "a node of the protocol" core stormproof::actor::Core::Majority, {
                "main" => stormproof::guest::Replica<$guest>
            }
            client "proposer": "proposes values to random nodes" {
                "main" => stormproof::workload::Driver<stormproof::guest::Proposer>
            }
        }

        fn main() -> std::process::ExitCode {
            stormproof::main(&stormproof::testing::Registry::of(roles(), stormproof::guest::judges()))
        }
    };
}

/// The value whose bytes these are, once or several times over.
pub fn value(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    assert!(rest.is_empty() && words.iter().all(|word| *word == words[0]), "a value was damaged: {bytes:?}");
    u64::from_le_bytes(words[0])
}

/// A seed of 32 bytes.
pub fn wide(seed: u64) -> [u8; 32] {
    std::array::from_fn(|nth| seed.to_le_bytes()[nth % 8])
}
