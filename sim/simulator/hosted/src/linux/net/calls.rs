//! The system calls that make, name, connect and shut sockets.

use super::Kind;
use super::connection::State;
use super::options::{Key, Options};
use super::pair::{End, Style};
use super::udp::Udp;
use crate::abi::memory::{In, Out, ValueResult};
use crate::abi::syscall::{NewSocket, SocketCall};
use crate::addresses;
use crate::linux::call::{Call, Reply, Stop, decline, errno, lack};
use crate::linux::descriptors::Object;
use crate::linux::ids::{Handle, SocketId};
use crate::linux::{Observation, Os, SocketEvent};
use std::net::SocketAddr;

/// The flags that may be added to the type of a socket.
const TYPE_FLAGS: i32 = libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;
const ADDRESS_BYTES_MAX: usize = size_of::<libc::sockaddr_storage>();

/// The socket that a call is about.
#[derive(Clone, Copy)]
pub struct Target {
    pub handle: Handle,
    pub id: SocketId,
}

impl Os {
    #[inline(always)]
    pub(in crate::linux) fn socket_call(
        &mut self,
        call: &mut Call,
        descriptor: i32,
        operation: SocketCall<'_>,
    ) -> Reply {
        let handle = self.handle_for(call, descriptor)?;
        let id = match self.descriptors[handle].object {
            Object::Socket(id) if !self.net.is_pipe(id) => id,
            Object::Netlink => return self.netlink_call(handle, operation),
            _ => return errno(libc::ENOTSOCK),
        };
        let target = Target { handle, id };
        let is_unix = self.net[id].family == libc::AF_UNIX;
        match operation {
            SocketCall::Send(message) => return self.send_message(call, target, message),
            SocketCall::Receive(message) => return self.receive_message(call, target, message),
            SocketCall::SendMany(batch) => return self.send_batch(call, target, batch),
            SocketCall::ReceiveMany { batch, timeout } => return self.receive_batch(call, target, batch, timeout),
            SocketCall::Bind { address } if is_unix => return self.bind_unix(id, address),
            SocketCall::Connect { address } if is_unix => return self.connect_unix(call, handle, id, address),
            SocketCall::Address { is_local, into } if is_unix => into.store(&self.unix_address(id, is_local)?)?,
            SocketCall::Accept { peer, flags } => return self.accept(call, target, peer, flags),
            SocketCall::Connect { address } => return self.connect(call, target, address),
            SocketCall::Shutdown { how } => return self.shutdown(target, how),
            SocketCall::Bind { address } => {
                let address = self.address(id, address)?;
                self.net.bind_explicitly(id, address, &mut self.outside)?;
                self.lend_port(id, address);
            }
            SocketCall::Listen { backlog } => {
                self.net.listen(id, backlog, &mut self.outside.random)?;
                if let Kind::Pair(_) = self.net[id].kind {
                    self.net.end(id).peer_identity = Some(self.process().identity());
                } else {
                    self.observe(Observation::Socket(SocketEvent::Listening(self.net[id].local())));
                }
            }
            SocketCall::Address { is_local, into } => {
                let socket = &self.net[id];
                let address = if is_local { Some(socket.local()) } else { socket.remote() };
                into.store(&self.encoded(id, address.ok_or(Stop::Errno(libc::ENOTCONN))?))?;
            }
            SocketCall::GetOption { level, name, into } => {
                let value = self.net.option(id, Key { level, name })?;
                if (level, name) == (libc::SOL_SOCKET, libc::SO_ERROR) && value.iter().any(|byte| *byte != 0) {
                    self.observe_socket_error(id);
                }
                into.store(&value[..value.len().min(into.room()?)])?;
            }
            SocketCall::SetOption { level, name, value } => {
                let before = self.net.readiness(id);
                self.net.set_option(id, Key { level, name }, &value?.to_vec()?)?;
                // A larger send buffer may make the socket writable. Any other edge would hide a missed wake-up.
                self.changed.extend((self.net.readiness(id) & !before != 0).then_some(handle));
            }
        }
        Ok(0)
    }

    pub(in crate::linux) fn new_socket(&mut self, operation: NewSocket<'_>) -> Reply {
        match operation {
            NewSocket::Single { family, type_and_flags, protocol } => self.socket(family, type_and_flags, protocol),
            NewSocket::Pair { family, type_and_flags, into } => self.socket_pair(family, type_and_flags, into),
            NewSocket::Pipe { into, flags } => self.pipe(into, flags),
        }
    }

    /// Gives a socket its descriptor, for which the caller has checked that there is room.
    fn adopt(&mut self, id: SocketId, flags: i32) -> usize {
        let opened = self.open_object(Object::Socket(id), flags).expect("there is room");
        self.net[id].handle = Some(opened.handle);
        opened.descriptor
    }

    fn socket(&mut self, family: i32, type_and_flags: i32, protocol: i32) -> Reply {
        let kind = match (family, type_and_flags & !TYPE_FLAGS, protocol) {
            (libc::AF_INET | libc::AF_INET6, style, protocol) => match (style, protocol) {
                (libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP) => Kind::Unconnected,
                (libc::SOCK_DGRAM, 0 | libc::IPPROTO_UDP) => Kind::Udp(Udp::default()),
                // No process is privileged.
                (libc::SOCK_RAW, _) => return errno(libc::EPERM),
                // Programs that try Multipath TCP fall back on this answer.
                (libc::SOCK_STREAM, libc::IPPROTO_MPTCP) => return decline(libc::EPROTONOSUPPORT, "Multipath TCP"),
                _ => {
                    let what = format!("a socket of type {style} and protocol {protocol}");
                    let error = if protocol == 0 { libc::ESOCKTNOSUPPORT } else { libc::EPROTONOSUPPORT };
                    return lack(error, what);
                }
            },
            (libc::AF_UNIX, style, 0 | libc::PF_UNIX) => Kind::Pair(Box::new(End::new(unix_style(style)?))),
            (libc::AF_UNIX, ..) => return errno(libc::EPROTONOSUPPORT),
            (libc::AF_PACKET, ..) => return errno(libc::EPERM),
            (libc::AF_NETLINK, style, protocol) => {
                return self.open_netlink(style, protocol, type_and_flags & TYPE_FLAGS);
            }
            (family, ..) => {
                return lack(libc::EAFNOSUPPORT, format!("a socket of the address family {family}"));
            }
        };
        self.check_room(1)?;
        let id = self.net.insert(family, Options::default(), kind)?;
        Ok(self.adopt(id, libc::O_RDWR | type_and_flags & TYPE_FLAGS))
    }

    fn socket_pair(&mut self, family: i32, type_and_flags: i32, into: Out<'_, i32>) -> Reply {
        if family != libc::AF_UNIX {
            return errno(libc::EOPNOTSUPP);
        }
        let style = unix_style(type_and_flags & !TYPE_FLAGS)?;
        self.open_pair(into, [style; 2], type_and_flags & TYPE_FLAGS)
    }

    fn pipe(&mut self, into: Out<'_, i32>, flags: i32) -> Reply {
        if flags & !(libc::O_NONBLOCK | libc::O_CLOEXEC) != 0 {
            return lack(libc::EINVAL, format!("a pipe with the flags {flags:#x}"));
        }
        self.open_pair(into, [Style::PipeReader, Style::PipeWriter], flags)
    }

    fn open_pair(&mut self, into: Out<'_, i32>, styles: [Style; 2], flags: i32) -> Reply {
        self.check_room(2)?;
        if into.is_null() {
            return errno(libc::EFAULT);
        }
        let descriptors = self.net.pair(styles)?.map(|id| {
            self.net.end(id).peer_identity = Some(self.process().identity());
            let access = match self.net.end(id).style {
                Style::PipeReader => libc::O_RDONLY,
                Style::PipeWriter => libc::O_WRONLY,
                Style::Stream | Style::Datagram => libc::O_RDWR,
            };
            self.adopt(id, access | flags) as i32
        });
        into.write_at(0, &descriptors)?;
        Ok(0)
    }

    /// Reads an address that the program gives to a socket.
    pub(super) fn address(&self, id: SocketId, address: In<'_, u8>) -> Result<SocketAddr, Stop> {
        let socket = &self.net[id];
        if !(size_of::<libc::sockaddr_in>()..=ADDRESS_BYTES_MAX).contains(&address.len()) {
            return errno(libc::EINVAL);
        }
        match (addresses::decode(&address.to_vec()?), socket.family) {
            (Some(SocketAddr::V4(_)), libc::AF_INET6) if !socket.is_datagram() => errno(libc::EINVAL),
            (Some(SocketAddr::V6(_)), libc::AF_INET) | (None, _) => errno(libc::EAFNOSUPPORT),
            (Some(address), _) => Ok(address),
        }
    }

    /// An address as this socket reports it.
    pub(super) fn encoded(&self, id: SocketId, address: SocketAddr) -> Vec<u8> {
        addresses::encode(self.net[id].shown(address))
    }

    fn accept(
        &mut self,
        call: &Call,
        Target { handle, id }: Target,
        peer: Option<ValueResult<'_>>,
        flags: i32,
    ) -> Reply {
        match self.net[id].kind {
            Kind::Listener(_) if flags & !TYPE_FLAGS == 0 => self.check_room(1)?,
            Kind::Pair(ref end) if end.is_listening() && flags & !TYPE_FLAGS == 0 => {
                self.check_room(1)?;
                let accepted = self.accept_unix(call, handle, id, peer)?;
                return Ok(self.adopt(accepted, libc::O_RDWR | flags));
            }
            _ if self.net[id].is_datagram() => return errno(libc::EOPNOTSUPP),
            _ => return errno(libc::EINVAL),
        }
        let Some(&accepted) = self.net.listener(id).queue.front() else {
            return Err(self.wait(call, handle, 0, self.net[id].options.read_timeout));
        };
        let remote = self.net.connection(accepted).path.remote;
        if let Some(peer) = peer {
            peer.store(&self.encoded(accepted, remote))?;
        }
        self.net.listener(id).queue.pop_front();
        // A crash before this call would have reset the connection.
        self.net.change(accepted, &mut self.outside, |_, _| {});
        Ok(self.adopt(accepted, libc::O_RDWR | flags))
    }

    fn connect(&mut self, call: &Call, Target { handle, id }: Target, address: In<'_, u8>) -> Reply {
        let remote = self.address(id, address);
        let is_new = matches!(self.net[id].kind, Kind::Unconnected);
        match self.net[id].kind {
            Kind::Unconnected => {
                let remote = remote?;
                if !self.borrow_port(id, remote)? {
                    self.net.connect(id, remote, &mut self.outside)?;
                }
            }
            Kind::Connection(_) => {}
            Kind::Udp(_) => {
                let dissolves = address.truncated(2).to_vec()? == (libc::AF_UNSPEC as u16).to_ne_bytes();
                let path =
                    if dissolves { None } else { Some(self.net.route(id, remote?, &mut self.outside.random)?) };
                self.net.udp(id).path = path;
                return Ok(0);
            }
            Kind::Listener(_) | Kind::Pair(_) => return remote.and(errno(libc::EISCONN)),
        }
        if let Some(flow) = self.net.flow(id).filter(|_| is_new) {
            self.observe(Observation::Socket(SocketEvent::Connecting(flow)));
        }
        let connection = self.net.connection(id);
        if connection.state == State::SynSent {
            let pending = if is_new || call.has_waited { libc::EINPROGRESS } else { libc::EALREADY };
            return match self.wait(call, handle, 0, self.net[id].options.write_timeout) {
                Stop::Errno(_) => errno(pending),
                wait => Err(wait),
            };
        } else if !std::mem::take(&mut connection.is_unreported) {
            return errno(libc::EISCONN);
        } else if connection.has_connected() {
            return Ok(0);
        }
        let error = connection.error.unwrap_or(libc::ECONNABORTED);
        self.observe_socket_error(id);
        self.net[id].kind = Kind::Unconnected;
        errno(error)
    }

    fn shutdown(&mut self, Target { handle, id }: Target, how: i32) -> Reply {
        let (libc::SHUT_RD | libc::SHUT_WR | libc::SHUT_RDWR) = how else { return errno(libc::EINVAL) };
        let reading = how != libc::SHUT_WR;
        let writing = how != libc::SHUT_RD;
        self.changed.push(handle);
        match &mut self.net[id].kind {
            Kind::Connection(connection) if connection.state == State::Established => {
                self.net
                    .change(id, &mut self.outside, |connection, outside| connection.shut(reading, writing, outside));
                self.net.settle(id);
            }
            Kind::Connection(connection) if connection.state == State::SynSent => {
                connection.abort(libc::ECONNRESET, &mut self.outside);
            }
            Kind::Connection(_) | Kind::Unconnected => return errno(libc::ENOTCONN),
            Kind::Listener(_) if reading => self.net.stop_listening(id, &mut self.outside),
            Kind::Listener(_) => {}
            // Linux shuts a UDP socket even as it reports that it is not connected.
            Kind::Udp(udp) => {
                udp.is_read_shut |= reading;
                udp.is_write_shut |= writing;
                return udp.path.map_or(errno(libc::ENOTCONN), |_| Ok(0));
            }
            Kind::Pair(_) => self.changed.extend(self.net.shut_end(id, reading, writing)),
        }
        Ok(0)
    }
}

fn unix_style(socket_type: i32) -> Result<Style, Stop> {
    match socket_type {
        libc::SOCK_STREAM => Ok(Style::Stream),
        libc::SOCK_DGRAM => Ok(Style::Datagram),
        _ => lack(libc::ESOCKTNOSUPPORT, format!("a Unix socket of type {socket_type}")),
    }
}
