//! The workspace core: files that survive crashes and are shared by the processes of one machine.
//!
//! Every operation is straight-line code over system calls, written once and run in two ways (see `component::shared`): programs
//! run it to completion, actors make one call per turn, so that the simulator can crash and interleave it anywhere.
//!
//! Invariants, by the ids that oracles report:
//!
//! | id | invariant |
//! |---|---|
//! | L1, L2, L3 | one holder of a lock at a time; a live holder's lock is never broken; a dead holder's is eventually taken |
//! | G1, G2, G3 | acknowledged events survive; event ids are unique, gapless, increasing; a repair removes only what was never acknowledged |
//! | A1, A2, A3, A4 | a file is whole, old or new; an acknowledged save survives; versions never go back; failed saves leave nothing |

pub mod atomic;
mod error;
pub mod format;
pub mod ledger;
pub mod lock;
pub mod message;
pub mod paths;
pub mod planted;
pub mod program;
pub mod roles;
pub mod sealed;
pub mod snapshot;
pub mod telemetry;
pub mod testing;
pub mod work;

pub use component::date;
pub use error::Error;
pub use roles::roles;
pub use testing::oracles::oracles;

/// The turn of an operation, with this component's planted defects.
pub type Turn<'t> = component::shared::Turn<'t, planted::Planted>;

/// The result of a workspace operation.
pub type Step<T> = component::shared::Step<T, Error>;
