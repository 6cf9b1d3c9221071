//! Recordings of runs, so that a later build can repeat them and say where they first diverge.
//!
//! A recording holds the scenario's text, the seed, the failure's signature, and samples of the run: every k-th event
//! with its fields, what its handler did, and the fingerprint. Runs of up to [`SAMPLES_MAX`] events are recorded event
//! by event. The events themselves are not replayed: the run is repeated from scenario and seed, and compared.

mod compare;
mod facts;
mod file;
mod sample;

pub use compare::Divergence;
pub use file::{MAGIC, Refused};
pub use sample::{Deeds, Sample, Samples};

use crate::course::EVENTS_MAX;
use contract::plan::PlanError;
use scenario::registry::Registry;
use scenario::run::Keep;
use scenario::{Finished, Scenario};
use serde::{Deserialize, Serialize};

/// The most samples in a recording. Of longer runs, only every second, fourth, ... event is sampled.
pub const SAMPLES_MAX: u64 = 1 << 14;

/// The settings for recorded and compared runs: with notes, which tell what handlers did. Notes never change a run.
pub const KEEP: Keep = Keep { trace: EVENTS_MAX, narrate: true };

/// The file name extension of recordings.
pub const SUFFIX: &str = ".recording";

/// A run that was recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recording {
    /// The scenario's path when it was recorded.
    pub path: String,
    /// The scenario's text, with its `behaviour`: the file at the path may have changed.
    pub text: String,
    /// The seed.
    pub seed: u64,
    /// What failed; `None` for a run that passed.
    pub signature: Option<String>,
    /// The fingerprint over all events.
    pub fingerprint: u64,
    /// How many events there were.
    pub events: u64,
    /// Samples of these events.
    pub samples: Samples,
}

impl Recording {
    /// Runs a seed and records it. `text` is the text of the scenario. Fails only if the plan cannot be built.
    pub fn make(scenario: &Scenario, text: &str, registry: &Registry, seed: u64) -> Result<Recording, PlanError> {
        let Finished { verdict, world, .. } = scenario.run(registry, seed, KEEP)?;
        let kept = world.happenings().count() as u64;
        Ok(Recording {
            path: scenario.path.clone(),
            text: scenario.stamped_text(text),
            seed,
            signature: verdict.signature().map(str::to_owned),
            fingerprint: world.fingerprint(),
            events: world.events(),
            samples: Samples::of(scenario, &world, kept.div_ceil(SAMPLES_MAX).next_power_of_two()),
        })
    }

    /// Whether that is a recording rather than a scenario file, by the file's name or first bytes.
    pub fn is_one(name: &str, bytes: &[u8]) -> bool {
        name.ends_with(SUFFIX) || bytes.starts_with(&MAGIC)
    }
}
