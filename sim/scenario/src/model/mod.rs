//! The typed forms of a scenario, of a seed's decisions and of a run's result. See decision 0077.
//!
//! Only `internal` exports them, so they may change in any release. `compat` converts the released structs.

mod entry;
mod group;
mod result;
mod scenario;
mod setup;
mod steps;
mod switches;
mod token;

pub use entry::FaultEntry;
pub use group::NodeGroup;
pub use result::{FinishedRun, RunResult};
pub use scenario::Model;
pub use setup::RunSetup;
pub use token::ReplayToken;
pub(crate) use {entry::EntryKind, group::Program};
