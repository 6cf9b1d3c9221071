//! Experiments that show what each fault does to a small probe. `make faults` prints them, and a test runs them.
//!
//! Each kind is used alone, on one of four nodes. An experiment panics if the fault did not fire or its effect was not
//! observed. Otherwise it returns its row of the table.

mod clock;
mod correlated;
mod damage;
mod keeper;
mod links;
pub mod neighbour;
mod network;
pub mod parent;
#[path = "../../../sim/simulator/kernel/tests/all/probe/mod.rs"]
mod probe;
mod process;
mod programs;
mod run;
#[path = "../../../sim/simulator/hosted/tests/all/scripted.rs"]
mod scripted;
mod storage;

pub use run::Run;

use kernel::{FaultCount, FaultKind};

/// An experiment with one fault kind in one configuration.
pub struct Experiment {
    /// The kind.
    pub kind: FaultKind,
    /// The name of the variant, or what else is special about this configuration; empty for the usual one.
    pub how: &'static str,
    /// Runs the experiment. Panics with the reason if the effect is not observed.
    pub show: fn() -> Shown,
}

/// The result of an experiment.
pub struct Shown {
    /// How often the fault was requested and fired.
    pub count: FaultCount,
    /// The observed effect, with numbers.
    pub effect: String,
}

/// Every experiment, in the order of the book's table.
pub fn all() -> impl Iterator<Item = &'static Experiment> {
    [process::ALL, storage::ALL, damage::ALL, network::ALL, links::ALL, clock::ALL, programs::ALL, correlated::ALL]
        .into_iter()
        .flatten()
}

/// An experiment with the kind's usual configuration.
const fn usual(kind: FaultKind, show: fn() -> Shown) -> Experiment {
    Experiment { kind, how: "", show }
}
