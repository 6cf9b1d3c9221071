//! The one way by which hosted programs report to their run, apart from facts.
//!
//! A driver lends a [`Monitor`] to its world, and a program reaches that through its machine. A report is no event, so
//! it changes no fingerprint. A replay has no host, and so reports nothing twice.

use super::contacts::Contact;
use super::error_exits::ErrorExit;
use super::node_logs::{Failure, NodeLogs};
use super::system_calls::{CallLog, Unsimulated};
use crate::application_readers::handovers::{DiskUse, Handover, Moment};
use crate::failure::panics::{self, Interruption, Unwound};
use crate::mask::Mask;
use contract::{Duration, ProcessId, Time};
use kernel::World;
use std::mem::take;
use std::net::SocketAddr;
use std::sync::Arc;

/// Called between slices: returns whether the real time of this many runs is up. Does not affect runs that end in time.
pub type Alarm = Arc<dyn Fn(u32) -> bool + Send + Sync>;

/// What a program tells its run.
#[allow(missing_docs, reason = "each variant explains its fields")]
pub enum Report<'a> {
    /// An incarnation begins.
    Started,
    /// It has printed these bytes at this true time.
    Output { at: Time, bytes: &'a [u8], mask: &'a Mask },
    /// The incarnation has made this many system calls so far, and its latest turn has taken this real time.
    Cost { system_calls: u64, real_time: Duration },
    /// Linux may have answered differently.
    Unsimulated(Unsimulated),
    /// A loop was taken for a busy wait without proof.
    UnprovedLoop,
    /// It has done something on the network.
    Contact(Contact),
    /// It opens a connection from this address, in a scenario with steps.
    Connects(SocketAddr),
    /// It has sent these bytes at this true time. They may have the ids of steps.
    Sent(Time, &'a [u8], Handover),
    /// It has used its disk at this true time, perhaps to store a step.
    UsesDisk(Time, DiskUse),
    /// An attempt at a step has ended, and a server has or has not told it to slow down.
    Attempted { is_throttled: bool },
    /// A step has ended, with or without an error reply.
    StepEnded { refusal: Option<String> },
    /// It has exited with an error. A server also states its role, because its exit is listed.
    Failed { failure: Failure, server: Option<&'a str> },
    /// The server on this node has exited with 0.
    CleanExit { node: &'a str },
    /// A client has exited, and so ended a child process that was still at work.
    UnfinishedChild,
    /// The run ends, because a shell or the dynamic linker has not found this file.
    MissingFile(&'a str),
    /// An attempt at a step has failed, although it has met no error. It is listed like the exit of a server.
    StepFailed { role: &'a str, failure: Failure },
    /// This makes the run inconclusive. It names the line of the scenario that would decide.
    Doubt(String),
    /// This deserves a look however the run ends.
    Warning(String),
}

/// Takes the reports of all programs while handlers run.
pub struct Monitor {
    logs: NodeLogs,
    calls: CallLog,
    error_exits: Vec<ErrorExit>,
    alarm: Option<Alarm>,
}

/// Where a driver keeps what its programs have reported.
pub(crate) struct Records<'a> {
    pub logs: &'a mut NodeLogs,
    pub calls: &'a mut CallLog,
    pub error_exits: &'a mut Vec<ErrorExit>,
}

impl Records<'_> {
    /// Runs handlers under an alarm, adds the reports of their programs, and catches their panics.
    pub fn collect<T>(
        self,
        world: &mut World,
        alarm: Option<Alarm>,
        body: impl FnOnce(&mut World) -> T,
    ) -> Result<T, Box<Unwound>> {
        // A handler that panicked at the refusal has left it behind.
        crate::isolation::take_blocked_call();
        let Records { logs, calls, error_exits } = self;
        let monitor = Monitor { logs: take(logs), calls: take(calls), error_exits: take(error_exits), alarm };
        let (monitor, result) = world.with_monitor(monitor, |world| panics::caught_with_reason(|| body(world)));
        (*logs, *calls, *error_exits) = (monitor.logs, monitor.calls, monitor.error_exits);
        result
    }
}

impl Monitor {
    /// Adds a report of a program to the records of its run.
    pub fn take(&mut self, process: ProcessId, report: Report<'_>) {
        let log = self.logs.of(process);
        let incarnation = log.incarnations;
        let moment = |at| Moment { node: process, incarnation, at };
        match report {
            Report::Started => log.begin_incarnation(),
            Report::Output { at, bytes, mask } => log.print(at, bytes, mask),
            Report::Cost { system_calls, real_time } => {
                log.system_calls.1 = system_calls;
                log.real_time += real_time;
            }
            Report::Unsimulated(answer) => self.calls.count(answer),
            Report::UnprovedLoop => log.has_unproved_loop = true,
            Report::Contact(contact) => log.contacts.note(contact),
            Report::Connects(caller) => self.logs.handovers.note_connection(caller),
            Report::Sent(at, bytes, handover) => self.logs.handovers.note(moment(at), bytes, handover),
            Report::UsesDisk(at, deed) => self.logs.handovers.note_disk(moment(at), deed),
            Report::Attempted { is_throttled } => log.is_throttled = is_throttled,
            Report::StepEnded { refusal } => log.note_step(refusal),
            Report::Failed { failure, server } => {
                if let Some(role) = server {
                    ErrorExit::new(role, &failure.status, failure.reasons.clone()).add_to(&mut self.error_exits);
                }
                log.failure = Some(failure);
            }
            Report::CleanExit { node } => log.note_clean_exit(node),
            Report::UnfinishedChild => log.has_unfinished_child = true,
            Report::MissingFile(name) => log.missing_file = Some(name.to_owned()),
            Report::StepFailed { role, failure } => {
                ErrorExit::new(role, &failure.status, failure.reasons).add_to(&mut self.error_exits);
            }
            Report::Doubt(sentence) => _ = log.doubt.get_or_insert(sentence),
            Report::Warning(sentence) => log.warn(sentence),
        }
    }

    /// Whether the run gives a role the key `strict`.
    pub fn is_strict(&self, role: &str) -> bool {
        self.calls.strict_roles.contains(&role)
    }

    /// Whether the run prints the system calls of a node.
    #[inline]
    pub fn is_traced(&self, node: &str) -> bool {
        self.calls.traced_node.as_deref() == Some(node)
    }

    /// Ends the run if it has taken too long. A program may compute for minutes before its slice of virtual time ends.
    pub fn check_alarm(&self) {
        if self.alarm.as_ref().is_some_and(|alarm| alarm(1)) {
            Interruption::Late.raise("the run has taken too long");
        }
    }
}
