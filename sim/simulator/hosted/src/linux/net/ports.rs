//! Which socket holds an address, and how a packet gets to another one.

use super::connection::{Path, State};
use super::udp::Udp;
use super::{Kind, Net, Socket};
use crate::addresses;
use crate::linux::call::{Stop, errno};
use crate::linux::ids::SocketId;
use crate::outside::{Outside, Random};
use contract::ProcessId;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::ops::Range;

/// `ip_local_port_range`.
pub(super) const EPHEMERAL: Range<u16> = 32_768..61_000;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Transport {
    Tcp,
    Udp,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Binding {
    transport: Transport,
    port: u16,
    socket: SocketId,
}

/// A row of `/proc/net/tcp` or one of its relatives.
pub struct ListedSocket {
    pub is_udp: bool,
    pub local: SocketAddr,
    pub remote: SocketAddr,
    /// Its number in linux/tcp_states.h.
    pub state: u8,
    pub inode: usize,
}

impl Socket {
    fn transport(&self) -> Transport {
        if let Kind::Udp(_) = self.kind { Transport::Udp } else { Transport::Tcp }
    }

    fn wildcard(&self) -> IpAddr {
        if self.family == libc::AF_INET6 { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() }
    }

    pub(super) fn local(&self) -> SocketAddr {
        match &self.kind {
            Kind::Connection(connection) => connection.path.local,
            Kind::Udp(Udp { path: Some(path), .. }) => path.local,
            _ => self.bound.unwrap_or(SocketAddr::new(self.wildcard(), 0)),
        }
    }

    pub(super) fn remote(&self) -> Option<SocketAddr> {
        match &self.kind {
            Kind::Connection(connection) if connection.state == State::Established => Some(connection.path.remote),
            Kind::Udp(udp) => udp.path.map(|path| path.remote),
            _ => None,
        }
    }

    /// An address as the program sees it: an IPv6 socket shows IPv4 addresses in their mapped form.
    pub(super) fn shown(&self, address: SocketAddr) -> SocketAddr {
        match address.ip() {
            IpAddr::V4(ip) if self.family == libc::AF_INET6 => (ip.to_ipv6_mapped(), address.port()).into(),
            _ => address,
        }
    }

    /// Whether it gets the packets for `ip` if it is bound to `bound`.
    pub(super) fn covers(&self, bound: IpAddr, ip: IpAddr) -> bool {
        let is_dual = bound.is_ipv6() && !self.options.is_v6_only;
        bound == ip || bound.is_unspecified() && (bound.is_ipv4() == ip.is_ipv4() || is_dual)
    }
}

impl Net {
    pub fn listed_sockets(&self) -> Vec<ListedSocket> {
        let row = |(id, socket): (usize, &Option<Socket>)| {
            let socket = socket.as_ref()?;
            let state = match &socket.kind {
                _ if socket.remote().is_some() => 1,
                Kind::Connection(connection) if connection.state == State::SynSent => 2,
                Kind::Udp(_) if socket.bound.is_some() => 7,
                Kind::Listener(_) => 10,
                _ => return None,
            };
            let remote = socket.remote().unwrap_or(SocketAddr::new(socket.wildcard(), 0));
            let [local, remote] = [socket.local(), remote].map(|address| socket.shown(address));
            Some(ListedSocket { is_udp: socket.transport() == Transport::Udp, local, remote, state, inode: id + 1 })
        };
        self.sockets.iter().enumerate().filter_map(row).collect()
    }

    pub(super) fn holders(&self, transport: Transport, port: u16) -> impl Iterator<Item = SocketId> + Clone {
        let binding = |socket| Binding { transport, port, socket: SocketId(socket) };
        self.bindings.range(binding(0)..=binding(usize::MAX)).map(|binding| binding.socket)
    }

    /// Whether another socket keeps this one from holding `address`.
    pub(super) fn is_taken(&self, id: SocketId, address: SocketAddr) -> bool {
        let socket = &self[id];
        let ip = address.ip();
        let holders = self.holders(socket.transport(), address.port()).filter(|other| *other != id);
        // An accepted connection has no binding, but keeps its port in use after its listener has gone.
        let accepted = self.sockets.iter().flatten().filter(|other| {
            let is_open = matches!(&other.kind, Kind::Connection(it) if it.state == State::Established);
            is_open && other.bound.is_none() && other.local().port() == address.port()
        });
        let accepted = accepted.filter(|_| socket.transport() == Transport::Tcp);
        holders.map(|other| &self[other]).chain(accepted).any(|other| {
            let held = other.bound.unwrap_or(other.local()).ip();
            let is_listener = matches!(other.kind, Kind::Listener(_));
            let is_shared = socket.options.reuses_port && other.options.reuses_port
                || socket.options.reuses_address && other.options.reuses_address && !is_listener;
            !is_shared && (socket.covers(ip, held) || other.covers(held, ip))
        })
    }

    pub(super) fn is_mine(&self, ip: IpAddr) -> bool {
        ip.is_loopback() || ip.to_canonical() == self.address || ip == addresses::v6(self.me)
    }

    fn owner(&self, ip: IpAddr) -> Option<ProcessId> {
        addresses::owner(ip, self.processes, |process| self.zone.is_container(process))
    }

    /// Whether a packet was meant for a container that this one has replaced. Other senders use its published ports, which
    /// stay the same.
    pub(super) fn is_former_address(&self, ip: IpAddr, sender: ProcessId) -> bool {
        !self.is_mine(ip) && self.owner(ip).is_some() && self.zone.is_container(sender)
    }

    /// `bind` as the program calls it, which also minds `TIME_WAIT`.
    pub(super) fn bind_explicitly(
        &mut self,
        id: SocketId,
        address: SocketAddr,
        outside: &mut Outside,
    ) -> Result<(), Stop> {
        self.bind(id, address, &mut outside.random)?;
        let socket = self.sockets[id.0].as_ref().expect("the socket exists");
        let is_exempt = socket.is_datagram() || socket.options.reuses_address || socket.options.reuses_port;
        let is_wanted =
            |held: SocketAddr| held.port() == address.port() && socket.covers(socket.local().ip(), held.ip());
        if outside.conditions.has_quirks
            && !is_exempt
            && address.port() != 0
            && self.time_wait.holds(is_wanted, outside)
        {
            self.unbind(id);
            return errno(libc::EADDRINUSE);
        }
        Ok(())
    }

    pub(super) fn bind(&mut self, id: SocketId, address: SocketAddr, random: &mut Random) -> Result<(), Stop> {
        let socket = &self[id];
        let ip = address.ip().to_canonical();
        if !ip.is_unspecified() && !self.is_mine(ip) && !addresses::is_group(ip) && !socket.options.binds_freely() {
            return errno(libc::EADDRNOTAVAIL);
        } else if socket.local().port() != 0 || ip.is_ipv4() && socket.options.is_v6_only {
            return errno(libc::EINVAL);
        }
        let transport = socket.transport();
        let port = match address.port() {
            0 => {
                let first = EPHEMERAL.start + random.below(EPHEMERAL.len()) as u16;
                let mut ports = (first..EPHEMERAL.end).chain(EPHEMERAL.start..first);
                ports.find(|port| self.holders(transport, *port).next().is_none())
            }
            port => Some(port).filter(|port| !self.is_taken(id, SocketAddr::new(ip, *port))),
        };
        let Some(port) = port else { return errno(libc::EADDRINUSE) };
        self[id].bound = Some(SocketAddr::new(ip, port));
        self.bindings.insert(Binding { transport, port, socket: id });
        Ok(())
    }

    /// The address that it holds, which is an ephemeral port unless it was bound before.
    pub(super) fn ensure_bound(&mut self, id: SocketId, random: &mut Random) -> Result<SocketAddr, Stop> {
        if self[id].bound.is_none() {
            self.bind(id, SocketAddr::new(self[id].wildcard(), 0), random)?;
        }
        Ok(self[id].bound.expect("it is bound"))
    }

    pub(super) fn unbind(&mut self, id: SocketId) {
        if let Some(bound) = self[id].bound.take() {
            let binding = Binding { transport: self[id].transport(), port: bound.port(), socket: id };
            assert!(self.bindings.remove(&binding), "every bound socket is listed");
        }
    }

    /// The listener or UDP socket for a packet. The most specific one wins, and equal ones share by the remote port.
    pub(super) fn addressee(&self, transport: Transport, local: SocketAddr, remote: SocketAddr) -> Option<SocketId> {
        let rank = |id: SocketId| {
            let socket = &self[id];
            let ip = self[id].local().ip();
            let is_open = match &socket.kind {
                Kind::Udp(udp) => udp.path.is_none_or(|path| path.remote == remote),
                kind => matches!(kind, Kind::Listener(_)),
            };
            let rank = [socket.remote().is_some(), !ip.is_unspecified(), ip.is_ipv4()];
            (is_open && socket.covers(ip, local.ip())).then_some(rank)
        };
        let holders = self.holders(transport, local.port());
        let best = holders.clone().filter_map(rank).max()?;
        let mut equals = holders.filter(|id| rank(*id) == Some(best));
        let count = equals.clone().count();
        equals.nth(usize::from(remote.port()) % count)
    }

    /// Finds the node that has `remote`, and the address that it will see.
    pub(super) fn route(&mut self, id: SocketId, remote: SocketAddr, random: &mut Random) -> Result<Path, Stop> {
        let ip = remote.ip().to_canonical();
        let (loopback, own): (IpAddr, IpAddr) = match ip {
            IpAddr::V4(_) => (Ipv4Addr::LOCALHOST.into(), self.address.into()),
            IpAddr::V6(_) => (Ipv6Addr::LOCALHOST.into(), addresses::v6(self.me).into()),
        };
        let ip = if ip.is_unspecified() { loopback } else { ip };
        let is_group = self[id].transport() == Transport::Udp && addresses::is_group(ip);
        if is_group && !ip.is_multicast() && !self[id].options.is_on(libc::SOL_SOCKET, libc::SO_BROADCAST) {
            return errno(libc::EACCES);
        }
        let peer = if ip.is_loopback() || is_group { Some(self.me) } else { self.owner(ip) };
        let Some(peer) = peer else { return errno(libc::ENETUNREACH) };
        let bound = self.ensure_bound(id, random)?;
        let source = match bound.ip() {
            bound if !bound.is_unspecified() && !addresses::is_group(bound) => bound,
            _ if ip.is_loopback() || ip.is_multicast() && self[id].options.multicasts_on_loopback() => loopback,
            _ => own,
        };
        if source.is_ipv4() != ip.is_ipv4() || ip.is_ipv4() && self[id].options.is_v6_only {
            return errno(libc::ENETUNREACH);
        } else if source.is_loopback() && peer != self.me {
            return errno(libc::EINVAL);
        }
        Ok(Path { peer, local: SocketAddr::new(source, bound.port()), remote: SocketAddr::new(ip, remote.port()) })
    }
}
