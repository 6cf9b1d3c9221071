//! Compares answers with those that the script expects.

use super::script::{Bindings, items, malformed, words};
use crate::rcs::message::{Answer, Change, Done, Range, Refusal, Row, StepDone};

/// The result of comparing a reply with the expected one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Match {
    /// The reply matches.
    Yes,
    /// The reply does not match.
    No,
    /// A lagging member returned a correct prefix of the changes and does not claim to be complete.
    NotYet,
}

impl From<bool> for Match {
    fn from(is: bool) -> Self {
        if is { Match::Yes } else { Match::No }
    }
}

/// The last word of the part after the semicolon: a revision.
fn last_word(whole: &'static str) -> &'static str {
    whole.rsplit(' ').next().unwrap_or_default()
}

impl Bindings {
    pub(super) fn compare(&mut self, expected: &'static str, answer: &Answer) -> Match {
        match answer {
            Answer::Changes { from, .. } if *from != self.watches_from => Match::No,
            Answer::Changes { until, changes, .. } => self.tells(expected, *until, changes),
            _ => expected.split('|').any(|expected| self.is(expected, answer)).into(),
        }
    }

    /// Whether a comparison of two numbers holds.
    pub(super) fn holds(&self, condition: &'static str) -> bool {
        let [left, relation, right] = words(condition.trim_end_matches(']'))[..] else { malformed(condition) };
        let order = self.number(left).cmp(&self.number(right));
        match relation {
            "!=" => order.is_ne(),
            "<" => order.is_lt(),
            ">" => order.is_gt(),
            ">=" => order.is_ge(),
            _ => malformed(condition),
        }
    }

    /// Checks a number against `expected`; `@name` records it under that name instead.
    fn names(&mut self, expected: &'static str, number: u64) -> bool {
        match expected.strip_prefix('@') {
            Some(name) => {
                self.numbers.insert(name, number);
                true
            }
            None => expected.is_empty() || self.number(expected) == number,
        }
    }

    fn is(&mut self, expected: &'static str, answer: &Answer) -> bool {
        match answer {
            Answer::Range(range) => self.shows(expected, range),
            Answer::Done { revision, done: Done::Transacted { held, steps } } => {
                let verdict = if *held { "held" } else { "failed" };
                expected.trim().strip_prefix(verdict).is_some_and(|did| self.has_done(did, *revision, steps))
            }
            Answer::Done { done, .. } => match (&words(expected)[..], done) {
                (["session", name], Done::Session(session)) => self.names(name, *session),
                (["lease", name, "for", time], Done::Granted { lease, ttl_ms }) => {
                    *lease != 0 && self.names(name, *lease) && self.names(time, *ttl_ms)
                }
                (["renewed", "for", time], Done::Renewed { ttl_ms }) => self.names(time, *ttl_ms),
                (["revoked"], Done::Revoked) | (["compacted"], Done::Compacted) => true,
                _ => false,
            },
            Answer::Refused(refusal) => match (&words(expected)[..], refusal) {
                (["refused", "Compacted", name], Refusal::Compacted(since)) => self.names(name, *since),
                (["refused", why], refusal) => format!("{refusal:?}").starts_with(why),
                _ => false,
            },
            Answer::Changes { .. } | Answer::Retry { .. } => false,
        }
    }

    /// Checks the results of a transaction's steps and, if stated, its revision.
    fn has_done(&mut self, expected: &'static str, revision: u64, steps: &[StepDone]) -> bool {
        let (name, list) = expected.split_once(':').unwrap_or((expected, ""));
        let list: Vec<&str> = items(list).collect();
        let all = list.is_empty() || list.len() == steps.len();
        let named = self.names(name.trim_start(), revision);
        all && named
            && list.into_iter().zip(steps).all(|(expected, step)| match step {
                StepDone::Put => expected == "put",
                StepDone::Deleted(count) => expected.strip_prefix("deleted ").is_some_and(|it| self.names(it, *count)),
                StepDone::Range(range) => self.shows(expected, range),
            })
    }

    fn shows(&mut self, expected: &'static str, range: &Range) -> bool {
        let (rows, whole) = expected.split_once(';').unwrap_or((expected, ""));
        let rows: Vec<&str> = items(rows).collect();
        let all = rows.len() == range.rows.len() && range.more == whole.starts_with(" more");
        let as_of = self.names(last_word(whole), range.revision);
        all && as_of && rows.into_iter().zip(&range.rows).all(|(expected, row)| self.is_row(expected, row))
    }

    fn is_row(&mut self, expected: &'static str, row: &Row) -> bool {
        let words = words(expected);
        let (key, value) = words[0].split_once('=').unwrap_or((words[0], ""));
        let is = row.key == self.key(key) && (value.is_empty() || *row.value == *value.as_bytes());
        is && words[1..].chunks(2).all(|property| match *property {
            ["created", revision] => self.names(revision, row.created),
            ["modified", revision] => self.names(revision, row.modified),
            ["version", version] => self.names(version, row.version),
            ["lease", lease] => self.names(lease, row.lease),
            _ => malformed(expected),
        })
    }

    /// Checks that a watch returned exactly these changes and, if stated, up to which revision it is complete.
    fn tells(&mut self, expected: &'static str, complete: u64, changes: &[Change]) -> Match {
        let (list, whole) = expected.split_once(';').unwrap_or((expected, ""));
        let list: Vec<(&str, &str)> = items(list).filter_map(|change| change.split_once(' ')).collect();
        let told = changes.iter().zip(&list).all(|(change, (expected, revision))| {
            let is = match (expected.split_once('='), change) {
                (Some((key, value)), Change::Put(row)) => row.key == self.key(key) && *row.value == *value.as_bytes(),
                (None, Change::Deleted { key, .. }) => *key == self.key(expected),
                _ => false,
            };
            is && self.names(revision, change.revision())
        });
        match list.get(changes.len()) {
            _ if !told || changes.len() > list.len() => Match::No,
            None => self.names(last_word(whole), complete).into(),
            Some((_, next)) if next.starts_with('@') || complete < self.number(next) => Match::NotYet,
            Some(_) => Match::No,
        }
    }
}
