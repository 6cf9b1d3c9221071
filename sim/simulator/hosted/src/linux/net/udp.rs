//! UDP sockets. A datagram is one message of the simulator, and shares its fate.

use super::connection::Path;
use super::control::Control;
use super::groups::Membership;
use super::ports::Transport;
use super::queue::{Datagram, Datagrams, Envelope, Origin};
use super::{Changed, ERROR, HUNG_UP, Kind, Net, READ_CLOSED, reject, when};
use crate::abi::memory::Source;
use crate::addresses::is_group;
use crate::linux::call::{Reply, errno};
use crate::linux::descriptors::{READABLE, WRITABLE};
use crate::linux::ids::SocketId;
use crate::outside::Outside;
use crate::packet::{Body, Hosts, Packet, Ports};
use contract::ProcessId;
use std::net::SocketAddr;

/// What an IP packet holds after the headers.
const V4_BYTES_MAX: usize = 65_507;
const V6_BYTES_MAX: usize = 65_527;
/// `UDP_MAX_SEGMENTS`.
const SEGMENTS_MAX: usize = 64;

#[derive(Default)]
pub struct Udp {
    /// Set by `connect`.
    pub path: Option<Path>,
    pub input: Datagrams,
    /// The pending error, which is reported once.
    pub error: Option<i32>,
    pub is_read_shut: bool,
    pub is_write_shut: bool,
    pub memberships: Vec<Membership>,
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
        control: &Control,
        outside: &mut Outside,
        changed: &mut Changed,
    ) -> Reply {
        let Path { peer, local, remote } = match to {
            Some(to) if to.port() == 0 => return errno(libc::EINVAL),
            Some(to) => self.route(id, to, &mut outside.random)?,
            None => self.udp(id).path.map_or(errno(libc::EDESTADDRREQ), Ok)?,
        };
        let len = from.len();
        let most = if remote.is_ipv4() { V4_BYTES_MAX } else { V6_BYTES_MAX };
        let options = &self[id].options;
        let class = control.class.unwrap_or_else(|| options.class(remote.ip()));
        let segment_bytes = match control.segment_bytes.unwrap_or_else(|| options.segment_bytes()) {
            0 => len.max(1),
            bytes => bytes.into(),
        };
        let is_foreign = |source: std::net::IpAddr| {
            !self.is_mine(source) || source.is_ipv4() != remote.is_ipv4() || source.is_loopback() && peer != self.me
        };
        if len > most || len.min(segment_bytes) > self.profile.payload_bytes {
            return errno(libc::EMSGSIZE);
        } else if len > segment_bytes * SEGMENTS_MAX || control.source.is_some_and(is_foreign) {
            return errno(libc::EINVAL);
        } else if let Some(error) = self.udp(id).error.take() {
            return errno(error);
        } else if self.udp(id).is_write_shut {
            return errno(libc::EPIPE);
        }
        if remote == self.name_server() {
            self.answer_datagram(id, local, &from.gather(0, len)?, outside, changed);
            return Ok(len);
        }
        let hosts = Hosts { from: control.source.unwrap_or(local.ip()), to: remote.ip() };
        let ports = Ports { from: local.port(), to: remote.port() };
        for start in (0..len.max(1)).step_by(segment_bytes) {
            let data = from.gather(start, segment_bytes)?[..].into();
            let body = if class == 0 { Body::Datagram { hosts, data } } else { Body::Classed { hosts, data, class } };
            if is_group(hosts.to) {
                for peer in self.audience(id, hosts) {
                    outside.send(peer, Packet { ports, body: body.clone() });
                }
            } else {
                outside.send(peer, Packet { ports, body });
            }
        }
        Ok(len)
    }

    pub(super) fn receive_udp(
        &mut self,
        from: ProcessId,
        packet: Packet,
        outside: &mut Outside,
        changed: &mut Changed,
    ) {
        let (Body::Datagram { hosts, .. } | Body::Classed { hosts, .. } | Body::Unreachable(hosts)) = packet.body
        else {
            return;
        };
        let local = (hosts.to, packet.ports.to).into();
        let remote = (hosts.from, packet.ports.from).into();
        let class = if let Body::Classed { class, .. } = packet.body { class } else { 0 };
        let envelope = Envelope { from: remote, to: hosts.to, class, arrived: outside.now };
        if is_group(hosts.to) {
            for id in self.members(local, remote) {
                self.deliver(id, envelope, packet.body.clone(), changed);
            }
        } else if let Some(id) = self.addressee(Transport::Udp, local, remote) {
            self.deliver(id, envelope, packet.body, changed);
        } else {
            reject(from, packet, outside);
        }
    }

    pub(super) fn deliver(&mut self, id: SocketId, envelope: Envelope, body: Body, changed: &mut Changed) {
        let capacity = self[id].options.datagram_bytes();
        let udp = self.udp(id);
        match body {
            Body::Datagram { data, .. } | Body::Classed { data, .. } if udp.input.charged() < capacity => {
                udp.input.push(Datagram { origin: Origin::Udp(envelope), data });
            }
            // Only a connected socket learns of errors.
            Body::Unreachable(_) if udp.path.is_some() => udp.error = Some(libc::ECONNREFUSED),
            _ => return,
        }
        changed.extend(self[id].handle);
    }
}
