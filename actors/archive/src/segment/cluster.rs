//! Clusters: the messages of one account, compressed together.
//!
//! ```text
//! number of messages | for each: seq, time, length | the messages, one after the other
//! ```
//!
//! The numbers are LEB128. `seq` and time are the differences from the message before; a clock can step back, so a time's
//! lowest bit is its sign. All of that is one zstd frame. Whoever receives a cluster needs only the dictionary.
//!
//! That is version 1, to which indexes refer. Version 2 (`links.rs`) leaves out hashes before compression.

use super::bytes::{Reader, put_varint};
use super::dictionary::Dictionary;
use super::links;
use super::message::Message;
use std::fmt;
use std::sync::Arc;
use zstd::bulk::{Compressor, Decompressor};
use zstd::dict::{DecoderDictionary, EncoderDictionary};

/// The most bytes of a cluster before compression: the longest message fits in whatever is there already.
pub const CLUSTER_BYTES_MAX: usize = 64 << 20;
/// How much more than the compressed bytes is allocated at first, whatever the frame says about its contents.
const GROWTH: usize = 16;
/// The buffer size for even the shortest frame.
const ALLOCATION_MIN: usize = 64 << 10;

/// Why bytes are not a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClusterError {
    /// Damage, or another dictionary than the one that it was compressed with.
    #[error("the cluster cannot be decompressed with this dictionary")]
    Compression,
    /// It holds more than [`CLUSTER_BYTES_MAX`].
    #[error("the cluster holds more than {CLUSTER_BYTES_MAX} bytes")]
    Length,
    /// The decompressed bytes are not a list of messages.
    #[error("the cluster holds no valid list of messages")]
    Contents,
}

/// A level and a dictionary, prepared for compression. That takes longer than to compress a small cluster, so keep it.
#[derive(Clone)]
pub(super) struct Preset {
    level: i32,
    dictionary: Option<EncoderDictionary<'static>>,
}

/// Compresses clusters.
pub(super) struct Packer(Compressor<'static>);

impl Preset {
    pub fn new(level: i32, dictionary: Option<&Dictionary>) -> Preset {
        // A dictionary is checked when it is made or loaded.
        let dictionary = dictionary.map(|dictionary| EncoderDictionary::copy(dictionary.bytes(), level));
        Preset { level, dictionary }
    }

    pub fn packer(&self) -> Packer {
        let compressor = match &self.dictionary {
            Some(dictionary) => Compressor::with_prepared_dictionary(dictionary),
            None => Compressor::new(self.level),
        };
        Packer(compressor.expect("there is memory for zstd"))
    }
}

impl Packer {
    pub fn pack(&mut self, plain: &[u8]) -> Vec<u8> {
        // The buffer has room for incompressible contents. The copy gives back what was not needed.
        self.0.compress(plain).expect("zstd compresses any bytes").as_slice().to_vec()
    }
}

/// Decompresses clusters that share a dictionary.
#[derive(Clone)]
pub struct Unpacker(Arc<DecoderDictionary<'static>>);

impl fmt::Debug for Preset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Preset")
    }
}

impl fmt::Debug for Packer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Packer")
    }
}

impl fmt::Debug for Unpacker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Unpacker")
    }
}

impl Unpacker {
    /// For clusters that were compressed with this dictionary, or without one.
    pub fn new(dictionary: Option<&Dictionary>) -> Unpacker {
        Unpacker(Arc::new(DecoderDictionary::copy(dictionary.map_or(&[], Dictionary::bytes))))
    }

    /// The messages of a cluster.
    ///
    /// # Errors
    /// It is damaged, too large, or needs another dictionary.
    pub fn unpack(&self, cluster: &[u8]) -> Result<Vec<Message>, ClusterError> {
        let plain = self.plain(cluster)?;
        let messages = split(&plain).ok_or(ClusterError::Contents)?;
        Ok(messages.into_iter().map(|(_, message)| message).collect())
    }

    /// Decompresses a cluster. The buffer grows only while the contents turn out to be as long as the frame says.
    pub(super) fn plain(&self, cluster: &[u8]) -> Result<Vec<u8>, ClusterError> {
        let claimed = Decompressor::upper_bound(cluster).ok_or(ClusterError::Compression)?;
        if claimed > CLUSTER_BYTES_MAX {
            return Err(ClusterError::Length);
        }
        let mut unpacker = Decompressor::with_prepared_dictionary(&self.0).map_err(|_| ClusterError::Compression)?;
        let mut capacity = cluster.len().saturating_mul(GROWTH).max(ALLOCATION_MIN).min(claimed);
        loop {
            let mut plain = Vec::with_capacity(capacity);
            match unpacker.decompress_to_buffer(cluster, &mut plain) {
                Ok(_) => return links::expand(plain).ok_or(ClusterError::Contents),
                Err(_) if capacity < claimed => capacity = capacity.saturating_mul(GROWTH).min(claimed),
                Err(_) => return Err(ClusterError::Compression),
            }
        }
    }
}

/// Puts messages together. Also returns where each one starts.
pub(super) fn join<'m>(messages: impl Iterator<Item = (u64, u64, &'m [u8])> + Clone) -> (Vec<u8>, Vec<u32>) {
    let mut plain = Vec::new();
    put_varint(messages.clone().count() as u64, &mut plain);
    let mut seq_before = 0;
    let mut time_before = 0;
    for (seq, time_us, bytes) in messages.clone() {
        put_varint(seq - seq_before, &mut plain);
        put_varint(fold(time_us.wrapping_sub(time_before)), &mut plain);
        put_varint(bytes.len() as u64, &mut plain);
        seq_before = seq;
        time_before = time_us;
    }
    let mut offsets = Vec::new();
    for (_, _, bytes) in messages {
        offsets.push(u32::try_from(plain.len()).expect("a cluster is shorter than CLUSTER_BYTES_MAX"));
        plain.extend_from_slice(bytes);
    }
    (plain, offsets)
}

/// Takes messages apart. Each comes with the place where it starts.
pub(super) fn split(plain: &[u8]) -> Option<Vec<(u32, Message)>> {
    let mut reader = Reader(plain);
    let mut seq = 0_u64;
    let mut time_us = 0_u64;
    let mut heads = Vec::new();
    for _ in 0..reader.varint()? {
        seq = seq.checked_add(reader.varint()?)?;
        time_us = time_us.wrapping_add(unfold(reader.varint()?));
        heads.push((seq, time_us, usize::try_from(reader.varint()?).ok()?));
    }
    let mut messages = Vec::new();
    for (seq, time_us, len) in heads {
        let offset = u32::try_from(plain.len() - reader.0.len()).ok()?;
        messages.push((offset, Message { seq, time_us, bytes: reader.take(len)?.to_vec() }));
    }
    reader.0.is_empty().then_some(messages)
}

/// Moves the sign of a difference to its lowest bit, so that small steps back are short too.
fn fold(difference: u64) -> u64 {
    (difference << 1) ^ ((difference as i64) >> 63) as u64
}

fn unfold(folded: u64) -> u64 {
    (folded >> 1) ^ (folded & 1).wrapping_neg()
}
