//! What the audit remembers of the relay's stream, in bounded memory.
//!
//! A *position* counts the events and gaps that the audit has met. Unlike the relay's numbers, it never goes back.

use super::events::Name;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// An event of the relay that the mesh has not seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Unmatched {
    pub name: Name,
    /// When it arrived, in microseconds since 1970.
    pub at_us: u64,
}

/// The revisions of the first and last commit of one account on an unbroken part of the stream. A relay keeps each account's
/// commits in order, so a later commit cannot have passed before this part, and one in between cannot pass after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Span {
    /// The position of the first commit.
    pub position: u64,
    pub first: u64,
    pub last: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Recent {
    /// The unmatched events with their positions, oldest first. A map would take twice the memory.
    pub unmatched: VecDeque<(u64, Unmatched)>,
    /// Their positions, by [`key`].
    positions: BTreeSet<(u64, u64)>,
    /// The spans, by [`Name::subject`].
    pub spans: BTreeMap<u64, Span>,
    /// The subjects of the spans, by position.
    subjects: BTreeMap<u64, u64>,
}

/// A hash of a name without its date.
fn key(name: Name) -> u64 {
    name.subject ^ name.commit
}

impl Recent {
    /// Returns the position of the event that was forgotten to make room, if any.
    pub(super) fn add(&mut self, position: u64, event: Unmatched, max: usize) -> Option<u64> {
        self.unmatched.push_back((position, event));
        self.positions.insert((key(event.name), position));
        let (oldest, _) = *self.unmatched.front().filter(|_| self.unmatched.len() > max)?;
        self.remove(oldest);
        Some(oldest)
    }

    /// The position of an unmatched event of this name.
    pub(super) fn find(&self, name: Name) -> Option<u64> {
        self.find_similar(name, |found| found.name == name)
    }

    /// The position of an unmatched event that `fits`, and whose name differs from this one at most by its date.
    pub(super) fn find_similar(&self, name: Name, fits: impl Fn(Unmatched) -> bool) -> Option<u64> {
        let mut positions = self.positions.range((key(name), 0)..=(key(name), u64::MAX)).map(|(_, position)| *position);
        positions.find(|position| self.index(*position).is_some_and(|index| fits(self.unmatched[index].1)))
    }

    fn index(&self, position: u64) -> Option<usize> {
        self.unmatched.binary_search_by_key(&position, |(position, _)| *position).ok()
    }

    pub(super) fn remove(&mut self, position: u64) -> Option<Unmatched> {
        let (_, event) = self.unmatched.remove(self.index(position)?)?;
        self.positions.remove(&(key(event.name), position));
        Some(event)
    }

    pub(super) fn set_span(&mut self, subject: u64, span: Span, max: usize) {
        if let Some(before) = self.spans.insert(subject, span) {
            self.subjects.remove(&before.position);
        }
        self.subjects.insert(span.position, subject);
        if self.spans.len() > max
            && let Some((_, oldest)) = self.subjects.pop_first()
        {
            self.spans.remove(&oldest);
        }
    }
}
