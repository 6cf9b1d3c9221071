//! For our own crates. Nothing here is part of the supported interface.

pub use crate::child_time::ChildTime;
pub use crate::disk_needs::DiskNeeds;
pub use crate::draw::setup::RunSetup;
pub use crate::file::model::{FaultEntry, Model, NodeGroup};
pub use crate::replay_token::ReplayToken;
pub use crate::result::{FinishedRun, RunResult};
pub use crate::undecided::how_to_decide;
pub use kernel::internal::Behaviour;
