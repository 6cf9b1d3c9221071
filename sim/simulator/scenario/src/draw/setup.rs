//! The decisions of one seed.

use contract::Duration;
use contract::knobs::Knobs;
use contract::plan::{Plan, PlanError};
use kernel::{Settings, World};
use std::sync::Arc;

/// A scenario with one seed's decisions: everything needed to build a world.
#[derive(Clone)]
pub struct Drawn {
    /// The seed.
    pub seed: u64,
    /// Which process runs on which node.
    pub plan: Arc<Plan>,
    /// The world's other settings, with the faults and the operator's actions.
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

impl Drawn {
    /// A world before its first event.
    pub fn world(&self) -> World {
        World::new(Arc::clone(&self.plan), &self.settings, self.seed)
    }
}
