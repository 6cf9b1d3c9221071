//! Drops the entries of a restored log that the lost history may have replaced.
//!
//! An entry that was not committed at the backup may have been overwritten afterwards. If the restored cluster committed
//! it, its revision would stand for two writes. So the first leader keeps its log up to the last entry that a majority
//! has, and that no log with a later end lacks. A leader commits only up to such an entry, and no member can be elected
//! without it. A majority alone is not enough (Raft, figure 8).
//!
//! Members send an [`Outline`] of their log with pre-votes and the replies to them. If one is lost, only the end of
//! that log is known. A member counts as having an entry unless its report shows otherwise.

use super::core::Raft;
use super::effect::Io;
use super::restore::is_jump;
use super::types::{Entry, MemberId, Payload, Position};
use contract::{Duration, Time, mark};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How long a majority whose logs differ waits for the other voters. After that it keeps what they may have acknowledged.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a majority that agrees waits for the other voters, whose logs then rarely matter.
const GRACE: Duration = Duration::from_secs(3);
/// The most terms in an outline, so that it fits into a small message.
const TERMS_MAX: usize = 128;

/// The other members' logs after a restore.
#[derive(Clone, Debug, Default)]
pub(super) struct Survey {
    outlines: BTreeMap<MemberId, Outline>,
    /// When this member first could have stood for election.
    since: Option<Time>,
}

/// Which entries a restored log has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Outline {
    /// The sender's durable term. It acknowledges nothing of earlier terms any more.
    term: u64,
    last: Position,
    /// The last entry of each term before that of `last`, newest first. The oldest may be left out.
    earlier: Vec<Position>,
}

impl Raft {
    /// Whether the log has no entry from after the latest restore.
    fn is_restored(&self) -> bool {
        is_jump(self.log.last().term, self.hard.term)
    }

    /// Whether an outline is from after the same restore, and not a late one from the lost history.
    fn is_current(&self, &Outline { term, .. }: &Outline) -> bool {
        term > self.log.last().term && !is_jump(term, self.hard.term) && !is_jump(self.hard.term, term)
    }

    /// The outline to send with each pre-vote and its reply; `None` except before the first leader after a restore.
    pub fn outline(&self) -> Option<Outline> {
        // A damaged log lacks entries that its member has acknowledged.
        if !self.is_restored() || !self.hard_is_durable() || self.hard.claim.is_some() {
            return None;
        }
        let mut end = self.log.last();
        let mut earlier = Vec::new();
        while earlier.len() < TERMS_MAX
            && let Some(before) = self.log.last_before_term(end.term)
        {
            earlier.push(before);
            end = before;
        }
        Some(Outline { term: self.hard.term, last: self.log.last(), earlier })
    }

    /// Handles another member's [`Raft::outline`]. The caller has checked that it is from this cluster.
    pub fn note_outline(&mut self, from: MemberId, outline: Outline) {
        if self.is_restored() && self.is_current(&outline) {
            self.survey.outlines.insert(from, outline);
        }
    }

    /// Notes the end of a log, from a pre-vote for `next_term`.
    pub(super) fn note_log_end(&mut self, from: MemberId, next_term: u64, last: Position) {
        if self.outline_of(from).is_none_or(|known| known.last != last) {
            self.note_outline(from, Outline { term: next_term.saturating_sub(1), last, earlier: Vec::new() });
        }
    }

    fn outline_of(&self, member: MemberId) -> Option<&Outline> {
        self.survey.outlines.get(&member).filter(|outline| self.is_current(outline))
    }

    /// Whether a member has an entry of this log; `None` if that is unknown.
    fn is_held_by(&self, member: MemberId, at: Position) -> Option<bool> {
        if member == self.me {
            return Some(true);
        }
        let outline = self.outline_of(member)?;
        for end in std::iter::once(&outline.last).chain(&outline.earlier) {
            if end.term <= at.term {
                return Some(*end >= at);
            }
            // Two logs with entries of one term are equal before that term (Log Matching).
            if self.log.last_before_term(end.term.saturating_add(1)).is_some_and(|own| own.term == end.term) {
                return Some(true);
            }
        }
        None
    }

    /// How many voters have an entry, with `presumed` for those of which that is unknown.
    fn copies(&self, at: Position, presumed: bool) -> usize {
        let voters = &self.log.configuration_at(at.index).voters;
        voters.iter().filter(|voter| self.is_held_by(**voter, at).unwrap_or(presumed)).count()
    }

    /// Whether the leader of a later term lacked an entry.
    fn is_contested(&self, at: Position, presumed: bool) -> bool {
        self.survey.outlines.iter().any(|(member, outline)| {
            self.is_current(outline) && outline.last > at && !self.is_held_by(*member, at).unwrap_or(presumed)
        })
    }

    /// The last entry that may have been committed at the backup; see [`Raft::copies`] for `presumed`.
    fn last_to_keep(&self, presumed: bool) -> Position {
        let mut kept = self.log.last();
        while kept.index > self.commit_index {
            let majority = self.log.configuration_at(kept.index).majority();
            if self.copies(kept, presumed) >= majority && !self.is_contested(kept, presumed) {
                break;
            }
            let Some(before) = self.log.position(kept.index - 1) else { unreachable!("uncommitted entries are kept") };
            kept = before;
        }
        // That entry's leader may have removed a voter in an entry that this log lacks. Half of the voters sufficed then.
        let half = self.log.configuration_at(kept.index).voters.len().div_ceil(2);
        for Entry { at, payload } in self.log.from(kept.index + 1) {
            let is_alike = at.term == kept.term && !matches!(payload, Payload::Configure(_));
            if !is_alike || self.copies(*at, presumed) < half || self.is_contested(*at, presumed) {
                break;
            }
            kept = *at;
        }
        kept
    }

    /// Whether this member knows too little of the other logs to become the first leader after a restore.
    pub(super) fn awaits_survey(&mut self, now: Time) -> bool {
        if !self.is_restored() {
            return false;
        }
        let since = *self.survey.since.get_or_insert(now);
        let kept = self.last_to_keep(true);
        // The result depends on the logs that are still unknown.
        if kept != self.last_to_keep(false) {
            return now < since + SURVEY_TIMEOUT;
        }
        // A removed voter may not know of its removal.
        let mut voters = self.configuration().voters.union(&self.log.configuration_before().voters);
        now < since + GRACE && voters.any(|voter| self.is_held_by(*voter, kept).is_none())
    }

    /// Truncates the log of an election's winner, before it appends its first entry.
    pub(super) fn drop_doubtful_entries(&mut self, io: &mut Io<'_>) {
        if !self.is_restored() {
            return;
        }
        let kept = self.last_to_keep(true).index;
        let last = self.log.last().index;
        assert!(kept >= self.commit_index, "a committed entry is never dropped");
        if kept == last {
            return;
        }
        io.mark(mark!("raft.doubtful_dropped", entries = last - kept));
        let elected_by = self.configuration().clone();
        self.log.truncate(kept + 1);
        self.durable.truncated(kept + 1);
        // The configuration under which it was elected must stay, also in every log that gets an entry of this term.
        if *self.configuration() != elected_by {
            let at = Position { term: self.hard.term, index: kept + 1 };
            self.log.push(Entry { at, payload: Payload::Configure(elected_by) });
        }
    }
}
