//! The decisions of one seed.

use contract::Duration;
use contract::knobs::Knobs;
use contract::plan::{Plan, PlanError};
use kernel::internal::{Slot, world_with_slots};
use kernel::{Settings, World};
use std::sync::Arc;

/// A scenario with one seed's decisions: everything needed to build a world.
#[derive(Clone)]
#[non_exhaustive]
pub struct RunSetup {
    /// The seed.
    pub seed: u64,
    /// Which process runs on which node.
    pub plan: Arc<Plan>,
    /// The faults and the operator's actions.
    pub slots: Vec<Slot>,
    /// The world's other settings. Their list of faults stays empty.
    pub settings: Settings,
    /// When the safety phase ends and the system is healed.
    pub safety: Duration,
    /// Each group's knobs.
    pub knobs: Vec<Knobs>,
    /// For each fault of the scenario, whether it can occur in this run.
    pub present: Vec<bool>,
    /// Why the roles rejected the drawn knobs, if they did. The run then uses the file's knobs.
    pub refused: Option<PlanError>,
}

impl RunSetup {
    /// A world before its first event.
    pub fn world(&self) -> World {
        world_with_slots(Arc::clone(&self.plan), &self.settings, self.slots.clone(), self.seed)
    }
}
