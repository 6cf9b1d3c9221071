//! For our own crates. Nothing here is part of the supported interface.

pub use crate::blame::Blame;
pub use crate::child_time::ChildTime;
pub use crate::disk_needs::DiskNeeds;
pub use crate::file::model::{FaultEntry, NodeGroup, check_checkpoint_setting, checkpoint_store};
pub use crate::final_checks::CHECKED;
pub use crate::host_inputs::{Aspect, HostInput, hash_file};
pub use crate::installation::SHELL;
pub use crate::node_logs::{NodeLog, is_output_shown};
pub use crate::panics::{Interruption, Unwound};
pub use crate::rehearsal::Rehearsal;
pub use crate::running::{ErrorExit, check_alarm};
pub use crate::surroundings::{PROJECT, Surroundings};
pub use crate::system_calls::{Unsimulated, is_strict, is_traced, report_unsimulated, trace};
pub use crate::tested::Tested;
pub use crate::undecided::how_to_decide;
