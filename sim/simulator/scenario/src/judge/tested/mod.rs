//! Decides whether a run or a sweep tested enough to pass.
//!
//! The rules know nothing of how a workload can go wrong. They only compare what was promised with what a later
//! observation tested, so a missing read, a wrong key and a lost fact all look alike.

mod count;
mod exposure;
mod goals;
mod other_builds;
mod risk;
mod sameness;
pub(crate) mod unread;

pub(crate) use exposure::Exposure;
pub(crate) use goals::Goals;
pub(crate) use other_builds::OtherBuilds;
pub(crate) use risk::{Risk, Usage, Watched};
pub(crate) use sameness::Sameness;

use super::choice::{Asked, CONVERGENCE};
use contract::fact::Name;
use count::{Count, is_default};
use oracles::{Panel, reports};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// These oracles run without being named, and wait for an accident rather than test a promise.
const GUARDS: [&str; 3] = ["limits", "alarms", "operator"];
const ALL_BEFORE_FAULTS: &str = "all that the oracles judged came before the first fault: \
    let the faults begin earlier, or the workload go on for longer";

/// What the oracles tested, in one run or summed over the runs of a scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tested {
    oracles: BTreeMap<Name, Count>,
    /// Whether the scenario names its oracles. If not, most of them have nothing to do.
    #[serde(skip_serializing_if = "is_default")]
    named: bool,
    /// See [`Exposure::judged_after_fault`].
    #[serde(skip_serializing_if = "is_default")]
    after_fault: Option<bool>,
    /// See [`Tested::restarts`].
    #[serde(skip_serializing_if = "is_default")]
    restarts: Option<u64>,
    /// The promises that no oracle read.
    #[serde(skip_serializing_if = "is_default")]
    unread: BTreeSet<Caveat>,
    /// What to say if no oracle tested anything, and none knows why.
    #[serde(skip_serializing_if = "is_default")]
    if_idle: Option<Caveat>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) other_builds: OtherBuilds,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) goals: Goals,
    /// Only for runs of executables.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) risk: Risk,
}

/// A reason to trust a pass less, with its remedy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Caveat {
    Warning(String),
    /// The result is inconclusive.
    Gap(String),
}

/// That clients finish says nothing about what they were told, so `convergence` does not count either.
fn tests_promises(oracle: &str) -> bool {
    oracle != CONVERGENCE && !GUARDS.contains(&oracle)
}

impl Tested {
    /// Counts for a history whose faults are not known. Also returns the oracles' own warnings.
    pub fn of_history(panel: &Panel) -> (Tested, Vec<String>) {
        Tested::of(panel, &Asked { has_names: true, ..Asked::default() }, &Exposure::default())
    }

    pub(crate) fn of(panel: &Panel, asked: &Asked, exposure: &Exposure) -> (Tested, Vec<String>) {
        let named = asked.has_names;
        let mut tested = Tested { named, after_fault: exposure.judged_after_fault(panel), ..Tested::default() };
        let mut warnings = Vec::new();
        let reports = Vec::from_iter(reports(panel));
        let mut involved = Vec::new();
        for ((oracle, judged), report) in panel.judged().into_iter().zip(&reports) {
            let count = report.as_ref().map_or_else(|| Count::of_facts(judged), |report| Count::of(report, exposure));
            // Oracles share kinds of facts, so one that nobody named may see promises that are not meant for it.
            let is_involved =
                judged > 0 || (asked.names(oracle) && report.is_some()) || (count.expects_some && count.promised > 0);
            if is_involved && !GUARDS.contains(&oracle) {
                tested.oracles.insert(oracle.into(), count);
                involved.extend(report);
            }
            let warning = report.as_ref().and_then(|report| report.warning.as_ref());
            warnings.extend(warning.map(|warning| format!("{oracle}: {warning}")));
        }
        tested.restarts = exposure.tested_restarts(&involved);
        (tested, warnings)
    }

    pub(crate) fn note_unread(&mut self, finding: Caveat) {
        self.unread.insert(finding);
    }

    /// Adds a finding that any tested promise refutes, also one of another run.
    pub(crate) fn note_if_idle(&mut self, finding: Caveat) {
        if self.is_idle() {
            self.if_idle = Some(finding);
        }
    }

    /// Demands no share of a run that was unrecoverable, and so may have ended before its last reads.
    pub(crate) fn excuse(&mut self) {
        for count in self.oracles.values_mut() {
            count.excuse();
        }
    }

    /// The gaps that no number of runs would close.
    pub fn setup_gaps(&self) -> Vec<String> {
        split(self.unread.iter().cloned().collect()).0
    }

    /// Adds another run of the same scenario.
    pub fn add(&mut self, run: &Tested) {
        for (oracle, count) in &run.oracles {
            self.oracles.entry(oracle.clone()).or_default().add(count);
        }
        self.goals.add(&run.goals);
        self.other_builds.add(&run.other_builds);
        self.risk.add(&run.risk);
        self.named |= run.named;
        self.restarts = self.restarts.into_iter().chain(run.restarts).reduce(u64::saturating_add);
        self.after_fault = self.after_fault.max(run.after_fault);
        self.unread.extend(run.unread.iter().cloned());
        self.if_idle = self.if_idle.take().max(run.if_idle.clone());
    }

    /// The restarts that followed an acknowledged write and preceded a read of it; `None` if no oracle can tell.
    pub fn restarts(&self) -> Option<u64> {
        self.restarts
    }

    /// Whether there is nothing to report, as for a result that an earlier release has stored.
    pub fn is_empty(&self) -> bool {
        is_default(self)
    }

    /// One line for each oracle, such as `durability: 240 acknowledged, 240 read back`. Then what was at risk.
    pub fn lines(&self) -> Vec<String> {
        let all = self.counts().chain(self.oracles.get_key_value(CONVERGENCE));
        all.map(|(oracle, count)| format!("{oracle}: {}", count.text())).chain(self.risk.lines(self.restarts)).collect()
    }

    /// The jobs under faults and the length of the watch, for the key `at_risk`.
    pub fn risk_to_json(&self) -> Value {
        self.risk.to_json()
    }

    /// Each oracle that took part, with the number of its promises and of those that were tested.
    pub fn oracles(&self) -> impl Iterator<Item = (&str, usize, usize)> {
        self.oracles.iter().map(|(oracle, count)| (&**oracle, count.promised, count.tested))
    }

    /// The two numbers of each oracle, for the key `tested`.
    pub fn to_json(&self) -> Value {
        let numbers = |count: &Count| json!({ "promised": count.promised, "tested": count.tested });
        self.oracles.iter().map(|(oracle, count)| (&**oracle, numbers(count))).collect()
    }

    /// The sum over all oracles in a few words, unless nothing was promised.
    pub fn brief(&self) -> Option<String> {
        let mut sum = Count::default();
        for (_, count) in self.counts() {
            sum.add(count);
        }
        (sum.promised > 0).then(|| format!("{} of {} promises tested", sum.tested, sum.promised))
    }

    /// Whether the findings explain why this oracle tested nothing.
    pub fn explains(&self, oracle: &str) -> bool {
        tests_promises(oracle) && self.oracles.get(oracle).is_some_and(|count| self.is_gap(count))
    }

    /// The reasons why a single run is inconclusive.
    pub fn run_gaps(&self) -> Vec<String> {
        if self.is_trivial() { Vec::new() } else { split(self.omissions()).0 }
    }

    /// What a sweep would object to if all of its runs were like this one, besides the [gaps](Tested::run_gaps).
    pub fn run_notes(&self) -> Vec<String> {
        let own = self.run_gaps();
        let (gaps, warnings) = self.sweep_findings();
        gaps.into_iter().filter(|gap| !own.contains(gap)).chain(warnings).collect()
    }

    /// The reasons why a sweep is inconclusive, and its warnings.
    pub fn sweep_findings(&self) -> (Vec<String>, Vec<String>) {
        let (goals, risk) = (self.goals.findings(), self.risk.findings(self.restarts));
        split([self.omissions(), self.shortfalls(), goals, risk, self.other_builds.findings()].concat())
    }

    /// Whether this is a history without faults that holds a single promise, for an oracle that samples its promises.
    /// Knossos calls a lone write valid, and so does one run. A sweep of such runs is still inconclusive.
    pub fn is_trivial(&self) -> bool {
        let is_lone = |count: &Count| count.promised == 1 && count.expects_some && !count.expects_all;
        self.after_fault.is_none()
            && self.unread.is_empty()
            && !self.is_idle()
            && self.counts().all(|(_, count)| is_lone(count))
    }

    fn counts(&self) -> impl Iterator<Item = (&Name, &Count)> {
        self.oracles.iter().filter(|(oracle, _)| tests_promises(oracle))
    }

    /// Whether no oracle of promises took part.
    pub(crate) fn is_idle(&self) -> bool {
        self.counts().next().is_none()
    }

    /// Whether any oracle tested a promise.
    pub fn has_tested(&self) -> bool {
        self.counts().any(|(_, count)| count.tested > 0)
    }

    fn is_gap(&self, count: &Count) -> bool {
        count.tested == 0 && (count.expects_some || !self.has_tested())
    }

    /// Names what was not tested at all.
    fn omissions(&self) -> Vec<Caveat> {
        let mut findings = Vec::from_iter(self.unread.iter().cloned());
        // A watch that cannot decide passes nothing to the oracles.
        for (oracle, count) in self.counts().filter(|_| self.risk.doubt.is_none()) {
            if self.is_gap(count) {
                findings.push(Caveat::Gap(count.tested_nothing(oracle)));
            } else if self.named && count.tested == 0 && count.promised > 0 {
                findings.push(Caveat::Warning(count.tested_nothing(oracle)));
            }
        }
        findings.extend(self.risk.doubt.clone().map(Caveat::Gap));
        findings.extend(self.if_idle.clone().filter(|_| self.is_idle()));
        findings
    }

    /// Names what was tested too rarely or too early.
    fn shortfalls(&self) -> Vec<Caveat> {
        let goes_on_silently = self.goals.has_silent_checks && self.counts().count() == 1;
        if self.has_tested() && self.after_fault == Some(false) && !goes_on_silently {
            return vec![Caveat::Gap(ALL_BEFORE_FAULTS.to_owned())];
        }
        self.counts()
            .filter(|(_, count)| count.tested > 0)
            .filter_map(|(oracle, count)| count.shortfall(oracle))
            .collect()
    }
}

/// Returns the gaps and the warnings.
fn split(findings: Vec<Caveat>) -> (Vec<String>, Vec<String>) {
    let mut gaps = Vec::new();
    let mut warnings = Vec::new();
    for finding in findings {
        match finding {
            Caveat::Gap(text) => gaps.push(text),
            Caveat::Warning(text) => warnings.push(text),
        }
    }
    (gaps, warnings)
}
