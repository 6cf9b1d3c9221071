//! Builds the two files of a shard, cluster by cluster.

use super::bytes::short_hash;
use super::cluster::{Packer, join};
use super::index::{Cluster, Index, Record};
use super::links::shrink;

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
#[derive(Debug)]
pub(super) struct Shard {
    packer: Packer,
    pub data: Vec<u8>,
    pub index: Index,
}

impl Shard {
    pub fn new(packer: Packer) -> Shard {
        Shard { packer, data: Vec::new(), index: Index::default() }
    }

    /// Adds a cluster. Clusters come sorted by DID, then by `seq`. The entry says whose it is, and the first and last `seq`
    /// and time; everything else in it is replaced.
    pub fn push(&mut self, cluster: Cluster, entries: &[Entry]) {
        self.push_with(cluster, entries, None);
    }

    /// Like [`Shard::push`], and saves the compression if the caller has the `packed` cluster.
    pub fn push_with(&mut self, cluster: Cluster, entries: &[Entry], packed: Option<Vec<u8>>) {
        let kept = entries.iter().filter(|entry| !entry.bytes.is_empty());
        let (plain, offsets) = join(kept.map(|entry| (entry.seq, entry.time_us, &entry.bytes[..])));
        let packed = if offsets.is_empty() {
            Vec::new()
        } else {
            packed.unwrap_or_else(|| self.packer.pack(&shrink(plain, &offsets)))
        };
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
        let bin_off = self.data.len() as u64;
        let c_len = packed.len() as u32;
        let start = self.index.records.len() as u32;
        self.index.records.extend(records.iter().map(|record| Record { bin_off, c_len, ..*record }));
        let records = start..self.index.records.len() as u32;
        self.index.clusters.push(Cluster { records, checksum: short_hash(packed), ..cluster });
        self.data.extend_from_slice(packed);
    }
}
