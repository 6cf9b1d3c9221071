//! TCP sockets: listening, connecting, and finding the connection that a packet belongs to.

use super::connection::{Connection, Path, State};
use super::options::Options;
use super::ports::Transport;
use super::{Changed, Kind, Net, SOCKETS_MAX, Socket, reject};
use crate::linux::call::{Stop, errno};
use crate::linux::ids::{Handle, SocketId};
use crate::outside::{Outside, Random};
use crate::packet::{Body, NAMELESS, Names, Packet, Segment};
use contract::ProcessId;
use std::collections::VecDeque;
use std::net::SocketAddr;

/// `somaxconn`.
const BACKLOG_MAX: usize = 4096;

#[derive(Default)]
pub struct Listener {
    backlog: usize,
    /// Connections whose handshake is complete.
    pub queue: VecDeque<SocketId>,
}

impl Listener {
    /// Linux queues one connection more than it is asked to.
    fn is_full(&self) -> bool {
        self.queue.len() > self.backlog
    }
}

impl Net {
    pub(super) fn listen(&mut self, id: SocketId, backlog: i32, random: &mut Random) -> Result<(), Stop> {
        match self[id].kind {
            Kind::Listener(_) => {}
            Kind::Unconnected => {
                let address = self.ensure_bound(id, random)?;
                if self.is_taken(id, address) {
                    return errno(libc::EADDRINUSE);
                }
                self[id].kind = Kind::Listener(Listener::default());
            }
            Kind::Udp(_) => return errno(libc::EOPNOTSUPP),
            Kind::Pair(ref mut end) => return end.listen(BACKLOG_MAX.min(backlog as usize)),
            Kind::Connection(_) => return errno(libc::EINVAL),
        }
        self.listener(id).backlog = BACKLOG_MAX.min(backlog as usize);
        Ok(())
    }

    /// Resets the connections that were not accepted.
    pub(super) fn stop_listening(&mut self, id: SocketId, outside: &mut Outside) {
        for waiting in std::mem::take(&mut self.listener(id).queue) {
            self.change(waiting, outside, |connection, outside| connection.close(true, outside));
            self.settle(waiting);
        }
        self[id].kind = Kind::Unconnected;
    }

    /// Begins the handshake.
    pub(super) fn connect(&mut self, id: SocketId, remote: SocketAddr, outside: &mut Outside) -> Result<(), Stop> {
        let path = self.route(id, remote, &mut outside.random)?;
        self.open(id, path, NAMELESS, outside);
        Ok(())
    }

    pub(super) fn open(&mut self, id: SocketId, path: Path, peer_name: u64, outside: &mut Outside) {
        // The low bits of a name find the socket, and the top bit keeps it from being `NAMELESS`.
        let name = outside.random.bits() & !(SOCKETS_MAX as u64 - 1) | id.0 as u64 | 1 << 63;
        let tuning = self.tuning(id, path.peer);
        let connection = Connection::open(path, Names { from: name, to: peer_name }, tuning, outside);
        self[id].kind = Kind::Connection(Box::new(connection));
        self.settle(id);
    }

    #[inline]
    pub(super) fn receive_tcp(
        &mut self,
        from: ProcessId,
        packet: Packet,
        outside: &mut Outside,
        changed: &mut Changed,
    ) {
        let (Body::Segment(Segment { names, .. }) | Body::SynAck { names, .. } | Body::Reset(names)) = packet.body
        else {
            return self.receive_syn(from, packet, outside);
        };
        let id = SocketId(names.to as usize % SOCKETS_MAX);
        let Some(Some(Socket { kind: Kind::Connection(connection), handle, bound, .. })) = self.sockets.get_mut(id.0)
        else {
            return reject(from, packet, outside);
        };
        let is_addressed = connection.names.from == names.to && connection.path.peer == from;
        let is_known = is_addressed && connection.names.to == names.from;
        match (packet.body, connection.state) {
            (Body::Segment(segment), State::Established) if is_known => {
                let has_closed_first = connection.sender.is_shut() && !connection.receiver.has_fin;
                if connection.on_segment(segment, outside) {
                    changed.extend(*handle);
                }
                if has_closed_first && connection.receiver.has_fin && bound.is_none() {
                    self.time_wait.enter(connection.path.local, outside.now);
                }
            }
            (Body::Segment(segment), State::SynReceived) if is_known => {
                changed.extend(self.complete(id, segment, outside));
            }
            (Body::SynAck { limit, .. }, State::SynSent) if is_addressed => {
                changed.extend(*handle);
                let ack = connection.on_syn_ack(names.from, limit, outside.now);
                // On loopback Linux has queued the connection by the time `connect` returns.
                if from == self.me { self.receive_tcp(from, ack, outside, changed) } else { outside.send(from, ack) }
            }
            (Body::SynAck { limit, .. }, State::Established) if is_known => {
                outside.send(from, connection.on_syn_ack(names.from, limit, outside.now));
            }
            (Body::Reset(_), state) if is_known && state != State::Closed => {
                connection.on_reset();
                changed.extend(*handle);
            }
            (body, _) => return reject(from, Packet { ports: packet.ports, body }, outside),
        }
        self.serve_names(id, outside);
        if self.is_served { self.unserved = Some(id) } else { self.settle(id) }
    }

    /// Each copy of a SYN opens a connection of its own. The peer completes one, and resets the others.
    fn receive_syn(&mut self, from: ProcessId, packet: Packet, outside: &mut Outside) {
        let Body::Syn { hosts, name: name @ 1.., limit } = packet.body else { return };
        let local: SocketAddr = (hosts.to, packet.ports.to).into();
        let remote = (hosts.from, packet.ports.from).into();
        let (family, options) = match self.addressee(Transport::Tcp, local, remote) {
            _ if local == self.name_server() || self.is_served => (libc::AF_INET, Options::default()),
            Some(listener) if self.listener(listener).is_full() => return,
            Some(listener) => (self[listener].family, self[listener].options.clone()),
            None => return reject(from, packet, outside),
        };
        if let Ok(id) = self.insert(family, options, Kind::Unconnected) {
            self.open(id, Path { peer: from, local, remote }, name, outside);
            let connection = self.connection(id);
            (connection.sender.limit, connection.is_orphan) = (limit, true);
        }
    }

    /// Takes the segment that ends a handshake, and returns the listener.
    fn complete(&mut self, id: SocketId, segment: Segment, outside: &mut Outside) -> Option<Handle> {
        let Path { local, remote, .. } = self.connection(id).path;
        if local == self.name_server() || self.is_served {
            self.establish(id, segment, outside);
            return None;
        }
        let Some(listener) = self.addressee(Transport::Tcp, local, remote) else {
            self.connection(id).close(true, outside);
            return None;
        };
        let deferral = self[listener].options.accept_deferral();
        if self.listener(listener).is_full() || self.connection(id).defers(&segment, deferral, outside.now) {
            return None;
        }
        self.listener(listener).queue.push_back(id);
        self.establish(id, segment, outside);
        self[listener].handle
    }

    fn establish(&mut self, id: SocketId, segment: Segment, outside: &mut Outside) {
        let connection = self.connection(id);
        connection.is_orphan = false;
        connection.establish(outside.now);
        connection.on_segment(segment, outside);
    }

    pub(super) fn listener(&mut self, id: SocketId) -> &mut Listener {
        let Kind::Listener(listener) = &mut self[id].kind else { unreachable!("it listens") };
        listener
    }

    #[inline]
    pub(super) fn connection(&mut self, id: SocketId) -> &mut Connection {
        let Kind::Connection(connection) = &mut self[id].kind else { unreachable!("it is a connection") };
        connection
    }
}
