//! The names of Unix sockets, and how they connect. Connected ones are a pair like any other.

use super::options::Options;
use super::pair::{End, Phase, Style};
use super::{Kind, Net, Socket};
use crate::abi::memory::{In, ValueResult};
use crate::linux::Os;
use crate::linux::call::{Call, Reply, Stop, errno};
use crate::linux::ids::{Handle, SocketId};

const FAMILY: [u8; 2] = (libc::AF_UNIX as u16).to_ne_bytes();

/// A `sockaddr_un`. A name is empty, a path, or a zero byte and an abstract name.
pub fn encode(name: &[u8]) -> Vec<u8> {
    [&FAMILY[..], name, if is_path(name) { b"\0" } else { b"" }].concat()
}

fn decode(address: In<'_, u8>) -> Result<Vec<u8>, Stop> {
    if address.len() > size_of::<libc::sockaddr_un>() {
        return errno(libc::EINVAL);
    }
    match address.to_vec()?.strip_prefix(&FAMILY) {
        Some(name) => Ok(name.iter().copied().take_while(|byte| *byte != 0 || !is_path(name)).collect()),
        None => errno(libc::EINVAL),
    }
}

fn is_path(name: &[u8]) -> bool {
    name.first().is_some_and(|first| *first != 0)
}

impl Net {
    /// The Unix sockets and pipes that meet a condition.
    pub(super) fn ends(&self, holds: impl Fn(&End) -> bool) -> Vec<SocketId> {
        let is_wanted =
            |at: &usize| matches!(&self.sockets[*at], Some(Socket { kind: Kind::Pair(end), .. }) if holds(end));
        (0..self.sockets.len()).filter(is_wanted).map(SocketId).collect()
    }

    /// Each type of socket has its own abstract names.
    fn abstract_holder(&self, name: &[u8], style: Style) -> Option<SocketId> {
        self.ends(|end| !end.is_accepted && end.style == style && end.name == name).pop()
    }
}

impl Os {
    pub(super) fn bind_unix(&mut self, id: SocketId, address: In<'_, u8>) -> Reply {
        let mut name = decode(address)?;
        let style = self.net.end(id).style;
        if !self.net.end(id).name.is_empty() {
            return if name.is_empty() { Ok(0) } else { errno(libc::EINVAL) };
        } else if name.is_empty() {
            let mut automatic = (0..1 << 20).map(|number| format!("\0{number:05x}").into_bytes());
            name = automatic.find(|it| self.net.abstract_holder(it, style).is_none()).expect("sockets are fewer");
        } else if is_path(&name) {
            self.net.end(id).inode = Some(self.create_socket_file(&name)?);
        } else if self.net.abstract_holder(&name, style).is_some() {
            return errno(libc::EADDRINUSE);
        }
        self.net.end(id).name = name;
        Ok(0)
    }

    /// The socket that `id` reaches at an address.
    pub(super) fn find_unix(&mut self, id: SocketId, address: In<'_, u8>) -> Result<SocketId, Stop> {
        let name = decode(address)?;
        let style = self.net.end(id).style;
        let found = if name.is_empty() {
            return errno(libc::EINVAL);
        } else if is_path(&name) {
            let inode = self.inode_at(&name)?;
            let found = self.net.ends(|end| end.inode == Some(inode)).pop();
            if found.is_none() && self.is_socket_of_another(inode) {
                return crate::linux::call::refuse(
                    "a Unix socket of another container in a shared volume",
                    "let the two talk over TCP, as with an override file of Compose",
                );
            }
            found
        } else {
            self.net.abstract_holder(&name, style)
        };
        let Some(found) = found else { return errno(libc::ECONNREFUSED) };
        if self.net.end(found).style == style { Ok(found) } else { errno(libc::EPROTOTYPE) }
    }

    pub(super) fn connect_unix(&mut self, call: &Call, handle: Handle, id: SocketId, address: In<'_, u8>) -> Reply {
        let is_datagram = self.net[id].is_datagram();
        if is_datagram && address.truncated(2).to_vec()? == (libc::AF_UNSPEC as u16).to_ne_bytes() {
            let end = self.net.end(id);
            (end.phase, end.other) = (Phase::Unconnected, None);
            return Ok(0);
        }
        let found = self.find_unix(id, address)?;
        let other = if !is_datagram {
            self.queue_connection(call, handle, id, found)?
        } else if self.net.end(found).takes_from(id) {
            found
        } else {
            return errno(libc::EPERM);
        };
        let peer_name = self.net.end(found).name.clone();
        let end = self.net.end(id);
        (end.phase, end.other) = (Phase::Connected { peer_name }, Some(other));
        self.changed.push(handle);
        Ok(0)
    }

    /// Creates the listener's end of a new connection.
    fn queue_connection(
        &mut self,
        call: &Call,
        handle: Handle,
        id: SocketId,
        listener: SocketId,
    ) -> Result<SocketId, Stop> {
        let listening = self.net.end(listener);
        let (&Phase::Listening { backlog }, false) = (&listening.phase, listening.is_read_shut) else {
            return errno(libc::ECONNREFUSED);
        };
        if listening.unaccepted.len() > backlog {
            listening.add_waiter(handle);
            return Err(self.wait(call, handle, 0, self.net[id].options.write_timeout));
        }
        let name = listening.name.clone();
        let phase = match self.net.end(id) {
            End { phase: Phase::Unconnected, name, .. } => Phase::Connected { peer_name: name.clone() },
            End { phase: Phase::Connected { .. }, .. } => return errno(libc::EISCONN),
            End { phase: Phase::Listening { .. }, .. } => return errno(libc::EINVAL),
        };
        let peer_identity = Some(self.process().identity());
        let end = End { phase, name, peer_identity, other: Some(id), is_accepted: true, ..End::new(Style::Stream) };
        let accepted = self.net.insert(libc::AF_UNIX, Options::default(), Kind::Pair(Box::new(end)))?;
        self.net.end(id).peer_identity = self.net.end(listener).peer_identity;
        self.net.end(listener).unaccepted.push_back(accepted);
        self.changed.extend(self.net[listener].handle);
        Ok(accepted)
    }

    /// Takes a connection from a listener's queue.
    pub(super) fn accept_unix(
        &mut self,
        call: &Call,
        handle: Handle,
        id: SocketId,
        peer: Option<ValueResult<'_>>,
    ) -> Result<SocketId, Stop> {
        let Some(&accepted) = self.net.end(id).unaccepted.front() else {
            return match self.wait(call, handle, 0, self.net[id].options.read_timeout) {
                Stop::Wait { .. } if self.net.end(id).is_read_shut => errno(libc::EINVAL),
                stop => Err(stop),
            };
        };
        if let Some(peer) = peer {
            peer.store(&self.unix_address(accepted, false)?)?;
        }
        let listener = self.net.end(id);
        listener.unaccepted.pop_front();
        self.changed.append(&mut listener.waiters);
        Ok(accepted)
    }

    pub(super) fn unix_address(&mut self, id: SocketId, is_local: bool) -> Result<Vec<u8>, Stop> {
        match self.net.end(id) {
            End { name, .. } if is_local => Ok(encode(name)),
            End { phase: Phase::Connected { peer_name }, .. } => Ok(encode(peer_name)),
            _ => errno(libc::ENOTCONN),
        }
    }
}
