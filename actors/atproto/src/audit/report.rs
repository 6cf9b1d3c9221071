//! The audit's verdicts since its start.

use crate::message::{Finding, Findings, Found, Sighting};
use crate::stream::parts::fitting;
use contract::Duration;
use std::collections::{BTreeMap, VecDeque};

/// Missing commits that are kept. Of earlier ones, only their number remains.
const KEPT: usize = 10_000;
/// Findings in one reply.
const PAGE: usize = 500;
/// Stands for the servers that do not fit into a reply.
const OTHERS: &str = "other servers";

/// The audit's verdicts.
#[derive(Clone, Debug, Default)]
pub(super) struct Report {
    /// How many commits of each server got which verdict.
    counts: BTreeMap<(String, &'static str), u64>,
    /// Commits that the relay did not pass on.
    missing: VecDeque<Finding>,
    last: u64,
}

impl Report {
    /// `seen_ms` is when the mesh saw the commit, in milliseconds since 1970; it was missing for `after`.
    pub(super) fn note(&mut self, sighting: Sighting, verdict: &'static str, seen_ms: u64, after: Duration) {
        let Sighting { server: (server, _), did, rev, commit, .. } = sighting;
        *self.counts.entry((server.clone(), verdict)).or_default() += 1;
        if verdict.starts_with("arrived") {
            return;
        }
        self.last += 1;
        let after_ms = u64::try_from(after.as_millis()).unwrap_or(u64::MAX);
        let verdict = verdict.to_owned();
        self.missing.push_back(Finding { number: self.last, server, did, rev, commit, verdict, seen_ms, after_ms });
        if self.missing.len() > KEPT {
            self.missing.pop_front();
        }
    }

    /// `unread` has the server of each unread commit. Counts and findings each get half of `bytes_max`.
    pub(super) fn answer<'a>(
        &'a self,
        question: &Findings,
        mut found: Found,
        unread: impl Iterator<Item = &'a str>,
        bytes_max: usize,
    ) -> Found {
        let mut counts: BTreeMap<_, _> =
            self.counts.iter().map(|((server, it), count)| ((&**server, *it), *count)).collect();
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
        let next = self.missing.partition_point(|finding| finding.number <= question.after);
        found.missing = fitting(self.missing.range(next..).take(PAGE).cloned(), bytes_max / 2);
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::syntax::Tid;
    use crate::wire::Cid;

    #[test]
    fn a_reply_fits_into_a_message_and_keeps_the_totals() {
        let mut report = Report::default();
        for number in 0..300 {
            let (server, did) = ((format!("https://{number}.test"), 1), "a".repeat(200));
            let (rev, commit, key) = (Tid::new(1, 1).unwrap(), Cid::of_raw(b""), String::new());
            report.note(Sighting { number, server, did, rev, commit, key }, "hidden", 0, Duration::ZERO);
        }
        let found = report.answer(&Findings { after: 0 }, Found::default(), ["ignored"; 2].into_iter(), 4_096);
        assert!(contract::codec::encode(&found).unwrap().len() < 4_096 && !found.missing.is_empty());
        assert!(found.counts.contains(&("ignored".to_owned(), "unread".to_owned(), 2)));
        assert_eq!(found.counts.iter().map(|(.., count)| count).sum::<u64>(), 302);
    }
}
