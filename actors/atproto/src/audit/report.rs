//! The audit's verdicts: their counts, and the latest missing events.

use super::events::{AccountFinding, Event, Kind};
use crate::message::{Finding, Findings, Found};
use crate::stream::parts::fitting;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound::{Excluded, Unbounded};

/// Findings in one reply.
const PAGE: usize = 500;
/// Stands for the servers that do not fit into a reply.
const OTHERS: &str = "other servers";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Verdict {
    ArrivedSooner,
    ArrivedLater,
    Throttled,
    Policy,
    Unverifiable,
    Hidden,
}

impl Verdict {
    pub(super) fn name(self) -> &'static str {
        match self {
            Verdict::ArrivedSooner => "arrived sooner",
            Verdict::ArrivedLater => "arrived later",
            Verdict::Throttled => "throttled",
            Verdict::Policy => "policy",
            Verdict::Unverifiable => "unverifiable",
            Verdict::Hidden => "hidden",
        }
    }

    pub(super) fn has_arrived(self) -> bool {
        matches!(self, Verdict::ArrivedSooner | Verdict::ArrivedLater)
    }
}

/// An event with its verdict.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Judged {
    pub event: Event,
    pub verdict: Verdict,
    /// When the audit got it from the mesh, in microseconds since 1970.
    pub seen_us: u64,
    /// The time between then and its arrival or verdict.
    pub after_us: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Report {
    /// How many events of each server got which verdict. Of those that have arrived, only commits are counted.
    pub counts: BTreeMap<(String, Verdict), u64>,
    /// The missing events, by the number of the finding.
    pub missing: BTreeMap<u64, Judged>,
    /// The numbers of hidden events expire apart from the others, so that harmless findings never displace them.
    hidden: VecDeque<u64>,
    others: VecDeque<u64>,
}

impl Report {
    pub(super) fn note(&mut self, judged: &Judged, kept: usize) {
        if !judged.verdict.has_arrived() {
            self.keep(self.missing.last_key_value().map_or(1, |(last, _)| last + 1), judged.clone(), kept);
        } else if judged.event.commit().is_none() {
            return;
        }
        *self.counts.entry((judged.event.server.clone(), judged.verdict)).or_default() += 1;
    }

    /// Lists a finding without counting it.
    pub(super) fn keep(&mut self, number: u64, judged: Judged, kept: usize) {
        let numbers = if judged.verdict == Verdict::Hidden { &mut self.hidden } else { &mut self.others };
        self.missing.insert(number, judged);
        numbers.push_back(number);
        if numbers.len() > kept
            && let Some(oldest) = numbers.pop_front()
        {
            self.missing.remove(&oldest);
        }
    }

    /// `unread` has the server of each unread event. Counts and findings each get half of `bytes_max`.
    pub(super) fn answer<'a>(
        &'a self,
        question: &Findings,
        mut found: Found,
        unread: impl Iterator<Item = &'a str>,
        bytes_max: usize,
    ) -> Found {
        let mut counts: BTreeMap<_, _> =
            self.counts.iter().map(|((server, it), count)| ((&**server, it.name()), *count)).collect();
        for server in unread {
            *counts.entry((server, "unread")).or_default() += 1;
        }
        // Servers with missing commits are named first. The others are summed up, so that the totals stay right.
        let mut rows: Vec<_> = counts.clone().into_iter().collect();
        rows.sort_by_key(|((_, verdict), count)| (verdict.starts_with("arrived"), std::cmp::Reverse(*count)));
        for ((server, verdict), count) in &rows[fitting(&rows, bytes_max / 2).len()..] {
            counts.remove(&(server, verdict));
            *counts.entry((OTHERS, verdict)).or_default() += count;
        }
        found.counts =
            counts.into_iter().map(|((server, it), count)| (server.to_owned(), it.to_owned(), count)).collect();
        found.missing = self.page(question.after, Judged::commit_finding, bytes_max / 2);
        found
    }

    pub(super) fn account_findings(&self, after: u64, bytes_max: usize) -> Vec<AccountFinding> {
        self.page(after, Judged::account_finding, bytes_max)
    }

    fn page<T: Serialize>(&self, after: u64, view: fn(&Judged, u64) -> Option<T>, bytes_max: usize) -> Vec<T> {
        let later = self.missing.range((Excluded(after), Unbounded));
        fitting(later.filter_map(|(number, judged)| view(judged, *number)).take(PAGE), bytes_max)
    }
}

impl Judged {
    fn commit_finding(&self, number: u64) -> Option<Finding> {
        let Kind::Commit { rev, commit, .. } = self.event.kind else { return None };
        let Event { server, did, .. } = self.event.clone();
        let verdict = self.verdict.name().to_owned();
        Some(Finding {
            number,
            server,
            did,
            rev,
            commit,
            verdict,
            seen_ms: self.seen_us / 1_000,
            after_ms: self.after_us / 1_000,
        })
    }

    fn account_finding(&self, number: u64) -> Option<AccountFinding> {
        let status = match &self.event.kind {
            Kind::Commit { .. } => return None,
            Kind::Account { status, .. } => Some(status.as_deref().unwrap_or("active").to_owned()),
            Kind::Identity { .. } => None,
        };
        let Event { server, seq, did, .. } = self.event.clone();
        let verdict = self.verdict.name().to_owned();
        Some(AccountFinding {
            number,
            server,
            seq,
            did,
            status,
            verdict,
            seen_ms: self.seen_us / 1_000,
            after_ms: self.after_us / 1_000,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::syntax::Tid;
    use crate::message::Sighting;
    use crate::wire::Cid;

    const KEPT: usize = 400;

    fn judged(number: u64, verdict: Verdict) -> Judged {
        let (server, did) = ((format!("https://{number}.test"), 1), "a".repeat(200));
        let (rev, commit, key) = (Tid::new(1, 1).unwrap(), Cid::of_raw(b""), String::new());
        Judged { event: Sighting { number, server, did, rev, commit, key }.into(), verdict, seen_us: 0, after_us: 0 }
    }

    #[test]
    fn harmless_findings_do_not_displace_a_hidden_event() {
        let mut report = Report::default();
        report.note(&judged(0, Verdict::Hidden), KEPT);
        for _ in 0..2 * KEPT {
            report.note(&judged(1, Verdict::Throttled), KEPT);
        }
        assert_eq!((report.missing[&1].verdict, report.missing.len()), (Verdict::Hidden, KEPT + 1));
    }

    #[test]
    fn a_reply_fits_into_a_message_and_keeps_the_totals() {
        let mut report = Report::default();
        for number in 0..300 {
            report.note(&judged(number, Verdict::Hidden), KEPT);
        }
        let found = report.answer(&Findings { after: 0 }, Found::default(), ["ignored"; 2].into_iter(), 4_096);
        assert!(contract::codec::encode(&found).unwrap().len() < 4_096 && !found.missing.is_empty());
        assert!(found.counts.contains(&("ignored".to_owned(), "unread".to_owned(), 2)));
        assert_eq!(found.counts.iter().map(|(.., count)| count).sum::<u64>(), 302);
    }
}
