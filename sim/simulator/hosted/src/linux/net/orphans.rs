//! The TCP connections that a node carries on after its program has ended, as Linux does.
//!
//! A turn runs at once, but a crash can come at any time within it. The calls after that time never happened, and what
//! they wrote must not arrive: it may be the reply to a request whose sync the crash has cut off. So each turn keeps a
//! journal, with which its last changes can be undone.

use super::connection::{Connection, Path, State};
use super::wire::Wire;
use super::{Kind, Net, Socket};
use crate::linux::Os;
use crate::linux::ids::SocketId;
use crate::outside::Outside;
use crate::packet::{Body, Names, Packet, Ports, Segment};
use contract::{Duration, ProcessId, Time};
use std::collections::BTreeMap;

/// A connection before a call has changed it.
pub(super) struct Snapshot {
    names: Names,
    path: Path,
    /// The length of its stream, unless that had ended.
    written: Option<u64>,
    resets_on_close: bool,
}

/// The connections of one incarnation.
#[derive(Clone)]
pub struct Orphans {
    /// By their own names.
    connections: BTreeMap<u64, Connection>,
    outbox: Outbox,
}

#[derive(Clone)]
struct Outbox {
    now: Time,
    packets: Vec<(ProcessId, Packet)>,
}

impl Wire for Outbox {
    fn now(&self) -> Time {
        self.now
    }

    fn send(&mut self, to: ProcessId, packet: Packet) {
        self.packets.push((to, packet));
    }
}

impl Socket {
    /// The connection, if it is one that the peer knows of.
    fn open_connection(&self) -> Option<&Connection> {
        let Kind::Connection(connection) = &self.kind else { return None };
        matches!(connection.state, State::SynReceived | State::Established).then_some(connection)
    }

    fn resets_on_close(&self, connection: &Connection) -> bool {
        let is_unaccepted = self.handle.is_none() && !connection.is_orphan;
        is_unaccepted || self.options.is_abortive() || !connection.receiver.input.is_empty()
    }
}

impl Net {
    /// Changes a connection for a call of the program, so that a crash can undo that.
    #[inline]
    pub(super) fn change(
        &mut self,
        id: SocketId,
        outside: &mut Outside,
        change: impl FnOnce(&mut Connection, &mut Outside),
    ) {
        let socket = &self[id];
        let snapshot = socket.open_connection().filter(|it| it.path.peer != self.me).map(|it| Snapshot {
            names: it.names,
            path: it.path,
            written: it.sender.written(),
            resets_on_close: socket.resets_on_close(it),
        });
        let sent_before = outside.sent;
        change(self.connection(id), outside);
        if let Some(snapshot) = snapshot {
            self.journal.push(snapshot);
            outside.note_socket_change(outside.sent - sent_before);
        }
    }
}

impl Os {
    /// Closes all connections as they were before the last `undone` changes. `None` if that leaves nothing to do.
    pub fn orphans(&self, undone: usize) -> Option<Orphans> {
        let Net { me, sockets, journal, .. } = &self.net;
        // The earliest snapshot of each connection wins.
        let mut snapshots = BTreeMap::new();
        snapshots.extend(journal.iter().rev().take(undone).map(|it| (it.names.from, it)));
        let mut outbox = Outbox { now: self.outside.now, packets: Vec::new() };
        let mut connections = BTreeMap::new();
        for socket in sockets.iter().flatten() {
            let Some(mut connection) = socket.open_connection().filter(|it| it.path.peer != *me).cloned() else {
                continue;
            };
            let snapshot = snapshots.remove(&connection.names.from);
            if let Some(written) = snapshot.and_then(|it| it.written) {
                connection.sender.truncate(written);
            }
            let resets = snapshot.map_or_else(|| socket.resets_on_close(&connection), |it| it.resets_on_close);
            connection.close(resets, &mut outbox);
            if connection.state != State::Closed {
                connections.insert(connection.names.from, connection);
            }
        }
        // The others were reset in the turn, and the crash has undone that packet.
        for Snapshot { names, path, .. } in snapshots.into_values() {
            let ports = Ports { from: path.local.port(), to: path.remote.port() };
            outbox.send(path.peer, Packet { ports, body: Body::Reset(*names) });
        }
        (!connections.is_empty() || !outbox.packets.is_empty()).then_some(Orphans { connections, outbox })
    }
}

impl Orphans {
    pub fn has_connection_for(&self, from: ProcessId, packet: &Packet) -> bool {
        let (Body::Segment(Segment { names, .. }) | Body::SynAck { names, .. } | Body::Reset(names)) = packet.body
        else {
            return false;
        };
        self.connections.get(&names.to).is_some_and(|it| it.path.peer == from && it.names.to == names.from)
    }

    /// Lets time pass, takes a packet for one of the connections, and returns the packets to send.
    pub fn advance(&mut self, elapsed: Duration, arrived: Option<Packet>) -> Vec<(ProcessId, Packet)> {
        // A timer is late only after a pause or a leap of the clocks, which must not use up the time for retries.
        self.outbox.now = self.outbox.now + self.time_to_timer().unwrap_or_default().min(elapsed);
        if let Some(packet) = arrived {
            self.receive(packet.body);
        }
        self.connections.retain(|_, connection| {
            if connection.due().is_some_and(|due| due <= self.outbox.now) {
                connection.expire(&mut self.outbox);
            }
            connection.state != State::Closed
        });
        std::mem::take(&mut self.outbox.packets)
    }

    /// `None` once all connections have ended.
    pub fn time_to_timer(&self) -> Option<Duration> {
        self.connections.values().filter_map(Connection::due).min().map(|due| due.since(self.outbox.now))
    }

    /// Resets the connections that have more to send, and returns those packets.
    pub fn reset_unfinished(mut self) -> Vec<(ProcessId, Packet)> {
        for connection in self.connections.values_mut().filter(|it| !it.sender.has_sent_fin()) {
            connection.abort(libc::ECONNRESET, &mut self.outbox);
        }
        self.outbox.packets
    }

    fn receive(&mut self, body: Body) {
        let (Body::Segment(Segment { names, .. }) | Body::SynAck { names, .. } | Body::Reset(names)) = body else {
            return;
        };
        let Some(connection) = self.connections.get_mut(&names.to) else { return };
        match body {
            Body::Segment(segment) => _ = connection.on_segment(segment, &mut self.outbox),
            Body::SynAck { limit, .. } => {
                let ack = connection.on_syn_ack(names.from, limit, self.outbox.now);
                self.outbox.send(connection.path.peer, ack);
            }
            _ => connection.on_reset(),
        }
    }
}
