//! What a world knows about servers that are executables: their prepared disks, and their restart loops.
//!
//! A start may cost a processor second, and a server with a wrong option would start hundreds of times. But a server may
//! also fail only until a peer is up or a port is free, so it is never given up. It waits ever longer instead.

use crate::disk::FileSystem;
use crate::work::is_success;
use contract::machine::ContainerStatus;
use contract::{Fact, NodeId, ProcessId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A server waits much longer after this many failures that neither a peer nor a fault can have caused.
pub(crate) const ISOLATED_FAILURES: u32 = 5;
/// Any server waits a little longer after this many failures.
const FAILURES: u32 = 16;
/// After an exit with 0, the wait doubles from the first of these to the second, in nanoseconds. Docker does the same.
const CLEAN_WAITS: (u64, u64) = (100_000_000, 60_000_000_000);

/// The files that each new disk of a node begins with.
pub type DiskTemplates = BTreeMap<NodeId, Arc<FileSystem>>;

/// See [`crate::containers`].
#[derive(Clone, Default)]
pub(crate) struct Container {
    /// The nanoseconds from its stop signal to the kill.
    pub grace: u64,
    pub restarts_max: Option<u32>,
    pub restarts: u32,
    /// Whether an operator has started it, and waits for it to stay up.
    pub is_tended: bool,
    /// Whether its policy has left it down.
    pub is_given_up: bool,
    pub is_due_for_recreation: bool,
    /// The true time before which its program does not first start.
    pub late_until: u64,
    pub status: ContainerStatus,
}

/// See [`crate::shared_disks`].
#[derive(Clone)]
pub(crate) struct SharedDisk {
    /// The nodes that run programs on it.
    pub users: Vec<NodeId>,
    /// Whether one of them must not lose its power.
    pub is_spared: bool,
    /// What each user has published, with its incarnation.
    pub locks: BTreeMap<ProcessId, (u32, Vec<u64>)>,
}

#[derive(Clone, Default)]
pub(crate) struct Servers {
    pub templates: DiskTemplates,
    pub start_order: StartOrder,
    pub containers: BTreeMap<NodeId, Container>,
    /// By the nodes that hold them.
    pub disks: BTreeMap<NodeId, SharedDisk>,
    /// Only the servers that back off have an entry.
    pub loops: BTreeMap<ProcessId, RestartLoop>,
    /// The length of the liveness phase, and its end once that is known.
    pub liveness: u64,
    /// The servers whose starts other runs can share.
    pub sharing: BTreeSet<ProcessId>,
    /// How many drawn crashes a node may have in all, if its start is costly, and how many it has had.
    pub crash_limits: BTreeMap<NodeId, (u32, u32)>,
    deadline: Option<u64>,
}

/// Who waits for whom with a first start.
#[derive(Clone, Default)]
pub(crate) struct StartOrder {
    /// The nodes that wait, each with those that it waits for.
    pub needs: BTreeMap<NodeId, Vec<NodeId>>,
    /// The nodes that have yet to be healthy, or to end their work.
    pub awaited: BTreeSet<NodeId>,
    /// The nodes that wait only for the start of others, each with all of those.
    pub follows: BTreeMap<NodeId, Vec<NodeId>>,
    /// For how many nanoseconds they let those run first, unless they start late.
    pub head_start: u64,
    /// When each of those has first started.
    pub started: BTreeMap<NodeId, u64>,
}

/// The consecutive failed starts of one server.
#[derive(Clone, Copy, Default)]
pub(crate) struct RestartLoop {
    pub failures: u32,
    /// The failures since it last talked to another node, without those during a fault of its own node.
    pub isolated_failures: u32,
    /// Its exits with 0 since it last stayed up.
    pub clean_exits: u32,
    /// Whether the current incarnation has talked to another node.
    pub has_talked: bool,
    /// The sum of its waits in this phase of the run.
    pub waited: u64,
}

impl Servers {
    /// Healing may have removed the cause, so the waits begin short again.
    pub fn heal(&mut self, now: u64) {
        self.start_order = StartOrder::default();
        self.deadline = Some(now.saturating_add(self.liveness));
        for it in self.loops.values_mut() {
            it.waited = 0;
        }
    }

    /// Servers that take part in successful work are in no restart loop, however often they exit.
    pub fn follow_fact(&mut self, process: ProcessId, fact: &Fact) {
        if is_success(fact) || fact.kind == "delivery.received" {
            for (_, it) in self.loops.iter_mut().filter(|(id, it)| **id == process || it.isolated_failures == 0) {
                *it = RestartLoop { has_talked: it.has_talked, ..RestartLoop::default() };
            }
        }
    }

    /// During a long outage the waits grow fast, but end with it.
    pub fn backoff(&self, it: RestartLoop, now: u64, outage_left: u64) -> u64 {
        if it.failures == 0 && it.clean_exits > 0 {
            return (CLEAN_WAITS.0 << (it.clean_exits - 1).min(16)).min(CLEAN_WAITS.1);
        } else if outage_left > 0 {
            return it.waited.saturating_mul(3).min(outage_left);
        }
        let is_isolated = it.isolated_failures >= ISOLATED_FAILURES;
        let grown = if is_isolated { it.waited.saturating_mul(3) } else { it.waited / 4 };
        match self.deadline {
            _ if !is_isolated && it.failures < FAILURES => 0,
            None => grown,
            // The waits shrink towards the deadline, so that a server that recovers late has time to serve.
            Some(deadline) => {
                grown.clamp(self.liveness / 64, (deadline.saturating_sub(now) / 2).max(self.liveness / 16))
            }
        }
    }
}
