//! Exploration strategies beyond uniform seeds: faults at fragile moments, and priorities.
//!
//! A strategy derives an ordinary scenario from a scenario and a seed, by changing its faults.
//! So explored runs can be replayed, shrunk, explained and debugged by their tokens like any other run, and no
//! strategy needs code in the kernel.
//!
//! | strategy | what it does | module |
//! |---|---|---|
//! | uniform | changes nothing | |
//! | biased | makes about half of the faults occur right after a fact | [`bias`] |
//! | pct | gives nodes priorities and delays the messages of low ones | [`priority`] |
//! | nearby | shifts the faults of a saved failure | [`nearby`] |

pub mod bias;
pub mod lessons;
pub mod nearby;
pub mod nearby_points;
pub mod priority;
pub mod states;

pub use lessons::Lessons;

use crate::draw::Draws;
use crate::file::{Fork, Scenario, Strategy};
use crate::registry::Registry;
use contract::plan::PlanError;
use std::borrow::Cow;

impl Scenario {
    /// The scenario that this seed of a sweep runs.
    pub fn planned(&self, strategy: Strategy, seed: u64, lessons: &Lessons) -> Cow<'_, Scenario> {
        let change = match strategy {
            Strategy::Uniform | Strategy::Nearby(_) => return Cow::Borrowed(self),
            Strategy::Biased => bias::bias,
            Strategy::Pct => priority::prioritise,
        };
        let mut planned = Scenario { strategy, ..self.sized(seed).into_owned() };
        change(&mut planned, Draws { seed }, lessons);
        Cow::Owned(planned)
    }

    /// Rebuilds the scenario of an explored run from what its token says.
    pub fn explored_again(
        &self,
        registry: &Registry,
        seed: u64,
        strategy: Strategy,
        aim: Option<&str>,
        forks: &[Fork],
    ) -> Result<Scenario, PlanError> {
        let mut planned = match strategy {
            Strategy::Uniform => aim.map_or_else(|| self.clone(), |fact| self.aimed(seed, fact)),
            Strategy::Biased | Strategy::Pct => self.planned(strategy, seed, &self.learn(registry)?).into_owned(),
            Strategy::Nearby(nth) => self.nearby(seed, nth, &self.survey(registry, seed)?),
        };
        if !forks.is_empty() {
            planned.forks = forks.to_vec();
        }
        Ok(planned)
    }
}
