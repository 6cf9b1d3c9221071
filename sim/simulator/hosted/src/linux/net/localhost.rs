//! Lets `localhost` lead to the one other role that has the port, because the processes of a Procfile share a machine.
//!
//! Such a connection has loopback addresses at both ends, so a server that trusts only its own machine accepts it. Its
//! packets travel between the two nodes like any others, and meet their faults.

use super::Kind;
use super::connection::Path;
use super::ports::{EPHEMERAL, Transport};
use crate::linux::call::{Stop, Wait};
use crate::linux::ids::SocketId;
use crate::linux::{Observation, Os, Problem, SocketEvent};
use crate::packet::NAMELESS;
use contract::machine::Claim;
use contract::{Duration, ProcessId};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// A node's first call waits this long for a listener of its own, which another of its threads may be starting.
const PATIENCE: Duration = Duration::from_secs(1);
const LOOK: Duration = Duration::from_millis(50);

impl Os {
    /// Offers the port that a program has just bound to the other nodes.
    pub(super) fn lend_port(&mut self, id: SocketId, address: SocketAddr) {
        let port = address.port();
        if port == 0 || self.net[id].is_datagram() || !self.setup.shares_loopback() {
            return;
        }
        if self.outside.claimants(Claim::BorrowedPort(port)).contains(&self.setup.me) {
            let role = self.setup.role;
            return self.give_up(Problem::Unsupported(format!(
                "{role} binds port {port}, after `localhost:{port}` has led it to another role: \
                     set `own_loopback = true` in [program.{role}], and reach other roles by their names"
            )));
        }
        self.observe(Observation::Socket(SocketEvent::SharedLoopback));
        self.outside.tell_machine(|machine| machine.claim(Claim::Port(port)));
        if address.ip().is_unspecified() {
            self.outside.tell_machine(|machine| machine.claim(Claim::OpenPort(port)));
        }
    }

    /// Begins a connection to another node's loopback, if that is where `remote` leads. Returns whether it did.
    pub(super) fn borrow_port(&mut self, id: SocketId, remote: SocketAddr) -> Result<bool, Stop> {
        let (ip, port) = (remote.ip().to_canonical(), remote.port());
        let is_local =
            [IpAddr::from(Ipv4Addr::LOCALHOST), Ipv6Addr::LOCALHOST.into()].contains(&ip) || ip.is_unspecified();
        if !is_local || !self.setup.shares_loopback() {
            return Ok(false);
        }
        self.observe(Observation::Socket(SocketEvent::SharedLoopback));
        let Some(peer) = self.lender(port) else { return Ok(false) };
        self.await_own_listener(port)?;
        self.bind_distinctly(id)?;
        let path = self.net.route(id, remote, &mut self.outside.random)?;
        self.net.open(id, Path { peer, ..path }, NAMELESS, &mut self.outside);
        self.outside.tell_machine(|machine| machine.claim(Claim::BorrowedPort(port)));
        self.observe(Observation::Socket(SocketEvent::BorrowedPort(port)));
        Ok(true)
    }

    /// A node that has bound the port stays its lender while it is down, so that its crashes reach its clients.
    fn lender(&mut self, port: u16) -> Option<ProcessId> {
        if self.net.holders(Transport::Tcp, port).any(|it| matches!(self.net[it].kind, Kind::Listener(_))) {
            return None;
        }
        let mut nodes = self.outside.claimants(Claim::Port(port));
        let role_of = |node: &ProcessId| self.setup.processes[node.0 as usize].role;
        let role = role_of(nodes.first()?);
        if role == self.setup.role || nodes.iter().any(|node| role_of(node) != role) {
            return None;
        }
        // If each of several nodes has the port on its loopback, it is meant for that node alone.
        if self.setup.processes.iter().filter(|it| it.role == role).count() > 1 {
            nodes = self.outside.claimants(Claim::OpenPort(port));
        }
        nodes.get(if nodes.len() > 1 { self.outside.random.below(nodes.len()) } else { 0 }).copied()
    }

    fn await_own_listener(&mut self, port: u16) -> Result<(), Stop> {
        let now = self.outside.now;
        let has_program = self.processes.living().any(|it| !it.is_auxiliary && self.threads.of(it.id).next().is_some());
        let is_at_work = |it| it != self.threads.current && self.threads.wait_of(it) != Some(Wait::Child);
        let is_early = now < *self.net.first_tries.entry(port).or_insert(now) + PATIENCE;
        let may_come = is_early && has_program && self.threads.living().any(is_at_work);
        if may_come && !self.outside.claimants(Claim::BorrowedPort(port)).contains(&self.setup.me) {
            return Err(Stop::Wait { on: Wait::Stall, until: Some(now + LOOK) });
        }
        Ok(())
    }

    /// A server may tell its connections apart by their addresses, so no two nodes use the same port for these.
    fn bind_distinctly(&mut self, id: SocketId) -> Result<(), Stop> {
        let ports = EPHEMERAL.skip(self.setup.me.0 as usize).step_by(self.setup.processes.len());
        let first = self.outside.random.below(ports.len());
        let mut free = ports.clone().skip(first).chain(ports);
        let port = free.find(|port| self.net.holders(Transport::Tcp, *port).next().is_none());
        let local = self.net[id].local();
        match port.filter(|_| local.port() == 0) {
            Some(port) => self.net.bind(id, SocketAddr::new(local.ip(), port), &mut self.outside.random),
            None => Ok(()),
        }
    }
}
