//! Decides whether an injected fault excuses the panic or the abort of a server or a step.
//!
//! Giving up on an error is a valid way to handle it, and a message cannot tell that from a bug. So an excuse needs an
//! error that has reached the process, and a fault that the simulator knows to be behind it:
//!
//! | the process has | and a fault has |
//! |---|---|
//! | got an error from its disk or its name server | made that call fail |
//! | found a connection refused, reset or closed too early | struck the peer, a node behind that, or the way there |
//! | got a reply that reports an outage, such as HTTP 503 | the same |
//! | waited for a reply or for its disk, so that a timeout may have expired | held that up: see `exchanges` |
//! | found any other connection closed | ended the peer |
//! | seen a child die | killed that child |
//!
//! A thread shares its errors with its process. A process hands them to its children, to the parent that sees it fail,
//! and to whoever reads what it sends on the same node.

mod exchanges;

use super::Context;
use crate::linux::{Exit, Flow, IoError, SocketEvent, Transfer};
use contract::machine::{FaultId, Symptom};
use contract::plan::RoleKind;
use contract::{Duration, ProcessId, Time};
use exchanges::Exchanges;
pub(super) use exchanges::TIMEOUT_MIN;
use scenario::Report;
use std::collections::BTreeMap;

/// An error excuses a failure for this long.
const AFTERMATH: Duration = Duration::from_secs(1);
/// A thread in the background may keep the error of a disk for the next caller, as those of RocksDB do.
const BACKGROUND_AFTERMATH: Duration = Duration::from_secs(10);
/// A process may take this long to clean up before it gives up. If it reads new input later, it has gone on instead.
const CLEAN_UP: Duration = Duration::from_millis(100);
/// A peer may be out of service for this long after a fault, as while it replays its log.
pub(super) const RECOVERY: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Failing {
    Panic,
    Abort,
}

#[derive(Default)]
pub(super) struct Excuses {
    /// The latest error of each kind that has reached each process.
    errors: BTreeMap<u32, Vec<InjectedError>>,
    /// An error that a process may have passed to another one of this node.
    passed_on: Option<InjectedError>,
    exchanges: Exchanges,
    /// When each thread has last read from the network.
    last_inputs: BTreeMap<u32, Time>,
    /// The process that has last read from another of this node, and when.
    last_relay: Option<(u32, Time)>,
    /// The process whose allocation has last failed, and when.
    out_of_memory: Option<(u32, Time)>,
}

/// An error that a fault has caused.
#[derive(Clone, Copy)]
struct InjectedError {
    fault: FaultId,
    effect: Effect,
    at: Time,
    /// The thread that has met it, if that never reads from the network.
    background_thread: Option<u32>,
    /// Whether the process has gone on to new input.
    has_moved_on: bool,
}

/// What a fault has done to a process.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    DiskError,
    FailedLookup,
    BrokenConnection(ProcessId),
    ErrorReply(ProcessId),
    Delay,
    KilledChild,
}

impl Excuses {
    /// Whether a fault excuses the current process. If so, the story and the verdict name it.
    pub fn excuse(&mut self, cx: &mut Context<'_>, failing: Failing) -> bool {
        if !is_judged(cx) {
            return false;
        }
        let (process, thread, now) = (cx.linux.process().id, cx.linux.thread(), cx.now());
        let met = self.latest_error(process, Some(thread), now).map(|error| (error.fault, error.effect));
        let Some((fault, effect)) = met.or_else(|| self.hidden_error(cx)) else { return false };
        // More reports may follow: of the thread that joins this one, of an abort, or of a process that copies the log.
        self.passed_on = Some(self.add(cx, fault, effect));
        let Some(fault) = cx.linux.outside().name_fault(fault) else { return true };
        let what = if failing == Failing::Panic { "a panic or a failed assertion" } else { "an abort" };
        let sentence = format!("{what} of {} is excused, because {fault} has {}", cx.setup.name, effect.in_words());
        cx.linux.outside().narrate(format_args!("{sentence}"));
        // Databases abort on the errors of a disk by design, and steps are retried, so neither deserves a look.
        if (failing, effect) != (Failing::Abort, Effect::DiskError) && !cx.linux.process().is_auxiliary {
            cx.report(Report::Warning(sentence));
        }
        true
    }

    /// Whether an allocation of the current process has just failed.
    pub fn lacks_memory(&self, cx: &Context<'_>) -> bool {
        self.out_of_memory.is_some_and(|(process, at)| process == cx.linux.process().id && cx.now() <= at + AFTERMATH)
    }

    pub fn note_error(&mut self, cx: &mut Context<'_>, error: IoError) {
        let now = cx.now();
        let (symptom, within, effect) = match error {
            IoError::OutOfMemory => return self.out_of_memory = Some((cx.linux.process().id, now)),
            _ if !is_judged(cx) => return,
            IoError::Disk => (Symptom::DiskError(cx.setup.me), AFTERMATH, Effect::DiskError),
            IoError::Lookup => (Symptom::FailedLookup, AFTERMATH, Effect::FailedLookup),
            IoError::Connection { peer, socket } => {
                // A pooled connection may have been dead for long.
                let silence = socket.map_or_default(|socket| self.exchanges.fail(socket, now));
                (Symptom::Outage(peer), RECOVERY + silence, Effect::BrokenConnection(peer))
            }
            IoError::EndOfStream(Flow { peer, socket, .. }) if self.exchanges.is_waiting(socket) => {
                (Symptom::Outage(peer), RECOVERY + self.exchanges.fail(socket, now), Effect::BrokenConnection(peer))
            }
            IoError::EndOfStream(Flow { peer, .. }) if peer == cx.setup.me => return self.take_local_input(cx),
            IoError::EndOfStream(Flow { peer, .. }) => (Symptom::Exit(peer), AFTERMATH, Effect::BrokenConnection(peer)),
        };
        if let Some(fault) = cx.linux.outside().fault_behind(symptom, within) {
            self.add(cx, fault, effect);
        }
    }

    pub fn note_transfer(&mut self, cx: &mut Context<'_>, transfer: Transfer<'_>) {
        if !is_judged(cx) {
            return;
        }
        let (process, now) = (cx.linux.process().id, cx.now());
        match transfer {
            Transfer::Sent { flow, bytes } => {
                self.exchanges.note_sent(process, flow, bytes, now);
                if flow.peer == cx.setup.me {
                    self.pass_on(process, now);
                }
            }
            Transfer::Received { flow, bytes } => {
                self.note_received(cx, flow, bytes);
                if flow.peer == cx.setup.me {
                    self.take_local_input(cx);
                }
            }
            Transfer::SentLocally => self.pass_on(process, now),
            Transfer::ReceivedLocally => self.take_local_input(cx),
            Transfer::Output { .. } | Transfer::ErrorStream { .. } | Transfer::Facts { .. } => {}
        }
    }

    pub fn bytes_wanted(&self, flow: &Flow) -> usize {
        self.exchanges.bytes_wanted(flow)
    }

    pub fn note_socket(&mut self, cx: &Context<'_>, event: &SocketEvent) {
        match *event {
            SocketEvent::Connecting(flow) if is_judged(cx) => {
                self.exchanges.open(cx.linux.process().id, flow, cx.now());
            }
            SocketEvent::Closed { socket, was_connecting } => self.exchanges.close(socket, was_connecting, cx.now()),
            _ => {}
        }
    }

    /// A process that syncs again has recovered from the errors of its disk. It may sync its log before it gives up.
    pub fn note_sync(&mut self, cx: &Context<'_>) {
        if let Some(errors) = self.errors.get_mut(&cx.linux.process().id) {
            errors.retain(|error| error.effect != Effect::DiskError || cx.now() <= error.at + AFTERMATH);
        }
    }

    /// The current process is about to be killed. Its exit hands that to its parent.
    pub fn note_kill(&mut self, cx: &mut Context<'_>) {
        if let Some(fault) = cx.linux.outside().fault_behind(Symptom::Exit(cx.setup.me), RECOVERY) {
            self.add(cx, fault, Effect::KilledChild);
        }
    }

    pub fn note_fork(&mut self, cx: &Context<'_>, child: u32) {
        if let Some(errors) = self.errors.get(&cx.linux.process().id) {
            self.errors.insert(child, errors.clone());
        }
    }

    pub fn note_exit(&mut self, cx: &Context<'_>, process: u32, parent: u32, exit: Exit) {
        if let Some(error) = self.latest_error(process, None, cx.now()).filter(|_| exit != Exit::Code(0)) {
            self.passed_on = Some(error);
            self.insert(parent, error);
        }
        self.errors.remove(&process);
    }

    fn note_received(&mut self, cx: &mut Context<'_>, flow: Flow, bytes: &[u8]) {
        let now = cx.now();
        self.last_inputs.insert(cx.linux.thread(), now);
        let reply = self.exchanges.note_received(flow, bytes, now);
        if let Some(errors) = self.errors.get_mut(&cx.linux.process().id) {
            for error in errors.iter_mut() {
                error.has_moved_on |= now >= error.at + CLEAN_UP;
            }
            // A retry has succeeded, so what fails now is the handling of its reply.
            let is_retried = |error: &InjectedError| {
                [Effect::BrokenConnection(flow.peer), Effect::FailedLookup].contains(&error.effect)
                    && reply.asked_at.is_some_and(|asked_at| asked_at > error.at)
            };
            errors.retain(|error| !is_retried(error));
        }
        if reply.is_outage
            && let Some(fault) = cx.linux.outside().fault_behind(Symptom::Outage(flow.peer), RECOVERY)
        {
            self.add(cx, fault, Effect::ErrorReply(flow.peer));
        }
    }

    fn pass_on(&mut self, process: u32, now: Time) {
        self.passed_on = self.latest_error(process, None, now).or(self.passed_on);
    }

    fn take_local_input(&mut self, cx: &Context<'_>) {
        let (process, now) = (cx.linux.process().id, cx.now());
        self.last_relay = Some((process, now));
        if let Some(error) = self.passed_on.filter(|error| now <= error.at + AFTERMATH) {
            self.insert(process, error);
        }
    }

    /// An error that no call has returned, because the program's own timer or protocol has made it.
    fn hidden_error(&self, cx: &mut Context<'_>) -> Option<(FaultId, Effect)> {
        let (process, now) = (cx.linux.process().id, cx.now());
        // A thread that has just read something is handling that, and no timeout.
        let has_input = self.last_inputs.get(&cx.linux.thread()) == Some(&now);
        let is_relay = self.last_relay == Some((process, now));
        let mut suspects = self.exchanges.suspects(&cx.linux, (!is_relay).then_some(process), has_input);
        suspects.extend((!has_input).then_some((Symptom::HungDisk, Duration::ZERO, Effect::Delay)));
        let mut suspects = suspects.into_iter();
        suspects.find_map(|(symptom, within, effect)| Some((cx.linux.outside().fault_behind(symptom, within)?, effect)))
    }

    /// The latest error that still excuses the process, or this thread of it.
    fn latest_error(&self, process: u32, thread: Option<u32>, now: Time) -> Option<InjectedError> {
        let counts = |error: &&InjectedError| {
            let is_kept_for_caller = error.effect == Effect::DiskError
                && error.background_thread.zip(thread).is_some_and(|(other, thread)| other != thread);
            now <= error.at + AFTERMATH && !error.has_moved_on
                || is_kept_for_caller && now <= error.at + BACKGROUND_AFTERMATH
        };
        self.errors.get(&process)?.iter().filter(counts).max_by_key(|error| error.at).copied()
    }

    /// Records that an error has reached the running thread.
    fn add(&mut self, cx: &Context<'_>, fault: FaultId, effect: Effect) -> InjectedError {
        let background_thread = Some(cx.linux.thread()).filter(|thread| !self.last_inputs.contains_key(thread));
        let error = InjectedError { fault, effect, at: cx.now(), background_thread, has_moved_on: false };
        self.insert(cx.linux.process().id, error);
        error
    }

    fn insert(&mut self, process: u32, error: InjectedError) {
        let errors = self.errors.entry(process).or_default();
        match errors.iter_mut().find(|known| known.effect == error.effect) {
            Some(known) if known.at <= error.at => *known = error,
            Some(_) => {}
            None => errors.push(error),
        }
    }
}

impl Effect {
    /// Completes "a fault has …".
    fn in_words(self) -> &'static str {
        match self {
            Effect::DiskError => "made a call to its disk fail",
            Effect::FailedLookup => "made its name lookup fail",
            Effect::BrokenConnection(_) => "made one of its connections fail",
            Effect::ErrorReply(_) => "made one of its requests fail",
            Effect::Delay => "kept it waiting",
            Effect::KilledChild => "killed one of its processes",
        }
    }
}

/// Whether the current process belongs to a step, or to the own program of a server that is an executable.
pub(super) fn is_judged(cx: &Context<'_>) -> bool {
    let is_server = || cx.setup.kind == RoleKind::System && cx.setup.capabilities.has_loader;
    if cx.linux.process().is_auxiliary { cx.steps.is_attempting } else { is_server() }
}
