//! When faults put the promises of a simulated run at risk.

use crate::application_checks::final_checks::CHECKED;
use crate::file::Scenario;
use contract::history::COMPLETE;
use contract::{Observed, Time};
use kernel::{FaultKind, World};
use oracles::{Panel, Report};

/// The faults of one run, as far as the counts of promises need them. The default knows of no faults.
#[derive(Clone, Debug, Default)]
pub(crate) struct Exposure {
    /// Whether the scenario asks for crashes. Only they count as `last` then, so that a slow link cannot stand in.
    pub expects_crashes: bool,
    /// Whether the facts come from executables.
    pub has_executables: bool,
    /// Whether each step counts as a write, and as a read of the earlier ones, because no list says more.
    counts_steps: bool,
    /// The last fault before the clients were done, or else the first one afterwards.
    pub last: Option<Time>,
    first: Option<Time>,
    /// The number of facts that were judged before the first fault, once a later fact has come.
    judged_before: Option<u64>,
    clients_done: Option<Time>,
    /// The number of the world's decisions that were looked at.
    followed: usize,
    /// The starts of faults that are ahead of the facts.
    upcoming: Vec<Time>,
    crashes: Vec<Time>,
    /// When messages were acknowledged. The oracles of queues report no times, because a consumed message is at no risk.
    enqueued: Vec<Time>,
    last_dequeued: Option<Time>,
}

impl Exposure {
    pub fn new(scenario: &Scenario) -> Exposure {
        Exposure {
            expects_crashes: scenario.enabled_faults().any(is_crash),
            has_executables: scenario.kind.has_executables(),
            counts_steps: scenario.kind.has_steps() && !scenario.lists_received(),
            ..Exposure::default()
        }
    }

    /// Learns which faults have begun. The facts of the same stretch of time follow.
    pub fn follow(&mut self, world: &World) {
        for at in std::mem::take(&mut self.upcoming) {
            self.note_fault(at);
        }
        for decision in world.decisions().iter().skip(self.followed).filter(|it| world.fault_of(it).is_some()) {
            self.first.get_or_insert(Time(decision.at));
            if !self.expects_crashes && !decision.message {
                self.upcoming.push(Time(decision.at));
            }
        }
        self.followed = world.decisions().len();
    }

    /// Takes a fact that the panel has not seen yet.
    pub fn see(&mut self, seen: &Observed, panel: &Panel) {
        match &*seen.mark.kind {
            "delivery.acked" => self.enqueued.push(seen.at),
            "delivery.received" | "delivery.recovered" | "delivery.drained" | "delivery.listed" => {
                self.last_dequeued = Some(seen.at);
            }
            CHECKED if self.counts_steps => self.last_dequeued = Some(seen.at),
            COMPLETE if self.counts_steps => {
                self.enqueued.push(seen.at);
                self.last_dequeued = Some(seen.at);
            }
            _ => {}
        }
        if self.first.is_none_or(|first| seen.at < first) {
            return;
        }
        self.judged_before.get_or_insert_with(|| judged(panel));
        match seen.mark.text("reason").filter(|_| seen.mark.kind == "system.exit") {
            Some("crash" | "power") => {
                self.note_fault(seen.at);
                self.crashes.push(seen.at);
            }
            Some("stop") if self.has_executables => self.crashes.push(seen.at),
            _ => {}
        }
    }

    pub fn note_clients_done(&mut self, at: Time) {
        self.clients_done = Some(at);
    }

    fn note_fault(&mut self, at: Time) {
        if self.last.is_none() || self.clients_done.is_none_or(|done| at < done) {
            self.last = self.last.max(Some(at));
        }
    }

    /// Counts the crashes that follow a new promise and precede a test of it; `None` if no promise has times.
    /// So a second crash of an idle system does not count, and the processes of one power loss count once.
    pub fn tested_restarts(&self, reports: &[&Report]) -> Option<u64> {
        let timed = || reports.iter().filter_map(|report| report.timed.as_ref());
        if timed().next().is_none() && self.enqueued.is_empty() {
            return None;
        }
        let mut count = 0;
        let mut previous = None;
        for &crash in &self.crashes {
            let tests_write = timed().flatten().any(|promise| {
                let is_new = promise.holds_at(crash) && previous.is_none_or(|before| !promise.holds_at(before));
                is_new && promise.tested_at() > Some(crash)
            });
            let tests_message =
                self.last_dequeued > Some(crash) && self.enqueued.iter().any(|&at| previous < Some(at) && at <= crash);
            count += u64::from(tests_write || tests_message);
            previous = previous.max(Some(crash));
        }
        Some(count)
    }

    /// Whether an oracle judged a fact after the first fault had begun; `None` in a run without faults.
    pub fn judged_after_fault(&self, panel: &Panel) -> Option<bool> {
        self.first.map(|_| self.judged_before.is_some_and(|before| judged(panel) > before))
    }
}

impl Scenario {
    /// Whether at least half of its faults are crashes.
    pub fn is_about_crashes(&self) -> bool {
        let crashes = self.enabled_faults().filter(|kind| is_crash(*kind)).count();
        crashes > 0 && 2 * crashes >= self.enabled_faults().count()
    }

    fn enabled_faults(&self) -> impl Iterator<Item = FaultKind> {
        self.faults.iter().filter(|fault| !fault.is_disabled()).filter_map(|fault| fault.fault_kind())
    }
}

fn is_crash(kind: FaultKind) -> bool {
    matches!(kind, FaultKind::ProcessCrash | FaultKind::PowerLoss | FaultKind::HostLoss)
}

fn judged(panel: &Panel) -> u64 {
    panel.judged().into_iter().filter(|(oracle, _)| super::tests_promises(oracle)).map(|(_, count)| count).sum()
}
