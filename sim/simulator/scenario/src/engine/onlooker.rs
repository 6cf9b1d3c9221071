//! What a command can tell its user about a run that is still going on.

use super::{Engine, Milestone};
use crate::programs::node_logs::node_of;
use crate::units::{counted, show_roughly};
use contract::{Duration, Time};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Looks at a run between its slices.
pub type Onlooker = Arc<dyn Fn(&Engine) + Send + Sync>;

impl Engine {
    /// What the run is doing, in a few words.
    pub fn activity(&self) -> String {
        let (now, activity) = (self.world.now(), &self.judge.activity);
        let since = |time| show_roughly(now.since(time));
        let steps = counted(activity.successes, "step");
        match (self.healed_at(), self.judge.final_checks.missing().first()) {
            _ if activity.first_success.is_none() && self.scenario.kind.has_steps() => {
                format!("starting, at {} of virtual time", since(Time::ZERO))
            }
            (None, _) => format!("{steps} done in {} under faults", since(Time::ZERO)),
            (Some(healed), Some(id)) if self.schedule.watch().is_some() => {
                format!("watching for step {id}, {} after the faults", since(healed))
            }
            (Some(healed), _) if self.schedule.watch().is_some() => {
                format!("watching, {} after the faults", since(healed))
            }
            (Some(healed), _) => format!("recovering, {} after the faults", since(healed)),
        }
    }

    /// The real time that the executables of each role have taken, the most first.
    pub fn real_time_by_role(&self) -> Vec<(&'static str, Duration)> {
        let mut sums = BTreeMap::<_, Duration>::new();
        for (process, time) in self.judge.logs.real_times() {
            *sums.entry(node_of(self.world.plan(), process).role).or_default() += time;
        }
        let mut sums = Vec::from_iter(sums);
        sums.sort_by_key(|(_, time)| std::cmp::Reverse(*time));
        sums
    }

    /// The acknowledged steps that have not taken effect, if the watch is about to begin its long wait for them.
    pub fn overdue_steps(&self) -> Vec<u64> {
        let is_due = self.schedule.watch().is_some_and(|watch| watch.next == Some(Milestone::FirstLeap));
        if is_due { self.judge.final_checks.missing() } else { Vec::new() }
    }

    /// Whether the step's id has been seen to travel, and never after this time.
    pub fn is_step_at_rest_since(&self, id: u64, time: Time) -> bool {
        self.judge.logs.handovers.last_sent(id).is_some_and(|last| last <= time)
    }
}
