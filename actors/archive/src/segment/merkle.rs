//! Proofs that a message is part of a segment.
//!
//! The leaves are the messages in the order of the stream. Each level pairs its hashes from the left; one that is left
//! over moves up as it is. All hashes are BLAKE3, and a first byte says what was hashed, so that a node can never pass
//! for a message:
//!
//! ```text
//! leaf = hash(0, seq, message)    node = hash(1, left, right)    root = hash(2, number of leaves, last node)
//! ```
//!
//! Numbers have 8 bytes, little endian. `examples/verify-proof.rs` checks a proof without this crate.

use serde::{Deserialize, Serialize};

/// A BLAKE3 hash.
pub type Hash = [u8; 32];

/// The kind of input to a hash.
#[derive(Clone, Copy)]
enum Kind {
    Leaf = 0,
    Node = 1,
    Root = 2,
}

/// A message with everything that leads from it to the root of its segment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// The message's number in the archive.
    pub seq: u64,
    /// Which leaf of the segment it is, from 0.
    pub index: u64,
    /// How many leaves the segment has.
    pub count: u64,
    /// The hashes beside the way up, lowest first.
    pub siblings: Vec<Hash>,
    /// The message as it was received.
    pub message: Vec<u8>,
}

/// The hash of a message.
pub fn leaf(seq: u64, message: &[u8]) -> Hash {
    hash(Kind::Leaf, &seq.to_le_bytes(), message)
}

/// The root over all leaves of a segment. There is at least one.
pub fn root(leaves: &[Hash]) -> Hash {
    let mut level = leaves.to_vec();
    while level.len() > 1 {
        level = above(&level);
    }
    hash(Kind::Root, &(leaves.len() as u64).to_le_bytes(), &level[0])
}

/// The hashes beside the way from one leaf up to the root, lowest first.
pub fn siblings(leaves: &[Hash], mut index: usize) -> Vec<Hash> {
    let mut level = leaves.to_vec();
    let mut siblings = Vec::new();
    while level.len() > 1 {
        siblings.extend(level.get(index ^ 1));
        level = above(&level);
        index /= 2;
    }
    siblings
}

impl Proof {
    /// Whether the message is part of the segment with this root.
    pub fn is_valid(&self, root: &Hash) -> bool {
        self.root().is_some_and(|led_to| led_to == *root)
    }

    /// The root that the proof leads to; none if it has too many or too few hashes.
    fn root(&self) -> Option<Hash> {
        let mut index = self.index;
        let mut width = self.count;
        if index >= width {
            return None;
        }
        let mut hash_here = leaf(self.seq, &self.message);
        let mut siblings = self.siblings.iter();
        while width > 1 {
            if index ^ 1 < width {
                let sibling = siblings.next()?;
                let (left, right) = if index.is_multiple_of(2) { (&hash_here, sibling) } else { (sibling, &hash_here) };
                hash_here = hash(Kind::Node, left, right);
            }
            index /= 2;
            width = width.div_ceil(2);
        }
        siblings.next().is_none().then(|| hash(Kind::Root, &self.count.to_le_bytes(), &hash_here))
    }

    /// The proof as a file: `seq`, index, count, number of hashes (8 bytes each), the hashes, then the message.
    pub fn to_bytes(&self) -> Vec<u8> {
        let numbers = [self.seq, self.index, self.count, self.siblings.len() as u64];
        [&numbers.map(u64::to_le_bytes).concat()[..], &self.siblings.concat(), &self.message].concat()
    }
}

fn above(level: &[Hash]) -> Vec<Hash> {
    let join = |pair: &[Hash]| pair.get(1).map_or(pair[0], |right| hash(Kind::Node, &pair[0], right));
    level.chunks(2).map(join).collect()
}

fn hash(kind: Kind, first: &[u8], second: &[u8]) -> Hash {
    *blake3::Hasher::new().update(&[kind as u8]).update(first).update(second).finalize().as_bytes()
}
