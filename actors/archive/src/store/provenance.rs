//! What is known about the input: which messages are verified, how many were refused, and which captures are missing.

use super::entries::Entry;
use super::{Store, StoreError};
use contract::Disk;
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;

/// With more holes, they all become one gap, which no input can fill.
const HOLES_MAX: usize = 1_000;

/// Messages from before both `unverified_from` and `verified_from` were stored by a release that did not record this.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Provenance {
    /// The first message that was stored without a source of keys.
    unverified_from: Option<u64>,
    /// The message from which on all are verified.
    verified_from: Option<u64>,
    /// The events that failed verification.
    pub refused: u64,
    /// Up to this message, the stream's own numbers may be out of order.
    pub unordered_until: u64,
    holes: Vec<Hole>,
}

/// Numbers of the stream that lie between two inputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Hole {
    first: u64,
    last: u64,
    /// The missing events may delete records up to this message.
    after_message: u64,
}

/// Why a reader cannot rely on a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Doubts {
    /// Nobody has checked its signature.
    pub is_unverified: bool,
    /// Later events are missing, and may have deleted its records.
    pub precedes_gap: bool,
}

impl Provenance {
    pub fn checkpoint(&self) -> Option<Entry> {
        (*self != Provenance::default()).then(|| Entry::Provenance(self.clone()))
    }

    /// An upper bound on the encoded length.
    pub fn len_max(&self) -> usize {
        2 * (size_of::<Provenance>() + self.holes.len() * size_of::<Hole>())
    }

    /// Commits are stored from the message `first` on.
    pub fn note_commits(&mut self, first: u64, are_verified: bool) {
        if are_verified {
            self.verified_from.get_or_insert(first);
        } else {
            self.unverified_from.get_or_insert(first);
            self.verified_from = None;
        }
    }

    /// A gap casts doubt on all earlier messages, and so takes the place of the holes.
    pub fn forget_holes(&mut self) {
        self.holes.clear();
    }
}

impl Store {
    /// Why a reader cannot rely on that message.
    pub fn doubts(&self, seq: u64) -> Doubts {
        Doubts {
            is_unverified: self.unverified().is_some_and(|unverified| unverified.contains(&seq)),
            precedes_gap: seq <= self.open_gap(),
        }
    }

    /// Why a reader cannot rely on one or more of these messages.
    pub(crate) fn doubts_among(&self, seqs: RangeInclusive<u64>) -> Doubts {
        let first_unverified = self.unverified().map_or(0, |unverified| *unverified.start()).max(*seqs.start());
        Doubts {
            is_unverified: seqs.contains(&first_unverified) && self.doubts(first_unverified).is_unverified,
            precedes_gap: !seqs.is_empty() && self.doubts(*seqs.start()).precedes_gap,
        }
    }

    /// The messages whose signatures nobody has checked. They have no proofs.
    pub fn unverified(&self) -> Option<RangeInclusive<u64>> {
        let Provenance { unverified_from, verified_from, .. } = self.provenance;
        Some(unverified_from?..=verified_from.map_or(self.last(), |from| from - 1)).filter(|seqs| !seqs.is_empty())
    }

    /// Whether the last commits are verified. An unverified one could replace their records.
    pub fn is_verified(&self) -> bool {
        self.provenance.verified_from.is_some()
    }

    /// How many events have failed verification.
    pub fn refused(&self) -> u64 {
        self.provenance.refused
    }

    /// The last message before missing events whose effects are still unknown, or 0.
    pub fn open_gap(&self) -> u64 {
        let gap = if self.is_surveyed() { 0 } else { self.metadata.gap };
        self.provenance.holes.iter().map(|hole| hole.after_message).fold(gap, u64::max)
    }

    /// The numbers of the stream that lie between two inputs, in order.
    pub fn holes(&self) -> impl Iterator<Item = RangeInclusive<u64>> {
        self.provenance.holes.iter().map(|hole| hole.first..=hole.last)
    }

    /// An input starts with that event. Within an input, numbers may be left out; but before it, a capture may be missing.
    ///
    /// # Errors
    /// The log cannot be written.
    pub fn begin_input(&mut self, seq: u64, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        let mut holes = self.provenance.holes.clone();
        if self.cursor() > 0 && seq > self.cursor() + 1 && holes.last().is_none_or(|hole| hole.last <= self.cursor()) {
            holes.push(Hole { first: self.cursor() + 1, last: seq - 1, after_message: self.last() });
        }
        self.set_holes(holes, disk)
    }

    /// One input had all events with these numbers, and they are stored.
    ///
    /// # Errors
    /// The log cannot be written.
    pub fn fill_holes(&mut self, seqs: RangeInclusive<u64>, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        let (first, last) = seqs.into_inner();
        let rests = |hole: &Hole| {
            // What is still missing may also delete the records that were just supplied.
            let is_touched = first <= hole.last && hole.first <= last;
            let after_message = if is_touched { self.last() } else { hole.after_message };
            let before = Hole { last: hole.last.min(first.saturating_sub(1)), ..*hole };
            [before, Hole { first: hole.first.max(last + 1), last: hole.last, after_message }]
        };
        let holes = self.provenance.holes.iter().flat_map(rests).filter(|hole| hole.first <= hole.last).collect();
        self.set_holes(holes, disk)
    }

    /// The [relay](atproto::stream::parts::source) whose numbers the cursor has. It is 0 for the cluster's own, and for
    /// captures.
    pub(crate) fn source(&self) -> u64 {
        self.source
    }

    /// The stream comes from another relay now, and so [begins anew](Store::begin_anew) unless nothing was read yet.
    pub(crate) fn switch_to(&mut self, source: u64, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        let anew = (self.cursor() > 0).then_some(Entry::Anew);
        self.commit(anew.into_iter().chain([Entry::Source(source)]).collect(), disk)
    }

    /// A node gets no captures, but it can survey the accounts.
    pub(crate) fn treat_holes_as_gap(&mut self, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        if self.provenance.holes.is_empty() { Ok(()) } else { self.commit(vec![Entry::Gap], disk) }
    }

    fn set_holes(&mut self, holes: Vec<Hole>, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        if holes == self.provenance.holes {
            return Ok(());
        }
        let is_full = holes.len() > HOLES_MAX;
        let entry = if is_full { Entry::Gap } else { Entry::Provenance(Provenance { holes, ..self.provenance }) };
        self.commit(vec![entry], disk)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_entries_about_the_input_keep_their_bytes() {
        let provenance = Provenance {
            unverified_from: Some(1),
            verified_from: Some(2),
            refused: 3,
            unordered_until: 4,
            holes: vec![Hole { first: 5, last: 6, after_message: 7 }],
        };
        let entries = [Entry::Provenance(provenance), Entry::Suspect("a".to_owned()), Entry::Cursor(8)];
        let stored: [&[u8]; 3] = [&[18, 1, 1, 1, 2, 3, 4, 1, 5, 6, 7], &[19, 1, b'a'], &[20, 8]];
        assert_eq!(entries.map(|entry| contract::codec::encode(&entry).unwrap()), stored);
    }
}
