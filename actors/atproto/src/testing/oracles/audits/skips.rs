//! Tells the oracle which commits the relay could not have read when they got their verdict.

use super::Audits;
use crate::fact::Fact;
use crate::testing::server::address;
use component::oracle::{Promises, Violation};
use component::{Facts, Oracle, Unreadable};
use contract::{Mark, Observed, ProcessId};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// [`Audits`] as scenarios run it. It also follows the numbers that servers skip, which no [`Fact`] states.
#[derive(Clone, Debug, Default)]
pub(crate) struct AuditsWithSkips {
    audits: Audits,
    /// By the server's address.
    skipped: BTreeMap<String, Vec<RangeInclusive<u64>>>,
    /// Commits that a server sent with a skipped number, after it had gone back.
    late: BTreeSet<u64>,
}

impl AuditsWithSkips {
    fn was_skipped(&self, server: u32, seq: u64) -> bool {
        self.skipped.get(&address(server)).is_some_and(|all| all.iter().any(|numbers| numbers.contains(&seq)))
    }
}

component::facts! {
    pub(crate) enum Skip {
        Numbers { server: String, first: u64, last: u64 } = "intake.numbers_skipped",
    }
}

pub(crate) enum FactOrSkip {
    Fact(Fact),
    Skip(Skip),
}

impl Facts for FactOrSkip {
    fn into_mark(self) -> Mark {
        match self {
            FactOrSkip::Fact(fact) => fact.into_mark(),
            FactOrSkip::Skip(skip) => skip.into_mark(),
        }
    }

    fn read(mark: &Mark) -> Option<Result<Self, Unreadable>> {
        match Fact::read(mark) {
            Some(fact) => Some(fact.map(FactOrSkip::Fact)),
            None => Some(Skip::read(mark)?.map(FactOrSkip::Skip)),
        }
    }

    fn may_have_kind(kind: &str) -> bool {
        Fact::may_have_kind(kind) || Skip::may_have_kind(kind)
    }
}

impl Oracle for AuditsWithSkips {
    type Fact = FactOrSkip;
    const NAME: &'static str = Audits::NAME;
    const ABOUT: &'static str = Audits::ABOUT;
    const INVARIANTS: &'static [&'static str] = Audits::INVARIANTS;

    fn see(&mut self, fact: FactOrSkip, seen: &Observed) -> Result<(), Violation> {
        let fact = match fact {
            FactOrSkip::Fact(fact) => fact,
            FactOrSkip::Skip(Skip::Numbers { server, first, last }) => {
                self.skipped.entry(server).or_default().push(first..=last);
                return Ok(());
            }
        };
        match fact {
            Fact::Sent { server, seq, commit, .. } if self.was_skipped(server, seq) => {
                self.late.insert(commit);
            }
            Fact::Verdict { commit, .. } if self.late.contains(&commit) && !self.audits.hidden.contains(&commit) => {
                self.audits.unread.insert(commit);
            }
            _ => {}
        }
        self.audits.see(fact, seen)
    }

    fn counts(&self, fact: &FactOrSkip) -> bool {
        matches!(fact, FactOrSkip::Fact(fact) if self.audits.counts(fact))
    }

    fn ended(&mut self, process: ProcessId) {
        self.audits.ended(process);
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        self.audits.at_rest()
    }

    fn waits_for(&self) -> Option<String> {
        self.audits.waits_for()
    }

    fn promises(&self) -> Option<Promises> {
        self.audits.promises()
    }
}
