//! Where each message of a segment is, and its hash, in the order of the stream.
//!
//! ```text
//! for each message: the place of its first record in the segment (4) | its leaf (32)
//! ```
//!
//! The hashes stay when messages are removed. So proofs for all others stay valid.

use super::merkle::Hash;

/// The contents of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessagePlaces {
    /// The place of each message's first record.
    pub places: Vec<u32>,
    /// The hash of each message.
    pub leaves: Vec<Hash>,
}

impl MessagePlaces {
    /// Bytes for each message.
    const LEN: usize = 36;

    /// The file.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut file = Vec::with_capacity(self.places.len() * MessagePlaces::LEN);
        for (place, leaf) in self.places.iter().zip(&self.leaves) {
            file.extend_from_slice(&place.to_le_bytes());
            file.extend_from_slice(leaf);
        }
        file
    }

    /// Reads a file. `None` if it is cut off.
    pub fn read(file: &[u8]) -> Option<MessagePlaces> {
        let (entries, rest) = file.as_chunks::<{ MessagePlaces::LEN }>();
        let split = |[a, b, c, d, leaf @ ..]: &[u8; 36]| (u32::from_le_bytes([*a, *b, *c, *d]), *leaf);
        let (places, leaves) = entries.iter().map(split).unzip();
        rest.is_empty().then_some(MessagePlaces { places, leaves })
    }
}
