//! Who has listened where, and who has tried to connect there.

use super::node_logs::{NodeLogs, node_of};
use contract::ProcessId;
use contract::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

/// A node keeps this many addresses of each kind.
const ADDRESSES_MAX: usize = 64;

/// What one node has done on the network, in all its incarnations.
#[derive(Clone, Default)]
pub struct Contacts {
    listened: BTreeSet<SocketAddr>,
    called: BTreeSet<(ProcessId, u16)>,
    /// The nodes that it has tried to connect to. Unlike the ports, these are also known of a Rust function.
    peers: BTreeSet<ProcessId>,
    /// The containers whose former address it has used in its latest call.
    outdated: BTreeMap<ProcessId, IpAddr>,
    /// Whether another node has sent it data.
    has_received: bool,
    /// Whether its `localhost` may lead to other nodes, and the ports for which it has.
    shares_loopback: bool,
    borrowed: BTreeSet<u16>,
}

/// Something that a node has done on the network.
#[derive(Clone, Copy)]
pub enum Contact {
    /// It listens for TCP connections.
    Listens(SocketAddr),
    /// It tries to connect to another node. Only an executable states the port.
    Calls(ProcessId, Option<u16>),
    /// That call goes to an address that the container has lost by its recreation.
    UsesFormerAddress(ProcessId, IpAddr),
    /// Another node has sent it data.
    Receives,
    /// It does not keep its loopback to itself.
    SharesLoopback,
    /// This port of `localhost` has led to another node.
    Borrows(u16),
}

impl Contacts {
    pub(super) fn note(&mut self, contact: Contact) {
        match contact {
            Contact::Listens(address) => self.listened.extend((self.listened.len() < ADDRESSES_MAX).then_some(address)),
            Contact::Calls(peer, port) => {
                self.peers.insert(peer);
                self.outdated.remove(&peer);
                self.called.extend(port.filter(|_| self.called.len() < ADDRESSES_MAX).map(|port| (peer, port)));
            }
            Contact::UsesFormerAddress(peer, address) => _ = self.outdated.insert(peer, address),
            Contact::Receives => self.has_received = true,
            Contact::SharesLoopback => self.shares_loopback = true,
            Contact::Borrows(port) => _ = self.borrowed.insert(port),
        }
    }

    /// Whether it has listened or called, as a server does that has a part in the work.
    pub(crate) fn has_any(&self) -> bool {
        !self.listened.is_empty() || !self.peers.is_empty()
    }

    /// Whether other nodes could have connected to it.
    pub(crate) fn has_offered(&self) -> bool {
        self.listened.iter().any(|address| !is_loopback(address))
    }
}

fn is_loopback(address: &SocketAddr) -> bool {
    address.ip().to_canonical().is_loopback()
}

/// A port that a node has tried, and on which nobody has ever listened for it.
pub(crate) struct Miss {
    pub from: ProcessId,
    pub to: ProcessId,
    port: u16,
    pub cause: Cause,
}

pub(crate) enum Cause {
    /// The node has called itself. This other node listens on that port.
    OwnMachine(ProcessId),
    /// The peer listens on that port, but only for itself.
    Loopback(SocketAddr),
    OtherPorts(Vec<SocketAddr>),
    /// The peer has not listened anywhere.
    Silent,
}

impl NodeLogs {
    /// Whether another node has sent this one data, or called a port that it offers. Some servers only answer.
    pub(crate) fn has_got_work(&self, server: ProcessId) -> bool {
        let Some((_, own)) = self.contacts().find(|(process, _)| *process == server) else { return false };
        let mut offered = own.listened.iter().filter(|address| !is_loopback(address));
        let is_called = |port| self.contacts().any(|(from, it)| from != server && it.called.contains(&(server, port)));
        own.has_received || offered.any(|address| is_called(address.port()))
    }

    /// Explains an attempt to connect to a node of actors, if there was one. Such a node has no ports.
    pub(crate) fn call_to_actors(&self, plan: &Plan) -> Option<String> {
        let mut calls = self.contacts().flat_map(|(from, it)| it.peers.iter().map(move |to| (from, *to)));
        let (from, to) = calls.find(|(_, to)| plan.processes[to.0 as usize].blueprint.initial_files().is_none())?;
        let [from, to] = [from, to].map(|process| node_of(plan, process));
        Some(format!(
            "{} connects to {}, but simulated actors have no sockets: let the role `{}` run `node::main` as a hosted \
             function, as the guide's chapter \"Connect actors to other programs\" shows",
            from.name, to.name, to.role
        ))
    }

    pub(crate) fn misses(&self) -> Vec<Miss> {
        let listened = |process| self.contacts().filter(move |(it, _)| *it == process).flat_map(|(_, it)| &it.listened);
        let calls = self.contacts().flat_map(|(from, it)| it.called.iter().map(move |&(to, port)| (from, to, port)));
        let miss = |(from, to, port): (ProcessId, ProcessId, u16)| {
            let on_port = |process| listened(process).filter(move |address| address.port() == port);
            let cause = match on_port(to).next() {
                _ if on_port(to).any(|address| from == to || !is_loopback(address)) => return None,
                _ if self.is_lent(from, to, port) => return None,
                Some(address) => Cause::Loopback(*address),
                // A node may well probe for a local service that nobody offers.
                None if from == to => {
                    Cause::OwnMachine(self.contacts().find(|(it, _)| on_port(*it).next().is_some())?.0)
                }
                None if listened(to).next().is_some() => Cause::OtherPorts(listened(to).copied().collect()),
                None => Cause::Silent,
            };
            Some(Miss { from, to, port, cause })
        };
        calls.filter_map(miss).collect()
    }

    /// Whether `localhost` has led a node to this port of another, or would do so now.
    fn is_lent(&self, from: ProcessId, to: ProcessId, port: u16) -> bool {
        let Some((_, own)) = self.contacts().find(|(process, _)| *process == from) else { return false };
        let servers = self.contacts().filter(|(_, it)| it.listened.iter().any(|address| address.port() == port));
        let has_one_lender = matches!(Vec::from_iter(servers)[..], [(_, server)] if server.shares_loopback);
        own.borrowed.contains(&port) || from == to && own.shares_loopback && has_one_lender
    }

    /// A sentence for each port or address that was tried in vain, with its remedy.
    pub(crate) fn missed_ports(&self, plan: &Plan) -> Vec<String> {
        let sentence = |Miss { from, to, port, cause }| {
            let [from, to] = [from, to].map(|process| &node_of(plan, process).name);
            match cause {
                Cause::OwnMachine(server) => {
                    let server = node_of(plan, server);
                    let (name, role) = (&server.name, server.role);
                    format!(
                        "{from} tries port {port} of its own machine, but {name} listens there: use the host name `{role}`"
                    )
                }
                Cause::Loopback(address) => {
                    format!("{from} tries {to}:{port}, but {to} listens only on {address}: let it listen on 0.0.0.0")
                }
                Cause::OtherPorts(addresses) => {
                    let addresses = Vec::from_iter(addresses.iter().map(SocketAddr::to_string)).join(", ");
                    format!("{from} tries {to}:{port}, but {to} listens on {addresses}")
                }
                Cause::Silent => format!("{from} tries {to}:{port}, but {to} has never listened on any port"),
            }
        };
        let outdated = self.contacts().flat_map(|(from, it)| it.outdated.iter().map(move |(to, ip)| (from, *to, ip)));
        let outdated = outdated.map(|(from, to, address)| {
            let [from, to] = [from, to].map(|process| &node_of(plan, process).name);
            format!("{from} still tries {address}, which {to} had before it was recreated: look its name up again")
        });
        self.misses().into_iter().map(sentence).chain(outdated).collect()
    }
}
