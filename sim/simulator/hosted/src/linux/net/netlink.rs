//! Sockets of `NETLINK_ROUTE`. The interfaces never change, so a socket that joins a group hears nothing from it.

use super::options::BUFFER_BYTES;
use super::rtnetlink;
use crate::abi::memory::{In, Sink, Source};
use crate::abi::names;
use crate::abi::syscall::SocketCall;
use crate::linux::Os;
use crate::linux::call::{Reply, Stop, decline, errno};
use crate::linux::descriptors::Object;
use crate::linux::ids::Handle;
use libc::{SOL_NETLINK, SOL_SOCKET};
use std::collections::VecDeque;

/// A socket takes no more requests while this many datagrams are unread.
const UNREAD_MAX: usize = 256;

#[derive(Default)]
pub struct Netlink {
    socket_type: i32,
    address: Address,
    pub replies: VecDeque<Vec<u8>>,
}

/// A `sockaddr_nl`. The kernel has the port 0, and so does a socket that is not bound.
#[derive(Clone, Copy, Default)]
struct Address {
    port: u32,
    groups: u32,
}

impl Address {
    fn decode(address: In<'_, u8>) -> Result<Address, Stop> {
        let bytes = address.truncated(size_of::<libc::sockaddr_nl>()).to_vec()?;
        match bytes.as_chunks().0 {
            &[family, port, groups] if family[..2] == (libc::AF_NETLINK as u16).to_ne_bytes() => {
                Ok(Address { port: u32::from_ne_bytes(port), groups: u32::from_ne_bytes(groups) })
            }
            _ => errno(libc::EINVAL),
        }
    }

    fn encode(self) -> Vec<u8> {
        [libc::AF_NETLINK as u32, self.port, self.groups].map(u32::to_ne_bytes).concat()
    }

    /// Only a privileged process may send to another one.
    fn check_is_kernel(address: In<'_, u8>) -> Result<(), Stop> {
        if let Address { port: 0, groups: 0 } = Address::decode(address)? { Ok(()) } else { errno(libc::EPERM) }
    }
}

impl Os {
    pub(super) fn open_netlink(&mut self, socket_type: i32, protocol: i32, flags: i32) -> Reply {
        if !matches!(socket_type, libc::SOCK_RAW | libc::SOCK_DGRAM) {
            return errno(libc::ESOCKTNOSUPPORT);
        } else if protocol != libc::NETLINK_ROUTE {
            return decline(libc::EPROTONOSUPPORT, format!("the netlink protocol {protocol}"));
        }
        let opened = self.open_object(Object::Netlink, flags | libc::O_RDWR)?;
        self.net.netlinks.insert(opened.handle, Netlink { socket_type, ..Netlink::default() });
        Ok(opened.descriptor)
    }

    fn netlink(&mut self, handle: Handle) -> &mut Netlink {
        self.net.netlinks.get_mut(&handle).expect("the socket is open")
    }

    #[cold]
    pub(super) fn netlink_call(&mut self, handle: Handle, operation: SocketCall<'_>) -> Reply {
        match operation {
            SocketCall::Send(message) => {
                message.to.map(Address::check_is_kernel).transpose()?;
                return self.netlink_write(handle, message.from?);
            }
            SocketCall::Receive(message) => {
                let len = self.netlink(handle).replies.front().map_or(0, Vec::len);
                let stored = self.netlink_read(handle, message.into?, message.flags)?;
                message.sender.map(|sender| sender.store(&Address::default().encode())).transpose()?;
                message.control_len.write_optional(0)?;
                message.result_flags.write_optional(if stored < len { libc::MSG_TRUNC } else { 0 })?;
                return Ok(if message.flags & libc::MSG_TRUNC == 0 { stored } else { len });
            }
            SocketCall::Bind { address } => {
                let Address { port, groups } = Address::decode(address)?;
                self.bind_netlink(handle, port)?;
                self.netlink(handle).address.groups = groups;
            }
            SocketCall::Connect { address } => {
                Address::check_is_kernel(address)?;
                self.bind_netlink(handle, 0)?;
            }
            SocketCall::Address { is_local: true, into } => into.store(&self.netlink(handle).address.encode())?,
            SocketCall::Address { is_local: false, into } => into.store(&Address::default().encode())?,
            SocketCall::GetOption { level, name, into } => {
                let value = match (level, name) {
                    (SOL_SOCKET, libc::SO_TYPE) => self.netlink(handle).socket_type,
                    (SOL_SOCKET, libc::SO_DOMAIN) => libc::AF_NETLINK,
                    (SOL_SOCKET, libc::SO_PROTOCOL | libc::SO_ERROR) => 0,
                    (SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF) => BUFFER_BYTES as i32,
                    _ => return decline(libc::ENOPROTOOPT, option(level, name)),
                };
                into.store(&value.to_ne_bytes()[..into.room()?.min(4)])?;
            }
            SocketCall::SetOption { level, name, .. } => match (level, name) {
                (SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF)
                | (SOL_NETLINK, libc::NETLINK_ADD_MEMBERSHIP | libc::NETLINK_DROP_MEMBERSHIP) => {}
                (SOL_SOCKET, _) => self.note_ignored(&option(level, name)),
                _ => return decline(libc::ENOPROTOOPT, option(level, name)),
            },
            SocketCall::SendMany(_) | SocketCall::ReceiveMany { .. } => {
                return decline(libc::ENOSYS, "`sendmmsg` or `recvmmsg` on a netlink socket");
            }
            SocketCall::Listen { .. } | SocketCall::Accept { .. } | SocketCall::Shutdown { .. } => {
                return errno(libc::EOPNOTSUPP);
            }
        }
        Ok(0)
    }

    /// Returns the socket's port. Unless one is `wanted`, that is the id of the process, or else a negative number.
    fn bind_netlink(&mut self, handle: Handle, wanted: u32) -> Result<u32, Stop> {
        let is_free = |port: &u32| self.net.netlinks.values().all(|other| other.address.port != *port);
        let mut automatic = [self.process().id].into_iter().chain((1..u32::MAX - 4_096).rev());
        let port = match (self.net.netlinks[&handle].address.port, wanted) {
            (0, 0) => automatic.find(is_free).expect("there are fewer sockets than ports"),
            (0, _) if is_free(&wanted) => wanted,
            (0, _) => return errno(libc::EADDRINUSE),
            (bound, _) if wanted == 0 || wanted == bound => bound,
            _ => return errno(libc::EINVAL),
        };
        self.netlink(handle).address.port = port;
        Ok(port)
    }

    pub(in crate::linux) fn netlink_write(&mut self, handle: Handle, from: Source<'_>) -> Reply {
        if from.len() > BUFFER_BYTES {
            return errno(libc::EMSGSIZE);
        }
        let port = self.bind_netlink(handle, 0)?;
        for request in rtnetlink::requests(&from.gather(0, BUFFER_BYTES)?) {
            if self.netlink(handle).replies.len() >= UNREAD_MAX {
                return errno(libc::ENOBUFS);
            }
            let replies = request.answer(&self.net.interfaces(), port).unwrap_or_else(|| {
                self.note_difference(&format!("the netlink request {}", request.kind), "EOPNOTSUPP");
                vec![request.error(libc::EOPNOTSUPP, port)]
            });
            self.netlink(handle).replies.extend(replies);
            self.changed.push(handle);
        }
        Ok(from.len())
    }

    pub(in crate::linux) fn netlink_read(&mut self, handle: Handle, into: Sink<'_>, flags: i32) -> Reply {
        let replies = &mut self.netlink(handle).replies;
        let reply = if flags & libc::MSG_PEEK == 0 { replies.pop_front() } else { replies.front().cloned() };
        match reply {
            Some(reply) => Ok(into.scatter(0, &reply)?),
            None if flags & libc::MSG_DONTWAIT != 0 => errno(libc::EAGAIN),
            None => self.block(handle),
        }
    }
}

fn option(level: i32, name: i32) -> String {
    format!("the option {} on a netlink socket", names::socket_option(level, name))
}
