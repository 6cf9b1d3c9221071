//! The judges of guests, besides the general oracle `agreement`.

use component::oracle::{OracleKind, Promises, Violation, name_of};
use component::{Oracle, facts, oracle};
use contract::{Observed, ProcessId};
use std::collections::BTreeMap;

facts! {
    /// Facts that a replica reports.
    pub enum Fact {
        /// It has started, and will decide the sequence from its beginning.
        Started {} = "guest.started",
        /// It hands a value to its guest.
        Proposed { value: u64 } = "guest.proposed",
        /// Its guest has decided the next value.
        Decided { value: u64 } = "guest.decided",
    }
}

/// `validity` and `catch_up`.
pub fn judges() -> [OracleKind; 2] {
    [oracle::<Validity>(), oracle::<CatchUp>()]
}

/// The values that were proposed, and whether each was decided.
#[derive(Clone, Debug, Default)]
struct Validity(BTreeMap<u64, bool>);

impl Oracle for Validity {
    type Fact = Fact;
    const NAME: &'static str = "validity";
    const ABOUT: &'static str = "a guest decides only values that were proposed";
    const INVARIANTS: &'static [&'static str] = &["VALID", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Proposed { value } => _ = self.0.entry(value).or_default(),
            Fact::Decided { value } if !self.0.contains_key(&value) => {
                let facts = format!("{} decided {value}", name_of(seen.process));
                return Err(Self::broken("VALID", "a value was decided that nobody proposed", facts));
            }
            Fact::Decided { value } => _ = self.0.insert(value, true),
            Fact::Started {} => {}
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Decided { .. })
    }

    fn promises(&self) -> Option<Promises> {
        let decided = self.0.values().filter(|is_decided| **is_decided).count();
        Some(Promises::new(self.0.len(), "proposed", decided, "decided"))
    }
}

#[derive(Clone, Debug, Default)]
struct CatchUp {
    /// How many values each process has decided since its start.
    counts: BTreeMap<ProcessId, u64>,
    /// The most that any process ever has.
    most: u64,
    /// While a node stays broken, another one may be cut off from the leader for good.
    is_excused: bool,
}

impl Oracle for CatchUp {
    type Fact = Fact;
    const NAME: &'static str = "catch_up";
    const ABOUT: &'static str = "once all is healed, every node of a guest learns every value, without new proposals";
    const INVARIANTS: &'static [&'static str] = &["LIVE", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let count = self.counts.entry(seen.process).or_default();
        match fact {
            Fact::Started {} => *count = 0,
            Fact::Decided { .. } => *count += 1,
            Fact::Proposed { .. } => {}
        }
        self.most = self.most.max(*count);
        Ok(())
    }

    fn waits_for(&self) -> Option<String> {
        let (process, count) = self.counts.iter().find(|(_, count)| **count < self.most && !self.is_excused)?;
        Some(format!("{} has decided {count} of {} values", name_of(*process), self.most))
    }

    fn excuse(&mut self, _: ProcessId) {
        self.is_excused = true;
    }

    fn promises(&self) -> Option<Promises> {
        let least = self.counts.values().min().copied().unwrap_or(0);
        Some(Promises::new(self.most as usize, "decided", least as usize, "learnt by all"))
    }
}

#[cfg(test)]
mod tests {
    use super::{CatchUp, Validity};
    use component::{oracle, trial::check};

    #[test]
    fn a_value_from_nowhere_is_rejected() {
        let story = "
            a guest.proposed value=7
            b guest.decided value=7
            b guest.decided value=8 <- VALID";
        check(oracle::<Validity>(), story);
    }

    #[test]
    fn a_node_that_lags_or_starts_again_is_waited_for() {
        let story = "
            a guest.started
            b guest.started
            a guest.decided value=7
            pending has decided 0 of 1
            b guest.decided value=7
            pending nothing
            a guest.started
            pending has decided 0 of 1
            excuse b
            pending nothing";
        check(oracle::<CatchUp>(), story);
    }
}
