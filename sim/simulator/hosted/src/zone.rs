//! The host names of a cluster. A node's name gives its addresses, and a role's name or alias those of all its nodes.
//!
//! As on Docker's networks, a container has no IPv6 address, is also known by its id, and has no name for other containers
//! while it is down.

use crate::addresses;
use crate::outside::Random;
use crate::setup::{Setup, container_id};
use contract::machine::ContainerStatus;
use contract::{ProcessId, plan};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

pub const LOCALHOST: &str = "localhost";

/// A node of the scenario.
pub struct Peer {
    pub name: String,
    pub role: &'static str,
    pub process: ProcessId,
    pub is_container: bool,
}

/// The present state of the nodes that are containers.
pub type Containers = [(ProcessId, ContainerStatus)];

#[derive(Default)]
pub struct Zone {
    pub peers: Vec<Peer>,
    pub aliases: Vec<(String, &'static str)>,
    /// Whether the node that asks is a container.
    pub is_dockers: bool,
}

impl Zone {
    pub fn of(setup: &Setup) -> Zone {
        let peer = |it: &plan::Entry| Peer {
            name: format!("{}-{}", it.role, it.index),
            role: it.role,
            process: it.id,
            is_container: setup.containers.contains(&it.role),
        };
        let mut peers = Vec::from_iter(setup.processes.iter().map(peer));
        peers.dedup_by(|later, first| later.name == first.name);
        Zone { peers, aliases: setup.aliases.clone(), is_dockers: setup.container().is_some() }
    }

    pub fn is_container(&self, process: ProcessId) -> bool {
        self.peers.iter().any(|peer| peer.process == process && peer.is_container)
    }

    /// The nodes with this name, each with its state if `containers` has that.
    pub fn named(&self, name: &str, containers: &Containers) -> Vec<(&Peer, Option<ContainerStatus>)> {
        let name = name.trim_suffix('.');
        let status = |peer: &Peer| containers.iter().find(|(id, _)| *id == peer.process).map(|(_, status)| *status);
        let is_named = |(peer, status): &(&Peer, Option<ContainerStatus>)| {
            let aliases = self.aliases.iter().filter(|(_, role)| *role == peer.role).map(|(alias, _)| &**alias);
            [&*peer.name, peer.role].into_iter().chain(aliases).any(|known| known.eq_ignore_ascii_case(name))
                || status.is_some_and(|it| container_id(&peer.name, it.generation) == name)
        };
        self.peers.iter().map(|peer| (peer, status(peer))).filter(is_named).collect()
    }

    /// The IPv4 and then the IPv6 addresses of a name, with the nodes in a drawn order. An unknown name has none.
    pub fn addresses(&self, name: &str, containers: &Containers, order: impl FnOnce() -> Random) -> Vec<IpAddr> {
        if name.trim_suffix('.').eq_ignore_ascii_case(LOCALHOST) {
            return vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
        }
        let mut nodes = self.named(name, containers);
        nodes.retain(|(_, status)| !self.is_dockers || status.is_none_or(|it| it.is_started));
        // A function's draws come from the program's own random numbers, so a needless one would shift all that follow.
        if nodes.len() > 1 {
            let mut order = order();
            nodes.sort_by_cached_key(|_| order.bits());
        }
        let v4 =
            nodes.iter().map(|(it, status)| addresses::v4(it.process, status.map_or(0, |it| it.generation)).into());
        let v6 = nodes.iter().filter(|(it, _)| !it.is_container).map(|(it, _)| addresses::v6(it.process).into());
        v4.chain(v6).collect()
    }

    pub fn name_of(&self, address: IpAddr) -> Option<&str> {
        if address.to_canonical().is_loopback() {
            return Some(LOCALHOST);
        }
        let owner = addresses::owner(address, u32::MAX, |process| self.is_container(process))?;
        self.peers.iter().find(|peer| peer.process == owner).map(|peer| &*peer.name)
    }
}
