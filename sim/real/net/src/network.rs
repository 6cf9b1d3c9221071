//! The network of one node: its router, its links, and the connections that it accepts.

use crate::context::Context;
use crate::gate::Gate;
use crate::inbound::Acceptor;
use crate::limits::Limits;
use crate::link::Link;
use crate::names::Names;
use crate::problems::Problem;
use crate::router::{Locals, Router};
use crate::security::Security;
use crate::stats::Stats;
use contract::ProcessId;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

/// The network of one node. Dropping it closes all connections.
pub struct Network {
    context: Arc<Context>,
    router: Arc<Router>,
    locals: BTreeMap<ProcessId, u32>,
    peers: BTreeMap<ProcessId, SocketAddr>,
    links: Vec<Link>,
    tasks: Vec<JoinHandle<()>>,
}

impl Network {
    /// Prepares the network for the processes `locals`, given with their incarnations. `peers` says where all processes
    /// listen, and may include the local ones. Processes of another `cluster` are refused.
    pub fn new(
        cluster: u64,
        locals: impl IntoIterator<Item = (ProcessId, u32)>,
        peers: BTreeMap<ProcessId, SocketAddr>,
        limits: Limits,
    ) -> Network {
        let context = Arc::new(Context { cluster, limits, ..Context::default() });
        let locals: BTreeMap<ProcessId, u32> = locals.into_iter().collect();
        let (router, links) = Router::new(&locals, &peers, &context);
        Network { context, router, locals, peers, links, tasks: Vec::new() }
    }

    /// Talks only to those whom `security` admits. Once, before [`Network::serve`].
    pub fn secure(&self, security: Security) {
        assert!(self.tasks.is_empty(), "no connection has been made without it");
        assert!(self.context.security.set(security).is_ok(), "a network is secured once");
    }

    /// Talks only to the peers that `gate` admits. Once, before [`Network::serve`].
    pub fn guard(&self, gate: Arc<dyn Gate>) {
        assert!(self.tasks.is_empty(), "no connection has been made without it");
        assert!(self.context.gate.set(gate).is_ok(), "a network has one gate");
    }

    /// Greets peers by name, and takes their addresses from `names`. Call it once, before [`Network::serve`].
    pub fn use_names(&mut self, names: Arc<Names>) {
        assert!(self.tasks.is_empty(), "no connection has been made without them");
        for link in &mut self.links {
            link.address = names.address(link.to).clone();
        }
        assert!(self.context.names.set(names).is_ok(), "a network gets its names once");
    }

    /// Returns the processes to which connections keep failing although they may be running.
    pub fn problems(&self) -> BTreeMap<ProcessId, Problem> {
        self.context.problems.confirmed()
    }

    /// The router for the messages of this node's processes.
    pub fn router(&self) -> &Arc<Router> {
        &self.router
    }

    /// The counters of this node.
    pub fn stats(&self) -> &Arc<Stats> {
        &self.context.stats
    }

    /// Makes the mailboxes of the local processes known and starts to deliver between them. Once.
    pub fn open(&self, mailboxes: Locals) {
        assert!(self.locals.keys().eq(mailboxes.keys()), "every local process has a mailbox");
        self.router.open(mailboxes);
    }

    /// Starts to accept connections and to connect to the peers. Once, after [`Network::open`].
    pub fn serve(&mut self, listener: TcpListener) {
        assert!(self.tasks.is_empty(), "a network serves one listener");
        let acceptor = Acceptor {
            listener,
            router: Arc::clone(&self.router),
            peers: self.peers.keys().copied().collect(),
            locals: self.locals.clone(),
            seats: tokio::sync::Semaphore::new(self.context.limits.connections),
            context: Arc::clone(&self.context),
        };
        self.tasks.push(tokio::spawn(acceptor.run()));
        self.tasks.extend(self.links.drain(..).map(|link| tokio::spawn(link.run())));
    }

    /// Only exchanges cookies with the peers that connect, for a node whose processes must not run yet.
    /// Once, in the place of [`Network::open`] and [`Network::serve`].
    pub fn serve_cookies(&mut self, listener: TcpListener) {
        self.links.clear();
        self.serve(listener);
    }

    /// Closes all connections and waits until the address is free.
    pub async fn close(&mut self) {
        for task in self.tasks.drain(..) {
            task.abort();
            // It ends only by being aborted.
            let _ = task.await;
        }
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}
