//! The index of a shard: a record for each change to find it by its path, and a directory of the accounts.
//!
//! ```text
//! number of records (4) | records (28 bytes each) | directory
//!
//! record     bin_off (8) | c_len (4) | inner_off (4) | i_len (4) | path_hash (8)
//! directory  for each cluster, sorted by DID:
//!            length of the DID (2) | DID | records (4) | first and last seq (8 + 8) | first and last time (8 + 8)
//!            | checksum of the compressed bytes (8)
//! ```
//!
//! A record does not say which account it belongs to; its place in the directory does. The hash of a path only narrows
//! a search. Once a message is removed, its records are empty, and those of others keep their places.

use super::bytes::Reader;
use std::ops::Range;

/// The longest DID that the protocol allows.
pub const DID_BYTES_MAX: usize = 2_048;

/// Where one record of a message is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// Where its cluster starts in the data file.
    pub bin_off: u64,
    /// The compressed length of the cluster; 0 if all of its messages were removed.
    pub c_len: u32,
    /// Where its message starts in the decompressed cluster; 0 if the message was removed.
    pub inner_off: u32,
    /// The length of the message; 0 if the record was removed.
    pub i_len: u32,
    /// A hash of the record's path.
    pub path_hash: u64,
}

/// An entry of the directory: some or all messages of one account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// The account.
    pub did: String,
    /// Its records, by their places in the shard.
    pub records: Range<u32>,
    /// The first and last `seq`, of removed messages too.
    pub seqs: (u64, u64),
    /// The earliest and latest time, of removed messages too.
    pub times: (u64, u64),
    /// A checksum of the compressed bytes.
    pub checksum: u64,
}

/// The index of one shard.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Index {
    /// In the order of their numbers.
    pub records: Vec<Record>,
    /// Sorted by DID, then by `seq`. Each has at least one record.
    pub clusters: Vec<Cluster>,
}

impl Record {
    /// The length in the file.
    pub const LEN: usize = 28;

    fn put(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.bin_off.to_le_bytes());
        out.extend_from_slice([self.c_len, self.inner_off, self.i_len].map(u32::to_le_bytes).as_flattened());
        out.extend_from_slice(&self.path_hash.to_le_bytes());
    }

    fn read(reader: &mut Reader<'_>) -> Option<Record> {
        Some(Record {
            bin_off: reader.u64()?,
            c_len: reader.u32()?,
            inner_off: reader.u32()?,
            i_len: reader.u32()?,
            path_hash: reader.u64()?,
        })
    }
}

impl Index {
    /// The records of a cluster.
    pub fn records(&self, cluster: &Cluster) -> &[Record] {
        &self.records[cluster.records.start as usize..cluster.records.end as usize]
    }

    /// Which clusters belong to an account.
    pub fn clusters_of(&self, did: &str) -> Range<usize> {
        let from = self.clusters.partition_point(|cluster| *cluster.did < *did);
        from..from + self.clusters[from..].partition_point(|cluster| *cluster.did == *did)
    }

    /// Which cluster a record belongs to.
    pub fn cluster_with(&self, record: u32) -> Option<usize> {
        let at = self.clusters.partition_point(|cluster| cluster.records.end <= record);
        (at < self.clusters.len()).then_some(at)
    }

    /// The index as a file.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut out = (self.records.len() as u32).to_le_bytes().to_vec();
        for record in &self.records {
            record.put(&mut out);
        }
        for Cluster { did, records, seqs, times, checksum } in &self.clusters {
            out.extend_from_slice(&(did.len() as u16).to_le_bytes());
            out.extend_from_slice(did.as_bytes());
            out.extend_from_slice(&(records.end - records.start).to_le_bytes());
            let numbers = [seqs.0, seqs.1, times.0, times.1, *checksum];
            out.extend_from_slice(numbers.map(u64::to_le_bytes).as_flattened());
        }
        out
    }

    /// Reads a file. `None` if it is not an index.
    pub fn read(file: &[u8]) -> Option<Index> {
        let mut reader = Reader(file);
        let count = reader.u32()?;
        let mut index = Index::default();
        for _ in 0..count {
            index.records.push(Record::read(&mut reader)?);
        }
        let mut start = 0_u32;
        while !reader.0.is_empty() {
            let cluster = Cluster::read(start, &mut reader)?;
            start = cluster.records.end;
            let is_sorted = |last: &Cluster| (&last.did, last.seqs.1) < (&cluster.did, cluster.seqs.0);
            if start > count || !index.clusters.last().is_none_or(is_sorted) {
                return None;
            }
            index.clusters.push(cluster);
        }
        let is_whole = |cluster: &Cluster| {
            let records = index.records(cluster);
            records.iter().all(|record| (record.bin_off, record.c_len) == (records[0].bin_off, records[0].c_len))
        };
        (start == count && index.clusters.iter().all(is_whole)).then_some(index)
    }
}

impl Cluster {
    /// Reads an entry whose records begin at `start`.
    fn read(start: u32, reader: &mut Reader<'_>) -> Option<Cluster> {
        let len = usize::from(reader.u16()?);
        let did = str::from_utf8(reader.take(len)?).ok()?.to_owned();
        let records = start..start.checked_add(reader.u32()?)?;
        let seqs = (reader.u64()?, reader.u64()?);
        let times = (reader.u64()?, reader.u64()?);
        let is_valid = !records.is_empty() && seqs.0 <= seqs.1 && times.0 <= times.1;
        is_valid.then_some(Cluster { did, records, seqs, times, checksum: reader.u64()? })
    }
}
