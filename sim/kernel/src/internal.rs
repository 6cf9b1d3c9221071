//! For our own crates. Nothing here is part of the supported interface.

pub use crate::behaviour::Behaviour;
pub use crate::compat::slots_of;
pub use crate::disk::call::{DiskCall, Operation, Target, Transfer, new_name_in};
pub use crate::disk::discarded::{Discarded, Exposure};
pub use crate::narration::{Narrated, describe_notice};
pub use crate::narrator::{keep_narration, take_narration};
pub use crate::slot::{Fault, Slot, SlotKind};
pub use crate::view::{cell, last_events_in_brief};

use crate::{Settings, World};
use contract::plan::Plan;
use std::sync::Arc;

/// Like [`World::new`], with typed slots in place of `settings.faults`.
pub fn world_with_slots(plan: Arc<Plan>, settings: &Settings, slots: Vec<Slot>, seed: u64) -> World {
    World::with_slots(plan, settings, slots, seed)
}
