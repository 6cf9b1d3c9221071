//! Removes the records that an event carries but does not write.
//!
//! The protocol allows such blocks. No operation gives their paths, so a later deletion could not find them.

use crate::wire::car::write_car;
use crate::wire::frame::{CommitEvent, RecordOp, SyncEvent};
use crate::wire::{Blocks, Cid, Frame};
use contract::Blob;

/// The message with only its commit, tree nodes and the records that it writes. Its signature and proofs stay valid.
pub fn without_carried_records(message: Blob) -> Blob {
    let stripped = match Frame::decode(&message) {
        Ok(Frame::Commit(event)) => strip(event.blocks, &event.ops)
            .map(|blocks| Frame::Commit(CommitEvent { blocks: &blocks, ..event }).encode()),
        Ok(Frame::Sync(event)) => {
            strip(event.blocks, &[]).map(|blocks| Frame::Sync(SyncEvent { blocks: &blocks, ..event }).encode())
        }
        _ => None,
    };
    // Encoding adds the fields that a server has left out, which may take a frame beyond its limit.
    stripped.filter(|stripped| Frame::decode(stripped).is_ok()).map_or(message, Blob::from)
}

/// `None` if there is nothing to remove.
fn strip(archive: &[u8], ops: &[RecordOp<'_>]) -> Option<Vec<u8>> {
    let blocks = Blocks::read_unchecked(archive).ok()?;
    let is_needed = |(cid, block): &(Cid, &[u8])| {
        is_node(block) || *cid == blocks.root() || ops.iter().any(|op| op.cid == Some(*cid))
    };
    if blocks.iter().all(|block| is_needed(&block)) {
        return None;
    }
    let kept: Vec<_> = blocks.iter().filter(is_needed).collect();
    Some(write_car(&blocks.root(), kept.iter().map(|(cid, block)| (cid, *block))))
}

/// A node has the keys `e` and `l`, and ends with null or a link. A record with two keys has `$type` in place of `l`.
fn is_node(block: &[u8]) -> bool {
    let before_link = &block[..block.len().saturating_sub(Cid::LEN)];
    block.starts_with(b"\xa2\x61e")
        && (block.ends_with(b"\x61l\xf6") || before_link.ends_with(b"\x61l\xd8\x2a\x58\x25\x00"))
}
