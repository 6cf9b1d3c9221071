//! A node: some processes, one listener, links to everyone else.
//!
//! [`run_process`](crate::run_process) runs a node of one process as an OS process; this is for those who
//! are inside an actix system already.

use crate::facts::FactSink;
use crate::handle::ProcessHandle;
use crate::identity;
use crate::process::{Boot, Exit, ProcessActor, ProcessHost, ProcessMailbox, Quit};
use crate::random;
use crate::run::ExitStatus;
use crate::storage::{DirStorage, FileHook};
use crate::vitals::Vitals;
use actix::{Actor, Addr, Arbiter};
use contract::cell::Blueprint;
use contract::host::Identity;
use contract::{Duration, ProcessId};
use net::router::Locals;
use net::stats::Stats;
use net::{Limits, Mailbox, Network, Router};
use net::{Names, Problem, Security};
use rand_chacha::ChaCha8Rng;
use rand_core::SeedableRng;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::mpsc::{self, UnboundedReceiver};

/// Connections that may wait for being accepted.
const BACKLOG: u32 = 1024;
/// How long a process may take to end the event it is in when it is asked to stop.
const QUIT_TIMEOUT: Duration = Duration::from_secs(5);

/// One process of a [`NodeConfig`].
pub struct LocalProcess {
    /// Which process of the plan.
    pub id: ProcessId,
    /// Which start of it, from 1.
    pub incarnation: u32,
    /// The actor to run.
    pub blueprint: Arc<dyn Blueprint>,
    /// Its disk; made if missing.
    pub data_dir: PathBuf,
    /// A fixed seed for tests; `None` asks the operating system.
    pub seed: Option<u64>,
    /// Where its facts go.
    pub facts: Box<dyn FactSink>,
    /// For a process that has threads of its own; it is opened before the process starts.
    pub door: Option<ProcessHandle>,
}

/// The configuration of a node.
pub struct NodeConfig {
    /// Which cluster; processes of others are refused.
    pub cluster: u64,
    /// Where it listens; port 0 lets the system choose.
    pub listen: SocketAddr,
    /// Where other processes listen. Those of this node may be among them.
    pub peers: BTreeMap<ProcessId, SocketAddr>,
    /// Bounds and intervals.
    pub limits: Limits,
    /// The processes that run here; they reach each other without sockets. They share one identity
    /// ([`contract::Context::identity`]), so processes that lock each other out need OS processes of their own.
    pub processes: Vec<LocalProcess>,
}

/// Why a node did not start.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct NodeError(pub String);

/// A running node. Dropping it cuts its connections and stops its arbiters at the next event.
pub struct Node {
    address: SocketAddr,
    network: Network,
    processes: Vec<(Addr<ProcessActor>, Arbiter)>,
    exits: UnboundedReceiver<(ProcessId, Exit)>,
    /// Processes whose end has not been reported.
    running: usize,
    vitals: BTreeMap<ProcessId, Arc<Vitals>>,
}

impl Node {
    /// Binds, boots every process on an arbiter of its own, then accepts. Must be called in an actix system.
    ///
    /// It talks only to programs of the same user and of root, where the system says who is at the other end.
    pub fn start(config: NodeConfig) -> Result<Node, NodeError> {
        let security = if net::owner::can_tell_users() { Security::Owner(Arc::default()) } else { Security::Open };
        Node::start_with(config, security, None, None, None)
    }

    /// Like [`Node::start`]. `security` says whom it talks to. With `gate`, it talks only to the peers that the
    /// gate admits. `hook` sees each file. With `names`, its peers may number the processes differently.
    pub fn start_with(
        config: NodeConfig,
        security: Security,
        gate: Option<Arc<dyn net::gate::Gate>>,
        hook: Option<&Arc<dyn FileHook>>,
        names: Option<Arc<Names>>,
    ) -> Result<Node, NodeError> {
        let listener = bind(config.listen).map_err(|error| NodeError(cannot_listen(config.listen, &error)))?;
        let address = listener.local_addr().map_err(|error| NodeError(error.to_string()))?;
        let identity = identity::identity()
            .map_err(|error| NodeError(format!("cannot read the process's identity from /proc: {error}")))?;
        let NodeConfig { cluster, peers, limits, .. } = config;
        let ids = config.processes.iter().map(|local| (local.id, local.incarnation));
        let mut network = Network::new(cluster, ids, peers, limits);
        network.secure(security);
        if let Some(gate) = gate {
            network.guard(gate);
        }
        if let Some(names) = names {
            network.use_names(names);
        }
        let (exited, exits) = mpsc::unbounded_channel();
        let mut processes = Vec::new();
        let mut locals = Locals::new();
        let mut all_vitals = BTreeMap::new();
        for local in config.processes {
            let id = local.id;
            let blueprint = Arc::clone(&local.blueprint);
            let handle = local.door.clone();
            let mut host = process_host(local, identity, &network, &limits)?;
            host.storage.hook = hook.cloned().map(AssertUnwindSafe);
            host.storage.reclaim_in_background();
            let vitals = Arc::clone(host.storage.vitals());
            all_vitals.insert(id, Arc::clone(&vitals));
            let exited = exited.clone();
            let arbiter = Arbiter::new();
            let mine = Arc::clone(&blueprint);
            let process = ProcessActor::start_in_arbiter(&arbiter.handle(), move |_| {
                ProcessActor::new(host, mine, limits.mailbox, exited)
            });
            let mailbox: Arc<dyn Mailbox> = Arc::new(ProcessMailbox { process: process.clone(), blueprint, vitals });
            if let Some(handle) = handle {
                handle.open(id, Arc::clone(&mailbox));
            }
            locals.insert(id, mailbox);
            processes.push((process, arbiter));
        }
        // Every mailbox must be known before any process boots, because a process may send at once.
        network.open(locals);
        for (process, _) in &processes {
            process.do_send(Boot);
        }
        network.serve(listener);
        let running = processes.len();
        Ok(Node { address, network, processes, exits, running, vitals: all_vitals })
    }

    /// Where it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Its network counters.
    pub fn stats(&self) -> &Stats {
        self.network.stats()
    }

    /// Returns the processes to which connections keep failing although they may be running.
    pub fn link_problems(&self) -> BTreeMap<ProcessId, Problem> {
        self.network.problems()
    }

    /// How many messages wait to be sent to processes elsewhere.
    pub fn unsent(&self) -> usize {
        self.network.router().waiting()
    }

    /// The state of each of its processes.
    pub fn vitals(&self) -> &BTreeMap<ProcessId, Arc<Vitals>> {
        &self.vitals
    }

    /// The router for the messages of its processes.
    pub(crate) fn router(&self) -> &Arc<Router> {
        self.network.router()
    }

    /// Waits until one of its processes has ended by itself. Cancel safe.
    pub async fn ended(&mut self) -> (ProcessId, ExitStatus) {
        match self.exits.recv().await {
            Some((process, exit)) => {
                self.running -= 1;
                (process, exit.into())
            }
            // A process cannot drop its sender without stating its end first, except for a node without processes.
            None => std::future::pending().await,
        }
    }

    /// Asks every process to stop between two events and waits until all have, or some seconds; then cuts
    /// the connections and frees the address. The status is that of the first process that ended otherwise, or
    /// [`ExitStatus::Stuck`].
    pub async fn stop(&mut self) -> ExitStatus {
        for (process, _) in &self.processes {
            process.do_send(Quit);
        }
        let mut status = ExitStatus::Stopped;
        while self.running > 0 {
            match tokio::time::timeout(QUIT_TIMEOUT, self.exits.recv()).await {
                Ok(Some((_, exit))) if status == ExitStatus::Stopped => status = exit.into(),
                Ok(_) => {}
                Err(_) => {
                    status = ExitStatus::Stuck;
                    break;
                }
            }
            self.running -= 1;
        }
        self.network.close().await;
        status
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        for (_, arbiter) in &self.processes {
            arbiter.stop();
        }
    }
}

/// Why an address cannot be used, and what to do.
pub fn cannot_listen(address: SocketAddr, error: &io::Error) -> String {
    let remedy = match error.kind() {
        io::ErrorKind::AddrInUse => "another program listens there: stop it, or choose another port",
        io::ErrorKind::AddrNotAvailable => "this machine does not have that address: choose one that it has",
        _ => "choose another address",
    };
    format!("cannot listen on {address} ({error}): {remedy}")
}

fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    // A restarted process listens again at once, although old connections linger in TIME_WAIT.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// The system calls of one process.
fn process_host(
    local: LocalProcess,
    identity: Identity,
    network: &Network,
    limits: &Limits,
) -> Result<ProcessHost, NodeError> {
    let opened = DirStorage::open_dir(&local.data_dir, limits.open_files);
    let storage = opened
        .map_err(|error| NodeError(format!("cannot open the data directory {}: {error}", local.data_dir.display())))?;
    let rng = match local.seed {
        // Each process and each of its starts has its own stream, or identities drawn from it would repeat.
        Some(fixed) => {
            let mut seed = [0; 32];
            seed[..8].copy_from_slice(&fixed.to_le_bytes());
            seed[8..12].copy_from_slice(&local.id.0.to_le_bytes());
            seed[12..16].copy_from_slice(&local.incarnation.to_le_bytes());
            ChaCha8Rng::from_seed(seed)
        }
        None => random::generator().map_err(|error| NodeError(format!("cannot get random bytes: {error}")))?,
    };
    Ok(ProcessHost {
        me: local.id,
        incarnation: local.incarnation,
        identity,
        router: Arc::clone(network.router()),
        outlet: local.door.and_then(|handle| handle.outlet()),
        storage,
        rng,
        facts: local.facts,
        stats: Arc::clone(network.stats()),
        alarms: Default::default(),
        trace: None,
    })
}
