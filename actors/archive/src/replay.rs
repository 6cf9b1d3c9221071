//! Replays the relay's stream from a cursor of the relay.
//!
//! The archive has numbers of its own. Since its last gap they grow with the relay's, so a binary search finds the cursor.
//! A replay never starts before that gap, because the missing events may have deleted earlier records.

use crate::segment::Message;
use crate::store::{Store, StoreError};
use atproto::message::{Replay, Replayed};
use atproto::stream::parts;
use atproto::wire::Frame;
use contract::Disk;

/// Numbers that one reply covers.
const PAGE: u32 = 200;
/// Numbers that one step of the search reads.
const PROBE: u32 = 8;

pub(crate) fn page(
    store: &mut Store,
    request: &Replay,
    bytes_max: usize,
    disk: &mut Disk<'_>,
) -> Result<Replayed, StoreError> {
    if store.cursor() < request.head {
        return Ok(Replayed::Behind);
    }
    let cursor = parts::plain(request.cursor);
    let hint = request.position.filter(|position| (store.last_gap()..=store.last()).contains(position));
    let after = hint.map_or_else(|| search(store, cursor, disk), Ok)?;
    if after >= store.last() {
        return Ok(Replayed::End);
    }
    let read = store.page(after, PAGE, bytes_max, disk)?;
    let new: Vec<_> = read.messages.iter().map(|it| (relay_seq(it), it)).filter(|(seq, _)| *seq > cursor).collect();
    let batch = parts::page(request.cursor, new.iter().map(|(seq, it)| (*seq, it.bytes[..].into())), bytes_max);
    let (sent, unsent) = new.split_at(new.partition_point(|(seq, _)| *seq <= parts::plain(batch.cursor)));
    let position = unsent.first().map_or(read.last, |(_, message)| message.seq - 1);
    // The relay numbers its events consecutively, so this notices whatever is deleted, damaged or was never archived.
    let seqs = (cursor > 0).then_some(cursor).into_iter().chain(sent.iter().map(|(seq, _)| *seq));
    let has_gap = !seqs.is_sorted_by(|before, seq| before + 1 == *seq) || (cursor == 0 && !read.missing.is_empty());
    Ok(Replayed::Page { batch, position, has_gap })
}

/// A position that no event after `cursor` precedes.
fn search(store: &mut Store, cursor: u64, disk: &mut Disk<'_>) -> Result<u64, StoreError> {
    let (mut below, mut above) = (store.last_gap(), store.last());
    while below < above {
        let middle = below + (above - below) / 2;
        let (mut after, mut found) = (middle, None);
        // Hidden messages tell nothing. If a whole page is hidden, the replay starts too early and skips ahead.
        while found.is_none() && after < above.min(middle + u64::from(PAGE)) {
            found = store.messages(after, PROBE, disk)?.0.into_iter().next();
            after += u64::from(PROBE);
        }
        match found {
            Some(message) if relay_seq(&message) <= cursor => below = message.seq,
            _ => above = middle,
        }
    }
    Ok(below)
}

fn relay_seq(message: &Message) -> u64 {
    Frame::decode(&message.bytes).ok().and_then(|frame| frame.seq()).unwrap_or(0)
}
