//! Archives of blocks (CARv1): what a commit carries, and how a whole repository is exported.

use std::collections::BTreeMap;
use std::ops::Deref;

use crate::wire::Cid;
use crate::wire::cbor::{Reader, put_array, put_link, put_unsigned};

/// A map of two fields, and the name of its first.
const ROOTS: &[u8; 7] = b"\xa2\x65roots";
/// The name of the header's second field.
const VERSION: &[u8; 8] = b"\x67version";

/// Where a tree finds its blocks. The store may lack some of them.
pub trait Store {
    /// The bytes of a block.
    fn block(&self, cid: &Cid) -> Option<&[u8]>;
}

impl<B: Deref<Target = [u8]>> Store for BTreeMap<Cid, B> {
    fn block(&self, cid: &Cid) -> Option<&[u8]> {
        self.get(cid).map(|block| &block[..])
    }
}

/// The blocks of an archive. Each of them has the hash that its identifier states.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocks<'a> {
    root: Cid,
    /// Sorted by identifier, without duplicates.
    blocks: Vec<(Cid, &'a [u8])>,
}

/// Why bytes are not an archive that can be trusted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CarError {
    /// The header is not that of a CARv1, or does not fit.
    #[error("the archive has no valid header")]
    Header,
    /// The header names no block to start from.
    #[error("the archive has no root")]
    Root,
    /// A block's length is not a valid number, or the archive ends in the middle of a block.
    #[error("the archive is cut off, or states a wrong length")]
    Length,
    /// A block's identifier is not one that the protocol allows.
    #[error("a block in the archive has an invalid CID")]
    Cid,
    /// A block's bytes do not have the hash in its identifier.
    #[error("a block in the archive does not match its CID")]
    Hash,
}

impl<'a> Blocks<'a> {
    /// Reads an archive and checks the hash of each block. Blocks may have any order, occur twice, or be superfluous.
    pub fn read(archive: &'a [u8]) -> Result<Blocks<'a>, CarError> {
        Blocks::read_with(archive, |cid, block| cid.matches(block))
    }

    /// Like [`Self::read`] without the hashing, for callers that prove nothing with the result.
    pub(crate) fn read_unchecked(archive: &'a [u8]) -> Result<Blocks<'a>, CarError> {
        Blocks::read_with(archive, |_, _| true)
    }

    fn read_with(archive: &'a [u8], is_valid: impl Fn(&Cid, &[u8]) -> bool) -> Result<Blocks<'a>, CarError> {
        let mut rest = archive;
        let root = read_header(take(&mut rest).ok_or(CarError::Header)?)?.ok_or(CarError::Root)?;
        let mut blocks = Vec::new();
        while !rest.is_empty() {
            let section = take(&mut rest).ok_or(CarError::Length)?;
            let (cid, block) = section.split_at_checked(Cid::LEN).ok_or(CarError::Cid)?;
            let cid = Cid::from_bytes(cid).map_err(|_| CarError::Cid)?;
            if !is_valid(&cid, block) {
                return Err(CarError::Hash);
            }
            blocks.push((cid, block));
        }
        blocks.sort_unstable_by_key(|block| block.0);
        blocks.dedup_by_key(|block| block.0);
        Ok(Blocks { root, blocks })
    }

    /// The block that the archive is about: a commit.
    pub fn root(&self) -> Cid {
        self.root
    }

    /// The bytes of a block. They live as long as the archive.
    pub fn get(&self, cid: &Cid) -> Option<&'a [u8]> {
        self.blocks.binary_search_by(|block| block.0.cmp(cid)).ok().map(|at| self.blocks[at].1)
    }

    /// All blocks, sorted by identifier.
    pub fn iter(&self) -> impl Iterator<Item = (Cid, &'a [u8])> {
        self.blocks.iter().copied()
    }
}

impl Store for Blocks<'_> {
    fn block(&self, cid: &Cid) -> Option<&[u8]> {
        self.get(cid)
    }
}

/// Writes an archive. The caller vouches that the identifiers fit the blocks.
pub fn write_car<'b>(root: &Cid, blocks: impl IntoIterator<Item = (&'b Cid, &'b [u8])>) -> Vec<u8> {
    write_with(Some(root), blocks)
}

/// Writes an archive without a root, as `getBlocks` returns it.
pub(crate) fn write_rootless_car<'b>(blocks: impl IntoIterator<Item = (&'b Cid, &'b [u8])>) -> Vec<u8> {
    write_with(None, blocks)
}

fn write_with<'b>(root: Option<&Cid>, blocks: impl IntoIterator<Item = (&'b Cid, &'b [u8])>) -> Vec<u8> {
    let mut header = ROOTS.to_vec();
    put_array(root.is_some().into(), &mut header);
    if let Some(root) = root {
        put_link(root, &mut header);
    }
    header.extend_from_slice(VERSION);
    put_unsigned(1, &mut header);
    let mut out = Vec::new();
    put_len(header.len(), &mut out);
    out.extend_from_slice(&header);
    for (cid, block) in blocks {
        put_len(Cid::LEN + block.len(), &mut out);
        out.extend_from_slice(cid.as_bytes());
        out.extend_from_slice(block);
    }
    out
}

/// The first root. An archive may name more of them; they have no meaning here.
pub(crate) fn read_header(header: &[u8]) -> Result<Option<Cid>, CarError> {
    let mut reader = Reader::new(header);
    let mut read = || {
        reader.expect(ROOTS)?;
        let count = reader.array()?;
        let mut root = None;
        for _ in 0..count {
            let cid = reader.link()?.get();
            root = root.or(Some(cid));
        }
        reader.expect(VERSION)?;
        (reader.unsigned()? == 1 && reader.rest().is_empty()).then_some(root)
    };
    read().ok_or(CarError::Header)
}

/// Takes what follows a length (LEB128) from the front.
pub(crate) fn take<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let mut len = 0;
    // Five bytes state up to 32 GiB, more than any archive in memory.
    for (at, byte) in rest.iter().enumerate().take(5) {
        len |= u64::from(byte & 0x7f) << (7 * at);
        if byte & 0x80 == 0 {
            let (taken, after) = rest[at + 1..].split_at_checked(usize::try_from(len).ok()?)?;
            *rest = after;
            return Some(taken);
        }
    }
    None
}

fn put_len(mut len: usize, out: &mut Vec<u8>) {
    while len >= 0x80 {
        out.push(len as u8 | 0x80);
        len >>= 7;
    }
    out.push(len as u8);
}
