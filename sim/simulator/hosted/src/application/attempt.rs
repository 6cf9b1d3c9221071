//! One attempt at a job: what it has printed, which replies it has got, and which errors it has met.

use super::Context;
use super::excuses::{RECOVERY, TIMEOUT_MIN};
use super::replies::{Refusal, Replies};
use crate::linux::{Exit, Handle, IoError, SocketEvent, Transfer};
use contract::machine::Symptom;
use contract::{Duration, ProcessId, Time};

pub(super) struct Attempt {
    pub shell: u32,
    pub began: Time,
    pub exit: Option<Exit>,
    stdout: Handle,
    /// What the job has written to its standard output, and to both streams.
    pub printed: Vec<u8>,
    pub log: Vec<u8>,
    pub replies: Replies,
    network: Network,
    has_disk_error: bool,
}

/// What a job has last seen of the network.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Network {
    /// A reply, or nothing at all.
    Works,
    /// It has connected or asked at this time, and has heard nothing since.
    Silent(Time),
    Failed,
}

impl Attempt {
    /// Makes its first process current.
    pub fn begin(cx: &mut Context<'_>) -> Attempt {
        let (shell, stdout) = cx.spawn_job();
        let (printed, log, replies, has_disk_error) = Default::default();
        let (began, network) = (cx.now(), Network::Works);
        Attempt { shell, began, exit: None, stdout, printed, log, replies, network, has_disk_error }
    }

    pub fn note_transfer(&mut self, cx: &Context<'_>, transfer: Transfer<'_>, keeps_output: bool) {
        let is_own = cx.linux.process().is_auxiliary;
        match transfer {
            Transfer::Output { handle, bytes } if is_own && keeps_output => {
                self.log.extend(bytes);
                if handle == self.stdout {
                    self.printed.extend(bytes);
                }
            }
            Transfer::Sent { flow, bytes } if is_own => {
                self.replies.add_sent(flow.ends, flow.peer, bytes);
                self.begin_wait(cx);
            }
            Transfer::Received { flow, bytes } if flow.is_outgoing => {
                self.replies.add_received(flow.ends, bytes);
                self.network = if is_own { Network::Works } else { self.network };
            }
            _ => {}
        }
    }

    pub fn note_socket(&mut self, cx: &Context<'_>, event: &SocketEvent) {
        if matches!(event, SocketEvent::Connecting(_)) && cx.linux.process().is_auxiliary {
            self.begin_wait(cx);
        }
    }

    fn begin_wait(&mut self, cx: &Context<'_>) {
        if self.network == Network::Works {
            self.network = Network::Silent(cx.now());
        }
    }

    pub fn note_error(&mut self, error: IoError) {
        match error {
            IoError::Disk => self.has_disk_error = true,
            IoError::Lookup | IoError::Connection { .. } => self.network = Network::Failed,
            IoError::EndOfStream(_) if self.network != Network::Works => self.network = Network::Failed,
            IoError::EndOfStream(_) | IoError::OutOfMemory => {}
        }
    }

    /// The error reply from which a step has not recovered.
    pub fn refusal(&self, cx: &Context<'_>) -> Option<Refusal> {
        self.replies.refusal(&cx.setup.mask, cx.application().already_accepted.as_deref().unwrap_or_default())
    }

    /// Whether a call has failed, a reply has not come, or a server has said that it is unavailable.
    pub fn has_met_outage(&self, cx: &mut Context<'_>) -> bool {
        let is_cut_off = match self.network {
            Network::Works => false,
            Network::Silent(since) => cx.now() >= since + TIMEOUT_MIN,
            Network::Failed => true,
        };
        let outage = self.refusal(cx).filter(|it| it.is_outage);
        // Status 500 only says that something has gone wrong, which may be the server's own bug.
        let is_explained = |it: Refusal| it.status.as_deref() != Some("500") || may_be_out_of_service(cx, it.peer);
        is_cut_off || self.has_disk_error || outage.is_some_and(is_explained)
    }

    /// The same, or a server has rejected a step that an earlier attempt may have done.
    pub fn has_met_error(&self, cx: &mut Context<'_>, is_repeated: bool) -> bool {
        let is_known =
            || self.replies.is_already_accepted(cx.application().already_accepted.as_deref().unwrap_or_default());
        is_known() || (is_repeated && self.refusal(cx).is_some()) || self.has_met_outage(cx)
    }

    /// Whether its last reply cannot be read, and its sender may have had a reason to report an outage.
    pub fn may_have_unread_error(&self, cx: &mut Context<'_>) -> bool {
        self.replies.unread_peer().is_some_and(|peer| may_be_out_of_service(cx, peer))
    }

    /// Whether a fault has struck a node that it has talked to, or one behind that, while it ran.
    pub fn has_met_fault(&self, cx: &mut Context<'_>) -> bool {
        let time = cx.now().since(self.began);
        self.replies.peers().any(|peer| has_fault(cx, peer, time))
    }
}

/// Until the first step has succeeded, servers may still be starting.
fn may_be_out_of_service(cx: &mut Context<'_>, peer: ProcessId) -> bool {
    cx.steps.begun - cx.steps.replaced <= 1 || has_fault(cx, peer, RECOVERY)
}

fn has_fault(cx: &mut Context<'_>, peer: ProcessId, within: Duration) -> bool {
    cx.linux.outside().fault_behind(Symptom::Outage(peer), within).is_some()
}

/// The wait before the next attempt at a step or a health check.
pub(super) fn wait_after(failures: usize) -> Duration {
    /// In milliseconds. The last one repeats.
    const WAITS: [u64; 5] = [100, 200, 500, 1_000, 2_000];
    nth_wait(&WAITS, failures)
}

pub(super) fn nth_wait(waits: &[u64], nth: usize) -> Duration {
    Duration::from_millis(waits[nth.min(waits.len() - 1)])
}
