//! For our own crates. Nothing here is part of the supported interface.

pub use crate::failure::blame::Blame;
pub use crate::failure::panics::{Interruption, Unwound};
pub use crate::failure::undecided::how_to_decide;
pub use crate::file::model::{FaultEntry, NodeGroup, check_checkpoint_setting, checkpoint_store};
pub use crate::judge::final_checks::CHECKED;
pub use crate::judge::tested::Tested;
pub use crate::programs::child_time::ChildTime;
pub use crate::programs::host_inputs::{Aspect, HostInput, hash_file};
pub use crate::programs::installation::SHELL;
pub use crate::programs::node_logs::{NodeLog, is_output_shown};
pub use crate::programs::running::{ErrorExit, check_alarm};
pub use crate::programs::surroundings::{PROJECT, Surroundings};
pub use crate::programs::system_calls::{Unsimulated, is_strict, is_traced, report_unsimulated, trace};
pub use crate::run::rehearsal::Rehearsal;
pub use crate::verdict::disk_needs::DiskNeeds;
