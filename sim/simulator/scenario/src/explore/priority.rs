//! The `pct` strategy: priority schedules, after Burckhardt, Kothari, Musuvathi and Nagarakatte, "A randomized
//! scheduler with probabilistic guarantees of finding bugs" (ASPLOS 2010).
//!
//! In the paper, threads have random priorities, the runnable thread with the highest priority runs, and at d - 1
//! random steps a thread drops below all others. This finds a bug that needs d ordering constraints with a known
//! probability. Here, nodes take the place of threads, and low priority means delay: messages to and from a node are
//! late by its level times a unit of time that the seed draws. These delays are ordinary `delay_tail` faults on every
//! message. If the scenario may lose messages anyway, every other seed slows the receivers instead, which also affects
//! messages within a node. No message is delayed before the scenario's own faults may begin, because the system may
//! need that time, for example to bootstrap a cluster. The paper's guarantee does not carry over, because time passes
//! while a message is delayed.

use super::Lessons;
use crate::draw::{Draws, below};
use crate::file::{FaultEntry, Scenario};
use contract::NodeId;
use contract::time::{Duration, nanos};
use kernel::{FaultKind, Span};
use rand_chacha::ChaCha8Rng;
use std::ops::Range;

/// The most ordering constraints, d. Bugs in distributed systems rarely need more.
const DEPTH_MAX: u64 = 4;
/// The unit is the longest latency times a power of two with an exponent below this.
const OCTAVES: u64 = 9;
/// The longest delay that one end adds to a message.
const LATE_MAX: Duration = Duration::from_secs(5);

/// Sets a node's level from a moment on. Level 0 has the highest priority and is never delayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Change {
    at: u64,
    node: usize,
    level: u64,
}

/// Adds the seed's schedule to the scenario's faults.
pub(super) fn prioritise(scenario: &mut Scenario, draws: Draws, lessons: &Lessons) {
    let mut rng = draws.stream("explore/priority");
    let nodes = scenario.node_names().len();
    let unit = nanos(scenario.hardware.network.latency.most).max(1) << below(&mut rng, OCTAVES);
    let kind = match loses(scenario) && below(&mut rng, 2) == 0 {
        true => FaultKind::SlowReceiver,
        false => FaultKind::DelayTail,
    };
    // Liveness checks heal only a core of the system and leave the other nodes slow for good. Unless the scenario's own
    // faults delay messages too, the system need not converge in its usual time next to such nodes.
    scenario.swarm.liveness &= slows(scenario);
    let changes = schedule(&mut rng, nodes, nanos(scenario.quiet())..nanos(lessons.busy).max(1));
    let end = nanos(scenario.limits.safety);
    for node in 0..nodes {
        let own: Vec<&Change> = changes.iter().filter(|change| change.node == node).collect();
        for (nth, change) in own.iter().enumerate() {
            let until = own.get(nth + 1).map_or(end, |next| next.at);
            if change.level > 0 && change.at < until {
                let late = unit.saturating_mul(change.level).min(nanos(LATE_MAX));
                scenario.faults.push(slowness(kind, node, change.at..until, late));
            }
        }
    }
}

/// Assigns random levels at the start of `busy`, then d - 1 times drops a node below all others. The changes of each
/// node are in time order.
fn schedule(rng: &mut ChaCha8Rng, nodes: usize, busy: Range<u64>) -> Vec<Change> {
    let mut levels: Vec<u64> = (0..nodes as u64).collect();
    for last in (1..nodes).rev() {
        levels.swap(last, below(rng, last as u64 + 1) as usize);
    }
    let mut changes: Vec<Change> =
        levels.into_iter().enumerate().map(|(node, level)| Change { at: busy.start, node, level }).collect();
    let falls = below(rng, DEPTH_MAX);
    let lasts = busy.end.saturating_sub(busy.start).max(1);
    let mut moments: Vec<u64> = (0..falls).map(|_| busy.start + 1 + below(rng, lasts)).collect();
    moments.sort_unstable();
    for (nth, at) in moments.into_iter().enumerate() {
        changes.push(Change { at, node: below(rng, nodes as u64) as usize, level: (nodes + nth) as u64 });
    }
    changes
}

fn slowness(kind: FaultKind, node: usize, time: Range<u64>, late: u64) -> FaultEntry {
    let exactly = |nanos: u64| Some(Span::exactly(Duration::from_nanos(nanos)));
    FaultEntry {
        every: exactly(time.start),
        lasts: exactly(time.end - time.start),
        chance_ppm: (kind == FaultKind::DelayTail).then_some(1_000_000),
        amount: exactly(late),
        limit: Some(1),
        scripted: true,
        ..FaultEntry::new(kind, vec![NodeId(node as u32)])
    }
}

/// Whether the scenario's own faults delay messages.
fn slows(scenario: &Scenario) -> bool {
    let late = |kind| matches!(kind, FaultKind::DelayTail | FaultKind::SlowReceiver | FaultKind::Clog);
    scenario.faults.iter().any(|fault| fault.is(late))
}

/// Whether the scenario's own faults can lose messages. A slow receiver loses what its buffer cannot hold.
fn loses(scenario: &Scenario) -> bool {
    use FaultKind::{HalfOpen, Loss, OneWayPartition, PartialPartition, Partition, Reset, SlowReceiver};
    let lossy = [HalfOpen, Loss, OneWayPartition, PartialPartition, Partition, Reset, SlowReceiver];
    scenario.faults.iter().any(|fault| fault.is(|kind| lossy.contains(&kind)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_node_begins_on_a_level_of_its_own_and_falls_below_all_others() {
        let mut falls = BTreeSet::new();
        for seed in 0..200 {
            let changes = schedule(&mut Draws { seed }.stream("test"), 5, 600..1_000);
            let first: BTreeSet<u64> = changes[..5].iter().map(|change| change.level).collect();
            assert_eq!(first, (0..5).collect());
            assert!(changes[..5].iter().all(|change| change.at == 600));
            for (nth, fall) in changes[5..].iter().enumerate() {
                assert_eq!(fall.level, 5 + nth as u64);
                assert!((601..=1_000).contains(&fall.at) && fall.node < 5);
            }
            assert!(changes[5..].is_sorted_by_key(|fall| fall.at));
            falls.insert(changes.len() - 5);
        }
        assert_eq!(falls, (0..DEPTH_MAX as usize).collect(), "every depth is drawn");
    }
}
