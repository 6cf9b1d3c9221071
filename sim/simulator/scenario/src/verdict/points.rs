//! The crash points of one or more runs.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The most points that a sum of runs tells apart.
const POINTS_MAX: usize = 65_536;

/// Each point is a hash, which does not depend on the seed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Points {
    seen: BTreeSet<u32>,
    crashed: BTreeSet<u32>,
}

impl Points {
    pub(crate) fn of(world: &kernel::World) -> Points {
        let kernel::PointCoverage { seen, crashed } = world.point_coverage().unwrap_or_default();
        Points { seen, crashed }
    }

    /// Whether no point was seen.
    pub fn is_empty(&self) -> bool {
        self.seen.is_empty()
    }

    /// Adds the points of other runs.
    pub fn add(&mut self, other: &Points) {
        for point in &other.seen {
            if self.seen.len() < POINTS_MAX {
                self.seen.insert(*point);
            }
        }
        self.crashed.extend(other.crashed.intersection(&self.seen));
    }

    /// Both numbers, for the key `points` of a sweep.
    pub fn to_json(&self) -> serde_json::Value {
        serde_json::json!({ "seen": self.seen.len(), "crashed": self.crashed.len() })
    }

    /// Says how many have had their crash, unless none was seen.
    pub fn line(&self) -> Option<String> {
        let seen = crate::units::counted(self.seen.len(), "point");
        (!self.is_empty()).then(|| format!("crashed at {} of {seen} at which a node held a step", self.crashed.len()))
    }
}
