//! Injects planned faults into a cluster, and lists the kinds that the real host supports.

use crate::cluster::{Cluster, ClusterError};
use crate::disk_fill::Skipped;
use crate::injected::{NodeFault, Outage};
use contract::{Duration, NodeId, Observed, ProcessId};

/// The pause between two looks at the cluster.
const POLL_EVERY: Duration = Duration::from_millis(5);

/// The fault kinds that the real host can inject, as in a scenario file.
pub const SUPPORTED: [&str; 24] = [
    "process_crash",
    "pause",
    "disk_full",
    "partition",
    "one_way_partition",
    "partial_partition",
    "loss",
    "delay_tail",
    "reordering",
    "duplication",
    "late_replay",
    "clog",
    "reset",
    "half_open",
    "slow_receiver",
    "disk_error",
    "fsync_failure",
    "read_only",
    "short_io",
    "slow_disk",
    "hung_disk",
    "clock_skew",
    "clock_drift",
    "slow_machine",
];

/// Whether the real host can inject `kind`; if not, the sentence to show.
pub fn supports(kind: &str) -> Result<(), Skipped> {
    match SUPPORTED.contains(&kind) {
        true => Ok(()),
        false => Err(Skipped(format!("{kind}: the real host cannot inject this fault"))),
    }
}

/// One occurrence of a fault in real processes.
#[derive(Clone, Debug, PartialEq)]
pub enum Injection {
    /// SIGKILL; the process starts again after `down`.
    Crash {
        /// The target.
        process: ProcessId,
        /// How long it stays down.
        down: Duration,
    },
    /// SIGSTOP to every process of the node, SIGCONT after `lasts`.
    Pause {
        /// The target.
        node: NodeId,
        /// How long.
        lasts: Duration,
    },
    /// ENOSPC from the kernel, healed after `lasts`; the node needs a small disk.
    DiskFull {
        /// The target.
        node: NodeId,
        /// How long.
        lasts: Duration,
    },
    /// Links between processes are cut, delayed or broken.
    Outage(Outage),
    /// A node's disk, clocks or processor misbehave.
    Node(NodeFault),
}

/// An injection and its time, counted from the start of the cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct Planned {
    /// When.
    pub at: Duration,
    /// The fault.
    pub strike: Injection,
}

impl Cluster {
    /// Applies one fault now.
    pub fn inject(&mut self, injection: Injection) -> Result<(), ClusterError> {
        match injection {
            Injection::Crash { process, down } => self.crash(process, down).map(|_killed| ()),
            Injection::Pause { node, lasts } => self.pause(node, lasts).map(|_stopped| ()),
            Injection::DiskFull { node, lasts } => self.fill_disk(node, lasts).map(|_filled| ()),
            Injection::Outage(outage) => self.disturb(&outage),
            Injection::Node(node_fault) => self.disturb_node(&node_fault),
        }
    }

    /// Polls the cluster and injects the `planned` faults until `done` says so or `until` has passed since
    /// the start; blocks meanwhile. `done` sees each fact once, in the order of arrival, over all calls
    /// that share `known`. Returns whether `done` said so; injections that did not come yet stay in `planned`.
    pub fn drive(
        &mut self,
        planned: &mut Vec<Planned>,
        until: Duration,
        known: &mut usize,
        mut done: impl FnMut(&[Observed]) -> bool,
    ) -> Result<bool, ClusterError> {
        planned.sort_by_key(|planned| planned.at);
        loop {
            self.poll()?;
            let due = planned.partition_point(|planned| planned.at <= self.elapsed());
            for planned in planned.drain(..due) {
                self.inject(planned.strike)?;
            }
            let seen = self.facts_after(*known);
            *known += seen.len();
            if done(&seen) {
                return Ok(true);
            }
            if self.elapsed() >= until {
                return Ok(false);
            }
            std::thread::sleep(POLL_EVERY);
        }
    }
}
