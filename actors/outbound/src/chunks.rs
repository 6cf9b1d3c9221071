//! How much of a payload is new to its destination.
//!
//! A payload is cut into content-defined chunks (FastCDC), so an insertion changes only the chunks around it. Its
//! evidence keeps the chunks with the smallest hashes. Every payload selects by the same rule, so the samples of two
//! payloads can be compared, whichever gateway sent them and whenever. Up to about 32 KiB the sample is complete.

use fastcdc::v2020::FastCDC;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use xxhash_rust::xxh3::xxh3_64;

/// The most chunks in a sample.
const SAMPLED: usize = 128;
/// The bits of a chunk that hold its length. The others are its hash.
const LENGTH: u64 = 0xfff;

/// Some chunks of a payload.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample(Vec<u64>);

impl Sample {
    /// Samples a payload.
    pub fn of(payload: &[u8]) -> Sample {
        let chunks = FastCDC::new(payload, 64, 256, 1_024).map(|chunk| &payload[chunk.offset..][..chunk.length]);
        let mut chunks: Vec<u64> = chunks.map(|chunk| xxh3_64(chunk) & !LENGTH | chunk.len() as u64).collect();
        chunks.sort_unstable();
        chunks.dedup();
        Sample(chunks[..chunks.len().min(SAMPLED)].to_vec())
    }

    /// The identity and the length of each chunk.
    pub fn chunks(&self) -> impl Iterator<Item = (u64, u64)> {
        self.0.iter().map(|chunk| (*chunk, chunk & LENGTH))
    }
}

/// The chunks that one destination has been sent.
#[derive(Clone, Debug, Default)]
pub struct Sent(BTreeSet<u64>);

impl Sent {
    /// Adds a payload of `bytes`, and estimates how many of them are new.
    pub fn add(&mut self, sample: &Sample, bytes: u64) -> u64 {
        let length = |chunk: &u64| u128::from(chunk & LENGTH);
        let all: u128 = sample.0.iter().map(length).sum();
        let new: u128 = sample.0.iter().filter(|chunk| self.0.insert(**chunk)).map(length).sum();
        (u128::from(bytes) * new / all.max(1)) as u64
    }
}
