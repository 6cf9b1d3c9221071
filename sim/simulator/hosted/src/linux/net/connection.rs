//! One end of a TCP connection: its states, its answers to packets, and its timers.

use super::receiver::{Arrival, Receiver};
use super::sender::{Piece, Sender};
use super::tuning::Tuning;
use super::wire::Wire;
use super::{ERROR, HUNG_UP, READ_CLOSED, when};
use crate::linux::descriptors::{READABLE, WRITABLE};
use crate::packet::{Body, Content, Flag, Hosts, NAMELESS, Names, Packet, Ports, Segment};
use contract::{Duration, ProcessId, Time};
use libc::tcp_info;
use std::mem::offset_of;
use std::net::SocketAddr;

const ACK_DELAY: Duration = Duration::from_millis(40);
/// Linux waits for a second. But nodes boot at slightly different times, and the first SYN often comes too early.
const FIRST_SYN_RETRY: Duration = Duration::from_millis(20);
const RETRY_MIN: Duration = Duration::from_millis(200);
/// Linux backs off to two minutes. A run has to converge soon after its faults have healed.
const RETRY_MAX: Duration = Duration::from_secs(3);
/// How long Linux tries with its defaults for `tcp_syn_retries`, `tcp_synack_retries` and `tcp_retries2`.
const SYN_TIMEOUT: Duration = Duration::from_secs(127);
const SYN_ACK_TIMEOUT: Duration = Duration::from_secs(63);
const DATA_TIMEOUT: Duration = Duration::from_secs(924);
/// How long Linux tries for a closed socket with its default for `tcp_orphan_retries`: if its data is not acknowledged,
/// and if the peer keeps its window closed.
const ORPHAN_TIMEOUT: Duration = Duration::from_secs(102);
const ORPHAN_WINDOW_TIMEOUT: Duration = Duration::from_secs(325);
/// `tcp_fin_timeout`: how long a closed socket waits for the peer's FIN.
const FIN_TIMEOUT: Duration = Duration::from_secs(60);
/// By this retry of a SYN, after about three seconds, Linux has given up on a neighbour that does not answer ARP.
const UNREACHABLE_RETRY: u32 = 3;
/// A segment counts as lost after this many reports of its gap, as in TCP's fast retransmit.
const GAP_REPORTS: u32 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    SynSent,
    /// Only an answer to our fresh name proves that the SYN was not an old one.
    SynReceived,
    /// Either direction may have been shut.
    Established,
    /// It sends and accepts nothing more. What has arrived can still be read.
    Closed,
}

/// The two ends.
#[derive(Clone, Copy)]
pub struct Path {
    pub peer: ProcessId,
    pub local: SocketAddr,
    pub remote: SocketAddr,
}

/// The timer for a handshake, unacknowledged data or a closed window.
#[derive(Clone, Copy)]
struct Retry {
    at: Time,
    since: Time,
    count: u32,
}

#[derive(Clone)]
pub struct Connection {
    pub path: Path,
    /// As in the packets that it sends.
    pub names: Names,
    pub state: State,
    pub tuning: Tuning,
    pub sender: Sender,
    pub receiver: Receiver,
    /// The pending error, which is reported once.
    pub error: Option<i32>,
    pub is_read_shut: bool,
    /// Whether neither a descriptor nor a listener refers to it.
    pub is_orphan: bool,
    /// Whether `connect` has yet to report the outcome of the handshake.
    pub is_unreported: bool,
    /// Whether every retry of its SYN has met a partition that is reported.
    is_cut_off: bool,
    retry: Option<Retry>,
    ack_at: Option<Time>,
    /// When the peer was last heard, or the socket was orphaned.
    quiet_since: Time,
    keepalives: u32,
    gap_reports: u32,
}

impl Connection {
    /// Sends the SYN, or answers one if the peer has a name.
    pub fn open(path: Path, names: Names, tuning: Tuning, wire: &mut impl Wire) -> Connection {
        let now = wire.now();
        let is_active = names.to == NAMELESS;
        let first_retry = if is_active { FIRST_SYN_RETRY } else { RETRY_MIN };
        let mut connection = Connection {
            path,
            names,
            state: if is_active { State::SynSent } else { State::SynReceived },
            tuning,
            sender: Sender::default(),
            receiver: Receiver::default(),
            error: None,
            is_read_shut: false,
            is_orphan: false,
            is_unreported: is_active,
            is_cut_off: is_active,
            retry: Some(Retry { at: now + first_retry, since: now, count: 0 }),
            ack_at: None,
            quiet_since: now,
            keepalives: 0,
            gap_reports: 0,
        };
        connection.repeat(wire);
        connection
    }

    /// Takes the answer to its SYN, and returns the last packet of the handshake.
    pub fn on_syn_ack(&mut self, name: u64, limit: u64, now: Time) -> Packet {
        if self.state == State::SynSent {
            (self.names.to, self.sender.limit) = (name, limit);
            self.establish(now);
        }
        self.segment(self.sender.next, Content::Nothing, Flag::Plain)
    }

    pub fn establish(&mut self, now: Time) {
        assert!(matches!(self.state, State::SynSent | State::SynReceived), "a handshake ends once");
        (self.state, self.retry, self.quiet_since) = (State::Established, None, now);
    }

    /// Returns whether the program has something new to see.
    #[inline]
    pub fn on_segment(&mut self, segment: Segment, wire: &mut impl Wire) -> bool {
        assert_eq!(self.state, State::Established, "segments follow the handshake");
        let Segment { seq, ack, limit, flag, content, .. } = segment;
        if ack > self.sender.next {
            return false;
        }
        let is_new_data = matches!(content, Content::Data(_)) && seq >= self.receiver.expected;
        if is_new_data && self.is_read_shut && self.sender.is_shut() {
            self.abort(libc::ECONNRESET, wire);
            return true;
        }
        (self.quiet_since, self.keepalives) = (wire.now(), 0);
        let (was_writable, was_finished) = (self.is_writable(), self.sender.is_finished());
        // Linux begins a connection in its mode of quick acknowledgements.
        let is_first_data = is_new_data && self.receiver.expected == 0;
        let arrival = (content.span() > 0).then(|| self.receiver.accept(seq, content));
        let has_arrived = matches!(arrival, Some(Arrival::InOrder | Arrival::FilledGap));
        let is_last = self.receiver.has_fin && self.sender.is_shut();
        match arrival {
            None if flag != Flag::Prompt => {}
            Some(Arrival::InOrder) if flag != Flag::Prompt && !is_last && !is_first_data => {
                self.ack_at.get_or_insert(wire.now() + ACK_DELAY);
            }
            _ => self.acknowledge(wire),
        }
        self.on_ack(ack, limit, flag, wire);
        if self.receiver.has_fin && self.sender.is_finished() {
            if self.ack_at.is_some() {
                self.acknowledge(wire);
            }
            self.end(None);
            return true;
        }
        let ends_linger = self.is_read_shut && !was_finished && self.sender.is_finished();
        has_arrived || ends_linger || !was_writable && self.is_writable()
    }

    #[inline]
    fn on_ack(&mut self, ack: u64, limit: u64, flag: Flag, wire: &mut impl Wire) {
        if self.sender.acknowledge(ack, limit, wire.now()) {
            self.gap_reports = 0;
            // After a timeout only the first segment was repeated. Now that the peer answers, the others follow.
            if self.retry.take().is_some_and(|retry| retry.count > 0) {
                for nth in 0..self.sender.flight.len() {
                    self.resend(nth, wire);
                }
            } else if flag == Flag::Gap {
                self.resend(0, wire);
            }
        } else if flag == Flag::Gap && ack == self.sender.acked {
            self.gap_reports = self.gap_reports.saturating_add(1);
            if self.gap_reports == GAP_REPORTS {
                self.resend(0, wire);
            }
        }
        // A peer may keep its window closed for as long as it answers the probes, unless something limits the wait.
        let is_limited = self.is_orphan || self.tuning.user_timeout.is_some();
        if let Some(retry) = self.retry.as_mut().filter(|_| self.sender.flight.is_empty() && !is_limited) {
            retry.since = wire.now();
        }
        self.transmit(wire);
    }

    pub fn on_reset(&mut self) {
        self.end(match self.state {
            State::SynSent => Some(libc::ECONNREFUSED),
            // Where Linux would answer from `TIME_WAIT`, the peer has already forgotten the connection.
            _ if self.receiver.has_fin && self.sender.is_shut() => None,
            _ if self.receiver.has_fin => Some(libc::EPIPE),
            _ => Some(libc::ECONNRESET),
        });
    }

    /// Sends what the windows allow.
    #[inline]
    pub fn transmit(&mut self, wire: &mut impl Wire) {
        let now = wire.now();
        while let Some(Piece { seq, content, .. }) = self.sender.cut(&self.tuning, now) {
            let flag = self.sender.flag(&self.tuning);
            self.send(seq, content, flag, wire);
        }
        if self.retry.is_none() && !self.sender.is_idle() {
            self.retry = Some(Retry { at: now + self.retry_delay(0), since: now, count: 0 });
        }
    }

    /// The program has read `count` bytes.
    #[inline]
    pub fn consume(&mut self, count: usize, wire: &mut impl Wire) {
        self.receiver.input.consume(count);
        if self.state == State::Established && self.receiver.owes_update(&self.tuning) {
            self.acknowledge(wire);
        }
    }

    /// The program has closed it, or has ended.
    pub fn close(&mut self, is_abortive: bool, wire: &mut impl Wire) {
        if !std::mem::replace(&mut self.is_orphan, true) {
            self.quiet_since = wire.now();
        }
        if is_abortive || !self.closes_in_order() {
            return self.abort(libc::ECONNRESET, wire);
        }
        self.shut(true, true, wire);
    }

    /// Whether a plain `close` delivers what has been written, instead of resetting the connection.
    pub fn closes_in_order(&self) -> bool {
        self.state == State::Established && self.receiver.input.is_empty()
    }

    pub fn shut(&mut self, reading: bool, writing: bool, wire: &mut impl Wire) {
        self.is_read_shut |= reading;
        if writing {
            self.sender.shut();
            self.transmit(wire);
        }
    }

    /// Whether `TCP_DEFER_ACCEPT` keeps this segment from ending the handshake.
    pub fn defers(&self, segment: &Segment, longest: Duration, now: Time) -> bool {
        segment.content.span() == 0 && now < self.quiet_since + longest.min(SYN_ACK_TIMEOUT - RETRY_MAX * 2)
    }

    pub fn abort(&mut self, error: i32, wire: &mut impl Wire) {
        if matches!(self.state, State::SynReceived | State::Established) {
            wire.send(self.path.peer, self.packet(Body::Reset(self.names)));
        }
        self.end(Some(error));
    }

    fn end(&mut self, error: Option<i32>) {
        (self.state, self.error, self.retry, self.ack_at) = (State::Closed, error, None, None);
        self.sender.purge();
    }

    /// When `expire` has something to do.
    #[inline]
    pub fn due(&self) -> Option<Time> {
        let waiting = self.retry.map(|retry| retry.at).or_else(|| self.idle_due());
        match (waiting, self.ack_at) {
            (Some(waiting), Some(ack)) => Some(waiting.min(ack)),
            _ => waiting.or(self.ack_at),
        }
    }

    #[inline]
    fn idle_due(&self) -> Option<Time> {
        match self.tuning.keepalive {
            _ if self.state != State::Established => None,
            _ if self.is_orphan => Some(self.quiet_since + FIN_TIMEOUT),
            keepalive => keepalive.map(|it| self.quiet_since + it.idle + it.interval * self.keepalives),
        }
    }

    pub fn expire(&mut self, wire: &mut impl Wire) {
        let now = wire.now();
        self.is_cut_off = self.is_cut_off && self.state == State::SynSent && wire.is_cut_off(self.path.peer);
        match self.retry {
            Some(Retry { at, .. }) if at > now => {}
            Some(Retry { since, .. }) if now >= since + self.timeout() => self.end(Some(libc::ETIMEDOUT)),
            Some(Retry { count: UNREACHABLE_RETRY, .. }) if self.is_cut_off => {
                self.end(Some(libc::EHOSTUNREACH));
            }
            Some(Retry { since, count, .. }) => {
                let at = (now + self.retry_delay(count + 1)).min(since + self.timeout());
                self.retry = Some(Retry { at, since, count: count + 1 });
                self.repeat(wire);
            }
            None if self.idle_due().is_none_or(|due| due > now) => {}
            None if self.is_orphan => self.end(None),
            None if self.has_probed_enough(now) => self.abort(libc::ETIMEDOUT, wire),
            None => {
                // Probes that are overdue, as after a pause, are not sent in a burst.
                let overdue = self.idle_due().map_or_default(|due| now.since(due));
                (self.quiet_since, self.keepalives) = (self.quiet_since + overdue, self.keepalives + 1);
                self.repeat(wire);
            }
        }
        if self.ack_at.is_some_and(|at| at <= now) {
            self.acknowledge(wire);
        }
    }

    /// A `tcp_info`, up to `tcpi_total_retrans`. Linux versions differ in how much follows.
    pub fn info(&self) -> [u32; 26] {
        let mut words = [0; 26];
        // The states of netinet/tcp.h.
        words[0] = match (self.state, self.sender.is_shut(), self.receiver.has_fin) {
            (State::SynSent, ..) => 2,
            (State::SynReceived, ..) => 3,
            (State::Closed, ..) => 7,
            (_, false, false) => 1,
            (_, true, false) => 4 + u32::from(self.sender.is_finished()),
            (_, false, true) => 8,
            (_, true, true) => 9,
        };
        let mut set = |offset: usize, value: usize| words[offset / 4] = value as u32;
        set(offset_of!(tcp_info, tcpi_rto), self.retry_delay(0).as_micros() as usize);
        set(offset_of!(tcp_info, tcpi_snd_mss), self.tuning.segment_bytes);
        set(offset_of!(tcp_info, tcpi_rcv_mss), self.tuning.segment_bytes);
        set(offset_of!(tcp_info, tcpi_unacked), self.sender.flight.len());
        set(offset_of!(tcp_info, tcpi_rtt), self.sender.round_trip.as_micros().max(1) as usize);
        set(offset_of!(tcp_info, tcpi_snd_cwnd), self.tuning.send_bytes.div_ceil(self.tuning.segment_bytes));
        set(offset_of!(tcp_info, tcpi_rcv_space), self.tuning.receive_bytes);
        words
    }

    fn has_probed_enough(&self, now: Time) -> bool {
        match self.tuning.user_timeout {
            Some(timeout) => self.keepalives > 0 && now >= self.quiet_since + timeout,
            None => self.tuning.keepalive.is_some_and(|it| self.keepalives >= it.probes),
        }
    }

    fn timeout(&self) -> Duration {
        match self.state {
            State::SynReceived => SYN_ACK_TIMEOUT,
            State::SynSent => self.tuning.user_timeout.unwrap_or(SYN_TIMEOUT),
            _ if !self.is_orphan => self.tuning.user_timeout.unwrap_or(DATA_TIMEOUT),
            _ if self.sender.flight.is_empty() => self.tuning.user_timeout.unwrap_or(ORPHAN_WINDOW_TIMEOUT),
            _ => self.tuning.user_timeout.unwrap_or(ORPHAN_TIMEOUT),
        }
    }

    #[inline]
    fn retry_delay(&self, count: u32) -> Duration {
        let first = RETRY_MIN + self.sender.round_trip + self.sender.round_trip;
        if count == 0 { first } else { RETRY_MAX.min(first * (1 << count.min(4))) }
    }

    /// Sends what the peer has not answered, or else a probe.
    fn repeat(&mut self, wire: &mut impl Wire) {
        let Path { local, remote, .. } = self.path;
        let limit = self.receiver.offer(&self.tuning);
        let hosts = Hosts { from: local.ip(), to: remote.ip() };
        let body = match self.state {
            State::SynSent => Body::Syn { hosts, name: self.names.from, limit },
            State::SynReceived => Body::SynAck { names: self.names, limit },
            _ if self.sender.flight.is_empty() => {
                return self.send(self.sender.next, Content::Nothing, Flag::Prompt, wire);
            }
            _ => return self.resend(0, wire),
        };
        wire.send(self.path.peer, self.packet(body));
    }

    fn resend(&mut self, nth: usize, wire: &mut impl Wire) {
        if let Some(Piece { seq, content, .. }) = self.sender.flight.get(nth).cloned() {
            self.send(seq, content, Flag::Prompt, wire);
        }
    }

    fn acknowledge(&mut self, wire: &mut impl Wire) {
        let flag = if self.receiver.has_gap() { Flag::Gap } else { Flag::Plain };
        self.send(self.sender.next, Content::Nothing, flag, wire);
    }

    #[inline]
    fn send(&mut self, seq: u64, content: Content, flag: Flag, wire: &mut impl Wire) {
        wire.send(self.path.peer, self.segment(seq, content, flag));
    }

    /// Every segment carries the acknowledgement and the window.
    #[inline]
    fn segment(&mut self, seq: u64, content: Content, flag: Flag) -> Packet {
        self.ack_at = None;
        let ack = self.receiver.expected;
        let limit = self.receiver.offer(&self.tuning);
        self.packet(Body::Segment(Segment { names: self.names, seq, ack, limit, flag, content }))
    }

    #[inline]
    fn packet(&self, body: Body) -> Packet {
        Packet { ports: Ports { from: self.path.local.port(), to: self.path.remote.port() }, body }
    }

    /// As on Linux, a writer is woken when a third of the buffer is free.
    #[inline]
    fn is_writable(&self) -> bool {
        self.sender.room(&self.tuning) >= self.tuning.send_bytes / 3
    }

    pub fn has_connected(&self) -> bool {
        self.names.to != NAMELESS
    }

    /// Whether reading has reached the end once the input is empty.
    #[inline]
    pub fn is_read_closed(&self) -> bool {
        self.receiver.has_fin || self.is_read_shut || self.state == State::Closed
    }

    #[inline]
    pub fn is_write_closed(&self) -> bool {
        self.sender.is_shut() || self.state == State::Closed
    }

    #[inline]
    pub fn readiness(&self) -> u32 {
        when(self.receiver.input.len() >= self.tuning.low_water, READABLE)
            | when(self.is_read_closed(), READ_CLOSED)
            | when(self.is_write_closed() || self.state == State::Established && self.is_writable(), WRITABLE)
            | when(self.is_read_closed() && self.is_write_closed(), HUNG_UP)
            | when(self.error.is_some(), ERROR)
    }

    /// For the debugger.
    pub fn condition(&self) -> &'static str {
        match (self.state, self.sender.is_shut(), self.receiver.has_fin) {
            (State::SynSent, ..) => "connecting",
            (State::SynReceived, ..) => "being opened by the peer",
            (State::Closed, ..) => "ended",
            _ if self.is_orphan => "closing",
            (_, false, false) => "established",
            (_, true, false) => "shut for writing",
            (_, false, true) => "shut by the peer",
            (_, true, true) => "shut by both",
        }
    }
}
