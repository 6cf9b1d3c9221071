//! Parses `script.txt`. Each step has two lines: what it shows, then the request, a question mark and the expected
//! answer.
//!
//! | request | meaning |
//! |---|---|
//! | `get KEYS at REVISION limit COUNT` | a linearizable read; without `at`, of the current state |
//! | `watch KEYS from REVISION limit COUNT` | a watch |
//! | `if KEY PROPERTY = VALUE: CHANGES; else CHANGES` | a transaction |
//! | `grant MILLISECONDS`, `renew LEASE`, `revoke LEASE`, `compact REVISION`, `open RANDOM` | the other operations |
//! | `by SESSION NUMBER TRANSACTION` | a transaction with this number in this session |
//!
//! KEYS is one key (`a`), a prefix (`a*`), or an interval (`a..c`, or `>a..c` to exclude the first key). CHANGES are
//! `put KEY VALUE under LEASE`, `delete KEYS` and `get KEYS`. A number can be a name, plus or minus another number
//! (`first+1`).
//!
//! A reply lists every item with the properties to check, and after a semicolon its revision. A change without a
//! value is a deletion. `@first` gives a number a name, and brackets compare two numbers. `|` separates alternatives.
//! With `in time`, the request is repeated until it gets that answer.

use super::answer::Match;
use crate::rcs::message::{Answer, Ask};
use contract::Blob;
use std::collections::BTreeMap;
use std::fmt;

/// A request and the expected reply.
#[derive(Clone, Copy)]
pub(super) struct Step {
    /// The behaviour that the step tests.
    pub(super) name: &'static str,
    question: &'static str,
    answer: &'static str,
}

/// Why a step has not passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mismatch {
    /// The expected state has not been reached yet; repeat the request.
    NotYet,
    /// The reply is wrong; this one was expected.
    Wrong(&'static str),
}

/// The names and numbers that earlier steps have bound.
#[derive(Clone, Debug)]
pub(super) struct Bindings {
    /// The prefix of all keys in this run.
    prefix: String,
    /// Named numbers. `last` is the number of the last operation in the session `mine`.
    pub(super) numbers: BTreeMap<&'static str, u64>,
    /// The first revision that the last watch asked for.
    pub(super) watches_from: u64,
}

/// All steps, in order.
pub(super) fn script() -> Vec<Step> {
    let lines = include_str!("script.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let lines: Vec<&str> = lines.collect();
    let step = |step: &[&'static str]| match (step[0], step.last().and_then(|line| line.split_once('?'))) {
        (name, Some((question, answer))) => Step { name, question: question.trim_start(), answer: answer.trim_start() },
        (name, None) => malformed(name),
    };
    lines.chunks(2).map(step).collect()
}

pub(super) fn malformed(text: &str) -> ! {
    panic!("the script cannot be read at {text:?}")
}

pub(super) fn words(text: &'static str) -> Vec<&'static str> {
    text.split_ascii_whitespace().collect()
}

/// The items of a list, which may be empty.
pub(super) fn items(list: &'static str) -> impl Iterator<Item = &'static str> {
    list.split(',').map(|item| item.trim_prefix(' ')).filter(|item| !["", "nothing"].contains(item))
}

impl fmt::Debug for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl Step {
    pub(super) fn ask(&self, bindings: &mut Bindings) -> Ask {
        bindings.question(self.question)
    }

    pub(super) fn check(&self, bindings: &mut Bindings, answer: &Answer) -> Result<(), Mismatch> {
        let (expected, condition) = self.answer.split_once('[').unwrap_or((self.answer, ""));
        let awaited = expected.strip_prefix("in time ");
        let found = bindings.compare(awaited.unwrap_or(expected).trim_end(), answer);
        match found {
            Match::Yes if condition.is_empty() || bindings.holds(condition) => Ok(()),
            Match::NotYet => Err(Mismatch::NotYet),
            Match::No if awaited.is_some() && !matches!(answer, Answer::Refused(_)) => Err(Mismatch::NotYet),
            Match::Yes | Match::No => Err(Mismatch::Wrong(self.answer)),
        }
    }
}

impl Bindings {
    pub(super) fn new(random: u64) -> Self {
        let prefix = format!("exam/{random:x}/");
        Bindings { prefix, numbers: BTreeMap::from([("last", 0)]), watches_from: 0 }
    }

    /// The key of that name in this run; `''` is the empty key.
    pub(super) fn key(&self, name: &str) -> Blob {
        if name == "''" { Vec::new().into() } else { [&self.prefix, name].concat().into_bytes().into() }
    }

    /// Evaluates a number, a name, or a sum or difference.
    pub(super) fn number(&self, word: &str) -> u64 {
        if let Some((number, more)) = word.split_once('+') {
            return self.number(number) + self.number(more);
        }
        if let Some((number, less)) = word.split_once('-') {
            return self.number(number) - self.number(less);
        }
        let named = || self.numbers.get(word).copied();
        word.parse().ok().or_else(named).unwrap_or_else(|| malformed(word))
    }
}
