//! Content identifiers: the hash of a block of data, with a prefix that says how to read it.
//!
//! The protocol uses one version, one hash and two codecs, so an identifier always has 36 bytes. A fixed array is
//! cheaper to copy and compare than a general CID.

use std::fmt::{self, Debug, Display, Formatter};
use std::str::FromStr;

use data_encoding::BASE32_NOPAD;
use ipld_core::cid::serde::CID_SERDE_PRIVATE_IDENTIFIER;
use serde::de::{Deserialize, Deserializer, Error, Visitor};
use serde::ser::{Serialize, Serializer};
use serde_bytes::Bytes;
use sha2::{Digest, Sha256};

/// In a simulation, each node hashes the same blocks.
pub(super) fn sha256(bytes: &[u8]) -> [u8; 32] {
    component::memo::memoized([bytes], |[bytes]| Sha256::digest(bytes).into())
}

/// The identifier of a commit, tree node, record or blob: CIDv1 with SHA-256, of DAG-CBOR or raw bytes.
///
/// Its serde form is a DAG-CBOR link. JSON has no links: write the text form there.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Cid([u8; Cid::LEN]);

/// Why bytes or text are not an identifier that the protocol allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CidError {
    /// The binary form has another length.
    #[error("a CID has 36 bytes")]
    Length,
    /// Another version, codec or hash function.
    #[error("the CID is not version 1 with SHA-256 of DAG-CBOR or raw bytes")]
    Kind,
    /// Another base, other letters or another length.
    #[error("the text of a CID is `b` and lower-case base32")]
    Text,
}

impl Cid {
    /// The length of the binary form.
    pub const LEN: usize = 36;
    /// Version 1, DAG-CBOR, SHA-256, 32 bytes of hash.
    const CBOR: [u8; 4] = [0x01, 0x71, 0x12, 0x20];
    /// Version 1, raw bytes, SHA-256, 32 bytes of hash.
    const RAW: [u8; 4] = [0x01, 0x55, 0x12, 0x20];
    /// The length of the text after its first letter.
    const DIGITS: usize = 58;

    /// The identifier of a DAG-CBOR block: a commit, a tree node, a record or an operation of the directory.
    pub fn of_cbor(bytes: &[u8]) -> Cid {
        Cid::new(Cid::CBOR, sha256(bytes))
    }

    /// The identifier of a blob.
    pub fn of_raw(bytes: &[u8]) -> Cid {
        Cid::new(Cid::RAW, sha256(bytes))
    }

    /// Reads the binary form. Other versions, codecs and hashes are errors.
    pub fn from_bytes(bytes: &[u8]) -> Result<Cid, CidError> {
        CidRef::new(bytes).map(CidRef::get)
    }

    /// Reads the text form, which starts with `b`.
    pub fn parse(text: &str) -> Result<Cid, CidError> {
        let digits: &[u8; Cid::DIGITS] =
            text.strip_prefix('b').and_then(|digits| digits.as_bytes().try_into().ok()).ok_or(CidError::Text)?;
        if digits.iter().any(u8::is_ascii_uppercase) {
            return Err(CidError::Text);
        }
        let mut bytes = [0; Cid::LEN];
        BASE32_NOPAD.decode_mut(&digits.to_ascii_uppercase(), &mut bytes).map_err(|_| CidError::Text)?;
        Cid::from_bytes(&bytes)
    }

    /// The binary form.
    pub fn as_bytes(&self) -> &[u8; Cid::LEN] {
        &self.0
    }

    /// Whether these are the bytes that the identifier stands for.
    pub fn matches(&self, bytes: &[u8]) -> bool {
        self.0[4..] == sha256(bytes)
    }

    fn new(prefix: [u8; 4], hash: [u8; 32]) -> Cid {
        let mut bytes = [0; Cid::LEN];
        bytes[..4].copy_from_slice(&prefix);
        bytes[4..].copy_from_slice(&hash);
        Cid(bytes)
    }
}

/// An identifier where it stands in a block. Nodes of trees consist of them, and copying each one through several
/// results doubles the time to read a node.
#[derive(Clone, Copy)]
pub(super) struct CidRef<'a>(&'a [u8; Cid::LEN]);

impl<'a> CidRef<'a> {
    #[inline]
    pub fn new(bytes: &'a [u8]) -> Result<CidRef<'a>, CidError> {
        let bytes: &[u8; Cid::LEN] = bytes.try_into().map_err(|_| CidError::Length)?;
        let known = matches!(bytes.first_chunk(), Some(&(Cid::CBOR | Cid::RAW)));
        if known { Ok(CidRef(bytes)) } else { Err(CidError::Kind) }
    }

    #[inline]
    pub fn get(self) -> Cid {
        Cid(*self.0)
    }
}

impl Display for Cid {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        write!(formatter, "b{}", BASE32_NOPAD.encode(&self.0).to_ascii_lowercase())
    }
}

impl Debug for Cid {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        Display::fmt(self, formatter)
    }
}

impl FromStr for Cid {
    type Err = CidError;

    fn from_str(text: &str) -> Result<Cid, CidError> {
        Cid::parse(text)
    }
}

impl Serialize for Cid {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(CID_SERDE_PRIVATE_IDENTIFIER, Bytes::new(&self.0))
    }
}

impl<'de> Deserialize<'de> for Cid {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Cid, D::Error> {
        deserializer.deserialize_newtype_struct(CID_SERDE_PRIVATE_IDENTIFIER, Link)
    }
}

/// Reads a link. The codec first reports the link, then the bytes in it; plain bytes are not a link.
struct Link;

impl<'de> Visitor<'de> for Link {
    type Value = Cid;

    fn expecting(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        formatter.write_str("a link to a block")
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<Cid, D::Error> {
        deserializer.deserialize_bytes(LinkBytes)
    }
}

struct LinkBytes;

impl Visitor<'_> for LinkBytes {
    type Value = Cid;

    fn expecting(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        formatter.write_str("the bytes of a CID")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Cid, E> {
        Cid::from_bytes(bytes).map_err(E::custom)
    }
}
