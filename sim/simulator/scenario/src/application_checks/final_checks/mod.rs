//! Collects the results of the commands `finally`, and turns them into facts for the oracles.
//!
//! The engine asks for rounds of them, during the faults and long afterwards. A worker may still be catching up, and a
//! queue may deliver a job again, so the oracles hear only of the last round.

mod decision;

use super::lateness::Lateness;
use super::listing::{List, Listing, joined};
use super::ticks::WakingTimes;
use crate::file::Scenario;
use crate::programs::node_logs::node_of;
use contract::plan::Plan;
use contract::program::{Main, Ticks};
use contract::{Duration, Observed, ProcessId, Time, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The fact with which a node reports an attempt at `finally`. After a success it has `lines`, and `remote` if the
/// command has asked another node. Otherwise it has the texts `why`, and `shape` for the signature.
pub const CHECKED: &str = "system.checked";

/// What a round has shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    /// A command fails, or an acknowledged id is missing. That may change.
    Open,
    Complete,
    /// A list has an id that no later round could excuse.
    Wrong,
}

/// The checks of one run.
#[derive(Clone, Default)]
pub(crate) struct FinalChecks {
    checkers: BTreeMap<ProcessId, Checker>,
    idle: BTreeSet<ProcessId>,
    listings: BTreeMap<&'static str, Listing>,
    acknowledged: BTreeMap<Value, Time>,
    /// When each step was first sent.
    sent_at: BTreeMap<Value, Time>,
    /// The steps that a store with `durable = false` may have lost, each with its role.
    forgiven: BTreeMap<Value, &'static str>,
    /// The output of a command is text, but a client program may have reported numbers.
    sent: BTreeMap<String, Value>,
    allows_duplicates: bool,
    has_clients: bool,
    is_decided: bool,
    /// The nodes that have yet to report in this round.
    awaited: BTreeSet<ProcessId>,
    /// When a round last showed a new id, or a command's first pass.
    pub news_at: Time,
    /// How many acknowledged ids had been listed when the faults ended; `None` if no list was made before.
    listed_under_faults: Option<usize>,
    /// The longest that an attempt may take.
    pub timeout: Duration,
    waking_times: WakingTimes,
    /// Whether a command has failed ever since the first step of the watch, also without faults.
    pub minds_extra_steps: bool,
}

#[derive(Clone)]
struct Checker {
    node: String,
    role: &'static str,
    lists_received: bool,
    ticks: Option<Ticks>,
    /// An outside service lists every number that looks like an id.
    is_outside: bool,
    latest: Option<Observed>,
    has_passed: bool,
    /// Its last failure before it first passed after the faults.
    early_failure: Option<Observed>,
    /// Its last failure after `limits.liveness`, and how long after the faults or a step that was.
    overdue_failure: Option<(Observed, Duration)>,
}

impl Checker {
    /// The output of its latest attempt, if that was a success.
    fn lines(&self) -> Option<&[Value]> {
        if let Value::List(lines) = self.latest.as_ref()?.mark.get("lines")? { Some(lines) } else { None }
    }

    fn has_relapsed(&self) -> bool {
        self.has_passed && self.lines().is_none()
    }
}

impl FinalChecks {
    pub fn new(scenario: &Scenario, plan: &Plan, allows_duplicates: bool) -> FinalChecks {
        let mut checks = FinalChecks { allows_duplicates, ..FinalChecks::default() };
        checks.waking_times.liveness = scenario.limits.liveness;
        for (group, executable) in scenario.groups.iter().filter_map(|group| Some((group, group.executable()?))) {
            let application = &executable.application;
            if application.main == Main::Idle && !application.takes_steps() || executable.start.is_once {
                let nodes = scenario.nodes_where(|it, _| it.role.name == group.role.name);
                checks.idle.extend(nodes.into_iter().flat_map(|node| plan.on_node(node)));
            }
            if !application.has_final_check() {
                continue;
            }
            checks.timeout = checks.timeout.max(application.timeout);
            if application.lists_received() {
                checks.listings.entry(group.role.name).or_default().expires =
                    group.program_options().and_then(|it| it.expires);
            }
            for process in (0..plan.processes.len() as u32).map(ProcessId) {
                let node = node_of(plan, process);
                if node.role == group.role.name {
                    let checker = Checker {
                        node: node.name.clone(),
                        role: node.role,
                        lists_received: application.lists_received(),
                        ticks: application.finally.as_ref().and_then(|check| check.ticks),
                        is_outside: application.outside.is_some(),
                        latest: None,
                        has_passed: false,
                        early_failure: None,
                        overdue_failure: None,
                    };
                    checks.checkers.insert(process, checker);
                }
            }
        }
        checks
    }

    /// Whether there are checks that have yet to be decided.
    pub fn are_open(&self) -> bool {
        !self.checkers.is_empty() && !self.is_decided
    }

    pub fn has_lists(&self) -> bool {
        !self.listings.is_empty()
    }

    /// Whether the latest round has got all lists.
    pub fn has_whole_lists(&self) -> bool {
        self.checkers.values().all(|checker| !checker.lists_received || checker.lines().is_some())
    }

    pub fn runs_on(&self, process: ProcessId) -> bool {
        self.checkers.contains_key(&process)
    }

    /// Whether this process does nothing, or only waits for its check.
    pub fn is_idle(&self, process: ProcessId) -> bool {
        self.idle.contains(&process)
    }

    /// Drops the check of a node that is gone for good.
    pub fn excuse(&mut self, process: ProcessId) {
        self.checkers.remove(&process);
        self.awaited.remove(&process);
        self.listings.retain(|role, _| self.checkers.values().any(|checker| checker.role == *role));
    }

    pub fn see(&mut self, seen: &Observed) {
        match (&*seen.mark.kind, seen.mark.get("message"), self.checkers.get_mut(&seen.process)) {
            (CHECKED, _, Some(checker)) if self.awaited.remove(&seen.process) => {
                let mut seen = seen.clone();
                if let Some(Value::List(lines)) = seen.mark.get("lines").filter(|_| checker.is_outside) {
                    let ids =
                        lines.iter().filter(|it| matches!(it, Value::Text(text) if self.sent.contains_key(&**text)));
                    seen.mark = contract::Fact::new(CHECKED).with("lines", Value::List(ids.cloned().collect()));
                }
                checker.latest = Some(seen);
            }
            ("workload.done", ..) if !self.idle.contains(&seen.process) => self.has_clients = true,
            ("delivery.acked", Some(message), _) => _ = self.acknowledged.entry(message.clone()).or_insert(seen.at),
            ("delivery.sent", Some(message @ (Value::Number(_) | Value::Text(_))), _) => {
                self.sent.insert(text_of(message).map_or_else(|| message.to_string(), str::to_owned), message.clone());
                self.sent_at.entry(message.clone()).or_insert(seen.at);
            }
            _ => {}
        }
    }

    /// Begins a round. During the faults it has only the lists, because other commands may change the system.
    pub fn begin_round(&mut self, is_healed: bool) {
        let checkers = self.checkers.iter().filter(|(_, checker)| is_healed || checker.lists_received);
        self.awaited = checkers.map(|(process, _)| *process).collect();
    }

    /// The nodes that have yet to report in this round.
    pub fn awaited(&self) -> &BTreeSet<ProcessId> {
        &self.awaited
    }

    /// Why a run that is out of time has no result.
    pub fn pending(&self) -> Option<String> {
        let late = self.awaited.first().map(|process| &self.checkers[process].node);
        let sentence =
            late.map_or("the clients are not done".to_owned(), |node| format!("{node} has not finished its check"));
        self.are_open().then_some(sentence)
    }

    /// Evaluates a round in which all nodes have reported.
    pub fn end_round(&mut self, now: Time, is_healed: bool) -> Standing {
        let (mut is_open, mut is_wrong) = (false, false);
        for checker in self.checkers.values_mut().filter(|_| is_healed) {
            if checker.lines().is_none() {
                is_open = true;
                checker.early_failure =
                    if checker.has_passed { checker.early_failure.take() } else { checker.latest.clone() };
            } else if !std::mem::replace(&mut checker.has_passed, true) && checker.early_failure.is_some() {
                self.news_at = now;
            }
        }
        for role in Vec::from_iter(self.listings.keys().copied()) {
            match self.add_list(role, now, is_healed) {
                Standing::Open => is_open = true,
                Standing::Wrong => is_wrong = true,
                Standing::Complete => {}
            }
        }
        match (is_wrong, is_open) {
            (true, _) => Standing::Wrong,
            (false, true) => Standing::Open,
            (false, false) => Standing::Complete,
        }
    }

    fn add_list(&mut self, role: &'static str, now: Time, is_healed: bool) -> Standing {
        if self.checkers_of(role).any(|checker| checker.lines().is_none()) {
            return Standing::Open;
        }
        let mut all = Vec::from_iter(self.received(role).into_iter().map(|(_, id)| id));
        all.retain(|id| !self.forgiven.contains_key(*id));
        let ids = BTreeSet::from_iter(all.iter().copied().cloned());
        let is_wrong = (ids.len() < all.len() && !self.allows_duplicates) || self.foreign_line(role).is_some();
        if !is_healed {
            let ids = BTreeSet::from_iter(self.received(role).into_iter().map(|(_, id)| id));
            self.listed_under_faults = Some(ids.into_iter().filter(|id| self.acknowledged.contains_key(id)).count());
        }
        let listing = self.listings.get_mut(role).expect("the role has a list");
        listing.forget(self.forgiven.keys());
        if listing.add(ids, now, is_healed, &self.sent_at) {
            self.news_at = now;
        }
        let listed = if is_healed { &listing.since_healing } else { &listing.latest };
        let is_settled = |id| listed.contains(id) || listing.has_outlived(id) || self.forgiven.contains_key(id);
        match is_wrong || (listing.repeated().next().is_some() && !self.allows_duplicates) {
            true => Standing::Wrong,
            false if self.acknowledged.keys().all(is_settled) => Standing::Complete,
            false => Standing::Open,
        }
    }

    /// Whether an id has vanished since the faults ended, or a command that had passed fails now.
    pub fn has_relapsed(&self) -> bool {
        self.relapse().is_some() || self.vanished() > 0
    }

    /// Describes a command that had passed, and fails now.
    pub fn relapse(&self) -> Option<String> {
        let checker = self.checkers.values().find(|checker| checker.has_relapsed())?;
        Some(format!(
            "`finally` of {} passes at first, and fails later ({})",
            checker.role,
            why(checker.latest.as_ref()?)
        ))
    }

    /// Whether some id was listed within this time of its acknowledgement. Without lists, whether a command has passed.
    pub fn has_passed_within(&self, time: Duration) -> bool {
        let is_quick = |listing: &Listing| listing.quickest(&self.acknowledged).is_some_and(|it| it <= time);
        if self.has_lists() {
            self.listings.values().any(is_quick)
        } else {
            self.checkers.values().all(|it| it.has_passed)
        }
    }

    /// Whether the decision was that some command has failed in every round.
    pub fn has_always_failed(&self) -> bool {
        self.is_decided && self.checkers.values().any(|checker| !checker.has_passed)
    }

    /// Whether the decision was that some plain `finally` fails.
    pub fn has_failing_command(&self) -> bool {
        self.is_decided && self.checkers.values().any(|checker| !checker.lists_received && checker.lines().is_none())
    }

    /// Whether an id has left a list within this time of its first showing.
    pub fn forgets_within(&self, time: Duration) -> bool {
        self.listings.values().any(|listing| listing.shortest_stay.is_some_and(|stay| stay <= time))
    }

    pub fn vanished(&self) -> usize {
        self.listings.values().map(|listing| listing.vanished().count()).sum()
    }

    /// Whether it has passed lists of ids to the oracles.
    pub fn has_listed(&self) -> bool {
        self.is_decided && self.has_lists()
    }

    /// Says where a lost id is missing.
    pub fn absence(&self) -> &'static str {
        let mut lists = self.checkers.values().filter(|checker| checker.lists_received);
        if lists.all(|checker| checker.is_outside) {
            "no request with it took effect at the outside service"
        } else {
            "`finally.received` did not print it"
        }
    }

    /// How many ids were acknowledged, and how many of them took effect before the faults ended, if a list has shown that.
    pub fn jobs_under_faults(&self) -> (usize, Option<usize>) {
        (self.acknowledged.len(), self.listed_under_faults)
    }

    /// Whether the latest lists have all ids that were acknowledged from this time on.
    pub fn has_listed_all_since(&self, time: Time) -> bool {
        let mut ids = self.acknowledged.iter().filter(|(_, at)| **at >= time);
        ids.all(|(id, _)| self.listings.values().all(|it| it.latest.contains(id) || self.is_excused(it, id)))
    }

    /// The acknowledged steps that some list has lacked ever since the faults.
    pub fn missing(&self) -> Vec<u64> {
        let is_missing =
            |id: &&Value| self.listings.values().any(|it| !it.since_healing.contains(*id) && !self.is_excused(it, id));
        self.acknowledged.keys().filter(is_missing).filter_map(step_id).collect()
    }

    fn is_excused(&self, listing: &Listing, id: &Value) -> bool {
        listing.has_outlived(id) || self.forgiven.contains_key(id)
    }

    /// Whether a step has taken effect that was sent after a missing one was acknowledged. That waits for no schedule.
    pub fn is_any_overtaken(&self) -> bool {
        let missing = self.missing();
        let acknowledged =
            self.acknowledged.iter().filter(|(id, _)| step_id(id).is_some_and(|id| missing.contains(&id)));
        let listed = self.listings.values().flat_map(|listing| &listing.since_healing);
        let (first, last) = (acknowledged.map(|(_, at)| at).min(), listed.filter_map(|id| self.sent_at.get(id)).max());
        first.zip(last).is_some_and(|(acknowledged, sent)| sent > acknowledged)
    }

    /// The least of the keys `expires`.
    pub fn expiry(&self) -> Option<Duration> {
        self.listings.values().filter_map(|listing| listing.expires).min()
    }

    /// Learns that the nodes have slept from their latest round to this time.
    pub fn note_leap(&mut self, landing: Time) {
        self.listings.values_mut().for_each(|listing| listing.woke_at = landing);
    }

    /// Learns that the latest round has come this long after the faults or a step, and later than they may take.
    pub fn note_overdue_round(&mut self, time: Duration) {
        for checker in self.checkers.values_mut().filter(|it| !it.lists_received && it.lines().is_none()) {
            checker.overdue_failure = checker.latest.clone().map(|failure| (failure, time));
        }
    }

    /// `store` names the role that may have lost the step with an id, which was sent at some time.
    pub fn forgive(&mut self, store: impl Fn(u64, Time) -> Option<&'static str>) {
        for (id, sent) in &self.sent_at {
            if !self.forgiven.contains_key(id) {
                self.forgiven
                    .extend(step_id(id).and_then(|number| store(number, *sent)).map(|role| (id.clone(), role)));
            }
        }
    }

    /// The steps in the latest lists.
    pub fn listed(&self) -> Vec<u64> {
        self.listings.values().flat_map(|listing| &listing.latest).filter_map(step_id).collect()
    }

    /// The schedules of the periodic jobs.
    pub fn ticks(&self) -> Vec<Ticks> {
        self.checkers.values().filter_map(|checker| checker.ticks).collect()
    }

    /// Learns of a time since 1970 in which the healed system has run without a leap.
    pub fn note_waking_time(&mut self, span: Range<Duration>) {
        self.waking_times.spans.push(span);
    }

    pub fn lateness(&self, usual: Duration) -> Lateness {
        let mut lateness = Lateness::default();
        for listing in self.listings.values() {
            listing.add_lateness(&self.acknowledged, usual, &mut lateness);
        }
        lateness
    }

    fn checkers_of<'a>(&'a self, role: &'a str) -> impl Iterator<Item = &'a Checker> {
        self.checkers.values().filter(move |checker| checker.role == role)
    }

    fn list<'a>(&'a self, checker: &'a Checker) -> List<'a, &'a Checker> {
        let ids = checker.lines().unwrap_or_default().iter().map(|line| match line {
            Value::Text(text) => self.sent.get(&**text).unwrap_or(line),
            _ => line,
        });
        let is_remote = checker.latest.as_ref().is_some_and(|latest| latest.mark.get("remote").is_some());
        List { node: checker, ids: ids.collect(), is_remote }
    }

    /// The latest list of a role, with the node of each id.
    fn received<'a>(&'a self, role: &'a str) -> Vec<(&'a Checker, &'a Value)> {
        joined(self.checkers_of(role).map(|checker| self.list(checker)).collect())
    }

    /// The first line of a role's lists that nobody has sent.
    fn foreign_line<'a>(&'a self, role: &'a str) -> Option<&'a Value> {
        let mut lines = self.checkers_of(role).flat_map(|checker| checker.lines().unwrap_or_default());
        lines.find(|line| !matches!(line, Value::Text(text) if self.sent.contains_key(&**text)))
    }
}

fn text_of(line: &Value) -> Option<&str> {
    if let Value::Text(text) = line { Some(text) } else { None }
}

fn step_id(id: &Value) -> Option<u64> {
    if let Value::Number(number) = id { Some(*number) } else { text_of(id)?.parse().ok() }
}

fn why(failure: &Observed) -> &str {
    failure.mark.text("why").unwrap_or_default()
}
