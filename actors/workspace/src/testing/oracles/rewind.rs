//! Takes an oracle back to the time of the backup when the operator restores one.
//!
//! Everything before the backup must still hold. The event numbers and versions after it are used again.

use component::oracle::{Promises, Violation};
use component::{Facts, Oracle, Unreadable};
use contract::{Observed, ProcessId, Time};

const BACKED_UP: &str = "operator.backed_up";
const RESTORED: &str = "operator.restored";

pub(super) enum Fact<F> {
    Own(F),
    BackedUp,
    Restored,
}

impl<F: Facts> Facts for Fact<F> {
    fn into_fact(self) -> contract::Fact {
        match self {
            Fact::Own(fact) => fact.into_fact(),
            Fact::BackedUp => contract::Fact::new(BACKED_UP),
            Fact::Restored => contract::Fact::new(RESTORED),
        }
    }

    fn read(fact: &contract::Fact) -> Option<Result<Self, Unreadable>> {
        match &*fact.kind {
            BACKED_UP => Some(Ok(Fact::BackedUp)),
            RESTORED => Some(Ok(Fact::Restored)),
            _ => Some(F::read(fact)?.map(Fact::Own)),
        }
    }

    fn may_have_kind(kind: &str) -> bool {
        matches!(kind, BACKED_UP | RESTORED) || F::may_have_kind(kind)
    }
}

#[derive(Clone, Default)]
pub(super) struct Rewinding<J> {
    current: J,
    /// The oracle at the last backup, unless no fact has followed.
    backup: Option<J>,
    is_at_backup: bool,
    /// When a restore last discarded something.
    rewound_at: Option<Time>,
}

impl<J: Oracle> Oracle for Rewinding<J> {
    type Fact = Fact<J::Fact>;
    const NAME: &'static str = J::NAME;
    const ABOUT: &'static str = J::ABOUT;
    const INVARIANTS: &'static [&'static str] = J::INVARIANTS;

    fn see(&mut self, fact: Self::Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::BackedUp => {
                self.backup = None;
                self.is_at_backup = true;
            }
            Fact::Restored => {
                if let Some(backup) = self.backup.take() {
                    self.current = backup;
                    self.is_at_backup = true;
                    self.rewound_at = Some(seen.at);
                }
            }
            // Clients keep running, and the reply to a request from before the restore may be from either history.
            // The programs' own facts about that request are still checked.
            Fact::Own(_)
                if self.rewound_at.is_some_and(|at| seen.mark.number("since").is_some_and(|since| since < at.0)) => {}
            Fact::Own(fact) => {
                if std::mem::take(&mut self.is_at_backup) {
                    self.backup = Some(self.current.clone());
                }
                return self.current.see(fact, seen);
            }
        }
        Ok(())
    }

    fn counts(&self, fact: &Self::Fact) -> bool {
        matches!(fact, Fact::Own(fact) if self.current.counts(fact))
    }

    fn ended(&mut self, process: ProcessId) {
        self.current.ended(process);
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        self.current.at_rest()
    }

    fn waits_for(&self) -> Option<String> {
        self.current.waits_for()
    }

    fn excuse(&mut self, process: ProcessId) {
        self.current.excuse(process);
    }

    fn wants_files(&self) -> bool {
        self.current.wants_files()
    }

    fn promises(&self) -> Option<Promises> {
        self.current.promises()
    }
}
