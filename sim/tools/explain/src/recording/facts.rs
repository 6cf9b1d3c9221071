//! Digests of the facts of a long run, one for each kind.
//!
//! Between two samples only the fingerprint is compared, and it leaves out some values of facts. The digests are entries
//! of the string table that no sample refers to. That keeps the format: recordings without them stay readable.

use super::Samples;
use crate::course::EVENTS_MAX;
use kernel::{Note, World};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// How each entry begins. Stored recordings have these words.
const PREFIX: &str = "digest of the marks ";

/// The entries for the events that a recording covers.
pub(super) fn digests(world: &World) -> Vec<String> {
    // A replay with `--trace` remembers more events than the recorded run did.
    let forgotten = world.events().saturating_sub(EVENTS_MAX as u64);
    let mut by_kind: BTreeMap<&str, u64> = BTreeMap::new();
    for happening in world.happenings().filter(|it| it.event > forgotten) {
        for note in happening.notes {
            if let Note::Fact { fact, .. } = note {
                let digest = by_kind.entry(&fact.kind).or_default();
                *digest = xxh3_64_with_seed(fact.to_string().as_bytes(), *digest);
            }
        }
    }
    by_kind.into_iter().map(|(kind, digest)| format!("{PREFIX}{kind}: {digest:016x}")).collect()
}

/// The entries that a recording holds.
pub(super) fn recorded(samples: &Samples) -> impl Iterator<Item = &String> {
    samples.words.iter().filter(|word| word.starts_with(PREFIX))
}
