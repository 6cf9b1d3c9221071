//! Draws batches, and recognises their keys and values.

use super::interface::{Batch, Change};
use super::mix::Config;
use crate::outside::Random;
use crate::{Step, choose};
use std::collections::BTreeSet;

/// The number of a batch, and enough bytes to tell whether the rest belongs to it.
const VALUE_BYTES_MIN: usize = 16;

/// A batch, and what the oracle learns about it.
pub(crate) struct Planned {
    /// Random, because a process remembers nothing of its earlier incarnations.
    pub number: u64,
    pub puts: Vec<u64>,
    pub deletes: Vec<u64>,
    pub batch: Batch,
}

impl Planned {
    /// Draws whether it is durable too, unless the caller says so.
    pub fn draw(config: &Config, step: &Step, is_durable: Option<bool>) -> Planned {
        let number = step.label();
        let below = |bound: u64| choose(0..bound as usize) as u64;
        let keys: BTreeSet<u64> = (0..=below(config.batch_keys)).map(|_| below(config.keys)).collect();
        let (deletes, puts): (Vec<u64>, Vec<u64>) = keys.into_iter().partition(|_| choose(0..8) == 0);
        let len = || VALUE_BYTES_MIN.max(choose(0..config.value_bytes + 1) >> choose([0, 0, 3, 6]));
        let put = |key: &u64| Change { key: name(*key), value: Some(value(number, *key, len())) };
        let delete = |key: &u64| Change { key: name(*key), value: None };
        let changes = puts.iter().map(put).chain(deletes.iter().map(delete)).collect();
        let is_durable = is_durable.unwrap_or_else(|| choose(0..4) > 0);
        Planned { number, puts, deletes, batch: Batch { changes, is_durable } }
    }

    pub fn words(&self) -> String {
        let mut words = Vec::new();
        for Change { key, value } in &self.batch.changes {
            let key = String::from_utf8_lossy(key);
            words.push(match value {
                Some(value) => format!("put {} bytes in {key}", value.len()),
                None => format!("delete {key}"),
            });
        }
        words.join(", ")
    }
}

pub fn name(key: u64) -> Vec<u8> {
    format!("key{key:04}").into_bytes()
}

/// The number of the batch that gave the key this value, and whether the value is intact.
pub fn source(key: u64, found: &[u8]) -> (u64, bool) {
    let batch = found.first_chunk().map_or(0, |number| u64::from_le_bytes(*number));
    (batch, found.len() >= VALUE_BYTES_MIN && found == value(batch, key, found.len()))
}

/// The values of every other batch can be compressed.
fn value(batch: u64, key: u64, len: usize) -> Vec<u8> {
    let mut random = Random(batch ^ key << 32 ^ len as u64);
    let mut bytes = vec![0; len.next_multiple_of(8)];
    let mut word = batch;
    for (nth, chunk) in bytes.as_chunks_mut().0.iter_mut().enumerate() {
        *chunk = word.to_le_bytes();
        if nth == 0 || batch.is_multiple_of(2) {
            word = random.bits();
        }
    }
    bytes.truncate(len);
    bytes
}
