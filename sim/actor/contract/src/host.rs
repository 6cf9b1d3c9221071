//! The system calls that a host provides to its processes.

use crate::address::{Pid, ProcessId};
use crate::disk::Storage;
use crate::fact::Fact;
use crate::machine::Machine;
use crate::message::{ForChild, Payload};
use crate::report::event::ProcessEvent;
use crate::step::{self, Steps};
use crate::time::{Duration, Time, Wall};
use crate::timer::Alarm;

/// How the operating system identifies an incarnation. No two incarnations have all four values in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub struct Identity {
    /// Its process id, which the system reuses after a while.
    pub pid: Pid,
    /// When it started, by the node's boot clock, in nanoseconds.
    pub started: u64,
    /// Changes at every boot of the node.
    pub boot: u64,
    /// The machine.
    pub host: u64,
}

/// What the process table says about a process id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Liveness {
    /// The process is running.
    Alive {
        /// When it started, by the node's boot clock, in nanoseconds.
        started: u64,
    },
    /// No such process.
    Dead,
    /// It runs under another user, so nothing more is known. Treat it as alive.
    NotPermitted,
}

/// A host as one running process sees it. Object-safe, so that actors need no host type parameter.
pub trait Host {
    /// This process.
    fn me(&self) -> ProcessId;
    /// This incarnation.
    fn identity(&self) -> Identity;
    /// Whether a process on this node is running.
    fn liveness(&self, pid: Pid) -> Liveness;
    /// The node's monotonic clock.
    fn now(&self) -> Time;
    /// The node's wall clock.
    fn wall(&self) -> Wall;
    /// 64 uniform random bits.
    fn random(&mut self) -> u64;
    /// Sends a message, which may be lost, duplicated, delayed and reordered. Never blocks.
    fn send(&mut self, to: ProcessId, payload: Box<dyn Payload>);
    /// Schedules `alarm` to fire after `after`.
    fn arm(&mut self, alarm: Alarm, after: Duration);
    /// The disk, as this process sees it.
    fn storage(&mut self) -> &mut dyn Storage;
    /// Reports a fact to oracles and coverage.
    fn mark(&mut self, fact: Fact);
    /// Whether to take a rare but legal path at `site`; always `false` in production.
    fn choose(&mut self, site: &'static str) -> bool;
    /// The size of the largest encoded message between two nodes.
    fn message_bytes_max(&self) -> usize {
        crate::codec::BODY_MAX
    }
    /// The value of the limit `name` in this run, from `least` to `usual`; always `usual` in production.
    fn limit(&mut self, _name: &'static str, _least: u64, usual: u64) -> u64 {
        usual
    }

    /// A uniform random number below `bound`, which is not zero.
    #[doc(hidden)]
    fn random_below(&mut self, bound: u64) -> u64 {
        step::below(self.random(), bound)
    }
    /// The steps of this process, if the host keeps them.
    #[doc(hidden)]
    fn steps(&mut self) -> Option<&mut dyn Steps> {
        None
    }
    /// The machine of a hosted program, if it is simulated.
    #[doc(hidden)]
    fn machine(&mut self) -> Option<&mut dyn Machine> {
        None
    }
    /// Whether the threads of a hosted program switch at random points, and not only when one waits.
    #[doc(hidden)]
    fn varies_threads(&self) -> bool {
        true
    }
    /// Adds a sentence to the report about the current event. Only runs that are explained format it.
    #[doc(hidden)]
    fn narrate(&mut self, _sentence: std::fmt::Arguments<'_>) {}
    /// Adds a typed event to that report. Only runs that are explained call the closure.
    #[doc(hidden)]
    fn narrate_event(&mut self, _event: &dyn Fn() -> ProcessEvent) {}

    // The rest is for the layer that runs children inside a process, not for actors.

    /// Sends a message to a child of a process; child 0 is the process itself.
    fn send_to_child(&mut self, to: ProcessId, child: u64, message: Box<dyn Payload>) {
        self.send(to, if child == 0 { message } else { Box::new(ForChild { child, message }) });
    }
    /// The child whose handler is running, or 0.
    fn child(&self) -> u64 {
        0
    }
    /// The state of that layer, if this process has children.
    fn family(&mut self) -> Option<&mut dyn std::any::Any> {
        None
    }
    /// Whether children may be run in batches, and all their panics go to their supervisors.
    fn in_production(&self) -> bool {
        false
    }
    /// Whether a child's panic with this message is part of the scenario, and not a finding.
    fn expects_panic(&self, _message: &str) -> bool {
        false
    }
}
