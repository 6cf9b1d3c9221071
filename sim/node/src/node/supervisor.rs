//! Keeps a node running: starts it again after a pause if one of its processes halts or panics.
//!
//! A node that keeps failing is given up, so that whoever started it notices. On a full disk it keeps trying.
//! After a [permanent](contract::Halt::permanent) halt it is given up at once.

use super::cluster::Cluster;
use super::damage::Damage;
use super::expiry::{Expiry, Reminder};
use super::folder::{self, Folder, Status};
use super::identity::{AWAIT_HELP, Interruption, Keeper, last_run};
use super::monitor::{FactLogger, Monitor};
use super::obstacles::{Obstacles, StatusFile};
use super::oracles::Oracles;
use super::warnings::Throttle;
use super::{Addresses, Catalog, StartError, effects, endpoint, otlp, recordings};
use component::metrics;
use contract::{Duration, NodeId, ProcessId};
use host::engine::StandIn;
use host::node::cannot_listen;
use host::{ExitStatus, Limits, LocalProcess, NodeConfig, Security};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::watch;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

/// The pause before the first restart; doubled for each further one.
const PAUSE_FIRST: Duration = Duration::from_millis(100);
/// No pause is longer.
const PAUSE_LONGEST: Duration = Duration::from_secs(10);
/// A node that has run for so long starts with a clean slate.
const GOOD_RUN: Duration = Duration::from_secs(60);
/// A node that fails so often without a good run is given up.
const FAILURES_MAX: u32 = 10;
/// How often the host's numbers are read.
const SAMPLE_EVERY: Duration = Duration::from_millis(100);
/// How often the status file is written, if only numbers have changed.
const STATUS_EVERY: Duration = Duration::from_secs(1);
/// A frontend starts without the address of a peer whose host name takes longer to resolve.
const PEER_LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

/// How often a restored node asks the peers that it awaits.
const CONFIRM_EVERY: Duration = Duration::from_millis(500);
/// How long they may take. Together with the pause, this must not make the status file look stale.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(4);

/// Runs one node of a cluster until `stop` is true, in the current actix system. `monitor` shows its state.
///
/// Returns why it ended: [`ExitStatus::Stopped`] if it was asked to. After [`ExitStatus::Stuck`] a thread may still use
/// the node's files, so this OS process must end before the node is started again.
pub async fn run(cluster: &Cluster, node: usize, monitor: Arc<Monitor>, stop: watch::Receiver<bool>) -> ExitStatus {
    try_run(cluster, node, monitor, stop).await.unwrap_or_else(ExitStatus::from)
}

/// The same, with an error if the first start fails.
pub(crate) async fn try_run(
    cluster: &Cluster,
    node: usize,
    monitor: Arc<Monitor>,
    stop: watch::Receiver<bool>,
) -> Result<ExitStatus, StartError> {
    prepare(cluster, node, monitor, stop).await?.supervise().await
}

impl Monitor {
    /// The monitor for a node of a cluster.
    pub fn for_node(cluster: &Cluster, node: usize, catalog: &Catalog) -> Arc<Monitor> {
        let role = cluster.plan.nodes[node].role;
        // A gateway reports nothing of what the role's own processes do: its engine's health says whether it can work.
        let metrics = if cluster.engines.contains_key(role) {
            metrics::Role { role, metrics: &[] }
        } else {
            catalog.metrics_of(role)
        };
        Arc::new(Monitor::new(&cluster.nodes[node].name, &metrics))
    }
}

struct Supervisor<'a> {
    cluster: &'a Cluster,
    node: usize,
    listen: SocketAddr,
    folder: Folder,
    keeper: Keeper<'a>,
    damage: Arc<Damage>,
    security: Security,
    monitor: Arc<Monitor>,
    stop: watch::Receiver<bool>,
    reminder: Reminder,
    /// The last write of the status file.
    showing: Option<JoinHandle<()>>,
    /// Serves the metrics until it is dropped.
    _endpoint: Option<Endpoint>,
    _frontends: Vec<super::Running>,
}

struct Endpoint(JoinHandle<()>);

impl Drop for Endpoint {
    fn drop(&mut self) {
        self.0.abort();
    }
}

async fn prepare(
    cluster: &Cluster,
    node: usize,
    monitor: Arc<Monitor>,
    stop: watch::Receiver<bool>,
) -> Result<Supervisor<'_>, StartError> {
    let described = &cluster.nodes[node];
    cluster.require_engine(node)?;
    last_run::forget_removed(cluster);
    let folder = Folder::claim_to_start(&cluster.folder(described), &cluster.name, &described.name)?;
    let security = cluster.security(node)?;
    let listen = cluster.listen_address(described).await?;
    if matches!(security, Security::Open) {
        tracing::warn!(address = %listen, "anyone who can reach this address has full access, as the cluster file says `open`");
    }
    // Before any port opens, so that a node on the wrong disk serves nobody.
    let keeper = Keeper::admit(cluster, node, security.clone()).await?;
    // A failure counts only when the actors start, where a full disk is waited out.
    let _ = cluster.provide_key(described, true);
    let credentials = security.credentials();
    monitor.set_expiry(credentials.map(Expiry::of));
    otlp::start(&monitor, &cluster.name).map_err(|why| StartError::Invalid(format!("{why:#}")))?;
    let endpoint = match cluster.metrics_address_of(described) {
        Some(address) => {
            let address = cluster.listen_address_in("metrics", &address).await?;
            let endpoint = endpoint::listen(address, Arc::clone(&monitor), credentials.cloned()).await;
            let endpoint =
                endpoint.map_err(|error| StartError::of_listener(error.kind(), cannot_listen(address, &error)))?;
            Some(Endpoint(tokio::spawn(endpoint)))
        }
        None => None,
    };
    let frontends = start_frontends(cluster, &described.name).await?;
    let damage = Arc::new(Damage::of(folder.path(), cluster.store_of(&described.name)));
    Ok(Supervisor {
        cluster,
        node,
        listen,
        folder,
        keeper,
        damage,
        security,
        monitor,
        stop,
        reminder: Reminder::default(),
        showing: None,
        _endpoint: endpoint,
        _frontends: frontends,
    })
}

async fn start_frontends(cluster: &Cluster, node: &str) -> Result<Vec<super::Running>, StartError> {
    let mut frontends = Vec::new();
    for (frontend, section) in &cluster.ports.frontends {
        let Some(own) = section.get(node) else { continue };
        let own = cluster.listen_address_in(frontend.section, own).await?;
        let mut addresses = Addresses::from([(node.to_owned(), own)]);
        for (peer, address) in section.iter().filter(|(peer, _)| *peer != node) {
            if let Ok(Ok(found)) = timeout(PEER_LOOKUP_TIMEOUT, address.resolve()).await {
                addresses.insert(peer.clone(), found[0]);
            }
        }
        let running = (frontend.start)(cluster, node, &addresses);
        frontends.push(running.map_err(|why| StartError::of_server(own, why, StartError::Invalid))?);
    }
    Ok(frontends)
}

/// The processes repair some damage as they start, so the checks begin after that.
async fn watch_repairs(damage: Arc<Damage>, monitor: &Monitor) -> ! {
    while damage.needs_check() && !monitor.has_booted() {
        sleep(SAMPLE_EVERY).await;
    }
    damage.watch(|| monitor.set_rechecking(false)).await
}

/// How one start of the node ended.
enum Ended {
    /// It was asked to stop, and did.
    Stopped(ExitStatus),
    /// A process ended by itself.
    Failed(ExitStatus),
    Interrupted(Interruption),
}

impl Supervisor<'_> {
    async fn supervise(mut self) -> Result<ExitStatus, StartError> {
        let mut failures = 0;
        loop {
            if !self.confirm_restore().await? {
                return Ok(ExitStatus::Stopped);
            }
            let started = Instant::now();
            let status = match self.run_once().await {
                // A node that cannot start at all needs its operator, unless it only waits for free space.
                Err(error) if failures == 0 && !ExitStatus::from(error.clone()).is_out_of_space() => return Err(error),
                Err(error) => error.into(),
                Ok(Ended::Stopped(status) | Ended::Failed(status @ ExitStatus::Stuck)) => return Ok(status),
                Ok(Ended::Failed(ExitStatus::Halted(halt))) if halt.is_permanent() => {
                    return Ok(ExitStatus::Halted(halt));
                }
                Ok(Ended::Failed(status)) => {
                    self.damage.after_failure().await;
                    status
                }
                Ok(Ended::Interrupted(Interruption::Rejected(error))) => return Err(error),
                Ok(Ended::Interrupted(Interruption::MissedRestore)) => continue,
            };
            failures = if started.elapsed() > GOOD_RUN { 1 } else { FAILURES_MAX.min(failures + 1) };
            let node = &*self.cluster.nodes[self.node].name;
            if failures == FAILURES_MAX && !status.is_out_of_space() && !self.folder.is_full() {
                tracing::error!(node, ?status, failures, "the node keeps failing and will not be restarted");
                return Ok(status);
            }
            let pause = PAUSE_LONGEST.min(PAUSE_FIRST * 2_u32.pow(failures - 1));
            tracing::error!(node, ?status, pause_ms = pause.as_millis() as u64, "the node failed and will restart");
            tokio::select! {
                () = sleep(pause) => {}
                _ = self.stop.wait_for(|stop| *stop) => return Ok(ExitStatus::Stopped),
            }
        }
    }

    /// Waits until the other nodes have shown that they got the same backup. Returns false if it is asked to stop.
    async fn confirm_restore(&mut self) -> Result<bool, StartError> {
        if self.keeper.awaited().is_empty() {
            return Ok(true);
        }
        let mut network = self.keeper.serve_cookie().await?;
        let mut logged = Vec::new();
        let confirmed = loop {
            // The peers need the key, and the disk may take it only now.
            let _ = self.cluster.provide_key(&self.cluster.nodes[self.node], false);
            let awaited = self.keeper.awaited();
            self.monitor.set_awaited(awaited.clone());
            self.show(self.monitor.status());
            if awaited.is_empty() {
                break Ok(true);
            }
            if awaited != logged {
                let node = &self.monitor.node;
                let awaits = awaited.join(",");
                tracing::warn!(node, awaits, "the restore is not confirmed yet: {AWAIT_HELP}");
                logged = awaited;
            }
            let asking = async {
                sleep(CONFIRM_EVERY).await;
                self.keeper.ask_peers(&self.monitor, CONFIRM_TIMEOUT).await
            };
            tokio::select! {
                asked = asking => if let Err(error) = asked { break Err(error) },
                _ = self.stop.wait_for(|stop| *stop) => break Ok(false),
            }
        };
        network.close().await;
        confirmed
    }

    /// Starts the node's processes.
    fn start(&mut self, incarnation: u32) -> Result<host::Node, StartError> {
        self.keeper.before_boot()?;
        self.cluster.provide_key(&self.cluster.nodes[self.node], false)?;
        self.monitor.begin(incarnation);
        let address = self.listen;
        let config = self.config(incarnation)?;
        let names = Some(self.cluster.names(self.node));
        self.damage.before_start().map_err(|why| StartError::Invalid(format!("{why:#}")))?;
        self.monitor.set_rechecking(self.damage.needs_check());
        let node = host::Node::start_with(
            config,
            self.security.clone(),
            Some(self.keeper.gate()),
            Some(&self.keeper.hook()),
            names,
        );
        let node = node.map_err(|error| {
            self.damage.after_stop();
            StartError::of_server(address, error.0, StartError::System)
        })?;
        tracing::info!(node = self.monitor.node, incarnation, %address, cluster = self.cluster.name, "started");
        Ok(node)
    }

    /// Starts the node's processes and waits until one ends or all are asked to.
    async fn run_once(&mut self) -> Result<Ended, StartError> {
        let incarnation = self.folder.begin().map_err(|error| StartError::System(error.0))?;
        let mut node = self.start(incarnation)?;
        let mut samples = interval(SAMPLE_EVERY);
        samples.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut shown = Status::default();
        let mut obstacles = Obstacles::default();
        let mut shown_at = Instant::now();
        let mut stop = self.stop.clone();
        let keeper = self.keeper.clone();
        let monitor = Arc::clone(&self.monitor);
        let mut watching = std::pin::pin!(keeper.watch(&monitor));
        let mut repairs = std::pin::pin!(watch_repairs(Arc::clone(&self.damage), &monitor));
        let ended = loop {
            tokio::select! {
                (_, status) = node.ended() => break Some(Ended::Failed(status)),
                why = &mut watching => break Some(Ended::Interrupted(why)),
                never = &mut repairs => match never {},
                _ = stop.wait_for(|stop| *stop) => break None,
                _ = samples.tick() => {
                    self.sample(&node);
                    let status = self.monitor.status();
                    let earlier = std::mem::replace(&mut obstacles, self.obstacles());
                    let has_changed = status.ready != shown.ready || obstacles != earlier;
                    if has_changed || shown.pid == 0 || shown_at.elapsed() > STATUS_EVERY {
                        self.show(status.clone());
                        (shown, shown_at) = (status, Instant::now());
                    }
                }
            }
        };
        self.monitor.ended();
        self.show(self.monitor.status());
        let stopped = node.stop().await;
        // A stuck process may still write, so its stop must not be recorded as clean.
        if ended.is_none() && stopped != ExitStatus::Stuck {
            self.damage.after_stop();
            keeper.close().await;
        }
        tracing::info!(node = self.monitor.node, incarnation, "stopped");
        Ok(match ended {
            None => Ended::Stopped(stopped),
            Some(_) if stopped == ExitStatus::Stuck => Ended::Failed(stopped),
            Some(ended) => ended,
        })
    }

    fn config(&self, incarnation: u32) -> Result<NodeConfig, StartError> {
        let names: Arc<[String]> = self.cluster.plan.processes.iter().map(|process| process.name.clone()).collect();
        let mut processes = Vec::new();
        for id in self.cluster.plan.on_node(NodeId(self.node as u32)) {
            let (blueprint, handle) = match self.cluster.stand_in(id)? {
                Some(StandIn { blueprint, door: handle }) => (blueprint, Some(handle)),
                None => {
                    let blueprint = Arc::clone(&self.cluster.plan.processes[id.0 as usize].blueprint);
                    let door = effects::door(&self.cluster.effects, &*blueprint)
                        .map_err(|halt| StartError::System(halt.reason))?;
                    (blueprint, door.or_else(|| self.cluster.handles.get(&id).map(|handle| handle())))
                }
            };
            let monitor = Arc::clone(&self.monitor);
            let (names, damage) = (Arc::clone(&names), Arc::clone(&self.damage));
            let (throttle, oracles) = (Throttle::default(), Oracles::connect()?);
            let facts = Box::new(FactLogger { monitor, damage, process: id.0 as usize, names, throttle, oracles });
            let data_dir = self.folder.disk();
            processes.push(LocalProcess { id, incarnation, blueprint, data_dir, seed: None, facts, door: handle });
        }
        self.monitor.follow(processes.iter().filter_map(|it| Some(it.door.as_ref()?.health().clone())).collect());
        // The gateway to an engine has threads of its own, and could not be replayed.
        if self.cluster.record && !self.cluster.engines.contains_key(self.cluster.plan.nodes[self.node].role) {
            let begun = recordings::begin(self.cluster, &self.cluster.nodes[self.node], &mut processes);
            begun.unwrap_or_else(|error| tracing::warn!(%error, "this start is not recorded"));
        }
        Ok(NodeConfig {
            cluster: self.cluster.number(),
            listen: self.listen,
            peers: self.cluster.addresses(),
            limits: Limits::default(),
            processes,
        })
    }

    fn sample(&mut self, node: &host::Node) {
        if let Some(credentials) = self.security.credentials() {
            self.reminder.check(&self.monitor.node, Expiry::of(credentials));
        }
        let process = |id: ProcessId| &self.cluster.plan.processes[id.0 as usize];
        let node_name = |id| self.cluster.nodes[process(id).node.0 as usize].name.clone();
        self.monitor.sample(node, |id| process(id).name.clone());
        let problems = node.link_problems().into_iter().map(|(id, problem)| (node_name(id), problem));
        self.monitor.set_link_problems(problems.collect());
    }

    fn obstacles(&self) -> Obstacles {
        self.monitor.obstacles(self.cluster, &self.damage)
    }

    /// Writes the status file, unless the last write still hangs. Not on this thread, which also runs the network.
    fn show(&mut self, status: Status) {
        if self.showing.as_ref().is_some_and(|last| !last.is_finished()) {
            return;
        }
        let path = self.folder.path().to_owned();
        let node = self.monitor.node.clone();
        let file = StatusFile { status, obstacles: self.obstacles(), expiry: self.monitor.expiry() };
        self.showing = Some(spawn_blocking(move || {
            if let Err(error) = folder::write_status(&path, &file) {
                tracing::warn!(node, %error, "cannot write status.json");
            }
        }));
    }
}
