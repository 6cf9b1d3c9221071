//! Builds a segment in steps, from a window that grows meanwhile. Unlike a [`Builder`](super::Builder), it copies no window.

use super::builder::{Packed, assemble};
use super::cluster::Preset;
use super::manifest::{SHARDS_MAX, path_hash, shard_of};
use super::merkle::{Hash, leaf};
use super::shard::Entry;
use super::{AddError, Config, Dictionary, Draft, Folder, Message, Sealed, SegmentError, Subject};
use crate::budget::Budget;
use contract::Disk;

/// A cluster also ends once it has this many records, as a repair's message does. No step can handle less than a cluster, and
/// replacing one record reads all of it.
const CLUSTER_RECORDS: usize = atproto::wire::frame::OPS_MAX;

/// The messages that become a segment.
pub(crate) trait Unsealed {
    /// The message with that number.
    fn get(&self, seq: u64) -> Option<&Message>;

    /// The messages of an account from that number on, oldest first.
    fn since(&self, did: &str, seq: u64) -> impl Iterator<Item = &Message>;
}

/// A segment that is being built.
#[derive(Clone, Debug)]
pub(crate) struct Sealing {
    config: Config,
    dictionary: Option<Dictionary>,
    first_seq: u64,
    /// The hash of each message that is in a cluster.
    leaves: Vec<Option<Hash>>,
    /// All messages before this place are in clusters.
    next: usize,
    shards: Vec<Packed>,
    pub draft: Draft,
}

impl Sealing {
    pub fn new(config: Config, dictionary: Option<Dictionary>, first_seq: u64) -> Sealing {
        let shards = vec![Packed::new(); config.segment_shards.clamp(1, SHARDS_MAX)];
        Sealing { config, dictionary, first_seq, leaves: Vec::new(), next: 0, shards, draft: Draft::default() }
    }

    /// Compresses further clusters, and returns whether they hold all messages now.
    pub fn advance(&mut self, window: &impl Unsealed, budget: &mut Budget) -> Result<bool, AddError> {
        let packer = &mut Preset::new(self.config.compression_level as i32, self.dictionary.as_ref()).packer();
        while let Some(first) = window.get(self.first_seq + self.next as u64) {
            if self.leaves.get(self.next).is_none_or(Option::is_none) {
                if budget.is_spent() {
                    return Ok(false);
                }
                let did = Subject::of(&first.bytes)?.did;
                let entries = self.take_cluster(window.since(did, first.seq), budget)?;
                let shard = shard_of(did, self.shards.len());
                self.shards[shard].push(did, &entries, packer);
            }
            self.next += 1;
        }
        Ok(true)
    }

    /// Hashes and returns as many of these messages as make one cluster.
    fn take_cluster<'m>(
        &mut self,
        mut messages: impl Iterator<Item = &'m Message>,
        budget: &mut Budget,
    ) -> Result<Vec<Entry>, AddError> {
        let mut entries = Vec::new();
        let mut len = 0;
        let mut records = 0;
        while (entries.is_empty() || len < self.config.cluster_bytes)
            && records < CLUSTER_RECORDS
            && let Some(Message { seq, time_us, bytes }) = messages.next().cloned()
        {
            len += bytes.len();
            budget.spend(Budget::of_message(bytes.len()));
            let place = (seq - self.first_seq) as usize;
            self.leaves.resize(self.leaves.len().max(place + 1), None);
            self.leaves[place] = Some(leaf(seq, &bytes));
            let paths = Subject::of(&bytes)?.paths;
            records += paths.len();
            let paths = paths.iter().map(|path| Some(path_hash(path, self.config.path_hash_bits))).collect();
            entries.push(Entry { seq, time_us, bytes, paths });
        }
        Ok(entries)
    }

    /// See [`Draft::spill`].
    pub fn spill(&mut self, bytes_max: usize, folder: &Folder, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        self.draft.spill(self.first_seq, self.shards.iter_mut().map(|it| &mut it.shard), bytes_max, folder, disk)
    }

    /// The draft, and the files that complete it.
    pub fn finish(self, first_record: u64) -> (Draft, Sealed) {
        let leaves = self.leaves.into_iter().map(|leaf| leaf.expect("all messages are in clusters")).collect();
        let sealed =
            assemble(&self.config, self.first_seq, first_record, leaves, self.shards, self.dictionary.as_ref());
        (self.draft, sealed.expect("an empty window is not sealed"))
    }
}
