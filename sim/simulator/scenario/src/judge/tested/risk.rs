//! What the faults put at risk in runs of executables, and how long those runs watched afterwards.

use super::Caveat;
use super::count::is_default;
use crate::application_checks::lateness::Lateness;
use crate::units::{counted, show_roughly};
use contract::Duration;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Every run whose seed is a multiple of this watches to the end, whatever that costs.
pub(crate) const WATCHING_SEEDS: u64 = 4;
/// A finding names this many nodes.
const NAMED_MAX: usize = 5;

/// The numbers of one run, or their sums over several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Risk {
    /// Whether the scenario asks for crashes.
    #[serde(skip_serializing_if = "is_default")]
    pub expects_crashes: bool,
    /// The acknowledged jobs of runs with faults, and those that took effect before the faults ended.
    #[serde(skip_serializing_if = "is_default")]
    pub jobs: Option<(usize, usize)>,
    #[serde(skip_serializing_if = "is_default")]
    pub lateness: Lateness,
    #[serde(skip_serializing_if = "is_default")]
    pub watched: Watched,
    /// The runs that left the hours out to save time.
    #[serde(skip_serializing_if = "is_default")]
    pub glanced: Watched,
    /// Why the watch could not decide a run.
    #[serde(skip_serializing_if = "is_default")]
    pub doubt: Option<String>,
    /// The servers, by their roles and names.
    #[serde(skip_serializing_if = "is_default")]
    pub servers: BTreeMap<String, BTreeMap<String, Usage>>,
}

/// What a server has done. A sweep keeps the greatest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Usage {
    /// No other node has sent it anything, but it may work alone.
    Alone,
    /// No other node has sent it anything, and the faults were meant to meet its work.
    Idle,
    Worked,
}

/// Runs, and the shortest time for which one of them watched.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Watched {
    runs: u64,
    shortest: Duration,
}

impl Watched {
    pub fn once(time: Duration) -> Watched {
        Watched { runs: 1, shortest: time }
    }

    fn add(&mut self, other: Watched) {
        let shortest = [*self, other].into_iter().filter(|it| it.runs > 0).map(|it| it.shortest).min();
        *self = Watched { runs: self.runs.saturating_add(other.runs), shortest: shortest.unwrap_or_default() };
    }
}

impl Risk {
    pub fn add(&mut self, run: &Risk) {
        self.expects_crashes |= run.expects_crashes;
        let sum = |(a, b): (usize, usize), (c, d): (usize, usize)| (a.saturating_add(c), b.saturating_add(d));
        self.jobs = self.jobs.into_iter().chain(run.jobs).reduce(sum);
        self.lateness.add(run.lateness);
        self.watched.add(run.watched);
        self.glanced.add(run.glanced);
        self.doubt = self.doubt.take().or_else(|| run.doubt.clone());
        for (role, nodes) in &run.servers {
            for (node, &usage) in nodes {
                let known = self.servers.entry(role.clone()).or_default().entry(node.clone()).or_insert(usage);
                *known = usage.max(*known);
            }
        }
    }

    /// A line on what was at risk, and one on the watch.
    pub fn lines(&self, restarts: Option<u64>) -> Vec<String> {
        let jobs = self.jobs.map(|(all, early)| format!("{early} of {} took effect under faults", counted(all, "job")));
        let restarts = restarts.filter(|_| self.expects_crashes);
        let restarts = restarts.map(|count| format!("{} came between a write and its read", counted(count, "restart")));
        let at_risk = Vec::from_iter(jobs.into_iter().chain(restarts));
        let times = Vec::from_iter([self.watched, self.glanced].into_iter().filter(|it| it.runs > 0).map(|it| {
            let runs = if it.runs == self.runs() { String::new() } else { format!(" in {}", counted(it.runs, "run")) };
            show_roughly(it.shortest) + &runs
        }));
        let watched = (!times.is_empty()).then(|| {
            let late = self.lateness.text().map_or_default(|late| format!("; {late}"));
            format!("watched after the faults: {}{late}", times.join(", "))
        });
        (!at_risk.is_empty())
            .then(|| format!("at risk: {}", at_risk.join(", and ")))
            .into_iter()
            .chain(watched)
            .collect()
    }

    fn runs(&self) -> u64 {
        self.watched.runs.saturating_add(self.glanced.runs)
    }

    /// The stable numbers, for the key `at_risk`.
    pub fn to_json(&self) -> Value {
        json!({
            "jobs": self.jobs.map(|(all, _)| all), "jobs_under_faults": self.jobs.map(|(_, early)| early),
            "late_jobs": self.lateness.jobs, "watched_runs": self.watched.runs,
            "watched_time": self.watched.shortest.as_secs_f64(),
        })
    }

    /// Names what no run of a sweep has put at risk.
    pub(super) fn findings(&self, restarts: Option<u64>) -> Vec<Caveat> {
        let mut gaps = Vec::from_iter(self.idle_servers());
        if matches!(self.jobs, Some((1.., 0))) {
            gaps.push(
                "no job took effect while the faults went on: let the workers begin sooner, or raise `limits.safety`"
                    .to_owned(),
            );
        }
        if self.expects_crashes && restarts == Some(0) {
            gaps.push(
                "no restart came between a write and its read: run more seeds, let the crashes come later, \
                 or set `budget.after_first_success = true`"
                    .to_owned(),
            );
        }
        if self.watched.runs == 0 && self.glanced.runs > 0 {
            gaps.push(format!(
                "no run watched for late effects: include a seed that is a multiple of {WATCHING_SEEDS}"
            ));
        }
        gaps.into_iter().map(Caveat::Gap).collect()
    }

    fn idle_servers(&self) -> Option<String> {
        let mut idle = self.servers.values().flat_map(|nodes| {
            let has_worker = nodes.values().any(|usage| *usage == Usage::Worked);
            let is_idle = move |usage: Usage| usage == Usage::Idle || (usage == Usage::Alone && has_worker);
            nodes.iter().filter(move |(_, usage)| is_idle(**usage)).map(|(node, _)| node.clone())
        });
        let mut names = Vec::from_iter(idle.by_ref().take(NAMED_MAX));
        names.extend(Some(idle.count()).filter(|more| *more > 0).map(|more| format!("and {more} more")));
        (!names.is_empty()).then(|| {
            let remedy = "send requests there, for example by the name of the role, or remove it from the scenario";
            format!("{} never got work from another node: {remedy}", names.join(", "))
        })
    }
}
