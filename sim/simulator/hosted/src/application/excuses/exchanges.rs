//! Follows the requests and replies on the connections that a server has opened.
//!
//! A program keeps its own timeouts, so no call fails when one expires. All that shows is a request without its reply.

use super::{AFTERMATH, Effect};
use crate::linux::{Control, Flow, SocketId};
use contract::machine::Symptom;
use contract::{Duration, Time};
use scenario::application_readers::wire::Protocol;
use std::collections::{BTreeMap, VecDeque};

/// No timeout is shorter.
pub(in crate::application) const TIMEOUT_MIN: Duration = Duration::from_millis(10);
/// A peer may work off the backlog of a fault for this long.
const BACKLOG: Duration = Duration::from_secs(5);
/// An error is looked for in this many bytes of a reply.
const REPLY_BYTES: usize = 1_024;
/// A program may close a connection before it gives up, so this many closed ones are kept.
const CLOSED_MAX: usize = 32;
/// A connection carries no requests if it is written to at more times than this before its first reply.
const UNANSWERED_MAX: u32 = 8;
/// Each connection with TLS begins with these bytes.
const TLS_HANDSHAKE: &[u8] = b"\x16\x03";

#[derive(Default)]
pub(super) struct Exchanges {
    open: BTreeMap<SocketId, Exchange>,
    /// With the time of their end, oldest first.
    closed: VecDeque<(Exchange, Time)>,
}

/// The latest request and reply on one connection.
struct Exchange {
    process: u32,
    flow: Flow,
    /// `None` if its replies cannot be read.
    protocol: Option<Protocol>,
    opened_at: Time,
    /// When the latest request began, or the oldest that has no reply.
    asked_at: Option<Time>,
    is_waiting: bool,
    heard_at: Option<Time>,
    /// At how many times it has been written to, and the last of them.
    writes: (u32, Time),
    /// The beginning of the latest reply.
    reply: Vec<u8>,
}

/// What some bytes from a peer are.
#[derive(Default)]
pub(super) struct Reply {
    /// When their request began, if they have one.
    pub asked_at: Option<Time>,
    pub is_outage: bool,
}

impl Exchanges {
    pub fn open(&mut self, process: u32, flow: Flow, opened_at: Time) {
        let (protocol, asked_at, heard_at, writes, reply) = Default::default();
        let exchange =
            Exchange { process, flow, protocol, opened_at, asked_at, is_waiting: false, heard_at, writes, reply };
        self.open.insert(flow.socket, exchange);
    }

    pub fn close(&mut self, socket: SocketId, was_connecting: bool, now: Time) {
        let Some(mut exchange) = self.open.remove(&socket) else { return };
        if was_connecting {
            (exchange.asked_at, exchange.is_waiting) = (Some(exchange.opened_at), true);
        }
        if self.closed.len() == CLOSED_MAX {
            self.closed.pop_front();
        }
        self.closed.push_back((exchange, now));
    }

    /// Ends the wait on a connection, because a call has returned its error. Returns how long it was silent.
    pub fn fail(&mut self, socket: SocketId, now: Time) -> Duration {
        let Some(exchange) = self.open.get_mut(&socket) else { return Duration::ZERO };
        (exchange.asked_at, exchange.is_waiting) = (None, false);
        now.since(exchange.heard_at.unwrap_or(exchange.opened_at))
    }

    pub fn is_waiting(&self, socket: SocketId) -> bool {
        self.open.get(&socket).is_some_and(|exchange| exchange.is_waiting)
    }

    pub fn note_sent(&mut self, process: u32, flow: Flow, bytes: &[u8], now: Time) {
        let Some(exchange) = self.open.get_mut(&flow.socket).filter(|it| it.flow == flow) else { return };
        // PostgreSQL's protocol changes to TLS after its first request.
        if exchange.writes.0 == 0 || bytes.starts_with(TLS_HANDSHAKE) && !exchange.is_waiting {
            exchange.protocol = Protocol::of(bytes);
        }
        if !std::mem::replace(&mut exchange.is_waiting, true) {
            exchange.asked_at = Some(now);
            exchange.reply.clear();
        }
        exchange.process = process;
        exchange.writes = (exchange.writes.0.saturating_add((exchange.writes.1 != now).into()), now);
    }

    pub fn bytes_wanted(&self, flow: &Flow) -> usize {
        self.open.get(&flow.socket).filter(|it| it.protocol.is_some()).map_or(0, |it| REPLY_BYTES - it.reply.len())
    }

    pub fn note_received(&mut self, flow: Flow, bytes: &[u8], now: Time) -> Reply {
        let Some(exchange) = self.open.get_mut(&flow.socket).filter(|it| it.flow == flow) else {
            return Reply::default();
        };
        (exchange.is_waiting, exchange.heard_at) = (false, Some(now));
        let new = &bytes[..bytes.len().min(REPLY_BYTES - exchange.reply.len())];
        exchange.reply.extend(new);
        let is_outage = !new.is_empty() && exchange.protocol.is_some_and(|it| it.reports_outage(&exchange.reply));
        Reply { asked_at: exchange.asked_at, is_outage }
    }

    /// What a process, or else any, may have met without an error: each with the time to look back, and its effect.
    pub fn suspects(
        &self,
        linux: &Control<'_>,
        process: Option<u32>,
        has_input: bool,
    ) -> Vec<(Symptom, Duration, Effect)> {
        let now = linux.now();
        let closed = self.closed.iter().filter(|(_, at)| now <= *at + AFTERMATH).map(|(it, at)| (it, Some(*at)));
        let all = self.open.values().map(|it| (it, None)).chain(closed);
        let mut suspects = Vec::new();
        for (exchange, closed_at) in all.filter(|(it, _)| process.is_none_or(|process| it.process == process)) {
            let peer = exchange.flow.peer;
            let is_connecting = closed_at.is_none() && linux.is_connecting(exchange.flow.socket);
            let is_one_way = exchange.heard_at.is_none() && exchange.writes.0 > UNANSWERED_MAX;
            let asked_at = if is_connecting { Some(exchange.opened_at) } else { exchange.asked_at };
            let Some(asked_at) = asked_at.filter(|_| !is_one_way) else { continue };
            let answered_at = exchange.heard_at.filter(|_| !exchange.is_waiting);
            let is_slow = answered_at.or(closed_at).unwrap_or(now).since(asked_at) >= TIMEOUT_MIN;
            if is_slow && answered_at.is_none() && !has_input {
                suspects.push((Symptom::Outage(peer), now.since(asked_at) + BACKLOG, Effect::Delay));
            }
            // After a pause, the timeout and the reply come together.
            if is_slow && answered_at.is_none_or(|at| now <= at + TIMEOUT_MIN) {
                suspects.push((Symptom::Pause, TIMEOUT_MIN, Effect::Delay));
            }
            // A reply that cannot be read may carry the error of the peer's disk.
            if exchange.protocol.is_none() && answered_at.is_some_and(|at| now <= at + AFTERMATH) {
                suspects.push((Symptom::DiskError(peer), now.since(asked_at), Effect::ErrorReply(peer)));
            }
        }
        suspects
    }
}
