//! The host names of a cluster. A node's name gives its addresses, and a role's name or alias those of all its nodes.

use crate::addresses;
use crate::outside::Random;
use crate::setup::Setup;
use contract::{ProcessId, plan};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

pub const LOCALHOST: &str = "localhost";

/// A node of the scenario.
pub struct Peer {
    pub name: String,
    pub role: &'static str,
    pub process: ProcessId,
}

#[derive(Default)]
pub struct Zone {
    pub peers: Vec<Peer>,
    pub aliases: Vec<(String, &'static str)>,
}

impl Zone {
    pub fn of(setup: &Setup) -> Zone {
        let peer = |it: &plan::Entry| Peer { name: format!("{}-{}", it.role, it.index), role: it.role, process: it.id };
        let mut peers = Vec::from_iter(setup.processes.iter().map(peer));
        peers.dedup_by(|later, first| later.name == first.name);
        Zone { peers, aliases: setup.aliases.clone() }
    }

    /// The IPv4 and then the IPv6 addresses of a name, with the nodes in a drawn order. An unknown name has none.
    pub fn addresses(&self, name: &str, order: impl FnOnce() -> Random) -> Vec<IpAddr> {
        let name = name.trim_suffix('.');
        if name.eq_ignore_ascii_case(LOCALHOST) {
            return vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
        }
        let is_named = |peer: &&Peer| {
            let aliases = self.aliases.iter().filter(|(_, role)| *role == peer.role).map(|(alias, _)| &**alias);
            [&*peer.name, peer.role].into_iter().chain(aliases).any(|known| known.eq_ignore_ascii_case(name))
        };
        let mut nodes = Vec::from_iter(self.peers.iter().filter(is_named).map(|peer| peer.process));
        // A function's draws come from the program's own random numbers, so a needless one would shift all that follow.
        if nodes.len() > 1 {
            let mut order = order();
            nodes.sort_by_cached_key(|_| order.bits());
        }
        let v4 = nodes.iter().map(|it| addresses::v4(*it).into());
        v4.chain(nodes.iter().map(|it| addresses::v6(*it).into())).collect()
    }

    pub fn name_of(&self, address: IpAddr) -> Option<&str> {
        if address.to_canonical().is_loopback() {
            return Some(LOCALHOST);
        }
        let owner = addresses::owner(address, u32::MAX)?;
        self.peers.iter().find(|peer| peer.process == owner).map(|peer| &*peer.name)
    }
}
