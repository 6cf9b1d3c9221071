//! For our own crates. Nothing here is part of the supported interface.

pub use crate::model::{FaultEntry, FinishedRun, Model, NodeGroup, ReplayToken, RunResult, RunSetup};
pub use kernel::internal::Behaviour;
