//! Drops the entries of a restored log that the lost history may have replaced.
//!
//! An entry that only a minority had at the backup may have been overwritten afterwards. If the restored cluster
//! committed it, its revision would stand for two writes. So the first leader keeps only what it shares with every log
//! that could have won an election. Each such log has all committed entries (Leader Completeness), so none is dropped.
//!
//! Members learn where the other logs end from their pre-votes.

use super::core::Raft;
use super::effect::Io;
use super::types::{MemberId, Position};
use crate::restore::is_jump;
use contract::{Duration, Time, mark};
use std::collections::BTreeMap;

/// How long a majority whose logs differ waits for the other voters. After that it keeps what they may have acknowledged.
const PATIENCE: Duration = Duration::from_secs(30);

/// The other members' logs after a restore.
#[derive(Clone, Debug, Default)]
pub(super) struct Survey {
    reports: BTreeMap<MemberId, Report>,
    /// When this member first could have stood for election.
    since: Option<Time>,
}

#[derive(Clone, Copy, Debug)]
struct Report {
    /// The sender's durable term. It acknowledges nothing of earlier terms any more.
    term: u64,
    last: Position,
}

impl Raft {
    /// Whether the log has no entry from after the latest restore.
    fn is_restored(&self) -> bool {
        is_jump(self.log.last().term, self.hard.term)
    }

    /// Whether a report is from after the same restore, and not a late one from the lost history.
    fn is_current(&self, Report { term, .. }: Report) -> bool {
        term > self.log.last().term && !is_jump(term, self.hard.term) && !is_jump(self.hard.term, term)
    }

    /// Notes the end of a log, from a pre-vote for `next_term`.
    pub(super) fn note_log_end(&mut self, from: MemberId, next_term: u64, last: Position) {
        let report = Report { term: next_term.saturating_sub(1), last };
        if self.is_restored() && self.is_current(report) {
            self.survey.reports.insert(from, report);
        }
    }

    /// The known ends of the voters' logs, oldest first.
    fn log_ends(&self) -> Vec<Position> {
        let mut ends = Vec::new();
        for voter in &self.configuration().voters {
            if *voter == self.me {
                ends.push(self.log.last());
            } else if let Some(report) = self.survey.reports.get(voter).filter(|report| self.is_current(**report)) {
                ends.push(report.last);
            }
        }
        ends.sort_unstable();
        ends
    }

    /// Whether this member knows too little of the other logs to become the first leader after a restore.
    pub(super) fn awaits_survey(&mut self, now: Time) -> bool {
        if !self.is_restored() {
            return false;
        }
        let is_overdue = now >= *self.survey.since.get_or_insert(now) + PATIENCE;
        let (ends, last, configuration) = (self.log_ends(), self.log.last(), self.configuration());
        let is_agreed = ends.iter().filter(|end| **end == last).count() >= configuration.majority();
        let is_complete = ends.len() == configuration.voters.len();
        // Only the member with the later term can tell where the two logs diverge.
        let is_newest = ends.iter().all(|end| end.term <= last.term);
        !(is_overdue || (is_newest && (is_agreed || is_complete)))
    }

    /// Truncates the log of an election's winner, before it appends its first entry.
    pub(super) fn drop_doubtful_entries(&mut self, io: &mut Io<'_>) {
        if !self.is_restored() {
            return;
        }
        let last = self.log.last().index;
        let mut shared = last;
        for end in self.log_ends().iter().skip(self.configuration().majority() - 1) {
            shared = shared.min(self.log.common(end.index, end.term).map_or(0, |at| at.index));
        }
        // The configuration under which it was elected must stay.
        let kept = shared.max(self.commit).max(self.log.configuration().0);
        if kept < last {
            io.mark(mark!("raft.doubtful_dropped", entries = last - kept));
            self.log.truncate(kept + 1);
            self.durable.cut(kept + 1);
        }
    }
}
