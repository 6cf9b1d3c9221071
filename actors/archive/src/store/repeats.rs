//! Recognises events that come again. They would take back later changes.
//!
//! Their numbers prove nothing: the stream may have begun anew, or a part of it may be supplied late.
//! Commits have revisions. Other events have only their contents and dates, and so have commits that compaction has removed.

use super::{Store, StoreError};
use crate::rules::{self, Effect, revision};
use crate::segment::{Message, Subject};
use atproto::front::partial_commit;
use atproto::identity::syntax::Datetime;
use atproto::wire::Frame;
use atproto::wire::frame::CommitEvent;
use contract::Disk;

/// By so many microseconds, two clocks may differ.
const SKEW: i64 = 300_000_000;

/// How an event relates to what the store has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Novelty {
    /// It can be added.
    New,
    /// The store has it, or has later events that leave nothing of it.
    Known,
    /// The store lacks it, but has later events of its account, which it would take back.
    Superseded,
}

/// The last event that has hidden all earlier ones of its account.
#[derive(Clone, Debug)]
struct Reset {
    seq: Option<u64>,
    rev: Option<String>,
    date: Option<i64>,
}

impl Reset {
    fn of(frame: &Frame<'_>) -> Reset {
        Reset { seq: frame.seq(), rev: revision(frame).map(str::to_owned), date: date(frame) }
    }

    fn hides(&self, event: &Frame<'_>) -> bool {
        match (revision(event), &self.rev) {
            (Some(rev), Some(reset)) => rev <= reset.as_str(),
            (Some(_), None) => !is_later(date(event), self.date),
            (None, _) => event.seq() < self.seq && !is_later(date(event), self.date),
        }
    }
}

impl Store {
    /// Compares an event with the stored ones of its account. It `is_late` if its number is not above all earlier ones.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn novelty(&mut self, bytes: &[u8], is_late: bool, disk: &mut Disk<'_>) -> Result<Novelty, StoreError> {
        let commit = partial_commit(bytes);
        let bytes = commit.as_deref().unwrap_or(bytes);
        let Ok(frame) = Frame::decode(bytes) else { return Ok(Novelty::New) };
        let did = Subject::in_frame(&frame).did;
        let Some(rev) = revision(&frame) else {
            if self.metadata.is_anew && self.is_repeated(bytes, disk)? {
                return Ok(Novelty::Known);
            }
            return if is_late { self.novelty_of_unsigned(&frame, disk) } else { Ok(Novelty::New) };
        };
        let may_repeat = is_late || self.metadata.is_anew;
        let last = self.head(did, u64::MAX, disk)?.map(|head| head.rev);
        let is_known = match (&frame, last) {
            (Frame::Commit(event), Some(last)) if rev <= last.as_str() => {
                if !self.has_changes(event, disk)? && !self.is_reset_since(&frame, disk)? {
                    return Ok(Novelty::Superseded);
                }
                true
            }
            (_, Some(last)) if rev < last.as_str() => true,
            (_, None) if is_late && self.may_miss_heads() => return Ok(Novelty::Superseded),
            _ => may_repeat && self.is_repeated(bytes, disk)?,
        };
        Ok(if is_known { Novelty::Known } else { Novelty::New })
    }

    /// For a late `#identity` or `#account`.
    fn novelty_of_unsigned(&mut self, event: &Frame<'_>, disk: &mut Disk<'_>) -> Result<Novelty, StoreError> {
        let did = Subject::in_frame(event).did;
        let effect = rules::effect(event);
        let is_harmless = match effect {
            Effect::SwitchOn | Effect::SwitchOff => self.is_inactive(did, disk)? == (effect == Effect::SwitchOff),
            _ => effect == Effect::Nothing,
        };
        let mut is_overtaken = false;
        let same = self.search(did, disk, |stored| {
            let stored = Frame::decode(&stored.bytes).ok()?;
            let follows = stored.seq() > event.seq() && date(&stored) >= date(event);
            // A commit says nothing about a takedown, but a deletion would hide it.
            let conflicts = match stored {
                Frame::Account(_) => true,
                _ => effect == Effect::Delete && revision(&stored).is_some(),
            };
            is_overtaken |= conflicts && (follows || is_later(date(&stored), date(event)));
            (stored == *event).then_some(())
        })?;
        Ok(if same.is_some() || self.is_reset_since(event, disk)? {
            Novelty::Known
        } else if !is_harmless && (is_overtaken || self.catalog.lost().next().is_some()) {
            Novelty::Superseded
        } else {
            Novelty::New
        })
    }

    /// Whether each path of a commit has this change or a later one. Compaction keeps the last change of every path.
    fn has_changes(&mut self, event: &CommitEvent<'_>, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        let did = event.repo;
        'ops: for op in &event.ops {
            let is_change = |message: &Message| {
                let Ok(Frame::Commit(stored)) = Frame::decode(&message.bytes) else { return false };
                stored.rev >= event.rev && stored.ops.iter().any(|it| it.path == op.path)
            };
            if self.window.of(did).any(|(message, _)| is_change(message)) {
                continue;
            }
            for index in self.segments_with(did, [op.path], disk)?.into_iter().rev() {
                let now = self.metadata.next_seq;
                let found =
                    self.catalog.read_shard_of(index, did, now, disk, |it, disk| it.record(did, op.path, disk))?;
                // A damaged segment can be restored, and the input cannot replace it.
                if found.is_none_or(|found| found.iter().any(|found| is_change(&found.message))) {
                    continue 'ops;
                }
            }
            return Ok(false);
        }
        Ok(true)
    }

    /// Whether a deletion of the account, or a `#sync` of another tree, has followed the event.
    fn is_reset_since(&mut self, event: &Frame<'_>, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        // The last `#sync` that was seen. Only the head before it shows whether it was a reset.
        let mut sync = None;
        let reset = self.search(Subject::in_frame(event).did, disk, |stored| {
            let stored = Frame::decode(&stored.bytes).ok()?;
            if rules::effect(&stored) == Effect::Delete {
                return Some(sync.take().map_or_else(|| Reset::of(&stored), |(_, reset)| reset));
            }
            let tree = rules::head(&stored)?.tree;
            let later =
                std::mem::replace(&mut sync, matches!(stored, Frame::Sync(_)).then(|| (tree, Reset::of(&stored))));
            later.filter(|(later, _)| *later != tree).map(|(_, reset)| reset)
        })?;
        Ok(reset.or(sync.map(|(_, reset)| reset)).is_some_and(|reset| reset.hides(event)))
    }

    /// Whether the store has had this event, or a later one of its account.
    pub(super) fn is_repeated(&mut self, bytes: &[u8], disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        let Ok(frame) = Frame::decode(bytes) else { return Ok(false) };
        let mut is_old = false;
        let verdict =
            self.search(Subject::in_frame(&frame).did, disk, |stored| compare(&frame, stored, &mut is_old))?;
        Ok(verdict.unwrap_or(is_old))
    }

    /// The first result of `find` for the readable messages of an account, latest first.
    fn search<T>(
        &mut self,
        did: &str,
        disk: &mut Disk<'_>,
        mut find: impl FnMut(&Message) -> Option<T>,
    ) -> Result<Option<T>, StoreError> {
        if let Some(found) = self.window.of(did).find_map(|(stored, _)| find(stored)) {
            return Ok(Some(found));
        }
        for index in self.segments_of(did, disk)?.into_iter().rev() {
            let stored = self.sealed_messages(index, did, disk)?;
            if let Some(found) = stored.iter().flatten().rev().find_map(|stored| find(&stored.message)) {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }
}

/// Whether a date is later than another by more than clocks may differ.
fn is_later(date: Option<i64>, other: Option<i64>) -> bool {
    matches!((date, other), (Some(date), Some(other)) if date > other + SKEW)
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
