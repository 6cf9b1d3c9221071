//! The usual promise of a queue: no acknowledged message is lost, but any may be delivered again.

use super::{Delivery, Fact};
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId, Value};

/// The oracle `at_least_once`: like [`Delivery`], but a consumer may get a message again.
#[derive(Clone, Debug)]
pub struct AtLeastOnce(Delivery);

impl Default for AtLeastOnce {
    fn default() -> Self {
        AtLeastOnce(Delivery { allows_repeats: true, ..Delivery::default() })
    }
}

impl Oracle for AtLeastOnce {
    type Fact = Fact;
    const NAME: &'static str = "at_least_once";
    const ABOUT: &'static str = "each consumer gets every acknowledged message, perhaps repeatedly; only if named";
    const INVARIANTS: &'static [&'static str] = &["E2", "E3", Violation::MARKS];
    const BY_ACTOR: bool = true;

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        self.0.see(fact, seen).map_err(|violation| Violation { oracle: Self::NAME, ..violation })
    }

    fn counts(&self, fact: &Fact) -> bool {
        self.0.counts(fact)
    }

    fn ended(&mut self, process: ProcessId) {
        self.0.ended(process);
    }

    fn is_waiting(&self) -> bool {
        self.0.is_waiting()
    }

    fn waits_for(&self) -> Option<String> {
        self.0.waits_for()
    }

    fn first_wait(&self) -> Option<String> {
        self.0.first_wait()
    }

    fn awaited(&self) -> Option<(&'static str, Value)> {
        self.0.awaited()
    }

    fn outstanding(&self) -> Option<String> {
        self.0.outstanding()
    }

    fn excuse(&mut self, process: ProcessId) {
        self.0.excuse(process);
    }

    fn promises(&self) -> Option<Promises> {
        self.0.promises()
    }
}
