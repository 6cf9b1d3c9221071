//! The manifest of a segment: which files it consists of, what is in them, and the root over all of its messages.
//!
//! ```text
//! "SPSEGM01" (8) | BLAKE3 of the rest (32) | the fields, in the project's usual encoding
//! ```

use super::bytes::short_hash;
use super::dictionary::DictionaryId;
use super::merkle::Hash;
use contract::{Blob, codec};
use fastbloom::BloomFilter;
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// The first bytes of a manifest. The digits are the version of all formats of a segment but clusters, which have their own.
const MAGIC: &[u8; 8] = b"SPSEGM01";
/// The most shards of a segment.
pub const SHARDS_MAX: usize = 256;
/// `seq` and the numbers of records stay below this.
const NUMBERS_LIMIT: u64 = 1 << 62;
/// Bits for each account in a filter. With half of them set, one unknown account in a hundred seems to be there.
const BITS_EACH: usize = 10;
/// Bits that an account sets.
const HASHES: u32 = 7;
/// The longest filter: with more accounts than that allows for, it rejects fewer unknown ones.
const FILTER_BYTES_MAX: usize = 512 << 10;

/// The name of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SegmentId {
    /// The number of its first message.
    pub first_seq: u64,
    /// Grows with each segment that is written. Of two segments with the same first message, the later one counts.
    pub edition: u64,
}

/// Length and hash of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sum {
    /// Its length in bytes. A file of length 0 does not exist.
    pub len: u64,
    /// The BLAKE3 hash of its contents.
    pub hash: Hash,
}

/// The files of one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardSums {
    /// How many records it has.
    pub records: u32,
    /// The compressed clusters.
    pub data: Sum,
    /// Their index.
    pub index: Sum,
}

/// The description of a segment and its files.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Manifest {
    /// Its name.
    pub id: SegmentId,
    /// The number of its first record. The others follow, shard by shard.
    pub first_record: u64,
    /// The first and last `seq`. Every number between them was used.
    pub seqs: (u64, u64),
    /// The earliest and latest time.
    pub times: (u64, u64),
    /// The root over all messages, also over those that were removed since.
    pub root: Hash,
    /// The dictionary of all clusters.
    pub dictionary: Option<DictionaryId>,
    /// How many bits of a path's hash the index keeps.
    pub path_hash_bits: u32,
    /// The place of each message, and its hash.
    pub messages: Sum,
    /// The shards, in order.
    pub shards: Vec<ShardSums>,
    /// The accounts.
    pub accounts: Accounts,
}

/// A Bloom filter of accounts. The hash that it starts from is ours and fixed, as the filter is kept.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "Blob", into = "Blob")]
pub struct Accounts(BloomFilter);

impl Sum {
    /// The length and hash of these contents.
    pub fn of(contents: &[u8]) -> Sum {
        Sum { len: contents.len() as u64, hash: *blake3::hash(contents).as_bytes() }
    }
}

impl Manifest {
    /// The numbers of its records.
    pub fn records(&self) -> Range<u64> {
        self.first_record..self.first_record + self.shards.iter().map(|shard| u64::from(shard.records)).sum::<u64>()
    }

    /// The length of all files but the manifest.
    pub fn disk_bytes(&self) -> u64 {
        let shards = self.shards.iter().map(|shard| shard.data.len + shard.index.len);
        shards.sum::<u64>() + self.messages.len
    }

    /// How many messages it was built from.
    pub fn count(&self) -> u64 {
        self.seqs.1 - self.seqs.0 + 1
    }

    /// Which shard has an account.
    pub fn shard_of(&self, did: &str) -> usize {
        shard_of(did, self.shards.len())
    }

    /// The hash of a path, as it stands in the index.
    pub fn path_hash(&self, path: &str) -> u64 {
        path_hash(path, self.path_hash_bits)
    }

    /// The manifest as a file.
    pub fn to_bytes(&self) -> Vec<u8> {
        let body = codec::encode(self).expect("the filter has a limit, and everything else is short");
        [MAGIC, &blake3::hash(&body).as_bytes()[..], &body].concat()
    }

    /// Reads a file. `None` if it is damaged, or of another version.
    pub fn read(file: &[u8]) -> Option<Manifest> {
        let (hash, body) = file.strip_prefix(MAGIC)?.split_first_chunk()?;
        let manifest: Manifest = (blake3::hash(body) == *hash).then(|| codec::decode(body).ok()).flatten()?;
        let is_valid = manifest.seqs.0 <= manifest.seqs.1
            && manifest.seqs.1.max(manifest.first_record) < NUMBERS_LIMIT
            && (1..=SHARDS_MAX).contains(&manifest.shards.len());
        is_valid.then_some(manifest)
    }
}

/// Which of so many shards has an account.
pub(super) fn shard_of(did: &str, shards: usize) -> usize {
    (short_hash(did.as_bytes()) % shards as u64) as usize
}

/// The lowest bits of a path's hash.
pub(super) fn path_hash(path: &str, bits: u32) -> u64 {
    short_hash(path.as_bytes()) & (u64::MAX >> (u64::BITS - bits.clamp(1, u64::BITS)))
}

impl Accounts {
    /// A filter of `count` accounts.
    pub(super) fn new<'d>(dids: impl Iterator<Item = &'d str>, count: usize) -> Accounts {
        let bits = (count * BITS_EACH).clamp(64, FILTER_BYTES_MAX * 8);
        let mut filter = BloomFilter::with_num_bits(bits).seed(&0).hashes(HASHES);
        for did in dids {
            filter.insert_hash(short_hash(did.as_bytes()));
        }
        Accounts(filter)
    }

    /// Whether the segment may have messages of that account. If not, it has none.
    pub fn may_have(&self, did: &str) -> bool {
        self.0.contains_hash(short_hash(did.as_bytes()))
    }
}

impl From<Accounts> for Blob {
    fn from(Accounts(filter): Accounts) -> Blob {
        filter.iter().flat_map(u64::to_le_bytes).collect::<Vec<u8>>().into()
    }
}

impl From<Blob> for Accounts {
    fn from(bytes: Blob) -> Accounts {
        let mut words: Vec<u64> = bytes.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word)).collect();
        if words.is_empty() {
            // A filter needs a word. This one lets everything pass.
            words.push(u64::MAX);
        }
        Accounts(BloomFilter::from_vec(words).seed(&0).hashes(HASHES))
    }
}
