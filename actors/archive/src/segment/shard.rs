//! Builds the two files of a shard, cluster by cluster.

use super::bytes::short_hash;
use super::cluster::{Packer, join};
use super::index::{Cluster, Index, Record};
use super::links::shrink;
use super::manifest::Sum;

/// A message on its way into a cluster.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub seq: u64,
    pub time_us: u64,
    /// The message; empty if it was removed.
    pub bytes: Vec<u8>,
    /// The hash of each record's path; none if the record was removed.
    pub paths: Vec<Option<u64>>,
}

/// A shard that is being built.
#[derive(Clone, Debug, Default)]
pub(super) struct Shard {
    /// The end of the data file. What precedes it is in a [draft](super::Draft).
    pub data: Vec<u8>,
    pub index: Index,
    /// Has hashed what is in the draft.
    drafted: blake3::Hasher,
}

impl Shard {
    /// Hands over the data that is in memory, for the draft.
    pub fn take_data(&mut self) -> Vec<u8> {
        self.drafted.update(&self.data);
        std::mem::take(&mut self.data)
    }

    /// The length and hash of the whole data file.
    pub fn sum(&self) -> Sum {
        Sum { len: self.data_len(), hash: *self.drafted.clone().update(&self.data).finalize().as_bytes() }
    }

    fn data_len(&self) -> u64 {
        self.drafted.count() + self.data.len() as u64
    }

    /// Sorts the index by DID, as its format requires; the data stays in place. Returns the new place of each record.
    pub fn sort(&mut self) -> Vec<u32> {
        let unsorted = std::mem::take(&mut self.index.records);
        let mut places = vec![0; unsorted.len()];
        self.index.clusters.sort_by(|one, other| one.did.cmp(&other.did));
        for cluster in &mut self.index.clusters {
            let start = self.index.records.len() as u32;
            for old in cluster.records.clone() {
                places[old as usize] = self.index.records.len() as u32;
                self.index.records.push(unsorted[old as usize]);
            }
            cluster.records = start..self.index.records.len() as u32;
        }
        places
    }

    /// Adds the next cluster of an account. The entry says whose it is, and the first and last `seq` and time; everything else
    /// in it is replaced.
    pub fn push(&mut self, cluster: Cluster, entries: &[Entry], packer: &mut Packer) {
        let kept = entries.iter().filter(|entry| !entry.bytes.is_empty());
        let (plain, offsets) = join(kept.map(|entry| (entry.seq, entry.time_us, &entry.bytes[..])));
        let packed = if offsets.is_empty() { Vec::new() } else { packer.pack(&shrink(plain, &offsets)) };
        let mut offsets = offsets.into_iter();
        let mut records = Vec::new();
        for Entry { bytes, paths, .. } in entries {
            let inner_off = if bytes.is_empty() { 0 } else { offsets.next().expect("each kept message has a place") };
            records.extend(paths.iter().map(|path| match path {
                Some(path_hash) => {
                    Record { inner_off, i_len: bytes.len() as u32, path_hash: *path_hash, ..Record::default() }
                }
                None => Record { inner_off, ..Record::default() },
            }));
        }
        self.push_packed(cluster, &records, &packed);
    }

    /// Adds a cluster that is compressed already, with its records.
    pub fn push_packed(&mut self, cluster: Cluster, records: &[Record], packed: &[u8]) {
        let bin_off = self.data_len();
        let c_len = packed.len() as u32;
        let start = self.index.records.len() as u32;
        self.index.records.extend(records.iter().map(|record| Record { bin_off, c_len, ..*record }));
        let records = start..self.index.records.len() as u32;
        self.index.clusters.push(Cluster { records, checksum: short_hash(packed), ..cluster });
        self.data.extend_from_slice(packed);
    }
}
