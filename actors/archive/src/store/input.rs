//! Takes the messages of a stream: leaves out what the store has or must refuse, and checks each account's chain of commits.

use super::entries::Entry;
use super::marks::Unapplied;
use super::{News, Store, StoreError};
use crate::rules;
use crate::segment::Subject;
use crate::segment::index::DID_BYTES_MAX;
use crate::verifier::{Screened, Verdict};
use atproto::front::partial_commit;
use atproto::wire::{Frame, without_carried_records};
use contract::{Blob, Disk};

/// Which events the store has already.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skip {
    /// Those up to its [cursor](Store::cursor), because the stream was requested from there.
    UpToCursor,
    /// Those with the verdict [`Verdict::Known`], because the caller has compared each [with the store](Store::novelty).
    Known,
}

impl Store {
    /// Like [`Store::add_screened`], for the next messages of a stream that the caller has verified.
    ///
    /// # Errors
    /// Some of the messages may be in the log, and then they count.
    pub fn add(&mut self, time_us: u64, messages: Vec<Blob>, disk: &mut Disk<'_>) -> Result<Vec<News>, StoreError> {
        self.add_screened(time_us, messages.into_iter().map(Screened::trusted).collect(), Skip::UpToCursor, disk)
    }

    /// Takes messages of the stream. Leaves out those that it has, what is refused, and what is no event. Records
    /// `OutdatedCursor` as a [gap](Store::last_gap). Of a `#sync` that stands for a [commit](partial_commit), it keeps the commit.
    ///
    /// # Errors
    /// Some of the messages may be in the log, and then they count.
    pub fn add_screened(
        &mut self,
        time_us: u64,
        messages: Vec<Screened>,
        skip: Skip,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<News>, StoreError> {
        // The checkpoint stores the cursor, so it must be written before the loop below advances that.
        if !self.is_begun {
            self.begin_window(disk)?;
        }
        let (first, last) = (self.last() + 1, self.last() + messages.len() as u64);
        let mut provenance = self.provenance.clone();
        let mut new = Vec::new();
        let mut unapplied = Unapplied::default();
        for Screened { message, verdict } in messages {
            let bytes = without_carried_records(partial_commit(&message).unwrap_or(message));
            let Some(seq) = event_number(&bytes) else {
                new.extend(rules::is_outdated_cursor(&bytes).then_some(Entry::Gap));
                continue;
            };
            let is_late = seq <= self.metadata.cursor;
            if is_late {
                // A stream that resumes at an earlier event has skipped nothing.
                new.pop_if(|last| matches!(last, Entry::Gap));
            } else if self.marks.is_checking && self.metadata.cursor == 0 && seq > 1 {
                // A relay gives no notice to a reader without a cursor.
                new.push(Entry::Gap);
            }
            self.metadata.cursor = self.metadata.cursor.max(seq);
            let is_known = match skip {
                Skip::UpToCursor => is_late || self.metadata.is_anew && self.is_repeated(&bytes, disk)?,
                Skip::Known => verdict == Verdict::Known,
            };
            let Ok(frame) = Frame::decode(&bytes) else { unreachable!("it has a number") };
            if let (false, Verdict::Refused(reason)) = (is_known, verdict) {
                provenance.refused += u64::from(!is_late);
                new.extend(self.doubt_account(&frame, reason, &unapplied, disk)?);
                new.push(Entry::Cursor(seq));
            } else if !is_known && self.check_chain(&bytes, verdict, &mut unapplied, &mut new, disk)? {
                if rules::revision(&frame).is_some() {
                    provenance.note_commits(first, verdict != Verdict::Unverified);
                }
                if is_late {
                    provenance.unordered_until = last;
                }
                new.push(Entry::Message(time_us, bytes.clone()));
            }
        }
        if provenance != self.provenance {
            new.insert(0, Entry::Provenance(provenance));
        }
        self.commit(new, disk)?;
        Ok(self.news())
    }
}

/// The stream's own number of an event; none if the message is no event, or no segment can have it.
pub fn event_number(bytes: &[u8]) -> Option<u64> {
    let frame = Frame::decode(bytes).ok().filter(|frame| !rules::is_repair(frame))?;
    frame.seq().filter(|_| Subject::in_frame(&frame).did.len() <= DID_BYTES_MAX)
}
