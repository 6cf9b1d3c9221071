//! Replays the relay's stream from a cursor of the relay.
//!
//! The archive has numbers of its own. They grow with the relay's, so a binary search finds the cursor.
//! The events in a gap may have deleted earlier records. So a replay starts after the last gap until the affected accounts are
//! known, and then leaves out their earlier events until they are repaired.

use crate::rules;
use crate::segment::{Message, Subject};
use crate::store::{Store, StoreError};
use atproto::message::{Replay, Replayed};
use atproto::stream::parts;
use atproto::wire::Frame;
use contract::Disk;

/// Numbers that one reply covers.
pub(crate) const PAGE: u32 = 200;
/// Numbers that one step of the search reads.
const PROBE: u32 = 8;

pub(crate) fn page(
    store: &mut Store,
    request: &Replay,
    count: u32,
    bytes_max: usize,
    disk: &mut Disk<'_>,
) -> Result<Replayed, StoreError> {
    if store.cursor() < request.head {
        return Ok(Replayed::Behind);
    }
    let cursor = parts::plain(request.cursor);
    let hint = request.position.filter(|position| (store.replay_start()..=store.last()).contains(position));
    let after = hint.map_or_else(|| search(store, cursor, disk), Ok)?;
    if after >= store.last() {
        return Ok(Replayed::End);
    }
    let mut read = store.page(after, count, bytes_max, disk)?;
    for message in std::mem::take(&mut read.messages) {
        if !may_be_deleted(&message, store, disk)? {
            read.messages.push(message);
        }
    }
    let new: Vec<_> = read.messages.iter().map(|it| (relay_seq(it), it)).filter(|(seq, _)| *seq > cursor).collect();
    let batch = parts::page(request.cursor, new.iter().map(|(seq, it)| (*seq, it.bytes[..].into())), bytes_max);
    let (sent, unsent) = new.split_at(new.partition_point(|(seq, _)| *seq <= parts::plain(batch.cursor)));
    let position = unsent.first().map_or(read.last, |(_, message)| message.seq - 1);
    // The relay numbers its events consecutively, so this notices whatever is deleted, damaged or was never archived.
    let seqs = (cursor > 0).then_some(cursor).into_iter().chain(sent.iter().map(|(seq, _)| *seq));
    let has_gap = !seqs.is_sorted_by(|before, seq| before + 1 == *seq) || (cursor == 0 && !read.missing.is_empty());
    Ok(Replayed::Page { batch, position, has_gap })
}

/// Whether events that the archive has missed may have deleted what this one wrote.
fn may_be_deleted(message: &Message, store: &mut Store, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
    let Ok(frame) = Frame::decode(&message.bytes) else { return Ok(false) };
    let Some(mark) = store.mark_of(Subject::in_frame(&frame).did, disk)? else { return Ok(false) };
    Ok(message.seq <= store.last_gap()
        || mark.is_urgent && matches!(frame, Frame::Commit(event) if *event.rev < *mark.rev))
}

/// A position that no event after `cursor` precedes.
fn search(store: &mut Store, cursor: u64, disk: &mut Disk<'_>) -> Result<u64, StoreError> {
    let mut below = store.replay_start();
    let mut above = store.last();
    while below < above {
        let middle = below + (above - below) / 2;
        let mut after = middle;
        let mut found = None;
        // Hidden messages tell nothing. If a whole page is hidden, the replay starts too early and skips ahead.
        while found.is_none() && after < above.min(middle + u64::from(PAGE)) {
            found = store.messages(after, PROBE, disk)?.0.into_iter().find(|message| relay_seq(message) > 0);
            after += u64::from(PROBE);
        }
        match found {
            Some(message) if relay_seq(&message) <= cursor => below = message.seq,
            _ => above = middle,
        }
    }
    Ok(below)
}

/// It is 0 for a repair.
fn relay_seq(message: &Message) -> u64 {
    Frame::decode(&message.bytes)
        .ok()
        .filter(|frame| !rules::is_repair(frame))
        .and_then(|frame| frame.seq())
        .unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::planted::Planted;
    use atproto::wire::frame::{AccountEvent, IdentityEvent, Notice};
    use contract::Blob;

    /// The numbers of the replayed events, and whether a gap was reported. Most events are split.
    fn replay(store: &mut Store, mut cursor: u64, disk: &mut Disk<'_>) -> (Vec<u64>, bool) {
        let (mut joiner, mut hint, mut seqs, mut any_gap) = (parts::Joiner::default(), None, Vec::new(), false);
        loop {
            let request = Replay { cursor: joiner.cursor(cursor), position: hint, head: 0 };
            let Replayed::Page { batch, position, has_gap } = page(store, &request, PAGE, 700, disk).unwrap() else {
                return (seqs, any_gap);
            };
            let batch = joiner.join(batch);
            seqs.extend(batch.messages.iter().map(|event| Frame::decode(event).unwrap().seq().unwrap()));
            (cursor, hint, any_gap) = (batch.cursor, Some(position), any_gap || has_gap);
        }
    }

    /// Event 130 deletes the account of events 110 to 124.
    fn event(seq: u64) -> Blob {
        let (time, handle) = (&seq.to_string(), Some(&*"h".repeat(seq as usize % 4 * 100)));
        let frame = match seq {
            110..125 => Frame::Identity(IdentityEvent { seq, did: "did:plc:b", time, handle }),
            130 => Frame::Account(AccountEvent { seq, did: "did:plc:b", time, active: false, status: Some("deleted") }),
            _ => Frame::Identity(IdentityEvent { seq, did: "did:plc:a", time, handle }),
        };
        frame.encode().into()
    }

    #[test]
    fn a_replay_has_all_visible_events_since_the_last_gap_and_reports_the_others() {
        let mut fake = kit::FakeDisk::default();
        let disk = &mut Disk::new(&mut fake);
        let config = component::config::defaults().unwrap();
        let (mut store, _) = Store::open(&config, [1, 2], Planted::default(), disk).unwrap();
        store.add(0, (101..=140).map(event).collect::<Vec<_>>(), disk).unwrap();
        for cursor in 99..=140 {
            let visible = (101..110).chain(125..=140).filter(|seq| *seq > cursor).collect();
            assert_eq!(replay(&mut store, cursor, disk), (visible, cursor < 124), "after {cursor}");
        }
        let ahead = Replay { cursor: 0, position: None, head: 141 };
        assert_eq!(page(&mut store, &ahead, PAGE, 700, disk).unwrap(), Replayed::Behind);
        let notice = Frame::Info(Notice { name: "OutdatedCursor", message: None }).encode().into();
        store.add(0, vec![notice, event(150)], disk).unwrap();
        assert_eq!(replay(&mut store, 135, disk), (vec![150], true));
        store.finish_survey(disk).unwrap();
        assert_eq!(replay(&mut store, 139, disk), (vec![140, 150], true));
        let mark = crate::store::Mark { did: "did:plc:a".to_owned(), rev: String::new(), is_urgent: true };
        store.mark(vec![mark], disk).unwrap();
        assert_eq!(replay(&mut store, 129, disk), (vec![130, 150], true));
    }
}
