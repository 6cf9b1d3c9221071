//! What the faults put at risk in runs of executables, and how long those runs watched afterwards.

use super::Caveat;
use super::count::is_default;
use crate::application_checks::lateness::Lateness;
use crate::units::{counted, show_roughly};
use contract::Duration;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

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
    /// The acknowledged jobs of the other runs.
    #[serde(skip_serializing_if = "is_default")]
    pub other_jobs: usize,
    #[serde(skip_serializing_if = "is_default")]
    pub longest_outage: Duration,
    #[serde(skip_serializing_if = "is_default")]
    pub lateness: Lateness,
    #[serde(skip_serializing_if = "is_default")]
    pub watched: Watched,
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
#[serde(default)]
pub(crate) struct Watched {
    runs: u64,
    shortest: Duration,
    /// The least time for which one of them really ran meanwhile.
    awake: Duration,
    /// The steps of all watches.
    steps: u64,
}

impl Watched {
    pub fn once(time: Duration, awake: Duration, steps: u64) -> Watched {
        Watched { runs: 1, shortest: time, awake, steps }
    }

    fn add(&mut self, other: Watched) {
        let both = [*self, other].into_iter().filter(|it| it.runs > 0);
        *self = Watched {
            runs: self.runs.saturating_add(other.runs),
            shortest: both.clone().map(|it| it.shortest).min().unwrap_or_default(),
            awake: both.map(|it| it.awake).min().unwrap_or_default(),
            steps: self.steps.saturating_add(other.steps),
        };
    }

    fn text(self) -> String {
        let (time, awake, steps) =
            (show_roughly(self.shortest), show_roughly(self.awake), counted(self.steps, "more step"));
        format!("{time}, awake for {}{awake}, with {steps}", if self.runs > 1 { "at least " } else { "" })
    }
}

impl Risk {
    pub fn add(&mut self, run: &Risk) {
        self.expects_crashes |= run.expects_crashes;
        let sum = |(a, b): (usize, usize), (c, d): (usize, usize)| (a.saturating_add(c), b.saturating_add(d));
        self.jobs = self.jobs.into_iter().chain(run.jobs).reduce(sum);
        self.other_jobs = self.other_jobs.saturating_add(run.other_jobs);
        self.longest_outage = self.longest_outage.max(run.longest_outage);
        self.lateness.add(run.lateness);
        self.watched.add(run.watched);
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
        let jobs =
            self.all_jobs().map(|(all, early)| format!("{early} of {} took effect under faults", counted(all, "job")));
        let restarts = restarts.filter(|_| self.expects_crashes);
        let restarts = restarts.map(|count| format!("{} came between a write and its read", counted(count, "restart")));
        let met = Vec::from_iter(jobs.into_iter().chain(restarts)).join(", and ");
        let outage = Some(self.longest_outage).filter(|it| !it.is_zero());
        let outage = outage.map(|it| format!("the longest outage was {}", show_briefly(it)));
        let at_risk = Vec::from_iter(Some(met).filter(|it| !it.is_empty()).into_iter().chain(outage));
        let late = self.lateness.text().map_or_default(|late| format!("; {late}"));
        let watched =
            (self.watched.runs > 0).then(|| format!("watched after the faults: {}{late}", self.watched.text()));
        (!at_risk.is_empty()).then(|| format!("at risk: {}", at_risk.join("; "))).into_iter().chain(watched).collect()
    }

    /// Like [`Risk::jobs`], with those of all runs.
    fn all_jobs(&self) -> Option<(usize, usize)> {
        self.jobs.map(|(all, early)| (all.saturating_add(self.other_jobs), early))
    }

    /// The stable numbers, for the key `at_risk`.
    pub fn to_json(&self) -> Value {
        json!({
            "jobs": self.all_jobs().map(|(all, _)| all), "jobs_under_faults": self.jobs.map(|(_, early)| early),
            "late_jobs": self.lateness.jobs, "watched_runs": self.watched.runs,
            "watched_time": self.watched.shortest.as_secs_f64(),
            "awake_time": self.watched.awake.as_secs_f64(), "steps_after_faults": self.watched.steps,
            "longest_outage": self.longest_outage.as_secs_f64(),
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

/// An outage may also be a few milliseconds.
fn show_briefly(time: Duration) -> String {
    if time.as_secs() == 0 { format!("{}ms", time.as_millis()) } else { show_roughly(time) }
}
