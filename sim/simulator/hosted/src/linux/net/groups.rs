//! Multicast and broadcast. All nodes share one link: each gets its own copy of a datagram, with its own fate, and drops
//! it unless a socket wants it.

use super::ports::Transport;
use super::{Kind, Net, Socket};
use crate::addresses::{ETHERNET_INDEX, LOOPBACK_INDEX};
use crate::linux::call::{Stop, errno};
use crate::linux::ids::SocketId;
use crate::packet::Hosts;
use contract::ProcessId;
use libc::{IPPROTO_IP, IPPROTO_IPV6};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// `igmp_max_memberships`.
const MEMBERSHIPS_MAX: usize = 20;
/// Every node is a member of these.
const ALL_NODES: [IpAddr; 2] =
    [IpAddr::V4(Ipv4Addr::new(224, 0, 0, 1)), IpAddr::V6(Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1))];

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Membership {
    group: IpAddr,
    interface: u32,
}

fn bytes_at<const N: usize>(value: &[u8], at: usize) -> Result<[u8; N], Stop> {
    value.get(at..).and_then(|rest| rest.first_chunk()).copied().ok_or(Stop::Errno(libc::EINVAL))
}

impl Net {
    /// The interface that an `in_addr`, `ip_mreq` or `ip_mreqn` selects.
    pub(super) fn selected_interface(&self, value: &[u8]) -> Result<u32, Stop> {
        let address = IpAddr::from(bytes_at::<4>(value, 4).or(bytes_at(value, 0))?);
        match bytes_at(value, 8).map_or(0, u32::from_ne_bytes) {
            0 if address.is_loopback() => Ok(LOOPBACK_INDEX),
            0 if !address.is_unspecified() && !self.is_mine(address) => errno(libc::ENODEV),
            index => interface(index),
        }
    }

    pub(super) fn set_membership(&mut self, id: SocketId, level: i32, joins: bool, value: &[u8]) -> Result<(), Stop> {
        let membership = match level {
            IPPROTO_IP if value.len() < size_of::<libc::ip_mreq>() => return errno(libc::EINVAL),
            IPPROTO_IP => {
                Membership { group: bytes_at::<4>(value, 0)?.into(), interface: self.selected_interface(value)? }
            }
            _ => Membership {
                group: bytes_at::<16>(value, 0)?.into(),
                interface: interface(u32::from_ne_bytes(bytes_at(value, 16)?))?,
            },
        };
        let Kind::Udp(udp) = &mut self[id].kind else { return errno(libc::EPROTO) };
        match (joins, udp.memberships.contains(&membership)) {
            (true, _) if !membership.group.is_multicast() => return errno(libc::EINVAL),
            (true, true) => return errno(libc::EADDRINUSE),
            (true, false) if udp.memberships.len() == MEMBERSHIPS_MAX => return errno(libc::ENOBUFS),
            (true, false) => udp.memberships.push(membership),
            (false, true) => udp.memberships.retain(|other| *other != membership),
            (false, false) => return errno(libc::EADDRNOTAVAIL),
        }
        Ok(())
    }

    /// The nodes that get a copy of what this socket sends to a group.
    pub(super) fn audience(&self, id: SocketId, hosts: Hosts) -> Vec<ProcessId> {
        if hosts.from.is_loopback() {
            return vec![self.me];
        }
        let options = &self[id].options;
        let [loops, leaves] = match hosts.to {
            to if !to.is_multicast() => [true; 2],
            IpAddr::V4(_) => [libc::IP_MULTICAST_LOOP, libc::IP_MULTICAST_TTL].map(|it| options.is_on(IPPROTO_IP, it)),
            IpAddr::V6(_) => {
                [libc::IPV6_MULTICAST_LOOP, libc::IPV6_MULTICAST_HOPS].map(|it| options.is_on(IPPROTO_IPV6, it))
            }
        };
        (0..self.processes).map(ProcessId).filter(|peer| if *peer == self.me { loops } else { leaves }).collect()
    }

    /// The sockets that get a datagram for a group. By default it is enough that any socket of the node has joined.
    pub(super) fn members(&self, local: SocketAddr, remote: SocketAddr) -> Vec<SocketId> {
        let group = local.ip();
        let wanted =
            Membership { group, interface: if remote.ip().is_loopback() { LOOPBACK_INDEX } else { ETHERNET_INDEX } };
        let has_joined = |socket: &Socket| matches!(&socket.kind, Kind::Udp(udp) if udp.memberships.contains(&wanted));
        let has_node_joined = ALL_NODES.contains(&group) || self.sockets.iter().flatten().any(has_joined);
        let takes = |id: &SocketId| {
            let socket = &self[*id];
            let takes_all = match group {
                IpAddr::V4(_) => socket.options.is_on(IPPROTO_IP, libc::IP_MULTICAST_ALL),
                IpAddr::V6(_) => socket.options.is_on(IPPROTO_IPV6, libc::IPV6_MULTICAST_ALL),
            };
            socket.covers(socket.local().ip(), group)
                && socket.remote().is_none_or(|peer| peer == remote)
                && (!group.is_multicast() || has_joined(socket) || takes_all && has_node_joined)
        };
        self.holders(Transport::Udp, local.port()).filter(takes).collect()
    }
}

/// Checks an index. With 0 the route decides.
fn interface(index: u32) -> Result<u32, Stop> {
    match index {
        LOOPBACK_INDEX => Ok(LOOPBACK_INDEX),
        0 | ETHERNET_INDEX => Ok(ETHERNET_INDEX),
        _ => errno(libc::ENODEV),
    }
}
