//! What the observer hears about sockets, and the ports that it serves on a node without a program.

use super::connection::State;
use super::{Kind, Net, Socket};
use crate::linux::{Flow, IoError, Observation, Os, Response, SocketEvent, SocketId, Transfer};

impl Net {
    /// `None` unless the socket is a TCP connection.
    pub(super) fn flow(&self, socket: SocketId) -> Option<Flow> {
        let Socket { kind: Kind::Connection(connection), bound, .. } = &self[socket] else { return None };
        let path = connection.path;
        Some(Flow { socket, ends: (path.local, path.remote), peer: path.peer, is_outgoing: bound.is_some() })
    }

    /// The socket may be gone.
    pub fn is_connecting(&self, id: SocketId) -> bool {
        let socket = self.sockets.get(id.0).and_then(Option::as_ref);
        matches!(socket, Some(Socket { kind: Kind::Connection(it), .. }) if it.state == State::SynSent)
    }
}

impl Os {
    /// Reports that a call on a socket or a pipe has failed, or has learnt of a failure.
    #[cold]
    pub(in crate::linux) fn observe_socket_error(&mut self, id: SocketId) {
        let (peer, socket) = match &self.net[id].kind {
            Kind::Connection(connection) => (connection.path.peer, Some(id)),
            Kind::Udp(udp) if let Some(path) = udp.path => (path.peer, None),
            Kind::Pair(_) => (self.setup.me, None),
            Kind::Udp(_) | Kind::Unconnected | Kind::Listener(_) => return,
        };
        self.observe(Observation::Error(IoError::Connection { peer, socket }));
    }

    /// Reports that the current process is about to read `count` bytes of a stream.
    pub(super) fn observe_input(&mut self, id: SocketId, count: usize) {
        match (&self.net[id].kind, self.net.flow(id)) {
            (Kind::Connection(connection), Some(flow)) if count > 0 => {
                let wanted = self.attached.get().map_or(0, |observer| observer.bytes_wanted(&flow));
                let bytes = &connection.receiver.input.first(count.min(wanted));
                self.observe_transfer(Transfer::Received { flow, bytes });
            }
            (Kind::Connection(connection), Some(flow)) if connection.is_read_closed() => {
                self.observe(Observation::Error(IoError::EndOfStream(flow)));
            }
            (Kind::Pair(end), _) if count > 0 || end.is_read_shut => self.observe_transfer(Transfer::ReceivedLocally),
            _ => {}
        }
    }

    /// Lets the observer answer what has arrived on a connection.
    #[inline(never)]
    pub(super) fn serve(&mut self, id: SocketId) {
        let connection = self.net.connection(id);
        let name = connection.names.from;
        if connection.state == State::Established && !connection.is_orphan {
            let input = connection.receiver.input.first(usize::MAX);
            connection.consume(input.len(), &mut self.outside);
            let response = self.with_observer(|observer, linux| observer.serve(linux, name, input));
            self.send_response(id, response.unwrap_or_default());
        }
        self.finish_serving(id);
    }

    /// Sends the rest of a response, unless the connection with this name is gone.
    pub(in crate::linux) fn respond(&mut self, name: u64, response: Response) {
        let is_open = |socket: &Option<Socket>| {
            let Some(Socket { kind: Kind::Connection(it), .. }) = socket else { return false };
            it.names.from == name && it.state == State::Established && !it.is_orphan
        };
        if let Some(id) = self.net.sockets.iter().position(is_open).map(SocketId) {
            self.send_response(id, response);
            self.finish_serving(id);
        }
    }

    fn send_response(&mut self, id: SocketId, Response { bytes, closes, is_unfinished }: Response) {
        let connection = self.net.connection(id);
        if !bytes.is_empty() {
            connection.sender.push(bytes);
        }
        if closes || connection.is_read_closed() && !is_unfinished {
            connection.close(false, &mut self.outside);
        } else {
            connection.transmit(&mut self.outside);
        }
    }

    fn finish_serving(&mut self, id: SocketId) {
        let connection = self.net.connection(id);
        connection.is_orphan |= connection.state == State::Closed;
        let served = SocketEvent::Served { connection: connection.names.from, is_closed: connection.is_orphan };
        self.net.settle(id);
        self.observe(Observation::Socket(served));
    }
}
