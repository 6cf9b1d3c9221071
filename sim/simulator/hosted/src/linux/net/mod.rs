//! Sockets and pipes.
//!
//! `calls`, `transfer` and `options` answer the system calls. `tcp`, `udp` and `pair` are the three kinds of socket,
//! and `ports` gives the first two their addresses. TCP makes a reliable stream of the simulator's messages in
//! `connection`, with a `sender` and a `receiver`.
//! `orphans` carries connections on after the program has ended, and `dns` is the node's name server.
//! `unix` has the names of Unix sockets, `groups` multicast and broadcast, and `control` the control messages.
//! `rights` passes descriptors, and `netlink` lists the `interfaces`. `localhost` may lead to another node, and
//! `observed` reports to the observer.

mod calls;
mod connection;
mod control;
mod dns;
pub mod fuzz;
mod groups;
pub mod interfaces;
mod linger;
mod localhost;
mod netlink;
mod observed;
mod options;
mod orphans;
mod pair;
mod ports;
mod queue;
mod receiver;
mod rights;
mod rtnetlink;
mod sender;
mod tcp;
mod time_wait;
mod transfer;
mod tuning;
mod udp;
mod unix;
mod wire;

use super::call::{Stop, errno};
use super::descriptors::{READABLE, WRITABLE};
use super::ids::{Handle, SocketId};
use super::{Observation, Os, SocketEvent};
use crate::outside::Outside;
use crate::packet::{Body, Packet};
use crate::setup::Setup;
use crate::zone::Zone;
use connection::{Connection, State};
use contract::{ProcessId, Time};
use options::Options;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use tuning::Profile;

pub use dns::LookupTime;
pub use orphans::Orphans;
pub use ports::ListedSocket;

/// The most sockets of a node, with those that are half open, not yet accepted, or closing. It is above `fs.nr_open`.
const SOCKETS_MAX: usize = 1 << 21;
/// Timers are rounded up to a multiple of this, so that one pass over the connections serves many of them.
const TICK_NANOS: u64 = 10_000_000;

const READ_CLOSED: u32 = READABLE | libc::EPOLLRDHUP as u32;
const HUNG_UP: u32 = libc::EPOLLHUP as u32;
const ERROR: u32 = libc::EPOLLERR as u32;

/// The descriptions whose readiness may have grown: `Os::changed`.
type Changed = Vec<Handle>;

#[inline]
fn when(holds: bool, events: u32) -> u32 {
    if holds { events } else { 0 }
}

pub struct Socket {
    /// `AF_INET`, `AF_INET6` or `AF_UNIX`.
    family: i32,
    /// Absent before it is accepted, and after it is closed.
    handle: Option<Handle>,
    /// The address that it holds. An accepted connection holds none.
    bound: Option<SocketAddr>,
    options: Options,
    kind: Kind,
}

enum Kind {
    /// A TCP socket that neither listens nor connects.
    Unconnected,
    Listener(tcp::Listener),
    Connection(Box<Connection>),
    Udp(udp::Udp),
    Pair(Box<pair::End>),
}

pub struct Net {
    me: ProcessId,
    /// Its IPv4 address.
    pub(super) address: Ipv4Addr,
    processes: u32,
    profile: Profile,
    sockets: Vec<Option<Socket>>,
    vacant: Vec<SocketId>,
    bindings: BTreeSet<ports::Binding>,
    /// No timer of a connection expires before this. It is not moved when a timer is cancelled.
    due: Option<Time>,
    /// The connections as they were before each change of this turn.
    journal: Vec<orphans::Snapshot>,
    zone: Zone,
    pub(super) lookup_time: LookupTime,
    /// Why the running call has asked the name server in vain, if it has.
    failed_lookup: Option<super::IoError>,
    time_wait: time_wait::TimeWait,
    /// The descriptions that were on their way to sockets that have been closed, until they are released.
    pub(super) undelivered: Vec<Handle>,
    pub(super) netlinks: BTreeMap<Handle, netlink::Netlink>,
    /// Whether the observer answers on all TCP ports, and the connection for which it has yet to do so.
    is_served: bool,
    unserved: Option<SocketId>,
    /// When a program first tried each port of `localhost` that another node has.
    first_tries: BTreeMap<u16, Time>,
}

impl Net {
    pub fn new(setup: &Setup, outside: &mut Outside) -> Net {
        Net {
            is_served: setup.is_served_by_observer(),
            zone: Zone::of(setup),
            address: crate::addresses::v4(setup.me, setup.generation),
            ..Net::of(setup.me, setup.processes.len() as u32, outside)
        }
    }

    fn of(me: ProcessId, processes: u32, outside: &mut Outside) -> Net {
        let profile = Profile::draw(outside);
        Net {
            me,
            address: crate::addresses::v4(me, 0),
            processes,
            profile,
            sockets: vec![],
            vacant: vec![],
            bindings: BTreeSet::new(),
            due: None,
            journal: vec![],
            zone: Zone::default(),
            lookup_time: LookupTime::default(),
            failed_lookup: None,
            time_wait: time_wait::TimeWait::default(),
            undelivered: vec![],
            netlinks: BTreeMap::new(),
            is_served: false,
            unserved: None,
            first_tries: BTreeMap::new(),
        }
    }

    /// No crash can undo the changes of earlier turns.
    #[inline]
    pub fn begin_turn(&mut self) {
        self.journal.clear();
    }

    /// When `Os::expire_sockets` has something to do. Called after every turn.
    #[inline]
    pub fn due(&self) -> Option<Time> {
        self.due
    }

    /// The events of `poll` that hold now. Whoever adds one pushes the socket's handle to `Os::changed`.
    #[inline]
    pub fn readiness(&self, id: SocketId) -> u32 {
        match &self[id].kind {
            Kind::Connection(connection) => connection.readiness(),
            Kind::Unconnected => WRITABLE | HUNG_UP,
            Kind::Listener(listener) => when(!listener.queue.is_empty(), READABLE),
            Kind::Udp(udp) => udp.readiness(),
            Kind::Pair(end) => self.pair_readiness(end),
        }
    }

    /// `FIONREAD`.
    pub fn unread(&self, id: SocketId) -> usize {
        match &self[id].kind {
            Kind::Connection(connection) => connection.receiver.input.len(),
            Kind::Unconnected | Kind::Listener(_) => 0,
            Kind::Udp(udp) => udp.input.next_len(),
            Kind::Pair(end) => end.unread(),
        }
    }

    /// The bytes that a socket has written and its peer has yet to take.
    pub fn unsent(&self, id: SocketId) -> usize {
        match &self[id].kind {
            Kind::Connection(connection) => connection.sender.queued(),
            _ => self.other_end(id).map_or(0, |other| self.unread(other)),
        }
    }

    /// How many more bytes a stream takes without waiting.
    pub fn room(&mut self, id: SocketId) -> Option<usize> {
        match &self[id].kind {
            Kind::Connection(connection) => Some(connection.sender.room(&connection.tuning)),
            _ if self[id].is_datagram() => None,
            _ => self.other_end(id).map(|other| self.end(other).room()),
        }
    }

    fn insert(&mut self, family: i32, options: Options, kind: Kind) -> Result<SocketId, Stop> {
        let id = self.vacant.pop().unwrap_or(SocketId(self.sockets.len()));
        if id.0 == SOCKETS_MAX {
            return errno(libc::ENOBUFS);
        } else if id.0 == self.sockets.len() {
            self.sockets.push(None);
        }
        let previous = self.sockets[id.0].replace(Socket { family, handle: None, bound: None, options, kind });
        assert!(previous.is_none(), "the slot was vacant");
        Ok(id)
    }

    fn remove(&mut self, id: SocketId) {
        self.unbind(id);
        self.sockets[id.0] = None;
        self.vacant.push(id);
    }

    /// Follows every change of a connection: notes its timers, and removes it once nothing refers to it.
    #[inline]
    fn settle(&mut self, id: SocketId) {
        let Kind::Connection(connection) = &self[id].kind else { return };
        if connection.state == State::Closed && connection.is_orphan {
            self.remove(id);
        } else if let Some(due) = connection.due().filter(|due| self.due.is_none_or(|known| *due < known)) {
            self.due = Some(Time(due.0.div_ceil(TICK_NANOS).saturating_mul(TICK_NANOS)));
        }
    }

    #[inline]
    fn receive(&mut self, from: ProcessId, packet: Packet, outside: &mut Outside, changed: &mut Changed) {
        match packet.body {
            Body::Syn { hosts, .. } | Body::Datagram { hosts, .. } | Body::Classed { hosts, .. }
                if self.zone.is_dockers && self.is_former_address(hosts.to, from) => {}
            Body::Datagram { .. } | Body::Classed { .. } | Body::Unreachable(_) => {
                self.receive_udp(from, packet, outside, changed);
            }
            _ => self.receive_tcp(from, packet, outside, changed),
        }
    }

    fn expire(&mut self, outside: &mut Outside, changed: &mut Changed) {
        if self.due.take_if(|due| *due <= outside.now).is_none() {
            return;
        }
        for index in 0..self.sockets.len() {
            let Some(Socket { kind: Kind::Connection(connection), handle, .. }) = &mut self.sockets[index] else {
                continue;
            };
            if connection.due().is_some_and(|due| due <= outside.now) {
                connection.expire(outside);
                changed.extend(handle.filter(|_| connection.state == State::Closed));
            }
            self.settle(SocketId(index));
        }
    }

    fn close(&mut self, id: SocketId, outside: &mut Outside, changed: &mut Changed) {
        if let Kind::Connection(_) = self[id].kind {
            let is_abortive = self[id].options.is_abortive();
            self.change(id, outside, |connection, outside| connection.close(is_abortive, outside));
        }
        self[id].handle = None;
        match self[id].kind {
            Kind::Connection(_) => return self.settle(id),
            Kind::Listener(_) => self.stop_listening(id, outside),
            Kind::Pair(_) => self.close_end(id, false, changed),
            Kind::Unconnected | Kind::Udp(_) => {}
        }
        self.remove(id);
    }
}

/// Answers a packet that no socket takes.
#[cold]
fn reject(from: ProcessId, packet: Packet, outside: &mut Outside) {
    if let Some(refusal) = packet.refusal() {
        outside.send(from, refusal);
    }
}

impl std::ops::Index<SocketId> for Net {
    type Output = Socket;
    #[inline]
    fn index(&self, id: SocketId) -> &Socket {
        self.sockets[id.0].as_ref().expect("the socket exists")
    }
}

impl std::ops::IndexMut<SocketId> for Net {
    #[inline]
    fn index_mut(&mut self, id: SocketId) -> &mut Socket {
        self.sockets[id.0].as_mut().expect("the socket exists")
    }
}

impl Os {
    /// Releases a socket whose last descriptor has been closed.
    pub(super) fn socket_close(&mut self, id: SocketId) {
        if self.setup.capabilities.has_loader && self.net.flow(id).is_some_and(|flow| flow.is_outgoing) {
            let was_connecting = self.net.is_connecting(id);
            self.observe(Observation::Socket(SocketEvent::Closed { socket: id, was_connecting }));
        }
        self.net.close(id, &mut self.outside, &mut self.changed);
    }

    #[inline]
    pub(super) fn receive(&mut self, from: ProcessId, packet: Packet) {
        self.net.receive(from, packet, &mut self.outside, &mut self.changed);
        if let Some(id) = self.net.unserved.take() {
            self.serve(id);
        }
    }

    pub(super) fn expire_sockets(&mut self) {
        self.net.expire(&mut self.outside, &mut self.changed);
    }
}

/// For the debugger, which shows what each event has changed: so there are no counters.
impl fmt::Debug for Net {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.sockets.iter().flatten()).finish()
    }
}

impl fmt::Debug for Socket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let local = self.local();
        match &self.kind {
            Kind::Unconnected => write!(f, "TCP {local} unconnected"),
            Kind::Listener(_) => write!(f, "TCP {local} listening"),
            Kind::Connection(it) => write!(f, "TCP {local} with {} {}", it.path.remote, it.condition()),
            Kind::Udp(udp::Udp { path: Some(path), .. }) => write!(f, "UDP {local} with {}", path.remote),
            Kind::Udp(_) => write!(f, "UDP {local}"),
            Kind::Pair(end) => f.write_str(&end.describe()),
        }
    }
}
