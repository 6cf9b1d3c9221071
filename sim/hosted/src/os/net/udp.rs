//! UDP sockets. A datagram is one message of the simulator, and shares its fate.

use super::connection::Path;
use super::ports::Transport;
use super::queue::{Datagram, Datagrams};
use super::{Changed, ERROR, HUNG_UP, Kind, Net, READ_CLOSED, reject, when};
use crate::abi::memory::Source;
use crate::os::call::{Reply, errno};
use crate::os::descriptors::{READABLE, WRITABLE};
use crate::os::ids::SocketId;
use crate::outside::Outside;
use crate::packet::{Body, Hosts, Packet, Ports};
use contract::ProcessId;
use std::net::SocketAddr;

/// What an IP packet holds after the headers.
const V4_BYTES_MAX: usize = 65_507;
const V6_BYTES_MAX: usize = 65_527;

#[derive(Default)]
pub struct Udp {
    /// Set by `connect`.
    pub path: Option<Path>,
    pub input: Datagrams,
    /// The pending error, which is reported once.
    pub error: Option<i32>,
    pub is_read_shut: bool,
    pub is_write_shut: bool,
}

impl Udp {
    pub fn readiness(&self) -> u32 {
        WRITABLE
            | when(!self.input.is_empty(), READABLE)
            | when(self.is_read_shut, READ_CLOSED)
            | when(self.is_read_shut && self.is_write_shut, HUNG_UP)
            | when(self.error.is_some(), ERROR)
    }
}

impl Net {
    pub(super) fn udp(&mut self, id: SocketId) -> &mut Udp {
        let Kind::Udp(udp) = &mut self[id].kind else { unreachable!("it is a UDP socket") };
        udp
    }

    pub(super) fn send_udp(
        &mut self,
        id: SocketId,
        from: Source<'_>,
        to: Option<SocketAddr>,
        outside: &mut Outside,
    ) -> Reply {
        let Path { peer, local, remote } = match to {
            Some(to) if to.port() == 0 => return errno(libc::EINVAL),
            Some(to) => self.route(id, to, &mut outside.random)?,
            None => self.udp(id).path.map_or(errno(libc::EDESTADDRREQ), Ok)?,
        };
        let len = from.len();
        let most = if remote.is_ipv4() { V4_BYTES_MAX } else { V6_BYTES_MAX };
        if len > most.min(self.profile.payload_bytes) {
            return errno(libc::EMSGSIZE);
        } else if let Some(error) = self.udp(id).error.take() {
            return errno(error);
        } else if self.udp(id).is_write_shut {
            return errno(libc::EPIPE);
        }
        let hosts = Hosts { from: local.ip(), to: remote.ip() };
        let data = from.gather(0, len)?[..].into();
        let ports = Ports { from: local.port(), to: remote.port() };
        outside.send(peer, Packet { ports, body: Body::Datagram { hosts, data } });
        Ok(len)
    }

    pub(super) fn receive_udp(
        &mut self,
        from: ProcessId,
        packet: Packet,
        outside: &mut Outside,
        changed: &mut Changed,
    ) {
        let (Body::Datagram { hosts, .. } | Body::Unreachable(hosts)) = packet.body else { return };
        let local = (hosts.to, packet.ports.to).into();
        let remote = (hosts.from, packet.ports.from).into();
        let Some(id) = self.addressee(Transport::Udp, local, remote) else { return reject(from, packet, outside) };
        let capacity = self[id].options.datagram_bytes();
        let udp = self.udp(id);
        match packet.body {
            Body::Datagram { data, .. } if udp.input.charged() < capacity => {
                udp.input.push(Datagram { from: Some(remote), data });
            }
            // Only a connected socket learns of errors.
            Body::Unreachable(_) if udp.path.is_some() => udp.error = Some(libc::ECONNREFUSED),
            _ => return,
        }
        changed.extend(self[id].handle);
    }
}
