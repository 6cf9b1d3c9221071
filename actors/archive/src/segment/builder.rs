//! Collects a window of the stream and turns it into the files of a segment.

use super::Config;
use super::cluster::{Packer, Preset};
use super::dictionary::Dictionary;
use super::index::{Cluster, DID_BYTES_MAX};
use super::manifest::{Accounts, Manifest, SHARDS_MAX, SegmentId, ShardSums, Sum, path_hash, shard_of};
use super::merkle::{Hash, leaf, root};
use super::message::{Message, Subject};
use super::places::MessagePlaces;
use super::shard::{Entry, Shard};
use atproto::wire::frame::FrameError;
use std::collections::BTreeMap;

/// The most records of a segment: their places have 32 bits.
const RECORDS_MAX: usize = u32::MAX as usize;

/// The messages of a window, until they are sealed.
#[derive(Clone, Debug)]
pub struct Builder {
    config: Config,
    first_record: u64,
    first_seq: u64,
    /// The messages of each account, shard by shard.
    shards: Vec<BTreeMap<String, Vec<Entry>>>,
    leaves: Vec<Hash>,
    records: usize,
    bytes: usize,
}

/// A shard that is compressed.
#[derive(Clone, Debug)]
pub struct Packed {
    pub(super) shard: Shard,
    /// The place of each message's first record in the shard.
    places: Vec<(u64, u32)>,
}

/// A segment that can be written.
#[derive(Clone, Debug)]
pub struct Sealed {
    /// The list of the files. The store chooses the edition.
    pub manifest: Manifest,
    /// The place and hash of each message.
    pub messages: Vec<u8>,
    /// Data and index of each shard.
    pub shards: Vec<[Vec<u8>; 2]>,
    /// The dictionary, which may have been written before.
    pub dictionary: Option<Dictionary>,
}

/// Why a message was not added. The builder is as it was before.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddError {
    /// The message is not a frame. Close the connection that it came from.
    #[error("the message is invalid: {0}")]
    Frame(#[from] FrameError),
    /// The message names an account whose DID is longer than the protocol allows. Drop the message.
    #[error("a DID has at most {DID_BYTES_MAX} bytes")]
    Did,
    /// The message does not have the next number. The caller has lost or repeated one.
    #[error("message {next} comes next, not {seq}")]
    Seq {
        /// The number that it should have.
        next: u64,
        /// The number that it has.
        seq: u64,
    },
    /// Seal the segment and begin the next one with this message.
    #[error("the segment is full")]
    Full,
}

impl Builder {
    /// An empty window. It begins with message `first_seq`, and its records are counted from `first_record`.
    pub fn new(config: Config, first_seq: u64, first_record: u64) -> Builder {
        let shards = vec![BTreeMap::new(); config.segment_shards.clamp(1, SHARDS_MAX)];
        Builder { config, first_record, first_seq, shards, leaves: Vec::new(), records: 0, bytes: 0 }
    }

    /// Adds the next message.
    ///
    /// # Errors
    /// The message cannot be part of this segment.
    pub fn add(&mut self, message: Message) -> Result<(), AddError> {
        let Message { seq, time_us, bytes } = message;
        let next = self.next_seq();
        if seq != next {
            return Err(AddError::Seq { next, seq });
        }
        let Subject { did, paths } = Subject::of(&bytes)?;
        if did.len() > DID_BYTES_MAX {
            return Err(AddError::Did);
        }
        if self.records + paths.len() > RECORDS_MAX {
            return Err(AddError::Full);
        }
        self.records += paths.len();
        self.bytes += bytes.len();
        self.leaves.push(leaf(seq, &bytes));
        let did = did.to_owned();
        let paths = paths.iter().map(|path| Some(path_hash(path, self.config.path_hash_bits))).collect();
        let shard = shard_of(&did, self.shards.len());
        self.shards[shard].entry(did).or_default().push(Entry { seq, time_us, bytes, paths });
        Ok(())
    }

    /// The number that the next message must have.
    pub fn next_seq(&self) -> u64 {
        self.first_seq + self.leaves.len() as u64
    }

    /// How many bytes of messages it holds. Seal it before they are too many for memory.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Messages from the whole window, with about `len` bytes in total, to train a dictionary from.
    pub fn samples(&self, len: usize) -> Vec<&[u8]> {
        let entries = self.shards.iter().flat_map(BTreeMap::values).flatten();
        entries.step_by(self.bytes.div_ceil(len.max(1)).max(1)).map(|entry| &entry.bytes[..]).collect()
    }

    /// Makes the files of the segment. `None` if it has no messages. The same messages always make the same files, as long
    /// as zstd's version stays.
    pub fn seal(&self, dictionary: Option<&Dictionary>) -> Option<Sealed> {
        let packed = (0..self.shards.len()).map(|shard| self.pack(shard, dictionary)).collect();
        self.assemble(packed, dictionary)
    }

    /// Compresses one shard. That is most of the work of [`Builder::seal`], and shards can be compressed in parallel.
    pub fn pack(&self, shard: usize, dictionary: Option<&Dictionary>) -> Packed {
        let packer = &mut Preset::new(self.config.compression_level as i32, dictionary).packer();
        let mut packed = Packed::new();
        for (did, entries) in &self.shards[shard] {
            for entries in parts(entries, self.config.cluster_bytes) {
                packed.push(did, entries, packer);
            }
        }
        packed
    }

    /// Makes the files from all shards, in their order. `None` if there are no messages.
    pub fn assemble(&self, packed: Vec<Packed>, dictionary: Option<&Dictionary>) -> Option<Sealed> {
        assemble(&self.config, self.first_seq, self.first_record, self.leaves.clone(), packed, dictionary)
    }
}

/// Makes a segment's files from its shards and the hashes of its messages. `None` if there are no messages.
pub(super) fn assemble(
    config: &Config,
    first_seq: u64,
    first_record: u64,
    leaves: Vec<Hash>,
    packed: Vec<Packed>,
    dictionary: Option<&Dictionary>,
) -> Option<Sealed> {
    let last_seq = first_seq + leaves.len().checked_sub(1)? as u64;
    let mut places = vec![0; leaves.len()];
    let mut shards: Vec<Shard> = Vec::new();
    let mut before = 0;
    for Packed { mut shard, places: in_shard } in packed {
        let sorted = shard.sort();
        for (seq, place) in in_shard {
            places[(seq - first_seq) as usize] = before + sorted[place as usize];
        }
        before += shard.index.records.len() as u32;
        shards.push(shard);
    }
    let accounts = || shards.iter().flat_map(|shard| shard.index.clusters.chunk_by(|one, next| one.did == next.did));
    let times = shards.iter().flat_map(|shard| &shard.index.clusters).map(|cluster| cluster.times);
    let manifest = Manifest {
        id: SegmentId { first_seq, edition: 0 },
        first_record,
        seqs: (first_seq, last_seq),
        times: times.reduce(|all, times| (all.0.min(times.0), all.1.max(times.1)))?,
        root: root(&leaves),
        dictionary: dictionary.map(Dictionary::id),
        path_hash_bits: config.path_hash_bits,
        messages: Sum::of(&[]),
        shards: Vec::new(),
        accounts: Accounts::new(accounts().map(|clusters| &*clusters[0].did), accounts().count()),
    };
    let messages = MessagePlaces { places, leaves }.to_bytes();
    Some(Sealed::new(manifest, messages, shards, dictionary.cloned()))
}

impl Packed {
    pub(super) fn new() -> Packed {
        Packed { shard: Shard::default(), places: Vec::new() }
    }

    /// Compresses the next cluster of an account.
    pub(super) fn push(&mut self, did: &str, entries: &[Entry], packer: &mut Packer) {
        let mut place = self.shard.index.records.len() as u32;
        for entry in entries {
            self.places.push((entry.seq, place));
            place += entry.paths.len() as u32;
        }
        self.shard.push(head(did, entries), entries, packer);
    }
}

impl Sealed {
    /// Puts the files together and enters them in the manifest.
    pub(super) fn new(
        manifest: Manifest,
        messages: Vec<u8>,
        shards: Vec<Shard>,
        dictionary: Option<Dictionary>,
    ) -> Sealed {
        let mut sums = Vec::new();
        let mut files = Vec::new();
        for shard in shards {
            let records = shard.index.records.len() as u32;
            let index = if records == 0 { Vec::new() } else { shard.index.to_bytes() };
            sums.push(ShardSums { records, data: shard.sum(), index: Sum::of(&index) });
            files.push([shard.data, index]);
        }
        let manifest = Manifest { messages: Sum::of(&messages), shards: sums, ..manifest };
        Sealed { manifest, messages, shards: files, dictionary }
    }

    /// How many bytes it takes on disk, without the dictionary.
    pub fn disk_bytes(&self) -> usize {
        let files = self.shards.iter().flatten().map(Vec::len).sum::<usize>();
        self.manifest.to_bytes().len() + self.messages.len() + files
    }
}

/// Cuts an account's messages into clusters. The message with which a cluster reaches that length is its last.
fn parts(mut rest: &[Entry], len_min: usize) -> impl Iterator<Item = &[Entry]> {
    std::iter::from_fn(move || {
        let mut len = 0;
        let full = rest.iter().position(|entry| {
            len += entry.bytes.len();
            len >= len_min
        });
        let part = rest.split_off(..full.map_or(rest.len(), |last| last + 1));
        part.filter(|part| !part.is_empty())
    })
}

/// The index's entry for a cluster of these messages.
fn head(did: &str, entries: &[Entry]) -> Cluster {
    let first = &entries[0];
    let last = &entries[entries.len() - 1];
    let times = entries.iter().map(|entry| entry.time_us);
    let times = times.fold((u64::MAX, 0), |(least, most), time_us| (least.min(time_us), most.max(time_us)));
    Cluster { did: did.to_owned(), records: 0..0, seqs: (first.seq, last.seq), times, checksum: 0 }
}
