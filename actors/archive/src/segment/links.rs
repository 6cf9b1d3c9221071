//! Version 2 of a cluster: version 1 without the hashes that can be computed from it.
//!
//! Hashes do not compress, and are most of a compressed commit. Those of the cluster's own blocks are left out. The others move
//! to the end, so that they do not interrupt repeated structure.
//!
//! ```text
//! 0 | 2 | length of the text | text | digests (32 bytes each)
//! ```
//!
//! Version 1 never starts with 0. Numbers are LEB128. In the text, the first three bytes of a CID start a token:
//!
//! | next byte | stands for |
//! |---|---|
//! | 0 | those three bytes |
//! | 1, then `n` | the CID of the cluster's block `n`, counted from 0 |
//! | 2, then `len` | the length and CID that precede a block of `len` bytes in a CAR |
//! | 32 | a CID with the next digest |

use super::bytes::{Reader, put_varint};
use super::cluster::CLUSTER_BYTES_MAX;
use atproto::wire::{Blocks, Cid, Frame};
use std::collections::BTreeMap;
use std::ops::Range;

const VERSION: &[u8] = &[0, 2];
/// CIDv1, DAG-CBOR, SHA-256.
const PREFIX: &[u8] = &[0x01, 0x71, 0x12];
const ESCAPE: u8 = 0;
const LINK: u8 = 1;
const BLOCK: u8 = 2;
const DIGEST: u8 = 32;
const DIGEST_BYTES: usize = 32;

/// Converts a cluster of version 1, whose messages start at `offsets`. Returns it unchanged unless it would come back exactly.
pub(super) fn shrink(plain: Vec<u8>, offsets: &[u32]) -> Vec<u8> {
    let blocks = find_blocks(&plain, offsets);
    // The first of equal blocks wins, so that repeated nodes have equal text.
    let numbers = blocks.iter().enumerate().rev().map(|(number, it)| (&plain[it.start - Cid::LEN..it.start], number));
    let mut writer = Writer { numbers: numbers.collect(), text: Vec::new(), digests: Vec::new() };
    let mut done = 0;
    for block in &blocks {
        writer.copy(&plain[done..block.start - Cid::LEN - section_length(block.len()).len()]);
        writer.token(BLOCK, Some(block.len()));
        writer.copy(&plain[block.clone()]);
        done = block.end;
    }
    writer.copy(&plain[done..]);
    let mut shrunk = VERSION.to_vec();
    put_varint(writer.text.len() as u64, &mut shrunk);
    shrunk.extend(writer.text);
    shrunk.extend(writer.digests);
    if shrunk.len() < plain.len() && restore(&shrunk[VERSION.len()..]).as_ref() == Some(&plain) {
        shrunk
    } else {
        plain
    }
}

/// Converts a cluster of either version to version 1. `None` if it is invalid.
pub(super) fn expand(cluster: Vec<u8>) -> Option<Vec<u8>> {
    match cluster.strip_prefix(VERSION) {
        Some(rest) => restore(rest),
        None => Some(cluster),
    }
}

/// The DAG-CBOR blocks of all valid CARs, in order.
fn find_blocks(plain: &[u8], offsets: &[u32]) -> Vec<Range<usize>> {
    let starts = offsets.iter().map(|offset| *offset as usize);
    let mut found = Vec::new();
    for (start, end) in starts.clone().zip(starts.skip(1).chain([plain.len()])) {
        let car = match Frame::decode(&plain[start..end]) {
            Ok(Frame::Commit(event)) => event.blocks,
            Ok(Frame::Sync(event)) => event.blocks,
            _ => continue,
        };
        for (cid, block) in Blocks::read(car).iter().flat_map(Blocks::iter) {
            let at = block.as_ptr().addr() - plain.as_ptr().addr();
            found.extend(cid.as_bytes().starts_with(PREFIX).then_some(at..at + block.len()));
        }
    }
    found.sort_by_key(|block| block.start);
    found
}

fn section_length(block_len: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    put_varint((Cid::LEN + block_len) as u64, &mut bytes);
    bytes
}

fn find_prefix(bytes: &[u8]) -> Option<usize> {
    memchr::memchr_iter(PREFIX[0], bytes).find(|at| bytes[*at..].starts_with(PREFIX))
}

struct Writer<'p> {
    /// The number of each block, by CID.
    numbers: BTreeMap<&'p [u8], usize>,
    text: Vec<u8>,
    digests: Vec<u8>,
}

impl Writer<'_> {
    fn token(&mut self, kind: u8, number: Option<usize>) {
        self.text.extend_from_slice(PREFIX);
        self.text.push(kind);
        if let Some(number) = number {
            put_varint(number as u64, &mut self.text);
        }
    }

    fn copy(&mut self, mut rest: &[u8]) {
        while let Some(at) = find_prefix(rest) {
            self.text.extend_from_slice(&rest[..at]);
            let cid = rest.get(at..at + Cid::LEN).filter(|cid| cid[PREFIX.len()] == DIGEST);
            match (cid, cid.and_then(|cid| self.numbers.get(cid))) {
                (None, _) => self.token(ESCAPE, None),
                (Some(_), Some(&number)) => self.token(LINK, Some(number)),
                (Some(cid), None) => {
                    self.token(DIGEST, None);
                    self.digests.extend_from_slice(&cid[Cid::LEN - DIGEST_BYTES..]);
                }
            }
            rest = &rest[at + cid.unwrap_or(PREFIX).len()..];
        }
        self.text.extend_from_slice(rest);
    }
}

/// A place for the CID of a block.
struct Hole {
    at: usize,
    target: usize,
    /// The block that contains it.
    owner: Option<usize>,
}

fn restore(shrunk: &[u8]) -> Option<Vec<u8>> {
    let number = |reader: &mut Reader<'_>| usize::try_from(reader.varint()?).ok().filter(|it| *it <= CLUSTER_BYTES_MAX);
    let mut digests = Reader(shrunk);
    let len = number(&mut digests)?;
    let mut text = Reader(digests.take(len)?);
    let mut plain = Vec::with_capacity(2 * shrunk.len());
    let mut holes = Vec::new();
    let mut blocks = Vec::<Range<usize>>::new();
    while let Some(at) = find_prefix(text.0).filter(|_| plain.len() <= CLUSTER_BYTES_MAX) {
        plain.extend_from_slice(&text.take(at + PREFIX.len())?[..at]);
        let owner = blocks.len().checked_sub(1).filter(|last| plain.len() < blocks[*last].end);
        let target = match text.array()? {
            [ESCAPE] => {
                plain.extend_from_slice(PREFIX);
                continue;
            }
            [DIGEST] => {
                plain.extend(PREFIX.iter().chain(&[DIGEST]).chain(digests.take(DIGEST_BYTES)?));
                continue;
            }
            [LINK] => number(&mut text)?,
            // Blocks do not overlap, so no byte is hashed twice.
            [BLOCK] if owner.is_none() => {
                let len = number(&mut text)?;
                plain.extend(section_length(len));
                blocks.push(plain.len() + Cid::LEN..plain.len() + Cid::LEN + len);
                blocks.len() - 1
            }
            _ => return None,
        };
        holes.push(Hole { at: plain.len(), target, owner });
        plain.extend([0; Cid::LEN]);
    }
    plain.extend_from_slice(text.0);
    if plain.len() > CLUSTER_BYTES_MAX || !digests.0.is_empty() {
        return None;
    }
    fill(plain, &blocks, holes)
}

/// Hashes the blocks from the leaves up. `None` if a link has no target, or links form a cycle.
fn fill(mut plain: Vec<u8>, blocks: &[Range<usize>], mut holes: Vec<Hole>) -> Option<Vec<u8>> {
    holes.sort_unstable_by_key(|hole| hole.target);
    let mut open = vec![0_usize; blocks.len()];
    let mut filled = 0;
    for owner in holes.iter().filter_map(|hole| hole.owner) {
        open[owner] += 1;
    }
    let mut ready: Vec<usize> = (0..blocks.len()).filter(|block| open[*block] == 0).collect();
    while let Some(block) = ready.pop() {
        let cid = Cid::of_cbor(plain.get(blocks[block].clone())?);
        let first = holes.partition_point(|hole| hole.target < block);
        for hole in holes[first..].iter().take_while(|hole| hole.target == block) {
            plain[hole.at..][..Cid::LEN].copy_from_slice(cid.as_bytes());
            filled += 1;
            if let Some(owner) = hole.owner {
                open[owner] -= 1;
                ready.extend((open[owner] == 0).then_some(owner));
            }
        }
    }
    (filled == holes.len()).then_some(plain)
}

#[cfg(test)]
mod tests {
    use super::*;
    use atproto::wire::car::write_car;
    use atproto::wire::frame::SyncEvent;
    use proptest::prelude::{ProptestConfig, any, prop, proptest};
    use proptest::test_runner::RngSeed;

    fn cluster(text: &[u8], digests: &[u8]) -> Option<Vec<u8>> {
        expand([&[0, 2, text.len() as u8], text, digests].concat())
    }

    #[test]
    fn the_format_has_not_changed() {
        let cid = *Cid::of_cbor(b"ab").as_bytes();
        let expected = [&cid[..], b"\x26", &cid, b"ab\x01q\x12\x01q\x12\x20", &[7; 32]].concat();
        assert_eq!(
            cluster(b"\x01q\x12\x01\x00\x01q\x12\x02\x02ab\x01q\x12\x00\x01q\x12\x20", &[7; 32]),
            Some(expected)
        );
    }

    #[test]
    fn cycles_dangling_links_and_short_blocks_are_invalid() {
        for text in
            [&b"\x01q\x12\x02\x24\x01q\x12\x01\x00"[..], b"\x01q\x12\x01\x00", b"\x01q\x12\x02\x03ab", b"\x01q\x12\x20"]
        {
            assert_eq!(cluster(text, &[]), None, "{text:?}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn blocks_that_look_like_tokens_come_back_and_damage_causes_no_panic(
            pieces in prop::collection::vec(prop::sample::select(vec![PREFIX, &[0], &[1], &[2], &[32], &[0x71]]), 0..60),
            (at, byte) in any::<(usize, u8)>(),
        ) {
            let (leaf, leaf_cid) = (pieces.concat(), Cid::of_cbor(&pieces.concat()));
            let node = [&leaf[..], leaf_cid.as_bytes()].concat();
            let root = Cid::of_cbor(&node);
            let blocks = &write_car(&root, [(&root, &node[..]), (&leaf_cid, &leaf), (&leaf_cid, &leaf)]);
            let plain = Frame::Sync(SyncEvent { seq: 1, did: "did:web:a", blocks, rev: "", time: "" }).encode();
            let mut shrunk = shrink(plain.clone(), &[0]);
            assert!(shrunk.starts_with(VERSION));
            assert_eq!(expand(shrunk.clone()), Some(plain));
            let at = at % shrunk.len();
            shrunk[at] = byte;
            let _ = (expand(shrunk), cluster(&leaf, &[]));
        }
    }
}
