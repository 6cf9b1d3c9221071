//! Collects the results of the commands `finally`, and turns them into facts for the oracles.
//!
//! A worker may still be catching up, so an incomplete result counts only once `limits.liveness` is over.

use crate::file::Scenario;
use crate::programs::node_logs::node_of;
use contract::plan::Plan;
use contract::program::Main;
use contract::{Duration, Mark, Observed, ProcessId, Time, Value};
use oracles::delivery::Fact;
use oracles::{Assertion, Facts};
use std::collections::{BTreeMap, BTreeSet};

/// The kind of the fact with which a node reports an attempt. It has `lines` after a success, and otherwise the texts
/// `why`, and `shape` for the signature.
pub const CHECKED: &str = "system.checked";
/// Faults go on for this long after the last step, while workers process it.
const AFTERMATH: Duration = Duration::from_secs(1);
/// This time covers a node's longest wait between two attempts.
const LAST_WAIT: Duration = Duration::from_secs(15);

/// The checks of one run. There are none once they are decided.
#[derive(Clone, Default)]
pub(crate) struct FinalChecks {
    checkers: BTreeMap<ProcessId, Checker>,
    acknowledged: BTreeSet<Value>,
    /// The output of a command is text, but a client program may have reported numbers.
    sent: BTreeMap<String, Value>,
    last_done: Option<Time>,
    /// A result from this time on is final.
    due: Option<Time>,
    /// After the decision, a sign that the command for `received` is wrong, and not the application.
    pub complaint: Option<&'static str>,
    /// After the decision, whether it has passed lists of ids to the oracles.
    pub has_listed: bool,
    settle: Duration,
    timeout: Duration,
}

#[derive(Clone)]
struct Checker {
    node: String,
    role: &'static str,
    lists_received: bool,
    is_idle: bool,
    latest: Option<Observed>,
}

impl Checker {
    /// The output of its latest attempt, if that was a success.
    fn lines(&self) -> Option<&[Value]> {
        if let Value::List(lines) = self.latest.as_ref()?.mark.get("lines")? { Some(lines) } else { None }
    }
}

impl FinalChecks {
    pub fn new(scenario: &Scenario, plan: &Plan) -> FinalChecks {
        let mut checks = FinalChecks::default();
        for (group, executable) in scenario.groups.iter().filter_map(|group| Some((group, group.executable()?))) {
            let application = &executable.application;
            let Some(check) = &application.finally else { continue };
            checks.settle = application.settle;
            checks.timeout = checks.timeout.max(application.timeout);
            for process in (0..plan.processes.len() as u32).map(ProcessId) {
                let node = node_of(plan, process);
                if node.role == group.role.name {
                    let checker = Checker {
                        node: node.name.clone(),
                        role: node.role,
                        lists_received: check.lists_received,
                        is_idle: application.main == Main::Idle,
                        latest: None,
                    };
                    checks.checkers.insert(process, checker);
                }
            }
        }
        checks
    }

    pub fn are_open(&self) -> bool {
        !self.checkers.is_empty()
    }

    /// Drops the check of a node that is gone for good.
    pub fn excuse(&mut self, process: ProcessId) {
        self.checkers.remove(&process);
    }

    pub fn processes(&self) -> Vec<ProcessId> {
        self.checkers.keys().copied().collect()
    }

    pub fn see(&mut self, seen: &Observed) {
        match (&*seen.mark.kind, seen.mark.get("message"), self.checkers.get_mut(&seen.process)) {
            (CHECKED, _, Some(checker)) => checker.latest = Some(seen.clone()),
            ("workload.done", _, None | Some(Checker { is_idle: false, .. })) => self.last_done = Some(seen.at),
            ("delivery.acked", Some(message), _) => _ = self.acknowledged.insert(message.clone()),
            ("delivery.sent", Some(message @ Value::Number(number)), _) => {
                _ = self.sent.insert(number.to_string(), message.clone());
            }
            _ => {}
        }
    }

    /// Whether the faults may end before `limits.safety`, given that the clients are done.
    pub fn allow_healing(&self, now: Time) -> bool {
        !self.are_open() || self.last_done.is_some_and(|done| now >= done + AFTERMATH)
    }

    /// Starts the time for the checks, unless it runs already. Returns when even a last attempt must be over.
    pub fn deadline(&mut self, now: Time, liveness: Duration) -> Time {
        *self.due.get_or_insert(now + liveness.max(self.settle)) + LAST_WAIT + self.timeout
    }

    /// Why a run that is out of time has no result.
    pub fn pending(&self) -> Option<String> {
        let late = self.checkers.values().find(|checker| !self.is_final(checker))?;
        Some(if self.due.is_some() {
            format!("{} has not finished its check", late.node)
        } else {
            "the clients are not done".to_owned()
        })
    }

    fn is_final(&self, checker: &Checker) -> bool {
        checker.latest.as_ref().zip(self.due).is_some_and(|(latest, due)| latest.at >= due)
    }

    /// Decides the checks if all have passed or their time is over, and returns their facts.
    pub fn decide(&mut self, now: Time) -> Option<Vec<Observed>> {
        let passes =
            |checker: &Checker| checker.lines().is_some() && (!checker.lists_received || self.has_all(checker.role));
        if !self.checkers.values().all(passes) && self.pending().is_some() {
            return None;
        }
        let mut facts = Vec::new();
        let mut state = |checker: &Checker, mark: Mark| {
            facts.extend(checker.latest.as_ref().map(|latest| Observed { at: now, mark, ..*latest }));
        };
        for checker in self.checkers.values().filter(|it| !it.lists_received || it.lines().is_none()) {
            state(checker, assertion(checker));
        }
        let listing = Vec::from_iter(self.checkers.values().filter(|checker| checker.lists_received));
        for role in listing.chunk_by(|one, next| one.role == next.role) {
            let consumer = || Value::from(role[0].role);
            state(role[0], Fact::Draining { consumer: consumer() }.into_mark());
            for (checker, message) in role.iter().flat_map(|it| self.messages(it).map(move |message| (it, message))) {
                state(checker, Fact::Received { consumer: consumer(), message: message.clone() }.into_mark());
            }
            state(role[0], Fact::Drained { consumer: consumer() }.into_mark());
        }
        // The oracle `convergence` waits for a first client, and a scenario with checks needs none.
        if self.last_done.is_none() {
            state(self.checkers.values().next()?, Mark::new("workload.done"));
        }
        *self = FinalChecks {
            complaint: self.complaint(&listing),
            has_listed: !listing.is_empty(),
            ..FinalChecks::default()
        };
        Some(facts)
    }

    fn complaint(&self, listing: &[&Checker]) -> Option<&'static str> {
        let messages = Vec::from_iter(listing.iter().flat_map(|checker| self.messages(checker)));
        if listing.iter().any(|checker| checker.lines().is_none()) {
            Some("`finally.received` fails")
        } else if messages.iter().any(|message| !self.acknowledged.contains(message)) {
            Some(
                "`finally.received` must print only the ids of steps, one on each line; also look for old data in the project",
            )
        } else {
            (!listing.is_empty() && messages.is_empty())
                .then_some("`finally.received` prints nothing, so no step has taken effect")
        }
    }

    fn messages<'a>(&'a self, checker: &'a Checker) -> impl Iterator<Item = &'a Value> {
        checker.lines().unwrap_or_default().iter().map(|line| match line {
            Value::Text(text) => self.sent.get(text).unwrap_or(line),
            _ => line,
        })
    }

    fn has_all(&self, role: &str) -> bool {
        let received =
            BTreeSet::from_iter(self.checkers.values().filter(|it| it.role == role).flat_map(|it| self.messages(it)));
        self.acknowledged.iter().all(|message| received.contains(message))
    }
}

fn assertion(checker: &Checker) -> Mark {
    let message = format!("`finally` of {} passes", checker.role);
    let mark = Assertion::Always { message, condition: checker.lines().is_some() }.into_mark();
    let text = |name| checker.latest.as_ref().and_then(|latest| latest.mark.text(name));
    match text("why").zip(text("shape")) {
        Some((why, shape)) => {
            mark.with("details", why).with("shape", format!("`finally` of {} fails: {shape}", checker.role))
        }
        None => mark,
    }
}
