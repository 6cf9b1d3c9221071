//! Lets the log's oracles see what the operator does, which their own facts do not cover.

use crate::message::LedgerId;
use component::oracle::{Promises, Violation};
use component::{Facts, Oracle, Unreadable};
use contract::{Fact, Observed, ProcessId};

component::facts! {
    /// The events that an oracle needs besides its own facts.
    pub enum Event {
        /// The node of this process was backed up.
        BackedUp {} = "operator.backed_up",
        /// The node of this process was restored.
        Restored {} = "operator.restored",
        /// The operator gives up the records before this LSN.
        TrimAsked { log: u32, below: u64 } = "rls.trim_asked",
        /// A process has begun an epoch; of a log, if `group` is `log-N`.
        Elected { group: Option<String>, epoch: u64 } = "leader.elected",
        /// A client was told that its record is committed.
        Acked { log: u32, epoch: u64, lsn: u64 } = "rls.acked",
        /// A bookie gives up the records of a ledger before this LSN.
        Shortened { ledger: LedgerId, start: u64 } = "rls.shortened",
    }
}

/// An oracle that also follows [`Event`]s.
pub trait Follows: Oracle {
    fn follow(&mut self, event: Event, seen: &Observed) -> Result<(), Violation>;
}

/// The epochs of one log, across restores.
#[derive(Clone, Copy, Debug, Default)]
pub struct Epochs {
    highest: u64,
    /// The highest one at the last restore.
    undone: Option<u64>,
}

impl Epochs {
    /// The log that an election is about.
    pub fn log_of(group: Option<&str>) -> Option<u32> {
        group?.strip_prefix("log-")?.parse().ok()
    }

    pub fn begin(&mut self, epoch: u64) {
        self.highest = self.highest.max(epoch);
    }

    pub fn restore(&mut self) {
        self.undone = Some(self.highest);
    }

    /// Whether the epoch began before the last restore. A paused client can still receive replies from it.
    pub fn is_undone(&self, epoch: u64) -> bool {
        Some(epoch) <= self.undone
    }
}

/// A fact of either kind. One that is both counts as the oracle's own.
pub enum Either<F> {
    Own(F),
    Event(Event),
}

impl<F: Facts> Facts for Either<F> {
    fn into_fact(self) -> Fact {
        match self {
            Either::Own(fact) => fact.into_fact(),
            Either::Event(event) => event.into_fact(),
        }
    }

    fn read(fact: &Fact) -> Option<Result<Self, Unreadable>> {
        let own = F::read(fact).map(|fact| fact.map(Either::Own));
        own.or_else(|| Some(Event::read(fact)?.map(Either::Event)))
    }

    fn may_have_kind(kind: &str) -> bool {
        F::may_have_kind(kind) || Event::may_have_kind(kind)
    }
}

/// The oracle `J`, which is given both kinds of facts.
#[derive(Clone, Default)]
pub struct Operated<J>(J);

impl<J: Follows> Oracle for Operated<J> {
    type Fact = Either<J::Fact>;
    const NAME: &'static str = J::NAME;
    const ABOUT: &'static str = J::ABOUT;
    const INVARIANTS: &'static [&'static str] = J::INVARIANTS;

    fn see(&mut self, fact: Self::Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Either::Own(fact) => self.0.see(fact, seen),
            Either::Event(event) => self.0.follow(event, seen),
        }
    }

    fn counts(&self, fact: &Self::Fact) -> bool {
        matches!(fact, Either::Own(fact) if self.0.counts(fact))
    }

    fn ended(&mut self, process: ProcessId) {
        self.0.ended(process);
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        self.0.at_rest()
    }

    fn waits_for(&self) -> Option<String> {
        self.0.waits_for()
    }

    fn excuse(&mut self, process: ProcessId) {
        self.0.excuse(process);
    }

    fn promises(&self) -> Option<Promises> {
        self.0.promises()
    }
}
