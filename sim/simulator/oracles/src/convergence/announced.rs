//! The oracle as scenarios use it. `History` is released, and cannot get a variant for [`BEGAN`].

use super::{BEGAN, Convergence};
use component::Oracle;
use component::facts::{Facts, Unreadable};
use component::history::History;
use component::oracle::{Promises, Violation};
use contract::{Fact, Observed, ProcessId, Value};

/// [`Convergence`], which also waits for clients that only announce themselves.
#[derive(Clone, Debug, Default)]
pub(crate) struct Announced(Convergence);

pub(crate) enum Progress {
    Began,
    History(History),
}

impl Facts for Progress {
    fn into_fact(self) -> Fact {
        match self {
            Progress::Began => Fact::new(BEGAN),
            Progress::History(fact) => fact.into_fact(),
        }
    }

    fn read(mark: &Fact) -> Option<Result<Self, Unreadable>> {
        let history = History::read(mark).map(|fact| fact.map(Progress::History));
        history.or_else(|| (mark.kind == BEGAN).then_some(Ok(Progress::Began)))
    }

    fn may_have_kind(kind: &str) -> bool {
        History::may_have_kind(kind) || kind == BEGAN
    }
}

impl Oracle for Announced {
    type Fact = Progress;
    const NAME: &'static str = "convergence";
    const ABOUT: &'static str = Convergence::ABOUT;
    const INVARIANTS: &'static [&'static str] = Convergence::INVARIANTS;

    fn see(&mut self, fact: Progress, seen: &Observed) -> Result<(), Violation> {
        let Progress::History(fact) = fact else {
            self.0.clients.insert(seen.process, false);
            return Ok(());
        };
        self.0.see(fact, seen)
    }

    fn counts(&self, fact: &Progress) -> bool {
        matches!(fact, Progress::History(fact) if self.0.counts(fact))
    }

    fn ended(&mut self, process: ProcessId) {
        self.0.ended(process);
    }

    fn waits_for(&self) -> Option<String> {
        self.0.waits_for()
    }

    fn awaited(&self) -> Option<(&'static str, Value)> {
        self.0.awaited()
    }

    fn is_waiting(&self) -> bool {
        self.0.is_waiting()
    }

    fn excuse(&mut self, process: ProcessId) {
        self.0.excuse(process);
    }

    fn promises(&self) -> Option<Promises> {
        self.0.promises()
    }
}
