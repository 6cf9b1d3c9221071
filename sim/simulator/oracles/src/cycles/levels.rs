//! The isolation levels, each as an oracle with a name of its own.

use super::Cycles;
use super::lost::Recovery;
use crate::convergence::BEGAN;
use crate::panel::HEALED;
use component::facts::{Facts, Unreadable};
use component::history::History;
use component::oracle::{OracleKind, Promises, Violation};
use component::{Oracle, oracle};
use contract::{Observed, ProcessId};

/// Each level forbids all that the levels before it forbid.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    ReadCommitted,
    SnapshotIsolation,
    #[default]
    Serializable,
    StrictSerializable,
}

struct Description {
    name: &'static str,
    level: Level,
    about: &'static str,
    invariants: &'static [&'static str],
}

/// Lists the anomalies that every level forbids, and the given ones.
macro_rules! forbids {
    ($($more:literal),*) => {
        &["PHANTOM", "DUPLICATE", "INTERNAL", "ORDER", "LOST", "G1a", "G1b", "G0", "G1c", $($more,)* Violation::MARKS]
    };
}

pub(super) const SERIALIZABLE: &[&str] = forbids!("G-single", "G2-item");

const ORACLES: [Description; 5] = [
    Description { name: Cycles::NAME, level: Level::Serializable, about: Cycles::ABOUT, invariants: SERIALIZABLE },
    Description {
        name: "read_committed",
        level: Level::ReadCommitted,
        about: "list-append transactions read and overwrite only committed data; only if named",
        invariants: forbids!(),
    },
    Description {
        name: "snapshot_isolation",
        level: Level::SnapshotIsolation,
        about: "list-append transactions read from one snapshot and lose no update; only if named",
        invariants: forbids!("G-single", "G-nonadjacent"),
    },
    Description {
        name: "serializable",
        level: Level::Serializable,
        about: "the same check as `cycles`, under the name of its level; only if named",
        invariants: SERIALIZABLE,
    },
    Description {
        name: "strict_serializable",
        level: Level::StrictSerializable,
        about: "list-append transactions have a serial order that agrees with real time; only if named",
        invariants: forbids!("G-single", "G2-item", "REALTIME"),
    },
];

/// The oracle `cycles` as scenarios use it.
pub(crate) fn by_default() -> OracleKind {
    oracle::<Isolation<0>>()
}

/// The oracles that are named for their levels.
pub(crate) fn by_level() -> [OracleKind; 4] {
    [oracle::<Isolation<1>>(), oracle::<Isolation<2>>(), oracle::<Isolation<3>>(), oracle::<Isolation<4>>()]
}

/// [`Cycles`] as one row of [`ORACLES`] describes it. It also hears of healing and starts, unlike [`History`].
#[derive(Clone)]
struct Isolation<const ROW: usize>(Cycles);

const BOOT: &str = "system.boot";

enum Fact {
    Booted,
    Began,
    Healed,
    History(History),
}

impl Facts for Fact {
    fn into_fact(self) -> contract::Fact {
        match self {
            Fact::Booted => contract::Fact::new(BOOT),
            Fact::Began => contract::Fact::new(BEGAN),
            Fact::Healed => contract::Fact::new(HEALED),
            Fact::History(fact) => fact.into_fact(),
        }
    }

    fn read(fact: &contract::Fact) -> Option<Result<Self, Unreadable>> {
        match &*fact.kind {
            BOOT => Some(Ok(Fact::Booted)),
            BEGAN => Some(Ok(Fact::Began)),
            HEALED => Some(Ok(Fact::Healed)),
            _ => Some(History::read(fact)?.map(Fact::History)),
        }
    }

    fn may_have_kind(kind: &str) -> bool {
        History::may_have_kind(kind) || matches!(kind, BOOT | BEGAN | HEALED)
    }
}

impl<const ROW: usize> Default for Isolation<ROW> {
    fn default() -> Self {
        Isolation(Cycles { level: ORACLES[ROW].level, ..Cycles::default() })
    }
}

impl<const ROW: usize> Oracle for Isolation<ROW> {
    type Fact = Fact;
    const NAME: &'static str = ORACLES[ROW].name;
    const ABOUT: &'static str = ORACLES[ROW].about;
    const INVARIANTS: &'static [&'static str] = ORACLES[ROW].invariants;

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Booted => _ = self.0.processes.insert(seen.process),
            Fact::Began => _ = self.0.workloads.insert(seen.process),
            Fact::Healed => self.0.recoveries.push(Recovery::Healing),
            Fact::History(fact) => {
                self.0.see(fact, seen).map_err(|violation| Violation { oracle: Self::NAME, ..violation })?;
            }
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::History(fact) if self.0.counts(fact))
    }

    fn ended(&mut self, process: ProcessId) {
        self.0.ended(process);
    }

    fn excuse(&mut self, process: ProcessId) {
        self.0.excuse(process);
    }

    fn at_rest(&mut self) -> Result<(), Violation> {
        self.0.at_rest().map_err(|violation| Violation { oracle: Self::NAME, ..violation })
    }

    fn promises(&self) -> Option<Promises> {
        self.0.promises()
    }
}
