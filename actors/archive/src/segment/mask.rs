//! Cuts deleted records out of a message.
//!
//! | deleted | the reader gets |
//! |---|---|
//! | nothing | the message as it was received |
//! | some records | the message without the blocks of those records |
//! | all of them | nothing |
//!
//! The other blocks of a commit stay, so its signature and the proofs for its visible records can still be verified. A
//! block that a visible record of the same message shares stays too.
//!
//! A record that none of a commit's operations names cannot be masked, so the store removes such blocks on arrival.

use atproto::wire::car::write_car;
use atproto::wire::frame::CommitEvent;
use atproto::wire::{Blocks, Cid, Frame};
use std::borrow::Cow;

/// The visible part of a message. `hidden` has an entry for each of its records.
pub fn mask<'m>(message: &'m [u8], hidden: &[bool]) -> Option<Cow<'m, [u8]>> {
    if !hidden.contains(&true) {
        return Some(Cow::Borrowed(message));
    }
    if !hidden.contains(&false) {
        return None;
    }
    // Only commits have several records.
    let Ok(Frame::Commit(event)) = Frame::decode(message) else { return None };
    let hidden = hidden_blocks(&event, hidden);
    if hidden.is_empty() {
        return Some(Cow::Borrowed(message));
    }
    // An archive that cannot be read proves nothing, and could hide anything.
    let blocks = without(event.blocks, &hidden).unwrap_or_default();
    Some(Cow::Owned(replace(message, event.blocks, &blocks)))
}

/// The blocks that only hidden records have.
fn hidden_blocks(event: &CommitEvent<'_>, hidden: &[bool]) -> Vec<Cid> {
    let blocks = |wanted| {
        let ops = event.ops.iter().zip(hidden).filter(move |(_, is_hidden)| **is_hidden == wanted);
        ops.filter_map(|(op, _)| op.cid)
    };
    blocks(true).filter(|cid| !blocks(false).any(|visible| visible == *cid)).collect()
}

/// An archive without these blocks. What counts is what a block contains: it may be there under another identifier too.
/// `None` if the archive is invalid.
fn without(archive: &[u8], hidden: &[Cid]) -> Option<Vec<u8>> {
    let blocks = Blocks::read(archive).ok()?;
    // Reading has verified each block's hash, so the identifiers can stand in for the contents.
    let is_visible = |(cid, _): &(Cid, &[u8])| !hidden.iter().any(|hidden| digest(hidden) == digest(cid));
    let visible: Vec<(Cid, &[u8])> = blocks.iter().filter(is_visible).collect();
    Some(write_car(&blocks.root(), visible.iter().map(|(cid, block)| (cid, *block))))
}

/// The SHA-256 hash at the end of an identifier, which is the same for every codec.
fn digest(cid: &Cid) -> &[u8] {
    &cid.as_bytes()[Cid::LEN - 32..]
}

/// The message with other bytes in place of `old`, a byte string in it. Everything else stays as it was received, also
/// fields that this version does not know.
fn replace(message: &[u8], old: &[u8], new: &[u8]) -> Vec<u8> {
    let start = old.as_ptr().addr() - message.as_ptr().addr();
    let head = byte_string_head(old.len()).len();
    [&message[..start - head], &byte_string_head(new.len()), new, &message[start + old.len()..]].concat()
}

/// The head of a byte string in CBOR: its type and length, in the shortest form.
fn byte_string_head(len: usize) -> Vec<u8> {
    let bytes = (len as u32).to_be_bytes();
    match len {
        0..24 => vec![0x40 | len as u8],
        24..0x100 => vec![0x58, bytes[3]],
        0x100..0x1_0000 => vec![0x59, bytes[2], bytes[3]],
        _ => [&[0x5a][..], &bytes].concat(),
    }
}
