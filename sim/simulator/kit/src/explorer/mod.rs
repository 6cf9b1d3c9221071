//! Explores a small cluster exhaustively: the orders of its messages, and a crash at every effect of its processes.
//!
//! Events happen in the order in which they became due: messages sent, timers set without a wait, restarts. But up to
//! [`Bounds::late`] of them are late, and every choice of these, and of when they happen, is explored. Two states are
//! equal, and explored once, if the same has happened to each process since it started, and disks and messages are equal.
//!
//! Time passes only when no event is due. So no timeout overtakes a message, and a message is lost only if its receiver
//! is down. Random runs cover the rest.

mod state;

use contract::ProcessId;
use contract::plan::Plan;
use oracles::{OracleKind, Violation};
use state::{Choice, Cut, Effects, State};
use std::collections::BTreeSet;
use std::fmt;

/// A cluster, and how far to explore it.
pub struct Explorer {
    /// The cluster. Each process of a workload reports `workload.done` when it is done.
    pub plan: Plan,
    /// They judge what the workloads report.
    pub judges: Vec<OracleKind>,
    /// No event is late, and no process crashes, before a workload has made this fact.
    pub from: &'static str,
    /// Processes of these roles crash.
    pub crashing: &'static [&'static str],
    /// What each run may contain.
    pub bounds: Bounds,
}

/// What each run may contain, at most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Bounds {
    /// Events that are late: they happen at any time after they were due.
    pub late: usize,
    /// Crashes.
    pub crashes: u32,
    /// Times at which no event is due, so that the next timer fires.
    pub waits: u32,
}

/// What was explored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Explored {
    /// Different states.
    pub states: u64,
    /// Those in which all workloads were done.
    pub ends: u64,
    /// Those in which some workload was not done, and [`Bounds::waits`] was reached.
    pub unfinished: u64,
    /// Ways from one state to the next: an event was handled, or its process crashed meanwhile.
    pub steps: u64,
}

/// A broken invariant.
#[derive(Clone, Debug)]
pub struct Found {
    /// What is wrong.
    pub violation: Violation,
    /// The events that lead there, in words.
    pub events: Vec<String>,
    /// What was explored before.
    pub explored: Explored,
}

impl Explorer {
    /// Explores all states.
    ///
    /// # Errors
    /// The first violation.
    pub fn explore(&self) -> Result<Explored, Box<Found>> {
        let mut explored = Explored::default();
        let mut seen = BTreeSet::new();
        let mut open = vec![self.start()];
        while let Some(mut state) = open.pop() {
            if !seen.insert(state.key()) {
                continue;
            }
            explored.states += 1;
            if state.is_done() {
                explored.ends += 1;
            } else if !state.pass_time() {
                explored.unfinished += 1;
            } else {
                for choice in state.choices() {
                    let next = self.after(&state, choice).map_err(|wrong| {
                        let (violation, last) = *wrong;
                        Box::new(Found { violation, events: self.tell(&last), explored })
                    })?;
                    explored.steps += next.len() as u64;
                    open.extend(next);
                }
            }
        }
        Ok(explored)
    }

    fn start(&self) -> State {
        State::new(&self.plan, &self.judges, self.bounds)
    }

    /// The states after an event: the one in which it was handled, and one for each moment at which its process may crash.
    fn after(&self, state: &State, choice: Choice) -> Result<Vec<State>, Box<(Violation, State)>> {
        let mut handled = state.clone();
        let (process, effects) = handled.step(&self.plan, choice, None);
        if let Err(violation) = handled.judge(self.from) {
            return Err(Box::new((violation, handled)));
        }
        let cuts = if state.can_crash() && self.crashes(process) { cuts(&effects) } else { Vec::new() };
        let crashed = cuts.into_iter().map(|cut| {
            let mut next = state.clone();
            next.step(&self.plan, choice, Some(cut));
            next
        });
        Ok([handled].into_iter().chain(crashed).collect())
    }

    fn crashes(&self, process: ProcessId) -> bool {
        let node = self.plan.processes[process.0 as usize].node;
        self.crashing.contains(&self.plan.nodes[node.0 as usize].role)
    }

    /// Describes the events that led to a state.
    fn tell(&self, last: &State) -> Vec<String> {
        let mut state = self.start();
        let tell = |(choice, cut)| {
            state.pass_time();
            let told = state.tell(&self.plan, choice, cut);
            state.step(&self.plan, choice, cut);
            told
        };
        last.steps().into_iter().map(tell).collect()
    }
}

/// The moments at which a process may crash while it handles an event: before the first effect, and after each one.
fn cuts(effects: &Effects) -> Vec<Cut> {
    let mut moments = vec![(0, 0)];
    for (index, &before) in effects.sent.iter().chain([&effects.calls]).enumerate() {
        let done = moments.last().map_or(0, |(calls, _)| *calls);
        moments.extend((done + 1..=before).map(|calls| (calls, index)));
        if index < effects.sent.len() {
            moments.push((before, index + 1));
        }
    }
    // Without a disk, a power loss is no different.
    let powers: &[bool] = if effects.has_disk { &[false, true] } else { &[false] };
    let cut = |(calls, sent)| powers.iter().map(move |&power| Cut { calls, sent, power });
    moments.into_iter().flat_map(cut).collect()
}

impl fmt::Display for Explored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Explored { states, ends, unfinished, steps } = self;
        write!(f, "{states} states, {steps} steps, {ends} ends, {unfinished} unfinished")
    }
}

impl fmt::Display for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}; after {}", self.violation, self.explored)?;
        self.events.iter().try_for_each(|event| writeln!(f, "  {event}"))
    }
}

#[cfg(test)]
mod tests {
    use super::{Cut, Effects, cuts};

    #[test]
    fn a_process_may_crash_before_its_first_effect_and_after_each() {
        let moments = |calls, sent: &[usize]| {
            let cuts = cuts(&Effects { calls, sent: sent.to_vec(), has_disk: false });
            cuts.into_iter().map(|Cut { calls, sent, .. }| (calls, sent)).collect::<Vec<_>>()
        };
        assert_eq!(moments(0, &[]), [(0, 0)]);
        assert_eq!(moments(3, &[1, 1]), [(0, 0), (1, 0), (1, 1), (1, 2), (2, 2), (3, 2)]);
        assert_eq!(cuts(&Effects { calls: 1, sent: vec![], has_disk: true }).len(), 4);
    }
}
