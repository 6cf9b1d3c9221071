//! Recognises events that come again after the stream has begun anew. They would take back later changes.
//!
//! Commits have revisions. Other events have only their contents and dates, and so have commits that compaction has removed.

use super::{Store, StoreError};
use crate::rules::{self, Effect};
use crate::segment::{Message, Subject};
use atproto::identity::syntax::Datetime;
use atproto::wire::Frame;
use contract::Disk;

/// By so many microseconds, two clocks may differ.
const SKEW: i64 = 300_000_000;

impl Store {
    /// Whether the store has had this event, or a later one of its account.
    pub(super) fn is_repeated(&mut self, bytes: &[u8], disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        let Ok(frame) = Frame::decode(bytes) else { return Ok(false) };
        let did = Subject::in_frame(&frame).did;
        let mut is_old = false;
        if let Some(verdict) = self.window.of(did).find_map(|(stored, _)| compare(&frame, stored, &mut is_old)) {
            return Ok(verdict);
        }
        for index in self.segments_of(did, disk)?.into_iter().rev() {
            let found = self.sealed_messages(index, did, disk)?;
            if let Some(verdict) =
                found.iter().flatten().rev().find_map(|found| compare(&frame, &found.message, &mut is_old))
            {
                return Ok(verdict);
            }
        }
        Ok(is_old)
    }
}

/// Whether a stored message shows that the event is old. `None` leaves it to earlier messages, or else to `fallback`.
fn compare(event: &Frame<'_>, stored: &Message, fallback: &mut bool) -> Option<bool> {
    let known = Frame::decode(&stored.bytes).ok()?;
    // A date in the future must not block the account's events until then.
    let known_date = date(&known).filter(|date| *date <= SKEW.saturating_add_unsigned(stored.time_us));
    let is_older_by = |margin| matches!((date(event), known_date), (Some(new), Some(old)) if new + margin <= old);
    if let Some(rev) = revision(event) {
        return match revision(&known) {
            Some(last) => Some(rev <= last),
            None if rules::effect(&known) == Effect::Delete => {
                *fallback |= is_older_by(0);
                is_older_by(1).then_some(true)
            }
            None => None,
        };
    }
    let is_same = match (event, &known) {
        (Frame::Account(new), Frame::Account(old)) => {
            (new.time, new.active, new.status) == (old.time, old.active, old.status)
        }
        (Frame::Identity(new), Frame::Identity(old)) => (new.time, new.handle) == (old.time, old.handle),
        _ => false,
    };
    // These let compaction remove the events before them.
    let is_reset = matches!(rules::effect(&known), Effect::Delete | Effect::Restart(_));
    (is_same || is_older_by(if is_reset { 1 } else { SKEW })).then_some(true)
}

fn revision<'f>(frame: &Frame<'f>) -> Option<&'f str> {
    match frame {
        Frame::Commit(event) => Some(event.rev),
        Frame::Sync(event) => Some(event.rev),
        _ => None,
    }
}

fn date(frame: &Frame<'_>) -> Option<i64> {
    let time = match frame {
        _ if rules::is_repair(frame) => return None,
        Frame::Commit(event) => event.time,
        Frame::Sync(event) => event.time,
        Frame::Identity(event) => event.time,
        Frame::Account(event) => event.time,
        _ => return None,
    };
    Datetime::parse(time).ok().map(Datetime::microseconds)
}
