//! Dictionaries: what most messages have in common, so that even an account's only message compresses well.

use super::merkle::Hash;
use super::vocabulary::VOCABULARY;
use serde::{Deserialize, Serialize};
use std::fmt;
use zstd::dict::{DecoderDictionary, from_samples};

/// The longest dictionary. zstd's own tool makes them half as long by default.
pub const DICTIONARY_BYTES_MAX: usize = 256 << 10;

/// A dictionary for zstd. Segments name it by its id, and it has a file of its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dictionary {
    id: DictionaryId,
    bytes: Vec<u8>,
}

/// The BLAKE3 hash of a dictionary.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DictionaryId(pub Hash);

impl Dictionary {
    /// At most `len` bytes of the protocol's own vocabulary; `None` for 0. It contains nothing from any account.
    pub fn standard(len: usize) -> Option<Dictionary> {
        let bytes = &VOCABULARY[VOCABULARY.len().saturating_sub(len)..];
        Dictionary::new(bytes.to_vec()).filter(|_| len > 0)
    }

    pub(super) fn is_standard(&self) -> bool {
        VOCABULARY.ends_with(&self.bytes)
    }

    /// Trains a dictionary of at most `len` bytes. The same samples always make the same one, as long as zstd's version
    /// stays. `None` if there are too few samples: about a hundred times `len` is enough.
    ///
    /// The result quotes the samples, and keeps doing so after they are deleted. The store uses [`Dictionary::standard`].
    pub fn train(samples: &[&[u8]], len: usize) -> Option<Dictionary> {
        from_samples(samples, len.min(DICTIONARY_BYTES_MAX)).ok().and_then(Dictionary::new)
    }

    /// A dictionary that was made elsewhere. Any text will do, as long as messages repeat parts of it. `None` if it is too
    /// long, or damaged.
    pub fn new(bytes: Vec<u8>) -> Option<Dictionary> {
        let is_usable = bytes.len() <= DICTIONARY_BYTES_MAX && DecoderDictionary::try_copy(&bytes).is_ok();
        is_usable.then(|| Dictionary { id: DictionaryId(*blake3::hash(&bytes).as_bytes()), bytes })
    }

    /// Its name.
    pub fn id(&self) -> DictionaryId {
        self.id
    }

    /// Its contents, which any zstd can use.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

impl fmt::Display for DictionaryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&blake3::Hash::from(self.0).to_hex())
    }
}

impl fmt::Debug for DictionaryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
